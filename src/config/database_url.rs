//! Validates database URLs and redacts the passwords in them.

use std::borrow::Cow;
use std::fmt;
use std::path::{Path, PathBuf};

use super::document::closest_match;

/// The location of the shared database. `Debug` and `Display` never show a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatabaseUrl {
    /// A PostgreSQL server, for any number of hosts.
    Postgres(PostgresUrl),
    /// The absolute path of a SQLite file, for the daemons of one machine.
    Sqlite(PathBuf),
}

/// The URL of a PostgreSQL server. It may contain a password.
#[derive(Clone, PartialEq, Eq)]
pub struct PostgresUrl(String);

/// The reason a database URL is invalid. Messages quote at most a parameter name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidDatabaseUrl {
    /// The scheme is missing or unsupported.
    #[error("This is not a PostgreSQL or SQLite URL.")]
    Scheme,
    /// Nothing follows the scheme.
    #[error("The URL does not specify a database.")]
    Empty,
    /// The URL contains whitespace or a control character.
    #[error("The URL contains whitespace or control characters.")]
    Space,
    /// The port is not a number, usually because the password contains `/` or `#`.
    #[error("The port is not a valid number.")]
    Port,
    /// An unescaped `@`, `#`, `/` or `?` makes the end of the credentials ambiguous.
    #[error("The user name, the password or a parameter contains an unescaped '@', '#', '/' or '?'.")]
    Unescaped,
    /// A parameter is unknown. The driver would silently ignore it.
    #[error("Unknown URL parameter `{0}`.")]
    Parameter(String),
    /// A parameter is malformed. It is not quoted because it may be part of a password.
    #[error("A URL parameter is not in the form `NAME=VALUE`.")]
    NoParameter,
    /// The SQLite path is relative, so it would depend on each caller's working directory.
    #[error("The database path must be absolute.")]
    Relative,
    /// The URL names an in-memory SQLite database.
    #[error("An in-memory database cannot be shared between processes.")]
    Memory,
    /// A SQLite URL has parameters, such as `?mode=...`.
    #[error("A SQLite URL cannot have parameters, because cronlatch sets them itself.")]
    SqliteParameters,
}

impl InvalidDatabaseUrl {
    /// Returns the suggested fix.
    pub fn remedy(&self) -> Cow<'static, str> {
        let remedy = match self {
            Self::Parameter(name) => return Cow::Owned(parameter_remedy(name)),
            Self::Scheme | Self::Empty => "Use \"postgres://USER@HOST/DATABASE\" or \"sqlite:///PATH/TO/FILE.db\".",
            Self::Space => "Remove them. In a password, encode a space as %20.",
            Self::Port => "Use `HOST:PORT`. In a password, encode / as %2F, # as %23, ? as %3F, : as %3A and @ as %40.",
            Self::Unescaped => "Percent-encode @ as %40, # as %23, / as %2F, ? as %3F, : as %3A and % as %25.",
            Self::NoParameter => "Use `?NAME=VALUE&NAME=VALUE`. In a password, encode ? as %3F.",
            Self::Relative => "Use three slashes, as in \"sqlite:///PATH/TO/FILE.db\".",
            Self::Memory => "Use a file, as in \"sqlite:///PATH/TO/FILE.db\".",
            Self::SqliteParameters => "Remove the question mark and everything after it.",
        };
        Cow::Borrowed(remedy)
    }
}

impl DatabaseUrl {
    /// Returns whether the URL contains a password.
    pub fn has_password(&self) -> bool {
        match self {
            Self::Postgres(url) => {
                let shown = redact(&url.0);
                shown.contains(":***@") || shown.contains("password=***")
            }
            Self::Sqlite(_) => false,
        }
    }

    /// Parses and validates a URL.
    pub fn parse(url: &str) -> Result<Self, InvalidDatabaseUrl> {
        if url.starts_with("sqlite:") && url.contains(":memory:") {
            return Err(InvalidDatabaseUrl::Memory);
        }
        let (scheme, rest) = url.split_once("://").ok_or(InvalidDatabaseUrl::Scheme)?;
        match scheme {
            "sqlite" => parse_sqlite(rest),
            "postgres" | "postgresql" => parse_postgres(url, rest),
            _ => Err(InvalidDatabaseUrl::Scheme),
        }
    }

    /// Returns the path of a SQLite database, or `None` for PostgreSQL.
    pub fn sqlite_path(&self) -> Option<&Path> {
        match self {
            Self::Sqlite(path) => Some(path),
            Self::Postgres(_) => None,
        }
    }
}

/// The path is not percent-decoded.
fn parse_sqlite(path: &str) -> Result<DatabaseUrl, InvalidDatabaseUrl> {
    match path {
        "" => Err(InvalidDatabaseUrl::Empty),
        path if path.contains('?') => Err(InvalidDatabaseUrl::SqliteParameters),
        path if path.chars().any(char::is_control) => Err(InvalidDatabaseUrl::Space),
        path if !path.starts_with('/') => Err(InvalidDatabaseUrl::Relative),
        path => Ok(DatabaseUrl::Sqlite(PathBuf::from(path))),
    }
}

