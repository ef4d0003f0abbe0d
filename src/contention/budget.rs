//! Limits the memory that a report from logs needs.
//!
//! A report is computed from all its facts, so they cannot be streamed. Each new lock, hold and run is charged an
//! estimate of what it occupies in the [`Tally`](super::Tally), in the report and in the output. Repeated facts are free.
//!
//! The budget is enough for about 750,000 runs. A larger report must name one lock, or read fewer files.

use std::collections::HashSet;
use std::hash::{BuildHasher, Hash};

use super::{Fact, Hold, LockConflict, Loss, SharedUse};

/// The estimated size of each kind of record in bytes, without its text.
const LOCK: u64 = 6_000;
const HOLD: u64 = 700;
const BLOCKED_OR_LOST_RUN: u64 = 1_400;
const SMALL_RECORD: u64 = 350;

/// The memory that is left for facts.
pub(crate) struct Budget {
    bytes_left: u64,
    /// The hashes of the records that have been charged.
    charged: HashSet<u64>,
}

impl Budget {
    /// Leaves room for the program and its buffers in an address space of 1 GB.
    pub(crate) const MAX_BYTES: u64 = 640 << 20;

    pub(crate) fn new(bytes: u64) -> Self {
        Self { bytes_left: bytes, charged: HashSet::new() }
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.bytes_left == 0
    }

    /// Charges for the name of a lock that is left out of the report.
    pub(crate) fn charge_name(&mut self, name: &str) {
        self.charge_once("name", SMALL_RECORD, &[Some(name)]);
    }

    pub(crate) fn charge_shared_use(&mut self, SharedUse { job, run, token, host, .. }: &SharedUse) {
        self.charge_once(("shared", token), SMALL_RECORD, &[job.as_deref(), run.as_deref(), host.as_deref()]);
    }

    pub(crate) fn charge(&mut self, fact: &Fact) {
        let lock = match fact {
            Fact::Held(Hold { lock, token, host, job, run, .. }) => {
                self.charge_once((lock, token), HOLD, &[host.as_deref(), job.as_deref(), run.as_deref()]);
                lock
            }
            Fact::GivenBack { lock, token, run } => {
                self.charge_once(("requeued", lock, token), HOLD + SMALL_RECORD, &[run.as_deref()]);
                lock
            }
            Fact::TakenOver { lock, token, .. }
            | Fact::Expired { lock, token }
            | Fact::TakenAway { lock, token, .. } => {
                self.charge_once(("expired", token), SMALL_RECORD, &[Some(lock)]);
                lock
            }
            Fact::Lost(Loss { lock, run, job, host, reason, .. }) => {
                let texts = [Some(lock), Some(run), Some(job), Some(reason), host.as_ref()];
                self.charge_once("lost", BLOCKED_OR_LOST_RUN, &texts.map(|text| text.map(String::as_str)));
                lock
            }
            Fact::HeldOff(LockConflict { lock, run, job, by, .. }) => {
                let name = by.job.as_ref().or(by.command.as_ref().map(|it| &it.program)).or(by.forced_by.as_ref());
                let texts = [Some(lock), Some(run), Some(job), by.run.as_ref(), by.host.as_ref(), name];
                self.charge_once("blocked", BLOCKED_OR_LOST_RUN, &texts.map(|text| text.map(String::as_str)));
                lock
            }
            Fact::Closed { run, reason, .. } => {
                return self.charge_once("closed", SMALL_RECORD, &[Some(run), Some(reason)]);
            }
        };
        self.charge_once("lock", LOCK, &[Some(lock)]);
    }

    /// Text is charged three times, because reports copy it.
    fn charge_once(&mut self, key: impl Hash, bytes: u64, texts: &[Option<&str>]) {
        let hash = self.charged.hasher().hash_one((key, texts));
        if self.charged.insert(hash) {
            let length: usize = texts.iter().flatten().map(|text| text.len()).sum();
            self.bytes_left = self.bytes_left.saturating_sub(bytes + 3 * length as u64);
        }
    }
}
