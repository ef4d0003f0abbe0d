use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, TimeDelta, Utc};
use sqlx::sqlite::SqliteRow;

use super::decode::{attempt, column, instant, later, run_id, text, word};
use super::rows::{missed_row, run_row, waiting_run};
use super::transaction::Transaction;
use super::{SqliteStore, all, sql};
use crate::clock::Expected;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::lock::{FencingToken, Resource};
use crate::store::history::By;
use crate::store::{
    Claim, Claimant, Claimed, Ending, Finished, Follower, LockAtEnd, MissedRow, Pruned, Recorded, Recovered, Retention,
    Retried, RunFilter, RunKey, RunRow, Runs, StoreError, Taken, WaitingRun,
};
use crate::trigger::{MissedReason, RunId, RunState, Trigger};

#[async_trait]
impl Runs for SqliteStore {
    async fn claim(&self, claim: &Claim) -> Result<Claimed, StoreError> {
        let mut transaction = self.begin("claim a trigger").await?;
        let answer = transaction.claim(claim).await?;
        transaction.commit().await?;
        Ok(answer)
    }

    async fn unclaimed(&self, triggers: &[Trigger]) -> Result<Vec<Trigger>, StoreError> {
        let mut call = self.work.call("check for unclaimed triggers").await?;
        let mut unclaimed = Vec::new();
        for trigger in triggers {
            let query = sqlx::query(sql::UNCLAIMED)
                .bind(trigger.job.as_str())
                .bind(text(trigger.scheduled_at))
                .bind(trigger.target.as_str())
                .bind(trigger.origin.as_str());
            if call.run(|connection| query.fetch_optional(connection)).await?.is_none() {
                unclaimed.push(trigger.clone());
            }
        }
        call.done();
        Ok(unclaimed)
    }

    async fn start(&self, key: &RunKey, started_at: DateTime<Utc>) -> Result<bool, StoreError> {
        let mut transaction = self.begin("mark a run as started").await?;
        let query = sqlx::query(sql::START)
            .bind(key.run.to_string())
            .bind(key.owner.public().as_str().to_owned())
            .bind(key.token.get())
            .bind(text(started_at));
        let started = transaction.optional(query).await?.is_some();
        transaction.commit().await?;
        Ok(started)
    }

    async fn finish(&self, key: &RunKey, ending: &Ending, followers: &[Follower]) -> Result<Finished, StoreError> {
        let mut transaction = self.begin("record a run's result").await?;
        let written = transaction.record_ending(key, ending).await?;
        let mut followed = Vec::new();
        if ending.state == RunState::Succeeded && !matches!(written, Written::NotOurs | Written::No) {
            for follower in followers {
                if matches!(written, Written::Now | Written::AfterLoss) {
                    transaction.follow(key.run, follower).await?;
                }
                followed.extend(transaction.followed(key.run, &follower.job).await?);
            }
        }
        let look = sqlx::query(sql::FINISH_LOCK_LOOK)
            .bind(key.resource.as_str())
            .bind(key.owner.reveal())
            .bind(key.token.get());
        let lock = match transaction.optional(look).await? {
            None if written == Written::NotOurs => LockAtEnd::Gone,
            None => transaction.forced_at_end(&key.resource, key.token).await?,
            Some(row) => {
                transaction.free_lock(&key.resource, key.token).await?;
                if column(&row, "expired")? { LockAtEnd::Expired } else { LockAtEnd::Released }
            }
        };
        transaction.commit().await?;
        let recorded = match written {
            Written::Now | Written::Before => Recorded::Yes,
            Written::AfterLoss => Recorded::AfterLoss,
            Written::NotOurs | Written::No => Recorded::No,
        };
        Ok(Finished { recorded, lock, followed })
    }

    async fn retry(&self, key: &RunKey, ending: &Ending, next: RunId, pause: Duration) -> Result<Retried, StoreError> {
        let mut transaction = self.begin("schedule a retry").await?;
        let answer = transaction.retry(key, ending, next, pause).await?;
        transaction.commit().await?;
        Ok(answer)
    }

