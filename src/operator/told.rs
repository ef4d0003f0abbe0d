//! What is told with a run that its row doesn't say.

use chrono::TimeDelta;

use super::history::run_of;
use crate::job::JobName;
use crate::store::{HeldBy, Holding, RunRow, SharedStore, StartedBy, StoreError};
use crate::trigger::RunId;

/// What is told with a run.
#[derive(Clone, Debug)]
pub struct Told {
    /// The run that held it off.
    pub blocker: Option<RunRow>,
    /// Who asked for it.
    pub started_by: Option<StartedBy>,
    /// Who held the lock when it came, if that was another.
    pub held: Option<HeldBy>,
}

impl Told {
    /// Asks the tables.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    pub async fn of(store: &SharedStore, row: &RunRow) -> Result<Self, StoreError> {
        let blocker = match row.blocked_by {
            Some(run) => run_of(store, run).await?,
            None => None,
        };
        let at = row.scheduled_at;
        let attempts = match JobName::new(row.job.as_str()) {
            Ok(job) => store.attempts(&job, &(at..at + TimeDelta::milliseconds(1))).await?,
            Err(_) => Vec::new(),
        };
        let held = attempts.into_iter().find(|attempt| attempt.row.run == row.run).and_then(|attempt| attempt.held);
        Ok(Told { blocker, started_by: store.started_by(&row.origin).await?, held })
    }
}

/// Who held a lock: a run, a command, or somebody else.
pub fn who(held: &HeldBy) -> String {
    if let Some(by) = &held.forced_by {
        return format!("a force release by {by}");
    }
    let run = held.run.map(|run| format!("run {run}"));
    let job = held.job.as_deref().map(|job| format!("of {job}"));
    let command = held.holding.as_ref().map(whose);
    let is_named = run.is_some() || command.is_some();
    let host = held.host.as_deref().map(|host| if is_named { format!("on {host}") } else { host.to_owned() });
    [run, job, command, host].into_iter().flatten().collect::<Vec<_>>().join(" ")
}

/// `anna: deploy, pid 4242`
pub fn whose(holding: &Holding) -> String {
    let pid = holding.pid.map(|pid| format!(", pid {pid}")).unwrap_or_default();
    format!("{}: {}{pid}", holding.user, holding.command)
}

/// `day=2026-12-01, mode=full`
pub fn parameters(asked: &StartedBy) -> String {
    let given = asked.particulars.parameters.iter();
    given.map(|(name, value)| format!("{name}={}", printable(value))).collect::<Vec<_>>().join(", ")
}

/// The run that held another off, with what is known of it.
pub fn blocked_by(run: RunId, blocker: Option<&RunRow>) -> String {
    let Some(blocker) = blocker else { return run.to_string() };
    let host = blocker.host.as_deref().map(|host| format!(" on {host}")).unwrap_or_default();
    format!("{run} ({}{host}, {})", blocker.job, blocker.state)
}

/// KiB as people read them.
pub fn memory(kib: u64) -> String {
    const MIB: u64 = 1_024;
    match kib {
        0..MIB => format!("{kib} KiB"),
        _ => format!("{}.{} MiB", kib / MIB, kib % MIB * 10 / MIB),
    }
}

/// Without control characters but tab and line feed: a job's output must not drive the terminal.
pub fn printable(output: &str) -> String {
    let shown = |c: char| if c.is_control() && !matches!(c, '\n' | '\t') { '\u{fffd}' } else { c };
    output.chars().filter(|c| *c != '\r').map(shown).collect()
}
