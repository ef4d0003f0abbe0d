//! Sessions of signed-in browsers.
//!
//! A session is a cookie that is signed with the user's token, so every daemon that has the token can verify it without
//! the database. It ends when it expires, when the token is removed from the token file, or when it is signed out.

pub mod key;
pub mod sign_outs;

use chrono::{DateTime, TimeDelta, Utc};
use subtle::ConstantTimeEq;
use uuid::Uuid;

use key::Key;

const LIFETIME: TimeDelta = TimeDelta::days(7);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Session {
    pub id: Uuid,
    pub expires_at: DateTime<Utc>,
    /// The unverified name that the user entered.
    pub name: Option<String>,
}

impl Session {
    pub fn new(name: Option<String>, now: DateTime<Utc>) -> Self {
        Self { id: Uuid::new_v4(), expires_at: now + LIFETIME, name }
    }

    /// Returns the cookie's value, `ID.EXPIRY.NAME.SIGNATURE`.
    pub fn to_cookie(&self, key: &Key) -> String {
        let name = hex::encode(self.name.as_deref().unwrap_or_default());
        let content = format!("{}.{}.{name}", self.id.simple(), self.expires_at.timestamp_millis());
        format!("{content}.{}", signature(key, &content))
    }

    /// Returns the session if `cookie` is signed with `key` and has not expired.
    pub fn from_cookie(cookie: &str, key: &Key, now: DateTime<Utc>) -> Option<Self> {
        let (content, sent) = cookie.rsplit_once('.')?;
        if !bool::from(sent.as_bytes().ct_eq(signature(key, content).as_bytes())) {
            return None;
        }
        let mut parts = content.split('.');
        let id = parts.next()?.parse().ok()?;
        let expires_at = DateTime::from_timestamp_millis(parts.next()?.parse().ok()?)?;
        let name = String::from_utf8(hex::decode(parts.next()?).ok()?).ok().filter(|name| !name.is_empty());
        (now < expires_at).then_some(Self { id, expires_at, name })
    }
}

fn signature(key: &Key, content: &str) -> String {
    hex::encode(key.derive("session", content.as_bytes()))
}

/// Each token has its own cookie, because browsers share cookies between all ports of a machine, and tunnels to several
/// clusters can end on the same one.
pub fn cookie_name(key: &Key) -> String {
    format!("cronlatch-{}", hex::encode(&key.derive("cookie name", &[])[..8]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_is_valid_only_unchanged_with_its_token_and_until_it_expires() {
        let (key, now) = (Key::new("0123456789abcdef"), DateTime::from_timestamp(1_800_000_000, 0).unwrap());
        let session = Session::new(Some("Zoë; a.b".to_owned()), now);
        let cookie = session.to_cookie(&key);
        assert_eq!(Session::from_cookie(&cookie, &Key::new("0123456789abcdef"), now), Some(session));
        assert_eq!(Session::from_cookie(&cookie, &Key::new("0123456789abcdeg"), now), None);
        assert_eq!(Session::from_cookie(&cookie, &key, now + LIFETIME), None);
        for at in 0..cookie.len() {
            let digit = if cookie[at..].starts_with('1') { '2' } else { '1' };
            let changed = format!("{}{digit}{}", &cookie[..at], &cookie[at + 1..]);
            assert_eq!(Session::from_cookie(&changed, &key, now), None, "{changed}");
        }
    }
}
