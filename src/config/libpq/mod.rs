//! Reads a PostgreSQL URL and the `PG*` environment variables by libpq's rules. See `docs/database.md`.
//!
//! `url` splits the URL, and `parameters` looks each value up in it and then in the environment. The other files turn
//! the values into [`ConnectionSettings`]. Nothing here opens a file or a connection, so `check` and the store share it.
//!
//! No message quotes a value, because a mistyped URL can put the password in any of them.
//!
//! Unlike in libpq, a `%` that starts no escape stands for itself, `options` is added to `PGOPTIONS`, and both readings
//! of a `+` in `password` are tried.

mod parameters;
mod servers;
mod tls;
mod url;

#[cfg(test)]
mod tests;

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

pub(crate) use self::parameters::Parameter;
pub(super) use self::parameters::unknown_parameter_remedy;
use self::parameters::{Environment, Parameters};
pub(crate) use self::servers::{Address, Server, SessionAttributes};
pub(crate) use self::tls::{TlsMode, TlsSettings};
pub(crate) use self::url::redact;
pub(super) use self::url::validate;

/// A reason why no connection can be made, or a warning. Both parts start in lower case and have no final period.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Diagnostic {
    pub(crate) message: String,
    pub(crate) remedy: String,
}

impl Diagnostic {
    fn new(message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { message: message.into(), remedy: remedy.into() }
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.message, self.remedy)
    }
}

/// Everything needed to connect. Not `Debug`, because it holds the password.
pub(crate) struct ConnectionSettings {
    /// Never empty.
    pub(crate) servers: Vec<Server>,
    pub(crate) session: SessionAttributes,
    /// `load_balance_hosts=random`.
    pub(crate) shuffles_servers: bool,
    /// The limit for each address.
    pub(crate) connect_timeout: Option<Duration>,
    pub(crate) tcp: TcpSettings,
    pub(crate) tls: TlsSettings,
    pub(crate) user: Option<String>,
    pub(crate) database: Option<String>,
    pub(crate) password: Option<Parameter>,
    /// The `.pgpass` file, if it is not in the default location.
    pub(crate) passfile: Option<PathBuf>,
    /// The parameters that the driver reads itself, as a query string.
    pub(crate) driver_query: String,
    /// Settings that work but are probably a mistake.
    pub(crate) warnings: Vec<Diagnostic>,
}

/// Socket options. `None` keeps the system's default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TcpSettings {
    pub(crate) keepalives: bool,
    pub(crate) keepalives_idle: Option<Duration>,
    pub(crate) keepalives_interval: Option<Duration>,
    pub(crate) keepalives_count: Option<u32>,
    pub(crate) user_timeout_ms: Option<u32>,
}

impl ConnectionSettings {
    /// Resolves `url` with this process's environment. `setting` is the configuration key that messages name.
    pub(crate) fn new(setting: &'static str, url: &str) -> Result<Self, Diagnostic> {
        Self::resolve(setting, url, &|name| std::env::var_os(name).map(|value| value.to_string_lossy().into_owned()))
    }

    pub(super) fn resolve(setting: &'static str, url: &str, environment: &Environment<'_>) -> Result<Self, Diagnostic> {
        let parameters = Parameters::new(setting, url, environment)?;
        let servers = servers::resolve(&parameters)?;
        let tls = TlsSettings::resolve(&parameters)?;
        refuse_unsupported(&parameters, &servers, &tls)?;
        let session = SessionAttributes::resolve(&parameters, &servers)?;
        let shuffles = parameters.keyword("load_balance_hosts", &[("disable", false), ("random", true)])?;
        let connect_timeout = match parameters.positive("connect_timeout") {
            // Earlier releases ignored the variable, and every call has a deadline anyway.
            Err(_) if !parameters.is_in_url("connect_timeout") => None,
            result => result?,
        };
        // As in libpq, the minimum is two seconds.
        let connect_timeout = connect_timeout.map(|timeout| seconds(timeout.max(2)));
        parameters.positive("statement-cache-capacity")?;
        let warnings = session.warning().into_iter().chain(tls.warning()).chain(parameters.warning()).collect();
        Ok(Self {
            servers,
            session,
            shuffles_servers: shuffles.unwrap_or(false),
            connect_timeout,
            tcp: TcpSettings::resolve(&parameters)?,
            tls,
            user: parameters.text("user"),
            database: parameters.text("dbname"),
            password: parameters.non_empty("password"),
            passfile: parameters.non_empty("passfile").map(|file| file.value.into()),
            driver_query: parameters.driver_query(),
            warnings,
        })
    }
}

