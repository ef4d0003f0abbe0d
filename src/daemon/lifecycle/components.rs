//! Creates the long-lived components and connects them to each other.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use crate::clock::LoopWatchdog;
use crate::daemon::alerts::{AlertTasks, OutboxWorker};
use crate::daemon::cluster_log::ClusterLog;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::dispatch::{
    Admission, BlockedRuns, ClaimMutexes, Claimer, Dispatcher, HostChoice, ManualTriggers, PendingResults, RunExecutor,
    WaitingRuns,
};
use crate::daemon::jobs::{ConfigValidity, JobRegistry, JobSet, Registrar, ZoneRules};
use crate::daemon::maintenance::OwedCleanups;
use crate::daemon::membership::{Heartbeat, Membership};
use crate::daemon::monitoring::{StatusReporter, SystemdNotifier, Watchdogs};
use crate::daemon::requests::RequestPoller;
use crate::daemon::scheduler::Scheduler;
use crate::daemon::slots::RunSlots;
use crate::events;
use crate::lease::RenewerHandle;
use crate::run::{HostLocks, Notifier, OfflineRuns, Runner};
use crate::shim::Spawner;
use crate::store::Store;

/// Only `lifecycle` sees this struct. Each component holds just the handles that it is given below.
pub(super) struct Components {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub registrar: Registrar,
    pub membership: Arc<Membership>,
    pub heartbeat: Heartbeat,
    pub slots: Arc<RunSlots>,
    pub scheduler: Arc<Scheduler>,
    pub dispatcher: Arc<Dispatcher>,
    pub manual: Arc<ManualTriggers>,
    pub waiting: Arc<WaitingRuns>,
    pub claimer: Arc<Claimer>,
    pub executor: Arc<RunExecutor>,
    pub runner: Arc<Runner>,
    alerts: Arc<AlertTasks>,
    pub outbox: OutboxWorker,
    pub cluster_log: ClusterLog,
    pub cleanups: OwedCleanups,
    pub status: Arc<StatusReporter>,
}

/// Builds a struct from clones of the local variables that have its fields' names.
macro_rules! wire {
    ($component:ident { $($handle:ident),+ }) => { $component { $($handle: $handle.clone()),+ } };
}