    async fn give_back(&self, key: &RunKey, reason: &str) -> Result<bool, StoreError> {
        let mut transaction = self.begin("requeue a run").await?;
        let guarded = |sql| {
            sqlx::query(sql)
                .bind(key.run.to_string())
                .bind(key.owner.public().as_str().to_owned())
                .bind(key.token.get())
        };
        let mut given = transaction.optional(guarded(sql::GIVE_BACK_CANCELLED)).await?.is_some();
        if !given {
            given = transaction.optional(guarded(sql::GIVE_BACK).bind(reason.to_owned())).await?.is_some();
        }
        if given && transaction.own_grant(&key.resource, &key.owner, Some(key.token)).await?.is_some() {
            transaction.free_lock(&key.resource, key.token).await?;
        }
        if given {
            transaction.free_forced(&key.resource, key.token).await?;
            transaction.all(sqlx::query(sql::OUTLAST_RESTART).bind(key.run.to_string())).await?;
        }
        transaction.commit().await?;
        Ok(given)
    }

    async fn waiting(&self, host: &HostName) -> Result<Vec<WaitingRun>, StoreError> {
        let call = self.work.call("list waiting runs").await?;
        all(call, sqlx::query(sql::WAITING).bind(host.as_str())).await?.iter().map(waiting_run).collect()
    }

    async fn take(&self, run: RunId, claimant: &Claimant) -> Result<Taken, StoreError> {
        let mut transaction = self.begin("claim a waiting run").await?;
        let answer = transaction.take(run, claimant).await?;
        transaction.commit().await?;
        Ok(answer)
    }

    async fn adopt(&self, claim: &Claim, since: DateTime<Utc>) -> Result<Taken, StoreError> {
        let mut transaction = self.begin("record an offline run").await?;
        let answer = transaction.adopt(claim, since).await?;
        transaction.commit().await?;
        Ok(answer)
    }

    async fn recover(&self, expected_now: Option<Expected>) -> Result<Recovered, StoreError> {
        self.recover_in_one_transaction(expected_now).await
    }

    async fn missed(&self, filter: &RunFilter) -> Result<Vec<MissedRow>, StoreError> {
        let call = self.work.call("list missed triggers").await?;
        let query = sqlx::query(sql::MISSED)
            .bind(filter.job.as_ref().map(|job| job.as_str().to_owned()))
            .bind(filter.since.map(text))
            .bind(filter.state.map(RunState::as_str))
            .bind(i64::from(filter.limit))
            .bind(filter.before.map(|run| run.to_string()));
        all(call, query).await?.iter().map(missed_row).collect()
    }

    async fn prune(&self, retention: &Retention) -> Result<Pruned, StoreError> {
        self.prune_one_step(retention).await
    }

    async fn rows_of(&self, runs: &[RunId]) -> Result<Vec<RunRow>, StoreError> {
        let call = self.work.call("read runs").await?;
        let ids: Vec<_> = runs.iter().map(ToString::to_string).collect();
        let query = sqlx::query(sql::ROWS_OF).bind(serde_json::json!(ids).to_string());
        all(call, query).await?.iter().map(run_row).collect()
    }

    async fn newest_of_each(&self, jobs: &[JobName], most: u32) -> Result<Vec<RunRow>, StoreError> {
        let call = self.work.call("list the latest runs").await?;
        let names: Vec<_> = jobs.iter().map(JobName::as_str).collect();
        let query = sqlx::query(sql::NEWEST_OF_EACH).bind(serde_json::json!(names).to_string()).bind(most);
        all(call, query).await?.iter().map(run_row).collect()
    }

