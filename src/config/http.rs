//! Parses the `[http]` table and the token file that it names.

mod public_url;

use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use super::document::{Field, InvalidValue, Section, Value};
use super::password_file::{InvalidPasswordFile, read_secret};
use super::problem::Problem;
use super::settings::{HttpSettings, Listen};
pub(crate) use public_url::PublicUrl;

/// One for requests and one for heartbeats.
const MIN_CONNECTIONS: u32 = 2;
const MAX_CONNECTIONS: u32 = 100;

/// The parts of `[http]` that are not in [`HttpSettings`].
#[derive(Debug, Default)]
pub struct HttpKeys {
    /// `check` inspects the file.
    pub token_file: Field<PathBuf>,
    pub public_url: Option<PublicUrl>,
    /// What `check` reports about access through the proxy.
    pub warning: Option<Problem>,
}

/// The settings are `None` without `listen`.
pub fn read(section: &mut Section<'_>) -> (Option<HttpSettings>, HttpKeys) {
    let public_url = section.field("public_url", PublicUrl::read);
    let listen = section.field("listen", read_listen);
    let token_file = section.field("token_file", Value::absolute_path);
    let writers = section.field("writers", |value| value.list_of(Value::string));
    let max_connections = section.field("max_connections", |value| value.integer(MIN_CONNECTIONS..=MAX_CONNECTIONS));
    if let Some(located) = listen.located()
        && let Listen::Tcp(address) = &located.value
        && !address.ip().is_loopback()
        && token_file.is_absent()
    {
        let remedy = "Set `token_file = \"/etc/cronlatch/http-token\"` in [http], or listen on `127.0.0.1`.";
        let message = "Other machines could connect to this address without authentication.";
        section.push(located.location.problem(message, remedy).cross_key());
    }
    if let Some(located) = writers.located()
        && matches!(listen.value(), Some(Listen::Tcp(_)))
    {
        let remedy = "Remove it, or set `listen = \"unix:/run/cronlatch/http.sock\"`.";
        section.push(located.location.problem("This key applies only to a Unix socket.", remedy).cross_key());
    }
    let unused_writers = writers.located().filter(|located| !located.value.is_empty());
    let unused_writers = unused_writers.filter(|_| public_url.located().is_some() && !token_file.is_absent());
    let unused_writers = unused_writers.map(|located| {
        let message = "This key has no effect: with both `public_url` and `token_file`, every client needs a token.";
        located.location.problem(message, "Remove it, and give these users a `write` token.")
    });
    let settings = listen.value().map(|listen| HttpSettings {
        listen,
        token_file: token_file.value(),
        writers: writers.value_or(Vec::new()).into_iter().collect(),
        max_connections: max_connections.value_or(MIN_CONNECTIONS),
    });
    let warning = public_url.located().zip(settings.as_ref().filter(|_| token_file.is_absent()));
    let warning = warning.map(|(located, settings)| {
        let message = match settings.listen {
            Listen::Tcp(_) => "Without `token_file`, anyone who can open this URL can see the jobs and their history.",
            Listen::Unix(_) => {
                "Without `token_file`, anyone who can open this URL has the access of the proxy's user. That is write \
                 access if it is root, the daemon's user or in `writers`."
            }
        };
        located.location.problem(message, "Set `token_file` in [http], unless the proxy authenticates its clients.")
    });
    (settings, HttpKeys { token_file, public_url: public_url.value(), warning: warning.or(unused_writers) })
}

fn read_listen(value: &Value<'_>) -> Result<Listen, InvalidValue> {
    const REMEDY: &str = "Use `listen = \"127.0.0.1:8470\"` or `listen = \"unix:/run/cronlatch/http.sock\"`.";
    // `sun_path` holds 108 bytes including the NUL; see unix(7).
    const MAX_PATH_BYTES: usize = 107;
    let text = value.c_string()?;
    let Some(path) = text.strip_prefix("unix:") else {
        let address = text.parse::<SocketAddr>();
        return address
            .map(Listen::Tcp)
            .map_err(|_| value.reject("Expected an IP address with a port, or a Unix socket.", REMEDY));
    };
    if !path.starts_with('/') {
        return Err(value.reject("The socket path must be absolute.", REMEDY));
    }
    if path.len() > MAX_PATH_BYTES {
        let message = format!("The socket path is longer than {MAX_PATH_BYTES} bytes.");
        return Err(value.reject(message, "Use a shorter path."));
    }
    Ok(Listen::Unix(PathBuf::from(path)))
}