impl Components {
    pub(super) fn new(
        ctx: Context,
        store: Store,
        jobs: Arc<JobSet>,
        spawner: Spawner,
        renewer: RenewerHandle,
        blocked: BlockedRuns,
    ) -> Self {
        events::set_identity(&ctx.host.name, ctx.instance);
        events::set_metric_jobs(jobs.names());
        // These two loops start after the database has answered and is migrated, which can take any time.
        let (scheduler, heartbeat) = (LoopWatchdog::suspended(), LoopWatchdog::suspended());
        let watchdogs = Watchdogs { scheduler, heartbeat, renewer: renewer.watchdog().clone() };
        let runner = Arc::new(new_runner(&ctx, &store, spawner, renewer));
        runner.outputs.recordings.configure(jobs.settings.output);

        let ctx = Arc::new(ctx);
        let db = Arc::new(Database::new(ctx.clone(), store.clone()));
        let jobs = Arc::new(JobRegistry::new(ctx.clone(), jobs));
        let zones = Arc::new(ZoneRules::new(ctx.clone(), db.clone(), jobs.clone()));
        let registrar = wire!(Registrar { ctx, db, jobs, zones });
        let membership = Arc::new(Membership::new(ctx.clone()));
        let slots = Arc::new(RunSlots::new(ctx.options.max_running_jobs));
        let heartbeat = Heartbeat::new(registrar.clone(), membership.clone(), slots.clone());
        let scheduler = Arc::new(Scheduler::new(ctx.clone(), jobs.watch()));

        let runs = Arc::new(store.clone());
        let mutexes = Arc::<ClaimMutexes>::default();
        let blocked = Arc::new(blocked);
        let (notifier, waiting_runs) = (&runner.notices, Arc::<AtomicUsize>::default());
        let admission =
            Admission::new(ctx.clone(), db.health.clone(), db.clone(), slots.clone(), runner.exhaustion.clone());
        let admission = Arc::new(admission);
        let resumed_at = Arc::<parking_lot::Mutex<_>>::default();
        let results = Arc::new(PendingResults::new(ctx.clone(), db.clone(), runs.clone(), slots.clone()));
        let claimer = Arc::new(wire!(Claimer { ctx, db, runs, jobs, zones, mutexes, blocked, results, resumed_at }));
        let choice = Arc::new(HostChoice::new(ctx.clone(), db.clone(), membership.clone(), slots.clone()));
        let executor = Arc::new(wire!(RunExecutor { ctx, db, jobs, slots, runner, choice, waiting_runs }));
        let alerts = Arc::new(wire!(AlertTasks { ctx, db, jobs, membership, notifier }));
        let cleanups = wire!(OwedCleanups { ctx, db, jobs, membership, runner, alerts });
        let manual = Arc::new(wire!(ManualTriggers {
            ctx,
            db,
            jobs,
            membership,
            admission,
            claimer,
            executor,
            notifier,
            choice
        }));
        let waiting = wire!(WaitingRuns {
            ctx,
            db,
            jobs,
            membership,
            slots,
            admission,
            blocked,
            executor,
            waiting_runs,
            choice,
            results
        });
        let dispatcher = Dispatcher::new(
            ctx.clone(),
            db.clone(),
            membership.clone(),
            choice,
            admission,
            claimer.clone(),
            executor.clone(),
        );

        let cluster_log = ClusterLog::new(ctx.clone(), db.clone(), jobs.clone(), membership.clone());
        let outbox = OutboxWorker::new(alerts.clone());

        let (config_validity, systemd) = (ConfigValidity::valid(), Arc::new(SystemdNotifier::from_environment()));
        let status = wire!(StatusReporter {
            ctx,
            db,
            jobs,
            membership,
            scheduler,
            slots,
            waiting_runs,
            config_validity,
            watchdogs,
            systemd
        });
        let (dispatcher, waiting, status) = (Arc::new(dispatcher), Arc::new(waiting), Arc::new(status));
        Self {
            ctx,
            db,
            jobs,
            registrar,
            membership,
            heartbeat,
            slots,
            scheduler,
            dispatcher,
            manual,
            waiting,
            claimer,
            executor,
            runner,
            alerts,
            outbox,
            cluster_log,
            cleanups,
            status,
        }
    }

    /// Queues and delivers the alerts that go through the database, until dropped. Cancel safe.
    pub(super) async fn send_alerts(&self) -> ! {
        tokio::join!(self.alerts.watch(&self.slots), self.outbox.run());
        std::future::pending().await
    }

    pub(super) fn request_poller(&self) -> RequestPoller<'_> {
        let Self { ctx, db, jobs, membership, slots, runner, .. } = self;
        RequestPoller { ctx, db, jobs, membership, slots, cancellations: &runner.stops }
    }
}

fn new_runner(ctx: &Context, store: &Store, spawner: Spawner, renewer: RenewerHandle) -> Runner {
    let (spawner, state_dir) = (Arc::new(spawner), ctx.options.state_dir.as_deref());
    Runner {
        host: ctx.host.name.clone(),
        instance: ctx.instance,
        store: store.clone(),
        renewer,
        notices: Notifier::new(store.clone(), spawner.clone()),
        spawner,
        exhaustion: Default::default(),
        stops: Default::default(),
        outputs: Default::default(),
        clock: ctx.clock.clone(),
        stop: ctx.watch_stop_level(),
        handover: ctx.handover.clone(),
        host_locks: HostLocks::new(state_dir),
        offline_runs: OfflineRuns::new(state_dir),
    }
}
