//! The identity of a lock's holder, with and without its secret.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::fleet::{HostName, InstanceId};

/// Identifies one holder of a lock: 1 to 255 characters, not blank, without control characters.
///
/// The value is a secret, because it is sufficient to renew or release the lock. `Debug` masks it.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Owner(String);

/// An [`Owner`] without its secret, safe to log and display.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PublicOwner(String);

/// The prefix of a placeholder owner. It cannot match a host name, because it contains spaces.
const FORCED_PREFIX: &str = "released by force by ";

/// The user name that the history records for HTTP clients that have no other name.
pub(crate) const HTTP_USER: &str = "http";

/// The reason why a string is not a valid [`Owner`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidOwner {
    /// The string is empty or contains only white space.
    #[error("An owner cannot be blank.")]
    Blank,
    /// The string has this many characters, which exceeds [`Owner::MAX_CHARS`].
    #[error("An owner can have at most 255 characters, but this one has {0}.")]
    TooLong(usize),
    /// The string has a control character at this position, counted from 1.
    #[error("An owner cannot contain control characters (found at position {0}).")]
    Control(usize),
}

impl Owner {
    /// The maximum length in characters.
    pub(crate) const MAX_CHARS: usize = 255;

    /// Validates an owner supplied by a client.
    pub fn new(owner: impl Into<String>) -> Result<Self, InvalidOwner> {
        let owner = owner.into();
        if owner.trim().is_empty() {
            return Err(InvalidOwner::Blank);
        }
        let chars = owner.chars().count();
        if chars > Self::MAX_CHARS {
            return Err(InvalidOwner::TooLong(chars));
        }
        if let Some(at) = owner.chars().position(char::is_control) {
            return Err(InvalidOwner::Control(at + 1));
        }
        Ok(Self(owner))
    }

    /// Generates the owner for one run: `HOST/INSTANCE/SECRET`. The secret is a random UUID, so it cannot be guessed,
    /// and two runs on one host cannot renew or release each other's locks.
    pub fn generate(host: &HostName, instance: InstanceId) -> Self {
        Self(format!("{host}/{instance}/{}", Uuid::new_v4()))
    }

    /// Generates the placeholder owner (tombstone) for a lock that `by` force-releases. Its secret is discarded, so the
    /// lock cannot be renewed, but stays unavailable while the evicted job stops.
    pub fn forced(by: &str) -> Self {
        const MAX_USER_CHARS: usize = 120;
        let sanitize = |c: char| if c.is_control() || c == '/' { '_' } else { c };
        let by: String = by.chars().map(sanitize).take(MAX_USER_CHARS).collect();
        Self(format!("{FORCED_PREFIX}{by}/{}/{}", Uuid::nil(), Uuid::new_v4()))
    }

    /// Returns the full string, including the secret. Use it only as a parameter of SQL statements.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Removes the secret. An owner that cronlatch did not generate is returned unchanged.
    pub fn public(&self) -> PublicOwner {
        PublicOwner(mask(&self.0).to_owned())
    }
}

impl PublicOwner {
    /// Removes the secret from an owner read from the database, if it has the form of a generated owner.
    pub fn of(stored: &str) -> Self {
        Self(mask(stored).to_owned())
    }

    /// Returns the owner as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns who force-released the lock, if this is a placeholder owner.
    pub fn forced_by(&self) -> Option<&str> {
        self.host_part()?.strip_prefix(FORCED_PREFIX)
    }

    /// Returns the host name, if this owner came from [`Owner::generate`].
    pub fn host(&self) -> Option<&str> {
        self.host_part().filter(|host_part| !host_part.starts_with(FORCED_PREFIX))
    }

    fn host_part(&self) -> Option<&str> {
        let (host_part, instance) = self.0.split_once('/')?;
        Uuid::try_parse(instance).is_ok().then_some(host_part)
    }

    /// Describes the holder for a message: its host name, the forced release, or else the owner itself.
    pub fn describe(&self) -> Cow<'_, str> {
        match self.forced_by() {
            Some(by) => Cow::Owned(Self::describe_forced(by)),
            None => Cow::Borrowed(self.host().unwrap_or(&self.0)),
        }
    }

    /// Describes the holder of a force-released lock for a message.
    pub(crate) fn describe_forced(forced_by: &str) -> String {
        format!("no host (force-released by {forced_by})")
    }
}

/// Strips the secret from `HOST/INSTANCE/SECRET`. Any other string is returned unchanged.
fn mask(owner: &str) -> &str {
    let Some((public, secret)) = owner.rsplit_once('/') else {
        return owner;
    };
    let is_generated = Uuid::try_parse(secret).is_ok()
        && public.split_once('/').is_some_and(|(_, instance)| Uuid::try_parse(instance).is_ok());
    if is_generated { public } else { owner }
}

impl fmt::Debug for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Owner({}/***)", mask(&self.0))
    }
}

impl fmt::Display for PublicOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_secret_is_never_displayed() {
        let host = HostName::new("web-1").expect("a valid name");
        let owner = Owner::generate(&host, InstanceId::generate());
        let secret = owner.reveal().rsplit('/').next().expect("three parts");
        assert!(!format!("{owner:?}").contains(secret));
        assert!(!owner.public().as_str().contains(secret));
        assert_eq!(owner.public().host(), Some("web-1"));
        assert_eq!(PublicOwner::of(owner.reveal()), owner.public());
    }

    #[test]
    fn a_placeholder_names_the_user_and_has_a_random_secret() {
        let tombstone = Owner::forced("anna@laptop");
        assert_eq!(tombstone.public().forced_by(), Some("anna@laptop"));
        assert_eq!(tombstone.public().host(), None, "a placeholder has no host");
        assert_eq!(tombstone.public().describe(), "no host (force-released by anna@laptop)");
        assert_ne!(Owner::forced("anna"), Owner::forced("anna"));
        let odd = Owner::forced(&"a/\n\u{df}".repeat(100));
        assert!(Owner::new(odd.reveal()).is_ok() && odd.public().forced_by().is_some());
        assert_eq!(PublicOwner::of("released by force by anna").forced_by(), None);
    }

    #[test]
    fn a_client_supplied_owner_is_not_masked() {
        assert_eq!(PublicOwner::of("deploy/42").as_str(), "deploy/42");
        assert_eq!(PublicOwner::of("deploy/42").describe(), "deploy/42");
    }
}
