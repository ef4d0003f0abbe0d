//! How a daemon begins, and begins anew with another schedule.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::sync::mpsc::{Receiver, unbounded_channel};

use super::attend::attend;
use super::beat::{self, Heard};
use super::queue::{PASSED_OVER, Queue};
use super::{Plan, Shared};
use crate::clock::BootInstant;
use crate::events;
use crate::store::StoreError;

/// The longest pause between attempts to reach a database.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// The pause before another look whether the history has its indexes.
const INDEX_AGAIN: Duration = Duration::from_secs(600);

/// What a daemon has begun with.
pub(super) struct Begun {
    pub(super) heard: Heard,
    /// From when on what is due counts as missed if nobody runs it.
    pub(super) known_at: BootInstant,
}

/// A reload that is in effect on this host but not yet registered in the database.
struct Reload {
    plan: Arc<Plan>,
    before: Arc<Plan>,
    applied_at: BootInstant,
}

impl Shared {
    /// Reaches the database, brings the tables to this version, and makes this daemon and its jobs
    /// known. Tries until it can.
    pub(super) async fn begin(&self, said: &mut beat::Said) -> Result<Begun, StoreError> {
        self.runner.alone.take_on().await;
        let mut pause = Duration::from_millis(100);
        let mut known_at = None;
        let begun = loop {
            self.ticking.promise(Duration::from_secs(1));
            self.manager.feed();
            match self.try_to_begin(said, &mut known_at).await {
                Ok(Some(begun)) => break begun,
                Ok(None) => self.report_behind(),
                Err(error) if error.is_transient() => {
                    self.health.failed(&error);
                    self.report_waiting(&error);
                }
                Err(error) => return Err(error),
            }
            tokio::time::sleep(pause.mul_f64(0.5 + fastrand::f64() / 2.0)).await;
            pause = (pause * 2).min(LONGEST_PAUSE);
        };
        self.report_begun();
        Ok(begun)
    }

    /// `None`: the tables are older than what was seen of them. Not even its jobs are made known then, for that moves
    /// what they are accounted for. `known_at`: when an earlier try came so far.
    async fn try_to_begin(
        &self,
        said: &mut beat::Said,
        known_at: &mut Option<BootInstant>,
    ) -> Result<Option<Begun>, StoreError> {
        if self.options.migrate {
            tokio::select! {
                migrated = self.store.migrate() => migrated.map(drop)?,
                never = self.report_migration() => match never {},
            }
        }
        self.store.check_schema().await?;
        self.store.name_cluster().await?;
        let before = self.tokens.highest();
        self.judge_counter(&self.store.counter().await?, before).await?;
        let known_at = *known_at.get_or_insert_with(BootInstant::now);
        if !self.tokens.is_behind() {
            let plan = self.plan();
            self.register(&plan, &plan, known_at).await?;
        }
        self.look_at_drains().await?;
        let heard = beat::beat(self, said).await?;
        Ok((!self.tokens.is_behind()).then_some(Begun { heard, known_at }))
    }

    /// Attends what became due while this daemon began, and gives from when on triggers are to be handed out: now, or since
    /// it last did so alone.
    pub(super) fn attend_begun(self: &Arc<Self>, known_at: BootInstant) -> DateTime<Utc> {
        let (now, alone) = (self.clock.now(), *self.handed_out.borrow());
        // By the clock of this host alone it may lie ahead.
        let has_ticked = (now - alone).abs() <= PASSED_OVER;
        let from = if has_ticked { alone } else { now };
        let jobs = self.plan().jobs_on(&self.site).into_iter().filter(|job| !(has_ticked && job.runs_alone()));
        attend(self, Queue::fill(jobs, now - BootInstant::now().since(known_at)).take_due(from).due);
        from
    }

    /// Makes the jobs of a plan known in place of those of the one before; new ones are accounted for from `since` on.
    pub(super) async fn register(&self, plan: &Plan, before: &Plan, since: BootInstant) -> Result<(), StoreError> {
        self.agree_on_zone_rules().await?;
        let known_for = BootInstant::now().since(since);
        self.store.register(self.instance, &plan.seen(&self.site, before), known_for).await?;
        self.store.watch(&plan.watched(&self.site)).await
    }

    /// Has the history indexed. Nothing waits for that: of a large one it takes minutes, after an upgrade.
    ///
    /// # Cancel safety
    /// Safe: the next daemon looks again.
    pub(super) async fn index_history(&self) {
        if !self.options.migrate {
            return;
        }
        loop {
            match self.store.index_history().await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::debug!("Cannot index the run history and will retry: {error}"),
            }
            tokio::time::sleep(INDEX_AGAIN.mul_f64(0.5 + fastrand::f64() / 2.0)).await;
        }
    }

    /// Applies reloads until it is dropped. Each takes effect at once, even if the database is unreachable and earlier
    /// ones are still waiting to be registered there.
    pub(super) async fn reload_on(&self, plans: &mut Receiver<Arc<Plan>>) {
        let (applied, mut unregistered) = unbounded_channel();
        let apply = async {
            while let Some(plan) = plans.recv().await {
                // An upgrade waits for this guard, so it cannot start before the reload is registered.
                let round = self.runner.handover.round().await;
                // The receiver lives as long as this future.
                applied.send((self.apply_reload(plan), round)).ok();
            }
        };
        let register = async {
            while let Some((reload, _round)) = unregistered.recv().await {
                self.register_reload(reload).await;
            }
        };
        tokio::join!(apply, register);
    }

    fn apply_reload(&self, mut plan: Arc<Plan>) -> Reload {
        Plan::follow_shared_rules(&mut plan);
        events::count_jobs(plan.names());
        events::daemon_reloaded(plan.len(), &plan.digest);
        let before = self.plan.send_replace(plan.clone());
        self.manager.ready();
        let applied_at = BootInstant::now();
        self.in_force().replace(&before, &plan, self.clock.now());
        Reload { plan, before, applied_at }
    }

    /// Retries until the database has the new jobs.
    async fn register_reload(&self, Reload { plan, before, applied_at }: Reload) {
        self.wait_until_not_behind().await;
        let mut pause = Duration::from_millis(100);
        while let Err(error) = self.register(&plan, &before, applied_at).await {
            self.health.failed(&error);
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
        self.registered.send_replace(plan.clone());
        // Catch-up accounts for triggers that were about to be claimed when their job was edited.
        self.unsettled.add(plan.edited(&before));
    }
}
