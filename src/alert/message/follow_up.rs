//! The notifications that the review makes from a row of `incidents`.

use serde_json::{Value, json};
use siphasher::sip128::SipHasher13;
use uuid::Uuid;

use crate::alert::incident::ending::Ending;
use crate::alert::incident::{ClusterProblem, JobProblem};
use crate::clock::human;
use crate::job::AlertEvent;
use crate::store::outbox::{Destination, IncidentRow, NewNotification, Unrecorded};
use crate::trigger::Target;

pub(crate) struct Message {
    id: String,
    pub event: String,
    payload: String,
}

impl Message {
    /// Gives the fields a new ID.
    pub(crate) fn new(fields: Value) -> Self {
        Self::with_id(Uuid::now_v7(), fields)
    }

    fn with_id(id: Uuid, mut fields: Value) -> Self {
        let id = id.to_string();
        fields["notification_id"] = json!(id);
        Self { id, event: fields["event"].as_str().unwrap_or_default().to_owned(), payload: fields.to_string() }
    }

    pub(crate) fn stored(row: &IncidentRow, payload: Option<String>) -> Self {
        Self { id: row.alert_id.clone(), event: row.event.clone(), payload: payload.unwrap_or_default() }
    }

    /// Returns `None` if the row has no alert to repeat.
    pub(crate) fn reminder(row: &IncidentRow, payload: Option<&str>) -> Option<Self> {
        let (fields, age) = match payload {
            Some(payload) => (
                Value::Object(serde_json::from_str(payload).ok()?),
                format!(" The incident has been open for at least {}.", human(row.age)),
            ),
            // Release 0.3.0 records only the names of its two incidents.
            None if row.event.is_empty() => {
                let incident = ClusterProblem::parse(&row.name)?;
                (incident.begins("run `cronlatch status` for details").payload, String::new())
            }
            None => return None,
        };
        Self::reminder_with(fields, &age)
    }

    /// Repeats a `late` without its stored text, which says that no run has started.
    pub(crate) fn reminder_of_past_lateness(row: &IncidentRow, payload: Option<&str>) -> Option<Self> {
        let mut fields = Value::Object(serde_json::from_str(payload?).ok()?);
        fields["text"] = json!(format!(
            "Job {} was late, and has not succeeded since. Check 'cronlatch runs {}'.",
            subject(&row.job, &row.target),
            row.job
        ));
        Self::reminder_with(fields, "")
    }

    /// Repeats an alert with these fields, and appends `remark` to its text.
    pub(crate) fn reminder_with(mut fields: Value, remark: &str) -> Option<Self> {
        fields["text"] = json!(format!("Reminder: {}{remark}", fields["text"].as_str()?));
        Some(Self::new(fields))
    }

    pub(crate) fn ending(row: &IncidentRow, ending: Ending) -> Self {
        let (reason, words) = ending.describe();
        // Every host gives it the same ID, so that the outbox drops a second copy.
        let hash = SipHasher13::new().hash(format!("end of {} {}", row.name, row.alert_id).as_bytes());
        let id = uuid::Builder::from_custom_bytes(hash.as_bytes()).into_uuid();
        Self::with_id(
            id,
            json!({
                "event": AlertEvent::Recovery.as_str(),
                "incident": JobProblem::new(&row.name, &row.job, row.target.as_str()).name(),
                "job": row.job,
                "target": row.target.as_str(),
                "reason": reason,
                "text": format!("The incident of job {} is closed: {words}.", subject(&row.job, &row.target)),
            }),
        )
    }

    /// Takes the place of an alert that was not recorded.
    pub(crate) fn substitute(Unrecorded { job, target, event }: &Unrecorded) -> Self {
        let text =
            format!("Job {} has not recovered since its {event} alert. Run `cronlatch status`.", subject(job, target));
        Self::new(json!({ "event": event, "job": job, "target": target.as_str(), "text": text }))
    }

    pub(crate) fn addressed<'a>(
        &'a self,
        job: &'a str,
        target: &'a Target,
        destination: &'a Destination,
    ) -> NewNotification<'a> {
        let Self { id, event, payload } = self;
        NewNotification { id, job, target, destination, event, payload, host: None }
    }

    pub(crate) fn for_row<'a>(&'a self, row: &'a IncidentRow) -> NewNotification<'a> {
        self.addressed(&row.job, &row.target, &row.destination)
    }
}

fn subject(job: &str, target: &Target) -> String {
    if target.as_str().is_empty() { job.to_owned() } else { format!("{job} on {}", target.as_str()) }
}
