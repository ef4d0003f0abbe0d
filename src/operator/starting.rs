//! Triggers by hand: whether they can come to anything, and on whom they are asked of.

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::{Because, Refusal, did_you_mean, restored, when};
use crate::fleet::{HostName, HostRow};
use crate::job::{Job, JobName, judge_parameters};
use crate::store::{HostDrain, JobHost, JobRow, PausedJob, SharedStore, StartWish, StoreError};
use crate::trigger::Particulars;

/// What somebody wants to be run.
#[derive(Clone, Debug)]
pub struct Start {
    /// The job.
    pub job: JobName,
    /// On this host only; else on any that may, or of a job that runs on every host on all of them.
    pub host: Option<HostName>,
    /// Who, for people.
    pub by: String,
    /// Why, in their words.
    pub reason: Option<String>,
    /// Whether a pause is no reason not to.
    pub even_if_paused: bool,
    /// When, if not now.
    pub at: Option<DateTime<Utc>>,
    /// What else they say.
    pub particulars: Particulars,
}

/// A job as a schedule has it that is at hand. Another host's may differ, but who edits this one wants to know at once.
#[derive(Clone, Copy, Debug)]
pub struct InFile<'a> {
    /// The job.
    pub job: &'a Job,
    /// Where it stands: the path of the schedule file, say.
    pub file: &'a str,
}

/// A trigger that was asked for.
#[derive(Clone, Copy, Debug)]
pub struct AskedStart {
    /// The name of the request.
    pub request: Uuid,
    /// The instant of the trigger, by the database's clock.
    pub at: DateTime<Utc>,
}

impl Start {
    /// Asks for it, once for each host that is meant, unless it can't come to anything. `row` is the job as the tables
    /// have it.
    ///
    /// # Errors
    /// [`StoreError`]; of several hosts some may have been asked.
    ///
    /// # Cancel safety
    /// Dropped, it may have been asked for.
    pub async fn ask(
        &self,
        store: &SharedStore,
        row: &JobRow,
        in_file: Option<InFile<'_>>,
    ) -> Result<Result<Vec<AskedStart>, Refusal>, StoreError> {
        let (live, known) = (store.hosts().await?, store.known_hosts().await?);
        // A drain and a pause may be over by then.
        let drains = if self.at.is_none() { store.drains().await? } else { Vec::new() };
        let meant = match self.judge(row, in_file, Fleet { live: &live, known: &known, drains: &drains }) {
            Ok(meant) => meant,
            Err(refusal) => {
                // A daemon that starts while the database is behind does not register, so it looks dead.
                let behind = match refusal.because {
                    Because::Unavailable => restored::behind_with_fix(&store.counter().await?),
                    _ => None,
                };
                let text = format!("cannot start job {}: {}", self.job, behind.as_ref().unwrap_or(&refusal.text));
                return Ok(Err(Refusal { text, ..refusal }));
            }
        };
        let mut asked = Vec::with_capacity(meant.len());
        for host in meant {
            asked.push(self.ask_one(store, host).await?);
        }
        Ok(Ok(asked))
    }

    async fn ask_one(&self, store: &SharedStore, host: Option<HostName>) -> Result<AskedStart, StoreError> {
        let request = Uuid::now_v7();
        let wish = StartWish {
            request,
            job: self.job.clone(),
            host,
            by: self.by.clone(),
            reason: self.reason.clone(),
            even_if_paused: self.even_if_paused,
            at: self.at,
            particulars: self.particulars.clone(),
        };
        let at = match store.request_start(&wish).await {
            // The same request: it is one trigger, however often it is sent.
            Err(error) if error.is_unknown() => store.request_start(&wish).await?,
            answer => answer?,
        };
        Ok(AskedStart { request, at })
    }

    /// Which hosts are asked, each for a trigger; `None` for one of whichever host comes first.
    fn judge(
        &self,
        row: &JobRow,
        in_file: Option<InFile<'_>>,
        fleet: Fleet<'_>,
    ) -> Result<Vec<Option<HostName>>, Refusal> {
        let meant = self.meant(row, fleet)?;
        in_file.map_or(Ok(()), |in_file| self.check_file(in_file, fleet.live))?;
        let meant = undrained(row, meant, in_file, fleet)?;
        match &row.pause {
            Some(pause) if !self.even_if_paused && self.at.is_none() => Err(Refusal::needless(paused_in_words(pause))),
            _ => Ok(meant),
        }
    }

    fn meant(&self, row: &JobRow, fleet: Fleet<'_>) -> Result<Vec<Option<HostName>>, Refusal> {
        let names = |hosts: &[&JobHost]| names(hosts.iter().map(|known| &known.host));
        if fleet.live.is_empty() {
            return Err(Refusal::unavailable("no daemon is running"));
        }
        let having: Vec<&JobHost> = row.hosts.iter().collect();
        if having.is_empty() {
            let alive = self::names(fleet.live.iter().map(|host| &host.name));
            return Err(Refusal::senseless(format!("no live host has loaded it; live hosts: {alive}")));
        }
        let runs_on_every = having.iter().any(|known| known.own_triggers);
        let able = having.iter().copied().filter(|known| known.own_triggers == runs_on_every);
        let able: Vec<&JobHost> =
            able.filter(|known| self.host.as_ref().is_none_or(|host| known.host == *host)).collect();
        if able.is_empty() {
            return Err(self.not_there(fleet, &names(&having)));
        }
        let taking: Vec<&JobHost> = able.iter().copied().filter(|known| !known.draining).collect();
        if taking.is_empty() {
            return Err(Refusal::unavailable(format!(
                "every host that could run it is shutting down: {}",
                names(&able)
            )));
        }
        if !runs_on_every {
            return Ok(vec![self.host.clone()]);
        }
        let mut hosts: Vec<_> = taking.iter().map(|known| Some(known.host.clone())).collect();
        hosts.dedup();
        Ok(hosts)
    }

