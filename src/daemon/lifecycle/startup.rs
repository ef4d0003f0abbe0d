//! Connects to the database, migrates it, registers the jobs and sends the first heartbeat.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::components::Components;
use super::handover::SchedulingState;
use super::shutdown::{EXTENSION, EXTENSION_INTERVAL};
use crate::clock::{Backoff, BootInstant, DatabaseClock};
use crate::daemon::jobs::{DatedJobs, JobSet, Occasion};
use crate::daemon::maintenance::OfflineRecorder;
use crate::daemon::membership::HeartbeatReply;
use crate::daemon::monitoring::SystemdNotifier;
use crate::events;
use crate::job::JobName;
use crate::run::RESULT_GRACE;
use crate::store::{SchemaError, StoreError};

/// Jobs that may run offline start after this long, even if no call has failed yet.
const OFFLINE_AFTER: Duration = Duration::from_secs(10);

pub(super) struct Connected {
    heartbeat: HeartbeatReply,
    /// The triggers of new jobs count as missed from this time on.
    registered_at: BootInstant,
    early_reloads: Vec<EarlyReload>,
}

/// A reload that changed the jobs during the wait for the database, whose clock was not known yet.
#[derive(Clone)]
struct EarlyReload {
    jobs: Arc<JobSet>,
    at: BootInstant,
}

impl EarlyReload {
    /// Call it after connecting, when the cluster's time zone rules are known too.
    fn dated(mut self, clock: &DatabaseClock) -> DatedJobs {
        JobSet::follow_cluster_rules(&mut self.jobs);
        (self.jobs, clock.now() - BootInstant::now().since(self.at))
    }
}

/// What the long-running tasks start from.
pub(super) struct Start {
    pub schedule_from: DateTime<Utc>,
    pub heartbeat: HeartbeatReply,
}

/// Retries until the daemon is connected or meets a permanent error. Meanwhile it runs the jobs that may run offline.
pub(super) async fn connect(
    parts: &Components,
    reloads: &mut mpsc::Receiver<Arc<JobSet>>,
) -> Result<Connected, StoreError> {
    // That wait is no outage: the database may have a pause or a drain, and an older daemon may run this host's jobs.
    let awaits_older_daemons = AtomicBool::new(false);
    let run_offline = async {
        timeout(OFFLINE_AFTER, parts.db.health.until_unreachable()).await.ok();
        let dispatch = |due| {
            if !awaits_older_daemons.load(Ordering::Relaxed) {
                parts.dispatcher.dispatch_offline(due);
            }
        };
        parts.scheduler.run_offline(dispatch).await
    };
    // Startup does not finish while the database is missing commits.
    let alert_during_halt = async {
        parts.db.restore.until_behind_is(true).await;
        parts.send_alerts().await
    };
    tokio::select! {
        connected = connect_with_retries(parts, reloads, &awaits_older_daemons) => connected,
        never = alert_during_halt => match never {},
        never = run_offline => match never {},
        never = parts.db.health.log_reminders() => match never {},
    }
}

async fn connect_with_retries(
    parts: &Components,
    reloads: &mut mpsc::Receiver<Arc<JobSet>>,
    awaits_older_daemons: &AtomicBool,
) -> Result<Connected, StoreError> {
    let (status, systemd) = (&parts.status, &parts.status.systemd);
    parts.runner.offline_runs.load_run_files().await;
    let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
    let (mut registered_at, mut early_reloads) = (None, Vec::new());
    loop {
        systemd.feed_watchdog();
        match try_connect(parts, &mut registered_at, &early_reloads, awaits_older_daemons).await {
            Ok(Some(connected)) => {
                status.report_running();
                systemd.ready();
                return Ok(connected);
            }
            Ok(None) => status.report_behind(),
            Err(error) if error.is_transient() => {
                parts.db.health.record_missed_heartbeat(&error);
                systemd.status(&format!("Waiting for the database: {error}"));
            }
            Err(error) => return Err(error),
        }
        // An outage must neither block `systemctl start` and the boot nor use up systemd's start limit.
        systemd.ready();
        let retry_at = Instant::now() + backoff.next_jittered();
        // New jobs apply at once, which matters to those that run offline.
        while let Ok(Some(jobs)) = timeout_at(retry_at, reloads.recv()).await {
            if parts.registrar.reload_before_start(jobs) {
                let at = BootInstant::now();
                early_reloads.push(EarlyReload { jobs: parts.jobs.current(), at });
                registered_at = Some(at);
            }
            systemd.ready();
        }
        sleep_until(retry_at).await;
    }
}

