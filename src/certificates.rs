//! Verifies the certificate of a database or web server: not at all, its chain, or its chain and name.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// The algorithms of every TLS connection.
#[expect(deprecated, reason = "ring lacks post-quantum key exchange, but aws-lc would add a large C library")]
pub(crate) fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

#[derive(Debug)]
pub(crate) struct Roots {
    pub(crate) store: RootCertStore,
    /// The certificates that `store` was built from.
    pub(crate) certificates: Vec<CertificateDer<'static>>,
}

#[derive(Debug)]
pub(crate) struct Verifier {
    /// `None` accepts any certificate.
    roots: Option<Roots>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(crate) fn new(roots: Option<Roots>, checks_name: bool, algorithms: WebPkiSupportedAlgorithms) -> Self {
        Self { roots, checks_name, algorithms }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(roots) = &self.roots else { return Ok(ServerCertVerified::assertion()) };
        let parsed = ParsedCertificate::try_from(end_entity)?;
        match verify_server_cert_signed_by_trust_anchor(&parsed, &roots.store, intermediates, now, self.algorithms.all)
        {
            // `openssl req -x509` marks a self-signed certificate as an authority, and libpq accepts it as its own root.
            // webpki reports this error only after it has checked the validity period.
            Err(error) if is_authority(&error) => {
                if !roots.certificates.iter().any(|root| root == end_entity) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
            }
            result => result?,
        }
        if self.checks_name {
            verify_server_name(&parsed, server_name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match verify_tls12_signature(message, certificate, signature, &self.algorithms) {
            Err(error) if is_version_1(&error) => {
                // rustls has checked the scheme by now, but has no raw-key function for TLS 1.2.
                let key = public_key(certificate)?;
                let key = webpki::RawPublicKeyEntity::try_from(&key).map_err(|_| CertificateError::BadEncoding)?;
                let schemes = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signature.scheme);
                let mut algorithms = schemes.flat_map(|(_, algorithms)| algorithms.iter());
                algorithms
                    .any(|algorithm| key.verify_signature(*algorithm, message, signature.signature()).is_ok())
                    .then(HandshakeSignatureValid::assertion)
                    .ok_or_else(|| CertificateError::BadSignature.into())
            }
            result => result,
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &public_key(certificate)?, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Whether a root certificate is outside its validity period, which OpenSSL checks and webpki does not.
///
/// webpki does check the period of a server's certificate, before anything else, so the root is verified as one.
pub(crate) fn is_out_of_date(root: &CertificateDer<'_>) -> bool {
    let Ok(parsed) = ParsedCertificate::try_from(root) else { return false };
    matches!(
        verify_server_cert_signed_by_trust_anchor(&parsed, &RootCertStore::empty(), &[], UnixTime::now(), &[]),
        Err(Error::InvalidCertificate(
            CertificateError::Expired
                | CertificateError::ExpiredContext { .. }
                | CertificateError::NotValidYet
                | CertificateError::NotValidYetContext { .. }
        ))
    )
}

/// Extracts the key without trusting the certificate. webpki parses X.509 version 1 only in the role of an anchor.
pub(crate) fn public_key(certificate: &CertificateDer<'_>) -> Result<SubjectPublicKeyInfoDer<'static>, Error> {
    let parsed = webpki::anchor_from_trusted_cert(certificate).map_err(|_| CertificateError::BadEncoding)?;
    Ok(webpki::spki_for_anchor(&parsed))
}

/// Before OpenSSL 3.2, `openssl x509 -req` makes such a certificate unless it is given extensions.
pub(crate) fn is_version_1(error: &Error) -> bool {
    matches!(webpki_error(error), Some(webpki::Error::UnsupportedCertVersion))
}

fn is_authority(error: &Error) -> bool {
    matches!(webpki_error(error), Some(webpki::Error::CaUsedAsEndEntity))
}

fn webpki_error(error: &Error) -> Option<&webpki::Error> {
    let Error::InvalidCertificate(CertificateError::Other(other)) = error else { return None };
    other.0.downcast_ref()
}
