//! Which hosts have a job, and when they could not run it.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use chrono::{DateTime, Utc};

use super::{Subject, Watch};
use crate::clock::{Period, Periods};
use crate::fleet::{HostName, Label};
use crate::job::outline::{JobOutline, JobOutlines};
use crate::job::{Placement, RunOn};
use crate::store::backend::{Backend, Sql};
use crate::store::daemons::{DaemonRecord, DaemonRecords};
use crate::store::fleet::labels;
use crate::store::members::drain_excuses_until;
use crate::store::rows::{Row, column};
use crate::store::{Store, StoreError};

const NO_END: DateTime<Utc> = DateTime::<Utc>::MAX_UTC;

/// The hosts of the cluster: live, dead and stopped.
#[derive(Default)]
pub struct Availability {
    hosts: Vec<Member>,
    /// The hosts that have since been forgotten. They count only for the time that drains excuse, and are read only if there
    /// was a drain.
    forgotten: Vec<Member>,
    /// The time from which [`Member::daemons`] are complete. They are read only if there was a drain.
    daemons_known_since: Option<DateTime<Utc>>,
}

struct Member {
    name: HostName,
    labels: BTreeSet<Label>,
    jobs: Arc<JobOutlines>,
    /// Whether it has no live daemon now.
    is_absent: bool,
    /// Whether it has a drain that only an operator ends.
    is_drained: bool,
    /// Whether its last daemon stopped cleanly, or has been dead for a day.
    has_left: bool,
    /// Its drains and its present absence.
    unavailable: Periods,
    /// The part of each drain that `--expect` covers.
    expected: Periods,
    /// When each of its daemons ran, and the labels that it had last.
    daemons: Vec<(Period, BTreeSet<Label>)>,
}

impl Member {
    fn has_loaded(&self, subject: &Subject) -> bool {
        self.jobs.get(&subject.job).is_some_and(|job| !job.not_loaded)
    }
}

impl Availability {
    pub(crate) fn is_empty(&self) -> bool {
        self.hosts.is_empty() && self.forgotten.is_empty()
    }

    /// Whether the host is part of the cluster, which a forgotten one is not.
    pub(crate) fn has_host(&self, name: &str) -> bool {
        self.hosts.iter().any(|host| host.name.as_str() == name)
    }

    /// Whether no host has triggers of the job for this target any more.
    pub(crate) fn is_removed(&self, subject: &Subject) -> bool {
        let is_copy = !subject.target.as_str().is_empty();
        !self.definitions(subject).any(|(host, job)| match job.placement.run_on {
            _ if job.disabled => false,
            RunOn::One => !is_copy,
            RunOn::Every => is_copy && job.placement.admits(&host.name, &host.labels),
        })
    }

    /// Whether a host has the job with `enabled = false`.
    pub(crate) fn is_disabled_somewhere(&self, subject: &Subject) -> bool {
        self.definitions(subject).any(|(_, job)| job.disabled)
    }

    /// Whether this is the own copy of a host that is stopped or dead.
    pub(crate) fn is_on_absent_host(&self, subject: &Subject) -> bool {
        self.hosts.iter().any(|host| host.is_absent && host.name.as_str() == subject.target.as_str())
    }

    /// Returns since when no host has been able to run the job, or `None` if one can at `now`.
    pub(crate) fn without_host_since(&self, subject: &Subject, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        all_unavailable_since(self.eligible(subject).filter(|host| host.has_loaded(subject)), now)
    }

    /// Like [`Self::without_host_since`], but an edit of `hosts` or `labels` does not apply to the time before it.
    pub(crate) fn without_host_across_edits(&self, watch: &Watch, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let subject = &watch.subject;
        let mut since = self.without_host_since(subject, now)?;
        for former in watch.former_rules.iter().filter(|former| former.rule.placement != watch.rule.placement) {
            let placement = former.rule.placement.clone().unwrap_or_default();
            let hosts = self.enabled(subject).map(|(host, _)| host);
            let hosts = hosts.filter(|host| host.has_loaded(subject) && placement.admits(&host.name, &host.labels));
            since = since.max(all_unavailable_since(hosts, former.until).unwrap_or(former.until));
        }
        Some(since)
    }

    /// Whether a host has loaded the job, and is neither absent nor drained at `now`.
    pub(crate) fn can_run(&self, host: &HostName, subject: &Subject, now: DateTime<Utc>) -> bool {
        let member = self.eligible(subject).find(|member| member.name == *host);
        member.is_some_and(|member| member.has_loaded(subject) && member.unavailable.containing(now).is_none())
    }

    /// Returns the time in which an expected drain left the job without a host.
    pub(crate) fn expected_drains(&self, subject: &Subject) -> Periods {
        self.drained_time(subject, self.ever_enabled(subject).map(|(host, job)| (host, &job.placement)))
    }

