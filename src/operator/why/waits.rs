//! Explains why a run is waiting at this moment, with the decision that the daemons make.

use std::collections::HashMap;

use chrono::{DateTime, Utc};

use super::Finding;
use super::attempts::with_run;
use crate::clock::counted;
use crate::fleet::{HostName, HostRow};
use crate::job::{Job, JobName};
use crate::lock::split_slot;
use crate::operator::deadlines;
use crate::operator::full_hosts::FullHosts;
use crate::operator::history::{open_runs, run_by_id};
use crate::operator::redaction::Redact;
use crate::operator::run_details::describe_holder;
use crate::operator::timestamp;
use crate::store::cleanups::{Cleanup, OwedCleanup};
use crate::store::waits::Scope;
use crate::store::{HeldBy, HostDrain, RunRow, Store, StoreError};
use crate::trigger::waiting::{Decision, Definition, HoldCause, WaitFacts, decide};
use crate::trigger::{RunId, RunState, Trigger, TriggerKind};

/// How many waiting runs an answer without a time explains.
const MAX_EXPLAINED: usize = 3;

/// The waiting runs of one job, and what is in their way.
pub(crate) struct WaitEvidence<'a> {
    job: Option<&'a Job>,
    hosts: &'a [HostRow],
    /// Oldest first.
    runs: Vec<WaitFacts>,
    /// The records of its waiting and active runs.
    open: Vec<RunRow>,
    /// The retries that a host has claimed but not started, with the end of their delay.
    claimed_retries: Vec<(RunRow, DateTime<Utc>)>,
    deadlines: HashMap<RunId, DateTime<Utc>>,
    full_hosts: FullHosts,
    drains: Vec<HostDrain>,
    /// The present holders of their locks, and the job's own active runs.
    holders: Vec<HeldBy>,
    /// The earlier waiter for all slots that each run cannot pass.
    exclusive_waiters: HashMap<RunId, HeldBy>,
    cleanups: Vec<OwedCleanup>,
    /// Whether a live host has the job.
    is_loaded: bool,
}

impl<'a> WaitEvidence<'a> {
    /// Cancel safe.
    pub(crate) async fn read(
        store: &Store,
        name: &JobName,
        job: Option<&'a Job>,
        hosts: &'a [HostRow],
    ) -> Result<Self, StoreError> {
        let mut runs = store.wait_facts(Scope::Jobs(&[name.as_str()])).await?;
        runs.sort_by_key(|run| (run.trigger.scheduled_at, run.attempt));
        let mut open = open_runs(store, Some(name)).await?;
        // That list omits the oldest runs of a very long queue, which are the ones to explain.
        for run in runs.iter().take(2 * MAX_EXPLAINED) {
            if open.iter().all(|row| row.run != run.run) {
                open.extend(run_by_id(store, run.run).await?);
            }
        }
        let claimed_retries = read_claimed_retries(store, name, &open).await?;
        let (mut drains, mut holders, mut cleanups) = (Vec::new(), Vec::new(), Vec::new());
        if let Some(first) = runs.first() {
            drains = store.drains_at(first.now).await?;
            drains.retain(|drain| drain.to.is_none());
            cleanups = store.owed_cleanups().await?;
            let is_wanted = |slot: &str| {
                runs.iter().any(|run| is_same_lock(run.lock().0.as_str(), slot))
                    || open.iter().any(|run| run.resource == slot)
            };
            for lock in
                store.locks().await?.iter().filter(|lock| lock.is_live() && is_wanted(lock.holder.resource.as_str()))
            {
                let (slot, token) = (&lock.holder.resource, lock.holder.token);
                let held = store.holder_of(slot, token).await?.unwrap_or_default();
                holders.push(HeldBy { resource: Some(slot.to_string()), since: Some(lock.holder.acquired_at), ..held });
            }
        }
        let is_loaded = runs.is_empty() || store.job(name).await?.is_some_and(|row| !row.hosts.is_empty());
        let exclusive_waiters = read_exclusive_waiters(store, &runs).await?;
        let deadlines = deadlines::read(store, &runs, |_| job).await?;
        let full_hosts = if runs.is_empty() { FullHosts::default() } else { FullHosts::read(store).await? };
        Ok(Self {
            job,
            hosts,
            runs,
            open,
            claimed_retries,
            deadlines,
            full_hosts,
            drains,
            holders,
            exclusive_waiters,
            cleanups,
            is_loaded,
        })
    }

