//! The host heartbeat: announces this daemon, reads the live hosts, samples the database clock and checks the token counter.
//!
//! It does not renew locks; [`crate::lease`] does that.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures_util::FutureExt;
use tokio::sync::{Mutex, SetOnce};
use tokio::time::sleep;

use super::peers::Membership;
use super::warnings::FleetWarnings;
use crate::clock::{BootInstant, LoopWatchdog, Trust};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{JobRegistry, Registrar};
use crate::daemon::slots::RunSlots;
use crate::fleet::HostRow;
use crate::store::{HostHeartbeat, SchemaError, StoreError};
use crate::{events, telemetry};

/// How long a heartbeat may take: two calls of at most five seconds.
const MAX_DURATION: Duration = Duration::from_secs(10);

/// How often to check whether reloaded jobs have been registered.
const REGISTRATION_POLL: Duration = Duration::from_millis(50);

const MIN_DISCOVERY_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Heartbeat {
    ctx: Arc<Context>,
    db: Arc<Database>,
    jobs: Arc<JobRegistry>,
    registrar: Registrar,
    membership: Arc<Membership>,
    slots: Arc<RunSlots>,
    /// Locked during each heartbeat.
    warnings: Mutex<FleetWarnings>,
    /// When this daemon's row in `hosts` was created, as of the last heartbeat.
    row_created_at: parking_lot::Mutex<Option<DateTime<Utc>>>,
    schema_error: SetOnce<SchemaError>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct HeartbeatReply {
    pub database_time: DateTime<Utc>,
    /// Whether no other daemon is alive. One that is shutting down counts, because its claims may be in flight.
    pub is_only_daemon: bool,
}

impl Heartbeat {
    pub(crate) fn new(registrar: Registrar, membership: Arc<Membership>, slots: Arc<RunSlots>) -> Self {
        let Registrar { ctx, db, jobs, .. } = registrar.clone();
        Self {
            ctx,
            db,
            jobs,
            registrar,
            membership,
            slots,
            warnings: Mutex::default(),
            row_created_at: None.into(),
            schema_error: SetOnce::new(),
        }
    }

    /// Sends heartbeats until dropped. Cancel safe.
    pub(crate) async fn run(&self, watchdog: &LoopWatchdog) {
        let (interval, mut dropped_lines) = (self.ctx.options.heartbeat, 0);
        let mut follows_reload = false;
        loop {
            watchdog.expect_within(MAX_DURATION);
            let digest = self.jobs.registered_digest();
            let was_stopping = self.ctx.is_stopping();
            // Just after a reload, the other hosts are probably about to reload too, so a difference means nothing.
            let reply = self.send(!follows_reload).await;
            let reply = reply.inspect_err(|error| self.db.health.record_missed_heartbeat(error));
            if let Err(StoreError::Schema(error)) = &reply {
                self.schema_error.set(error.clone()).ok();
            }
            let is_normal = reply.is_ok() && !self.db.restore.is_behind();
            // Notice soon when the database is reachable again or has been repaired.
            let soon = (interval / 4).min(Duration::from_secs(2));
            let delay = if is_normal { interval } else { soon };
            events::log_repeated_failures();
            let dropped = telemetry::dropped_lines();
            if dropped > std::mem::replace(&mut dropped_lines, dropped) {
                events::log_dropped(dropped);
            }
            watchdog.expect_within(delay);
            // `status` compares the digest in the database with the files, so a reload is announced at once.
            follows_reload = tokio::select! {
                () = self.until_reload_is_registered(&digest, soon) => true,
                () = sleep(delay) => false,
                () = self.until_waiting_to_stop(), if !was_stopping => false,
                // Only a heartbeat ends that state.
                () = self.db.health.until_writes_are_refused().then(|()| sleep(soon)) => false,
            };
        }
    }

    /// Reads the live hosts between heartbeats, when a claim has met an unknown one. A daemon that does not know the others
    /// ranks itself first for their triggers, so a fleet that starts together would claim each one many times. Cancel
    /// safe.
    pub(crate) async fn discover_peers(&self) {
        loop {
            self.membership.until_stranger_is_seen().await;
            self.membership.refresh(&self.db).await;
            sleep(MIN_DISCOVERY_INTERVAL).await;
        }
    }

    /// Never completes if the daemon has no run to wait for. Cancel safe.
    async fn until_waiting_to_stop(&self) {
        self.ctx.stopping().await;
        if self.slots.in_use() == 0 {
            std::future::pending::<()>().await;
        }
    }

    /// Excuses the jobs that wait for this daemon's shutdown, unless its successor is already running.
    async fn excuse_shutdown(&self, beat: &HostHeartbeat, live: &[HostRow]) -> Result<(), StoreError> {
        let is_successor = |row: &HostRow| row.name == beat.name && row.instance > beat.instance;
        if !beat.draining || self.db.restore.is_behind() || live.iter().any(is_successor) {
            return Ok(());
        }
        self.db.store.expect_shutdown(&beat.name, beat.stale_after).await
    }

    /// Waits for a reload that replaces `digest`, and then at most `limit` for its registration. If that takes longer, a
    /// heartbeat shows whether the database is stalled, which decides whether the reload's jobs run offline.
    async fn until_reload_is_registered(&self, digest: &str, limit: Duration) {
        // The sender lives as long as `self`.
        self.jobs.watch().wait_for(|jobs| jobs.digest != digest).await.ok();
        let deadline = BootInstant::now() + limit;
        while self.jobs.registered_digest() == digest && !deadline.has_passed() {
            sleep(REGISTRATION_POLL).await;
        }
    }

    /// Waits until a heartbeat finds a schema that this release cannot use. Cancel safe.
    pub(crate) async fn until_schema_is_too_new(&self) -> StoreError {
        self.schema_error.wait().await.clone().into()
    }

    /// Waits until no heartbeat is in progress. Shutdown does so, or a late one could mark a stopped host as alive.
    pub(crate) async fn until_idle(&self) {
        drop(self.warnings.lock().await);
    }

    pub(crate) async fn beat(&self) -> Result<HeartbeatReply, StoreError> {
        self.send(true).await
    }

    async fn send(&self, compares_definitions: bool) -> Result<HeartbeatReply, StoreError> {
        let Self { ctx, db, membership, .. } = self;
        let mut warnings = self.warnings.lock().await;
        let (jobs, token_floor) = (self.jobs.current(), db.restore.highest_token());
        let beat = HostHeartbeat {
            instance: ctx.instance,
            name: ctx.host.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            labels: ctx.host.labels.iter().map(|label| label.as_str().to_owned()).collect(),
            // Not the current digest, or other hosts would look for a difference before it is registered.
            schedule_digest: self.jobs.registered_digest(),
            clock_offset_ms: ctx.clock.offset().map(|offset| offset.num_milliseconds()),
            draining: ctx.is_stopping(),
            stale_after: ctx.options.heartbeat * 3,
            highest_token: token_floor,
        };
        let fleet = db.store.beat(&beat).await?;
        db.health.record_heartbeat();
        if let Some(own) = fleet.live.iter().find(|host| host.instance == ctx.instance) {
            self.jobs.upkeep.on_heartbeat(own);
        }
        self.jobs.others.on_heartbeat(ctx.instance, &fleet.live);
        let longest_ttl = jobs.longest_ttl(ctx.options.heartbeat);
        if let Trust::Stepped(step_ms) = ctx.clock.sample(fleet.sample, longest_ttl) {
            events::clock_stepped(step_ms, longest_ttl);
        }
        db.restore.check_counter(&fleet.counter, token_floor, self.registrar.register_after_restore()).await?;
        self.register_if_forgotten(&fleet.live).await?;
        db.record_outages().await?;
        self.excuse_shutdown(&beat, &fleet.live).await?;
        db.correct_future_times(fleet.sample.at).await?;
        if self.jobs.current().jobs().any(|job| job.may_run_offline() && ctx.host.may_run(job)) {
            self.jobs.set_pause_windows(db.store.pause_windows().await?);
            self.jobs.set_pauses(db.store.paused_jobs().await?);
        }
        db.health.record_complete_heartbeat(beat.stale_after);
        // That may have ended another outage.
        db.health.on_error(db.record_outages().await);
        membership.set_live(&fleet.live);
        warnings.check_clock_skew(ctx);
        warnings.check_duplicate_name(ctx, &fleet.live);
        warnings.check_placement(membership, &jobs);
        if compares_definitions {
            warnings.check_definitions(&db.store, &fleet.live).await;
        }
        self.slots.log_if_freed();
        let is_only_daemon = fleet.live.iter().all(|host| host.instance == ctx.instance);
        Ok(HeartbeatReply { database_time: fleet.sample.at, is_only_daemon })
    }

    /// Pruning and `hosts forget` delete the row of a daemon that seems dead, and its jobs follow. If the daemon was only
    /// frozen or disconnected, its next heartbeat creates a new row.
    async fn register_if_forgotten(&self, live: &[HostRow]) -> Result<(), StoreError> {
        let created_at = live.iter().find(|host| host.instance == self.ctx.instance).map(|host| host.started_at);
        let previous = *self.row_created_at.lock();
        // A database that is behind must not be written to. Its repair registers the jobs.
        if previous != created_at && !self.db.restore.is_behind() {
            if previous.is_some() {
                self.registrar.register_after_restore().await?;
            }
            self.db.store.join(self.ctx.instance).await?;
            // The previous daemon may have been killed during its shutdown.
            self.db.store.expect_shutdown(&self.ctx.host.name, Duration::ZERO).await?;
        }
        *self.row_created_at.lock() = created_at;
        Ok(())
    }
}
