//! Computes when a job is late, from the scenario and from the starts that the stand-ins saw.
//!
//! The checker cannot know some times exactly, such as a job's delay within its `splay` or the moment at which a reload
//! reaches the database. It therefore computes two [`Bound`]s. Neither reads why a run did not start.

use super::definition::{DAY, HOUR};
use super::model::{GRACE, Model};
use super::outcome::Verdict;
use super::spans::Spans;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND};
use crate::simulation::trace::{Execution, NEVER, Row, State};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Bound {
    /// The job is late whatever the unknown times are, so an alert is required.
    Certain,
    /// The job is late for some of them, so an alert is allowed.
    Possible,
}
use Bound::{Certain, Possible};

impl Bound {
    fn opposite(self) -> Self {
        self.pick(Possible, Certain)
    }

    fn pick<T>(self, certain: T, possible: T) -> T {
        if self == Certain { certain } else { possible }
    }
}

/// A job or, with `run_on = "every"`, one host's copy of it.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    pub model: &'a Model<'a>,
    pub job: &'a str,
    pub target: &'a str,
}

/// A run becomes due at some time in `earliest..=latest`.
struct Due {
    earliest: Time,
    latest: Time,
    /// When an operator cancelled the run.
    cancelled: Time,
}

impl Model<'_> {
    /// Returns everything that some version of the files would run, whether or not it has a record.
    pub fn defined_subjects(&self) -> Vec<Subject<'_>> {
        let of_job = |job| self.hosts().chain([""]).map(move |target| Subject { model: self, job, target });
        self.jobs().flat_map(of_job).filter(|it| self.ever(it.job, 0, NEVER, |job| it.is_defined_by(job))).collect()
    }

    /// Returns when a process counts as hung if it is still running.
    pub fn hung_at(&self, process: &Execution, job: &Job) -> Time {
        if let Some(max) = job.longest_expected() {
            return process.start + max;
        } else if !job.reports_hung_runs() {
            return NEVER;
        }
        let earlier = self.trace.executions.iter().filter(|it| it.job == process.job && it.end <= process.start);
        let longest = earlier.filter(|it| it.succeeded()).map(|it| it.end - it.start).max();
        process.start + longest.map_or(DAY, |longest| HOUR.max(2 * longest))
    }
}

