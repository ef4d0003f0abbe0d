//! Counts the output that a sink drops, and logs it at a limited rate.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::OutputSource;
use crate::events::{self, OutputDropped};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Amount {
    pub(super) lines: u64,
    pub(super) bytes: u64,
}

impl Amount {
    /// Counts only the lines that end within `bytes`.
    pub(super) fn of(bytes: &[u8]) -> Self {
        let lines = bytes.iter().filter(|byte| **byte == b'\n').count();
        Self { lines: lines as u64, bytes: bytes.len() as u64 }
    }

    pub(super) fn add(&mut self, other: Self) {
        self.lines += other.lines;
        self.bytes += other.bytes;
    }

    pub(super) fn subtract(&mut self, other: Self) {
        self.lines = self.lines.saturating_sub(other.lines);
        self.bytes = self.bytes.saturating_sub(other.bytes);
    }
}

#[derive(Debug, Default)]
pub(super) struct DropCounter {
    /// Output that the sink has received but not delivered. It includes the block being written, so that the rest of
    /// an interrupted write also counts as dropped.
    pub(super) pending: Amount,
    /// Set while dropped output is waiting to be reported.
    report_at: Option<Instant>,
}

impl DropCounter {
    /// Gives up on the pending output. It is reported later, together with whatever is dropped until then.
    pub(super) fn drop_pending(&mut self) {
        self.report_at.get_or_insert_with(|| Instant::now() + REPORT_INTERVAL);
    }

    pub(super) fn has_unreported(&self) -> bool {
        self.report_at.is_some()
    }

    pub(super) fn is_report_due(&self) -> bool {
        self.report_at.is_some_and(|at| at <= Instant::now())
    }

    /// Waits until a report is due, or forever if nothing was dropped. Cancel safe.
    pub(super) async fn report_due(&self) {
        match self.report_at {
            Some(at) => sleep_until(at).await,
            None => std::future::pending().await,
        }
    }

    /// Logs the pending output as dropped, if there is any, and resets the counter.
    pub(super) fn report(&mut self, source: &OutputSource, reason: OutputDropped) {
        let Amount { lines, bytes } = std::mem::take(self).pending;
        if bytes > 0 {
            events::run_output_dropped(source.label(), lines, bytes, reason);
        }
    }
}
