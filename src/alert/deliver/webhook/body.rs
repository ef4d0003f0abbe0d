//! Builds the JSON body of a webhook request.
//!
//! The default body is the notification with a `text` for chat services. Slack, Mattermost, Rocket.Chat and Discord all
//! read markup in that field, and it contains a job's output, so it is escaped for all of them at once. Discord and
//! Google Chat show Slack's escapes as they are, so templates also get a form without those.

use serde_json::Value;

use crate::job::AlertEvent;
use crate::job::webhook::{BodyTemplate, CHAT_TEXT, READABLE_CHAT_TEXT};
use crate::text::tail::plain_tail;

/// In bytes after escaping. Together they stay below Discord's 2,000 characters, the lowest limit of these services.
const MAX_SUMMARY: usize = 600;
const MAX_OUTPUT: usize = 1_200;

/// A longer link is left out. The link counts toward [`MAX_OUTPUT`].
const MAX_LINK: usize = 800;

/// The description also counts toward [`MAX_OUTPUT`], and shares [`MAX_LINK`] with the link.
const MAX_DESCRIPTION: usize = 500;

const MAX_OUTPUT_LINES: usize = 15;

/// How markup in angle brackets is disabled.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Brackets {
    Entities,
    Readable,
}

/// Whether a bare URL may become a link.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Urls {
    Linked,
    Disabled,
}

/// `payload` is a JSON object.
pub(super) fn build(template: Option<&BodyTemplate>, payload: &Value) -> Value {
    let mut fields = payload.clone();
    let text = chat_text(payload, Brackets::Entities).into();
    let Some(template) = template else {
        fields["text"] = text;
        return fields;
    };
    if let Some(Value::String(tail)) = fields.get_mut("output_tail") {
        *tail = plain_tail(tail);
    }
    fields[CHAT_TEXT] = text;
    fields[READABLE_CHAT_TEXT] = chat_text(payload, Brackets::Readable).into();
    template.render(&fields)
}

/// Returns the summary, the link, the description and, for a problem, the end of the output as a code block.
fn chat_text(payload: &Value, brackets: Brackets) -> String {
    let field = |name: &str| payload[name].as_str().unwrap_or_default();
    let cluster = payload["cluster"].as_str().map_or_default(|name| format!("[{name}] "));
    let summary = escape(&(cluster + field("text")).replace('\n', " "), brackets, Urls::Disabled);
    let (kept, mark) = fitting(summary.iter(), MAX_SUMMARY);
    // The link is not escaped: it consists of `public_url` and a percent-encoded name.
    let link = Some(field("url")).filter(|url| (1..=MAX_LINK).contains(&url.len()));
    let link = link.map_or_default(|url| format!("\n{url}"));
    let room = MAX_DESCRIPTION.min(MAX_LINK.saturating_sub(link.len()));
    let description = description_line(field("description"), brackets, room);
    let summary = summary[..kept].concat() + mark + &link + &description;
    let output = plain_tail(field("output_tail"));
    let output = output.trim_end();
    if output.is_empty() || AlertEvent::parse(field("event")).is_some_and(|event| !event.is_problem()) {
        return summary;
    }
    let start = output.rmatch_indices('\n').nth(MAX_OUTPUT_LINES - 1).map_or(0, |(at, _)| at + 1);
    let output = escape(&output[start..], brackets, Urls::Disabled);
    let (kept, mark) = fitting(output.iter().rev(), MAX_OUTPUT - link.len() - description.len());
    let mark = if mark.is_empty() && start > 0 { "…\n" } else { mark };
    format!("{summary}\n```\n{mark}{}\n```", output[output.len() - kept..].concat())
}

