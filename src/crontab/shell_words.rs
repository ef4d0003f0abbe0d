//! Splits a shell command line into words, accurately enough for names and notes. Nothing is expanded or executed.

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ShellLine {
    pub commands: Vec<SimpleCommand>,
    /// Whether the line ends inside quotes or a command substitution.
    pub is_unterminated: bool,
    pub has_comment: bool,
    /// Whether the line has `&>` or `&>>`. They are read as in bash.
    pub has_bash_redirection: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct SimpleCommand {
    /// The words, without redirections.
    pub words: Vec<String>,
    /// The operator after the command, or after the group that it ends.
    pub operator: Operator,
    /// Whether standard output goes to a file.
    pub writes_file: bool,
    /// Whether the command is the last before `)` or one of [`GROUP_ENDS`].
    pub ends_group: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    /// `;`, or the end of the line.
    Sequence,
    And,
    Or,
    Pipe,
    Background,
}

/// An operator comes before those that are a prefix of it.
const OPERATORS: [(&str, Operator); 9] = [
    ("&&", Operator::And),
    ("||", Operator::Or),
    ("|&", Operator::Pipe),
    ("|", Operator::Pipe),
    ("&", Operator::Background),
    (";", Operator::Sequence),
    ("\n", Operator::Sequence),
    ("(", Operator::Sequence),
    (")", Operator::Sequence),
];

const GROUP_ENDS: [&str; 4] = ["}", "fi", "done", "esac"];

pub(super) fn split(text: &str) -> ShellLine {
    let mut lexer = Lexer { rest: text, ..Lexer::default() };
    lexer.run();
    lexer.line
}

#[derive(Default)]
struct Lexer<'a> {
    rest: &'a str,
    line: ShellLine,
    words: Vec<String>,
    /// Whether the next word is the target of a redirection.
    in_redirection: bool,
    writes_file: bool,
}

impl<'a> Lexer<'a> {
    fn run(&mut self) {
        while let Some(c) = self.rest.chars().next() {
            match c {
                ' ' | '\t' => self.skip(1),
                '#' => {
                    self.line.has_comment = true;
                    break;
                }
                '&' if self.rest.starts_with("&>") => {
                    self.line.has_bash_redirection = true;
                    self.skip_redirection("");
                }
                '<' | '>' if !self.is_at_substitution() => self.skip_redirection(""),
                _ => match OPERATORS.into_iter().find(|(text, _)| self.rest.starts_with(text)) {
                    Some((text, operator)) => {
                        self.skip(text.len());
                        self.end_command(operator);
                        if text == ")" {
                            self.end_group();
                        }
                    }
                    None => self.read_word(),
                },
            }
        }
        self.end_command(Operator::Sequence);
    }

    fn skip(&mut self, bytes: usize) {
        self.rest = &self.rest[bytes..];
    }

    /// An operator after the end of a group is given to the group's last command, unless that has one of its own.
    fn end_command(&mut self, operator: Operator) {
        self.in_redirection = false;
        let words = std::mem::take(&mut self.words);
        let writes_file = std::mem::take(&mut self.writes_file);
        if !words.iter().all(|word| GROUP_ENDS.contains(&word.as_str())) {
            self.line.commands.push(SimpleCommand { words, operator, writes_file, ends_group: false });
            return;
        }
        if !words.is_empty() {
            self.end_group();
        }
        if let Some(last) = self.line.commands.last_mut().filter(|last| last.operator == Operator::Sequence) {
            last.operator = operator;
            last.writes_file |= writes_file;
        }
    }

    fn end_group(&mut self) {
        if let Some(last) = self.line.commands.last_mut() {
            last.ends_group = true;
        }
    }

    /// Matches a command substitution, and the process substitutions of bash.
    fn is_at_substitution(&self) -> bool {
        ["$(", "<(", ">("].into_iter().any(|start| self.rest.starts_with(start))
    }

    /// Skips an operator such as `>`, `>>`, `>&` or `&>`. The `descriptor` before it may be empty.
    fn skip_redirection(&mut self, descriptor: &str) {
        let length = self.rest.bytes().take_while(|byte| matches!(byte, b'<' | b'>' | b'&' | b'|')).count();
        let operator = &self.rest[..length];
        self.writes_file |= matches!(descriptor, "" | "1") && operator.contains('>') && !operator.ends_with('&');
        self.skip(length);
        self.in_redirection = true;
    }

