//! Which jobs a page lists, and how each fares: pure.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::fields::Fields;
use super::look::Look;
use super::pieces::with_suggestion;
use crate::daemon::Plan;
use crate::job::{Job, JobName};
use crate::store::{PausedJob, RunRow};
use crate::trigger::RunState;

/// So many jobs stand on one page.
pub const A_PAGE: usize = 50;

/// How a job fares, by what matters most.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fares {
    /// Its last run failed, was lost or was missed, or it has not succeeded for too long.
    Badly,
    /// A run of it is under way.
    Running,
    /// A run of it waits.
    Waiting,
    /// Somebody has paused it.
    Paused,
    /// Its last run succeeded.
    Well,
    /// It has not run yet.
    New,
}

impl Fares {
    /// Each with its word in a form, and its words for people.
    pub const ALL: [(Self, &'static str, &'static str); 6] = [
        (Self::Badly, "wrong", "failed or overdue"),
        (Self::Running, "running", "running"),
        (Self::Waiting, "waiting", "waiting"),
        (Self::Paused, "paused", "paused"),
        (Self::Well, "well", "succeeded"),
        (Self::New, "new", "no result yet"),
    ];
}

/// What somebody looks for.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// A part of the name.
    pub name: String,
    /// Only those that fare so; its word.
    pub fares: Option<(Fares, &'static str)>,
    /// The page, from 1 on.
    pub page: usize,
}

impl Filter {
    /// As a form says it.
    pub fn of(fields: &Fields) -> Self {
        let word = fields.get("state");
        let fares =
            Fares::ALL.iter().find(|(_, known, _)| Some(*known) == word).map(|(fares, word, _)| (*fares, *word));
        Self {
            name: fields.get("job").unwrap_or_default().to_owned(),
            fares,
            page: fields.parsed("page").unwrap_or(1).max(1),
        }
    }

    /// Whether it leaves out any.
    pub fn is_narrow(&self) -> bool {
        !self.name.is_empty() || self.fares.is_some()
    }
}

/// What is known of one job.
#[derive(Debug)]
pub struct Known<'a> {
    /// Its name.
    pub name: &'a JobName,
    /// As this host has it in its schedule.
    pub job: Option<&'a Arc<Job>>,
    /// Its last outcomes, one for each host of a job that runs on every host.
    pub outcomes: Vec<&'a RunRow>,
    /// Its runs that are not over.
    pub open: Vec<&'a RunRow>,
    /// Whether it is paused.
    pub paused: Option<&'a PausedJob>,
    /// Whether it has not succeeded for longer than it may.
    pub is_overdue: bool,
}

impl Known<'_> {
    /// How it fares.
    pub fn fares(&self) -> Fares {
        let is_open = |state: fn(RunState) -> bool| self.open.iter().any(|run| state(run.state));
        if self.paused.is_some() {
            return Fares::Paused;
        }
        if self.is_overdue || self.outcomes.iter().any(|run| run.state != RunState::Succeeded) {
            return Fares::Badly;
        }
        if is_open(|state| matches!(state, RunState::Running | RunState::Claimed)) {
            return Fares::Running;
        }
        if is_open(|state| state == RunState::Waiting) {
            return Fares::Waiting;
        }
        if self.outcomes.is_empty() { Fares::New } else { Fares::Well }
    }

    /// Its newest outcome.
    pub fn last(&self) -> Option<&RunRow> {
        self.outcomes.iter().copied().max_by_key(|run| run.finished_at.unwrap_or(run.scheduled_at))
    }
}

/// All jobs by their names, of the tables and of this host's schedule.
#[derive(Debug)]
pub struct Roster<'a> {
    plan: &'a Plan,
    /// In their order.
    names: Vec<&'a JobName>,
    outcomes: HashMap<&'a str, Vec<&'a RunRow>>,
    open: HashMap<&'a str, Vec<&'a RunRow>>,
    paused: HashMap<&'a str, &'a PausedJob>,
    overdue: HashSet<&'a str>,
}

impl<'a> Roster<'a> {
    /// What the two say together.
    pub fn new(plan: &'a Plan, look: Option<&'a Look>) -> Self {
        let of_tables = look.into_iter().flat_map(|look| &look.jobs.names);
        let mut names: Vec<&JobName> = of_tables.chain(plan.names()).collect();
        // Both are in order already, or nearly: a merge.
        names.sort();
        names.dedup();
        let outcomes = look.into_iter().flat_map(|look| &look.jobs.outcomes);
        let situation = look.map(|look| &look.situation);
        let open = situation.into_iter().flat_map(|situation| &situation.open);
        let paused = situation.into_iter().flat_map(|situation| &situation.paused);
        let overdue = situation.into_iter().flat_map(|situation| situation.overdue());
        Self {
            plan,
            names,
            outcomes: by_job(outcomes),
            open: by_job(open),
            paused: paused.map(|paused| (paused.job.as_str(), paused)).collect(),
            overdue: overdue.map(|silence| silence.job.as_str()).collect(),
        }
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.names.len()
    }

    /// Whether there is such a one.
    pub fn has(&self, name: &JobName) -> bool {
        self.names.binary_search(&name).is_ok()
    }

    /// The message for an unknown job, with the closest known name.
    pub fn not_found(&self, typed: &JobName) -> String {
        let message = format!("No job named {:?} exists on any host or in the history", typed.as_str());
        with_suggestion(&message, typed.as_str(), self.names.iter().map(|known| known.as_str()))
    }

    /// What is known of one of them.
    pub fn known(&self, name: &'a JobName) -> Known<'a> {
        Known {
            name,
            job: self.plan.find(name),
            outcomes: self.outcomes.get(name.as_str()).cloned().unwrap_or_default(),
            open: self.open.get(name.as_str()).cloned().unwrap_or_default(),
            paused: self.paused.get(name.as_str()).copied(),
            is_overdue: self.overdue.contains(name.as_str()),
        }
    }

    /// Those of one page, and how many there are on all.
    pub fn page(&self, filter: &Filter) -> (Vec<Known<'a>>, usize) {
        let part = filter.name.to_lowercase();
        let has_name = |name: &&&'a JobName| part.is_empty() || name.as_str().to_lowercase().contains(&part);
        let named = self.names.iter().filter(has_name).copied();
        let skipped = (filter.page - 1).saturating_mul(A_PAGE);
        let Some((fares, _)) = filter.fares else {
            let named: Vec<_> = named.collect();
            let page = named.iter().skip(skipped).take(A_PAGE).map(|name| self.known(name));
            return (page.collect(), named.len());
        };
        let mut found: Vec<_> = named.map(|name| self.known(name)).filter(|known| known.fares() == fares).collect();
        let all = found.len();
        found.drain(..skipped.min(all));
        found.truncate(A_PAGE);
        (found, all)
    }
}

fn by_job<'a>(runs: impl Iterator<Item = &'a RunRow>) -> HashMap<&'a str, Vec<&'a RunRow>> {
    let mut by_job: HashMap<&str, Vec<&RunRow>> = HashMap::new();
    runs.for_each(|run| by_job.entry(&run.job).or_default().push(run));
    by_job
}
