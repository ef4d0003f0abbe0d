//! Answers the questions that several checks ask about a trace.

use std::cell::RefCell;
use std::collections::BTreeMap;

use super::Violation;
use super::spans::Spans;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Action, Files, Job, SECOND, Scenario, Step};
use crate::simulation::trace::{Execution, NEVER, Period, Request, Row, State, Trace, clock, short};

/// How long a daemon may take to start, to reconnect or to notice a change.
pub const GRACE: Time = 12 * SECOND;

pub const FAULTS: &[State] =
    &[State::Down, State::Stopping, State::Upgrading, State::Cut, State::Degraded, State::Suspended];

pub struct Model<'a> {
    pub scenario: &'a Scenario,
    pub trace: &'a Trace,
    pub now: Time,
    /// The attempts at each trigger, in order.
    pub triggers: Vec<Vec<&'a Row>>,
    /// Each version of the files, with the first and last time at which it may have had an effect.
    versions: Vec<(Time, Time, &'a Files)>,
    executions: BTreeMap<&'a str, &'a Execution>,
    /// The results of `may_be_held_up` so far.
    held_up: RefCell<BTreeMap<String, bool>>,
    violations: RefCell<Vec<Violation>>,
}

/// Returns the name of a lock, given that of one of its slots.
pub fn lock_of(slot: &str) -> &str {
    slot.split("#slot").next().unwrap()
}

impl Row {
    pub fn name(&self) -> String {
        format!(
            "{}@{}#{} ({}, {} {})",
            self.job,
            clock(self.at),
            self.attempt,
            short(&self.id),
            self.state,
            self.reason
        )
    }

    pub fn ended(&self) -> Time {
        self.finished.unwrap_or(NEVER)
    }

    /// `declines` verifies these records.
    pub fn is_declined(&self) -> bool {
        self.state == "skipped" && ["declined", "all_declined"].contains(&self.reason.as_str())
    }

    /// When it stopped waiting.
    pub fn waited_until(&self) -> Time {
        self.claimed.unwrap_or(self.ended())
    }
}

impl Execution {
    pub fn name(&self) -> String {
        format!("{}@{}#{} ({}) on {}", self.job, clock(self.time), self.attempt, short(&self.run), self.host)
    }

    /// Whether cronlatch or a crash ended it.
    pub fn was_stopped(&self) -> bool {
        self.end != NEVER && (self.exit_code.is_none() || self.had_term)
    }

    pub fn forbids_retry(&self, job: &Job) -> bool {
        !self.had_term && self.exit_code.is_some_and(|code| job.lists_code("no_retry_codes", code))
    }

    pub fn succeeded(&self) -> bool {
        // Run rule 9.
        let kill_counts = match self.definition.text("on_background_kill") {
            "" => !self.definition.has("_leaves_session"),
            policy => policy == "fail",
        };
        self.exit_code.is_some_and(|code| self.definition.is_success(code)) && !(self.leaves_process && kill_counts)
    }

    pub fn declined(&self) -> bool {
        !self.had_term && self.exit_code.is_some_and(|code| self.definition.lists_code("decline_codes", code))
    }
}

impl<'a> Model<'a> {
    pub fn new(scenario: &'a Scenario, trace: &'a Trace, now: Time) -> Self {
        let mut triggers: BTreeMap<_, Vec<&Row>> = BTreeMap::new();
        for row in trace.rows.values() {
            triggers.entry((&row.job, row.at, &row.target, &row.origin)).or_default().push(row);
        }
        triggers.values_mut().for_each(|attempts| attempts.sort_by_key(|row| row.attempt));
        let executions = trace.executions.iter().map(|execution| (execution.run.as_str(), execution)).collect();
        let (triggers, versions) = (triggers.into_values().collect(), Vec::new());
        let (held_up, violations) = Default::default();
        let mut model = Self { scenario, trace, now, triggers, versions, executions, held_up, violations };
        for (index, (written, files)) in trace.versions.iter().enumerate() {
            // The database knows a version until a daemon has registered the next one.
            let loaded = trace.periods.iter().filter(|period| period.state == State::Loaded(index)).map(|it| it.to);
            let replaced = loaded.chain([trace.versions.get(index + 1).map_or(NEVER, |next| next.0)]).max().unwrap();
            let mut until = replaced;
            while let Some(fault) = model
                .faults()
                .filter(|it| !model.has_left(&it.of) || it.to != NEVER)
                .find(|it| it.from <= until + GRACE && until < it.to)
            {
                until = fault.to;
            }
            model.versions.push((*written, until + if until == replaced { 2 * SECOND } else { GRACE }, files));
        }
        model
    }