    fn read_word(&mut self) {
        let mut word = String::new();
        while let Some(c) = self.rest.chars().next() {
            match c {
                ' ' | '\t' | '\n' | ';' | '|' | '&' | '(' | ')' => break,
                '$' | '<' | '>' if self.is_at_substitution() => self.read_substitution(&mut word),
                // The digits read so far are a file descriptor, as in `2>&1`.
                '<' | '>' if word.bytes().all(|byte| byte.is_ascii_digit()) => {
                    self.skip_redirection(&word);
                    return;
                }
                '<' | '>' => break,
                '\\' => {
                    self.skip(1);
                    word.extend(self.next_char());
                }
                '\'' => {
                    self.skip(1);
                    word.push_str(self.read_until(c));
                }
                '`' => {
                    self.skip(1);
                    word.extend(["$(", self.read_until(c), ")"]);
                }
                '"' => self.read_double_quoted(&mut word),
                _ => word.extend(self.next_char()),
            }
        }
        if !std::mem::take(&mut self.in_redirection) {
            self.words.push(word);
        }
    }

    fn next_char(&mut self) -> Option<char> {
        let c = self.rest.chars().next()?;
        self.skip(c.len_utf8());
        Some(c)
    }

    /// Returns the text before the closing `quote` and consumes both.
    fn read_until(&mut self, quote: char) -> &'a str {
        let split = self.rest.split_once(quote);
        self.line.is_unterminated |= split.is_none();
        let (inside, rest) = split.unwrap_or((self.rest, ""));
        self.rest = rest;
        inside
    }

    fn read_double_quoted(&mut self, word: &mut String) {
        self.skip(1);
        while let Some(c) = self.rest.chars().next() {
            match c {
                '"' => return self.skip(1),
                '\\' => {
                    self.skip(1);
                    word.extend(self.next_char());
                }
                '$' if self.rest.starts_with("$(") => self.read_substitution(word),
                _ => word.extend(self.next_char()),
            }
        }
        self.line.is_unterminated = true;
    }

    /// Reads `$(...)`, `<(...)` or `>(...)`, including nested parentheses.
    fn read_substitution(&mut self, word: &mut String) {
        let mut depth = 0_u32;
        while let Some(c) = self.next_char() {
            word.push(c);
            match c {
                '(' => depth += 1,
                ')' if depth == 1 => return,
                ')' => depth -= 1,
                '\'' => word.extend([self.read_until('\''), "'"]),
                '\\' => word.extend(self.next_char()),
                _ => {}
            }
        }
        self.line.is_unterminated = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commands(text: &str) -> Vec<String> {
        split(text).commands.iter().map(|command| command.words.join("|")).collect()
    }

    #[test]
    fn splits_at_operators_and_omits_redirections() {
        assert_eq!(
            commands("cd /srv && ./run --all >>/var/log/x 2>&1; echo done"),
            ["cd|/srv", "./run|--all", "echo|done"]
        );
        assert_eq!(commands("( a b | c ) &>/dev/null & d <in"), ["a|b", "c", "d"]);
        assert_eq!(commands("a # the rest"), ["a"]);
        assert_eq!(commands("a b#c"), ["a|b#c"]);
    }

    #[test]
    fn quotes_and_substitutions_do_not_split_words() {
        assert_eq!(commands(r#"sh -c 'a; b' "c d" e\ f"#), ["sh|-c|a; b|c d|e f"]);
        assert_eq!(
            commands("tar czf b-$(date +%F | tr a-z '()').tgz x"),
            ["tar|czf|b-$(date +%F | tr a-z '()').tgz|x"]
        );
        assert_eq!(commands("echo \"$(a \"b c\")\""), ["echo|$(a \"b c\")"]);
        assert_eq!(commands("echo `a b`"), ["echo|$(a b)"]);
    }

    #[test]
    fn a_process_substitution_is_one_word() {
        for (text, command) in [
            ("a > >(logger -t a)", "a"),
            ("a 2> >(b | c) d", "a|d"),
            ("a < <(b; c)", "a"),
            ("diff <(a) <(b $(c))", "diff|<(a)|<(b $(c))"),
            ("tee >(a) --file=>(b)", "tee|>(a)|--file=>(b)"),
        ] {
            assert_eq!(commands(text), [command], "{text}");
        }
    }

    #[test]
    fn detects_unterminated_quotes_and_substitutions() {
        for text in ["tar czf b-$(date +", "echo `date +", "echo \"x", "echo 'x", "echo \"$(a"] {
            assert!(split(text).is_unterminated, "{text}");
        }
        for text in ["echo \"it's\"", "echo '\"'", "echo $(a $(b))", "echo \\\"", ""] {
            assert!(!split(text).is_unterminated, "{text}");
        }
    }
}
