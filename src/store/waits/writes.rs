//! Stores decisions about waiting runs. Runs with the same decision share a statement.

use chrono::{DateTime, Utc};

use super::{Applied, Decided};
use crate::job::JobName;
use crate::store::activity::{Action, NewEntry, Object};
use crate::store::backend::{Backend, Column, Dialect, List, Sql};
use crate::store::outcomes::latest_time;
use crate::store::rows::{self, column};
use crate::store::{Cancel, Holder, OverdueRun, Store, StoreError};
use crate::trigger::waiting::{Decision, DropCause, Promotion, Terms, WaitFacts};
use crate::trigger::{ReasonCode, RunId, TriggerKind};

pub(super) async fn apply(backend: &impl Backend, decided: &[Decided<'_>]) -> Result<Applied, StoreError> {
    let mut groups: Vec<(&Decided<'_>, Vec<&WaitFacts>)> = Vec::new();
    for next in decided.iter().filter(|it| matches!(it.decision, Decision::Drop(_) | Decision::Hold(_, Some(_)))) {
        let is_same = |first: &Decided<'_>| first.decision == next.decision && grant(first) == grant(next);
        match groups.iter_mut().find(|(first, _)| is_same(first)) {
            Some((_, runs)) => runs.push(next.run),
            None => groups.push((next, vec![next.run])),
        }
    }
    let mut applied = Applied::default();
    for (Decided { decision, holder, .. }, runs) in groups {
        let result = match *decision {
            Decision::Drop(cause) => drop_runs(backend, &runs, cause, holder.as_ref())
                .await
                .map(|dropped| applied.dropped.extend(dropped.into_iter().map(|run| (run, cause)))),
            Decision::Hold(_, Some(terms)) => revise(backend, &runs, terms).await.map(|count| applied.revised += count),
            Decision::Start | Decision::Hold(_, None) => Ok(()),
        };
        // No other caller would report the runs that are already dropped. The next pass encounters the error again.
        match result {
            Err(error) if applied.dropped.is_empty() => return Err(error),
            Err(_) => break,
            Ok(()) => {}
        }
    }
    Ok(applied)
}

impl Store {
    /// Restarts the waits that began under a clock that was ahead. A retry would block its job until that time has come.
    pub async fn restart_future_waits(&self) -> Result<(), StoreError> {
        self.write("change the wait of runs", RESTART_FUTURE).unprepared().execute().await
    }

    /// Cancels all waiting runs of a job for an operator, and returns them.
    pub(crate) async fn cancel_waiting(&self, job: &JobName, cancel: &Cancel) -> Result<Vec<RunId>, StoreError> {
        let query = self.write("cancel waiting runs", CANCEL).unprepared().bind(job).bind(cancel.describe());
        let entry = NewEntry::new(Action::Cancel, Object::Job(job.as_str()), cancel.into());
        query.recorded_as(entry).map(|row| column(row, "id")).await
    }
}

fn grant<'a>(decided: &'a Decided<'_>) -> Option<(&'a str, i64, Option<RunId>)> {
    decided.holder.as_ref().map(|holder| (holder.resource.as_str(), holder.token.get(), holder.run))
}

async fn drop_runs(
    backend: &impl Backend,
    runs: &[&WaitFacts],
    cause: DropCause,
    holder: Option<&Holder>,
) -> Result<Vec<OverdueRun>, StoreError> {
    let is_blocked = matches!(cause, DropCause::WaitTimedOut | DropCause::BlockedAtDeadline);
    let holder = holder.filter(|_| is_blocked);
    // The record names the holder that blocks the run now. One that has gone must not be blamed for a miss.
    let sets_holder = holder.is_some() || !is_blocked && cause != DropCause::Paused;
    let (state, reason) = cause.record();
    let query = backend.write("end the wait of runs", DROP).unprepared().bind(state).bind(reason.as_str());
    let query = query.bind(sets_holder).bind(holder.and_then(|it| it.run)).bind(holder.map(|it| it.owner.as_str()));
    let query = query.bind(holder.map(|it| &it.resource)).bind(holder.map(|it| it.acquired_at));
    query.bind(holder.map(|it| it.remaining)).bind(guards(runs)).map(rows::overdue_run).await
}

async fn revise(backend: &impl Backend, runs: &[&WaitFacts], terms: Terms) -> Result<usize, StoreError> {
    let Terms { until, is_held, promotion } = terms;
    let is_late = matches!(promotion, Some(Promotion::Late | Promotion::Backlog));
    let (reason, backfill_until): (_, Option<DateTime<Utc>>) = match promotion {
        Some(Promotion::BehindBackfill(until)) => (Some(ReasonCode::Backfill), Some(until)),
        Some(Promotion::Late | Promotion::Backlog) => (Some(ReasonCode::CatchUp), None),
        Some(Promotion::Owed) => (Some(ReasonCode::After), None),
        None => (None, None),
    };
    let is_owed = promotion.is_some_and(|it| it != Promotion::Late);
    let is_backlog = is_owed && promotion != Some(Promotion::Owed);
    // A late run begins a new wait for its lock.
    let leaves_queue = is_held || is_late;
    let query = backend.write("change the wait of runs", REVISE).unprepared().bind(until).bind(is_held).bind(is_owed);
    let query = query.bind(is_backlog).bind(backfill_until).bind(is_late.then_some(TriggerKind::CatchUp.as_str()));
    let query = query.bind(reason.map(ReasonCode::as_str)).bind(leaves_queue).bind(guards(runs));
    Ok(query.map(|row| column::<RunId>(row, "id")).await?.len())
}

fn guards(runs: &[&WaitFacts]) -> [Column<'static>; 2] {
    [
        ("id", List::Uuids(runs.iter().map(|run| *run.run.as_uuid()).collect())),
        ("wait_until", List::Times(runs.iter().map(|run| run.wait_until).collect())),
    ]
}

/// Updates the runs of the table `$9` that still wait with the same deadline, and removes them from their queues if
/// `leaves_queue` holds.
fn guarded_update(dialect: Dialect, changes: &str, leaves_queue: &str, returned: &str) -> String {
    let table = dialect.table(9, &[("id", "uuid"), ("wait_until", "timestamptz")]);
    let is_unchanged = "r.id = i.id AND r.state = 'waiting' AND r.wait_until = i.wait_until";
    match dialect {
        Dialect::Postgres => format!(
            "WITH guarded AS MATERIALIZED (
    SELECT r.id FROM {table} CROSS JOIN LATERAL (SELECT id FROM runs r WHERE {is_unchanged} FOR UPDATE SKIP LOCKED) AS r
), dequeued AS (
    DELETE FROM lock_waiters WHERE {leaves_queue} AND waiter = ANY (ARRAY(SELECT id FROM guarded))
)
UPDATE runs SET {changes} WHERE id = ANY (ARRAY(SELECT id FROM guarded)) RETURNING {returned}"
        ),
        Dialect::Sqlite => {
            let guarded = format!("(SELECT r.id FROM {table} CROSS JOIN runs r WHERE {is_unchanged})");
            format!(
                "DELETE FROM lock_waiters WHERE {leaves_queue} AND waiter IN {guarded};
UPDATE runs SET {changes} WHERE id IN {guarded} RETURNING {returned}"
            )
        }
    }
}

