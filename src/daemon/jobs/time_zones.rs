//! Keeps this daemon on the cluster's time zone rules, and offers the cluster newer ones.
//!
//! Every daemon schedules by the histories in `time_zone_rules`, whatever tzdata its own host has, so all hosts compute
//! the same triggers. A host with newer tzdata appends a revision that takes effect at least [`MIN_DELAY`] later. A read
//! of the table therefore settles all triggers up to that long after the read, and no trigger is claimed or caught up
//! before such a read. Polling only makes a host learn of a revision in good time; safety does not depend on it.
//!
//! Not covered: runs that start without the database.
//!
//! `next`, `check` and `import` use only their own host's rules. An update of tzdata adds no names of zones, which are
//! compiled in. Local times in `at`, active periods and blackouts move with the rules, and times with an offset do not.

mod proposal;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::sync::Mutex;

use super::registry::JobRegistry;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::events;
use crate::job::schedule::Schedule;
use crate::job::tzdata::{self, History, Rules};
use crate::job::{Job, Tz};
use crate::store::{HostTzdata, RulesRow, RulesStamp, Store, StoreError, zone_histories};
use proposal::{Facts, propose};

/// Longer than the one second by which a claim may precede its trigger.
const MIN_DELAY: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct ZoneRules {
    ctx: Arc<Context>,
    db: Arc<Database>,
    jobs: Arc<JobRegistry>,
    /// Locked during a read, so that triggers that are due together share it.
    known: Mutex<Known>,
    /// For each zone, the last installed rules that were also the cluster's, and those offered since: an offer can commit
    /// without an answer. Locked while tzdata is read and offered, so that a slow read cannot replace a later one.
    own: Mutex<HashMap<Tz, Vec<Rules>>>,
}

#[derive(Debug, Default)]
struct Known {
    stamp: RulesStamp,
    /// No unread revision can affect a trigger up to this time.
    settled_through: Option<DateTime<Utc>>,
    failed_at: Option<BootInstant>,
}

impl ZoneRules {
    pub(crate) fn new(ctx: Arc<Context>, db: Arc<Database>, jobs: Arc<JobRegistry>) -> Self {
        Self { ctx, db, jobs, known: Mutex::default(), own: Mutex::default() }
    }

    /// Reads the host's tzdata and the cluster's rules, and adds the revisions that this host can offer.
    pub(super) async fn synchronize(&self) -> Result<(), StoreError> {
        let mut own = self.own.lock().await;
        // A panic was logged by the hook, and the rules read before stay in use.
        tokio::task::spawn_blocking(tzdata::refresh).await.unwrap_or_default();
        let zones: HashSet<Tz> = self.jobs.current().jobs().filter_map(|job| job.schedule.rules_zone()).collect();
        if zones.is_empty() {
            return Ok(());
        }
        let store = &self.db.store;
        let mut others = store.host_tzdata().await?;
        others.retain(|host| host.instance != self.ctx.instance);
        self.read(store, &mut *self.known.lock().await).await?;
        for zone in zones {
            // An offer can lose to that of another host.
            for _ in 0..3 {
                if !self.offer(store, zone, &others, own.entry(zone).or_default()).await? {
                    break;
                }
                self.read(store, &mut *self.known.lock().await).await?;
            }
        }
        Ok(())
    }

    /// Whether a trigger exists under the cluster's rules; `None` if that cannot be determined now.
    pub(crate) async fn confirm_trigger(&self, job: &Job, scheduled_at: DateTime<Utc>) -> Option<bool> {
        let Some(zone) = job.schedule.rules_zone() else {
            return Some(true);
        };
        self.settle(scheduled_at).await?;
        // A reload may have added a zone that is about to be recorded.
        tzdata::cluster_history(zone)?;
        let current = job.schedule.with_cluster_rules();
        Some(current.as_ref().unwrap_or(&job.schedule).has_trigger_at(scheduled_at))
    }

