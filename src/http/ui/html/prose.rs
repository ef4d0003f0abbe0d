//! Adapts messages that were written for the command line to a page.

use std::sync::LazyLock;

use maud::{Html, html};
use regex::Regex;

use super::components::zoned;
use crate::http::ui::paths::{link, run_path};
use crate::job::Tz;
use crate::operator::timestamp::convert_within;
use crate::trigger::RunId;

/// Renders text in backticks as code, links run IDs and shows times in `zone`. `run` is the run that the message is
/// about, whose link can have the whole ID.
pub fn prose(text: &str, run: Option<RunId>, zone: Tz) -> Html {
    static PART: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"`([^`]+)`|\b[Rr]un ([0-9a-f]{8}(?:(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})?)\b").expect("a valid pattern")
    });
    let path = |id: &str| run.filter(|run| run.short() == id).map_or_else(|| link(&format!("/runs/{id}")), run_path);
    let (mut parts, mut end) = (Vec::new(), 0);
    for found in PART.captures_iter(text) {
        let (_, [content]) = found.extract();
        let (range, markup) = match (found.get(2), found.get(0)) {
            (Some(id), _) => (id.range(), html! { a href=(path(content)) { code { (content) } } }),
            (None, Some(code)) => (code.range(), html! { code { (content) } }),
            (None, None) => continue,
        };
        parts.push(html! { (with_local_times(&text[end..range.start], zone)) (markup) });
        end = range.end;
    }
    html! { @for part in parts { (part) } (with_local_times(&text[end..], zone)) }
}

/// Converts the times that [`utc`](crate::operator::timestamp::utc) has formatted to `zone`.
pub fn with_local_times(text: &str, zone: Tz) -> String {
    convert_within(text, |at| zoned(at, zone))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_runs_and_times_are_converted_and_other_text_is_escaped() {
        let text = "<b> at 2026-07-01 10:00:00Z (run 3c0a2f3f). Run `x <y> run 3c0a2f3f` or `.";
        assert_eq!(
            prose(text, None, Tz::named("Europe/Berlin")).into_string(),
            "&lt;b&gt; at 2026-07-01 12:00:00 +02:00 (run <a href=\"/runs/3c0a2f3f\"><code>3c0a2f3f</code></a>). \
             Run <code>x &lt;y&gt; run 3c0a2f3f</code> or `."
        );
    }
}
