use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::decode::{column, word};
use super::encoding::{Text, with_fallback};
use super::rows::{followed, lock_at_end, missed_row, retried, run_row, taken, waiting_run};
use super::{PostgresStore, Statement, Timeliness, sql};
use crate::clock::Expected;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::store::endings::followers_json;
use crate::store::history::By;
use crate::store::{
    Claim, Claimant, Claimed, Ending, Finished, Follower, MissedRow, Pruned, Recorded, Recovered, Retention, Retried,
    RunFilter, RunKey, RunRow, Runs, StoreError, Taken, WaitingRun,
};
use crate::trigger::{RunId, RunState, Trigger};

#[async_trait]
impl Runs for PostgresStore {
    async fn claim(&self, claim: &Claim) -> Result<Claimed, StoreError> {
        let _stirs = self.stirs();
        self.claim_in_company(claim).await
    }

    async fn unclaimed(&self, triggers: &[Trigger]) -> Result<Vec<Trigger>, StoreError> {
        let jobs: Vec<_> = triggers.iter().map(|trigger| trigger.job.as_str()).collect();
        let instants: Vec<_> = triggers.iter().map(|trigger| trigger.scheduled_at).collect();
        let targets: Vec<_> = triggers.iter().map(|trigger| trigger.target.as_str()).collect();
        let origins: Vec<_> = triggers.iter().map(|trigger| trigger.origin.as_str()).collect();
        let call = self.work.call("check for unclaimed triggers").await?;
        let query = self.query(sql::UNCLAIMED).bind(jobs).bind(instants).bind(targets).bind(origins);
        let mut unclaimed = Vec::new();
        for row in self.all(call, query).await? {
            let place = usize::try_from(column::<i64>(&row, "place")?).unwrap_or_default();
            unclaimed.extend(triggers.get(place.wrapping_sub(1)).cloned());
        }
        Ok(unclaimed)
    }

    async fn start(&self, key: &RunKey, started_at: DateTime<Utc>) -> Result<bool, StoreError> {
        let call = self.work.call("mark a run as started").await?;
        let query = self
            .query(sql::START)
            .bind(key.run.as_uuid())
            .bind(key.owner.public().as_str().to_owned())
            .bind(key.token.get())
            .bind(started_at);
        column(&self.one(call, query).await?, "started")
    }

    async fn finish(&self, key: &RunKey, ending: &Ending, followers: &[Follower]) -> Result<Finished, StoreError> {
        let _stirs = self.stirs();
        let row = with_fallback(|text| async move {
            let call = self.work.call("record a run's result").await?;
            let query = self
                .ending_query(sql::FINISH, key, ending, text)
                .bind(*RunId::generate().as_uuid())
                .bind(followers_json(ending, followers, |lock| text.encode(lock)));
            self.one(call, query).await
        })
        .await?;
        let lock = lock_at_end(&row)?;
        let recorded = word(&row, "recorded", |word| match word {
            "yes" => Some(Recorded::Yes),
            "after_loss" => Some(Recorded::AfterLoss),
            "no" => Some(Recorded::No),
            _ => None,
        })?;
        Ok(Finished { recorded, lock, followed: followed(&row)? })
    }

    async fn retry(&self, key: &RunKey, ending: &Ending, next: RunId, pause: Duration) -> Result<Retried, StoreError> {
        let _stirs = self.stirs();
        with_fallback(|text| async move {
            let call = self.work.call("schedule a retry").await?;
            let query = self.ending_query(sql::RETRY, key, ending, text).bind(*next.as_uuid()).bind(millis(pause));
            retried(&self.one(call, query).await?)
        })
        .await
    }

    async fn give_back(&self, key: &RunKey, reason: &str) -> Result<bool, StoreError> {
        let _stirs = self.stirs();
        with_fallback(|text| async move {
            let call = self.work.call("requeue a run").await?;
            let query = self
                .query(sql::GIVE_BACK)
                .bind(key.run.as_uuid())
                .bind(key.owner.reveal())
                .bind(key.owner.public().as_str().to_owned())
                .bind(key.resource.as_str())
                .bind(key.token.get())
                .bind(text.encode(reason));
            column(&self.one(call, query).await?, "given")
        })
        .await
    }

    async fn waiting(&self, host: &HostName) -> Result<Vec<WaitingRun>, StoreError> {
        let call = self.work.call("list waiting runs").await?;
        self.all(call, self.query(sql::WAITING).bind(host.as_str())).await?.iter().map(waiting_run).collect()
    }

    async fn take(&self, run: RunId, by: &Claimant) -> Result<Taken, StoreError> {
        let stirs = self.stirs();
        let call = self.work.call("claim a waiting run").await?;
        let timely = Timeliness::of(by.expected_now, &call);
        let query = self
            .query(sql::TAKE)
            .bind(run.as_uuid())
            .bind(by.host.as_str())
            .bind(by.instance.as_uuid())
            .bind(by.owner.reveal())
            .bind(by.owner.public().as_str().to_owned())
            .bind(by.resource.as_str())
            .bind(by.ttl.as_millis())
            .bind(timely.expected_now)
            .bind(timely.give_up_at);
        let sent = timely.sent;
        let taken = taken(&self.one(call, query).await?, sent)?;
        // Nothing changed. Many hosts may make this call every second while the lock is held.
        if matches!(taken, Taken::Held(_) | Taken::NotNow | Taken::Gone) {
            stirs.never_mind();
        }
        Ok(taken)
    }