    /// Whether the triggers of `job` up to `through` are certain to be those of the cluster.
    pub(crate) async fn has_final_triggers(&self, job: &Job, through: DateTime<Utc>) -> bool {
        job.schedule.rules_zone().is_none()
            || self.settle(through).await.is_some() && job.schedule.with_cluster_rules().is_none()
    }

    async fn settle(&self, through: DateTime<Utc>) -> Option<()> {
        let store = &self.db.store;
        let asked_at = BootInstant::now();
        let mut known = self.known.lock().await;
        // Callers that waited for a failed read do not each wait for another timeout.
        if known.settled_through < Some(through)
            && known.failed_at < Some(asked_at)
            && let Err(error) = self.read(store, &mut known).await
        {
            known.failed_at = Some(BootInstant::now());
            self.db.health.record_failure(&error);
        }
        (known.settled_through >= Some(through)).then_some(())
    }

    async fn read(&self, store: &Store, known: &mut Known) -> Result<(), StoreError> {
        let (stamp, now) = store.rules_stamp().await?;
        if stamp != known.stamp {
            let histories = zone_histories(store).await?;
            histories.iter().for_each(|history| log_change(history, now));
            tzdata::set_cluster_histories(histories);
            known.stamp = stamp;
        }
        // A host that learns of a revision late has not dispatched the triggers that moved earlier.
        self.ctx.wakeups.catch_up.request_all(&self.jobs.follow_cluster_rules());
        known.settled_through = Some(now + MIN_DELAY);
        Ok(())
    }

    /// Returns whether it tried to add a revision.
    async fn offer(
        &self,
        store: &Store,
        zone: Tz,
        others: &[HostTzdata],
        own: &mut Vec<Rules>,
    ) -> Result<bool, StoreError> {
        let (history, installed) = (tzdata::cluster_history(zone), tzdata::installed(zone));
        let latest = history.as_ref().map(|history| &history.latest().rules);
        if latest == Some(&installed) {
            *own = vec![installed];
            return Ok(false);
        }
        let agreed = own.iter().find(|rules| Some(*rules) == latest);
        let facts = Facts { latest, installed: &installed, agreed };
        let Some(rules) = propose(&facts) else { return Ok(false) };
        let registered = store.registered_schedules().await?;
        let mut schedules: BTreeSet<_> =
            registered.iter().filter_map(|it| Schedule::fingerprint_of_stored(it)).collect();
        if latest.is_none_or(|latest| latest.offsets == rules.offsets) {
            // No schedule has to switch.
            schedules.clear();
        }
        let row = RulesRow {
            zone: zone.name().to_owned(),
            revision: history.map_or(0, |history| i64::try_from(history.revisions().len()).unwrap_or(i64::MAX)),
            version: rules.version.to_string(),
            offsets: rules.offsets.to_json(),
            schedules: serde_json::json!(schedules).to_string(),
        };
        // The other daemons poll once per heartbeat, a third of `stale_after`.
        let slowest_poll = others.iter().map(|host| host.stale_after / 3).max().unwrap_or_default();
        if rules == installed && !own.contains(&installed) {
            own.push(installed);
        }
        store.add_zone_rules(&row, MIN_DELAY, slowest_poll).await?;
        Ok(true)
    }

    /// Looks for new rules once per heartbeat. Cancel safe.
    pub(crate) async fn poll(&self) {
        loop {
            self.db.restore.until_behind_is(false).await;
            self.db.health.on_error(self.synchronize().await);
            tokio::time::sleep(self.ctx.options.heartbeat).await;
        }
    }
}

/// Logs a revision that moves local times, unless it was known or had taken effect before this daemon read the zone.
fn log_change(history: &History, now: DateTime<Utc>) {
    let [.., old, new] = history.revisions() else { return };
    let is_news = tzdata::cluster_history(history.zone()).map_or(new.switch_from > now, |known| known.latest() != new);
    if is_news && old.rules.offsets.differs_from(&new.rules.offsets, now.timestamp()) {
        let versions = [old, new].map(|revision| revision.rules.version.to_string());
        events::tzdata_changed(history.zone().name(), &versions[0], &versions[1], new.switch_from);
    }
}
