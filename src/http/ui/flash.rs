//! Flash messages, which report the result of an action on the page that follows it.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use uuid::Uuid;

use super::fields::Fields;

/// When this is reached, the oldest message is evicted.
const MAX_MESSAGES: usize = 64;

/// Reloading the page after this time no longer shows the message.
const TTL: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flash {
    pub text: String,
    /// The submitted form if the action failed, so that the user can correct it.
    pub rejected: Option<RejectedForm>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejectedForm {
    pub action: String,
    pub fields: Fields,
}

/// Messages are stored on the server and only their IDs appear in URLs, so a crafted link cannot inject text into a
/// page.
#[derive(Debug, Default)]
pub struct FlashStore(Mutex<VecDeque<(Uuid, Instant, Flash)>>);

impl FlashStore {
    pub fn insert(&self, flash: Flash) -> Uuid {
        let id = Uuid::new_v4();
        let mut flashes = self.0.lock();
        if flashes.len() >= MAX_MESSAGES {
            flashes.pop_front();
        }
        flashes.push_back((id, Instant::now(), flash));
        id
    }

    pub fn get(&self, id: Uuid) -> Option<Flash> {
        let flashes = self.0.lock();
        let (_, created_at, flash) = flashes.iter().find(|(key, ..)| *key == id)?;
        (created_at.elapsed() < TTL).then(|| flash.clone())
    }
}
