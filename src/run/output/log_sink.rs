//! Sends output to the log, line by line.
//!
//! A slow or stalled log may delay a job by two seconds at once and by a tenth of its run time overall. Beyond that, a
//! whole second of output is dropped, which gives few gaps instead of many and bounds the CPU time that a flood uses.
//! It also frees the log queue for the output of other runs. Events have separate space in that queue.

use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use super::OutputSource;
use super::dropped::DropCounter;
use super::escape::escape_line;
use super::lines::Block;
use crate::events::{self, OutputDropped};
use crate::telemetry;

/// Logging this many lines takes a fraction of a millisecond. Other tasks, such as lease renewal, run in between.
const LINES_PER_YIELD: usize = 64;

/// How often a full log queue is checked for space.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A larger budget drops fewer lines of a burst, but a stalled log delays every job by that much.
const MAX_BUDGET: Duration = Duration::from_secs(2);

/// The budget refills by a tenth of the elapsed time.
const REFILL_DIVISOR: u32 = 10;

#[derive(Debug)]
pub(super) struct LogSink {
    source: OutputSource,
    pub(super) dropped: DropCounter,
    budget: DelayBudget,
}

impl LogSink {
    pub(super) fn new(source: OutputSource) -> Self {
        Self { source, dropped: DropCounter::default(), budget: DelayBudget::new(Instant::now()) }
    }

    pub(super) async fn write(&mut self, stream: &'static str, block: Block<'_>) {
        if !events::run_output_enabled() {
            return;
        }
        if self.dropped.is_report_due() {
            self.report_dropped();
        }
        self.dropped.pending.add(block.amount());
        if !self.dropped.has_unreported() && !self.log_lines(stream, block).await {
            self.dropped.drop_pending();
        }
    }

    pub(super) fn report_dropped(&mut self) {
        self.dropped.report(&self.source, OutputDropped::LogIsBehind);
    }

    /// Returns false if the budget ran out before the end of the block.
    async fn log_lines(&mut self, stream: &'static str, block: Block<'_>) -> bool {
        // Refill the budget for the time since the last block before checking it.
        let mut since = self.charge(Instant::now());
        for (n, line) in block.lines().enumerate() {
            if n % LINES_PER_YIELD == LINES_PER_YIELD - 1 {
                since = self.charge(since);
                yield_now().await;
            }
            while !telemetry::output_has_room() && !self.budget.is_spent() {
                sleep(POLL_INTERVAL).await;
                since = self.charge(since);
            }
            if self.budget.is_spent() {
                return false;
            }
            events::run_output(self.source.label(), stream, &escape_line(line.bytes), line.is_cut);
            self.dropped.pending.subtract(line.amount);
        }
        self.charge(since);
        true
    }

    /// Charges the time from `since` until now to the budget, and returns the current time.
    fn charge(&mut self, since: Instant) -> Instant {
        let now = Instant::now();
        self.budget.spend(since, now);
        now
    }
}

/// A token bucket for the time by which logging may still delay the job.
#[derive(Clone, Copy, Debug)]
struct DelayBudget {
    remaining: Duration,
    updated_at: Instant,
}

impl DelayBudget {
    fn new(now: Instant) -> Self {
        Self { remaining: MAX_BUDGET, updated_at: now }
    }

    fn spend(&mut self, from: Instant, to: Instant) {
        let refill = to.saturating_duration_since(self.updated_at) / REFILL_DIVISOR;
        self.updated_at = to;
        self.remaining = (self.remaining + refill).min(MAX_BUDGET).saturating_sub(to.saturating_duration_since(from));
    }

    fn is_spent(&self) -> bool {
        self.remaining.is_zero()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_budget_allows_two_seconds_and_then_a_tenth_of_the_time() {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let mut budget = DelayBudget::new(start);
        budget.spend(at(0), at(1_900));
        assert!(!budget.is_spent());
        budget.spend(at(1_900), at(2_300));
        assert!(budget.is_spent(), "2.3 s spent, 0.23 s refilled");
        budget.spend(at(3_300), at(3_390));
        assert!(!budget.is_spent());
        budget.spend(at(3_390), at(3_420));
        assert!(budget.is_spent());
        budget.spend(at(1_000_000), at(1_001_999));
        assert!(!budget.is_spent(), "refilled to the maximum");
        budget.spend(at(1_001_999), at(1_002_300));
        assert!(budget.is_spent());
    }
}
