//! Completes a stored notification with what only its sender may decide.

use serde_json::{Map, Value, json};

use super::job::hashed_id;
use crate::alert::incident::JobProblem;
use crate::config::ReloadableSettings;
use crate::fleet::HostName;
use crate::job::{ALERT_FIELDS, Job};

/// A description becomes an environment variable, and one that is too long would keep the command from starting.
const MAX_DESCRIPTION_BYTES: usize = 4_096;

/// The fields that come from the sender's own configuration, and never from the database.
const LOCAL_FIELDS: [&str; 3] = ["url", "description", "cluster"];

/// Returns what `host` sends for a stored payload. Unknown fields are dropped, because each field becomes an environment
/// variable of the command, and the database must not be able to set others, such as `CRONLATCH_CONFIG`. For the same
/// reason, the link and the description, which can have links, come from the sender's own configuration.
pub(crate) fn payload_to_send(
    stored: &str,
    host: &HostName,
    settings: &ReloadableSettings,
    job: Option<&Job>,
) -> Value {
    let mut fields: Map<String, Value> = serde_json::from_str(stored).unwrap_or_default();
    fields.retain(|name, _| ALERT_FIELDS.contains(&name.as_str()) && !LOCAL_FIELDS.contains(&name.as_str()));
    let text = |name: &str| fields.get(name).and_then(Value::as_str);
    let url = settings
        .public_url
        .as_ref()
        .map(|url| text("job").map_or_else(|| format!("{url}/"), |job| url.page_of(job, text("id"))));
    // Added here, so that a notification that an earlier release has queued gets it too.
    let incident = text("job").map(|job| {
        let kind = text("incident").or(text("event")).unwrap_or_default();
        JobProblem::new(kind, job, text("target").unwrap_or_default()).name()
    });
    let description = job.and_then(|job| job.description.as_deref());
    let description = description.map(|text| text[..text.floor_char_boundary(MAX_DESCRIPTION_BYTES)].to_owned());
    let cluster = settings.cluster.as_ref().map(ToString::to_string);
    // An ID that is derived from a job and a time would be the same in another cluster, and pass for a repeat.
    let id = cluster.as_ref().zip(text("notification_id")).map(|parts| hashed_id(&json!(parts)));
    fields.extend(
        [
            ("url", url),
            ("incident", incident),
            ("description", description),
            ("cluster", cluster),
            ("notification_id", id),
        ]
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), json!(value?)))),
    );
    fields.insert("told_by".to_owned(), json!(host.as_str()));
    Value::Object(fields)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::PublicUrl;

    #[test]
    fn the_database_cannot_add_fields() {
        let stored = r#"{"job": "a", "exit_code": null, "config": "/other.toml", "told_by": "x", "url": "http://x/",
            "description": "http://x/", "cluster": "x"}"#;
        let sent = payload_to_send(stored, &HostName::new("web-1").unwrap(), &ReloadableSettings::default(), None);
        assert_eq!(sent, json!({"job": "a", "exit_code": null, "incident": "job/a", "told_by": "web-1"}));
    }

    #[test]
    fn two_clusters_never_send_the_same_id() {
        let id = |cluster: &str| {
            let cluster = crate::fleet::ClusterName::new(cluster).ok();
            let settings = ReloadableSettings { cluster, ..ReloadableSettings::default() };
            let sent = payload_to_send(r#"{"notification_id": "1"}"#, &HostName::new("a").unwrap(), &settings, None);
            sent["notification_id"].clone()
        };
        assert_eq!(id("east"), id("east"));
        assert_ne!(id("east"), id("west"));
    }

    #[test]
    fn an_alert_links_to_its_run_or_else_to_its_job() {
        let (host, url) = (HostName::new("web-1").unwrap(), PublicUrl::parse("https://a.example/cron/").unwrap());
        let settings = ReloadableSettings { public_url: Some(url), ..ReloadableSettings::default() };
        let link = |stored| payload_to_send(stored, &host, &settings, None)["url"].clone();
        assert_eq!(link(r#"{"job": "a", "id": "01-ab"}"#), "https://a.example/cron/runs/01-ab");
        assert_eq!(link(r#"{"job": "a/b <@c>"}"#), "https://a.example/cron/jobs/a%2Fb%20%3C%40c%3E");
    }
}
