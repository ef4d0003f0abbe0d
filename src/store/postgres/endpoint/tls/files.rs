//! Reads the certificates and the key that the settings select. These functions block.

use std::{fs, io};

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::certificates::{Roots, is_out_of_date};
use crate::config::libpq::{Parameter, TlsMode, TlsSettings};
use crate::text::Text;

/// Many times the size of a system's bundle of roots.
const MAX_BYTES: u64 = 16 * 1024 * 1024;

pub(super) type Chain = Vec<CertificateDer<'static>>;

enum RootSource<'a> {
    System,
    Named(&'a Parameter),
    DefaultFile(Parameter),
    Missing,
}

fn root_source(settings: &TlsSettings) -> RootSource<'_> {
    match &settings.root_certificate {
        Some(root) if root.value == "system" => RootSource::System,
        Some(root) if root.exists() => RootSource::Named(root),
        Some(_) => RootSource::Missing,
        None => match settings.default_file("root.crt").filter(Parameter::exists) {
            Some(file) => RootSource::DefaultFile(file),
            // libpq fails here, but existing installations rely on the system store.
            None if settings.mode == TlsMode::VerifyFull => RootSource::System,
            None => RootSource::Missing,
        },
    }
}

/// The trusted roots, or `None` if the server is not verified. Any mode verifies it when the root file exists.
pub(super) fn roots(settings: &TlsSettings) -> Result<Option<Roots>, String> {
    let (certificates, source) = match root_source(settings) {
        RootSource::System => (rustls_native_certs::load_native_certs().certs, None),
        RootSource::Named(file) => (file.certificates()?, Some(file.describe())),
        RootSource::DefaultFile(file) => (file.certificates()?, Some(file.describe())),
        RootSource::Missing if settings.mode < TlsMode::VerifyCa => return Ok(None),
        RootSource::Missing => {
            let file = settings.root_certificate.as_ref();
            let file = file.map_or_else(|| "~/.postgresql/root.crt".to_owned(), Parameter::describe);
            return Err(format!(
                "{} requires a root certificate, but {file} does not exist or is inaccessible; set `sslrootcert=FILE` \
                 in `{}` to the CA certificate",
                settings.mode_origin, settings.setting
            ));
        }
    };
    settings.refuse_revocation_lists().map_err(|why| why.to_string())?;
    let mut store = RootCertStore::empty();
    store.add_parsable_certificates(certificates.iter().filter(|root| !is_out_of_date(root)).cloned());
    match source {
        Some(file) if store.is_empty() => {
            Err(format!("{file} has no valid certificate; replace it with a PEM file that has not expired"))
        }
        _ => Ok(Some(Roots { store, certificates })),
    }
}

/// Names the trusted roots for an error message.
pub(super) fn describe_roots(settings: &TlsSettings) -> String {
    match root_source(settings) {
        RootSource::System => "the system store".to_owned(),
        RootSource::Named(file) => file.describe(),
        RootSource::DefaultFile(file) => file.describe(),
        RootSource::Missing => "sslrootcert".to_owned(),
    }
}

/// The client's certificate chain and key. As in libpq, a missing certificate is not an error, but a missing key is.
pub(super) fn client_identity(settings: &TlsSettings) -> Result<Option<(Chain, PrivateKeyDer<'static>)>, String> {
    let (default_certificate, default_key) =
        (settings.default_file("postgresql.crt"), settings.default_file("postgresql.key"));
    let certificate = match &settings.client_certificate {
        Some(named) => Some(named).filter(|file| !file.is_absent()),
        None => default_certificate.as_ref().filter(|file| file.exists()),
    };
    let Some(certificate) = certificate.filter(|_| settings.sends_client_certificate) else { return Ok(None) };
    let Some(key) = settings.client_key.as_ref().or(default_key.as_ref()) else {
        return Err(format!("{} has no key; add `sslkey=FILE` to `{}`", certificate.describe(), settings.setting));
    };
    // The parser's errors may quote the key.
    let parsed = PrivateKeyDer::from_pem_slice(&key.read()?)
        .map_err(|_| format!("{} has no usable private key; replace it with an unencrypted PEM key", key.origin))?;
    Ok(Some((certificate.certificates()?, parsed)))
}

impl Parameter {
    /// Unlike `!exists()`, false for a file that is inaccessible.
    fn is_absent(&self) -> bool {
        let is_absence =
            |error: io::Error| matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory);
        !self.is_inline() && fs::metadata(&self.value).is_err_and(is_absence)
    }

    /// Omits a value that is not a plain path: it may be a key, or contain a mistyped `password=`.
    fn describe(&self) -> String {
        if self.is_inline() || self.value.contains('=') {
            return self.origin.clone();
        }
        format!("{} ({})", self.value, self.origin)
    }

    fn read(&self) -> Result<Vec<u8>, String> {
        if self.is_inline() {
            return Ok(self.value.clone().into_bytes());
        }
        let text = fs::File::open(&self.value).and_then(|file| Text::read(file, MAX_BYTES));
        text.map(|text| text.into_string().into_bytes()).map_err(|cause| {
            format!("cannot read {}: {cause}; name a file that the user running cronlatch can read", self.describe())
        })
    }

    fn certificates(&self) -> Result<Chain, String> {
        let parsed: Result<Chain, _> = CertificateDer::pem_slice_iter(&self.read()?).collect();
        let invalid = || format!("{} has no valid certificate; replace it with a PEM file", self.describe());
        parsed.ok().filter(|chain| !chain.is_empty()).ok_or_else(invalid)
    }
}
