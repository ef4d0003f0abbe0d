//! TLS to PostgreSQL with libpq's rules for what is trusted. See `docs/database.md`.
//!
//! sqlx always adds a built-in set of roots to `sslrootcert`, and accepts neither a TLS configuration nor an open
//! stream. Its TLS is therefore not compiled in. This module performs the handshake, and `relay` passes the stream to
//! the driver through a Unix socket inside the process.
//!
//! Besides the differences from libpq that the manual lists:
//!
//! - An intermediate certificate in the root file is trusted without its root.
//! - With `hostaddr` and no host name, `verify-full` checks the certificate against the address.
//! - The file permissions of the client key are not checked.
//! - `prefer` and `allow` do not try the other transport after a wrong password.

mod files;

use std::io;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::{PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{CertificateError, ClientConfig};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::certificates::{Verifier, crypto_provider, is_version_1, public_key};
use crate::config::libpq::{Address, Server, TlsMode, TlsSettings};

/// The SSLRequest message: its length, then the code 1234.5679.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];

/// Returns the encrypted stream, or `None` if the server has no TLS.
pub(super) async fn negotiate(
    mut stream: TcpStream,
    settings: &TlsSettings,
    server: &Server,
) -> Result<Option<TlsStream<TcpStream>>, sqlx::Error> {
    stream.write_all(&SSL_REQUEST).await?;
    // Exactly one byte: anything after it must pass through TLS.
    match stream.read_u8().await? {
        b'S' => {}
        b'N' => return Ok(None),
        _ => {
            return Err(sqlx::Error::Protocol("the server refused the connection before the TLS handshake".to_owned()));
        }
    }
    let (Address::Tcp(address) | Address::Socket(address)) = server.address();
    let name = match ServerName::try_from(server.host.clone().unwrap_or(address)) {
        Ok(name) => name,
        Err(_) if settings.mode != TlsMode::VerifyFull => stream.peer_addr()?.ip().into(),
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
    let handshake = TlsConnector::from(Arc::new(config)).connect(name.clone(), stream);
    handshake.await.map(Some).map_err(|cause| handshake_error(settings, &name, &cause))
}

/// A TLS failure. The message includes the fix.
pub(super) fn error(message: String) -> sqlx::Error {
    sqlx::Error::Tls(message.into())
}

fn client_config(settings: &TlsSettings) -> Result<ClientConfig, String> {
    let provider = crypto_provider();
    let checks_name = settings.mode == TlsMode::VerifyFull;
    let verifier = Verifier::new(files::roots(settings)?, checks_name, provider.signature_verification_algorithms);
    let versions = [settings.allows_tls13.then_some(&TLS13), settings.tls13_origin.is_none().then_some(&TLS12)];
    let builder = ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&versions.into_iter().flatten().collect::<Vec<_>>())
        .expect("the settings allow TLS 1.2 or 1.3, and ring supports both")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match files::client_identity(settings)? {
        Some((chain, key)) => {
            let identity = certified_key(chain, key, &provider).map_err(|cause| {
                format!("the client certificate is unusable: {cause}; check that sslcert and sslkey belong together")
            })?;
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
        }
        None => builder.with_no_client_auth(),
    };
    config.enable_sni = settings.sends_sni;
    Ok(config)
}

/// Unlike `CertifiedKey::from_der`, this accepts an X.509 version 1 certificate.
fn certified_key(
    chain: files::Chain,
    key: PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, rustls::Error> {
    let key = provider.key_provider.load_private_key(key)?;
    let certified = public_key(chain.first().ok_or(rustls::Error::NoCertificatesPresented)?)?;
    if key.public_key().is_some_and(|own| own != certified) {
        return Err(rustls::InconsistentKeys::KeyMismatch.into());
    }
    Ok(CertifiedKey::new(chain, key))
}

fn handshake_error(settings: &TlsSettings, name: &ServerName<'_>, cause: &io::Error) -> sqlx::Error {
    let setting = settings.setting;
    let kind = if matches!(name, ServerName::IpAddress(_)) { "IP" } else { "DNS" };
    let extension = format!("subjectAltName={kind}:{}", name.to_str());
    let reissue = format!(
        "write the line `{extension}` to san.ext and reissue it with `openssl x509 -req -in server.csr -CA root.crt \
         -CAkey root.key -CAcreateserial -days 365 -extfile san.ext -out server.crt`, or if it is self-signed, with \
         `openssl req -x509 -key server.key -subj /CN=postgres -addext {extension} -days 365 -out server.crt` and \
         make the new file every client's root certificate; then reload the server"
    );
    let remedy = match cause.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(found) if is_version_1(found) => {
            return error(format!("the server's certificate is X.509 version 1, which cannot be verified; {reissue}"));
        }
        Some(rustls::Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. }))
            if presented.is_empty() =>
        {
            return error(format!(
                "the server's certificate has no subjectAltName, and its common name is not checked; use \
                 `sslmode=verify-ca` to skip the name check, or {reissue}"
            ));
        }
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
        _ => match &settings.tls13_origin {
            Some(origin) => format!("{origin} requires TLS 1.3; check the server's log"),
            None => "check the server's log".to_owned(),
        },
    };
    error(format!("handshake failed: {cause}; {remedy}"))
}