/// Returns a line break and the description, or nothing. Its URLs stay links, because it comes from the configuration.
fn description_line(description: &str, brackets: Brackets, limit: usize) -> String {
    let mut pieces = Vec::new();
    for word in description.split_whitespace() {
        pieces.push(if pieces.is_empty() { "\n" } else { " " }.to_owned());
        let escaped = escape(word, brackets, Urls::Linked);
        // Part of a URL would lead to the wrong page.
        if word.contains("://") {
            pieces.push(escaped.concat());
        } else {
            pieces.extend(escaped);
        }
    }
    // The mark must not touch a URL either.
    match fitting(pieces.iter(), limit) {
        (_, "") => pieces.concat(),
        (kept, mark) => format!("{} {mark}", pieces[..kept].concat().trim_end()),
    }
}

/// Returns how many of the pieces fit into `limit` bytes, and the mark for an omission if that is not all of them.
fn fitting<'a>(pieces: impl ExactSizeIterator<Item = &'a String>, limit: usize) -> (usize, &'static str) {
    let (total, mut bytes) = (pieces.len(), 0);
    let fits = |piece: &&String| {
        bytes += piece.len();
        bytes <= limit
    };
    let kept = pieces.take_while(fits).count();
    (kept, if kept < total { "…" } else { "" })
}

/// Returns the replacement of each character separately, so that shortening the text cannot split one.
fn escape(text: &str, brackets: Brackets, urls: Urls) -> Vec<String> {
    // These go first, because removing one can join the parts of a link.
    let text = text.replace('\r', "");
    let replace = |(at, c): (usize, char)| match c {
        // Slack's escapes. They disable `<!channel>` and `<URL|label>`, which Mattermost expands even in code blocks.
        '&' if brackets == Brackets::Entities => "&amp;".to_owned(),
        '<' if brackets == Brackets::Entities => "&lt;".to_owned(),
        '>' if brackets == Brackets::Entities => "&gt;".to_owned(),
        // Disables Discord's `<@ID>` and `<#ID>`, and Google Chat's `<users/all>` and `<URL|label>`.
        '<' if !starts_with_bracketed_word(&text[at..]) => "<\u{200b}".to_owned(),
        // No escape for a backtick works in a code block.
        '`' => "'".to_owned(),
        // A zero-width space disables `@channel`, `[label](URL)` and automatic links.
        '@' => "@\u{200b}".to_owned(),
        ']' if text[at..].starts_with("](") => "]\u{200b}".to_owned(),
        ':' if urls == Urls::Disabled && text[at..].starts_with("://") => ":\u{200b}".to_owned(),
        c if c.is_control() && !matches!(c, '\n' | '\t') => char::REPLACEMENT_CHARACTER.to_string(),
        c => c.to_string(),
    };
    text.char_indices().map(replace).collect()
}

