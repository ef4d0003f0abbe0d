//! The alerts about the beginning and the end of a problem of the cluster.

use serde_json::{Value, json};
use uuid::Uuid;

use crate::alert::incident::ClusterProblem;
use crate::job::AlertEvent;
use crate::operator::health::{Kind, next_step};

impl ClusterProblem<'_> {
    pub(crate) fn begins(self, reason: &str) -> ClusterAlert {
        let (event, text, next_step) = match self {
            Self::Database(host) => (
                AlertEvent::DatabaseDown,
                format!("Host {host} cannot use the database"),
                "Run `cronlatch doctor` there.",
            ),
            Self::Config(host) => (
                AlertEvent::ConfigInvalid,
                format!("The configuration on {host} is invalid"),
                "Repair what `cronlatch check` or `cronlatch status` reports there, and reload.",
            ),
            Self::Host(host) => (AlertEvent::HostDown, format!("Host {host} is down"), next_step::CHECK_DAEMON),
            Self::LostCommits => (
                AlertEvent::DatabaseBehind,
                "All jobs are halted".to_owned(),
                "Check that it is the right server, then run `cronlatch migrate --after-restore`.",
            ),
            Self::Problem(..) => return self.has_lasted(reason),
        };
        self.alert(event, format!("{text}: {}. {next_step}", reason.trim_end_matches('.')), Some(reason))
    }

    /// The alert about a problem as `status` words it, which includes the next step.
    pub(crate) fn has_lasted(self, text: &str) -> ClusterAlert {
        match self {
            Self::Host(host) => self.alert(AlertEvent::HostDown, format!("Host {host} is down: {text}"), Some(text)),
            Self::Problem(kind, _) => self.alert(AlertEvent::Problem, text.to_owned(), Some(kind.as_str())),
            Self::Database(_) | Self::Config(_) | Self::LostCommits => self.begins(text),
        }
    }

    pub(crate) fn ends(self) -> ClusterAlert {
        let (event, text) = match self {
            Self::Database(host) => (AlertEvent::DatabaseUp, format!("Host {host} can use the database again.")),
            Self::Config(host) => (AlertEvent::ConfigValid, format!("The configuration on {host} is valid again.")),
            Self::Host(host) => (AlertEvent::HostUp, format!("Host {host} is up again.")),
            Self::LostCommits => (AlertEvent::DatabaseRestored, "The database is repaired; jobs resume.".to_owned()),
            Self::Problem(..) => (AlertEvent::ProblemEnded, format!("The problem `{}` has ended.", self.name())),
        };
        self.alert(event, text, None)
    }

    /// The recovery of an incident whose host was forgotten.
    pub(crate) fn dismissed(self, host: &str) -> ClusterAlert {
        let text = format!("Host {host} was forgotten, and is no longer part of the cluster.");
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