fn parse_postgres(url: &str, rest: &str) -> Result<DatabaseUrl, InvalidDatabaseUrl> {
    if rest.is_empty() {
        return Err(InvalidDatabaseUrl::Empty);
    }
    if rest.chars().any(|c| c.is_whitespace() || c.is_control()) {
        return Err(InvalidDatabaseUrl::Space);
    }
    // An unescaped `/`, `?` or `#` in a password ends the authority early. The first part can then look like HOST:PORT,
    // and the rest like a path or a parameter.
    let (authority, tail) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    if rest.contains('#') || tail.contains('@') || authority.matches('@').count() > 1 {
        return Err(InvalidDatabaseUrl::Unescaped);
    }
    let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
    match port_of(host) {
        Some(port) if port.parse::<u16>().is_err() => Err(InvalidDatabaseUrl::Port),
        _ => validate_parameters(tail).map(|()| DatabaseUrl::Postgres(PostgresUrl(url.to_owned()))),
    }
}

/// The parameters that the driver (sqlx 0.9) supports and that messages list.
const PARAMETERS: [&str; 12] = [
    "sslmode",
    "sslrootcert",
    "sslcert",
    "sslkey",
    "host",
    "hostaddr",
    "port",
    "dbname",
    "user",
    "password",
    "application_name",
    "options",
];
const OTHER_PARAMETERS: [&str; 6] =
    ["ssl-mode", "ssl-root-cert", "ssl-ca", "ssl-cert", "ssl-key", "statement-cache-capacity"];

/// The driver ignores unknown parameters, so a typo such as `ssl_mode=verify-full` would disable verification.
fn validate_parameters(tail: &str) -> Result<(), InvalidDatabaseUrl> {
    let query = tail.split_once('?').map_or("", |(_, query)| query);
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        match parameter.split_once('=') {
            Some((name, _)) if is_known_parameter(name) => {}
            Some((name, _)) if is_harmless(name) && !name.is_empty() => {
                return Err(InvalidDatabaseUrl::Parameter(name.to_owned()));
            }
            _ => return Err(InvalidDatabaseUrl::NoParameter),
        }
    }
    Ok(())
}

/// `options[NAME]` sets one server parameter.
fn is_known_parameter(name: &str) -> bool {
    let is_option = name.strip_prefix("options[").and_then(|name| name.strip_suffix(']')).is_some_and(is_harmless);
    is_option || PARAMETERS.contains(&name) || OTHER_PARAMETERS.contains(&name)
}

fn parameter_remedy(name: &str) -> String {
    // A very long name is not a typo, and would be slow to compare.
    let known = PARAMETERS.iter().chain(&OTHER_PARAMETERS).filter(|_| name.len() <= 64);
    match closest_match(name, known.copied()) {
        Some(near) => format!("Did you mean `{near}`?"),
        None => format!("Remove it. Supported parameters: {}.", PARAMETERS.join(", ")),
    }
}

/// Returns the port of `HOST:PORT`, ignoring the colons in an IPv6 address such as `[::1]`.
fn port_of(host: &str) -> Option<&str> {
    let tail = host.rsplit_once(']').map_or(host, |(_, tail)| tail);
    tail.rsplit_once(':').map(|(_, port)| port)
}

impl PostgresUrl {
    /// Returns the full URL, including the password. Use it only to open connections.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&redact(&self.0))
    }
}

impl fmt::Debug for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PostgresUrl({})", redact(&self.0))
    }
}

impl fmt::Display for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Postgres(url) => url.fmt(f),
            Self::Sqlite(path) => write!(f, "sqlite://{}", path.display()),
        }
    }
}

/// Hides everything that could be a password, even if `url` is malformed.
///
/// Only parts that are known to be harmless are kept, because an unescaped password can end up anywhere in the URL.
pub(super) fn redact(url: &str) -> String {
    const HIDDEN: &str = "***";
    let Some((scheme, rest)) = url.split_once("://") else {
        return HIDDEN.to_owned();
    };
    let (user, rest) = match rest.rsplit_once('@') {
        Some((user, rest)) => (Some(user), rest),
        None => (None, rest),
    };
    let user = user.map(|user| match user.split_once(':') {
        Some((name, _)) if is_harmless(name) => format!("{name}:{HIDDEN}@"),
        None if is_harmless(user) => format!("{user}@"),
        _ => format!("{HIDDEN}@"),
    });
    let (address, query) = rest.split_once('?').map_or((rest, None), |(address, query)| (address, Some(query)));
    let host = address.split('/').next().unwrap_or_default();
    let is_safe = port_of(host).is_none_or(|port| port.parse::<u16>().is_ok()) && !address.contains('#');
    let address = if is_safe || scheme == "sqlite" { address } else { HIDDEN };
    let query = query.map(|query| format!("?{}", query.split('&').map(redact_parameter).collect::<Vec<_>>().join("&")));
    format!("{scheme}://{}{address}{}", user.unwrap_or_default(), query.unwrap_or_default())
}

