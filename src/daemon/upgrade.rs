//! How a daemon makes way for its next version, and goes on as if nothing had been if that can't be.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::handover::Departure;
use super::{Shared, waiting};
use crate::clock::BootInstant;
use crate::clock::counted;
use crate::job::ProcessSetup;
use crate::run::{Carried, Phase, to_the_end};
use crate::shim::{Called, Program, SpawnRequest, Successor};

/// How long the next version may take to look whether it can take over, a migration included.
const CHECK_WITHIN: Duration = Duration::from_secs(90);
const CHECK_GRACE: Duration = Duration::from_secs(5);

/// How long what is between two states may take to come to a calm place, and how long letting go of it may.
const QUIET_WITHIN: Duration = Duration::from_secs(10);
const REST_WITHIN: Duration = Duration::from_secs(3);

/// How long monitoring services are waited for: one that hangs keeps nobody from an upgrade.
const PINGS_WITHIN: Duration = Duration::from_secs(5);

/// The pause between two looks whether all is calm.
const LOOK_AGAIN: Duration = Duration::from_millis(5);

impl Shared {
    /// Looks whether the next version can take over, and comes to rest for it. If it does not come to that, the reason;
    /// [`Self::go_on`] has to follow then, and when this is dropped.
    pub(super) async fn upgrade(&self) -> Result<Departure, String> {
        let since = BootInstant::now();
        let successor = Successor::on_disk().map_err(|error| format!("cannot open the new binary: {error}"))?;
        self.check(&successor).await?;
        self.come_to_rest().await?;
        if !successor.is_unchanged() {
            return Err(format!("{} has changed since it was checked; try again", successor.path().display()));
        }
        let spawner = self
            .leave_spawner()
            .map_err(|error| format!("cannot duplicate file descriptors for the handover: {error}"))?;
        Ok(self.depart(successor, since, spawner))
    }

    /// Lets it look itself, as a process of its own.
    async fn check(&self, successor: &Successor) -> Result<(), String> {
        let path = successor.path().as_os_str().to_owned();
        let arguments = self.options.check_handover.iter().cloned();
        let called = Called::with_own_environment([path].into_iter().chain(arguments));
        let request = SpawnRequest {
            program: Program::AsCalled(Box::new(called)),
            base_env: Vec::new(),
            env: Vec::new(),
            directory: std::env::current_dir().ok(),
            setup: ProcessSetup::default(),
            deadline: BootInstant::now() + CHECK_WITHIN,
            kill_grace: CHECK_GRACE,
            start_within: CHECK_WITHIN - CHECK_GRACE,
        };
        let refused = |why: String| format!("{} failed the handover check: {why}", successor.path().display());
        let child = self.runner.spawner.spawn(&request, request.deadline.reached()).await;
        let child = child.map_err(|error| refused(error.to_string()))?;
        to_the_end(child, CHECK_WITHIN).await.map_err(refused)
    }

    /// Waits until nothing is between two states, then lets go of all runs.
    async fn come_to_rest(&self) -> Result<(), String> {
        let handover = &self.runner.handover;
        handover.tell(Phase::Quiet);
        self.wait_until_none(QUIET_WITHIN, || self.tasks.len().saturating_sub(handover.places().calm)).await?;
        // Kept in memory only.
        self.note_outages().await.map_err(|error| format!("cannot record a database outage: {error}"))?;
        handover.tell(Phase::Rest);
        self.wait_until_none(REST_WITHIN, || self.tasks.len().saturating_sub(handover.places().resting)).await?;
        handover.tell(Phase::LetGo);
        self.wait_until_none(REST_WITHIN, || self.tasks.len()).await
    }

    /// Waits until no task of those that `moving` counts and no round of a loop is left, and nobody is being told how jobs
    /// fare.
    async fn wait_until_none(&self, within: Duration, moving: impl Fn() -> usize) -> Result<(), String> {
        let (began, notices) = (Instant::now(), &self.runner.notices);
        loop {
            let tells = notices.is_telling() || notices.is_pinging() && began.elapsed() < PINGS_WITHIN.min(within / 2);
            if moving() == 0 && self.runner.handover.places().rounds == 0 && !tells {
                return Ok(());
            }
            if began.elapsed() >= within {
                return Err(self.what_moves(moving(), within));
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }

    fn what_moves(&self, tasks: usize, within: Duration) -> String {
        let what = if !self.health.is_reachable() {
            "the database is unreachable".to_owned()
        } else if tasks > 0 {
            format!("{} still starting, stopping or being recorded", counted(tasks, "run"))
        } else if self.runner.notices.is_telling() {
            "an `on_failure` or `on_recovery` command is running".to_owned()
        } else {
            "a database query is still running".to_owned()
        };
        format!(
            "the daemon did not reach a safe point for the handover within {} ({what}); try again",
            crate::clock::human(within)
        )
    }

    /// Goes on after an upgrade that was not, from whatever place it had come to.
    pub(super) fn go_on(self: &Arc<Self>) {
        let (runs, pauses) = self.runner.handover.withdraw();
        runs.into_iter().for_each(|run| self.resume(run));
        for _ in 0..pauses {
            self.tasks.spawn(waiting::take_on(self.clone()));
        }
        let put_by = self.put_by.take();
        if !put_by.is_empty() {
            super::attend::attend(self, put_by);
        }
    }

    /// Supervises a run again, in a task of its own.
    pub(super) fn resume(self: &Arc<Self>, run: Carried) {
        // A smaller bound than there are runs lets no other start, but stops none.
        let permit = self.room.clone().try_acquire_owned().ok();
        let shared = self.clone();
        self.tasks.spawn(async move { shared.see_out(run, permit).await });
    }
}
