//! A suggested change to the configuration, and its TOML.

use std::collections::HashMap;
use std::time::Duration;

use humantime::format_duration;

const DAY: u64 = 86_400;

/// The values that are suggested, in seconds. Each divides a day, so that `check` accepts it as an interval.
const ROUND_VALUES: [u64; 25] = [
    1, 2, 3, 4, 5, 10, 15, 20, 30, 45, 60, 90, 120, 180, 300, 600, 900, 1_200, 1_800, 2_700, 3_600, 7_200, 14_400,
    21_600, 43_200,
];

/// The time allowed for a waiter to notice that the lock is free.
const HANDOVER: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Suggestion {
    pub change: Change,
    /// The reason, in whole sentences.
    pub message: String,
    /// Whether the value depends on a hold whose end is unknown.
    pub is_lower_bound: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Wait { job: String, wait_for: Duration },
    Interval { job: String, every: Duration },
    Slots { lock: String, slots: usize },
}

impl Change {
    pub(super) fn wait(job: &str, needed: Duration) -> Self {
        Self::Wait { job: job.to_owned(), wait_for: with_margin(needed + HANDOVER) }
    }

    pub(crate) fn to_toml(&self) -> String {
        let text = |duration: &Duration| match duration.as_secs() {
            seconds if seconds >= DAY => format!("{}d", seconds / DAY),
            _ => format_duration(*duration).to_string(),
        };
        match self {
            Self::Wait { job, wait_for } => {
                format!("[jobs.{}]\noverlap = \"wait\"\nwait_for = \"{}\"\n", key(job), text(wait_for))
            }
            Self::Interval { job, every } => {
                format!("[jobs.{}]\nevery = \"{}\" # replaces the job's schedule\n", key(job), text(every))
            }
            Self::Slots { lock, slots } => format!("[locks.{}]\nslots = {slots}\n", key(lock)),
        }
    }

    /// Returns the setting that is changed, and a number that orders its values.
    fn setting(&self) -> ((&'static str, String), u64) {
        match self {
            Self::Wait { job, wait_for } => (("wait_for", job.clone()), wait_for.as_secs()),
            Self::Interval { job, every } => (("every", job.clone()), every.as_secs()),
            Self::Slots { lock, slots } => (("slots", lock.clone()), *slots as u64),
        }
    }
}

/// Gives all suggestions for one setting the highest of their values. A job that runs on every host has a lock on each.
pub(in crate::contention) fn reconcile(mut suggestions: Vec<&mut Suggestion>) {
    suggestions.sort_by_cached_key(|suggestion| std::cmp::Reverse(suggestion.change.setting().1));
    let mut highest = HashMap::new();
    for Suggestion { change, .. } in suggestions {
        *change = highest.entry(change.setting().0).or_insert_with(|| change.clone()).clone();
    }
}

/// Adds a fifth, because hold times vary, and rounds up.
pub(super) fn with_margin(needed: Duration) -> Duration {
    let needed = needed + needed / 5;
    let seconds = needed.as_secs() + u64::from(needed.subsec_nanos() > 0);
    Duration::from_secs(
        ROUND_VALUES.into_iter().find(|value| *value >= seconds).unwrap_or(seconds.next_multiple_of(DAY)),
    )
}

/// Formats a name as a TOML key.
fn key(name: &str) -> String {
    if !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-')) {
        return name.to_owned();
    }
    let escape = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        _ if c.is_control() => format!("\\u{:04X}", u32::from(c)),
        _ => c.to_string(),
    };
    format!("\"{}\"", name.chars().map(escape).collect::<String>())
}