    async fn history(&self, filter: &RunFilter) -> Result<Vec<RunRow>, StoreError> {
        let call = self.work.call("list runs").await?;
        let query = sqlx::query(match filter.by() {
            By::Newest => sql::HISTORY,
            By::Since => sql::HISTORY_SINCE,
            By::OfJob => sql::HISTORY_OF_JOB,
            By::EndedOtherwise => sql::HISTORY_ENDED_OTHERWISE,
            By::Open => sql::HISTORY_OPEN,
            By::IdEnd => sql::HISTORY_ENDING,
        })
        .bind(filter.job.as_ref().map(|job| job.as_str().to_owned()))
        .bind(filter.state.map(RunState::as_str))
        .bind(filter.since.map(text))
        .bind(filter.before.map(|run| run.to_string()))
        .bind(i64::from(filter.limit));
        let query = match &filter.id_end {
            Some(end) => query.bind(end.as_str().to_owned()).bind(end.reversed()),
            None => query,
        };
        all(call, query).await?.iter().map(run_row).collect()
    }
}

/// The outcome of writing a run's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Written {
    /// No run has this ID, owner and token.
    NotOurs,
    /// A different result was already recorded.
    No,
    /// This call recorded the result.
    Now,
    /// This call recorded the result after recovery had marked the run as lost.
    AfterLoss,
    /// An earlier call recorded the same result.
    Before,
}

