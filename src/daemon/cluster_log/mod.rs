//! Logs what happens in the database and not in a daemon: operators' actions, the holds of commands and HTTP clients,
//! and the triggers that a pause or an upstream job keeps from running.
//!
//! The leader reads them for one period after another. It stores the end of each period that has any, so that its
//! successor continues there. Nothing depends on these lines, and a crash between that write and the logging loses them.

mod news;

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use self::news::{Memory, News};
use super::context::Context;
use super::database::Database;
use super::jobs::JobRegistry;
use super::membership::Membership;
use crate::store::StoreError;

const INTERVAL: Duration = Duration::from_secs(5);

/// While nothing happens, a pass waits this many heartbeats for a wakeup.
const IDLE_HEARTBEATS: u32 = 4;

/// A row carries the time of its statement, and is visible only after the commit.
const COMMIT_TIME: TimeDelta = TimeDelta::seconds(2);

/// A busy cluster stores its progress this often even without events, so that a successor has little to search.
const STORE_INTERVAL: TimeDelta = TimeDelta::minutes(10);

/// How far back a new leader looks at most.
const MAX_AGE: TimeDelta = TimeDelta::days(1);

pub(crate) struct ClusterLog {
    ctx: Arc<Context>,
    db: Arc<Database>,
    jobs: Arc<JobRegistry>,
    membership: Arc<Membership>,
    /// `None` until this daemon's first pass as the leader.
    progress: Mutex<Option<Progress>>,
}

struct Progress {
    through: DateTime<Utc>,
    stored_at: DateTime<Utc>,
    memory: Memory,
}

impl ClusterLog {
    pub(crate) fn new(
        ctx: Arc<Context>,
        db: Arc<Database>,
        jobs: Arc<JobRegistry>,
        membership: Arc<Membership>,
    ) -> Self {
        Self { ctx, db, jobs, membership, progress: Mutex::default() }
    }

    /// Logs until dropped. Cancel safe.
    pub(crate) async fn run(&self) {
        let heartbeat = self.ctx.options.heartbeat;
        loop {
            sleep(INTERVAL.min(heartbeat)).await;
            if !self.pass(COMMIT_TIME).await {
                timeout(heartbeat * IDLE_HEARTBEATS, self.ctx.wakeups.cluster_log.notified()).await.ok();
            }
        }
    }

    /// Logs everything up to now, unless another daemon remains to do that. Cancel safe.
    pub(crate) async fn finish(&self) {
        if self.membership.live().len() == 1 {
            self.pass(TimeDelta::zero()).await;
        }
    }

    /// Returns whether the next pass should follow soon. A failure is not an outage: other calls show that.
    async fn pass(&self, lag: TimeDelta) -> bool {
        let mut progress = self.progress.lock().await;
        if !self.membership.is_leader() {
            // Asking again costs no statement, and no wakeup tells a daemon that it has become the leader.
            *progress = None;
            return true;
        }
        if !self.db.health.is_reachable() || self.db.restore.is_behind() {
            return true;
        }
        let result = self.log_period(&mut progress, lag).await;
        result.inspect_err(|error| tracing::debug!("Cannot log the cluster's events yet: {error}")).unwrap_or(false)
    }

    async fn log_period(&self, progress: &mut Option<Progress>, lag: TimeDelta) -> Result<bool, StoreError> {
        let store = &self.db.store;
        let host = &self.ctx.host.name;
        let own = progress.as_ref().map(|progress| progress.through);
        let Some(signs) = store.event_signs(host, own.unwrap_or_default()).await? else { return Ok(false) };
        let known = own.or(signs.logged_here).max(signs.logged_elsewhere);
        let from = known.unwrap_or_else(|| self.started_at()).clamp(signs.now - MAX_AGE, signs.now);
        let through = from.max(signs.now - lag);
        // What this daemon remembers is void if another has logged meanwhile.
        progress.take_if(|progress| progress.through != from);
        let progress = progress.get_or_insert_with(|| {
            let open_since = signs.open_since.unwrap_or(from).clamp(from - MAX_AGE, from);
            Progress { through: from, stored_at: DateTime::UNIX_EPOCH, memory: Memory::taking_over(open_since) }
        });
        let news = News::read(&self.db.store, &self.jobs.current(), signs, (from, through), &progress.memory).await;
        // A search that takes too long must not stop the log for good.
        let news = news.inspect_err(|_| progress.memory.shorten_search(from))?;
        let is_busy =
            signs.has_actions || signs.has_holds || signs.has_chains || signs.has_pauses || news.leaves_some_open();

        // An upgrade must not come between the write and the lines.
        let _work = self.ctx.handover.begin_work().await;
        if !news.is_empty() || known.is_none() || is_busy && through - progress.stored_at > STORE_INTERVAL {
            if !store.claim_events(host, from, news.unended()).await? {
                return Ok(true);
            }
            progress.stored_at = through;
        }
        news.log(&mut progress.memory);
        progress.through = through;
        Ok(is_busy)
    }

    fn started_at(&self) -> DateTime<Utc> {
        self.membership.live().iter().map(|peer| peer.started_at).min().unwrap_or_default()
    }
}
