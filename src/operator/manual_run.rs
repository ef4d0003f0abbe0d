//! Validates and submits manual triggers.

pub(crate) mod idempotency;
mod parameters;
mod rerun;
mod unrepaired;

use chrono::{DateTime, Utc};
use uuid::Uuid;

pub(crate) use self::rerun::Repetition;
pub(crate) use self::unrepaired::Unrepaired;
use super::refusal::Interface;
use super::{Refusal, RefusalKind, did_you_mean, restored, timestamp};
use crate::fleet::{HostName, HostRow};
use crate::job::{Job, JobName, validate_parameters};
use crate::store::members::AbsentHost;
use crate::store::{HostDrain, JobHost, JobRow, ManualRequest, PausedJob, Store, StoreError};
use crate::trigger::ManualDetails;

/// An operator's request to run a job.
#[derive(Clone, Debug)]
pub struct RunRequest {
    /// The job to run.
    pub job: JobName,
    /// The host to run on. `None` means any eligible host, or all of them if the job runs on every host.
    pub host: Option<HostName>,
    /// The requesting user, for display.
    pub by: String,
    /// The reason that the user gave.
    pub reason: Option<String>,
    /// Whether to run the job even if it is paused.
    pub even_if_paused: bool,
    /// The scheduled time. `None` means now.
    pub at: Option<DateTime<Utc>>,
    /// Parameters and other details of the trigger.
    pub manual: ManualDetails,
}

/// A [`LocalJob`] whose job is decoded.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LocalJob<'a> {
    pub job: &'a Job,
    pub file: &'a str,
}

/// A manual trigger that was stored in the database.
#[derive(Clone, Copy, Debug)]
pub struct SubmittedTrigger {
    /// The request ID.
    pub request: Uuid,
    /// The scheduled time, by the database's clock.
    pub at: DateTime<Utc>,
}

