//! Opens every connection to PostgreSQL, trying TLS and plain text in the order that libpq does.

use std::io;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::{ConnectOptions, PgConnection};

use super::tls::{self, Mode, Settings};
use crate::store::StoreError;

/// A server and the settings for connecting to it. Not `Debug`, because it holds the password.
#[derive(Clone)]
pub(in crate::store) struct Endpoint {
    /// The driver's own TLS is always disabled in these.
    options: PgConnectOptions,
    tls: Arc<Settings>,
    /// Shared by clones.
    epoch: Arc<Epoch>,
}

/// Rises with each new connection, because that connection may have reached a different server.
pub(super) struct Epoch(AtomicU64);

impl Epoch {
    pub(super) fn get(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }

    /// Returns the new value.
    pub(super) fn advance(&self) -> u64 {
        self.0.fetch_add(1, Ordering::AcqRel) + 1
    }
}

impl Endpoint {
    /// Reads a URL and the `PG*` environment variables. `setting` is the configuration key that errors name.
    pub(in crate::store) fn new(setting: &'static str, url: &str, password: Option<&str>) -> Result<Self, StoreError> {
        // The parsers' errors may quote the URL, including the password.
        let malformed =
            || StoreError::Unusable(format!("`{setting}` is not a valid PostgreSQL URL; check its parameters"));
        let parsed = url::Url::parse(url).map_err(|_| malformed())?;
        let variable = |name: &str| std::env::var_os(name).map(|value| value.to_string_lossy().into_owned());
        let tls = Settings::resolve(setting, &parsed, &variable).map_err(StoreError::Unusable)?;
        let mut options = PgConnectOptions::from_str(url).map_err(|_| malformed())?;
        if let Some(password) = password {
            options = options.password(password);
        }
        tls.refuse_unsupported(is_unix_socket(&options), &variable).map_err(StoreError::Unusable)?;
        let options = options.ssl_mode(PgSslMode::Disable).disable_statement_logging();
        Ok(Self { options, tls: Arc::new(tls), epoch: Arc::new(Epoch(AtomicU64::new(1))) })
    }

    /// The driver's options. Connecting with them directly would bypass TLS.
    pub(in crate::store) fn options(&self) -> &PgConnectOptions {
        &self.options
    }

    /// Replaces the options with a modified copy of [`Self::options`].
    pub(in crate::store) fn with_options(self, options: PgConnectOptions) -> Self {
        Self { options, ..self }
    }

    pub(in crate::store) fn verifies_host_name(&self) -> bool {
        self.tls.mode == Mode::VerifyFull
    }

    pub(super) fn epoch(&self) -> &Epoch {
        &self.epoch
    }

    /// Connects. The caller sets the timeout.
    pub(in crate::store) async fn connect(&self) -> Result<PgConnection, sqlx::Error> {
        let connected = self.establish(|options| async move { options.connect().await }).await;
        connected.map_err(|error| match error {
            sqlx::Error::Io(error) => io::Error::new(error.kind(), format!("{}: {error}", self.address())).into(),
            error => error,
        })
    }

    /// The server's address, for messages.
    fn address(&self) -> String {
        let (host, port) = (self.options.get_host(), self.options.get_port());
        let host = self.options.get_socket().map_or(host.into(), |directory| directory.to_string_lossy());
        format!("{host} port {port}")
    }

    /// Connects by calling `open`, at most twice, with options that are valid for one connection.
    pub(super) async fn establish<T, F>(&self, open: impl Fn(PgConnectOptions) -> F) -> Result<T, sqlx::Error>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        let plain = || open(self.options.clone());
        let encrypted = || tls::connect(&self.tls, &self.options, &open);
        // libpq ignores sslmode for Unix sockets.
        let mode = if is_unix_socket(&self.options) { Mode::Disable } else { self.tls.mode };
        let connection = match mode {
            Mode::Disable => plain().await?,
            Mode::Allow => match plain().await {
                Err(first) if rejects_transport(&first) => encrypted().await.transpose().unwrap_or(Err(first))?,
                result => result?,
            },
            Mode::Prefer => match encrypted().await {
                Ok(Some(connection)) => connection,
                Ok(None) => plain().await?,
                // If the server also rejects plain text, the first error is the one to fix.
                Err(first) if rejects_transport(&first) => {
                    plain().await.map_err(|second| if rejects_transport(&second) { first } else { second })?
                }
                Err(error) => return Err(error),
            },
            Mode::Require | Mode::VerifyCa | Mode::VerifyFull => encrypted().await?.ok_or_else(|| {
                let origin = &self.tls.mode_origin;
                tls::error(format!(
                    "the server does not support TLS, which {origin} requires; set `ssl = on` on the server"
                ))
            })?,
        };
        self.epoch.advance();
        Ok(connection)
    }
}

fn is_unix_socket(options: &PgConnectOptions) -> bool {
    options.get_socket().is_some() || options.get_host().starts_with('/')
}

/// Whether the other transport may succeed: TLS failed, or `pg_hba.conf` (28000) or PgBouncer (08P01) refused this one.
fn rejects_transport(error: &sqlx::Error) -> bool {
    match error {
        sqlx::Error::Tls(_) => true,
        sqlx::Error::Database(error) => matches!(error.code().as_deref(), Some("28000" | "08P01")),
        _ => false,
    }
}