    /// Why the host that was named can't take it.
    fn not_there(&self, fleet: Fleet<'_>, having: &str) -> Refusal {
        let host = self.host.as_ref().map_or("", HostName::as_str);
        let having = format!("live hosts with this job: {having}");
        if fleet.live.iter().any(|row| row.name.as_str() == host) {
            return Refusal::senseless(format!("host {host:?} has not loaded it; {having}"));
        }
        match fleet.known.iter().filter(|row| row.name.as_str() == host).map(|row| row.seen_at).max() {
            Some(seen) => {
                let seen = when::relative(seen.min(Utc::now()), Utc::now());
                Refusal::unavailable(format!("host {host:?} is down or unreachable (last seen {seen}); {having}"))
            }
            None => {
                let meant = did_you_mean(host, fleet.live.iter().map(|row| row.name.as_str()));
                Refusal::senseless(format!("no host {host:?} ({having}){meant}"))
            }
        }
    }

    /// What the schedule that is at hand says against it.
    fn check_file(&self, InFile { job, file }: InFile<'_>, live: &[HostRow]) -> Result<(), Refusal> {
        if !job.enabled {
            return Err(Refusal::senseless(format!("it is disabled in {file} (`enabled = false`)")));
        }
        let is_meant = |host: &&HostRow| self.host.as_ref().is_none_or(|meant| host.name == *meant);
        judge_parameters(&job.parameters, &self.particulars.parameters)
            .map_err(|wrong| Refusal::senseless(wrong.to_string()))?;
        let may_run = |host: &HostRow| job.placement.admits(&host.name, &host.labels);
        if live.iter().filter(is_meant).any(may_run) {
            return Ok(());
        }
        Err(Refusal::senseless(match &self.host {
            Some(host) => {
                let able = names(live.iter().filter(|host| may_run(host)).map(|host| &host.name));
                let able = if able.is_empty() { "none".to_owned() } else { able };
                let asks = &job.placement;
                format!("host {host} is not eligible, because the job requires {asks}; eligible live hosts: {able}")
            }
            None => stranded(job, live),
        }))
    }
}

/// Those who may be asked.
#[derive(Clone, Copy)]
struct Fleet<'a> {
    live: &'a [HostRow],
    /// Those that are gone included.
    known: &'a [HostRow],
    drains: &'a [HostDrain],
}

/// Those of the hosts that take anything; of all, if one does that has the job and, by the schedule at hand, may run it.
fn undrained(
    row: &JobRow,
    mut meant: Vec<Option<HostName>>,
    in_file: Option<InFile<'_>>,
    fleet: Fleet<'_>,
) -> Result<Vec<Option<HostName>>, Refusal> {
    let is_drained = |host: &HostName| fleet.drains.iter().any(|drain| drain.host == *host);
    let admits =
        |host: &HostRow| in_file.is_none_or(|InFile { job, .. }| job.placement.admits(&host.name, &host.labels));
    let may_run = |name: &HostName| fleet.live.iter().any(|host| host.name == *name && admits(host));
    let able: Vec<&JobHost> = row.hosts.iter().filter(|known| may_run(&known.host)).collect();
    meant.retain(|host| match host {
        Some(host) => !is_drained(host),
        None => able.iter().any(|known| !known.draining && !is_drained(&known.host)),
    });
    if !meant.is_empty() {
        return Ok(meant);
    }
    let in_the_way = fleet.drains.iter().filter(|drain| able.iter().any(|known| known.host == drain.host));
    let lines: String = in_the_way.map(|drain| format!("\n  {} is {}", drain.host, drain.in_words())).collect();
    Err(Refusal::unavailable(format!(
        "every host that could run it is drained; undrain one with `cronlatch hosts undrain HOST`{lines}"
    )))
}

fn names<'a>(hosts: impl Iterator<Item = &'a HostName>) -> String {
    let mut names: Vec<_> = hosts.map(HostName::as_str).collect();
    names.sort_unstable();
    names.dedup();
    names.join(", ")
}

fn stranded(job: &Job, live: &[HostRow]) -> String {
    let alive = names(live.iter().map(|host| &host.name));
    format!("no live host is eligible, because the job requires {}; live hosts: {alive}", job.placement)
}

fn paused_in_words(pause: &PausedJob) -> String {
    let by = pause.by.as_deref().map(|by| format!(" by {by}")).unwrap_or_default();
    let why = pause.reason.as_deref().map(|reason| format!(" ({reason})")).unwrap_or_default();
    let until = pause.until.map(|until| format!(" until {}", when::people(until))).unwrap_or_default();
    format!("it was paused{by} at {}{until}{why}; resume it, or use `--even-if-paused`", when::people(pause.from))
}
