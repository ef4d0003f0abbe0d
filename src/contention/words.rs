//! What commands and pages say alike.

use std::collections::BTreeMap;

use super::fact::{Blocker, Command};
use super::report::{HeldOffTrigger, Holder};

/// `once`, `3 times`.
pub fn times(count: usize) -> String {
    if count == 1 { "once".to_owned() } else { format!("{count} times") }
}

/// `backup on web-1`, or as much of it as is known.
pub fn who(what: Option<&str>, host: Option<&str>) -> String {
    match (what, host) {
        (Some(what), Some(host)) => format!("{what} on {host}"),
        (Some(one), None) | (None, Some(one)) => one.to_owned(),
        (None, None) => "an unknown holder".to_owned(),
    }
}

/// What became of triggers, each fate with its number: `2 ran, 5 skipped`.
pub fn fates<'a>(triggers: impl IntoIterator<Item = &'a HeldOffTrigger>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    triggers.into_iter().for_each(|off| *counts.entry(off.became.as_str()).or_default() += 1);
    let parts: Vec<_> = counts.into_iter().map(|(fate, count)| format!("{count} {fate}")).collect();
    parts.join(", ")
}

impl Command {
    /// `anna: deploy`
    pub fn in_words(&self) -> String {
        format!("{}: {}", self.user, self.program)
    }
}

impl Blocker {
    /// Who held the lock.
    pub fn in_words(&self) -> String {
        match &self.forced_by {
            Some(forced_by) => format!("{forced_by}'s force-release"),
            None => who(what(self.job.as_ref(), self.command.as_ref()).as_deref(), self.host.as_deref()),
        }
    }
}

impl Holder {
    /// What the lock is held for: a job, or whose command.
    pub fn what(&self) -> Option<String> {
        what(self.job.as_ref(), self.command.as_ref())
    }
}

fn what(job: Option<&String>, command: Option<&Command>) -> Option<String> {
    job.cloned().or_else(|| command.map(Command::in_words))
}