    /// Adds the present cause to the finding about a waiting run. Its record only says how the wait began.
    pub(crate) fn update(&self, finding: &mut Finding) {
        let is_about = |run: RunId| finding.more.get("run").is_some_and(|id| *id == run.to_string());
        if let Some((row, until)) = self.claimed_retries.iter().find(|(row, _)| is_about(row.run)) {
            finding.sentence = describe_claimed_retry(row, *until);
            finding.more.insert("cause".to_owned(), "delay".into());
            return;
        }
        let Some(run) = self.runs.iter().find(|run| is_about(run.run)).filter(|_| finding.kind == "waiting") else {
            return;
        };
        let (cause, sentence) = self.explain(run);
        let first_holder = finding.more.get("held_since").and_then(|since| since.as_str());
        let is_first_holder =
            self.holder(run).and_then(|held| held.since).map(timestamp::json).as_deref() == first_holder;
        if cause != "lock" || !is_first_holder || self.exclusive_waiters.contains_key(&run.run) {
            finding.sentence = prefix(run) + &sentence;
        }
        finding.more.insert("cause".to_owned(), cause.into());
    }

    /// Explains the oldest waiting runs, except those for a scheduled time that is explained anyway.
    pub(crate) fn findings_apart_from(&self, explained: Option<DateTime<Utc>>) -> Vec<Finding> {
        let others = Vec::from_iter(self.runs.iter().filter(|run| Some(counts_for(run)) != explained));
        let mut findings = Vec::from_iter(others.iter().take(MAX_EXPLAINED).filter_map(|run| self.finding(run)));
        if let (Some(last), more @ 1..) = (findings.last_mut(), others.len().saturating_sub(MAX_EXPLAINED)) {
            let job = &others[0].trigger.job;
            last.sentence += &format!(" `cronlatch runs {job} --state waiting` lists {more} more.");
        }
        let retries = self.claimed_retries.iter().filter(|(row, _)| Some(row.scheduled_at) != explained);
        findings.extend(retries.map(|(row, until)| claimed_retry_finding(row, *until)));
        findings
    }

    fn finding(&self, run: &WaitFacts) -> Option<Finding> {
        let ((cause, sentence), time) = (self.explain(run), counts_for(run));
        let kind = match run.kind {
            TriggerKind::Manual if run.manual.rerun_of.is_some() => "manual rerun",
            TriggerKind::Manual => "manual run",
            TriggerKind::CatchUp => "late run",
            TriggerKind::Retry if !run.declined_by.is_empty() => "next attempt",
            TriggerKind::Retry => "retry",
            TriggerKind::Rerun => "crash rerun",
            TriggerKind::Schedule | TriggerKind::After => "run",
        };
        let sentence =
            format!("The {kind} for {} has not started. {}{sentence}", timestamp::display(time), prefix(run));
        let finding =
            Finding::new("waiting", sentence).with("scheduled_at", timestamp::json(time)).with("cause", cause);
        let row = self.open.iter().find(|row| row.run == run.run)?;
        Some(with_run(finding, row, self.blocker(run).filter(|_| cause == "lock")))
    }

    /// Returns the value of the field `cause`, and a sentence.
    fn explain(&self, run: &WaitFacts) -> (&'static str, String) {
        let definition = self.job.filter(|job| job.enabled).map(|job| Definition {
            job,
            loaded_at: run.now,
            is_agreed: true,
            upstream_backlog: 0,
        });
        let (id, at) = (run.run, timestamp::display);
        let deadline = at(self.deadlines[&id]);
        let details = match &run.declined_by[..] {
            [] => format!("deadline {deadline}; run {id}"),
            hosts => format!("declined on {}; deadline {deadline}; run {id}", hosts.join(", ")),
        };
        let held = |until: String| format!("Held until {until} (run {id}). It starts afterwards.");
        match decide(run, definition, None) {
            Decision::Hold(HoldCause::Pause(Some(end)), _) => ("pause", held(format!("the pause ends at {}", at(end)))),
            Decision::Hold(HoldCause::Pause(None), _) => ("pause", held("the job is resumed".to_owned())),
            Decision::Hold(HoldCause::Blackout(end), _) => {
                ("blackout", held(format!("the blackout ends at {}", at(end))))
            }
            Decision::Hold(HoldCause::Delay(end), _) => {
                let delay = if run.kind == TriggerKind::CatchUp { "`catch_up_spacing`" } else { "its retry delay" };
                ("delay", format!("Waiting until {}, because of {delay} (run {id}).", at(end)))
            }
            Decision::Hold(HoldCause::OlderRun, _) => self.explain_backlog(run, &details),
            Decision::Hold(HoldCause::Deadline, _) | Decision::Drop(_) => {
                ("no_daemon", format!("Waiting for a daemon to end its wait or to catch it up ({details})."))
            }
            Decision::Start | Decision::Hold(HoldCause::NewTerms | HoldCause::Definition, _) => {
                self.explain_turn(run, &details)
            }
        }
    }

    fn older_owed_runs(&self, run: &WaitFacts) -> impl Iterator<Item = &WaitFacts> {
        self.runs.iter().filter(|other| {
            other.is_owed
                && other.trigger.target == run.trigger.target
                && other.trigger.scheduled_at < run.trigger.scheduled_at
        })
    }

