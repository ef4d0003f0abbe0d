//! Text and small charts that `cronlatch contention` and the web timeline share.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{BlockedTrigger, Blocker, Command, Holder};
use crate::lock::HTTP_USER;

/// Formats a count as `once` or, for example, `3 times`.
pub fn times(count: usize) -> String {
    if count == 1 { "once".to_owned() } else { format!("{count} times") }
}

/// Formats a holder as `backup on web-1`, leaving out the unknown parts.
pub fn format_holder(purpose: Option<&str>, host: Option<&str>) -> String {
    match (purpose, host) {
        // An HTTP client has its name in place of a host.
        (Some(purpose), Some(host)) if purpose.split_once(": ") == Some((HTTP_USER, host)) => purpose.to_owned(),
        (Some(purpose), Some(host)) => format!("{purpose} on {host}"),
        (Some(one), None) | (None, Some(one)) => one.to_owned(),
        (None, None) => "an unknown holder".to_owned(),
    }
}

/// Counts triggers by outcome, for example `2 ran, 5 skipped`.
pub fn summarize_outcomes<'a>(triggers: impl IntoIterator<Item = &'a BlockedTrigger>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    triggers.into_iter().for_each(|trigger| *counts.entry(trigger.became.as_str()).or_default() += 1);
    let parts: Vec<_> = counts.into_iter().map(|(outcome, count)| format!("{count} {outcome}")).collect();
    parts.join(", ")
}

impl Command {
    /// Names the user and the program, for example `anna: deploy`.
    pub fn describe(&self) -> String {
        format!("{}: {}", self.user, self.program)
    }
}

impl Blocker {
    /// Describes the holder, the waiter for all slots, or the forced release that kept the lock unavailable.
    pub fn describe(&self) -> String {
        let name = format_holder(purpose(self.job.as_ref(), self.command.as_ref()).as_deref(), self.host.as_deref());
        match &self.forced_by {
            Some(forced_by) => format!("{forced_by}'s force-release"),
            None if self.is_waiter() => format!("{name} (waiting for all slots)"),
            None if self.is_waiting_retry() => format!("a waiting retry of {name}"),
            None => name,
        }
    }

    /// Whether this is a retry of the job that waited without the lock, and so has neither a host nor a lease.
    pub(crate) fn is_waiting_retry(&self) -> bool {
        self.run.is_some() && self.host.is_none() && self.held.is_some() && self.left == Some(Duration::ZERO)
    }

    /// Whether this is a waiter for all slots, which blocked the trigger without holding any. It has no lease.
    pub(crate) fn is_waiter(&self) -> bool {
        self.held.is_none() && self.left == Some(Duration::ZERO)
    }
}

impl Holder {
    /// Names the job or command that the lock is held for.
    pub fn purpose(&self) -> Option<String> {
        purpose(self.job.as_ref(), self.command.as_ref())
    }
}

fn purpose(job: Option<&String>, command: Option<&Command>) -> Option<String> {
    job.cloned().or_else(|| command.map(Command::describe))
}

const HEIGHTS: [char; 9] = ['·', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// Draws one character for each fraction from 0 to 1. Only zero is drawn as a dot.
pub fn spark_line(shares: &[f64]) -> String {
    let glyph = |share: &f64| {
        let full = HEIGHTS.len() - 1;
        let height = (0_u8..).zip(HEIGHTS).find(|(height, _)| share * 8.0 <= f64::from(*height));
        height.map_or(HEIGHTS[full], |(_, glyph)| glyph)
    };
    shares.iter().map(glyph).collect()
}

/// Draws a bar of up to `width` characters for `value` out of `max`. Rounds up, so that any nonzero value is visible.
pub fn bar(value: usize, max: usize, width: usize) -> String {
    "█".repeat((value * width).div_ceil(max.max(1)).min(width))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spark_line_rounds_up_and_saturates() {
        assert_eq!(spark_line(&[0.0, 0.001, 0.5, 0.99, 1.0, 1.5]), "·▁▄███");
        assert_eq!(spark_line(&[]), "");
    }

    #[test]
    fn bar_length_is_proportional() {
        assert_eq!(bar(10, 10, 4), "████");
        assert_eq!(bar(5, 10, 4), "██");
        assert_eq!(bar(1, 1_000, 4), "█");
        assert_eq!(bar(0, 0, 4), "");
    }
}
