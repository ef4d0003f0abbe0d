//! Reads waiting runs. PostgreSQL has the same statements in `functions/waits.sql`, where their plans stay fixed.

use std::collections::{BTreeSet, HashMap};

use chrono::{DateTime, Utc};

use super::{EXPIRED_BATCH, InProgress, Scope};
use crate::fleet::HostName;
use crate::store::backend::{Backend, Sql};
use crate::store::rows::{self, Row, column};
use crate::store::sqlite::waits as sqlite;
use crate::store::{Store, StoreError, WaitingRun};
use crate::trigger::waiting::{PauseSpan, QueueEntry, WaitFacts};
use crate::trigger::{OWED_WAIT, RunId, Trigger, TriggerKind};

const OPERATION: &str = "list waiting runs";

pub(super) async fn list(backend: &impl Backend, scope: Scope<'_>) -> Result<Vec<WaitFacts>, StoreError> {
    let query = match scope {
        Scope::Heads { host, depth } => backend.read(OPERATION, HEADS).bind(host).bind(depth),
        Scope::Host(host) => backend.read(OPERATION, FOR_HOST).bind(host),
        Scope::Jobs(jobs) => backend.read(OPERATION, OF_JOBS).bind("").bind(jobs),
        Scope::Expired => backend.read(OPERATION, EXPIRED).bind("").bind(EXPIRED_BATCH),
    };
    let (mut runs, mut paused_jobs) = (Vec::<WaitFacts>::new(), BTreeSet::new());
    let mut rows = query.stream(|row| Ok((facts(row)?, row.boolean("has_pauses")?))).await?;
    // A run has a row for each queue that it is in.
    rows.sort_by_key(|(facts, _)| (facts.run, facts.queued_at()));
    for (facts, has_pauses) in rows {
        paused_jobs.extend(has_pauses.then(|| facts.trigger.job.to_string()));
        match runs.last_mut() {
            Some(last) if last.run == facts.run => last.queues.extend(facts.queues),
            _ => runs.push(facts),
        }
    }
    add_pauses(backend, &mut runs, &paused_jobs).await?;
    // Only declines and crashes add an attempt that is not a retry, so the history is rarely read.
    for run in runs.iter_mut().filter(|run| run.kind == TriggerKind::Retry && run.attempt > run.retries + 1) {
        run.declined_by = declined_by(backend, &run.trigger).await?;
    }
    count_on_time_runs(&mut runs);
    runs.sort_by_key(|facts| (facts.queued_at().unwrap_or(facts.created_at), facts.run));
    Ok(runs)
}

impl Store {
    /// Returns the ID of every waiting run of the fleet or this host, and whether it is in the queue of a lock.
    pub(crate) async fn waiting_ids(&self, host: &HostName) -> Result<Vec<(RunId, bool)>, StoreError> {
        let query = self.read(OPERATION, IDS).unprepared().bind(host);
        query.stream(|row| Ok((column(row, "id")?, row.boolean("is_queued")?))).await
    }

    /// Returns the triggers of these jobs that are in progress, which a pause does not stop.
    pub(crate) async fn in_progress(&self, jobs: &[&str]) -> Result<Vec<InProgress>, StoreError> {
        let query = self.read("list the runs in progress", IN_PROGRESS).unprepared().bind(jobs);
        query
            .map(|row| {
                let (is_waiting, not_before) = (row.boolean("is_waiting")?, column(row, "not_before")?);
                Ok(InProgress { trigger: rows::trigger(row)?, is_waiting, not_before })
            })
            .await
    }

    /// Whether the host has run this trigger under the job's other `run_on`, or may have.
    pub(crate) async fn has_run_under_other_target(
        &self,
        trigger: &Trigger,
        host: &HostName,
    ) -> Result<bool, StoreError> {
        let other_target = if trigger.target.as_str().is_empty() { host.as_str() } else { "" };
        let query = self.read("look for an earlier run of the same time", STARTED_ON).unprepared();
        let query =
            query.bind(&trigger.job).bind(trigger.scheduled_at).bind(other_target).bind(trigger.origin.as_str());
        let rows = query.bind(host).rows().await?;
        Ok(!rows.is_empty())
    }
}

