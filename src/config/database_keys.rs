//! Parses and validates the `[database]` table.

use std::path::PathBuf;

use super::document::{Field, InvalidValue, Located, Location, Section, Value};
use super::libpq::{ConnectionSettings, Diagnostic, redact};
use super::overrides::{self, URL_VARIABLE};
use super::problem::Problem;
use super::schema_name::SchemaName;
use super::settings::{DatabaseSettings, Migrate};
use super::{DatabaseUrl, InvalidDatabaseUrl};
use crate::fleet::ClusterName;

/// Claims, heartbeats and other queries each need a connection that the others cannot starve.
const MIN_CONNECTIONS: u32 = 3;
/// The fourth connection listens for operator requests.
const DEFAULT_CONNECTIONS: u32 = 4;
const MAX_CONNECTIONS: u32 = 1000;

/// The keys that `check` examines further, or that are needed even without a valid URL.
#[derive(Debug, Default)]
pub struct DatabaseKeys {
    url: Field<DatabaseUrl>,
    direct_url: Field<DatabaseUrl>,
    pub password_file: Field<PathBuf>,
    pub cluster: Field<ClusterName>,
}

/// Unless the caller `needs_url`, a missing URL is replaced by one that must not be connected to.
pub(super) fn read(section: &mut Section<'_>, needs_url: bool) -> (Option<DatabaseSettings>, DatabaseKeys) {
    let overridden = overrides::read(section, URL_VARIABLE, parse_url);
    let is_overridden = overridden.is_some();
    let url_in_file = overridden
        .as_ref()
        .and_then(|_| section.secret_field("url", |value| Ok(read_url(value).ok())).value().flatten());
    let url = overridden.unwrap_or_else(|| section.secret_field("url", read_url));
    let url = match DatabaseUrl::parse("postgres://unset.invalid/unset") {
        Ok(value) if url.is_absent() && !needs_url => {
            Field::Set(Located { value, location: section.location().clone() })
        }
        _ => url,
    };
    let schema = section.field("schema", |value| value.checked(SchemaName::new));
    let password_file = section.field("password_file", Value::absolute_path);
    let pooler = section.field("pooler", Value::boolean);
    let direct_url = section.secret_field("direct_url", read_direct_url);
    // It belongs to the URL in the file. A migration or repair through it would change the wrong database.
    let without_credentials =
        |url: DatabaseUrl| url.to_string().split_once('@').map_or(url.to_string(), |(_, rest)| rest.to_owned());
    let is_replaced =
        url_in_file.is_some_and(|in_file| url.value().map(without_credentials) != Some(without_credentials(in_file)));
    let direct_url = if is_replaced { Field::Absent } else { direct_url };
    let migrate =
        section.field("migrate", |value| value.keyword(&[("auto", Migrate::Auto), ("manual", Migrate::Manual)]));
    let max_connections = section.field("max_connections", |value| value.integer(MIN_CONNECTIONS..=MAX_CONNECTIONS));
    let cluster = section.field("cluster", |value| value.checked(ClusterName::new));
    if url.is_absent() {
        let remedy =
            "Set `url = \"postgres://USER@HOST/DATABASE\"` in [database]. All hosts must use the same database.";
        section.push(section.location().missing_key("url", remedy));
    }
    let is_sqlite = matches!(url.value(), Some(DatabaseUrl::Sqlite(_)));
    if is_sqlite && !is_overridden {
        let locations = [
            schema.located().map(|key| &key.location),
            password_file.located().map(|key| &key.location),
            pooler.located().filter(|key| key.value).map(|key| &key.location),
            direct_url.located().map(|key| &key.location),
        ];
        for location in locations.into_iter().flatten() {
            section.push(location.problem("This key has no effect with SQLite.", "Remove it.").cross_key());
        }
    }
    if let Some(schema) = schema.located().filter(|_| !is_sqlite && pooler.value_or(false) && direct_url.is_absent()) {
        let message = "Migrations cannot select a schema through a connection pooler.";
        let remedy = if is_replaced {
            "Remove `url` from the file, so that `direct_url` applies to CRONLATCH_DATABASE_URL."
        } else {
            "Set `direct_url` to a URL that bypasses it."
        };
        section.push(schema.location.problem(message, remedy).cross_key());
    }
    let password_file = if is_sqlite { Field::Absent } else { password_file };
    let settings = url.value().map(|url| DatabaseSettings {
        url: match url {
            DatabaseUrl::Postgres(url) => DatabaseUrl::Postgres(url.with_schema(schema.value())),
            sqlite @ DatabaseUrl::Sqlite(_) => sqlite,
        },
        password_file: password_file.value(),
        pooler: pooler.value_or(false),
        direct_url: direct_url.value(),
        migrate: migrate.value_or(Migrate::Auto),
        max_connections: max_connections.value_or(DEFAULT_CONNECTIONS),
        cluster: cluster.value(),
    });
    (settings, DatabaseKeys { url, direct_url, password_file, cluster })
}

fn read_url(value: &Value<'_>) -> Result<DatabaseUrl, InvalidValue> {
    parse_url(&value.string()?, &value.location)
}

fn parse_url(url: &str, location: &Location) -> Result<DatabaseUrl, InvalidValue> {
    DatabaseUrl::parse(url).map_err(|error| {
        let scheme = url.split_once("://").map_or("", |(scheme, _)| scheme);
        let remedy = match error {
            // As in `jdbc:postgresql://` and SQLAlchemy's `postgresql+psycopg://`.
            InvalidDatabaseUrl::Scheme if scheme.contains("postgres") => "Start it with \"postgres://\".".into(),
            _ => error.remedy(),
        };
        Problem { value: Some(format!("{:?}", redact(url))), ..location.problem(error.to_string(), remedy) }.into()
    })
}

fn read_direct_url(value: &Value<'_>) -> Result<DatabaseUrl, InvalidValue> {
    let url = read_url(value)?;
    if url.sqlite_path().is_some() {
        let remedy = "Use a PostgreSQL URL that bypasses the connection pooler.";
        return Err(value.reject("This key does not accept a SQLite URL.", remedy));
    }
    Ok(url)
}

impl DatabaseKeys {
    /// Returns an error for each URL that can never connect, and the warnings. Those depend on this host's files and
    /// variables, so there are none unless the caller `examines_host`.
    pub(super) fn check(&self, examines_host: bool) -> (Vec<Problem>, Vec<Problem>) {
        let (mut errors, mut warnings) = (Vec::new(), Vec::new());
        for (setting, field) in [("database.url", &self.url), ("database.direct_url", &self.direct_url)] {
            let Some(Located { value: DatabaseUrl::Postgres(url), location }) = field.located() else { continue };
            let problem = |found: &Diagnostic| location.problem(sentence(&found.message), sentence(&found.remedy));
            // The daemon's environment may differ from this one, so a `PG*` variable alone causes only a warning.
            let alone = ConnectionSettings::resolve(setting, url.reveal(), &|_| None);
            match (ConnectionSettings::new(setting, url.reveal()), alone) {
                (_, Ok(_)) if !examines_host => {}
                (Ok(settings), _) => warnings.extend(settings.warnings.iter().map(problem)),
                (Err(found), Ok(_)) => warnings.push(problem(&found)),
                (Err(_), Err(found)) => errors.push(problem(&found)),
            }
        }
        (errors, warnings)
    }
}

fn sentence(clause: &str) -> String {
    let mut sentence = format!("{clause}.");
    if let Some(first) = sentence.get_mut(..1).filter(|_| !clause.starts_with("cronlatch")) {
        first.make_ascii_uppercase();
    }
    sentence
}