/// The access that a token grants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HttpScope {
    /// Read-only access.
    Read,
    /// Read and write access.
    Write,
}

/// A bearer token. Its `Debug` output omits the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct HttpToken {
    /// The access that it grants.
    pub scope: HttpScope,
    /// The value that follows `Bearer` in the `Authorization` header.
    pub secret: String,
}

impl fmt::Debug for HttpToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpToken").field("scope", &self.scope).finish_non_exhaustive()
    }
}

/// The tokens of a token file. Never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpTokens(Vec<HttpToken>);

/// The reason a token file cannot be used. Messages never quote its contents.
#[derive(Debug, thiserror::Error)]
pub enum InvalidTokenFile {
    /// The file is unreadable or has unsafe permissions.
    #[error(transparent)]
    File(#[from] InvalidPasswordFile),
    /// This line is not blank, a comment, `read TOKEN` or `write TOKEN`.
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
            Self::Line(_) | Self::Empty => "Use lines of the form \"read TOKEN\" or \"write TOKEN\".".to_owned(),
            Self::Token(_) => "Generate one with `openssl rand -hex 32`.".to_owned(),
        }
    }
}

impl HttpTokens {
    /// Reads and validates a token file.
    pub fn read(path: &Path) -> Result<Self, InvalidTokenFile> {
        Self::parse(read_secret(path)?.as_str())
    }

    fn parse(text: &str) -> Result<Self, InvalidTokenFile> {
        let lines = text.lines().map(str::trim).enumerate().map(|(index, line)| (index + 1, line));
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let tokens: Vec<_> = lines.map(|(number, line)| parse_token(number, line)).collect::<Result<_, _>>()?;
        if tokens.is_empty() { Err(InvalidTokenFile::Empty) } else { Ok(Self(tokens)) }
    }

    /// Iterates over the tokens.
    pub fn iter(&self) -> std::slice::Iter<'_, HttpToken> {
        self.0.iter()
    }
}

fn parse_token(number: usize, line: &str) -> Result<HttpToken, InvalidTokenFile> {
    let (scope, secret) = line.split_once(char::is_whitespace).ok_or(InvalidTokenFile::Line(number))?;
    let scope = match scope {
        "read" => HttpScope::Read,
        "write" => HttpScope::Write,
        _ => return Err(InvalidTokenFile::Line(number)),
    };
    let secret = secret.trim();
    // The `b64token` syntax of RFC 6750, section 2.1.
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte);
    if !(16..=512).contains(&secret.len()) || !secret.bytes().all(is_valid) {
        return Err(InvalidTokenFile::Token(number));
    }
    Ok(HttpToken { scope, secret: secret.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_tokens_with_their_scopes() {
        let text = "# for the dashboard\nread 0123456789abcdef\n\n  write\tAB.~+/=_-0123456789  \n";
        let tokens = HttpTokens::parse(text).unwrap();
        let read: Vec<_> = tokens.iter().map(|token| (token.scope, token.secret.as_str())).collect();
        assert_eq!(read, [(HttpScope::Read, "0123456789abcdef"), (HttpScope::Write, "AB.~+/=_-0123456789")]);
        assert!(!format!("{tokens:?}").contains("0123456789"));
    }

    #[test]
    fn reports_an_invalid_line_by_number_without_quoting_it() {
        let error = |text: &str| HttpTokens::parse(text).unwrap_err().to_string();
        assert_eq!(error("# none\n"), "The file contains no tokens.");
        assert_eq!(error("\n0123456789abcdef0"), "Line 2 of the token file is malformed.");
        assert!(error("admin 0123456789abcdef").starts_with("Line 1 of the token file is malformed"));
        for token in ["short", "0123456789abcdef with", "0123456789abcdefä"] {
            let message = error(&format!("write {token}"));
            assert!(message.starts_with("The token on line 1") && !message.contains(token), "{message}");
        }
    }
}
