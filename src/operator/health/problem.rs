//! A problem in parts, from which each interface takes those that it shows.

use chrono::{DateTime, Utc};

use super::{Finding, Kind, Severity};
use crate::fleet::HostName;
use crate::store::RunRow;
use crate::trigger::{RunId, Target};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub kind: Kind,
    pub job: Option<String>,
    pub run: Option<RunId>,
    /// The host, if the problem is about one and not about a job.
    pub host: Option<HostName>,
    /// A few words, such as `backup failed`.
    pub title: String,
    /// What a message without a title says before the cause. It includes the occasion.
    opening: String,
    /// A clause without a final period. Empty if the title says everything.
    pub cause: String,
    pub occasion: Option<Occasion>,
    /// Further sentences about the facts.
    pub notes: Vec<String>,
    /// Sentences that say what to do on the command line.
    pub advice: String,
    /// What the advice amounts to, if another interface can offer it too.
    pub action: Option<Action>,
}

/// When and where a problem arose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Occasion {
    Ended { at: DateTime<Utc>, host: Option<String> },
    Running { host: Option<String> },
    Due(DateTime<Utc>),
    Stopped(DateTime<Utc>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Rerun(RunId),
    /// Rerun a scheduled time, of the problem's job or of one upstream.
    RerunTime {
        job: String,
        target: Target,
        at: DateTime<Utc>,
    },
    ReadOutput,
}

impl Problem {
    /// The message begins with `opening`, directly followed by `cause`.
    pub(super) fn new(
        kind: Kind,
        title: impl Into<String>,
        opening: impl Into<String>,
        cause: impl Into<String>,
    ) -> Self {
        Self {
            kind,
            job: None,
            run: None,
            host: None,
            title: title.into(),
            opening: opening.into(),
            cause: cause.into(),
            occasion: None,
            notes: Vec::new(),
            advice: String::new(),
            action: None,
        }
    }

    pub(super) fn of_host(self, host: &HostName) -> Self {
        Self { host: Some(host.clone()), ..self }
    }

    pub(super) fn of_job(self, job: &str) -> Self {
        Self { job: Some(job.to_owned()), ..self }
    }

    pub(super) fn of_run(self, run: &RunRow) -> Self {
        Self { run: Some(run.run), ..self.of_job(&run.job) }
    }

    pub(super) fn on(self, occasion: Occasion) -> Self {
        Self { occasion: Some(occasion), ..self }
    }

    pub(super) fn noting(mut self, sentences: impl IntoIterator<Item = String>) -> Self {
        self.notes.extend(sentences);
        self
    }

    pub(super) fn advising(self, advice: impl Into<String>) -> Self {
        Self { advice: advice.into(), ..self }
    }

    pub(super) fn offering(self, action: Action) -> Self {
        Self { action: Some(action), ..self }
    }

    pub(crate) fn severity(&self) -> Severity {
        self.kind.severity()
    }

    /// Returns the text for `status`, JSON and alerts, which needs no title.
    pub(crate) fn message(&self) -> String {
        let mut message = format!("{}{}.", self.opening, self.cause);
        for sentence in self.notes.iter().chain([&self.advice]).filter(|sentence| !sentence.is_empty()) {
            message.push(' ');
            message.push_str(sentence);
        }
        message
    }

    pub(crate) fn to_finding(&self) -> Finding {
        Finding { job: self.job.clone(), run: self.run, ..Finding::new(self.severity(), &self.title, self.message()) }
    }
}
