//! The problems of the cluster itself, and the alerts about their beginning and end.

use serde_json::{Value, json};
use uuid::Uuid;

use crate::job::AlertEvent;

#[derive(Clone, Copy, Debug)]
pub(super) enum Incident<'a> {
    /// This host cannot use the database.
    Database(&'a str),
    /// This host's files are invalid.
    Config(&'a str),
    Host(&'a str),
    LostCommits,
}

impl Incident<'_> {
    /// The `incident` field, which is the same in the alert and in its recovery.
    pub(super) fn name(self) -> String {
        match self {
            Self::Database(host) => format!("database/{host}"),
            Self::Config(host) => format!("config/{host}"),
            Self::Host(host) => format!("host/{host}"),
            Self::LostCommits => "lost_commits".to_owned(),
        }
    }

    pub(super) fn begins(self, reason: &str) -> ClusterAlert {
        let (event, text) = match self {
            Self::Database(host) => (AlertEvent::DatabaseDown, format!("Host {host} cannot use the database")),
            Self::Config(host) => (AlertEvent::ConfigInvalid, format!("The configuration on {host} is invalid")),
            Self::Host(host) => (AlertEvent::HostDown, format!("Host {host} is down")),
            Self::LostCommits => (AlertEvent::DatabaseBehind, "All jobs are halted".to_owned()),
        };
        self.alert(event, format!("{text}: {}.", reason.trim_end_matches('.')), Some(reason))
    }

    pub(super) fn ends(self) -> ClusterAlert {
        let (event, text) = match self {
            Self::Database(host) => (AlertEvent::DatabaseUp, format!("Host {host} can use the database again.")),
            Self::Config(host) => (AlertEvent::ConfigValid, format!("The configuration on {host} is valid again.")),
            Self::Host(host) => (AlertEvent::HostUp, format!("Host {host} is up again.")),
            Self::LostCommits => (AlertEvent::DatabaseRestored, "The database is repaired; jobs resume.".to_owned()),
        };
        self.alert(event, text, None)
    }

    pub(super) fn alert(self, event: AlertEvent, text: String, reason: Option<&str>) -> ClusterAlert {
        let host = match self {
            Self::Database(host) | Self::Config(host) | Self::Host(host) => Some(host),
            Self::LostCommits => None,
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

pub(super) struct ClusterAlert {
    pub id: String,
    pub incident: String,
    pub event: AlertEvent,
    pub text: String,
    pub payload: Value,
}