/// Returns the hosts of the declined attempts that follow the trigger's last other one. Earlier declines do not count,
/// because that attempt may have failed in a failover.
async fn declined_by(backend: &impl Backend, trigger: &Trigger) -> Result<Vec<String>, StoreError> {
    let query = backend.read(OPERATION, DECLINES).unprepared().bind(&trigger.job).bind(trigger.scheduled_at);
    let hosts = query.bind(&trigger.target).bind(trigger.origin.as_str()).map(|row| column(row, "declined_by")).await?;
    Ok(hosts.into_iter().map_while(|host: Option<String>| host).collect())
}

async fn add_pauses(backend: &impl Backend, runs: &mut [WaitFacts], jobs: &BTreeSet<String>) -> Result<(), StoreError> {
    let mut runs = Vec::from_iter(runs.iter_mut().filter(|run| jobs.contains(run.trigger.job.as_str())));
    let Some(since) = runs.iter().map(|run| run.trigger.scheduled_at).min() else { return Ok(()) };
    let pauses = pauses_since(backend, Vec::from_iter(jobs.iter().map(String::as_str)), since).await?;
    for run in &mut runs {
        let of_job = pauses.get(run.trigger.job.as_str()).into_iter().flatten();
        run.pauses = of_job.filter(|pause| pause.period().end > run.trigger.scheduled_at).copied().collect();
    }
    Ok(())
}

pub(super) async fn pauses_since(
    backend: &impl Backend,
    jobs: Vec<&str>,
    since: DateTime<Utc>,
) -> Result<HashMap<String, Vec<PauseSpan>>, StoreError> {
    let mut pauses = HashMap::<String, Vec<PauseSpan>>::new();
    for row in &backend.read("read the pauses of jobs", PAUSES).unprepared().bind(jobs).bind(since).rows().await? {
        let (from, until) = (column(row, "paused_from")?, column(row, "paused_until")?);
        let pause = PauseSpan { from, until, holds_from: column(row, "holds_from")? };
        pauses.entry(column(row, "job")?).or_default().push(pause);
    }
    Ok(pauses)
}

/// Only the listed runs are counted, so the numbers are complete only in a list of whole jobs.
fn count_on_time_runs(runs: &mut [WaitFacts]) {
    let mut runs = Vec::from_iter(runs.iter_mut().filter(|run| run.on_time_runs_ahead.is_some()));
    runs.sort_by_key(|run| run.trigger.scheduled_at);
    let mut counts = HashMap::new();
    for run in runs {
        let count = counts.entry((run.trigger.job.clone(), run.trigger.target.clone())).or_insert(0);
        run.on_time_runs_ahead = Some(std::mem::replace(count, *count + 1));
    }
}

fn facts(row: &impl Row) -> Result<WaitFacts, StoreError> {
    let WaitingRun { run, trigger, attempt, kind, since, wait_until, retries, manual } = rows::waiting_run(row)?;
    let upstream_end: Option<DateTime<Utc>> = column(row, "upstream_ended_at")?;
    let chain_began_at: Option<DateTime<Utc>> = column(row, "chain_began_at")?;
    Ok(WaitFacts {
        now: column(row, "now")?,
        run,
        attempt,
        kind,
        retries,
        manual,
        resource: column(row, "resource")?,
        created_at: since,
        // A claim can be up to a second early.
        due_at: upstream_end.filter(|_| attempt == 1).unwrap_or(since.max(trigger.scheduled_at)),
        chain_began_at: chain_began_at.unwrap_or(trigger.scheduled_at),
        stands_for: column(row, "stands_for")?,
        trigger,
        not_before: column(row, "not_before")?,
        wait_until,
        start_deadline: column(row, "start_deadline_ms")?,
        lock_wait: column(row, "lock_wait_ms")?,
        owed_wait: column::<Option<_>>(row, "owed_wait_ms")?.unwrap_or(OWED_WAIT),
        is_owed: row.boolean("owed")?,
        is_held: row.boolean("is_held")?,
        is_behind: row.boolean("is_behind")?,
        is_queued: row.boolean("is_queued")?,
        on_time_runs_ahead: row.boolean("follows_on_time_run")?.then_some(0),
        is_backlog_full: row.boolean("is_backlog_full")?,
        required_host: column(row, "required_host")?,
        declined_by: Vec::new(),
        queues: Vec::from_iter(queue_entry(row)?),
        overrides_pause: row.boolean("overrides_pause")?,
        pauses: Vec::new(),
    })
}

