//! Keeps this daemon's [watches](crate::store::watches) registered and, on the leader, checks them for late jobs.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::Utc;
use tokio::time::sleep;

use super::AlertTasks;
use crate::alert::JobCheck;
use crate::clock::BootInstant;
use crate::daemon::jobs::JobSet;
use crate::job::lateness::StartRule;
use crate::job::{Job, RunOn};
use crate::store::watches::{BATCH, Definition, Subject, lock_key};
use crate::store::{Store, StoreError};
use crate::trigger::host::Host;

/// The interval is a quarter of the shortest limit, up to this, but never less than the heartbeat.
const MAX_INTERVAL: Duration = Duration::from_secs(60);

/// How often the watches are registered again, so that no race can leave a job unwatched for good.
const REFRESH_INTERVAL: Duration = Duration::from_secs(6 * 3_600);

/// Registers those watches of the selected jobs that the database does not have yet, in batches.
pub(crate) async fn register_watches(
    records: &Store,
    jobs: &JobSet,
    host: &Host,
    loaded_at: BootInstant,
    is_selected: impl Fn(&Job) -> bool,
) -> Result<(), StoreError> {
    let subject = |job: &Job| Subject::new(job.name.as_str(), &host.target(job));
    let mut jobs: Vec<_> = jobs.names().filter_map(|name| jobs.find(name)).collect();
    jobs.retain(|job| host.accounts_for(job) && is_selected(job));
    if jobs.iter().any(|job| !job.enabled) {
        // A job that is disabled here stays watched while another host may run it.
        let hosts = records.availability(Utc::now()).await?;
        jobs.retain(|job| job.enabled || hosts.eligible_hosts(&subject(job)).is_empty());
    }
    let definitions = Vec::from_iter(jobs.iter().map(|job| Definition {
        subject: subject(job),
        lock: lock_key(job.resource_on(&host.name).as_str()),
        rule: StartRule::of(job),
    }));
    for batch in records.unregistered(definitions).await?.chunks(BATCH) {
        records.register_watches(batch, BootInstant::now().since(loaded_at)).await?;
    }
    Ok(())
}

/// The last refresh of the watches.
struct Refreshed {
    at: BootInstant,
    /// The digests of the other job sets that live daemons have had since.
    other_digests: BTreeSet<String>,
}

impl AlertTasks {
    /// Checks until dropped. Cancel safe.
    pub(super) async fn watch_starts(&self) {
        let Self { ctx, db, membership, .. } = self;
        let mut awake_since = BootInstant::now();
        let mut refreshed = Refreshed { at: awake_since, other_digests: BTreeSet::new() };
        loop {
            let (interval, slept_at) = (self.late_check_interval(), BootInstant::now());
            sleep(interval).await;
            if BootInstant::now().since(slept_at) > interval + ctx.options.heartbeat || db.restore.is_behind() {
                awake_since = BootInstant::now();
            }
            // After a start, a suspend or an outage, catch-up and the other hosts go first.
            let settled_for = db.health.results_due_at().map(|at| BootInstant::now().since(at.max(awake_since)));
            if settled_for < Some(ctx.options.heartbeat * 2) || ctx.clock.is_untrusted() {
                continue;
            }
            db.health.on_error(self.refresh_watches(&mut refreshed).await);
            if membership.is_leader() {
                while db.health.on_error(self.check_watches().await).is_some_and(|count| count >= BATCH) {}
            }
        }
    }

    fn late_check_interval(&self) -> Duration {
        let jobs = self.jobs.current();
        // The limits of the jobs in an invalid file are unknown here.
        if jobs.complete_digest().is_none() {
            return self.ctx.options.heartbeat;
        }
        let shortest = jobs.jobs().filter_map(|job| Some(job.late_after()?.min(job.start_deadline))).min();
        shortest.map_or(MAX_INTERVAL, |limit| MAX_INTERVAL.min(limit / 4)).max(self.ctx.options.heartbeat)
    }

    /// A watch has the definition that was registered last. If its daemon has left, the remaining ones restore theirs.
    async fn refresh_watches(&self, last: &mut Refreshed) -> Result<(), StoreError> {
        let (jobs, peers, now) = (self.jobs.current(), self.membership.live(), BootInstant::now());
        let others = peers.iter().filter(|peer| peer.instance != self.ctx.instance);
        let different = others.filter(|peer| peer.schedule_digest != jobs.digest);
        let other_digests: BTreeSet<_> = different.map(|peer| peer.schedule_digest.clone()).collect();
        if !last.other_digests.is_subset(&other_digests) || now.since(last.at) > REFRESH_INTERVAL {
            let is_responsible = self.membership.acts_for(&jobs.digest);
            let is_selected = |job: &Job| is_responsible || job.placement.run_on == RunOn::Every;
            let _work = self.ctx.handover.begin_work().await;
            register_watches(&self.db.store, &jobs, &self.ctx.host, now, is_selected).await?;
            // This may have overwritten the registration of a reload, and then has to be repeated.
            if !std::sync::Arc::ptr_eq(&jobs, &self.jobs.current()) {
                return Ok(());
            }
            last.at = now;
        }
        last.other_digests = other_digests;
        Ok(())
    }

    /// Checks one batch, and returns its size.
    async fn check_watches(&self) -> Result<usize, StoreError> {
        let _work = self.ctx.handover.begin_work().await;
        JobCheck { sender: self.sender() }.late_jobs().await
    }
}
