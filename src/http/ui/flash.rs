//! Flash messages, which report the result of an action on the page that follows it.

use chrono::{DateTime, TimeDelta, Utc};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::fields::Fields;
use super::sessions::key::Key;

/// Hex encoding doubles the size, and nginx accepts only 4 KiB of response headers by default.
const MAX_BYTES: usize = 1_200;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flash {
    pub text: String,
    /// The submitted form if the action failed, so that the user can correct it.
    pub rejected: Option<RejectedForm>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RejectedForm {
    pub action: String,
    pub fields: Fields,
}

/// Stores messages in the URL of the next page, which any daemon may serve. They are encrypted and authenticated, so a
/// crafted link cannot inject text into a page, and a proxy's access log does not reveal the form's input.
#[derive(Debug)]
pub struct FlashStore {
    /// Reloading the page after this time no longer shows the message.
    ttl: TimeDelta,
}

impl Default for FlashStore {
    fn default() -> Self {
        Self { ttl: TimeDelta::minutes(2) }
    }
}

impl FlashStore {
    /// Returns the value for the URL. A long message loses its longest fields first, and then the end of its text.
    pub fn seal(&self, mut flash: Flash, key: &Key, now: DateTime<Utc>) -> String {
        let mut bytes = loop {
            let bytes = serde_json::to_vec(&((now + self.ttl).timestamp(), &flash)).unwrap_or_default();
            if bytes.len() <= MAX_BYTES {
                break bytes;
            }
            if !flash.rejected.as_mut().is_some_and(|form| form.fields.remove_largest()) {
                flash.text.truncate(flash.text.floor_char_boundary(flash.text.len().min(MAX_BYTES) * 3 / 4));
                flash.text.push('…');
            }
        };
        let salt = Uuid::new_v4().into_bytes();
        let (cipher, nonce) = cipher(key, &salt);
        cipher.seal_in_place_append_tag(nonce, Aad::empty(), &mut bytes).expect("the message is short");
        hex::encode([&salt[..], &bytes].concat())
    }

    pub fn open(&self, sealed: &str, key: &Key, now: DateTime<Utc>) -> Option<Flash> {
        let mut bytes = hex::decode(sealed).ok()?;
        let (salt, encrypted) = bytes.split_first_chunk_mut::<16>()?;
        let (cipher, nonce) = cipher(key, salt);
        let plain = cipher.open_in_place(nonce, Aad::empty(), encrypted).ok()?;
        let (expires, flash): (i64, Flash) = serde_json::from_slice(plain).ok()?;
        (now.timestamp() < expires).then_some(flash)
    }
}

/// Each message has its own key, so the nonce can be constant.
fn cipher(key: &Key, salt: &[u8; 16]) -> (LessSafeKey, Nonce) {
    let key = UnboundKey::new(&CHACHA20_POLY1305, &key.derive("message", salt)).expect("the key has 32 bytes");
    (LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejected(text: &str, fields: &str) -> Flash {
        let form = RejectedForm { action: "pause".to_owned(), fields: Fields::decode(fields.as_bytes()) };
        Flash { text: text.to_owned(), rejected: Some(form) }
    }

    #[test]
    fn a_message_opens_only_with_its_key_and_until_it_expires() {
        let (store, key, now) = (FlashStore::default(), Key::new("a"), Utc::now());
        let sealed = store.seal(rejected("No.", "job=a"), &key, now);
        assert_eq!(store.open(&sealed, &key, now), Some(rejected("No.", "job=a")));
        assert_eq!(store.open(&sealed, &Key::new("b"), now), None);
        assert_eq!(store.open(&sealed, &key, now + store.ttl), None);
        for malformed in ["", "0", "ää", &sealed[..32], &sealed[2..]] {
            assert_eq!(store.open(malformed, &key, now), None);
        }
    }

    #[test]
    fn a_long_message_is_shortened_to_fit_a_header() {
        let (store, key, now, long) = (FlashStore::default(), Key::new("a"), Utc::now(), "ä\u{1}".repeat(9_000));
        let sealed = store.seal(rejected("No.", &format!("job=a&param.x={long}&reason=b")), &key, now);
        assert_eq!(store.open(&sealed, &key, now), Some(rejected("No.", "job=a&reason=b")));
        let sealed = store.seal(rejected(&long, "job=a"), &key, now);
        assert!(sealed.len() < 2_500 && store.open(&sealed, &key, now).unwrap().text.ends_with('…'));
    }
}