fn queue_entry(row: &impl Row) -> Result<Option<QueueEntry>, StoreError> {
    let Some(lock) = column(row, "lock")? else { return Ok(None) };
    let slots = u32::try_from(row.integer("slots")?).unwrap_or(1);
    let is_ready = column::<Option<bool>>(row, "is_ready")?.unwrap_or_default();
    Ok(Some(QueueEntry { lock, slots, since: column(row, "queued_at")?, is_ready }))
}

// `$1` is the host for which `is_behind` is computed.

const HEADS: Sql =
    Sql::Separate { postgres: "SELECT * FROM cronlatch_waits($1, cronlatch_heads($1, $2))", sqlite: sqlite::HEADS };

const FOR_HOST: Sql = Sql::Separate {
    postgres: "SELECT * FROM cronlatch_waits($1, cronlatch_waiting_for($1))",
    sqlite: sqlite::FOR_HOST,
};

const OF_JOBS: Sql =
    Sql::Separate { postgres: "SELECT * FROM cronlatch_waits($1, cronlatch_waiting_of($2))", sqlite: sqlite::OF_JOBS };

const EXPIRED: Sql =
    Sql::Separate { postgres: "SELECT * FROM cronlatch_waits($1, cronlatch_expired($2))", sqlite: sqlite::EXPIRED };

const IDS: Sql = Sql::Same("SELECT id, is_queued FROM runs WHERE state = 'waiting' AND target IN ('', $1)");

const DECLINES: Sql = Sql::Same(
    "SELECT CASE WHEN reason = 'declined' THEN host END AS declined_by FROM runs
WHERE job = $1 AND scheduled_at = $2 AND target = $3 AND origin = $4 AND finished_at IS NOT NULL ORDER BY attempt DESC",
);

/// A declined run has not done the work. A run can be lost before its start is recorded.
const STARTED_ON: Sql = Sql::Same(
    "SELECT id FROM runs
WHERE job = $1 AND scheduled_at = $2 AND target = $3 AND origin = $4
  AND host || '' = $5 AND state <> 'skipped' AND (started_at IS NOT NULL OR state || '' IN ('claimed', 'lost'))",
);

const IN_PROGRESS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT job, scheduled_at, target, origin, not_before, state = 'waiting' AS is_waiting FROM runs
WHERE state IN ('waiting', 'claimed', 'running') AND (state <> 'waiting' OR trigger = 'retry') AND {} {}",
        dialect.unindexed("job"),
        dialect.in_list("$1")
    )
});

/// A pause that was resumed seems to last into the future if the clock has stepped back. A window counts from its start,
/// even if it has not been applied yet.
const PAUSES: Sql = Sql::Composed(|dialect| {
    let (jobs, clock, is_paused) = (dialect.in_list("$1"), dialect.clock(), paused_now!("j", "c.now"));
    format!(
        "SELECT u.job, u.paused_from, u.paused_until, u.holds_from
FROM {clock} CROSS JOIN pauses u JOIN jobs j ON j.name = u.job
WHERE u.job {jobs} AND (u.paused_until > $2 AND u.paused_until <= c.now OR u.paused_from = j.paused_at AND {is_paused})
UNION ALL
SELECT w.job, w.starts_at, w.ends_at, w.starts_at FROM {clock} CROSS JOIN pause_windows w
WHERE w.job {jobs} AND NOT w.is_applied AND w.starts_at <= c.now AND (w.ends_at IS NULL OR w.ends_at > $2)
ORDER BY 1, 2"
    )
});
