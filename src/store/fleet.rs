//! Host heartbeats, the list of live daemons, and what they share about web UI sessions.

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::{StoreError, TimeZones, TokenCounter};
use crate::clock::Sample;
use crate::fleet::{HostName, HostRow, InstanceId, Label};
use crate::lock::FencingToken;

/// What a daemon reports about itself in each host heartbeat.
#[derive(Clone, Debug)]
pub struct HostHeartbeat {
    /// The daemon instance.
    pub instance: InstanceId,
    /// The host's name.
    pub name: HostName,
    /// The daemon's cronlatch version.
    pub version: String,
    /// The host's labels.
    pub labels: Vec<String>,
    /// The hash of the daemon's job definitions.
    pub schedule_digest: String,
    /// The host's wall clock minus the database's, in milliseconds.
    pub clock_offset_ms: Option<i64>,
    /// Whether the daemon has stopped accepting new runs.
    pub draining: bool,
    /// The time without a heartbeat after which ranking treats the daemon as dead.
    pub stale_after: Duration,
    /// The highest fencing token that the daemon has seen; 0 for none.
    pub highest_token: FencingToken,
}

/// The result of [`Hosts::beat`].
#[derive(Clone, Debug)]
pub struct Fleet {
    /// All live daemons, including the caller, ordered by instance.
    pub live: Vec<HostRow>,
    /// The state of the fencing token sequence.
    pub counter: TokenCounter,
    /// A reading of the database's clock.
    pub sample: Sample,
}

/// Fleet membership. It is used for ranking and display; no safety guarantee depends on it.
#[async_trait]
pub trait Hosts: Send + Sync {
    /// Records a heartbeat of this daemon and returns the live daemons. Idempotent.
    async fn beat(&self, beat: &HostHeartbeat) -> Result<Fleet, StoreError>;

    /// Records that this daemon is stopping, and deletes the dead daemons that it replaced on its host. Drop its
    /// [`Listener`](super::Listener) first, because this call waits for that connection to close.
    async fn leave(&self, instance: InstanceId) -> Result<(), StoreError>;

    /// Returns the live daemons without recording a heartbeat.
    async fn hosts(&self) -> Result<Vec<HostRow>, StoreError>;

    /// The time zone rules that the hosts share. Without them, a daemon keeps the rules that its jobs were read with.
    #[doc(hidden)]
    fn time_zones(&self) -> Option<&dyn TimeZones> {
        None
    }

    /// The sign-outs that the hosts share. Without them, signing out ends a session only on one daemon.
    #[doc(hidden)]
    fn ui_sessions(&self) -> Option<&dyn UiSessions> {
        None
    }
}

/// What every daemon needs to know about the viewers of the web UI.
pub struct SharedSessions {
    /// The database's random identity. It is the shared secret of viewers who have no token.
    pub identity: String,
    pub signed_out: HashSet<Uuid>,
}

#[async_trait]
pub trait UiSessions: Send + Sync {
    /// Records that a session has ended, and deletes the records of expired sessions. Idempotent.
    async fn sign_out(&self, session: Uuid, expires_at: DateTime<Utc>) -> Result<(), StoreError>;

    async fn shared_sessions(&self) -> Result<SharedSessions, StoreError>;
}

impl SharedSessions {
    /// Takes rows that each have the identity and at most one session.
    pub(super) fn from_rows(rows: Vec<(String, Option<String>)>) -> Result<Self, StoreError> {
        let signed_out = rows.iter().filter_map(|(_, session)| session.as_ref()?.parse().ok()).collect();
        let (identity, _) = rows.into_iter().next().ok_or_else(super::rows::missing)?;
        Ok(Self { identity, signed_out })
    }
}

/// Decodes a JSON array of labels. Labels that this version considers invalid are omitted, since no job here can
/// require them.
pub(super) fn labels(json: &str) -> BTreeSet<Label> {
    let names: Vec<String> = serde_json::from_str(json).unwrap_or_default();
    names.into_iter().filter_map(|name| Label::new(name).ok()).collect()
}
