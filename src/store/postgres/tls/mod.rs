//! TLS to PostgreSQL with libpq's rules for what is trusted. See `docs/tls.md`.
//!
//! sqlx always adds a built-in set of roots to `sslrootcert`, and accepts neither a TLS configuration nor an open
//! stream. Its TLS is therefore not compiled in. This module performs the handshake, and `relay` passes the stream to
//! the driver through a Unix socket inside the process.

mod files;
mod relay;
mod settings;
mod verifier;

use std::io;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig};
use sqlx::postgres::PgConnectOptions;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

pub(super) use self::settings::{Mode, Settings};
use self::verifier::Verifier;

/// The SSLRequest message: its length, then the code 1234.5679.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];

/// Negotiates TLS and calls `open` with options that use the encrypted stream. `None` if the server has no TLS.
pub(super) async fn connect<T, F>(
    settings: &Arc<Settings>,
    options: &PgConnectOptions,
    open: impl FnOnce(PgConnectOptions) -> F,
) -> Result<Option<T>, sqlx::Error>
where
    F: Future<Output = Result<T, sqlx::Error>>,
{
    let address = options.get_host().trim_matches(['[', ']']);
    let mut stream = TcpStream::connect((address, options.get_port())).await?;
    stream.set_nodelay(true)?;
    stream.write_all(&SSL_REQUEST).await?;
    // Exactly one byte: anything after it must pass through TLS.
    match stream.read_u8().await? {
        b'S' => {}
        b'N' => return Ok(None),
        _ => {
            return Err(sqlx::Error::Protocol("the server refused the connection before the TLS handshake".to_owned()));
        }
    }
    let name = match ServerName::try_from(settings.host.as_deref().unwrap_or(address).to_owned()) {
        Ok(name) => name,
        Err(_) if settings.mode != Mode::VerifyFull => stream.peer_addr()?.ip().into(),
        Err(_) => {
            return Err(error(format!("the host in `{}` is not a valid host name; correct it", settings.setting)));
        }
    };
    // The files are read for each connection, so that renewed certificates need no restart.
    let loading = tokio::task::spawn_blocking({
        let settings = settings.clone();
        move || client_config(&settings)
    });
    let config = loading.await.map_err(io::Error::other)?.map_err(error)?;
    let handshake = TlsConnector::from(Arc::new(config)).connect(name, stream);
    let stream = handshake.await.map_err(|cause| handshake_error(settings, &cause))?;
    relay::open_through(stream, options, open).await.map(Some)
}

/// A TLS failure. The message includes the fix.
pub(super) fn error(message: String) -> sqlx::Error {
    sqlx::Error::Tls(message.into())
}

fn client_config(settings: &Settings) -> Result<ClientConfig, String> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let checks_name = settings.mode == Mode::VerifyFull;
    let verifier = Verifier::new(files::roots(settings)?, checks_name, provider.signature_verification_algorithms);
    let versions = if settings.requires_tls13 { &[&rustls::version::TLS13] } else { rustls::DEFAULT_VERSIONS };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(versions)
        .expect("ring supports TLS 1.2 and 1.3")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match files::client_identity(settings)? {
        Some((chain, key)) => builder.with_client_auth_cert(chain, key).map_err(|cause| {
            format!("the client certificate is unusable: {cause}; check that sslcert and sslkey belong together")
        })?,
        None => builder.with_no_client_auth(),
    };
    config.enable_sni = settings.sends_sni;
    Ok(config)
}

fn handshake_error(settings: &Settings, cause: &io::Error) -> sqlx::Error {
    let setting = settings.setting;
    let remedy = match cause.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature)) => {
            let trusted = files::describe_roots(settings);
            format!("only {trusted} is trusted; set `sslrootcert=FILE` in `{setting}` to the CA certificate")
        }
        Some(rustls::Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        )) => format!("use a host name in `{setting}` that matches the subjectAltName of the server's certificate"),
        Some(rustls::Error::InvalidCertificate(_)) => {
            "give the server a current X.509 version 3 certificate with a subjectAltName".to_owned()
        }
        _ if settings.requires_tls13 => "PGSSLMINPROTOCOLVERSION requires TLS 1.3; check the server's log".to_owned(),
        _ => "check the server's log".to_owned(),
    };
    error(format!("handshake failed: {cause}; {remedy}"))
}
