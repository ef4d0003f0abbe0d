//! `cronlatch notify`: works with webhooks and notifications.

use std::path::Path;

use chrono::{SecondsFormat, TimeDelta, Utc};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use uuid::Uuid;

use crate::alert::post_webhook;
use crate::cli::args::ReasonOption;
use crate::cli::failure::invalid_config;
use crate::cli::process::block_on_workers;
use crate::cli::{Database, Failure, print};
use crate::clock::{counted, human};
use crate::config::{self, Destination, Loaded, is_webhook_problem};
use crate::job::AlertEvent;
use crate::operator::did_you_mean;
use crate::run::TAIL_SIZE;
use crate::store::activity::Attribution;

const SAMPLE_JOB: &str = "cronlatch-test";

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch notify test ops
  cronlatch notify test ops --event recovery
  cronlatch notify discard backup")]
pub(super) struct Notify {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Send a sample notification to a webhook from this host, without using the database
    Test {
        /// The name of the webhook, as in its table header in the main configuration file
        name: String,
        /// Send a sample of this event, instead of a failed run whose event is `test`
        #[arg(long, value_parser = AlertEvent::ALL.map(AlertEvent::as_str))]
        event: Option<String>,
    },
    /// Delete undelivered notifications, which `cronlatch status` lists
    Discard {
        /// The names of the jobs, which need not exist any more
        #[arg(value_name = "JOB", required_unless_present = "all")]
        jobs: Vec<String>,
        /// Delete those of all jobs
        #[arg(long, conflicts_with = "jobs")]
        all: bool,
        #[command(flatten)]
        reason: ReasonOption,
    },
}

impl Notify {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        match &self.action {
            Action::Test { name, event } => send_test(path, name, event.as_deref().and_then(AlertEvent::parse)),
            Action::Discard { jobs, all, reason } => {
                discard(path, &reason.attribution(), |job| *all || jobs.contains(job))
            }
        }
    }
}

fn send_test(path: &Path, name: &str, event: Option<AlertEvent>) -> Result<(), Failure> {
    let loaded = config::load(path);
    let webhook = loaded.reloadable.webhooks.get(name).ok_or_else(|| unknown_webhook(&loaded, name, path))?;
    let Destination { url, .. } =
        Destination::of(webhook).map_err(|error| Failure::config(format!("webhook {name}: {error}")))?;
    let port = url.port().map_or_default(|port| format!(":{port}"));
    let target = format!("webhook {name} at {}{port}", url.host_str().unwrap_or_default());
    let host = match &loaded.settings {
        Some(settings) => settings.daemon.host.to_string(),
        None => rustix::system::uname().nodename().to_string_lossy().into_owned(),
    };
    let mut sample = sample(name, &host, event);
    if let Some(url) = &loaded.reloadable.public_url {
        sample["url"] = json!(format!("{url}/"));
    }
    if let Some(cluster) = &loaded.reloadable.cluster {
        sample["cluster"] = json!(cluster.to_string());
    }
    let answer = block_on_workers(1, async {
        post_webhook(webhook, &sample).await.map_err(|error| {
            let delay = error.retry_after.map_or_default(|delay| format!("; try again in {}", human(delay)));
            Failure::unavailable(format!("cannot deliver the test to {target}: {}{delay}", error.message))
        })
    })?;
    print(&format!("Delivered a test notification to {target}.\nAnswer: {answer}\n"))
}

fn discard(path: &Path, by: &Attribution, is_selected: impl Fn(&String) -> bool) -> Result<(), Failure> {
    let count = Database::open(path)?.query_checked(async |store| {
        let mut count = 0;
        for queue in store.undelivered().await?.iter().filter(|queue| is_selected(&queue.job)) {
            count += store.discard_undelivered(&queue.job, &queue.destination, by).await?;
        }
        Ok(count)
    })?;
    match count {
        0 => print("Nothing was discarded. `cronlatch status` lists the jobs that have undelivered notifications.\n"),
        count => print(&format!("Discarded {}.\n", counted(count, "notification"))),
    }
}

