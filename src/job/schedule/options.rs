//! Options for parsing expressions, including the daylight saving rules.

use std::fmt;

use crate::job::{JobName, Tz};

/// The settings that determine the meaning of an expression.
#[derive(Clone, Copy, Debug)]
pub struct ParseOptions<'a> {
    /// The time zone of the expression.
    pub zone: Tz,
    /// The job name from which `H` is derived. Without it, `H` is rejected.
    pub job: Option<&'a JobName>,
    /// Overrides the expression's default rule for skipped local times.
    pub gap: Option<GapRule>,
    /// Overrides the expression's default rule for repeated local times.
    pub fold: Option<FoldRule>,
}

impl ParseOptions<'_> {
    /// Returns options without a job name and with the daylight saving rules of Debian cron.
    pub fn in_zone(zone: Tz) -> Self {
        Self { zone, job: None, gap: None, fold: None }
    }
}

/// What to do with local times that a clock change skips (`dst_gap`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum GapRule {
    /// Run once for all of them, at the end of the gap.
    Run,
    /// Do not run.
    Skip,
}

/// What to do with local times that a clock change repeats (`dst_fold`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FoldRule {
    /// Run at the first occurrence.
    First,
    /// Run at the second occurrence.
    Second,
    /// Run at both occurrences.
    Both,
}

impl fmt::Display for GapRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Run => "run",
            Self::Skip => "skip",
        })
    }
}

impl fmt::Display for FoldRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::First => "first",
            Self::Second => "second",
            Self::Both => "both",
        })
    }
}
