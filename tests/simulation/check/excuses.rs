//! The times that do not count toward a job's limits, and those in which it has no host.

use super::lateness::Bound::{self, Certain, Possible};
use super::lateness::Subject;
use super::model::{GRACE, Model, lock_of};
use super::spans::Spans;
use crate::simulation::scenario::{Job, SECOND};
use crate::simulation::trace::{NEVER, Row, State};

impl Model<'_> {
    /// When the host's daemon waited for its runs in order to stop. Without a clean end, that lasts until it counts as dead.
    pub fn stopping(&self, host: &str, bound: Bound) -> Spans {
        let stopping = self.during(host, &[State::Stopping]);
        let faults = self.during(host, &[State::Cut, State::Degraded, State::Suspended]);
        let is_clean = |at| self.was(host, State::Stopped, at, at) && !faults.touches(at - GRACE, at);
        match bound {
            Certain => (stopping - faults).shifted(GRACE, 0),
            Possible => stopping
                .iter()
                .map(|(from, to)| (from, if is_clean(to) { to } else { to + 3 * self.heartbeat() }))
                .collect(),
        }
    }
}

impl Job {
    /// Returns the name of the lock that a run for this target takes.
    pub fn lock_for(&self, target: &str) -> String {
        match self.has_host_lock() {
            true => format!("{}@{target}", self.text("lock")),
            false => self.text("lock").to_owned(),
        }
    }
}

impl Subject<'_> {
    /// When planned work covered the job.
    pub fn excused(&self, bound: Bound) -> Spans {
        let switched_off: Spans = self.chain().iter().map(|it| it.switched_off(bound)).collect();
        switched_off | self.drained(bound)
    }

    fn switched_off(&self, bound: Bound) -> Spans {
        let by_definition = self.select(bound, |job| {
            // No host registers the schedule of such a job, and it would not run outside its blackouts either.
            if bound == Certain && job.is_wanted() && self.eligible_hosts(job).next().is_none() {
                return Spans::default();
            }
            let (first, last) = if job.is_wanted() { job.active_period() } else { (0, 0) };
            [(0, first), (last, NEVER)].into_iter().chain(job.blackout()).collect()
        });
        by_definition | self.model.during(self.job, &[State::Paused])
    }

    pub fn eligible_hosts(&self, job: &Job) -> impl Iterator<Item = &str> {
        let hosts = self.model.hosts().filter(|host| self.target.is_empty() || *host == self.target);
        hosts.filter(move |host| self.model.admits(job, host))
    }

    /// When only hosts within the expected time of a drain could have run the job.
    pub fn drained(&self, bound: Bound) -> Spans {
        let expected = |host| self.model.during(host, &[State::DrainExpected]) | self.model.stopping(host, bound);
        self.select(bound, |job| self.eligible_hosts(job).map(expected).collect()) & self.without_host(bound)
    }

    /// When the host's daemon counted as stopped or dead.
    fn absent(&self, host: &str, bound: Bound) -> Spans {
        let model = self.model;
        match bound {
            Certain => model.during(host, &[State::Down, State::Cut]).shifted(3 * model.heartbeat(), 0),
            Possible => model.impaired(host).shifted(-model.heartbeat(), GRACE),
        }
    }

    pub fn without_host(&self, bound: Bound) -> Spans {
        let available = |host| {
            Spans::always()
                - self.absent(host, bound)
                - self.model.during(host, &[State::Drained])
                - self.model.stopping(host, bound)
        };
        // While a new job is rolled out, the hosts that may run it can be those that still lack it.
        self.select(bound, |job| match job.has("_invalid") || bound == Possible && job.has("_absent") {
            true => Spans::always(),
            false => Spans::always() - self.eligible_hosts(job).map(available).collect(),
        })
    }

    /// `absent_hosts` checks that `host_down` replaces `late` for a host's own copy. It cannot while no daemon is
    /// there to send it.
    pub fn left_to_host_down(&self, bound: Bound) -> Spans {
        match bound {
            _ if self.target.is_empty() => Spans::default(),
            Certain => {
                self.absent(self.target, bound) & self.model.hosts().map(|host| self.model.connected(host)).collect()
            }
            Possible => self.absent(self.target, bound),
        }
    }

    /// When a run that was not hung held the job's lock.
    pub fn lock_held(&self, bound: Bound) -> Spans {
        self.select(bound, |job| {
            let lock = job.lock_for(self.target);
            let is_own = |row: &Row| {
                row.job == self.job && (row.target == self.target || row.target.is_empty() || !job.has_host_lock())
            };
            let is_renamed = |row: &Row| bound == Possible && self.may_hold_under_other_name(row, &lock);
            let holders = self.model.rows().filter(|row| is_own(row) || lock_of(&row.lock) == lock || is_renamed(row));
            holders.map(|row| self.held_by(row, bound)).collect()
        })
    }

    /// A run holds its lock at least while its process runs, and at most from its claim to its recorded end. If its host
    /// is cut off by then, the lock is released only when the host returns or the lease expires.
    fn held_by(&self, row: &Row, bound: Bound) -> Spans {
        let model = self.model;
        let claimed = Spans::between(row.claimed.unwrap_or(NEVER), row.ended());
        let Some(process) = model.execution(row).filter(|_| !row.is_declined()) else {
            return if bound == Possible { claimed } else { Spans::default() };
        };
        let holder = Subject { model, job: &row.job, target: &row.target };
        let without_keys = Job::default();
        // Rule 1: a job that was removed has no `expect_duration`, so the default limit applies.
        let hung_at = |job: &Job| model.hung_at(process, if job.has("_absent") { &without_keys } else { job });
        let not_hung = holder.select(bound, |job| Spans::between(0, hung_at(job)));
        match bound {
            Certain if row.reason.starts_with("timeout") => Spans::default(),
            Certain => claimed & not_hung & Spans::between(0, process.end),
            Possible => {
                let ttl = process.definition.duration("ttl").unwrap_or(180 * SECOND);
                let cuts = model.periods(&process.host, State::Cut).filter(|cut| cut.from <= row.ended());
                let unreleased = cuts.map(|cut| Spans::between(row.ended(), cut.to.min(cut.from + ttl))).collect();
                (claimed | unreleased) & not_hung
            }
        }
    }
}