    /// Like [`Self::expected_drains`], but moving a job off a drained host keeps the excuse for the time before the edit.
    /// The watch learns of an edit after the hosts, so even its present rule may be a former one.
    pub(crate) fn drains_across_edits(&self, watch: &Watch) -> Periods {
        let subject = &watch.subject;
        let (mut drains, mut from) = (self.expected_drains(subject), DateTime::<Utc>::MIN_UTC);
        let former_rules = watch.former_rules.iter().map(|former| (former.until, &former.rule));
        for (until, rule) in former_rules.chain([(NO_END, &watch.rule)]) {
            let placement = rule.placement.clone().unwrap_or_default();
            let hosts = self.ever_enabled(subject).map(|(host, _)| (host, &*placement));
            let in_force = Periods::from_iter(Some(from..until));
            drains = drains.union(&self.drained_time(subject, hosts).intersection(&in_force));
            from = until;
        }
        drains
    }

    /// Returns the time in which a host that its placement admits was in an expected drain, and none could run the job.
    fn drained_time<'a>(&self, subject: &Subject, hosts: impl Iterator<Item = (&'a Member, &'a Placement)>) -> Periods {
        let hosts = Vec::from_iter(hosts.filter(|(host, placement)| placement.admits(&host.name, &host.labels)));
        let mut drained = Periods::from_iter(hosts.iter().flat_map(|(host, _)| host.expected.iter()));
        for (host, placement) in hosts.iter().filter(|(host, _)| host.has_loaded(subject)) {
            if drained == Periods::default() {
                break;
            }
            drained = drained.intersection(&host.unavailable.union(&self.time_without_daemon(host, placement)));
        }
        drained
    }

    /// A host that joins or returns during another's drain could not have run the job before.
    fn time_without_daemon(&self, host: &Member, placement: &Placement) -> Periods {
        let admitted = host.daemons.iter().filter(|(_, labels)| placement.admits(&host.name, labels));
        let running = Periods::from_iter(admitted.map(|(lifetime, _)| lifetime.clone()));
        self.daemons_known_since.map_or_default(|since| running.gaps_from(since))
    }

    /// Returns the last moment up to `now` at which this host was in an expected drain.
    pub(crate) fn last_expected_drain(&self, host: &str, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        self.hosts.iter().find(|member| member.name.as_str() == host)?.expected.last_up_to(now)
    }

    /// Returns the hosts that may run the job, each with whether it lacks a live daemon.
    pub(crate) fn eligible_hosts(&self, subject: &Subject) -> Vec<(&HostName, bool)> {
        self.eligible(subject).map(|host| (&host.name, host.is_absent)).collect()
    }

    pub(crate) fn is_drained(&self, host: &HostName) -> bool {
        self.hosts.iter().any(|member| member.name == *host && member.is_drained)
    }

    /// Whether a host that may run the job has stopped sending heartbeats, and so may only be cut off.
    pub(crate) fn has_silent_host(&self, subject: &Subject) -> bool {
        self.eligible(subject).any(|host| host.is_absent && !host.has_left)
    }

    /// Returns a host that may run the job, but lacks it because of an invalid file.
    pub(crate) fn host_with_invalid_file(&self, subject: &Subject) -> Option<&HostName> {
        self.eligible(subject).find(|host| !host.has_loaded(subject)).map(|host| &host.name)
    }

    fn definitions<'a>(&'a self, subject: &Subject) -> impl Iterator<Item = (&'a Member, &'a JobOutline)> {
        definitions_on(&self.hosts, subject)
    }

    /// Like [`Self::enabled`], but includes the forgotten hosts.
    fn ever_enabled<'a>(&'a self, subject: &Subject) -> impl Iterator<Item = (&'a Member, &'a JobOutline)> {
        self.enabled(subject).chain(definitions_on(&self.forgotten, subject).filter(|(_, job)| !job.disabled))
    }

    fn enabled<'a>(&'a self, subject: &Subject) -> impl Iterator<Item = (&'a Member, &'a JobOutline)> {
        self.definitions(subject).filter(|(_, job)| !job.disabled)
    }

    fn eligible<'a>(&'a self, subject: &Subject) -> impl Iterator<Item = &'a Member> {
        self.enabled(subject).filter(|(host, job)| job.placement.admits(&host.name, &host.labels)).map(|(host, _)| host)
    }
}

fn definitions_on<'a>(hosts: &'a [Member], subject: &Subject) -> impl Iterator<Item = (&'a Member, &'a JobOutline)> {
    let target = subject.target.as_str();
    let hosts = hosts.iter().filter(move |host| target.is_empty() || host.name.as_str() == target);
    hosts.filter_map(|host| Some((host, host.jobs.get(&subject.job)?)))
}

/// Returns `None` if one of the hosts was available at this time.
fn all_unavailable_since<'a>(mut hosts: impl Iterator<Item = &'a Member>, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
    hosts.try_fold(DateTime::<Utc>::MIN_UTC, |since, host| Some(since.max(host.unavailable.containing(at)?.start)))
}

struct Drain {
    host: HostName,
    period: Period,
    expected_until: DateTime<Utc>,
}

