//! Wraps the ledger, the file that jobs append to, so that errors and violations fail the test.

use std::ops::Deref;
use std::path::Path;
use std::str::FromStr;

use cronlatch::selftest::ledger;
#[allow(unused_imports, reason = "not every suite names them")]
pub use cronlatch::selftest::ledger::{Entry, Mark};

/// A ledger file and the shell commands that write to it.
#[derive(Clone, Debug)]
pub struct Ledger(ledger::Ledger);

/// The entries of a ledger, in order.
#[derive(Clone, Debug, Default)]
pub struct Entries(ledger::Entries);

impl Ledger {
    /// Creates an empty, world-writable ledger in `folder`.
    pub fn new(folder: &Path) -> Self {
        Self(ledger::Ledger::new(folder).expect("the test directory is writable"))
    }

    /// Reads the ledger. Panics on a malformed line.
    pub fn read(&self) -> Entries {
        Entries(self.0.read().unwrap_or_else(|error| panic!("{}: {error}", self.path().display())))
    }
}

impl Entries {
    /// Panics if runs overlapped or fencing tokens did not increase.
    #[track_caller]
    pub fn assert_locks_held(&self) {
        let overlaps = self.overlaps_per_lock();
        assert!(overlaps.is_empty(), "runs overlapped: {overlaps:#?}");
        let tokens = self.tokens_out_of_order();
        assert!(tokens.is_empty(), "fencing tokens did not increase: {tokens:#?}");
    }

    /// Panics unless at least one trigger ran and none ran twice.
    #[track_caller]
    pub fn assert_each_trigger_ran_once(&self) {
        let runs = self.runs_per_trigger();
        assert!(!runs.is_empty(), "nothing ran");
        let several: Vec<_> = runs.iter().filter(|(_, count)| **count != 1).collect();
        assert!(several.is_empty(), "triggers ran more than once: {several:#?}");
    }
}

impl Deref for Ledger {
    type Target = ledger::Ledger;

    fn deref(&self) -> &ledger::Ledger {
        &self.0
    }
}

impl Deref for Entries {
    type Target = ledger::Entries;

    fn deref(&self) -> &ledger::Entries {
        &self.0
    }
}

impl FromStr for Entries {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.parse().map(Self)
    }
}