    fn explain_backlog(&self, run: &WaitFacts, details: &str) -> (&'static str, String) {
        let older = counted(self.older_owed_runs(run).count(), "older run");
        ("older_run", format!("Waiting behind {older} of the job ({details})."))
    }

    /// Explains a run that any eligible host may try to take.
    fn explain_turn(&self, run: &WaitFacts, details: &str) -> (&'static str, String) {
        if let Some(reason) = self.why_no_host(run) {
            return ("no_host", format!("Waiting for a host ({details}): {reason}."));
        }
        // The facts were read for no particular host, so they leave out the order of the runs that require one.
        let is_ahead = |older: &WaitFacts| !older.is_held && older.required_host == run.required_host;
        if run.is_owed && run.required_host.is_some() && self.older_owed_runs(run).any(is_ahead) {
            return self.explain_backlog(run, details);
        }
        let is_blocking_retry = |other: &&WaitFacts| {
            other.kind == TriggerKind::Retry
                && !other.is_held
                && other.trigger.target == run.trigger.target
                && self.live_hosts(run).filter(|host| !self.is_drained(host)).all(|host| other.is_for(host))
        };
        if let Some(retry) = self.runs.iter().find(is_blocking_retry).filter(|_| !run.is_owed) {
            return (
                "retry",
                format!("Waiting for the retry of an earlier run, which is run {} ({details}).", retry.run),
            );
        }
        if let Some(Cleanup { job, host, .. }) = self.cleanup(run) {
            return ("on_stop", format!("Waiting for the unfinished `on_stop` of job {job} on {host} ({details})."));
        }
        match self.holder(run) {
            Some(held) => {
                let (lock, since) = (held.resource.as_deref().unwrap_or_default(), held.since.map(timestamp::display));
                let holder = format!(
                    "Lock {lock} has been held by {} since {}",
                    describe_holder(held),
                    since.unwrap_or_default()
                );
                let waiter = self.exclusive_waiters.get(&run.run).map(describe_holder);
                let waiter = waiter.map(|waiter| format!(" It cannot pass {waiter}, which waits for all slots."));
                ("lock", format!("Waiting for its lock ({details}).{} {holder}.", waiter.unwrap_or_default()))
            }
            None => {
                let hosts = Vec::from_iter(self.live_hosts(run).filter(|host| !self.is_drained(host)));
                let cause = self.full_hosts.describe(&hosts).map_or_default(|cause| format!(": {cause}"));
                ("turn", format!("Waiting for a host with a free run slot to take it ({details}){cause}."))
            }
        }
    }

    /// Returns the waiter for all slots that keeps the run from a free one, or else the holder.
    fn blocker(&self, run: &WaitFacts) -> Option<&HeldBy> {
        let (lock, slots) = run.lock();
        let holds = |held: &&HeldBy| is_same_lock(lock.as_str(), held.resource.as_deref().unwrap_or_default());
        let has_free_slot = self.holders.iter().filter(holds).count() < slots as usize;
        self.exclusive_waiters.get(&run.run).filter(|_| has_free_slot).or_else(|| self.holder(run))
    }

    fn holder(&self, run: &WaitFacts) -> Option<&HeldBy> {
        let holds = |held: &&HeldBy| is_same_lock(run.lock().0.as_str(), held.resource.as_deref().unwrap_or_default());
        // The job's own run blocks it in any slot, and under a former lock.
        let is_own = |held: &&HeldBy| {
            held.job.as_deref() == Some(run.trigger.job.as_str())
                && ["", held.host.as_deref().unwrap_or_default()].contains(&run.trigger.target.as_str())
        };
        let oldest = self.holders.iter().filter(holds).min_by_key(|held| held.since);
        self.holders.iter().find(is_own).or(oldest).filter(|_| !run.queues.is_empty())
    }

    /// Returns an owed cleanup of the run's job or, if its lock has no holder, of another job on that lock.
    fn cleanup(&self, run: &WaitFacts) -> Option<&Cleanup> {
        self.cleanups.iter().map(|owed| &owed.cleanup).find(|cleanup| {
            let has_lock = is_same_lock(run.lock().0.as_str(), cleanup.resource.as_str()) && !run.queues.is_empty();
            (&cleanup.job, &cleanup.target) == (&run.trigger.job, &run.trigger.target)
                || has_lock && self.holder(run).is_none()
        })
    }

    /// Returns the hosts with a daemon that may take the run, whether or not they are drained.
    fn live_hosts(&self, run: &WaitFacts) -> impl Iterator<Item = &HostName> {
        let is_eligible = |host: &&HostRow| {
            host.was_alive_at(run.now)
                && !host.is_lock_service()
                && run.is_for(&host.name)
                && self.job.is_none_or(|job| job.placement.admits(&host.name, &host.labels))
        };
        self.hosts.iter().filter(is_eligible).map(|host| &host.name)
    }

