use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use super::document::{Field, Refused, Section, Value};
use super::password_file::{UnfitPasswordFile, read_secret};
use super::settings::{HttpSettings, Listen};

/// A request and a heartbeat need one each.
const LEAST_CONNECTIONS: u32 = 2;
const MOST_CONNECTIONS: u32 = 100;

/// Reads `[http]`; no settings without `listen`. Also where `token_file` stands, for a look at it.
pub fn read(section: &mut Section<'_>) -> (Option<HttpSettings>, Field<PathBuf>) {
    let listen = section.field("listen", read_listen);
    let token_file = section.field("token_file", Value::absolute_path);
    let writers = section.field("writers", |value| value.list_of(Value::string));
    let max_connections =
        section.field("max_connections", |value| value.whole_number(LEAST_CONNECTIONS..=MOST_CONNECTIONS));
    if let Some(typed) = listen.typed()
        && let Listen::Tcp(address) = &typed.value
        && !address.ip().is_loopback()
        && token_file.is_absent()
    {
        let remedy = "Set `token_file = \"/etc/cronlatch/http-token\"` in [http], or listen on `127.0.0.1`.";
        section.push(
            typed
                .place
                .problem("Other machines could connect to this address without authentication.", remedy)
                .resting_on_others(),
        );
    }
    if let Some(typed) = writers.typed()
        && matches!(listen.value(), Some(Listen::Tcp(_)))
    {
        let remedy = "Remove it, or set `listen = \"unix:/run/cronlatch/http.sock\"`.";
        section.push(typed.place.problem("This key applies only to a Unix socket.", remedy).resting_on_others());
    }
    let writers = writers.value_or(Vec::new()).into_iter().map(|user| user.value).collect::<BTreeSet<_>>();
    let settings = listen.value().map(|listen| HttpSettings {
        listen,
        token_file: token_file.value(),
        writers,
        max_connections: max_connections.value_or(LEAST_CONNECTIONS),
    });
    (settings, token_file)
}

fn read_listen(value: &Value<'_>) -> Result<Listen, Refused> {
    const REMEDY: &str = "Use `listen = \"127.0.0.1:8470\"` or `listen = \"unix:/run/cronlatch/http.sock\"`.";
    // `sun_path` holds 108 bytes with its NUL (unix(7)).
    const LONGEST_PATH: usize = 107;
    let text = value.c_string()?;
    let Some(path) = text.strip_prefix("unix:") else {
        let address = text.parse::<SocketAddr>();
        return address
            .map(Listen::Tcp)
            .map_err(|_| value.refuse("Expected an IP address with a port, or a Unix socket.", REMEDY));
    };
    if !path.starts_with('/') {
        return Err(value.refuse("The socket path must be absolute.", REMEDY));
    }
    if path.len() > LONGEST_PATH {
        return Err(
            value.refuse(format!("The socket path is longer than {LONGEST_PATH} bytes."), "Use a shorter path.")
        );
    }
    Ok(Listen::Unix(PathBuf::from(path)))
}

/// What a token is good for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HttpScope {
    /// Looking.
    Read,
    /// Looking and changing.
    Write,
}

/// A token with its scope. Never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct HttpToken {
    /// What it is good for.
    pub scope: HttpScope,
    /// What stands behind `Bearer`.
    pub secret: String,
}

impl fmt::Debug for HttpToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpToken").field("scope", &self.scope).finish_non_exhaustive()
    }
}

/// Those of a token file; at least one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpTokens(Vec<HttpToken>);

