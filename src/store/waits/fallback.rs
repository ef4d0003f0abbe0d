//! [`Waits`] for a store of another crate, which ends the waits of its runs by its own rules.

use std::collections::HashMap;
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::{Applied, Blocked, Decided, InProgress, Scope, Waits};
use crate::clock::Expected;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::store::{Cancel, Recovered, RunFilter, RunRow, SharedStore, StoreError, WaitingRun, rows};
use crate::trigger::waiting::{PauseSpan, WaitFacts};
use crate::trigger::{OWED_WAIT, RunId, RunState, Trigger};

#[async_trait]
#[expect(private_interfaces, reason = "see the trait")]
impl Waits for SharedStore {
    async fn list(&self, scope: Scope<'_>) -> Result<Vec<WaitFacts>, StoreError> {
        let (Scope::Heads { host, .. } | Scope::Host(host)) = scope else { return Ok(Vec::new()) };
        Ok(self.waiting(host).await?.into_iter().map(|run| facts(run, Utc::now())).collect())
    }

    async fn waiting_ids(&self, host: &HostName) -> Result<Vec<(RunId, bool)>, StoreError> {
        Ok(self.waiting(host).await?.into_iter().map(|waiting| (waiting.run, false)).collect())
    }

    async fn pauses(&self, _: &[&str], _: DateTime<Utc>) -> Result<HashMap<String, Vec<PauseSpan>>, StoreError> {
        Ok(HashMap::new())
    }

    async fn blocked(&self, _: &WaitFacts, _: Option<&HostName>) -> Result<Option<Blocked>, StoreError> {
        Ok(None)
    }

    async fn apply(&self, _: &[Decided<'_>]) -> Result<Applied, StoreError> {
        Ok(Applied::default())
    }

    async fn cancel_waiting(&self, _: &JobName, _: &Cancel) -> Result<Vec<RunId>, StoreError> {
        Ok(Vec::new())
    }

    /// Such a store lists one state at a time, so a run that changes its state meanwhile can be missing or repeated.
    async fn open_runs(&self, job: Option<&JobName>, limit: u32) -> Result<Vec<RunRow>, StoreError> {
        let mut open = Vec::new();
        for state in [RunState::Running, RunState::Claimed, RunState::Waiting] {
            let filter =
                RunFilter { job: job.cloned(), state: Some(state), since: None, before: None, id_end: None, limit };
            open.append(&mut self.history(&filter).await?);
        }
        Ok(open)
    }

    async fn in_progress(&self, jobs: &[&str]) -> Result<Vec<InProgress>, StoreError> {
        let mut active = Vec::new();
        for (job, state) in jobs.iter().flat_map(|job| [(job, RunState::Claimed), (job, RunState::Running)]) {
            let job = JobName::new(*job).map_err(rows::malformed)?;
            let filter = RunFilter {
                job: Some(job.clone()),
                state: Some(state),
                since: None,
                before: None,
                id_end: None,
                limit: 1_000,
            };
            active.extend(self.history(&filter).await?.into_iter().map(
                |RunRow { scheduled_at, target, origin, .. }| InProgress {
                    trigger: Trigger { job: job.clone(), scheduled_at, target, origin },
                    is_waiting: false,
                    not_before: None,
                },
            ));
        }
        Ok(active)
    }

    async fn has_run_under_other_target(&self, _: &Trigger, _: &HostName) -> Result<bool, StoreError> {
        Ok(false)
    }

    async fn restart_future(&self) -> Result<(), StoreError> {
        Ok(())
    }

    async fn recover_lost(&self, expected_now: Option<Expected>) -> Result<Recovered, StoreError> {
        self.recover(expected_now).await
    }
}

fn facts(waiting: WaitingRun, now: DateTime<Utc>) -> WaitFacts {
    let WaitingRun { run, trigger, attempt, kind, since, wait_until, retries, particulars } = waiting;
    WaitFacts {
        now,
        run,
        attempt,
        kind,
        retries,
        particulars,
        resource: trigger.job.own_lock(),
        created_at: since,
        due_at: since,
        chain_began_at: trigger.scheduled_at,
        stands_for: trigger.scheduled_at,
        trigger,
        not_before: None,
        wait_until,
        start_deadline: Duration::ZERO,
        lock_wait: None,
        owed_wait: OWED_WAIT,
        is_owed: false,
        is_held: false,
        is_behind: false,
        is_queued: false,
        on_time_runs_ahead: None,
        is_backlog_full: false,
        required_host: None,
        declined_by: Vec::new(),
        queues: Vec::new(),
        overrides_pause: false,
        pauses: Vec::new(),
    }
}
