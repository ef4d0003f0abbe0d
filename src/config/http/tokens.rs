//! Parses the token file.

use std::fmt;
use std::path::Path;

use wildmatch::WildMatch;

use crate::config::password_file::{InvalidPasswordFile, read_secret};
use crate::text::{self, Text};

const MAX_NAME_BYTES: usize = 64;

/// The access that a token grants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HttpScope {
    /// Read-only access.
    Read,
    /// Read and write access.
    Write,
}

/// The reason a token file cannot be used. Messages never quote its contents.
#[derive(Debug, thiserror::Error)]
pub enum InvalidTokenFile {
    /// The file is unreadable or has unsafe permissions.
    #[error(transparent)]
    File(#[from] InvalidPasswordFile),
    /// This line is not blank, a comment, or a scope with a token and valid options.
    #[error("Line {0} of the token file is malformed.")]
    Line(usize),
    /// The token on this line is short enough to guess, or is not valid in an HTTP header.
    #[error("The token on line {0} must be 16 to 512 characters long and contain only letters, digits and `-._~+/=`.")]
    Token(usize),
    /// The file contains no tokens.
    #[error("The file contains no tokens.")]
    Empty,
}

impl InvalidTokenFile {
    /// Returns the suggested fix.
    pub fn remedy(&self, path: &Path) -> String {
        match self {
            Self::File(InvalidPasswordFile::Unreadable(error)) if error.kind() == std::io::ErrorKind::NotFound => {
                "Create it with the line \"write TOKEN\", using a token from `openssl rand -hex 32`.".to_owned()
            }
            Self::File(InvalidPasswordFile::Irregular) => "Specify a file that contains one token per line.".to_owned(),
            Self::File(error) => error.remedy(path),
            Self::Line(_) | Self::Empty => {
                "Use lines of the form \"SCOPE TOKEN\", with the scope `read`, `write`, `metrics`, `locks` or `trigger`."
                    .to_owned()
            }
            Self::Token(_) => "Generate one with `openssl rand -hex 32`.".to_owned(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TokenScope {
    General(HttpScope),
    Metrics,
    Locks,
    Trigger,
}

impl TokenScope {
    const ALL: [Self; 5] =
        [Self::General(HttpScope::Read), Self::General(HttpScope::Write), Self::Metrics, Self::Locks, Self::Trigger];

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::General(HttpScope::Read) => "read",
            Self::General(HttpScope::Write) => "write",
            Self::Metrics => "metrics",
            Self::Locks => "locks",
            Self::Trigger => "trigger",
        }
    }

    pub(crate) fn general(self) -> Option<HttpScope> {
        match self {
            Self::General(scope) => Some(scope),
            Self::Metrics | Self::Locks | Self::Trigger => None,
        }
    }
}

/// One line of the token file. Its `Debug` output omits the secret.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Token {
    pub scope: TokenScope,
    pub secret: String,
    pub name: Option<String>,
    /// The patterns of `only`. Without any, every name is allowed.
    patterns: Vec<String>,
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token").field("scope", &self.scope).field("name", &self.name).finish_non_exhaustive()
    }
}

impl Token {
    /// Whether `only` allows this job or lock.
    pub(crate) fn covers(&self, name: &str) -> bool {
        self.patterns.is_empty() || self.patterns.iter().any(|pattern| WildMatch::new(pattern).matches(name))
    }

    /// Whether the two lines differ at most in their names.
    pub(crate) fn grants_the_same_as(&self, other: &Self) -> bool {
        (self.scope, &self.secret, &self.patterns) == (other.scope, &other.secret, &other.patterns)
    }
}

/// An error, with a remedy for the line if there is one.
#[derive(Debug)]
pub(crate) struct RefusedTokenFile {
    pub error: InvalidTokenFile,
    remedy: Option<&'static str>,
}

impl From<InvalidTokenFile> for RefusedTokenFile {
    fn from(error: InvalidTokenFile) -> Self {
        Self { error, remedy: None }
    }
}

impl RefusedTokenFile {
    fn at_line(number: usize, remedy: &'static str) -> Self {
        Self { error: InvalidTokenFile::Line(number), remedy: Some(remedy) }
    }