    pub fn report(&self, rule: &str, text: String) {
        self.violations.borrow_mut().push(Violation { rule: rule.to_owned(), text });
    }

    pub fn into_violations(self) -> Vec<Violation> {
        self.violations.into_inner()
    }

    pub fn rows(&self) -> impl Iterator<Item = &'a Row> + use<'a> {
        self.trace.rows.values()
    }

    pub fn hosts(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.scenario.hosts.iter().filter(|(_, daemon)| !daemon.contains_key("host")).map(|(name, _)| name.as_str())
    }

    /// Whether the host has gone down for good.
    pub fn has_left(&self, host: &str) -> bool {
        let leaves = |step: &Step| matches!(&step.action, Action::Leave { host: name, .. } if name == host);
        self.scenario.steps.iter().any(leaves) && self.was(host, State::Down, self.now, self.now)
    }

    pub fn remaining_hosts(&self) -> impl Iterator<Item = &'a str> {
        self.hosts().filter(|host| !self.has_left(host))
    }

    pub fn jobs(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.scenario.files.jobs.keys().map(String::as_str)
    }

    pub fn execution(&self, row: &Row) -> Option<&'a Execution> {
        self.executions.get(row.id.as_str()).copied()
    }

    pub fn request(&self, row: &Row) -> Option<&'a Request> {
        self.trace.requests.iter().find(|request| request.id == row.origin)
    }

    /// Whether the run was requested with `--even-if-paused`.
    pub fn overrides_pause(&self, row: &Row) -> bool {
        self.request(row).is_some_and(|request| request.even_if_paused)
    }

    /// Returns the run whose success queued a downstream run.
    pub fn upstream(&self, row: &Row) -> Option<&'a Row> {
        self.trace.rows.get(&row.origin)
    }

    /// Returns the first attempt of the run with which a chain began.
    pub fn root(&self, row: &Row) -> &'a Row {
        self.upstream(row).map_or_else(|| self.attempts(row)[0], |upstream| self.root(upstream))
    }

    /// Whether a run belongs to a backfill or follows one of its runs.
    pub fn is_of_backfill(&self, row: &Row) -> bool {
        let is_repeated = |request: &Request| request.is_backfill && request.repeats == Some(row.at);
        self.request(row).is_some_and(|request| request.is_backfill)
            || self.upstream(row).is_some() && self.trace.requests.iter().any(is_repeated)
    }

    /// Whether a backfill may have been in the way of a run: directly, or through the runs that it had held up.
    pub fn may_follow_backfill(&self, row: &Row) -> bool {
        let is_in_the_way = |it: &Row| {
            (it.job == row.job || lock_of(&it.lock) == lock_of(&row.lock))
                && it.created <= row.waited_until()
                && row.created <= it.ended()
        };
        let is_held_up = |it: &Row| it.created < row.created && self.may_be_held_up(it);
        self.rows().any(|it| is_in_the_way(it) && (self.is_of_backfill(it) || is_held_up(it)))
    }

    pub fn may_be_held_up(&self, row: &Row) -> bool {
        if let Some(known) = self.held_up.borrow().get(&row.id) {
            return *known;
        }
        let is_held_up = self.may_follow_backfill(row) || self.upstream(row).is_some_and(|it| self.may_be_held_up(it));
        self.held_up.borrow_mut().insert(row.id.clone(), is_held_up);
        is_held_up
    }

    /// Returns the scheduled time that a run counts for.
    pub fn time(&self, row: &Row) -> Time {
        self.request(row).and_then(|request| request.repeats).unwrap_or(row.at)
    }

    pub fn attempts(&self, row: &Row) -> &[&'a Row] {
        self.triggers.iter().find(|attempts| attempts.iter().any(|other| other.id == row.id)).unwrap()
    }

    /// Returns how many retries a trigger has used. The attempt after a declined one is none.
    pub fn retries_used(&self, attempts: &[&Row]) -> i64 {
        attempts.windows(2).filter(|pair| pair[1].kind == "retry" && !pair[0].is_declined()).count() as i64
    }

    pub fn was_cancelled(&self, row: &Row) -> bool {
        self.trace.cancelled.contains(&row.id)
    }

    pub fn files(&self, from: Time, to: Time) -> impl Iterator<Item = &'a Files> {
        self.versions.iter().filter(move |(first, last, _)| *first <= to && from <= *last).map(|version| version.2)
    }

    /// Returns each definition of the job, with the first and last time at which it may have had an effect.
    pub fn definitions(&self, job: &str) -> impl Iterator<Item = (Time, Time, &'a Job)> {
        self.versions.iter().map(move |(first, last, files)| (*first, *last, &files.jobs[job]))
    }

    /// Returns the job's scheduled times. Of weeks in which nothing happens, it returns only the first and last ones.
    pub fn significant_times(&self, job: &Job, from: Time, to: Time) -> Vec<Time> {
        const EDGE: usize = 500;
        let mut times = job.times(from, to.min(self.now));
        if times.len() > 2 * EDGE {
            times.drain(EDGE..times.len() - EDGE);
        }
        times
    }

    /// Whether each definition that the job had during this time is enabled and meets the condition.
    pub fn always(&self, job: &str, from: Time, to: Time, condition: impl Fn(&Job) -> bool) -> bool {
        self.files(from, to).map(|files| &files.jobs[job]).all(|job| job.is_enabled() && condition(job))
    }

    pub fn ever(&self, job: &str, from: Time, to: Time, condition: impl Fn(&Job) -> bool) -> bool {
        self.files(from, to).any(|files| condition(&files.jobs[job]))
    }

    /// Returns the job's definition if it was enabled and had only one during this time.
    pub fn stable(&self, job: &str, from: Time, to: Time) -> Option<&'a Job> {
        let first = &self.files(from, to).next()?.jobs[job];
        self.always(job, from, to, |other| other == first).then_some(first)
    }

    pub fn admits(&self, job: &Job, host: &str) -> bool {
        self.scenario.hosts.get(host).is_some_and(|daemon| job.admits(host, daemon))
    }

    /// Whether neither `--host` nor `same_host` has tied the run to one host.
    pub fn is_for_any_host(&self, row: &Row) -> bool {
        self.request(row).is_none_or(|request| request.host.is_none())
            && !self.ever(&row.job, row.created, row.waited_until(), |job| job.has("same_host"))
    }

    /// Whether the host may take this run of the job.
    pub fn may_take(&self, job: &Job, row: &Row, host: &str) -> bool {
        let upstream =
            self.upstream(row).filter(|_| job.has("same_host")).and_then(|upstream| upstream.host.as_deref());
        let requested = self.request(row).and_then(|request| request.host.as_deref()).or(upstream);
        self.admits(job, host) && requested.is_none_or(|it| it == host) && (row.target.is_empty() || row.target == host)
    }

    pub fn periods(&self, of: &str, state: State) -> impl Iterator<Item = &'a Period> {
        self.trace.periods.iter().filter(move |it| it.state == state && (it.of == of || it.of.is_empty()))
    }

    /// When the host or job was in one of these states.
    pub fn during(&self, of: &str, states: &[State]) -> Spans {
        states.iter().flat_map(|state| self.periods(of, *state)).map(|period| (period.from, period.to)).collect()
    }

    pub fn was(&self, of: &str, state: State, from: Time, to: Time) -> bool {
        self.periods(of, state).any(|period| period.from <= to && from <= period.to)
    }

    fn faults(&self) -> impl Iterator<Item = &'a Period> + use<'a> {
        self.trace.periods.iter().filter(|period| FAULTS.contains(&period.state))
    }

    /// Whether the host's daemon ran without any fault during this time, and had recovered from the last one.
    pub fn is_healthy(&self, host: &str, from: Time, to: Time) -> bool {
        !self.faults().any(|it| (it.of == host || it.of.is_empty()) && it.from <= to && from - GRACE <= it.to)
    }

    pub fn is_calm(&self, from: Time, to: Time) -> bool {
        self.hosts().all(|host| self.is_healthy(host, from, to))
    }

    /// Whether a run must not be skipped or given up early.
    pub fn is_owed(&self, row: &Row) -> bool {
        row.attempt > 1 || self.is_of_owed_trigger(row)
    }

    fn is_of_owed_trigger(&self, row: &Row) -> bool {
        let first = self.attempts(row)[0];
        match first.kind {
            "catch_up" => self.always(&row.job, row.at, first.ended(), |job| job.text("catch_up") == "all"),
            "after" => self.upstream(row).is_some_and(|upstream| self.is_of_owed_trigger(upstream)),
            _ => self.request(row).is_some_and(|request| request.repeats.is_some()),
        }
    }

    /// Whether a run was certainly perishable for as long as it waited.
    pub fn is_perishable(&self, row: &Row) -> bool {
        let (from, to) = (row.created, row.waited_until());
        row.attempt == 1
            && !self.may_have_become_owed(row)
            && match row.kind {
                "after" => {
                    !self.ever(&self.root(row).job, row.at, to, |job| job.text("catch_up") == "all")
                        && !self.is_join_with_backlog(row)
                        && !self.was(&row.job, State::Held, from, to)
                }
                "manual" => self.request(row).is_none_or(|request| request.repeats.is_none()),
                _ => self.always(&row.job, row.at, to, |job| job.text("catch_up") != "all"),
            }
    }

    /// Whether another of the jobs that a downstream run waits for may have had a backlog.
    fn is_join_with_backlog(&self, row: &Row) -> bool {
        let is_join = |name| self.ever(name, row.at, row.created, |job| job.list("after").len() > 1);
        let has_backlog = |name| self.ever(name, row.at, row.created, |job| job.text("catch_up") == "all");
        self.jobs().any(is_join) && self.jobs().any(has_backlog)
    }

    /// Returns the runs that held a slot of the lock at some point during this time.
    pub fn holders(&self, lock: &str, from: Time, to: Time) -> impl Iterator<Item = &'a Row> {
        let name = |row: &Row| row.lock.split("#slot").next() == lock.split("#slot").next();
        self.rows().filter(move |row| name(row) && row.claimed.is_some_and(|at| at <= to) && from <= row.ended())
    }

    /// Whether the host was healthy, not drained and had a free run slot during all of this time.
    pub fn has_room(&self, host: &str, from: Time, to: Time) -> bool {
        let limit = self.scenario.hosts[host].get("max_running_jobs").map_or(64, |limit| limit.as_u64().unwrap());
        let here =
            || self.trace.executions.iter().filter(|it| it.host == host && it.start <= to && from - SECOND <= it.end);
        let is_full_at = |time| here().filter(|it| it.start <= time && time - SECOND <= it.end).count() as u64 >= limit;
        self.is_healthy(host, from, to)
            && !self.was(host, State::Drained, from - GRACE, to)
            && !here().any(|execution| is_full_at(execution.start.max(from)))
    }
}
