//! Interprets the escape sequences in a job's output, for display in a browser or an alert.
//!
//! Colours and text attributes are kept, and a carriage return starts its line again. Every other sequence is dropped.
//! A line feed ends an unterminated sequence, so that a damaged one cannot hide the following lines.

use anstyle_parse::{Params, Parser, Perform};

use crate::text::escape::needs_escaping;

/// One of the 16 basic colours. Other colours are reduced to these, so that each can be made readable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Colour(u8);

impl Colour {
    pub(crate) fn name(self) -> &'static str {
        ["black", "red", "green", "yellow", "blue", "magenta", "cyan", "white"][usize::from(self.0 % 8)]
    }

    pub(crate) fn is_bright(self) -> bool {
        self.0 >= 8
    }

    /// Converts an index into xterm's palette: 16 basic colours, a 6x6x6 cube and 24 greys.
    fn indexed(index: u16) -> Option<Self> {
        let level = |step: u16| if step == 0 { 0 } else { 55 + 40 * step };
        match index {
            0..16 => u8::try_from(index).ok().map(Self),
            16..232 => Self::rgb([36, 6, 1].map(|place| level((index - 16) / place % 6))),
            232..256 => Self::rgb([8 + 10 * (index - 232); 3]),
            _ => None,
        }
    }

    /// Returns the colour with the nearest hue, or black or white for a grey.
    fn rgb([red, green, blue]: [u16; 3]) -> Option<Self> {
        let (min, max) = (red.min(green).min(blue), red.max(green).max(blue));
        if max > 255 {
            return None;
        }
        if max - min < 32 {
            return Some(Self(if max < 170 { 0 } else { 7 }));
        }
        // The bits of a basic colour's number are its channels.
        let bit = |channel: u16| u8::from(2 * channel >= min + max);
        Some(Self(bit(red) | (bit(green) << 1) | (bit(blue) << 2)))
    }

    /// Reads the arguments of SGR 38, 48 or 58: `5;INDEX` or `2;RED;GREEN;BLUE`.
    fn extended(mut arguments: impl Iterator<Item = u16>) -> Option<Self> {
        match arguments.next()? {
            5 => Self::indexed(arguments.next()?),
            2 => Self::rgb([arguments.next()?, arguments.next()?, arguments.next()?]),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Style {
    pub foreground: Option<Colour>,
    pub background: Option<Colour>,
    pub bold: bool,
    pub dim: bool,
    pub italic: bool,
    pub underline: bool,
    pub inverse: bool,
}

impl Style {
    /// Applies a "select graphic rendition" (SGR) sequence.
    fn apply(&mut self, params: &Params) {
        let mut params = params.iter();
        while let Some([code, arguments @ ..]) = params.next() {
            match *code {
                0 => *self = Self::default(),
                1 => self.bold = true,
                2 => self.dim = true,
                3 => self.italic = true,
                4 => self.underline = arguments != [0],
                7 => self.inverse = true,
                21 => self.underline = true,
                22 => (self.bold, self.dim) = (false, false),
                23 => self.italic = false,
                24 => self.underline = false,
                27 => self.inverse = false,
                30..=37 => self.foreground = Colour::indexed(code - 30),
                39 => self.foreground = None,
                40..=47 => self.background = Colour::indexed(code - 40),
                49 => self.background = None,
                90..=97 => self.foreground = Colour::indexed(code - 90 + 8),
                100..=107 => self.background = Colour::indexed(code - 100 + 8),
                38 | 48 | 58 => {
                    let colour = match *arguments {
                        [] => Colour::extended(params.by_ref().flatten().copied()),
                        // The form with colons can name a colour space.
                        [2, _, red, green, blue, ..] => Colour::rgb([red, green, blue]),
                        _ => Colour::extended(arguments.iter().copied()),
                    };
                    match *code {
                        38 => self.foreground = colour.or(self.foreground),
                        48 => self.background = colour.or(self.background),
                        _ => {}
                    }
                }
                _ => {}
            }
        }
    }
}

/// Text without control characters other than tab and line feed, and its styles.
#[derive(Debug, Default)]
pub(crate) struct StyledText {
    pub text: String,
    /// The offset at which each style begins, in order.
    starts: Vec<(usize, Style)>,
    /// Whether this text replaces the unterminated last line of the text before it.
    pub replaces_line: bool,
}

impl StyledText {
    pub(crate) fn of(output: &str) -> Self {
        Styler::default().push(output)
    }

    /// Returns all of the text, in non-empty parts of one style.
    pub(crate) fn spans(&self) -> impl Iterator<Item = (&str, Style)> {
        let ends = self.starts.iter().skip(1).map(|(start, _)| *start).chain([self.text.len()]);
        let spans = self.starts.iter().zip(ends).map(|(&(start, style), end)| (&self.text[start..end], style));
        spans.filter(|(text, _)| !text.is_empty())
    }

    pub(crate) fn last_lines(mut self, count: usize) -> Self {
        let line_starts = self.text.trim_end_matches('\n').rmatch_indices('\n').map(|(at, _)| at + 1);
        let cut = line_starts.chain([0]).take(count).last().unwrap_or(self.text.len());
        self.text.drain(..cut);
        self.starts.iter_mut().for_each(|(start, _)| *start = start.saturating_sub(cut));
        self
    }

    fn push(&mut self, c: char, style: Style) {
        if self.starts.last().is_none_or(|(_, last)| *last != style) {
            self.starts.push((self.text.len(), style));
        }
        self.text.push(c);
    }

    fn clear_line(&mut self) {
        let line = self.text.rfind('\n').map_or(0, |at| at + 1);
        self.replaces_line |= line == 0;
        self.text.truncate(line);
        self.starts.truncate(self.starts.partition_point(|(start, _)| *start < line));
    }
}

/// Converts output that arrives in parts. A style, a sequence or a line can continue in the next part.
#[derive(Debug, Default)]
pub(crate) struct Styler {
    parser: Parser,
    screen: Screen,
}

impl Styler {
    pub(crate) fn push(&mut self, output: &str) -> StyledText {
        for byte in output.bytes() {
            if byte == b'\n' {
                self.parser = Parser::default();
            }
            self.parser.advance(&mut self.screen, byte);
        }
        std::mem::take(&mut self.screen.text)
    }
}

#[derive(Debug, Default)]
struct Screen {
    text: StyledText,
    style: Style,
    /// Set by a carriage return. The line stays until something replaces it, so CRLF erases nothing.
    has_returned: bool,
}

impl Perform for Screen {
    fn print(&mut self, c: char) {
        if std::mem::take(&mut self.has_returned) {
            self.text.clear_line();
        }
        if needs_escaping(c) {
            c.escape_default().for_each(|c| self.text.push(c, self.style));
        } else {
            self.text.push(c, self.style);
        }
    }

    fn execute(&mut self, byte: u8) {
        match byte {
            b'\n' => {
                self.has_returned = false;
                self.text.push('\n', self.style);
            }
            b'\r' => self.has_returned = true,
            // Bell, backspace, the character set shifts and cancellation mean something only to a terminal.
            0x07 | 0x08 | 0x0e | 0x0f | 0x18 | 0x80.. => {}
            _ => self.print(char::from(byte)),
        }
    }

    fn csi_dispatch(&mut self, params: &Params, intermediates: &[u8], is_overlong: bool, action: u8) {
        if action == b'm' && intermediates.is_empty() && !is_overlong {
            self.style.apply(params);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn style(codes: &str) -> Style {
        StyledText::of(&format!("\x1b[{codes}mx")).spans().next().unwrap().1
    }

    #[test]
    fn every_colour_is_reduced_to_a_basic_one() {
        for (codes, name, is_bright) in [
            ("31", "red", false),
            ("96", "cyan", true),
            ("38;5;9", "red", true),
            ("38;5;46", "green", false),
            ("38;5;208", "yellow", false),
            ("38:5:21", "blue", false),
            ("38;5;232", "black", false),
            ("38;5;255", "white", false),
            ("38;2;200;30;190", "magenta", false),
            ("38:2:0:0:255", "blue", false),
            ("38:2::255:0:0", "red", false),
            ("32;38;5;999", "green", false),
            ("32;38;2;300;0;0", "green", false),
            ("32;38;2;1", "green", false),
            ("32;58;5;1", "green", false),
        ] {
            let Style { foreground, bold, .. } = style(codes);
            assert_eq!(foreground.map(|it| (it.name(), it.is_bright())), Some((name, is_bright)), "{codes}");
            assert!(!bold, "{codes}: an argument is not a code");
        }
        assert_eq!(style("48;5;1;1"), Style { background: Some(Colour(1)), bold: true, ..Style::default() });
    }

    #[test]
    fn attributes_are_set_and_reset() {
        let all = style("1;2;3;4;7");
        assert!(all.bold && all.dim && all.italic && all.underline && all.inverse);
        for codes in ["1;2;3;4;7;31;41;22;23;24;27;39;49", "1;31;0", "1;31m\x1b[", "4;4:0", "8", "5", ">4;2"] {
            assert_eq!(style(codes), Style::default(), "{codes}");
        }
    }

    #[test]
    fn other_sequences_are_dropped_and_hide_nothing() {
        for (output, text) in [
            ("\x1b]8;;https://example.org\x1b\\link\x1b]8;;\x07\x1b]0;tïtle\x07", "link"),
            ("a\n\x1b[1A\x1b[2J\x1b[K\x1b[?25l\x1b(B\x1bcb\x08\x07", "a\nb"),
            ("\x1b[8msecret\x1bPq#0\x1b\\", "secret"),
            ("a\x1b]0;unterminated\nb\x1b[3\nmore\x1b\nc\x1b[", "a\nb\nmore\nc"),
            ("\0\u{9b}31m\u{202e}\t日本\\r", "\\u{0}\\u{9b}31m\\u{202e}\t日本\\r"),
            ("a\n10%\r50%\r\x1b[K100%\r\nb\r\r\nc\r", "a\n100%\nb\nc"),
        ] {
            assert_eq!(StyledText::of(output).text, text, "{output:?}");
        }
    }

    #[test]
    fn the_result_is_the_same_wherever_the_output_is_split() {
        let output = "a\x1b[1;38;5;196mré\nd\x1b]0;t\x07\x1b[0m\r\n1%\r\x1b[32m2%\rdone\x1b[m\nend";
        let cells = |text: &StyledText| -> Vec<(char, Style)> {
            text.spans().flat_map(|(text, style)| text.chars().map(move |c| (c, style))).collect()
        };
        for (at, _) in output.char_indices() {
            let mut styler = Styler::default();
            let mut shown = cells(&styler.push(&output[..at]));
            let rest = styler.push(&output[at..]);
            while shown.pop_if(|(c, _)| rest.replaces_line && *c != '\n').is_some() {}
            shown.extend(cells(&rest));
            assert_eq!(shown, cells(&StyledText::of(output)), "split at {at}");
        }
    }

    #[test]
    fn the_last_lines_keep_a_style_that_began_earlier() {
        let last = StyledText::of("0\n\x1b[31m1\n2\n3\x1b[m\n4\n").last_lines(3);
        assert_eq!(Vec::from_iter(last.spans()), [("2\n3", style("31")), ("\n4\n", Style::default())]);
        for short in ["1\n2\n3\n", "1", ""] {
            assert_eq!(StyledText::of(short).last_lines(3).text, short);
        }
    }
}