    fn is_drained(&self, host: &HostName) -> bool {
        self.drains.iter().any(|drain| drain.host.as_str() == host.as_str())
    }

    fn why_no_host(&self, run: &WaitFacts) -> Option<String> {
        if self.job.is_some_and(|job| !job.enabled) {
            return Some("the job is disabled".to_owned());
        }
        if self.job.is_some_and(|job| !run.has_valid_parameters(job)) {
            return Some("the job no longer accepts its parameters".to_owned());
        }
        if self.live_hosts(run).any(|host| !self.is_drained(host)) {
            return (!self.is_loaded).then(|| "no live host has loaded the job".to_owned());
        }
        let live = Vec::from_iter(self.live_hosts(run).map(HostName::as_str));
        let only =
            Some(run.required_host.as_deref().unwrap_or(run.trigger.target.as_str())).filter(|it| !it.is_empty());
        let tie = if run.kind == TriggerKind::After && run.required_host.is_some() { " (`same_host`)" } else { "" };
        Some(match (only, live.is_empty()) {
            (Some(host), true) if self.hosts.iter().any(|it| it.name.as_str() == host && it.was_alive_at(run.now)) => {
                format!("only {host} may take it{tie}, and the job's `hosts` or `labels` exclude that")
            }
            (Some(host), true) => format!("only {host} may take it{tie}, and that has no daemon"),
            (Some(host), false) => format!("only {host} may take it{tie}, and that is drained"),
            (None, true) if !run.declined_by.is_empty() => "no other eligible host has a daemon".to_owned(),
            (None, true) => "no eligible host has a daemon".to_owned(),
            (None, false) => format!("every eligible host is drained ({})", live.join(", ")),
        })
    }
}

impl Redact for WaitEvidence<'_> {
    fn redact(&mut self) {
        self.holders.iter_mut().chain(self.exclusive_waiters.values_mut()).for_each(Redact::redact);
    }
}

/// Looks only at the first runs that could start if they had one of several slots.
async fn read_exclusive_waiters(store: &Store, runs: &[WaitFacts]) -> Result<HashMap<RunId, HeldBy>, StoreError> {
    let shares_lock = |run: &&WaitFacts| run.queues.last().is_some_and(|entry| entry.slots > 1 && entry.is_ready);
    let mut waiters = HashMap::new();
    for run in runs.iter().filter(shares_lock).take(2 * MAX_EXPLAINED) {
        let waiter = store.exclusive_waiter(run.lock().0, run.run).await?;
        waiters.extend(waiter.map(|waiter| (run.run, waiter.into_waiter())));
    }
    Ok(waiters)
}

async fn read_claimed_retries(
    store: &Store,
    job: &JobName,
    open: &[RunRow],
) -> Result<Vec<(RunRow, DateTime<Utc>)>, StoreError> {
    let in_progress = store.in_progress(&[job.as_str()]).await?;
    let with_delay = |row: &RunRow| {
        let trigger = Trigger {
            job: job.clone(),
            scheduled_at: row.scheduled_at,
            target: row.target.clone(),
            origin: row.origin.clone(),
        };
        Some((row.clone(), in_progress.iter().find(|it| it.trigger == trigger)?.not_before?))
    };
    let retries = open.iter().filter(|row| row.kind == TriggerKind::Retry && row.state == RunState::Claimed);
    Ok(retries.filter_map(with_delay).collect())
}

fn describe_claimed_retry(row: &RunRow, until: DateTime<Utc>) -> String {
    format!(
        "{}Waiting until {}, because of its retry delay, and then for a run slot (run {}). Host {} keeps the lock meanwhile.",
        super::attempts::prefix(&row.target, row.attempt),
        timestamp::display(until),
        row.run,
        row.host.as_deref().unwrap_or_default()
    )
}

/// A claimed run has the kind `running`, whether or not it has started.
fn claimed_retry_finding(row: &RunRow, until: DateTime<Utc>) -> Finding {
    let sentence = format!(
        "The retry for {} has not started. {}",
        timestamp::display(row.scheduled_at),
        describe_claimed_retry(row, until)
    );
    let finding = Finding::new("running", sentence).with("scheduled_at", timestamp::json(row.scheduled_at));
    with_run(finding.with("cause", "delay"), row, None)
}

fn is_same_lock(slot: &str, other: &str) -> bool {
    split_slot(slot).0 == split_slot(other).0
}

fn counts_for(run: &WaitFacts) -> DateTime<Utc> {
    run.manual.rerun_of.map_or(run.trigger.scheduled_at, |of| of.scheduled_at)
}

fn prefix(run: &WaitFacts) -> String {
    super::attempts::prefix(&run.trigger.target, run.attempt)
}
