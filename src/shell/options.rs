//! Reads the options and operands that precede the command in the arguments of a wrapper such as `sudo` or `flock`.

/// How a wrapper's arguments are laid out.
#[derive(Clone, Copy)]
pub(crate) struct Syntax {
    /// The number of operands before the wrapped command.
    pub operands: usize,
    /// The names of the options that take a value, without dashes and separated by spaces.
    pub with_value: &'static str,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Arguments<'a> {
    /// Each option's name without dashes, and its value, which may be empty.
    options: Vec<(&'a str, &'a str)>,
    pub operands: Vec<&'a str>,
    pub command: &'a [String],
}

impl Syntax {
    /// Accepts `--name=VALUE`, `--name VALUE`, the same with one dash as in Go programs, and clusters such as `-xw5`.
    pub(crate) fn parse(self, words: &[String]) -> Arguments<'_> {
        let mut arguments = Arguments { command: words, ..Arguments::default() };
        while let Some((word, rest)) = arguments.command.split_first() {
            if word.starts_with('-') {
                arguments.command = rest;
                self.read_option(word, &mut arguments);
            } else if arguments.operands.len() < self.operands {
                arguments.command = rest;
                arguments.operands.push(word);
            } else {
                break;
            }
        }
        arguments
    }

    fn read_option<'a>(self, word: &'a str, arguments: &mut Arguments<'a>) {
        let text = word.trim_start_matches('-');
        if let Some(option) = text.split_once('=') {
            arguments.options.push(option);
        } else if self.takes_value(text) {
            arguments.add_option(text, "");
        } else if word.starts_with("--") || is_hyphenated(text) {
            arguments.options.push((text, ""));
        } else {
            for (at, letter) in text.char_indices() {
                let (name, attached) = text[at..].split_at(letter.len_utf8());
                if self.takes_value(name) {
                    return arguments.add_option(name, attached);
                }
                arguments.options.push((name, ""));
            }
        }
    }

    fn takes_value(self, name: &str) -> bool {
        is_listed(self.with_value, name)
    }
}

impl<'a> Arguments<'a> {
    /// Adds an option that takes a value. That is the next word, unless it is `attached`.
    fn add_option(&mut self, name: &'a str, attached: &'a str) {
        let mut value = attached;
        if let ("", Some((next, rest))) = (attached, self.command.split_first()) {
            (value, self.command) = (next.as_str(), rest);
        }
        self.options.push((name, value));
    }

    /// Returns the value of the last option with one of the `names`, which are separated by spaces.
    pub(crate) fn value(&self, names: &str) -> Option<&'a str> {
        self.options.iter().rfind(|(name, _)| is_listed(names, name)).map(|(_, value)| *value)
    }

    pub(crate) fn has(&self, names: &str) -> bool {
        self.value(names).is_some()
    }
}

/// Matches a long option such as `pass-stdin`, but not a short one with an attached path.
fn is_hyphenated(text: &str) -> bool {
    text.contains('-') && text.chars().all(|c| c.is_ascii_lowercase() || c == '-')
}

/// Returns whether `word` is in `list`, whose items are separated by spaces.
pub(crate) fn is_listed(list: &str, word: &str) -> bool {
    // Most words are in no list, which a substring search finds out sooner.
    list.contains(word) && list.split_ascii_whitespace().any(|item| item == word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_an_option_gives_its_value() {
        let syntax = Syntax { operands: 1, with_value: "w wait" };
        for options in ["-w 5", "-w5", "-xw 5", "-xw5 --", "--wait 5", "--wait=5", "-wait 5", "-wait=5", "-w 1 -w 5"] {
            let words: Vec<String> = format!("{options} file run -w 9").split(' ').map(str::to_owned).collect();
            let arguments = syntax.parse(&words);
            assert_eq!(arguments.value("w wait"), Some("5"), "{options}");
            assert_eq!((arguments.operands, arguments.command.join(" ")), (vec!["file"], "run -w 9".to_owned()));
        }
    }
}