const DROP: Sql = Sql::Composed(|dialect| {
    let holder = ["blocked_by", "held_by", "held_lock", "held_since", "held_left_ms"].into_iter().zip(4..);
    let holder = holder.map(|(name, number)| format!("{name} = CASE WHEN $3 THEN ${number} ELSE {name} END"));
    let changes =
        format!("state = $1, reason = $2, finished_at = cronlatch_now(), {}", Vec::from_iter(holder).join(", "));
    guarded_update(dialect, &changes, "true", "id, job, scheduled_at, target, origin, attempt, resource, state, reason")
});

/// An owed run that is requeued waits until `start_by` again.
const REVISE: Sql = Sql::Composed(|dialect| {
    let changes = "wait_until = coalesce($1, wait_until), is_held = $2, owed = owed OR $3, backlog = backlog OR $4,
    start_by = CASE WHEN owed OR $3 THEN coalesce($1, start_by) ELSE start_by END,
    backfill_until = coalesce($5, backfill_until), trigger = coalesce($6, trigger), reason = coalesce($7, reason),
    is_queued = is_queued AND NOT $8";
    guarded_update(dialect, changes, "$8", "id")
});

const RESTART_FUTURE: Sql = Sql::Composed(|dialect| {
    let ahead = dialect.pick(
        "date_part('epoch', created_at - c.now) * 1000",
        "round((julianday(created_at) - julianday(c.now)) * 86400000)",
    );
    let earlier = |time: &str| format!("{time} = {}", dialect.plus_millis(time, &format!("(0 - {ahead})")));
    format!(
        "UPDATE runs SET created_at = c.now, {} FROM {}
WHERE id IN (SELECT id FROM runs WHERE state IN ('waiting', 'claimed', 'running') AND state = 'waiting' AND {} > {} {})",
        ["not_before", "wait_until", "start_by"].map(earlier).join(", "),
        dialect.clock(),
        dialect.unindexed("created_at"),
        latest_time(dialect),
        dialect.pick("FOR UPDATE SKIP LOCKED", "")
    )
});

const CANCEL: Sql = Sql::Composed(|dialect| {
    const WAITING: &str = "job = $1 AND state IN ('waiting', 'claimed', 'running') AND state = 'waiting'";
    let cancel = format!(
        "UPDATE runs SET state = 'cancelled', reason = $2, finished_at = cronlatch_now() WHERE {WAITING} RETURNING id"
    );
    match dialect {
        // The runs are locked before their places, as everywhere.
        Dialect::Postgres => format!(
            "WITH cancelled AS ({cancel}), dequeued AS (DELETE FROM lock_waiters WHERE waiter IN (SELECT id FROM cancelled))
SELECT id FROM cancelled"
        ),
        Dialect::Sqlite => format!("DELETE FROM lock_waiters WHERE waiter IN (SELECT id FROM runs WHERE {WAITING});\n{cancel}"),
    }
});
