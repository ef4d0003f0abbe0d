//! Decides when to poll for requests: when the store announces one, otherwise each second, and rarely while idle.
//!
//! On PostgreSQL, idle hosts rely on notifications, so a host that may have queued a run notifies the others.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::task::JoinSet;

use crate::clock::{Backoff, BootInstant};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::membership::Membership;
use crate::store::{Listener, Notified, PendingRequests, StoreError};

/// Together with the query itself, a request is seen within two seconds.
const INTERVAL: Duration = Duration::from_secs(1);

/// Bounds the delay after a lost notification, and keeps firewalls from dropping an idle connection.
const IDLE_INTERVAL: Duration = Duration::from_secs(40);

const MIN_INTERVAL: Duration = Duration::from_millis(50);

/// All hosts are notified at once. They spread their polls by this much for each host, so that the later ones find the
/// request taken.
const STAGGER: Duration = Duration::from_millis(10);

const MAX_RECONNECT_DELAY: Duration = Duration::from_secs(600);

pub(super) struct RequestListener<'a> {
    ctx: &'a Context,
    db: &'a Database,
    membership: &'a Membership,
    connection: Option<Listener>,
    /// Connecting can be slow, so it runs beside the polls.
    connecting: JoinSet<Result<Option<Listener>, StoreError>>,
    reconnect_at: BootInstant,
    reconnect_backoff: Backoff,
    /// Whether this host may have queued runs since it last notified the others.
    may_have_queued: bool,
    notifying: JoinSet<Result<(), StoreError>>,
    check_stuck_at: BootInstant,
}

impl<'a> RequestListener<'a> {
    pub(super) fn new(ctx: &'a Context, db: &'a Database, membership: &'a Membership) -> Self {
        Self {
            ctx,
            db,
            membership,
            connection: None,
            connecting: JoinSet::new(),
            reconnect_at: BootInstant::now(),
            reconnect_backoff: Backoff::new(Duration::from_secs(1), MAX_RECONNECT_DELAY),
            // The previous version may have, before an upgrade.
            may_have_queued: true,
            notifying: JoinSet::new(),
            check_stuck_at: BootInstant::now(),
        }
    }

    /// Waits until it is time to poll. Cancel safe.
    pub(super) async fn wait(&mut self, is_idle: impl Fn() -> bool) {
        tokio::time::sleep(MIN_INTERVAL).await;
        let relies_on_notifications = is_idle() && self.connection.is_some() && !self.ctx.is_stopping();
        let mut until = BootInstant::now() + INTERVAL;
        if relies_on_notifications {
            until = until.max(self.check_stuck_at.min(BootInstant::now() + IDLE_INTERVAL));
        } else {
            self.ctx.wakeups.cluster_log.notify_one();
        }
        loop {
            tokio::select! {
                () = until.reached() => return,
                Some(notified) = async { Some(self.connection.as_mut()?.notified().await) } => match notified {
                    // The next regular poll comes soon enough.
                    Ok(Notified::RunsWait) if !relies_on_notifications => {}
                    Ok(Notified::RunsWait | Notified::Asked) => {
                        self.ctx.wakeups.cluster_log.notify_one();
                        return tokio::time::sleep(self.stagger()).await;
                    }
                    Err(error) => {
                        // The connection worked until now, which dates the start of an outage.
                        if self.db.health.is_reachable() {
                            self.db.health.record_success();
                        }
                        return self.disconnect(&error);
                    }
                },
                () = self.db.store.requested() => return tokio::time::sleep(self.stagger()).await,
                () = self.db.store.stirred() => {
                    self.may_have_queued = true;
                    until = until.min(BootInstant::now() + INTERVAL);
                }
                Some(joined) = self.connecting.join_next() => {
                    // A panic was logged by the hook.
                    self.finish_connecting(joined.ok());
                    // Requests that were made meanwhile notified nobody.
                    if self.connection.is_some() {
                        return;
                    }
                }
            }
        }
    }

    fn stagger(&self) -> Duration {
        let others = u32::try_from(self.membership.live().len().saturating_sub(1)).unwrap_or(u32::MAX);
        STAGGER.saturating_mul(others).min(INTERVAL).mul_f64(fastrand::f64())
    }

    /// Polls over the listening connection. If that fails it uses the pool, and only an error there counts as an outage.
    pub(super) async fn poll(&mut self) -> Result<PendingRequests, StoreError> {
        let (instance, check_stuck) = (self.ctx.instance, self.check_stuck_at.has_passed());
        let mut pending = None;
        if let Some(connection) = &mut self.connection {
            pending = connection.poll(instance, check_stuck).await.inspect_err(|error| self.disconnect(error)).ok();
        }
        let (pending, windows) = match pending {
            Some(pending) => pending,
            None => self.db.store.poll(instance, check_stuck).await?,
        };
        *self.db.maintenance_windows.lock() = Some(windows);
        if check_stuck {
            // About once per heartbeat, at a different time on each host.
            self.check_stuck_at = BootInstant::now() + self.ctx.options.heartbeat.mul_f64(1.0 + fastrand::f64() / 4.0);
        }
        if self.connection.is_none() && self.connecting.is_empty() && self.reconnect_at.has_passed() {
            let store = self.db.store.clone();
            self.connecting.spawn(async move { store.listen().await });
        }
        Ok(pending)
    }

    /// Notifies the other hosts that runs are waiting, if this host may have queued them.
    pub(super) fn notify_other_hosts(&mut self, runs_wait: bool) {
        while let Some(joined) = self.notifying.try_join_next() {
            if let Ok(Err(error)) = joined {
                tracing::debug!("Cannot notify other hosts of waiting runs: {error}");
                self.may_have_queued = true;
            }
        }
        if self.notifying.is_empty() && std::mem::take(&mut self.may_have_queued) && runs_wait {
            let store = self.db.store.clone();
            self.notifying.spawn(async move { store.notify_of_waiting().await });
        }
    }

    fn finish_connecting(&mut self, result: Option<Result<Option<Listener>, StoreError>>) {
        match result {
            Some(Ok(Some(connection))) => {
                self.connection = Some(connection);
                self.reconnect_backoff.reset();
            }
            // SQLite and connection poolers do not deliver notifications, which is unlikely to change.
            Some(Ok(None)) => self.reconnect_backoff.saturate(),
            Some(Err(error)) => tracing::debug!("Cannot listen for database notifications and will retry: {error}"),
            None => {}
        }
        self.reconnect_at = BootInstant::now() + self.reconnect_backoff.next_delay();
    }

    fn disconnect(&mut self, error: &StoreError) {
        tracing::debug!("Stopped listening for database notifications: {error}");
        self.connection = None;
    }
}

/// Whether anything needs polling each second. A manual trigger for a later time can wait for an idle poll.
pub(super) fn needs_attention(pending: &PendingRequests, now: DateTime<Utc>) -> bool {
    let soon = now + IDLE_INTERVAL * 2;
    pending.runs_wait || !pending.cancels.is_empty() || pending.starts.iter().any(|start| start.at <= soon)
}
