//! The location of the database, as a validated URL.

use std::borrow::Cow;
use std::fmt;
use std::path::{Path, PathBuf};

use super::libpq::{self, redact, unknown_parameter_remedy};
use super::schema_name::SchemaName;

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
pub struct PostgresUrl {
    text: String,
    /// `database.schema`, which is as much a part of the location as the database name.
    schema: Option<SchemaName>,
}

/// The reason a database URL is invalid. Messages quote at most a parameter name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidDatabaseUrl {
    /// The scheme is missing or unsupported.
    #[error("This is not a PostgreSQL or SQLite URL.")]
    Scheme,
    /// A SQLite URL has no path.
    #[error("The URL does not specify a database.")]
    Empty,
    /// The URL contains whitespace or a control character.
    #[error("The URL contains whitespace or control characters.")]
    Space,
    /// The port is not a number, usually because the password contains `/`.
    #[error("The port is not a valid number.")]
    Port,
    /// An unescaped `@` or `/` makes the end of the credentials ambiguous.
    #[error("The user name or the password contains an unescaped '@' or '/', or a parameter is unknown.")]
    Unescaped,
    /// A parameter is unknown.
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
            Self::Parameter(name) => return Cow::Owned(unknown_parameter_remedy(name)),
            Self::Scheme | Self::Empty => "Use \"postgres://USER@HOST/DATABASE\" or \"sqlite:///PATH/TO/FILE.db\".",
            Self::Space => "Remove them, or encode a space as %20.",
            Self::Port => "Use `HOST:PORT`, with an IPv6 address in brackets. In a password, encode / as %2F.",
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
    pub(crate) fn has_password(&self) -> bool {
        match self {
            Self::Postgres(url) => {
                let shown = redact(&url.text);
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
            "postgres" | "postgresql" => {
                libpq::validate(rest).map(|()| Self::Postgres(PostgresUrl { text: url.to_owned(), schema: None }))
            }
            _ => Err(InvalidDatabaseUrl::Scheme),
        }
    }

    /// Returns a text that changes with everything but the password. `Display` hides too much for that, because `options`
    /// can select a schema. It must not be shown.
    pub(crate) fn identity(&self) -> String {
        let query = match self {
            Self::Postgres(url) => url.text.split_once('?').map_or("", |(_, query)| query),
            Self::Sqlite(_) => "",
        };
        let parameters: Vec<_> = query.split('&').filter(|parameter| !parameter.starts_with("password=")).collect();
        format!("{self} {}", parameters.join("&"))
    }

    pub(crate) fn schema(&self) -> Option<&SchemaName> {
        match self {
            Self::Postgres(url) => url.schema.as_ref(),
            Self::Sqlite(_) => None,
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

impl PostgresUrl {
    /// Returns the full URL, including the password. Use it only to open connections.
    pub fn reveal(&self) -> &str {
        &self.text
    }

    pub(super) fn with_schema(self, schema: Option<SchemaName>) -> Self {
        Self { schema, ..self }
    }
}

impl fmt::Display for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&redact(&self.text))?;
        self.schema.iter().try_for_each(|schema| write!(f, " (schema {schema})"))
    }
}

impl fmt::Debug for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PostgresUrl({self})")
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_postgres_and_sqlite() {
        for url in [
            "postgres://u@h/d",
            "postgresql:///d?host=/run/postgresql",
            "postgres://u:p@[::1]:5432/d",
            "postgres://",
            "postgres://u:a#b?c@a:1,b:2/d?user=u@corp",
        ] {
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
            ("sqlite://", Empty),
            ("postgres://u:a b@h/d", Space),
            ("postgres://u:a/b@h/d", Unescaped),
            ("postgres://u:a/b", Port),
            ("postgres://u:a@b@h/d", Unescaped),
            ("postgres://u@corp:a@h/d", Unescaped),
            ("postgres://::1/d", Port),
            ("postgres://a:1,b:x/d", Port),
            ("postgres://u:12/a@h/d", Unescaped),
            ("postgres://u:12/?a=b@h/d", Unescaped),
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
            ("connectTimeout", "Did you mean `connect_timeout`?"),
            ("pgbouncer", "Remove it and set `pooler = true`"),
            ("currentSchema", "Remove it and set `schema = "),
            ("colour", "Remove it. "),
        ] {
            let error = DatabaseUrl::parse(&format!("postgres://u@h/d?sslmode=require&{parameter}=hunter2"));
            let error = error.expect_err("it is unknown");
            assert_eq!(error, InvalidDatabaseUrl::Parameter(parameter.to_owned()));
            assert!(error.remedy().starts_with(remedy), "{}", error.remedy());
            assert!(!format!("{error:?} {error} {}", error.remedy()).contains("hunter2"));
        }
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
            "postgres://h/d?password=x@hunter2",
            "postgres://h?password=x@hunter2",
            "postgres://h/d?typo=1&password=x@hunter2",
            "postgres://u:hunter2@h/d?user=u@corp",
            "postgres://h/d?user=u@corp&password=hunter2",
            "postgres://h/d?sslmode=require;password=hunter2",
            "postgres://u:hunter2,h/d",
            "host=h password=hunter2 options=x://y",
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

    #[test]
    fn the_identity_has_the_options_but_not_the_password() {
        let identity = |rest: &str| DatabaseUrl::parse(&format!("postgres://{rest}")).unwrap().identity();
        assert_eq!(identity("u:one@h/d"), identity("u:two@h/d"));
        assert_ne!(identity("h/d?options=-csearch_path%3Da"), identity("h/d?options=-csearch_path%3Db"));
    }
}