impl Subject<'_> {
    /// A job in an invalid file has not been removed.
    pub fn is_defined_by(&self, job: &Job) -> bool {
        let has_target = match self.target {
            "" => !job.runs_everywhere(),
            host => job.runs_everywhere() && self.model.admits(job, host),
        };
        job.is_wanted() && has_target
    }

    /// Returns the times that all definitions in effect select, or that any of them does.
    pub fn select(&self, bound: Bound, times: impl Fn(&Job) -> Spans) -> Spans {
        let definitions = self.model.definitions(self.job);
        match bound {
            Certain => {
                Spans::always() - definitions.map(|(from, to, job)| Spans::between(from, to) - times(job)).collect()
            }
            Possible => definitions.map(|(from, to, job)| Spans::between(from, to) & times(job)).collect(),
        }
    }

    pub fn when(&self, bound: Bound, condition: impl Fn(&Job) -> bool) -> Spans {
        self.select(bound, |job| if condition(job) { Spans::always() } else { Spans::default() })
    }

    /// Returns this job and all jobs upstream of it.
    pub fn chain(&self) -> Vec<Self> {
        let upstream = self.model.scenario.files.jobs[self.job].list("after");
        upstream.into_iter().flat_map(|job| Self { job, ..*self }.chain()).chain([*self]).collect()
    }

    /// Returns when the job was late, leaving out excused time.
    pub fn late(&self, bound: Bound) -> Spans {
        let unwatched = self.unwatched(bound.opposite());
        let mut excused = self.excused(bound.opposite());
        if bound == Certain {
            excused =
                excused | self.left_to_host_down(Possible) | self.required_host_drained() | self.before_resuming();
        }
        let (held, without_host) = (self.lock_held(bound.opposite()), self.without_host(bound));
        let paused = self.model.during(self.job, &[State::Paused]);
        let endings = if bound == Certain { unwatched.clone() | self.recoveries() } else { Spans::default() };
        let (mut late, mut answered) = (Spans::default(), 0);
        for Due { earliest, latest, cancelled } in self.due_times(bound) {
            let is_paused = || bound.pick(paused.touches(earliest, latest), paused.contains(earliest));
            // An earlier time that is still waiting for a start makes the job late sooner.
            if latest < answered || unwatched.contains(earliest) || is_paused() {
                continue;
            }
            let end = self.next_start(earliest, bound).min(endings.next(earliest));
            let waiting = Spans::between(bound.pick(latest, earliest - SECOND), end.min(cancelled));
            let held = held.clone() & waiting.clone();
            let absent = if bound == Possible { self.lasting_absences(&waiting) } else { Spans::default() };
            let counted = waiting - excused.clone() - absent - (Spans::between(0, held.reaches(DAY)) & held);
            let limit = |of: fn(&Job) -> Time| {
                let limits = || self.model.files(earliest, end).map(|files| of(&files.jobs[self.job]));
                bound.pick(limits().max(), limits().min()).unwrap()
            };
            let limits = without_host.iter().map(|(from, to)| (from, to, limit(Job::start_deadline)));
            for (from, to, limit) in limits.chain([(0, NEVER, limit(Job::late_after))]) {
                let counted = counted.clone() & Spans::between(from, to);
                let beyond_limit = Spans::between(counted.reaches(limit), to.min(end).min(cancelled));
                late = late | bound.pick(beyond_limit.clone() & counted, beyond_limit);
            }
            if cancelled == NEVER {
                // A run that may yet decline counts only later, but does not answer the times in between.
                answered = end.min(self.next_start(earliest, Certain));
            }
        }
        late
    }

    /// A success ends the lateness of its job, even if the run began before the due time.
    fn recoveries(&self) -> Spans {
        let (late, successes) = (self.late(Possible), self.rows().filter(|row| row.state == "succeeded"));
        // A run that may decline can count as a start only at its end, so the lateness lasts until just then.
        let ends = successes.map(Row::ended).filter(|time| late.touches(*time - 1, *time));
        ends.map(|time| (time, time + 1)).collect()
    }

    fn next_start(&self, time: Time, bound: Bound) -> Time {
        let is_own = |it: &&Execution| it.job == self.job && (self.target.is_empty() || it.host == self.target);
        let mut later = self.model.trace.executions.iter().filter(is_own).filter(|it| it.start >= time);
        let is_declined = |it: &Execution| self.model.trace.rows.get(&it.run).is_some_and(Row::is_declined);
        match later.find(|it| !is_declined(it) && (bound == Certain || !self.model.may_be_unknown_start(it))) {
            Some(it) if bound == Possible => it.counts_as_start_by().max(self.model.start_is_known_by(it)),
            start => start.map_or(NEVER, |it| it.start),
        }
    }

    /// When the cluster did not have the job or its host, or the check was turned off.
    fn unwatched(&self, bound: Bound) -> Spans {
        let model = self.model;
        let is_off = |job: &Job| !self.is_defined_by(job) || job.late_after() == NEVER;
        let membership = |host| {
            let connected = (model.connected(host) - self.unknown_to_new_host()).shifted(GRACE, 0);
            let unknown = model.during(host, &[State::Forgotten]) | Spans::between(0, 1);
            Spans::always() - unknown.iter().map(|(from, to)| (from, bound.pick(to, connected.next(to)))).collect()
        };
        let known = match self.target {
            "" => Spans::between(model.hosts().map(membership).collect::<Spans>().next(0), NEVER),
            host => membership(host),
        };
        self.when(bound, is_off) | (Spans::always() - known)
    }

    fn due_times(&self, bound: Bound) -> Vec<Due> {
        let all = [
            self.scheduled(bound),
            self.downstream(bound),
            self.further_attempts(bound),
            self.requested(bound),
            self.blocked(bound),
        ];
        let mut all = Vec::from_iter(all.into_iter().flatten());
        all.sort_by_key(|due| due.earliest);
        all
    }

    fn rows(&self) -> impl Iterator<Item = &Row> {
        self.model.rows().filter(|row| row.job == self.job && row.target == self.target)
    }

    fn cancelled(&self, is_run: impl Fn(&Row) -> bool) -> Time {
        self.rows().find(|row| is_run(row) && self.model.was_cancelled(row)).map_or(NEVER, Row::ended)
    }

    fn scheduled(&self, bound: Bound) -> Vec<Due> {
        let (model, mut all) = (self.model, Vec::new());
        let has_time = |job: &Job, time| !job.times(time, time).is_empty();
        for (from, to, job) in model.definitions(self.job) {
            for time in model.significant_times(job, from, to).into_iter().filter(|time| !job.is_blacked_out(*time)) {
                let latest = time + job.splay();
                if bound == Possible || !model.ever(self.job, time, latest, |job| !has_time(job, time)) {
                    let cancelled = self.cancelled(|row| row.at == time && row.origin == "schedule");
                    all.push(Due { earliest: time, latest, cancelled });
                }
            }
        }
        all
    }

    fn downstream(&self, bound: Bound) -> Vec<Due> {
        let (model, upstream) = (self.model, self.model.scenario.files.jobs[self.job].list("after"));
        let successes = || model.rows().filter(|row| row.target == self.target && row.state == "succeeded");
        let mut all = Vec::new();
        for last in successes().filter(|row| upstream.contains(&row.job.as_str())) {
            let is_earlier = |row: &&Row| model.time(row) == model.time(last) && row.ended() <= last.ended();
            let has_succeeded = |job: &&str| successes().filter(is_earlier).any(|row| row.job == *job);
            let has_run = self.rows().any(|row| {
                let has_started = model.execution(row).is_some_and(|it| it.start < last.ended()) && !row.is_declined();
                model.time(row) == model.time(last) && has_started
            });
            let runs_again = bound == Possible && self.rows().any(|row| row.origin == last.id);
            if upstream.iter().all(has_succeeded) && (!has_run || runs_again) {
                // The cluster learns of a success when its host can record it.
                let cut_off = model.during(last.host.as_deref().unwrap(), &[State::Cut, State::Degraded, State::Down]);
                let latest = (Spans::always() - cut_off.shifted(0, GRACE)).next(last.ended());
                all.push(Due { earliest: last.ended(), latest, cancelled: self.cancelled(|it| it.origin == last.id) });
            }
        }
        all
    }

    /// A join may be due once a trigger upstream has failed, and again whenever an incident there may have closed.
    fn blocked(&self, bound: Bound) -> Vec<Due> {
        if bound == Certain || self.model.scenario.files.jobs[self.job].list("after").len() < 2 {
            return Vec::new();
        }
        let upstream = self.chain().into_iter().filter(|it| it.job != self.job);
        let outcomes = upstream.flat_map(|it| {
            let mut outcomes = self.model.outcomes(it.job, it.target);
            outcomes
                .dedup_by(|later, earlier| later.verdict == Verdict::Success && earlier.verdict == Verdict::Success);
            outcomes.into_iter().skip_while(|it| it.verdict == Verdict::Success)
        });
        outcomes.map(|it| Due { earliest: it.ended, latest: it.ended, cancelled: NEVER }).collect()
    }

    /// Retries, and reruns after a crash. `progress` checks that each has a record.
    fn further_attempts(&self, bound: Bound) -> Vec<Due> {
        let unpaused = Spans::always() - self.model.during(self.job, &[State::Paused]);
        let due = |row: &Row| {
            let delays = self.model.definitions(self.job).map(|(_, _, job)| job.longest_retry_delay(row.attempt));
            let delay = if row.kind == "retry" { delays.max().unwrap() } else { 0 };
            // A pause does not drop an attempt, so one that outlasts it is still due.
            let until = if self.model.was_left_without_host(row) { NEVER } else { row.waited_until() };
            let earliest = bound.pick(row.created, unpaused.next(row.created).min(until).max(row.created));
            Due { earliest, latest: earliest + delay, cancelled: self.cancelled(|it| it.id == row.id) }
        };
        self.rows().filter(|row| row.attempt > 1 && !self.model.follows_decline_of_chosen_host(row)).map(due).collect()
    }

    /// The rules make a `rerun` due, and leave that open for a `trigger`.
    fn requested(&self, bound: Bound) -> Vec<Due> {
        let requests = self.model.trace.requests.iter().filter(|request| {
            request.job == self.job
                && (self.target.is_empty() || request.host.as_deref() == Some(self.target))
                && (request.repeats.is_some() || bound == Possible)
        });
        let due = requests.map(|it| Due {
            earliest: it.at,
            latest: it.at,
            cancelled: self.cancelled(|row| row.origin == it.id),
        });
        due.collect()
    }
}