fn unknown_webhook(loaded: &Loaded, name: &str, path: &Path) -> Failure {
    // The webhook may be missing because its table or the whole file is invalid.
    if loaded.settings.is_none() || loaded.problems.iter().any(is_webhook_problem) {
        return invalid_config(loaded);
    }
    if name.contains("://") {
        return Failure::usage("expected the NAME of a [notify.NAME] table, found a URL");
    }
    let suggestion = did_you_mean(name, loaded.reloadable.webhooks.keys().map(String::as_str));
    Failure::usage(format!("no webhook {name:?} in {}{suggestion}", path.display()))
}

/// Has the fields of the event at their full size, so that it exercises a template as a real notification would.
fn sample(webhook: &str, host: &str, event: Option<AlertEvent>) -> Value {
    use AlertEvent::*;
    let earlier = (Utc::now() - TimeDelta::hours(1)).to_rfc3339_opts(SecondsFormat::Secs, true);
    // A sample must not resolve a real incident.
    let (incident, mut sample) = match event.unwrap_or(Failure) {
        event @ (Failure | Recovery | Success) => ("test/job", sample_run(host, event)),
        event @ (TooLong | TooShort) => ("test/duration", sample_run(host, event)),
        Output => ("test/output", sample_run(host, Output)),
        OnStopFailed => ("test/on_stop", sample_run(host, Failure)),
        event @ (Overdue | Late) => (
            "test/job",
            json!({"job": SAMPLE_JOB, "target": "", "state": event.as_str(), "last_success_at": earlier, "silent_since": earlier}),
        ),
        DatabaseDown | DatabaseUp => ("test/database", json!({"host": host})),
        DatabaseBehind | DatabaseRestored => ("test/restore", json!({"host": null})),
        HostDown | HostUp => ("test/host", json!({"host": host})),
        Problem | ProblemEnded => ("test/problem", json!({"host": host})),
        ConfigInvalid | ConfigValid => ("test/config", json!({"host": host})),
    };
    sample["notification_id"] = json!(Uuid::now_v7());
    sample["incident"] = json!(incident);
    sample["event"] = json!(event.map_or("test", AlertEvent::as_str));
    sample["text"] =
        json!(format!("This is a test of the cronlatch webhook {webhook}, sent from {host}. No job has failed."));
    sample["reason"] = json!((!matches!(event, Some(Recovery | Success))).then_some("sent by cronlatch notify test"));
    sample["told_by"] = json!(host);
    if sample.get("job").is_some() {
        sample["description"] = json!("This is a sample description. Runbook: https://example.org/runbook");
    }
    sample
}

fn sample_run(host: &str, event: AlertEvent) -> Value {
    const LINES: &str = "This is sample output.\nIt has \"quotes\" and a backslash: \\\n";
    let output = LINES.repeat(TAIL_SIZE.div_ceil(LINES.len()));
    let now = Utc::now();
    let [started, finished] =
        [now - TimeDelta::seconds(1), now].map(|at| at.to_rfc3339_opts(SecondsFormat::Secs, true));
    let has_failed = event == AlertEvent::Failure;
    let mut run = json!({
        "job": SAMPLE_JOB,
        "target": "",
        "state": if has_failed { "failed" } else { "succeeded" },
        "id": Uuid::nil(),
        "scheduled_at": started,
        "attempt": 1,
        "trigger": "manual",
        "host": host,
        "lock": SAMPLE_JOB,
        "token": 1,
        "started_at": started,
        "finished_at": finished,
        "duration_ms": 1_000,
        "exit_code": u8::from(has_failed),
        "signal": null,
        "output_tail": output[output.len() - TAIL_SIZE..],
    });
    if matches!(event, AlertEvent::Failure | AlertEvent::Recovery) {
        run["failures_in_a_row"] = json!(u8::from(has_failed));
    }
    run
}
