//! The problems of the cluster itself, and the alerts about their beginning and end.

use serde_json::{Value, json};
use uuid::Uuid;

use crate::job::AlertEvent;
use crate::operator::health::{Kind, Problem};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Incident<'a> {
    /// This host cannot use the database.
    Database(&'a str),
    /// This host's files are invalid.
    Config(&'a str),
    Host(&'a str),
    LostCommits,
    /// A problem without events of its own, and the job or host that has it. That is empty for the whole cluster.
    Problem(Kind, &'a str),
}

impl<'a> Incident<'a> {
    pub(crate) fn of(problem: &'a Problem) -> Self {
        match (problem.kind, &problem.host) {
            (Kind::DeadHost | Kind::StoppedHost, Some(host)) => Self::Host(host.as_str()),
            (kind, Some(host)) => Self::Problem(kind, host.as_str()),
            // One stale file makes many jobs differ.
            (Kind::Disagreement, None) => Self::Problem(Kind::Disagreement, ""),
            (kind, None) => Self::Problem(kind, problem.finding.job.as_deref().unwrap_or_default()),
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

    pub(crate) fn begins(self, reason: &str) -> ClusterAlert {
        let (event, text) = match self {
            Self::Database(host) => (AlertEvent::DatabaseDown, format!("Host {host} cannot use the database")),
            Self::Config(host) => (AlertEvent::ConfigInvalid, format!("The configuration on {host} is invalid")),
            Self::Host(host) => (AlertEvent::HostDown, format!("Host {host} is down")),
            Self::LostCommits => (AlertEvent::DatabaseBehind, "All jobs are halted".to_owned()),
            Self::Problem(kind, _) => return self.alert(AlertEvent::Problem, reason.to_owned(), Some(kind.as_str())),
        };
        self.alert(event, format!("{text}: {}.", reason.trim_end_matches('.')), Some(reason))
    }

    pub(crate) fn ends(self) -> ClusterAlert {
        let (event, text) = match self {
            Self::Database(host) => (AlertEvent::DatabaseUp, format!("Host {host} can use the database again.")),
            Self::Config(host) => (AlertEvent::ConfigValid, format!("The configuration on {host} is valid again.")),
            Self::Host(host) => (AlertEvent::HostUp, format!("Host {host} is up again.")),
            Self::LostCommits => (AlertEvent::DatabaseRestored, "The database is repaired; jobs resume.".to_owned()),
            Self::Problem(..) => (AlertEvent::ProblemEnded, format!("The problem {} has ended.", self.name())),
        };
        self.alert(event, text, None)
    }

    /// The recovery of an incident whose host was forgotten.
    pub(crate) fn dismissed(self, host: &str) -> ClusterAlert {
        let text = format!("Host {host} was removed with `cronlatch hosts forget`.");
        self.alert(self.ends().event, text, Some("forgotten"))
    }

    pub(crate) fn alert(self, event: AlertEvent, text: String, reason: Option<&str>) -> ClusterAlert {
        let host = match self {
            Self::Database(host) | Self::Config(host) | Self::Host(host) => Some(host),
            Self::Problem(Kind::DuplicateHost | Kind::TokenFile, host) => Some(host),
            Self::LostCommits | Self::Problem(..) => None,
        };
        let (id, incident, text) = (Uuid::now_v7().to_string(), self.name(), text.replace(char::is_control, " "));
        let payload = json!({
            "notification_id": id,
            "incident": incident,
            "event": event.as_str(),
            "text": text,
            "reason": reason,
            "host": host,
        });
        ClusterAlert { id, incident, event, text, payload }
    }
}

pub(crate) struct ClusterAlert {
    pub id: String,
    pub incident: String,
    pub event: AlertEvent,
    pub text: String,
    pub payload: Value,
}