/// Why a token file can't be used. The messages quote nothing of it.
#[derive(Debug, thiserror::Error)]
pub enum UnfitTokenFile {
    /// The file as such.
    #[error(transparent)]
    File(#[from] UnfitPasswordFile),
    /// A line that is neither empty, nor a comment, nor `read TOKEN` or `write TOKEN`.
    #[error("Line {0} of the token file is malformed.")]
    Line(usize),
    /// A token that may be guessed, or that no header can hold.
    #[error("The token on line {0} must be 16 to 512 characters long and contain only letters, digits and `-._~+/=`.")]
    Token(usize),
    /// Comments at most.
    #[error("The file contains no tokens.")]
    Empty,
}

impl UnfitTokenFile {
    /// What to do about it.
    pub fn remedy(&self, path: &Path) -> String {
        match self {
            Self::File(UnfitPasswordFile::Unreadable(error)) if error.kind() == std::io::ErrorKind::NotFound => {
                "Create it with the line \"write TOKEN\", using a token from `openssl rand -hex 32`.".to_owned()
            }
            Self::File(UnfitPasswordFile::Irregular) => "Specify a file that contains one token per line.".to_owned(),
            Self::File(unfit) => unfit.remedy(path),
            Self::Line(_) | Self::Empty => "Use lines of the form \"read TOKEN\" or \"write TOKEN\".".to_owned(),
            Self::Token(_) => "Generate one with `openssl rand -hex 32`.".to_owned(),
        }
    }
}

impl HttpTokens {
    /// Reads a token file.
    ///
    /// # Errors
    /// [`UnfitTokenFile`] says why there are none.
    pub fn read(path: &Path) -> Result<Self, UnfitTokenFile> {
        Self::parse(&read_secret(path)?)
    }

    fn parse(text: &str) -> Result<Self, UnfitTokenFile> {
        let lines = text.lines().map(str::trim).enumerate().map(|(index, line)| (index + 1, line));
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let tokens: Vec<_> = lines.map(|(number, line)| token(number, line)).collect::<Result<_, _>>()?;
        if tokens.is_empty() { Err(UnfitTokenFile::Empty) } else { Ok(Self(tokens)) }
    }

    /// All of them.
    pub fn iter(&self) -> std::slice::Iter<'_, HttpToken> {
        self.0.iter()
    }
}

fn token(number: usize, line: &str) -> Result<HttpToken, UnfitTokenFile> {
    let (word, secret) = line.split_once(char::is_whitespace).ok_or(UnfitTokenFile::Line(number))?;
    let scope = match word {
        "read" => HttpScope::Read,
        "write" => HttpScope::Write,
        _ => return Err(UnfitTokenFile::Line(number)),
    };
    let secret = secret.trim();
    // `b64token` of RFC 6750, section 2.1.
    let is_fit = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte);
    if !(16..=512).contains(&secret.len()) || !secret.bytes().all(is_fit) {
        return Err(UnfitTokenFile::Token(number));
    }
    Ok(HttpToken { scope, secret: secret.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_file_says_what_each_token_is_good_for() {
        let text = "# for the dashboard\nread 0123456789abcdef\n\n  write\tAB.~+/=_-0123456789  \n";
        let tokens = HttpTokens::parse(text).unwrap();
        let read: Vec<_> = tokens.iter().map(|token| (token.scope, token.secret.as_str())).collect();
        assert_eq!(read, [(HttpScope::Read, "0123456789abcdef"), (HttpScope::Write, "AB.~+/=_-0123456789")]);
        assert!(!format!("{tokens:?}").contains("0123456789"));
    }

    #[test]
    fn a_line_that_is_not_fit_is_told_by_its_number_and_not_quoted() {
        let unfit = |text: &str| HttpTokens::parse(text).unwrap_err().to_string();
        assert_eq!(unfit("# none\n"), "The file contains no tokens.");
        assert_eq!(unfit("\n0123456789abcdef0"), "Line 2 of the token file is malformed.");
        assert!(unfit("admin 0123456789abcdef").starts_with("Line 1 of the token file is malformed"));
        for token in ["short", "0123456789abcdef with", "0123456789abcdefä"] {
            let said = unfit(&format!("write {token}"));
            assert!(said.starts_with("The token on line 1") && !said.contains(token), "{said}");
        }
    }
}
