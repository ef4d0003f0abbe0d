use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::fleet::{HostName, InstanceId};

/// The token that identifies one holder: 1 to 255 characters, not blank, no control characters.
///
/// It is a secret: whoever knows it can renew and release. `Debug` masks it, and only the store
/// reads it whole.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Owner(String);

/// The part of an owner that may be shown: everything but the secret last part.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PublicOwner(String);

/// How the owner of a tombstone begins. No host's name does: it has white space.
const FORCED: &str = "released by force by ";

/// Why a text can't be an owner.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidOwner {
    /// Empty, or white space only.
    #[error("An owner cannot be blank.")]
    Blank,
    /// More than [`Owner::MAX_CHARS`].
    #[error("An owner can have at most 255 characters, but this one has {0}.")]
    TooLong(usize),
    /// NUL, a line feed, or another control character.
    #[error("An owner cannot contain control characters (found at position {0}).")]
    Control(usize),
}

impl Owner {
    /// The longest owner, in characters.
    pub const MAX_CHARS: usize = 255;

    /// Checks an owner that somebody else made.
    ///
    /// # Errors
    /// [`InvalidOwner`] says what is wrong with it.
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

    /// Makes a new owner for one run: `HOST/INSTANCE/SECRET`, the last a random UUID, so that two
    /// runs on one host are two owners and nobody guesses one.
    pub fn generate(host: &HostName, instance: InstanceId) -> Self {
        Self(format!("{host}/{instance}/{}", Uuid::new_v4()))
    }

    /// Makes the tombstone of a lock that `by` takes away from its holder: an owner whose secret nobody keeps, so
    /// that nobody holds the lock until it is free.
    pub fn forced(by: &str) -> Self {
        const MOST: usize = 120;
        let shown = |c: char| if c.is_control() || c == '/' { '_' } else { c };
        let by: String = by.chars().map(shown).take(MOST).collect();
        Self(format!("{FORCED}{by}/{}/{}", Uuid::nil(), Uuid::new_v4()))
    }

    /// The whole text, secret included. For the store's statements only.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// The part that may be shown. An owner that we did not make is shown whole.
    pub fn public(&self) -> PublicOwner {
        PublicOwner(mask(&self.0).to_owned())
    }
}

impl PublicOwner {
    /// Masks a stored owner: cuts the secret off if it has the shape of one that we made.
    pub fn of(stored: &str) -> Self {
        Self(mask(stored).to_owned())
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Who took the lock away, if this is a tombstone: nobody holds the lock.
    pub fn forced_by(&self) -> Option<&str> {
        self.place()?.strip_prefix(FORCED)
    }

    /// The host in it, if it is one that we made and no tombstone.
    pub fn host(&self) -> Option<&str> {
        self.place().filter(|place| !place.starts_with(FORCED))
    }

    fn place(&self) -> Option<&str> {
        let (place, instance) = self.0.split_once('/')?;
        Uuid::try_parse(instance).is_ok().then_some(place)
    }

    /// Who holds the lock, for a sentence: the host, or the owner itself where that is no host's.
    pub fn in_words(&self) -> Cow<'_, str> {
        match self.forced_by() {
            Some(by) => Cow::Owned(Self::nobody(by)),
            None => Cow::Borrowed(self.host().unwrap_or(&self.0)),
        }
    }

    /// Who holds a lock that somebody took away, for a sentence.
    pub fn nobody(forced_by: &str) -> String {
        format!("no host (force-released by {forced_by})")
    }
}

/// `HOST/INSTANCE` of `HOST/INSTANCE/SECRET`; any other shape is not ours and stays as it is.
fn mask(owner: &str) -> &str {
    let Some((public, secret)) = owner.rsplit_once('/') else {
        return owner;
    };
    let ours = Uuid::try_parse(secret).is_ok()
        && public.split_once('/').is_some_and(|(_, instance)| Uuid::try_parse(instance).is_ok());
    if ours { public } else { owner }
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
    fn the_secret_part_is_shown_nowhere() {
        let host = HostName::new("web-1").expect("a valid name");
        let owner = Owner::generate(&host, InstanceId::generate());
        let secret = owner.reveal().rsplit('/').next().expect("three parts");
        assert!(!format!("{owner:?}").contains(secret));
        assert!(!owner.public().as_str().contains(secret));
        assert_eq!(owner.public().host(), Some("web-1"));
        assert_eq!(PublicOwner::of(owner.reveal()), owner.public());
    }

    #[test]
    fn a_tombstone_says_who_took_the_lock_away_and_keeps_its_secret() {
        let tombstone = Owner::forced("anna@laptop");
        assert_eq!(tombstone.public().forced_by(), Some("anna@laptop"));
        assert_eq!(tombstone.public().host(), None, "it is no host's");
        assert_eq!(tombstone.public().in_words(), "no host (force-released by anna@laptop)");
        assert_ne!(Owner::forced("anna"), Owner::forced("anna"));
        let odd = Owner::forced(&"a/\n\u{df}".repeat(100));
        assert!(Owner::new(odd.reveal()).is_ok() && odd.public().forced_by().is_some());
        assert_eq!(PublicOwner::of("released by force by anna").forced_by(), None);
    }

    #[test]
    fn a_clients_owner_is_shown_whole() {
        assert_eq!(PublicOwner::of("deploy/42").as_str(), "deploy/42");
        assert_eq!(PublicOwner::of("deploy/42").in_words(), "deploy/42");
    }
}
