//! Decides on waiting runs with everything that this daemon knows, and stores the result.

use std::collections::HashMap;

use chrono::{DateTime, TimeDelta, Utc};

use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{JobRegistry, JobSet};
use crate::daemon::membership::{Membership, Peer};
use crate::fleet::HostName;
use crate::job::{Job, JobName};
use crate::store::StoreError;
use crate::store::waits::{Applied, Decided, Scope};
use crate::store::watches::Subject;
use crate::trigger::TriggerKind;
use crate::trigger::waiting::{
    AtDeadline, Decision, Definition, HoldCause, RemainingHosts, SwitchedOff, WaitFacts, after_decline, decide,
};

/// How long a host that lacks a job leaves its expired runs to the hosts that have it, which can catch them up.
const LEFT_TO_OTHERS: TimeDelta = TimeDelta::seconds(10);

pub(super) struct WaitDecisions<'a> {
    pub ctx: &'a Context,
    pub db: &'a Database,
    pub jobs: &'a JobRegistry,
    pub membership: &'a Membership,
}

impl WaitDecisions<'_> {
    /// Only [`Scope::Expired`] ends waits at their deadline, because that takes a query for each run.
    pub(super) async fn decide(&self, scope: Scope<'_>) -> Result<Applied, StoreError> {
        let store = &self.db.store;
        let jobs = self.jobs.current();
        // Until a reload is registered, the facts do not show its edits. The next poll asks again.
        let registered = self.jobs.registered();
        let is_registered = |job: &JobName| registered.digest_of(job) == jobs.digest_of(job);
        let (runs, mut agreed, mut decided) = (store.wait_facts(scope).await?, HashMap::new(), Vec::new());
        for run in runs.iter().filter(|run| is_registered(&run.trigger.job)) {
            let definition = self.jobs.definition(&jobs, run);
            let job = definition.map(|definition| definition.job);
            if !run.declined_by.is_empty()
                && let Some(cause) = after_decline(run, job, self.remaining_hosts(&jobs, job, run).await?)
            {
                decided.push(Decided { run, decision: Decision::Drop(cause), holder: None });
                continue;
            }
            if !decide(run, definition, None).needs_write() {
                continue;
            }
            let is_agreed = self.is_agreed(&jobs, &run.trigger.job, &mut agreed).await?;
            let definition = definition.map(|definition| Definition { is_agreed, ..definition });
            let (mut decision, mut holder) = (decide(run, definition, None), None);
            let is_left = definition.is_none() && !is_agreed && run.now - run.wait_until < LEFT_TO_OTHERS;
            if decision == Decision::Hold(HoldCause::Deadline, None) && matches!(scope, Scope::Expired) && !is_left {
                let switched_off = if definition.is_none() { self.switched_off(run).await? } else { None };
                let hosts = definition.map(|definition| self.available_hosts(definition.job, run));
                let only_host = if let Some([host]) = hosts.as_deref() { Some(host) } else { None };
                let blocked = store.blocker_of(run, only_host).await?;
                let deadline = AtDeadline {
                    blocker: blocked.as_ref().map(|blocked| blocked.blocker),
                    has_host: hosts.is_none_or(|hosts| !hosts.is_empty()),
                    switched_off,
                    drained_until: self.drained_until(run).await?,
                };
                (decision, holder) = (decide(run, definition, Some(deadline)), blocked.and_then(|it| it.holder));
            }
            decided.push(Decided { run, decision, holder });
        }
        // After a reload, the next poll decides again.
        if !std::sync::Arc::ptr_eq(&jobs, &self.jobs.current()) {
            return Ok(Applied::default());
        }
        store.apply_decisions(&decided).await
    }

    /// Whether no live daemon has another definition of the job than this one, or any if this one has none.
    async fn is_agreed<'r>(
        &self,
        jobs: &JobSet,
        job: &'r JobName,
        known: &mut HashMap<&'r JobName, bool>,
    ) -> Result<bool, StoreError> {
        if let Some(is_agreed) = known.get(job) {
            return Ok(*is_agreed);
        }
        let is_agreed = self.db.store.all_hosts_have(job, jobs.digest_of(job).map_or("", String::as_str)).await?;
        known.insert(job, is_agreed);
        Ok(is_agreed)
    }

    fn available_hosts(&self, job: &Job, run: &WaitFacts) -> Vec<HostName> {
        self.available_peers(job, run).map(|peer| peer.host.name).collect()
    }

    fn available_peers(&self, job: &Job, run: &WaitFacts) -> impl Iterator<Item = Peer> {
        self.membership.eligible_peers().into_iter().filter(move |peer| {
            let is_stopping = peer.instance == self.ctx.instance && self.ctx.is_stopping();
            peer.host.may_run(job) && run.is_for(&peer.host.name) && !is_stopping
        })
    }

    /// The cached list of daemons can only show that a host is left. It may lack one that has just started, and it does
    /// not have the jobs of a host with other files.
    async fn remaining_hosts(
        &self,
        jobs: &JobSet,
        job: Option<&Job>,
        run: &WaitFacts,
    ) -> Result<RemainingHosts, StoreError> {
        if job.is_some_and(|job| self.available_peers(job, run).any(|peer| peer.schedule_digest == jobs.digest)) {
            return Ok(RemainingHosts::Available);
        }
        self.membership.set_live(&self.db.store.hosts().await?);
        let (hosts, peers) = (self.db.store.availability(run.now).await?, self.membership.live());
        let subject = Subject::new(run.trigger.job.as_str(), &run.trigger.target);
        let standing = |host: &HostName| {
            let is_live = peers.iter().any(|peer| peer.host.name == *host);
            if is_live && hosts.can_run(host, &subject, run.now) {
                RemainingHosts::Available
            } else {
                RemainingHosts::Unavailable
            }
        };
        let remaining =
            hosts.eligible_hosts(&subject).into_iter().map(|(host, _)| host).filter(|host| run.is_for(host));
        Ok(remaining.map(standing).max().unwrap_or(RemainingHosts::None))
    }

    /// A job that is in an invalid file, or that a stopped host still has, is not switched off.
    async fn switched_off(&self, run: &WaitFacts) -> Result<Option<SwitchedOff>, StoreError> {
        let hosts = self.db.store.availability(run.now).await?;
        let subject = Subject::new(run.trigger.job.as_str(), &run.trigger.target);
        let how = if hosts.is_disabled_somewhere(&subject) { SwitchedOff::Disabled } else { SwitchedOff::Removed };
        Ok(hosts.is_removed(&subject).then_some(how))
    }

    /// See [`AtDeadline::drained_until`].
    async fn drained_until(&self, run: &WaitFacts) -> Result<Option<DateTime<Utc>>, StoreError> {
        let Some(host) = run.required_host.as_ref().filter(|_| run.kind == TriggerKind::After) else { return Ok(None) };
        let hosts = self.db.store.drain_history(run.created_at).await?;
        Ok(hosts.last_expected_drain(host, run.now))
    }
}