/// Returns `None` if the database is missing commits. Jobs are not registered then, because that moves their watermarks.
/// `registered_at` keeps the time at which the first attempt got that far, or that of the latest reload.
async fn try_connect(
    parts: &Components,
    registered_at: &mut Option<BootInstant>,
    early_reloads: &[EarlyReload],
    awaits_older_daemons: &AtomicBool,
) -> Result<Option<Connected>, StoreError> {
    let Components { ctx, db, registrar, .. } = parts;
    let checked = db.store.check_schema().await;
    if let Err(StoreError::Schema(SchemaError::OlderDaemons { .. })) = checked {
        awaits_older_daemons.store(true, Ordering::Relaxed);
    }
    match checked {
        Err(error) if ctx.options.migrate => migrate(parts, error).await?,
        checked => checked?,
    }
    awaits_older_daemons.store(false, Ordering::Relaxed);
    db.store.name_cluster().await?;
    let token_floor = db.restore.highest_token();
    db.restore.check_counter(&db.store.counter().await?, token_floor, registrar.register_after_restore()).await?;
    let registered_at = *registered_at.get_or_insert_with(BootInstant::now);
    if !db.restore.is_behind() {
        let jobs = parts.jobs.current();
        registrar.register(&jobs, Occasion::Start, registered_at).await?;
        if !early_reloads.is_empty() {
            // The reload may have added a job during a maintenance window that has ended since.
            let names = Vec::from_iter(jobs.enabled_names().map(JobName::as_str));
            db.store.join_ended_windows(&names).await?;
        }
    }
    parts.request_poller().apply_drains(db.store.drains().await?);
    let heartbeat = parts.heartbeat.beat().await?;
    if parts.runner.offline_runs.has_saved_results() && db.restore.may_claim() {
        // The first claims and catch-up must find them recorded.
        OfflineRecorder { db, jobs: &parts.jobs, runner: &parts.runner }.flush(Instant::now() + RESULT_GRACE).await;
    }
    Ok((!db.restore.is_behind()).then_some(Connected {
        heartbeat,
        registered_at,
        early_reloads: early_reloads.to_vec(),
    }))
}

/// Migrates if that can cure `error`, from the check of the schema. The migration first watches any daemons of an earlier
/// release, which is reported like an outage.
async fn migrate(Components { db, status, .. }: &Components, error: StoreError) -> Result<(), StoreError> {
    let progress = match error {
        StoreError::Schema(SchemaError::OlderDaemons { .. }) => {
            db.health.record_missed_heartbeat(&error);
            let progress = format!("Waiting for the database: {error}");
            status.systemd.status(&progress);
            status.systemd.ready();
            progress
        }
        StoreError::Schema(_) | StoreError::Busy { .. } | StoreError::Refused { .. } => {
            "Migrating the database schema".to_owned()
        }
        error => return Err(error),
    };
    tokio::select! {
        migrated = db.store.migrate() => migrated.map(drop),
        never = report_migration(&status.systemd, &progress) => never,
    }
}

/// Keeps systemd from interrupting a migration, which would have to start again. The migration has its own timeout.
async fn report_migration(systemd: &SystemdNotifier, progress: &str) -> ! {
    loop {
        sleep(EXTENSION_INTERVAL).await;
        systemd.status(progress);
        systemd.extend_timeout(EXTENSION);
        systemd.feed_watchdog();
    }
}

/// Dispatches the triggers that became due during startup, or that the previous version deferred.
pub(super) fn begin_scheduling(
    parts: &Components,
    connected: Connected,
    inherited: Option<(SchedulingState, usize)>,
) -> Start {
    let Connected { heartbeat, registered_at, early_reloads } = connected;
    let reloads = Vec::from_iter(early_reloads.into_iter().map(|reload| reload.dated(&parts.ctx.clock)));
    if let Some((state, runs)) = inherited {
        // The previous version's triggers may still be unclaimed, just as another daemon's.
        return Start {
            schedule_from: state.resume(parts, runs, &reloads),
            heartbeat: HeartbeatReply { is_only_daemon: false, ..heartbeat },
        };
    }
    let jobs = parts.jobs.current();
    events::daemon_started(env!("CARGO_PKG_VERSION"), jobs.len(), &parts.ctx.options.database, &jobs.digest);
    let (due, schedule_from) = parts.scheduler.due_during_startup(registered_at);
    parts.dispatcher.dispatch(due);
    parts.jobs.start_history(schedule_from, &reloads);
    parts.ctx.wakeups.catch_up.request_for_startup(jobs.enabled_names());
    Start { schedule_from, heartbeat }
}