fn is_harmless(text: &str) -> bool {
    text.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '%'))
}

fn redact_parameter(parameter: &str) -> String {
    const SHOWN: [&str; 8] =
        ["sslmode", "sslrootcert", "host", "hostaddr", "port", "dbname", "user", "application_name"];
    match parameter.split_once('=') {
        Some((name, _)) if SHOWN.contains(&name) => parameter.to_owned(),
        Some((name, _)) if is_harmless(name) => format!("{name}=***"),
        _ => "***".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_postgres_and_sqlite() {
        for url in ["postgres://u@h/d", "postgresql:///d?host=/run/postgresql", "postgres://u:p@[::1]:5432/d"] {
            assert!(matches!(DatabaseUrl::parse(url), Ok(DatabaseUrl::Postgres(_))), "{url}");
        }
        assert_eq!(DatabaseUrl::parse("sqlite:///var/a.db"), Ok(DatabaseUrl::Sqlite("/var/a.db".into())));
    }

    #[test]
    fn rejects_invalid_urls() {
        use InvalidDatabaseUrl::{
            Empty, Memory, NoParameter, Port, Relative, Scheme, Space, SqliteParameters, Unescaped,
        };
        for (url, why) in [
            ("mysql://u@h/d", Scheme),
            ("sqlite:a.db", Scheme),
            ("", Scheme),
            ("postgres://", Empty),
            ("sqlite://", Empty),
            ("postgres://u:a b@h/d", Space),
            ("postgres://u:a/b@h/d", Unescaped),
            ("postgres://u:a/b", Port),
            ("postgres://u:a@b@h/d", Unescaped),
            ("postgres://u@corp:a@h/d", Unescaped),
            ("postgres://u:12#a@h/d", Unescaped),
            ("postgres://u:12/a@h/d", Unescaped),
            ("postgres://u:12?a=b@h/d", Unescaped),
            ("postgres://u:a%40b@h/d?sslmode=require&hunter2", NoParameter),
            ("postgres://u@h/d?a b=1", Space),
            ("postgres://u@h/d?=1", NoParameter),
            ("sqlite://a.db", Relative),
            ("sqlite::memory:", Memory),
            ("sqlite://:memory:", Memory),
            ("sqlite:///a.db?mode=memory", SqliteParameters),
        ] {
            assert_eq!(DatabaseUrl::parse(url), Err(why), "{url}");
        }
    }

    #[test]
    fn rejects_an_unknown_parameter_without_showing_its_value() {
        for (parameter, remedy) in [
            ("ssl_mode", "Did you mean `sslmode`?"),
            ("sslmod", "Did you mean `sslmode`?"),
            ("passwrd", "Did you mean `password`?"),
            ("connect_timeout", "Remove it. Supported parameters: sslmode, "),
        ] {
            let error = DatabaseUrl::parse(&format!("postgres://u@h/d?sslmode=require&{parameter}=hunter2"));
            let error = error.expect_err("it is unknown");
            assert_eq!(error, InvalidDatabaseUrl::Parameter(parameter.to_owned()));
            assert!(error.remedy().starts_with(remedy), "{}", error.remedy());
            assert!(!format!("{error:?} {error} {}", error.remedy()).contains("hunter2"));
        }
        let all = PARAMETERS.iter().chain(&OTHER_PARAMETERS).map(|name| format!("{name}=1")).collect::<Vec<_>>();
        let all = format!("postgres://u@h/d?options[work_mem]=1&{}", all.join("&"));
        assert!(DatabaseUrl::parse(&all).is_ok(), "{all}");
    }

    #[test]
    fn never_shows_a_password() {
        for url in [
            "postgres://u:hunter2@h/d",
            "postgres://u:hun@ter2:hunter2@h:5432/d?sslmode=require",
            "postgres://u:/hunter2@h/d",
            "postgres://u:x?hunter2@h/d",
            "postgres://u:x#hunter2@h/d",
            "postgres://u:hunter2/d",
            "postgres://h/d?password=hunter2",
            "postgres://h/d?password=hunter2@home",
            "postgres://h/d?x=hunter2&hunter2",
            "postgres:/u:hunter2@h/d",
            "mysql://u:hunter2@h/d",
            "hunter2",
        ] {
            assert!(!redact(url).contains("hunter2"), "{}", redact(url));
            if let Ok(parsed) = DatabaseUrl::parse(url) {
                assert!(!format!("{parsed:?} {parsed}").contains("hunter2"), "{parsed:?}");
            }
        }
    }

    #[test]
    fn redaction_keeps_harmless_parts() {
        let url = "postgres://cronlatch:x@db.internal:5432/cronlatch?sslmode=verify-full";
        assert_eq!(redact(url), "postgres://cronlatch:***@db.internal:5432/cronlatch?sslmode=verify-full");
    }
}