    pub(crate) fn remedy(&self, path: &Path) -> String {
        self.remedy.map_or_else(|| self.error.remedy(path), str::to_owned)
    }
}

/// Reads and validates a token file. The result is never empty.
pub(crate) fn read_tokens(path: &Path) -> Result<Vec<Token>, RefusedTokenFile> {
    parse(read_secret(path).map_err(InvalidTokenFile::File)?.as_str())
}

/// Returns the valid lines of a file that [`read_tokens`] refuses, whatever its permissions are.
pub(crate) fn read_valid_lines(path: &Path) -> Vec<Token> {
    const MAX_BYTES: u64 = 1024 * 1024;
    let Ok(text) = text::open_regular(path).and_then(|(file, _)| Text::read(file, MAX_BYTES)) else {
        return Vec::new();
    };
    parse_lines(text.as_str()).filter_map(|(_, token)| token.ok()).collect()
}

fn parse(text: &str) -> Result<Vec<Token>, RefusedTokenFile> {
    let mut tokens: Vec<Token> = Vec::new();
    for (number, token) in parse_lines(text) {
        let token = token?;
        // A token may be both `read` and `write`, as in the releases.
        let is_narrow = |token: &Token| token.scope.general().is_none();
        if tokens.iter().any(|earlier| earlier.secret == token.secret && (is_narrow(earlier) || is_narrow(&token))) {
            return Err(RefusedTokenFile::at_line(number, "An earlier line has the same token. Give each its own."));
        }
        tokens.push(token);
    }
    if tokens.is_empty() { Err(InvalidTokenFile::Empty.into()) } else { Ok(tokens) }
}

fn parse_lines(text: &str) -> impl Iterator<Item = (usize, Result<Token, RefusedTokenFile>)> {
    text.lines().zip(1..).filter_map(|(line, number)| {
        let words = Vec::from_iter(line.split_whitespace().take_while(|word| !word.starts_with('#')));
        (!words.is_empty()).then(|| (number, parse_line(number, &words)))
    })
}

fn parse_line(number: usize, words: &[&str]) -> Result<Token, RefusedTokenFile> {
    let [scope, secret, options @ ..] = words else { return Err(InvalidTokenFile::Line(number).into()) };
    let scope = TokenScope::ALL.into_iter().find(|known| known.as_str() == *scope);
    let scope = scope.ok_or(InvalidTokenFile::Line(number))?;
    if secret.starts_with("name=") || secret.starts_with("only=") {
        // A long option has the form of a token, and must not become one.
        return Err(RefusedTokenFile::at_line(number, "Put the token directly after the scope, and then the options."));
    }
    // The `b64token` syntax of RFC 6750, section 2.1.
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte);
    if !(16..=512).contains(&secret.len()) || !secret.bytes().all(is_valid) {
        return Err(InvalidTokenFile::Token(number).into());
    }
    let mut token = Token { scope, secret: (*secret).to_owned(), name: None, patterns: Vec::new() };
    for option in options {
        token.set_option(option).map_err(|remedy| RefusedTokenFile::at_line(number, remedy))?;
    }
    Ok(token)
}

impl Token {
    /// The error is the remedy.
    fn set_option(&mut self, option: &str) -> Result<(), &'static str> {
        match option.split_once('=') {
            Some(("name", name)) if self.name.is_none() => {
                let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-._@".contains(&byte);
                if !(1..=MAX_NAME_BYTES).contains(&name.len()) || !name.bytes().all(is_valid) || name == self.secret {
                    return Err("Give the token a `name` of up to 64 letters, digits and `-._@`, which is no secret.");
                }
                self.name = Some(name.to_owned());
            }
            Some(("only", patterns)) if self.patterns.is_empty() => {
                if !matches!(self.scope, TokenScope::Locks | TokenScope::Trigger) {
                    return Err("Remove `only`, which can limit only the scopes `locks` and `trigger`.");
                }
                if patterns.split(',').any(str::is_empty) || patterns.contains(['"', '\'']) {
                    return Err("Separate the patterns with commas, without spaces or quotes: `only=deploy-*,smoke`.");
                }
                self.patterns = patterns.split(',').map(str::to_owned).collect();
            }
            _ => {
                return Err(
                    "After the token, write `name=NAME` and `only=PATTERNS` at most once, and then a `# comment`.",
                );
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn parses_tokens_with_their_scopes() {
        let text = "# for the dashboard\nread 0123456789abcdef # anna\n\n  write\tAB.~+/=_-0123456789  \n";
        let tokens = parse(text).unwrap();
        let read: Vec<_> = tokens.iter().map(|token| (token.scope.as_str(), token.secret.as_str())).collect();
        assert_eq!(read, [("read", "0123456789abcdef"), ("write", "AB.~+/=_-0123456789")]);
        assert!(!format!("{tokens:?}").contains("0123456789"));
    }

    #[test]
    fn parses_names_and_patterns() {
        let tokens = parse("trigger 0123456789abcdef only=deploy-*,smoke name=ci #x\nlocks 0123456789abcdeg").unwrap();
        assert_eq!((tokens[0].scope, tokens[0].name.as_deref()), (TokenScope::Trigger, Some("ci")));
        assert_eq!(
            ["deploy-a", "smoke", "smoke2", "a-deploy-"].map(|job| tokens[0].covers(job)),
            [true, true, false, false]
        );
        assert!(tokens[1].covers("anything"));
    }

    #[test]
    fn reports_an_invalid_line_by_number_without_quoting_it() {
        let error = |text: &str| {
            let refusal = parse(text).unwrap_err();
            format!("{} {}", refusal.error, refusal.remedy(Path::new("tokens")))
        };
        assert!(error("# none\n").starts_with("The file contains no tokens."));
        assert!(error("\n0123456789abcdef0").starts_with("Line 2 of the token file is malformed."));
        for token in ["short", "0123456789abcdefä", "0123456789abcdef#note"] {
            let message = error(&format!("write {token}"));
            assert!(message.starts_with("The token on line 1") && !message.contains(token), "{message}");
        }
        for (line, remedy) in [
            ("admin 0123456789abcdef", "with the scope"),
            ("write 0123456789abcdef with", "After the token"),
            ("write 0123456789abcdef name=a name=b", "at most once"),
            ("write 0123456789abcdef name=", "up to 64"),
            ("write 0123456789abcdef only=a", "Remove `only`"),
            ("locks 0123456789abcdef only=", "with commas"),
            ("locks 0123456789abcdef only=a, b", "with commas"),
            ("write name=deployment-pipeline", "directly after the scope"),
            ("read 0123456789abcdef\nlocks 0123456789abcdef", "the same token"),
        ] {
            let message = error(line);
            assert!(message.starts_with("Line ") && message.contains(remedy) && !message.contains("0123"), "{message}");
        }
    }
}
