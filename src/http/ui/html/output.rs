//! Job output with its colours, as markup and as event data. Styles become a fixed set of classes.

use maud::{Html, html};
use serde_json::{Value, json};

use crate::run::{Style, StyledText};
use crate::trigger::RunId;

/// Returns the last few lines of a tail, for the overview.
pub fn preview(tail: &str) -> StyledText {
    StyledText::of(tail).last_lines(3)
}

/// Returns the content of a `pre` element.
pub fn output_markup(output: &StyledText) -> Html {
    html! {
        // HTML parsers drop a line feed directly after the start tag.
        @if output.spans().next().is_some_and(|(text, style)| text.starts_with('\n') && style == Style::default()) { "\n" }
        @for (text, style) in output.spans() {
            @if style == Style::default() { (text) } @else { span class=(classes(style)) { (text) } }
        }
    }
}

/// Returns the data of an `output` event. It has no markup: `spans` lists the length, in UTF-16 units, and the classes
/// of each part of `text`.
pub fn output_event(run: RunId, output: &StyledText) -> Value {
    let spans: Vec<_> = output.spans().map(|(text, style)| (text.encode_utf16().count(), classes(style))).collect();
    json!({ "run": run.to_string(), "text": output.text, "spans": spans, "replaces_line": output.replaces_line })
}

fn classes(style: Style) -> String {
    let foreground = style.foreground.map(|it| format!("{}{}", if it.is_bright() { "bright-" } else { "" }, it.name()));
    let background = style.background.map(|it| format!("on-{}", it.name()));
    let attributes = [
        (style.bold, "bold"),
        (style.dim, "dim"),
        (style.italic, "italic"),
        (style.underline, "underline"),
        (style.inverse, "inverse"),
    ];
    let attributes = attributes.into_iter().filter(|(is_set, _)| *is_set).map(|(_, name)| name.to_owned());
    let names = foreground.into_iter().chain(background).chain(attributes);
    names.map(|name| format!("ansi-{name}")).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn styled_text_is_escaped_and_a_first_empty_line_is_kept() {
        let markup = output_markup(&StyledText::of("\n\x1b[1;91;44m<b>\x1b[0m&")).into_string();
        assert_eq!(markup, "\n\n<span class=\"ansi-bright-red ansi-on-blue ansi-bold\">&lt;b&gt;</span>&amp;");
    }

    #[test]
    fn the_style_sheet_has_every_class() {
        for code in 1..=107 {
            let text = StyledText::of(&format!("\x1b[{code}mx"));
            let class = classes(text.spans().next().unwrap().1);
            assert!(
                class.is_empty() || include_str!("../assets/page.css").contains(&format!(".{class} {{")),
                "{class}"
            );
        }
    }
}
