//! The records from which a job is judged to be late. `operator::lateness` decides.
//!
//! Each job and target has a *watch*: its rule, its earliest due time without a start, and the time of its next check.
//! Claims and results never write it, and only the watches whose check is due are read.

mod availability;
mod excuses;
mod queries;
mod statements;

use std::collections::HashMap;

use chrono::{DateTime, Utc};

pub(crate) use self::availability::Availability;
pub(crate) use self::excuses::ExcusesByJob;
use super::StoreError;
use super::backend::{Column, Dialect, List};
use super::rows::{Row, column};
use crate::clock::Periods;
use crate::job::lateness::StartRule;
use crate::trigger::Target;

/// The most watches that one call registers or returns for a check.
pub(crate) const BATCH: usize = 500;

/// Enough for a move that takes several attempts.
const KEPT_MOVES: usize = 4;

/// A job, or one host's copy of it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Subject {
    pub job: String,
    pub target: Target,
}

impl Subject {
    pub(crate) fn new(job: &str, target: &Target) -> Self {
        Self { job: job.to_owned(), target: target.clone() }
    }

    /// Whether a claim keeps their runs from overlapping, whatever their locks are. A run for the fleet excludes each
    /// host's copy, which matters after an edit of `run_on`.
    pub(crate) fn excludes(&self, other: &Self) -> bool {
        let is_for_fleet = |subject: &Self| subject.target.as_str().is_empty();
        self.job == other.job && (self.target == other.target || is_for_fleet(self) || is_for_fleet(other))
    }

    pub(super) fn read(row: &impl Row) -> Result<Self, StoreError> {
        Ok(Self { job: column(row, "job")?, target: column(row, "target")? })
    }
}

/// The part of a watch that comes from the job's definition.
#[derive(Clone, Debug)]
pub struct Definition {
    pub subject: Subject,
    /// See [`lock_key`].
    pub lock: String,
    pub(crate) rule: StartRule,
}

/// Identifies a lock in ASCII, so that a name that the database cannot encode does not fail a registration.
pub(crate) fn lock_key(name: &str) -> String {
    crate::lock::split_slot(name).0.escape_default().to_string()
}

/// A time at which a run should have started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Due {
    pub at: DateTime<Utc>,
    /// The scheduled time of that run, which is earlier for a retry or a downstream run.
    pub scheduled_at: DateTime<Utc>,
}

/// What an edit has replaced. It is stored as a JSON array of its fields.
#[derive(Clone, Debug, serde::Deserialize)]
pub(crate) struct FormerRule {
    /// The time of the edit.
    pub until: DateTime<Utc>,
    pub rule: StartRule,
    #[serde(default)]
    pub lock: String,
}

#[derive(Clone, Debug)]
pub struct Watch {
    pub subject: Subject,
    pub lock: String,
    pub(crate) rule: StartRule,
    /// Oldest first. See [`Self::drop_settled_rules`].
    pub(crate) former_rules: Vec<FormerRule>,
    /// Every due time up to this one was followed by a start, or is excused.
    pub settled_through: DateTime<Utc>,
    /// The earliest due time that is not settled. It is stored because pruning can delete its evidence.
    pub due: Option<Due>,
    /// Earlier time does not count, because the target's host was absent or no daemon could claim. It is also set when
    /// an incident is closed although the job is still late.
    pub counted_from: Option<DateTime<Utc>>,
    pub late_since: Option<DateTime<Utc>>,
    /// A sentence that explains why the job is late.
    pub cause: String,
    pub check_at: DateTime<Utc>,
    /// Every write increments it.
    pub revision: i64,
    /// The earliest retry or rerun that has not started, or else the time for which a join is blocked. It is not stored.
    pub repeat: Option<Due>,
}

impl Watch {
    /// Returns the former rules under which a time may still turn out to be due.
    pub(crate) fn unsettled_rules(&self) -> impl Iterator<Item = &FormerRule> {
        self.former_rules.iter().filter(|former| former.until > self.settled_through)
    }

    /// Keeps the rules that the latest moves to other hosts or locks have replaced. A drain of the former hosts still
    /// excuses this job, and its runs under the former lock still excuse others.
    pub(crate) fn drop_settled_rules(&mut self) {
        let (mut kept, mut moves, mut successor) = (Vec::new(), 0, (&self.rule.placement, &self.lock));
        for former in self.former_rules.iter().rev() {
            let is_move = (&former.rule.placement, &former.lock) != successor;
            moves += usize::from(is_move);
            if former.until > self.settled_through || is_move && moves <= KEPT_MOVES {
                kept.insert(0, former.clone());
            }
            successor = (&former.rule.placement, &former.lock);
        }
        self.former_rules = kept;
    }
}

/// A run whose process has started.
#[derive(Clone, Debug)]
pub struct StartedRun {
    /// The time that a manual rerun repeats, or else the scheduled time.
    pub counts_for: DateTime<Utc>,
    pub claimed_at: Option<DateTime<Utc>>,
    pub started_at: DateTime<Utc>,
    pub finished_at: Option<DateTime<Utc>>,
    pub has_succeeded: bool,
    pub has_timed_out: bool,
    /// See [`lock_key`].
    pub lock: String,
}

/// What the attempts and reruns for one scheduled time have done.
#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    pub last_start: Option<DateTime<Utc>>,
    /// The same among the runs that have ended.
    pub last_ended_start: Option<DateTime<Utc>>,
    pub first_success: Option<DateTime<Utc>>,
    pub is_cancelled_by_operator: bool,
}

pub type StartedRuns = HashMap<Subject, Vec<StartedRun>>;
pub type ProgressByTime = HashMap<(Subject, DateTime<Utc>), Progress>;
pub type DrainedTimes = HashMap<Subject, Periods>;

/// The parameter for [`subjects_table`].
fn subjects(rows: &[(Subject, DateTime<Utc>)]) -> [Column<'_>; 3] {
    [
        ("job", List::Texts(rows.iter().map(|(subject, _)| subject.job.as_str()).collect())),
        ("target", List::Texts(rows.iter().map(|(subject, _)| subject.target.as_str()).collect())),
        ("at", List::Times(rows.iter().map(|(_, at)| *at).collect())),
    ]
}

fn subjects_table(dialect: Dialect, parameter: usize) -> String {
    dialect.table(parameter, &[("job", "text"), ("target", "text"), ("at", "timestamptz")])
}
