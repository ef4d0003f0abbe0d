//! Keeps this daemon on the cluster's time zone rules, and offers the cluster newer ones.
//!
//! Every daemon schedules by the histories in `time_zone_rules`, whatever tzdata its own host has, so all hosts compute
//! the same triggers. A host with newer tzdata appends a revision that takes effect at least [`MIN_DELAY`] later. A read
//! of the table therefore settles all triggers up to that long after the read, and no trigger is claimed or caught up
//! before such a read. Polling only makes a host learn of a revision in good time; safety does not depend on it.
//!
//! Not covered: daemons of release 0.1.0, which ignore the table, and runs that start without the database.
//!
//! `next`, `check` and `import` use only their own host's rules. An update of tzdata adds no names of zones, which are
//! compiled in. Local times in `at`, active periods and blackouts move with the rules, and times with an offset do not.

mod proposal;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use chrono_tz::Tz;
use tokio::sync::Mutex;

use super::registry::JobRegistry;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::events;
use crate::job::Job;
use crate::job::schedule::Schedule;
use crate::job::tzdata::{self, History, Rules};
use crate::operator::time_zones::{Mismatch, mismatches};
use crate::store::{HostTzdata, RulesRow, RulesStamp, StoreError, TimeZones, zone_histories};
use proposal::{Facts, propose};

/// Longer than the one second by which a claim may precede its trigger.
const MIN_DELAY: Duration = Duration::from_secs(2);

/// How often the jobs affected by an old daemon are determined again if nothing has changed.
const RECHECK: Duration = Duration::from_secs(3_600);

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
    ///
    /// Must precede the registration of jobs: a schedule that is registered in a zone without a history is taken to
    /// have run under release 0.1.0.
    pub(super) async fn synchronize(&self) -> Result<Vec<HostTzdata>, StoreError> {
        let mut own = self.own.lock().await;
        // A panic was logged by the hook, and the rules read before stay in use.
        tokio::task::spawn_blocking(tzdata::refresh).await.unwrap_or_default();
        let zones: HashSet<Tz> = self.jobs.current().jobs().filter_map(|job| self.shared_zone(job)).collect();
        if zones.is_empty() {
            return Ok(Vec::new());
        }
        let store = self.db.extensions().time_zones();
        let mut others = store.host_tzdata().await?;
        others.retain(|host| host.instance != self.ctx.instance);
        self.read(store, &mut *self.known.lock().await).await?;
        for zone in zones {
            // The first round may only record the rules of release 0.1.0, or lose to another host.
            for _ in 0..3 {
                if !self.offer(store, zone, &others, own.entry(zone).or_default()).await? {
                    break;
                }
                self.read(store, &mut *self.known.lock().await).await?;
            }
        }
        Ok(others)
    }

    /// Whether a trigger exists under the cluster's rules; `None` if that cannot be determined now.
    pub(crate) async fn confirm_trigger(&self, job: &Job, scheduled_at: DateTime<Utc>) -> Option<bool> {
        let Some(zone) = self.shared_zone(job) else {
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
        self.shared_zone(job).is_none()
            || self.settle(through).await.is_some() && job.schedule.with_cluster_rules().is_none()
    }

    /// The zone of a job whose triggers depend on the cluster's rules.
    fn shared_zone(&self, job: &Job) -> Option<Tz> {
        job.schedule.rules_zone().filter(|_| self.db.extensions().shares_time_zones())
    }

    async fn settle(&self, through: DateTime<Utc>) -> Option<()> {
        let store = self.db.extensions().time_zones();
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

    async fn read(&self, store: &dyn TimeZones, known: &mut Known) -> Result<(), StoreError> {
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
        store: &dyn TimeZones,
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
        let has_old_daemon = others.iter().any(|host| host.version.is_none());
        let agreed = own.iter().find(|rules| Some(*rules) == latest);
        let facts = Facts { zone, latest, installed: &installed, agreed, has_old_daemon };
        let Some(mut rules) = propose(&facts) else { return Ok(false) };
        let registered = store.registered_schedules().await?;
        let mut schedules: BTreeSet<_> =
            registered.iter().filter_map(|it| Schedule::fingerprint_of_stored(it)).collect();
        if history.is_none() {
            let jobs = self.jobs.current();
            let mut in_zone = jobs.jobs().filter(|job| job.schedule.rules_zone() == Some(zone));
            // The stored form of an `at` job does not name its zone.
            if registered.iter().any(|stored| stored.contains(zone.name()))
                || in_zone.any(|job| schedules.contains(&job.schedule.fingerprint()))
            {
                rules = tzdata::released::rules(zone);
            }
        }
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
        store.add_rules(&row, MIN_DELAY, slowest_poll).await?;
        Ok(true)
    }

    /// Looks for new rules once per heartbeat, and warns about daemons that cannot follow them. Cancel safe.
    pub(crate) async fn poll(&self) {
        let (mut checked, mut checked_at, mut warned) = (None, BootInstant::now(), Vec::new());
        loop {
            self.db.restore.until_behind_is(false).await;
            match self.synchronize().await {
                Ok(mut hosts) => {
                    hosts.retain(|host| host.version.is_none());
                    let jobs = self.jobs.current();
                    let stamp = self.known.lock().await.stamp;
                    let inputs = Some((hosts.clone(), jobs.digest.clone(), stamp, tzdata::host_data().version));
                    if inputs != checked || BootInstant::now().since(checked_at) > RECHECK {
                        (checked, checked_at) = (inputs, BootInstant::now());
                        let now = self.ctx.clock.now();
                        let find = move || mismatches(jobs.typed_jobs().map(|job| &**job), &hosts, now);
                        let found = tokio::task::spawn_blocking(find).await.unwrap_or_default();
                        found.iter().filter(|mismatch| !warned.contains(*mismatch)).for_each(warn);
                        warned = found;
                    }
                }
                Err(error) => self.db.health.record_failure(&error),
            }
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

fn warn(mismatch: &Mismatch) {
    let log = if mismatch.may_run_twice { events::tzdata_conflicted } else { events::tzdata_postponed };
    log(mismatch.zone.name(), &mismatch.hosts.join(", "), &mismatch.jobs.join(", "), &mismatch.to_string());
}