/// A single word, such as Python's `<module>`, is not markup, and stays as it is so that it can be searched for.
fn starts_with_bracketed_word(text: &str) -> bool {
    text.strip_prefix('<')
        .is_some_and(|rest| rest.trim_start_matches(|c: char| c.is_ascii_alphabetic()).starts_with('>'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn text(event: &str, summary: &str, output: &str) -> String {
        let body = build(None, &json!({"event": event, "text": summary, "output_tail": output}));
        assert_eq!(body["output_tail"], output, "the other fields are unchanged");
        body["text"].as_str().unwrap().to_owned()
    }

    #[test]
    fn only_a_problem_shows_the_last_lines_of_output() {
        assert_eq!(text("failure", "It failed.", "a\r\nb\n"), "It failed.\n```\na\nb\n```");
        assert_eq!(text("failure", "It failed.", " \n"), "It failed.");
        assert_eq!(text("recovery", "It works.", "a\n"), "It works.");
        let lines = |from: u32| (from..=40).map(|number| format!("{number}\n")).collect::<String>();
        assert_eq!(text("too_long", "Slow.", &lines(1)), format!("Slow.\n```\n…\n{}```", lines(26)));
    }

    #[test]
    fn output_and_reasons_cannot_mention_link_or_end_the_code_block() {
        let markup = "```\n<!channel> <@U1> @here @everyone <https://h|a> [a](//h) [a]\r(b:\r//h) &lt; \x1b[0m ``\r`";
        let text = text("failure", markup, markup);
        for active in ["<", ">", "@here", "@everyone", "@U1", "://", "](", " &lt; ", "\x1b"] {
            assert!(!text.contains(active), "{active} in {text}");
        }
        assert_eq!(text.matches('`').count(), 6, "{text}");
        assert_eq!(text.lines().nth(1), Some("```"), "the summary is one line");
    }

    #[test]
    fn the_text_fits_discord_and_keeps_the_end_of_the_output() {
        for filler in ["x", "&", "@", "🕒"] {
            let long = filler.repeat(8_000);
            let text = text("failure", &long, &format!("{long}FATAL"));
            assert!(text.len() < 2_000 && text.ends_with("FATAL\n```") && text.contains("…\n```\n…"), "{text}");
        }
    }

    #[test]
    fn the_link_follows_the_summary_and_counts_toward_the_limit() {
        let (url, long) = (format!("https://a.example/jobs/{}", "a".repeat(700)), "x".repeat(8_000));
        let body = build(None, &json!({"event": "failure", "text": long, "output_tail": long, "url": url}));
        let text = body["text"].as_str().unwrap();
        assert!(text.len() < 2_000 && text.lines().nth(1) == Some(&url), "{text}");
    }

    #[test]
    fn a_template_has_both_the_plain_and_the_escaped_text() {
        let template = BodyTemplate::parse(r#"["{{text}}", "{{chat_text}}"]"#).unwrap();
        assert_eq!(build(Some(&template), &json!({"text": "a<b"})), json!(["a<b", "a&lt;b"]));
    }

    #[test]
    fn the_readable_text_keeps_a_traceback() {
        let template = BodyTemplate::parse(r#"["{{readable_chat_text}}"]"#).unwrap();
        let body = build(Some(&template), &json!({"text": "Failed.", "output_tail": "in <module>\na && b > c"}));
        assert_eq!(body[0], "Failed.\n```\nin <module>\na && b > c\n```");
    }

    #[test]
    fn the_readable_text_cannot_mention_or_end_the_code_block() {
        let markup = "```\n<users/all> <\rusers/1> <chat-user a> <@1> <@&1> <#1> @everyone <https://h|a> [a](//h)";
        let payload = json!({"text": markup, "description": markup, "output_tail": markup});
        let text = chat_text(&payload, Brackets::Readable);
        for active in ["<users", "<chat", "<@", "<#", "@everyone", "<https", "]("] {
            assert!(!text.contains(active), "{active} in {text}");
        }
        assert_eq!((text.matches('`').count(), text.matches("://").count()), (6, 1), "{text}");
    }

    #[test]
    fn the_text_has_the_cluster_and_only_whole_links_of_the_description() {
        let payload = json!({"text": "Failed.", "cluster": "prod", "description": "Ask @ops.\n See https://h/a\n"});
        assert_eq!(chat_text(&payload, Brackets::Entities), "[prod] Failed.\nAsk @\u{200b}ops. See https://h/a");
        assert_eq!(description_line("See https://h/a now", Brackets::Entities, 15), "\nSee …");
        assert_eq!(description_line("See https://h/a now", Brackets::Entities, 16), "\nSee https://h/a …");
    }

    #[test]
    fn a_long_description_leaves_room_for_the_output() {
        let long = "<🕒".repeat(2_000) + "FATAL";
        for link in [0, 300, MAX_LINK] {
            let payload = json!({"text": long, "description": long, "output_tail": long, "url": "a".repeat(link)});
            for text in [Brackets::Entities, Brackets::Readable].map(|brackets| chat_text(&payload, brackets)) {
                assert!(text.len() < 2_000 && text.ends_with("FATAL\n```"), "{text}");
            }
        }
    }

    #[test]
    fn the_chat_text_has_no_colour_codes_and_the_field_for_programs_is_unchanged() {
        let output = r"\u{1b}[31mdisk full\u{1b}[0m";
        let body = build(None, &json!({"event": "failure", "text": "Failed.", "output_tail": output}));
        assert_eq!(body["text"], "Failed.\n```\ndisk full\n```");
        assert_eq!(body["output_tail"], output);
    }
}
