//! Builds the JSON body of a webhook request.
//!
//! The default body is the notification with a `text` for chat services. Slack, Mattermost, Rocket.Chat and Discord all
//! read markup in that field, and it contains a job's output, so it is escaped for all of them at once.

use serde_json::Value;

use crate::job::AlertEvent;
use crate::job::webhook::{BodyTemplate, CHAT_TEXT};

/// In bytes after escaping. Together they stay below Discord's 2,000 characters, the lowest limit of these services.
const MAX_SUMMARY: usize = 600;
const MAX_OUTPUT: usize = 1_200;

/// A longer link is left out. The link counts toward [`MAX_OUTPUT`].
const MAX_LINK: usize = 800;

const MAX_OUTPUT_LINES: usize = 15;

/// `payload` is a JSON object.
pub(super) fn build(template: Option<&BodyTemplate>, payload: &Value) -> Value {
    let mut fields = payload.clone();
    fields[if template.is_some() { CHAT_TEXT } else { "text" }] = chat_text(payload).into();
    template.map(|template| template.render(&fields)).unwrap_or(fields)
}

/// Returns the summary, the link and, for a problem, the end of the output as a code block.
fn chat_text(payload: &Value) -> String {
    let field = |name: &str| payload[name].as_str().unwrap_or_default();
    let summary = escape(&field("text").replace('\n', " "));
    let (kept, mark) = fitting(summary.iter(), MAX_SUMMARY);
    // The link is not escaped: it consists of `public_url` and a percent-encoded name.
    let link = Some(field("url")).filter(|url| (1..=MAX_LINK).contains(&url.len()));
    let link = link.map(|url| format!("\n{url}")).unwrap_or_default();
    let summary = summary[..kept].concat() + mark + &link;
    let output = field("output_tail").trim_end();
    if output.is_empty() || AlertEvent::parse(field("event")).is_some_and(|event| !event.is_problem()) {
        return summary;
    }
    let start = output.rmatch_indices('\n').nth(MAX_OUTPUT_LINES - 1).map_or(0, |(at, _)| at + 1);
    let output = escape(&output[start..]);
    let (kept, mark) = fitting(output.iter().rev(), MAX_OUTPUT - link.len());
    let mark = if mark.is_empty() && start > 0 { "…\n" } else { mark };
    format!("{summary}\n```\n{mark}{}\n```", output[output.len() - kept..].concat())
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
fn escape(text: &str) -> Vec<String> {
    let replace = |(at, c): (usize, char)| match c {
        // Slack's escapes. They disable `<!channel>` and `<URL|label>`, which Mattermost expands even in code blocks.
        '&' => "&amp;".to_owned(),
        '<' => "&lt;".to_owned(),
        '>' => "&gt;".to_owned(),
        // No escape for a backtick works in a code block.
        '`' => "'".to_owned(),
        // A zero-width space disables `@channel`, `[label](URL)` and automatic links.
        '@' => "@\u{200b}".to_owned(),
        ']' if text[at..].starts_with("](") => "]\u{200b}".to_owned(),
        ':' if text[at..].starts_with("://") => ":\u{200b}".to_owned(),
        '\r' => String::new(),
        c if c.is_control() && !matches!(c, '\n' | '\t') => char::REPLACEMENT_CHARACTER.to_string(),
        c => c.to_string(),
    };
    text.char_indices().map(replace).collect()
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
        let markup = "```\n<!channel> <@U1> @here @everyone <https://h|a> [a](//h) &lt; \x1b[0m ``\r`";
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
}