impl RunRequest {
    /// Validates the request and stores one trigger for each target host. `row` is the job's row in the database.
    ///
    /// Returns a [`Refusal`] if the job could not run. After a [`StoreError`], or if the future is dropped, some of the
    /// triggers may have been stored.
    pub(crate) async fn submit(
        &self,
        store: &Store,
        row: &JobRow,
        local: Option<LocalJob<'_>>,
    ) -> Result<Result<Vec<SubmittedTrigger>, Refusal>, StoreError> {
        let targets = match self.targets(store, row, local, Interface::CommandLine).await? {
            Ok(targets) => targets,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let mut submitted = Vec::with_capacity(targets.len());
        for host in targets {
            submitted.push(self.submit_one(store, host).await?);
        }
        Ok(Ok(submitted))
    }

    /// Validates the request and returns the host of each trigger to store. Cancel safe.
    pub(crate) async fn targets(
        &self,
        store: &Store,
        row: &JobRow,
        local: Option<LocalJob<'_>>,
        interface: Interface,
    ) -> Result<Result<Vec<Option<HostName>>, Refusal>, StoreError> {
        let (live, known) = (store.hosts().await?, store.known_hosts().await?);
        // Drains and pauses are ignored for a future trigger, because they may have ended by then.
        let drains = if self.at.is_none() { store.drains().await? } else { Vec::new() };
        let absent = if self.host.is_some() { store.absent_hosts().await? } else { Vec::new() };
        let cluster = ClusterHosts { live: &live, known: &known, absent: &absent, drains: &drains };
        match self.validate(row, local, cluster, interface) {
            Ok(targets) => Ok(Ok(targets)),
            Err(refusal) => {
                // Heartbeats cannot be written to a full disk, so every daemon looks dead.
                if let Some(cause) = store.full_disk().filter(|_| live.is_empty()) {
                    return Ok(Err(Refusal::unavailable(format!(
                        "cannot start job {}: {cause}; free some space",
                        self.job
                    ))));
                }
                // A daemon that starts while the database is behind does not register, so it looks dead.
                let behind = match refusal.because {
                    RefusalKind::Unavailable => restored::behind_with_fix(&store.counter().await?),
                    _ => None,
                };
                let mut text = format!("cannot start job {}: {}", self.job, behind.as_ref().unwrap_or(&refusal.text));
                let follows_host = self.manual.rerun_of.is_some() && local.is_some_and(|it| it.job.same_host);
                if follows_host && refusal.because != RefusalKind::Needless {
                    text += "\n  With `same_host`, a rerun goes to the host of the upstream run unless `--host` names another.";
                }
                Ok(Err(Refusal { text, ..refusal }))
            }
        }
    }

    pub(super) fn record(&self, request: Uuid, host: Option<HostName>) -> ManualRequest {
        ManualRequest {
            request,
            job: self.job.clone(),
            host,
            by: self.by.clone(),
            reason: self.reason.clone(),
            even_if_paused: self.even_if_paused,
            at: self.at,
            manual: self.manual.clone(),
        }
    }

    async fn submit_one(&self, store: &Store, host: Option<HostName>) -> Result<SubmittedTrigger, StoreError> {
        let request = Uuid::now_v7();
        let record = self.record(request, host);
        let at = match store.request_start(&record).await {
            // Resending is safe, because the request ID makes the call idempotent. If that fails too, only the first
            // error shows that the request may exist.
            Err(error) if error.may_have_committed() => store.request_start(&record).await.map_err(|_| error)?,
            result => result?,
        };
        Ok(SubmittedTrigger { request, at })
    }

    /// Returns the target host of each trigger to store. `None` is a trigger that any host can claim.
    fn validate(
        &self,
        row: &JobRow,
        local: Option<LocalJob<'_>>,
        cluster: ClusterHosts<'_>,
        interface: Interface,
    ) -> Result<Vec<Option<HostName>>, Refusal> {
        let targets = self.candidate_targets(row, cluster)?;
        local.map_or(Ok(()), |local| self.check_local_job(local, cluster.live))?;
        let targets = remove_drained(row, targets, local, cluster)?;
        match &row.pause {
            Some(pause) if !self.even_if_paused && self.at.is_none() => {
                Err(Refusal::not_applicable(describe_pause(pause, interface)))
            }
            _ => Ok(targets),
        }
    }

    fn candidate_targets(&self, row: &JobRow, cluster: ClusterHosts<'_>) -> Result<Vec<Option<HostName>>, Refusal> {
        let host_list = |hosts: &[&JobHost]| join_names(hosts.iter().map(|known| &known.host));
        if cluster.live.is_empty() {
            return Err(Refusal::unavailable("no daemon is running"));
        }
        let with_job: Vec<&JobHost> = row.hosts.iter().collect();
        if with_job.is_empty() {
            let alive = join_names(cluster.live.iter().filter(|host| !host.is_lock_service()).map(|host| &host.name));
            let alive = if alive.is_empty() { "only lock services" } else { &alive };
            return Err(Refusal::invalid(format!("no live host has loaded it; live hosts: {alive}")));
        }
        let runs_on_every_host = with_job.iter().any(|known| known.own_triggers);
        let mut eligible = with_job.clone();
        eligible.retain(|known| known.own_triggers == runs_on_every_host && self.allows_host(&known.host));
        if eligible.is_empty() {
            if let Some(chosen) = with_job.iter().find(|known| self.allows_host(&known.host)) {
                let own = Vec::from_iter(with_job.iter().copied().filter(|known| known.own_triggers));
                return Err(Refusal::invalid(format!(
                    "it has `run_on = \"every\"` on {}, but host {:?} has no run of its own, because it has another \
                     `run_on` or is not eligible; compare the job's `run_on`, `hosts` and `labels` on these hosts",
                    host_list(&own),
                    chosen.host.as_str()
                )));
            }
            let mut alternatives = host_list(&with_job);
            if self.manual.rerun_of.is_some() && !runs_on_every_host {
                alternatives += "; `--host` chooses one of them";
            }
            return Err(self.host_refusal(cluster, &alternatives));
        }
        let accepting: Vec<&JobHost> = eligible.iter().copied().filter(|known| !known.draining).collect();
        if accepting.is_empty() {
            let stopping = host_list(&eligible);
            return Err(Refusal::unavailable(format!("every host that could run it is shutting down: {stopping}")));
        }
        if !runs_on_every_host {
            return Ok(vec![self.host.clone()]);
        }
        let mut hosts: Vec<_> = accepting.iter().map(|known| Some(known.host.clone())).collect();
        hosts.dedup();
        Ok(hosts)
    }

    fn allows_host(&self, host: &HostName) -> bool {
        self.host.as_ref().is_none_or(|requested| requested == host)
    }

    /// Explains why the requested host cannot run the job.
    fn host_refusal(&self, cluster: ClusterHosts<'_>, with_job: &str) -> Refusal {
        let host = self.host.as_ref().map_or("", HostName::as_str);
        let with_job = format!("live hosts with this job: {with_job}");
        if cluster.live.iter().any(|row| row.name.as_str() == host) {
            return Refusal::invalid(format!("host {host:?} has not loaded it; {with_job}"));
        }
        if let Some(absent) = cluster.absent.iter().find(|absent| absent.name.as_str() == host) {
            return Refusal::invalid(format!("host {host:?} is {}; {with_job}", absent.state()));
        }
        match cluster.known.iter().filter(|row| row.name.as_str() == host).map(|row| row.seen_at).max() {
            Some(seen) => {
                let seen = timestamp::relative(seen.min(Utc::now()), Utc::now());
                Refusal::unavailable(format!("host {host:?} is down or unreachable (last seen {seen}); {with_job}"))
            }
            None => {
                let suggestion = did_you_mean(host, cluster.live.iter().map(|row| row.name.as_str()));
                Refusal::invalid(format!("no host {host:?} ({with_job}){suggestion}"))
            }
        }
    }

    /// Checks the request against the local definition of the job.
    fn check_local_job(&self, LocalJob { job, file }: LocalJob<'_>, live: &[HostRow]) -> Result<(), Refusal> {
        if !job.enabled {
            return Err(Refusal::invalid(format!("it is disabled in {file} (`enabled = false`)")));
        }
        match &self.manual {
            ManualDetails { rerun_of: Some(_), parameters } => job.validate_with_inherited(parameters),
            ManualDetails { rerun_of: None, parameters } => validate_parameters(&job.parameters, parameters),
        }
        .map_err(Refusal::invalid)?;
        let may_run = |host: &HostRow| !host.is_lock_service() && job.placement.admits(&host.name, &host.labels);
        if live.iter().any(|host| self.allows_host(&host.name) && may_run(host)) {
            return Ok(());
        }
        Err(Refusal::invalid(match &self.host {
            Some(host) => {
                let eligible = join_names(live.iter().filter(|host| may_run(host)).map(|host| &host.name));
                let eligible = if eligible.is_empty() { "none".to_owned() } else { eligible };
                let required = &job.placement;
                format!(
                    "host {host} is not eligible, because the job requires {required}; eligible live hosts: {eligible}"
                )
            }
            None => {
                let alive = join_names(live.iter().map(|host| &host.name));
                format!("no live host is eligible, because the job requires {}; live hosts: {alive}", job.placement)
            }
        }))
    }
}

#[derive(Clone, Copy)]
struct ClusterHosts<'a> {
    live: &'a [HostRow],
    /// Includes dead hosts.
    known: &'a [HostRow],
    /// Read only if the request names a host.
    absent: &'a [AbsentHost],
    drains: &'a [HostDrain],
}

