//! Splits a shell command line into words, accurately enough for names and notes. Nothing is expanded or executed.

use super::output::Streams;

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ShellLine {
    pub commands: Vec<SimpleCommand>,
    /// Whether the line ends inside quotes or a command substitution.
    pub is_unterminated: bool,
    pub has_comment: bool,
    /// The first `&>` or `&>>`, without the `&`. They are read as in bash.
    pub bash_redirection: Option<&'static str>,
    /// The command lines inside `$(...)` and backquotes.
    pub substitutions: Vec<String>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct SimpleCommand {
    /// The words, without redirections.
    pub words: Vec<String>,
    /// The operator after the command, or after the group that it ends.
    pub operator: Operator,
    /// Whether standard output goes to a file.
    pub writes_file: bool,
    /// Whether the command is the last before `)` or one of [`GROUP_ENDS`].
    pub ends_group: bool,
    pub streams: Streams,
    /// The redirections of the group that the command ends.
    pub group_streams: Streams,
    /// The characters outside ASCII that are not quoted.
    pub unquoted_unicode: String,
    /// Whether `\%` occurs in quotes, where the shell keeps the backslash.
    pub has_quoted_percent_escape: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Operator {
    /// `;`, or the end of the line.
    #[default]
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

pub(crate) fn split(text: &str) -> ShellLine {
    let mut lexer = Lexer { rest: text, ..Lexer::default() };
    lexer.run();
    lexer.line
}

/// Splits `text` and the command substitutions in it.
pub(crate) fn split_with_substitutions(text: &str) -> Vec<ShellLine> {
    // This keeps the time linear.
    const MAX_DEPTH: usize = 4;
    let mut lines = vec![split(text)];
    let mut searched = 0;
    for _ in 0..MAX_DEPTH {
        let inner: Vec<_> =
            lines[searched..].iter().flat_map(|line| &line.substitutions).map(|text| split(text)).collect();
        searched = lines.len();
        lines.extend(inner);
    }
    lines
}

#[derive(Default)]
struct Lexer<'a> {
    rest: &'a str,
    line: ShellLine,
    command: SimpleCommand,
    /// The descriptor and the operator, if the next word is the target of a redirection.
    redirection: Option<(String, &'a str)>,
    /// The delimiters of the here-documents that begin on the next line.
    here_documents: Vec<String>,
}

impl<'a> Lexer<'a> {
    fn run(&mut self) {
        while let Some(c) = self.rest.chars().next() {
            match c {
                ' ' | '\t' => self.skip(1),
                '#' => {
                    self.line.has_comment = true;
                    self.skip(self.rest.find('\n').unwrap_or(self.rest.len()));
                }
                '\\' if self.rest.starts_with("\\\n") => self.skip(2),
                '&' if self.rest.starts_with("&>") => {
                    self.line.bash_redirection.get_or_insert(if self.rest.starts_with("&>>") { ">>" } else { ">" });
                    self.skip_redirection("");
                }
                '<' | '>' if !self.is_at_substitution() => self.skip_redirection(""),
                _ => match OPERATORS.into_iter().find(|(text, _)| self.rest.starts_with(text)) {
                    Some((text, operator)) => self.read_operator(text, operator),
                    None => self.read_word(),
                },
            }
        }
        self.end_command(Operator::Sequence);
    }

    fn skip(&mut self, bytes: usize) {
        self.rest = &self.rest[bytes..];
    }

    fn read_operator(&mut self, text: &str, operator: Operator) {
        self.skip(text.len());
        if text == "|&" {
            self.command.streams.redirect("2", ">&", "1");
        }
        self.end_command(operator);
        match text {
            ")" => self.end_group(),
            "\n" => self.skip_here_documents(),
            _ => {}
        }
    }

    fn skip_here_documents(&mut self) {
        for delimiter in std::mem::take(&mut self.here_documents) {
            for line in self.rest.split_inclusive('\n') {
                self.skip(line.len());
                if line.trim() == delimiter {
                    break;
                }
            }
        }
    }

    /// An operator after the end of a group is given to the group's last command, unless that has one of its own.
    fn end_command(&mut self, operator: Operator) {
        self.redirection = None;
        let command = std::mem::take(&mut self.command);
        if !command.words.iter().all(|word| GROUP_ENDS.contains(&word.as_str())) {
            self.line.commands.push(SimpleCommand { operator, ..command });
            return;
        }
        if !command.words.is_empty() {
            self.end_group();
        }
        if let Some(last) = self.line.commands.last_mut().filter(|last| last.operator == Operator::Sequence) {
            last.operator = operator;
            last.writes_file |= command.writes_file;
            if command.streams != Streams::default() {
                last.group_streams = command.streams;
            }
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
        self.command.writes_file |=
            matches!(descriptor, "" | "1") && operator.contains('>') && !operator.ends_with('&');
        self.skip(length + usize::from(self.rest.starts_with("<<-")));
        self.redirection = Some((descriptor.to_owned(), operator));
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
                    word.extend(self.next_char().filter(|c| *c != '\n'));
                }
                '\'' => {
                    self.skip(1);
                    let quoted = self.read_until(c);
                    self.command.has_quoted_percent_escape |= quoted.split(r"\\").any(|part| part.contains(r"\%"));
                    word.push_str(quoted);
                }
                '`' => self.read_backquoted(&mut word),
                '"' => self.read_double_quoted(&mut word),
                _ => {
                    self.command.unquoted_unicode.extend(Some(c).filter(|c| !c.is_ascii()));
                    word.extend(self.next_char());
                }
            }
        }
        match self.redirection.take() {
            None => self.command.words.push(word),
            Some((_, "<<")) => self.here_documents.push(word),
            Some((descriptor, operator)) => self.command.streams.redirect(&descriptor, operator, &word),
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
                '`' => self.read_backquoted(word),
                '\\' => {
                    self.command.has_quoted_percent_escape |= self.rest.starts_with(r"\%");
                    self.skip(1);
                    word.extend(self.next_char());
                }
                '$' if self.rest.starts_with("$(") => self.read_substitution(word),
                _ => word.extend(self.next_char()),
            }
        }
        self.line.is_unterminated = true;
    }

    fn read_backquoted(&mut self, word: &mut String) {
        self.skip(1);
        let line = self.read_until('`');
        word.extend(["$(", line, ")"]);
        self.line.substitutions.push(line.to_owned());
    }

    /// Reads `$(...)`, `<(...)` or `>(...)`, including nested parentheses.
    fn read_substitution(&mut self, word: &mut String) {
        let start = word.len() + "$(".len();
        let mut depth = 0_u32;
        while let Some(c) = self.next_char() {
            word.push(c);
            match c {
                '(' => depth += 1,
                ')' if depth == 1 => return self.line.substitutions.push(word[start..word.len() - 1].to_owned()),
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

    #[test]
    fn reads_scripts_of_several_lines() {
        assert_eq!(commands("# it's\na \\\n  b # c\nd"), ["a|b", "d"]);
        assert_eq!(commands("a <<-'END' | b\nit's; c\n\tEND\nd <<<e\nf"), ["a", "b", "d", "f"]);
    }
}
