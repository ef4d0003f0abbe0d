//! A secret that several daemons share, from which session signatures, CSRF tokens and message keys are derived.

use ring::hmac;
use uuid::Uuid;

/// Its `Debug` output omits the secret.
#[derive(Clone, Debug)]
pub struct Key(hmac::Key);

impl Key {
    pub fn new(secret: &str) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()))
    }

    /// Values for different purposes are unrelated, so revealing one does not help to forge another.
    pub fn derive(&self, purpose: &str, content: &[u8]) -> [u8; 32] {
        let tag = hmac::sign(&self.0, &[b"cronlatch ", purpose.as_bytes(), b"\0", content].concat());
        *tag.as_ref().first_chunk().expect("SHA-256 has 32 bytes")
    }

    pub fn csrf_token(&self, session: Uuid) -> Uuid {
        Uuid::from_bytes(*self.derive("form", session.as_bytes()).first_chunk().expect("32 bytes contain 16"))
    }
}