impl Transaction<'_> {
    /// Records a run's result if the run is active or lost.
    async fn record_ending(&mut self, key: &RunKey, ending: &Ending) -> Result<Written, StoreError> {
        let look = sqlx::query(sql::FINISH_LOOK)
            .bind(key.run.to_string())
            .bind(key.owner.public().as_str().to_owned())
            .bind(key.token.get());
        let row = self.one(look).await?;
        if column::<Option<&str>>(&row, "state")?.is_none() {
            return Ok(Written::NotOurs);
        }
        let state = word(&row, "state", RunState::from_column)?;
        if !matches!(state, RunState::Claimed | RunState::Running | RunState::Lost) {
            return Ok(if state == ending.state { Written::Before } else { Written::No });
        }
        self.write_ending(key.run, ending, &row).await?;
        if ending.state == RunState::Lost && state != RunState::Lost {
            self.rerun(key.run).await?;
        }
        if ending.state == RunState::Cancelled {
            let rerun = sqlx::query(sql::RERUN_DRAINED).bind(key.run.to_string()).bind(RunId::generate().to_string());
            self.all(rerun).await?;
        }
        if ending.state == RunState::Succeeded && state == RunState::Lost {
            self.all(sqlx::query(sql::LATE_SUCCESS).bind(key.run.to_string())).await?;
        }
        if state != RunState::Lost {
            return Ok(Written::Now);
        }
        // The finish time distinguishes a repeated report of our own loss from a loss that recovery recorded.
        let own = ending.state == RunState::Lost
            && column::<Option<&str>>(&row, "finished_at")? == Some(text(ending.finished_at).as_str());
        Ok(if own { Written::Before } else { Written::AfterLoss })
    }

    /// Writes the result to the run's row and updates the job's last run and last success.
    async fn write_ending(&mut self, run: RunId, ending: &Ending, row: &SqliteRow) -> Result<(), StoreError> {
        let query = sqlx::query(sql::FINISH)
            .bind(run.to_string())
            .bind(ending.state.as_str())
            .bind(ending.exit_code)
            .bind(ending.signal)
            .bind(ending.reason.clone())
            .bind(text(ending.finished_at))
            .bind(ending.started_at.map(text))
            .bind(ending.output_tail.clone())
            .bind(ending.cpu.map(millis))
            .bind(ending.memory_peak_kib.map(|kib| i64::try_from(kib).unwrap_or(i64::MAX)));
        self.all(query).await?;
        let query = sqlx::query(sql::FINISH_JOB)
            .bind(column::<String>(row, "job")?)
            .bind(column::<String>(row, "scheduled_at")?)
            .bind(ending.state == RunState::Succeeded);
        self.all(query).await?;
        if ending.state == RunState::Succeeded {
            let query = sqlx::query(sql::FINISH_SILENCE)
                .bind(column::<String>(row, "job")?)
                .bind(column::<String>(row, "target")?)
                .bind(text(ending.finished_at));
            self.all(query).await?;
        }
        Ok(())
    }

    /// Finishes one attempt and claims the next under the same lease, which is checked but not modified.
    async fn retry(
        &mut self,
        key: &RunKey,
        ending: &Ending,
        next: RunId,
        pause: Duration,
    ) -> Result<Retried, StoreError> {
        let look = sqlx::query(sql::RETRY_LOOK)
            .bind(key.run.to_string())
            .bind(key.owner.public().as_str().to_owned())
            .bind(key.token.get())
            .bind(key.resource.as_str())
            .bind(key.owner.reveal())
            .bind(next.to_string());
        let Some(row) = self.optional(look).await? else { return Ok(Retried::Gone) };
        let claimed = Retried::Claimed { attempt: attempt(&row)? };
        let state = word(&row, "state", RunState::from_column)?;
        if !matches!(state, RunState::Claimed | RunState::Running) {
            // This may be a repeated call whose first reply was lost.
            return Ok(if column(&row, "made")? { claimed } else { Retried::Gone });
        }
        if !column::<bool>(&row, "live")? {
            return Ok(Retried::Gone);
        }
        if column(&row, "cancelled")? {
            return Ok(Retried::Cancelled);
        }
        self.write_ending(key.run, ending, &row).await?;
        let now = instant(&row, "now")?;
        let query = sqlx::query(sql::RETRY)
            .bind(key.run.to_string())
            .bind(next.to_string())
            .bind(text(now))
            .bind(text(later(now, pause)));
        self.all(query).await?;
        Ok(claimed)
    }

    /// Queues a downstream job if it is due.
    async fn follow(&mut self, upstream: RunId, follower: &Follower) -> Result<(), StoreError> {
        let upstreams: Vec<_> = follower.upstreams.iter().map(JobName::as_str).collect();
        let query = sqlx::query(sql::FOLLOW)
            .bind(upstream.to_string())
            .bind(follower.run.to_string())
            .bind(follower.job.as_str().to_owned())
            .bind(serde_json::to_string(&upstreams).expect("strings serialize to JSON"))
            .bind(follower.resource.as_str().to_owned())
            .bind(millis(follower.start_deadline))
            .bind(i64::from(follower.reruns_left));
        self.all(query).await?;
        Ok(())
    }

    /// Returns the run of a downstream job that this success queued.
    async fn followed(&mut self, upstream: RunId, job: &JobName) -> Result<Option<(JobName, RunId)>, StoreError> {
        let query = sqlx::query(sql::FOLLOWED).bind(upstream.to_string()).bind(job.as_str());
        let row = self.optional(query).await?;
        row.map(|row| Ok((job.clone(), run_id(&row, "id")?))).transpose()
    }

    /// Queues the next attempt of a lost run, if one is allowed.
    pub(super) async fn rerun(&mut self, lost: RunId) -> Result<Option<RunId>, StoreError> {
        let rerun = RunId::generate();
        let query = sqlx::query(sql::RERUN).bind(lost.to_string()).bind(rerun.to_string());
        Ok(self.optional(query).await?.map(|_| rerun))
    }

    pub(super) async fn free_lock(&mut self, resource: &Resource, token: FencingToken) -> Result<(), StoreError> {
        self.all(sqlx::query(sql::FREE_LOCK).bind(resource.as_str()).bind(token.get())).await?;
        Ok(())
    }
}

/// Returns the reasons for a missed trigger that count as failures, as a JSON array.
pub(super) fn failures() -> String {
    serde_json::to_string(&MissedReason::failures()).expect("strings serialize to JSON")
}

/// Milliseconds as the tables have them.
pub(super) fn millis(duration: Duration) -> i64 {
    TimeDelta::from_std(duration).map_or(i64::MAX, |delta| delta.num_milliseconds())
}