    async fn adopt(&self, claim: &Claim, since: DateTime<Utc>) -> Result<Taken, StoreError> {
        let _stirs = self.stirs();
        let call = self.work.call("record an offline run").await?;
        let (by, timely) = (&claim.claimant, Timeliness::of(claim.claimant.expected_now, &call));
        let query = self
            .query(sql::ADOPT)
            .bind(claim.run.as_uuid())
            .bind(claim.trigger.job.as_str())
            .bind(claim.trigger.scheduled_at)
            .bind(claim.trigger.target.as_str())
            .bind(claim.trigger.origin.as_str())
            .bind(claim.kind.as_str())
            .bind(by.host.as_str())
            .bind(by.instance.as_uuid())
            .bind(by.owner.reveal())
            .bind(by.owner.public().as_str().to_owned())
            .bind(by.resource.as_str())
            .bind(by.ttl.as_millis())
            .bind(timely.expected_now)
            .bind(since)
            .bind(millis(claim.start_deadline))
            .bind(i32::try_from(claim.reruns_left).unwrap_or(i32::MAX));
        taken(&self.one(call, query).await?, timely.sent)
    }

    async fn recover(&self, expected_now: Option<Expected>) -> Result<Recovered, StoreError> {
        let _stirs = self.stirs();
        self.recover_what_is_lost(expected_now).await
    }

    async fn missed(&self, filter: &RunFilter) -> Result<Vec<MissedRow>, StoreError> {
        let call = self.work.call("list missed triggers").await?;
        let query = self
            .query(sql::MISSED)
            .bind(filter.job.as_ref().map(JobName::as_str))
            .bind(filter.since)
            .bind(filter.state.map(RunState::as_str))
            .bind(i64::from(filter.limit))
            .bind(filter.before.as_ref().map(RunId::as_uuid));
        self.all(call, query).await?.iter().map(missed_row).collect()
    }

    async fn prune(&self, retention: &Retention) -> Result<Pruned, StoreError> {
        self.prune_one_step(retention).await
    }

    async fn rows_of(&self, runs: &[RunId]) -> Result<Vec<RunRow>, StoreError> {
        let call = self.work.call("read runs").await?;
        let query = self.query(sql::ROWS_OF).bind(runs.iter().map(|run| *run.as_uuid()).collect::<Vec<_>>());
        self.all(call, query).await?.iter().map(run_row).collect()
    }

    async fn newest_of_each(&self, jobs: &[JobName], most: u32) -> Result<Vec<RunRow>, StoreError> {
        let call = self.work.call("list the latest runs").await?;
        let names: Vec<_> = jobs.iter().map(|job| job.as_str().to_owned()).collect();
        let query = self.query(sql::NEWEST_OF_EACH).bind(names).bind(i64::from(most));
        self.all(call, query).await?.iter().map(run_row).collect()
    }

    async fn history(&self, filter: &RunFilter) -> Result<Vec<RunRow>, StoreError> {
        let call = self.work.call("list runs").await?;
        let query = self
            .query_anew(match filter.by() {
                By::Newest => sql::HISTORY,
                By::Since => sql::HISTORY_SINCE,
                By::OfJob => sql::HISTORY_OF_JOB,
                By::EndedOtherwise => sql::HISTORY_ENDED_OTHERWISE,
                By::Open => sql::HISTORY_OPEN,
                By::IdEnd => sql::HISTORY_ENDING,
            })
            .bind(filter.job.as_ref().map(JobName::as_str))
            .bind(filter.state.map(RunState::as_str))
            .bind(filter.since)
            .bind(filter.before.as_ref().map(RunId::as_uuid))
            .bind(i64::from(filter.limit));
        let query = match &filter.id_end {
            Some(end) => query.bind(end.as_str()).bind(end.reversed()),
            None => query,
        };
        self.all(call, query).await?.iter().map(run_row).collect()
    }
}

impl PostgresStore {
    /// Builds a statement whose first parameters are a run's key and result.
    fn ending_query<'q>(&'q self, sql: &'static str, key: &'q RunKey, ending: &Ending, text: Text) -> Statement<'q> {
        self.query(sql)
            .bind(key.run.as_uuid())
            .bind(key.owner.reveal())
            .bind(key.owner.public().as_str().to_owned())
            .bind(key.resource.as_str())
            .bind(key.token.get())
            .bind(ending.state.as_str())
            .bind(ending.exit_code)
            .bind(ending.signal)
            .bind(ending.reason.as_deref().map(|reason| text.encode(reason)))
            .bind(ending.started_at)
            .bind(ending.finished_at)
            .bind(ending.output_tail.as_deref().map(|tail| text.encode(tail)))
            .bind(ending.cpu.map(millis))
            .bind(ending.memory_peak_kib.map(|kib| i64::try_from(kib).unwrap_or(i64::MAX)))
    }
}

/// Milliseconds as the tables have them.
pub(super) fn millis(duration: std::time::Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