/// Reading the hosts' jobs is costly, so with `only_if_drained` the result is empty unless there was a drain.
pub(super) async fn read(
    store: &Store,
    since: DateTime<Utc>,
    only_if_drained: bool,
) -> Result<Availability, StoreError> {
    const OPERATION: &str = "read which hosts can run jobs";
    let drains = store.read(OPERATION, DRAINS).bind(since).map(drain).await?;
    if only_if_drained && drains.is_empty() {
        return Ok(Availability::default());
    }
    let mut jobs: HashMap<_, _> = store.host_jobs().await?.0.into_iter().map(|it| (it.host, it.jobs)).collect();
    let records = if drains.is_empty() { DaemonRecords::default() } else { store.daemon_records().await? };
    let mut hosts = Vec::new();
    for row in &store.read(OPERATION, MEMBERS).rows().await? {
        let name: HostName = column(row, "name")?;
        let Some(jobs) = jobs.remove(&name) else { continue };
        let absence = column::<Option<DateTime<Utc>>>(row, "absent_since")?.map(|since| since..NO_END);
        let drains = drains.iter().filter(|drain| drain.host == name);
        let daemons = records.daemons.iter().filter(|daemon| daemon.host == name);
        hosts.push(Member {
            labels: labels(row.text("labels")?),
            is_absent: absence.is_some(),
            is_drained: drains.clone().any(|drain| drain.period.end == NO_END),
            has_left: column::<i32>(row, "source")? == 2,
            unavailable: drains.clone().map(|drain| drain.period.clone()).chain(absence).collect(),
            expected: drains.map(|drain| drain.period.start..drain.expected_until).collect(),
            daemons: daemons.map(|daemon| (lifetime(daemon, records.now), daemon.labels.clone())).collect(),
            jobs,
            name,
        });
    }
    let forgotten = forgotten_hosts(jobs, &records, &drains, since);
    Ok(Availability { hosts, forgotten, daemons_known_since: records.complete_since })
}

/// Returns those of the hosts in `jobs` that have had a daemon or a drain since `since`.
fn forgotten_hosts(
    jobs: HashMap<HostName, Arc<JobOutlines>>,
    records: &DaemonRecords,
    drains: &[Drain],
    since: DateTime<Utc>,
) -> Vec<Member> {
    let mut daemons_by_host: HashMap<&HostName, Vec<&DaemonRecord>> = HashMap::new();
    for daemon in &records.daemons {
        daemons_by_host.entry(&daemon.host).or_default().push(daemon);
    }
    let mut forgotten = Vec::new();
    for (name, jobs) in jobs {
        let daemons = daemons_by_host.remove(&name).unwrap_or_default();
        let Some(last) = daemons.iter().max_by_key(|daemon| daemon.seen_at) else { continue };
        let drains = Vec::from_iter(drains.iter().filter(|drain| drain.host == name));
        if last.seen_at < since && drains.is_empty() {
            continue;
        }
        let running = Periods::from_iter(daemons.iter().map(|daemon| lifetime(daemon, records.now)));
        let drained = Periods::from_iter(drains.iter().map(|drain| drain.period.clone()));
        forgotten.push(Member {
            name,
            labels: last.labels.clone(),
            jobs,
            is_absent: true,
            is_drained: false,
            has_left: true,
            unavailable: running.gaps_from(DateTime::<Utc>::MIN_UTC).union(&drained),
            expected: drains.iter().map(|drain| drain.period.start..drain.expected_until).collect(),
            daemons: daemons.iter().map(|daemon| (lifetime(daemon, records.now), daemon.labels.clone())).collect(),
        });
    }
    forgotten
}

fn lifetime(daemon: &DaemonRecord, now: DateTime<Utc>) -> Period {
    let is_live = daemon.removed_at.is_none() && now < daemon.seen_at + daemon.stale_after;
    daemon.started_at..if is_live { NO_END } else { daemon.seen_at }
}

fn drain(row: &impl Row) -> Result<Drain, StoreError> {
    Ok(Drain {
        host: column(row, "host")?,
        period: column(row, "drained_from")?..column::<Option<_>>(row, "drained_to")?.unwrap_or(NO_END),
        expected_until: column(row, "expected_until")?,
    })
}

const DRAINS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT host, drained_from, drained_to, {} AS expected_until
FROM host_drains WHERE drained_to IS NULL OR drained_to > $1",
        drain_excuses_until(dialect)
    )
});

/// The first row of each name counts. A starting daemon registers its jobs just before its first heartbeat, and must not
/// seem to have left the cluster in between.
const MEMBERS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT name, labels, CASE WHEN NOT {} THEN seen_at END AS absent_since, 1 AS source, seen_at FROM hosts h
UNION ALL
SELECT host, labels, coalesce(stopped_at, seen_at), 2, seen_at FROM host_jobs
WHERE NOT forgotten AND (stopped_at IS NOT NULL OR seen_at > {})
ORDER BY name, source, seen_at DESC",
        host_is_live!(dialect, "h"),
        dialect.plus("cronlatch_now()", "-1 minute")
    )
});
