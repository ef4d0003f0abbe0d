//! What an incident is about, and its name. Receivers and earlier releases rely on these names.

use crate::job::AlertEvent;
use crate::operator::health::{Kind, Problem};

/// A problem of a job, or of one host's copy of it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JobProblem<'a> {
    pub job: &'a str,
    pub target: &'a str,
    /// Each event that [concerns one run](AlertEvent::concerns_one_run) has an incident of its own. The others share one.
    pub run_event: Option<AlertEvent>,
}

impl<'a> JobProblem<'a> {
    /// `kind` is an event, or either form of an incident's name.
    pub(crate) fn new(kind: &str, job: &'a str, target: &'a str) -> Self {
        let event = kind.split('/').next().and_then(AlertEvent::parse);
        Self { job, target, run_event: event.filter(|event| event.concerns_one_run()) }
    }

    /// The name of its rows in `incidents`. The last slash is always present, because a job's name can have one too.
    pub(crate) fn row_name(self) -> String {
        format!("{}/{}/{}", self.run_event.map_or("job", AlertEvent::as_str), self.job, self.target)
    }

    /// The `incident` field, which is the same in the alert and in its recovery.
    pub(crate) fn name(self) -> String {
        self.row_name().trim_end_matches('/').to_owned()
    }
}

/// A problem of the cluster itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClusterProblem<'a> {
    /// This host cannot use the database.
    Database(&'a str),
    /// This host's files are invalid.
    Config(&'a str),
    Host(&'a str),
    LostCommits,
    /// A problem without events of its own, and the job or host that has it. That is empty for the whole cluster.
    Problem(Kind, &'a str),
}

impl<'a> ClusterProblem<'a> {
    pub(crate) fn of(problem: &'a Problem) -> Self {
        match (problem.kind, &problem.host) {
            (Kind::DeadHost | Kind::StoppedHost, Some(host)) => Self::Host(host.as_str()),
            (kind, Some(host)) => Self::Problem(kind, host.as_str()),
            // One file, webhook or command gives these to many jobs.
            (kind @ (Kind::Disagreement | Kind::Undelivered | Kind::EndlessPause), None) => Self::Problem(kind, ""),
            (kind, None) => Self::Problem(kind, problem.job.as_deref().unwrap_or_default()),
        }
    }

    /// The inverse of [`Self::name`]. Returns `None` for the incidents of jobs and of later versions.
    pub(crate) fn parse(name: &'a str) -> Option<Self> {
        match name.split_once('/').unwrap_or((name, "")) {
            ("database", host) => Some(Self::Database(host)),
            ("config", host) => Some(Self::Config(host)),
            ("host", host) => Some(Self::Host(host)),
            ("lost_commits", _) => Some(Self::LostCommits),
            (name, subject) => {
                let kind = Kind::ALL.iter().find(|kind| kind.as_str() == name && kind.is_delayed())?;
                Some(Self::Problem(*kind, subject))
            }
        }
    }

    /// The `incident` field, which is the same in the alert and in its recovery.
    pub(crate) fn name(self) -> String {
        match self {
            Self::Database(host) => format!("database/{host}"),
            Self::Config(host) => format!("config/{host}"),
            Self::Host(host) => format!("host/{host}"),
            Self::LostCommits => "lost_commits".to_owned(),
            Self::Problem(kind, "") => kind.as_str().to_owned(),
            Self::Problem(kind, subject) => format!("{}/{subject}", kind.as_str()),
        }
    }
}