impl TcpSettings {
    fn resolve(parameters: &Parameters<'_>) -> Result<Self, Diagnostic> {
        // The kernel rejects larger values.
        let at_most = |name, max: u32| match (parameters.positive(name)?, parameters.get(name)) {
            (Some(value), Some(given)) if value > max => Err(given.invalid(format!("use at most {max}"))),
            (value, _) => Ok(value),
        };
        let (idle, interval) = (at_most("keepalives_idle", 32_767)?, at_most("keepalives_interval", 32_767)?);
        let count = at_most("keepalives_count", 127)?;
        let keepalives = parameters.integer("keepalives")?;
        Ok(Self {
            keepalives: keepalives.map_or(idle.or(interval).or(count).is_some(), |enabled| enabled != 0),
            keepalives_idle: idle.map(seconds),
            keepalives_interval: interval.map(seconds),
            keepalives_count: count,
            user_timeout_ms: parameters.positive("tcp_user_timeout")?,
        })
    }
}

fn seconds(seconds: u32) -> Duration {
    Duration::from_secs(seconds.into())
}

/// Refuses the settings that make libpq demand something that is not implemented here. Ignoring one could weaken the
/// connection, or lead to a different server.
fn refuse_unsupported(parameters: &Parameters<'_>, servers: &[Server], tls: &TlsSettings) -> Result<(), Diagnostic> {
    const VERIFY: &str = "remove it and use `sslmode=verify-full`, which authenticates the server by its certificate";
    let is_socket = |server: &Server| matches!(server.address(), Address::Socket(_));
    // PGSERVICE is often set for other programs. It is harmless unless the service file could choose `sslmode`.
    let uses_service =
        parameters.is_in_url("service") || !(servers.iter().all(is_socket) || parameters.is_in_url("sslmode"));
    // The parameter, whether it applies, the values that demand nothing, the missing feature, and the remedy.
    let features: [(&str, bool, &[&str], &str, &str); 10] = [
        (
            "channel_binding",
            true,
            &["disable", "prefer"],
            "SCRAM channel binding, a defence against a false server",
            VERIFY,
        ),
        ("require_auth", true, &[], "a check of the authentication method, a defence against a false server", VERIFY),
        ("gssencmode", true, &["disable", "prefer"], "GSSAPI encryption", VERIFY),
        (
            "sslcertmode",
            true,
            &["disable", "allow"],
            "a check that the server asks for the client certificate",
            "remove it, and require the certificate with `clientcert` in pg_hba.conf",
        ),
        (
            "requirepeer",
            servers.iter().any(is_socket),
            &[],
            "a check of the user who owns the server's socket",
            "remove it, and use a socket directory that only that user can write to",
        ),
        // With a stronger mode, the usual negotiation is as safe.
        (
            "sslnegotiation",
            tls.mode < TlsMode::Require,
            &["postgres"],
            "a direct TLS handshake",
            "remove it, or add `sslmode=require`",
        ),
        ("service", uses_service, &[], "a service file", "remove it, and copy the service's settings into the URL"),
        (
            "sslpassword",
            true,
            &[],
            "an encrypted client key",
            "remove it, and decrypt the key with `openssl pkey -in ENCRYPTED -out FILE`",
        ),
        ("replication", true, &["false", "off", "no", "0"], "a replication connection", "remove it"),
        ("min_protocol_version", true, &["3.0"], "a protocol version above 3.0", "remove it"),
    ];
    for (name, applies, harmless, feature, remedy) in features {
        if let Some(given) = parameters.non_empty(name).filter(|given| applies && !harmless.contains(&&*given.value)) {
            let message = format!("{} asks for {feature}, which cronlatch does not support", given.origin);
            return Err(Diagnostic::new(message, remedy));
        }
    }
    Ok(())
}