/// Removes the drained hosts from `targets`. The any-host target remains if some host that has the job is eligible and
/// is neither drained nor stopping.
fn remove_drained(
    row: &JobRow,
    mut targets: Vec<Option<HostName>>,
    local: Option<LocalJob<'_>>,
    cluster: ClusterHosts<'_>,
) -> Result<Vec<Option<HostName>>, Refusal> {
    let is_drained = |host: &HostName| cluster.drains.iter().any(|drain| drain.host == *host);
    let admits =
        |host: &HostRow| local.is_none_or(|LocalJob { job, .. }| job.placement.admits(&host.name, &host.labels));
    let may_run = |name: &HostName| cluster.live.iter().any(|host| host.name == *name && admits(host));
    let eligible: Vec<&JobHost> = row.hosts.iter().filter(|known| may_run(&known.host)).collect();
    targets.retain(|host| match host {
        Some(host) => !is_drained(host),
        None => eligible.iter().any(|known| !known.draining && !is_drained(&known.host)),
    });
    if !targets.is_empty() {
        return Ok(targets);
    }
    let blocking = cluster.drains.iter().filter(|drain| eligible.iter().any(|known| known.host == drain.host));
    let lines: String = blocking.map(|drain| format!("\n  {} is {}", drain.host, drain.describe())).collect();
    Err(Refusal::unavailable(format!(
        "every host that could run it is drained; undrain one with `cronlatch hosts undrain HOST`{lines}"
    )))
}

fn join_names<'a>(hosts: impl Iterator<Item = &'a HostName>) -> String {
    let mut sorted: Vec<_> = hosts.map(HostName::as_str).collect();
    sorted.sort_unstable();
    sorted.dedup();
    sorted.join(", ")
}

fn describe_pause(pause: &PausedJob, interface: Interface) -> String {
    let alternative = match interface {
        Interface::CommandLine => ", or use `--even-if-paused`",
        Interface::Api => ", or send `\"even_if_paused\": true`",
        Interface::WebUi => " first",
    };
    let by = pause.by.as_deref().map_or_default(|by| format!(" by {by}"));
    let why = pause.reason.as_deref().map_or_default(|reason| format!(" ({reason})"));
    let until = pause.until.map_or_default(|until| format!(" until {}", timestamp::display(until)));
    format!("it was paused{by} at {}{until}{why}; resume it{alternative}", timestamp::display(pause.from))
}
