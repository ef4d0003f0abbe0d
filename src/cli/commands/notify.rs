//! `cronlatch notify`: works with webhooks and notifications.

use std::path::Path;

use chrono::{SecondsFormat, TimeDelta, Utc};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use uuid::Uuid;

use crate::cli::failure::invalid_config;
use crate::cli::process::block_on_workers;
use crate::cli::{Database, Failure, print};
use crate::clock::{counted, human};
use crate::config::{self, Destination, Loaded, is_webhook_problem};
use crate::operator::did_you_mean;
use crate::run::webhook::post_webhook;
use crate::store::Extensions;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch notify test ops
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
    },
    /// Delete undelivered notifications, which `cronlatch status` lists
    Discard {
        /// The names of the jobs, which need not exist any more
        #[arg(value_name = "JOB", required_unless_present = "all")]
        jobs: Vec<String>,
        /// Delete those of all jobs
        #[arg(long, conflicts_with = "jobs")]
        all: bool,
    },
}

impl Notify {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        match &self.action {
            Action::Test { name } => send_test(path, name),
            Action::Discard { jobs, all } => discard(path, |job| *all || jobs.contains(job)),
        }
    }
}

fn send_test(path: &Path, name: &str) -> Result<(), Failure> {
    let loaded = config::load(path);
    let webhook = loaded.reloadable.webhooks.get(name).ok_or_else(|| unknown_webhook(&loaded, name, path))?;
    let Destination { url, .. } =
        Destination::of(webhook).map_err(|error| Failure::config(format!("webhook {name}: {error}")))?;
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    let target = format!("webhook {name} at {}{port}", url.host_str().unwrap_or_default());
    let host = match &loaded.settings {
        Some(settings) => settings.daemon.host.to_string(),
        None => rustix::system::uname().nodename().to_string_lossy().into_owned(),
    };
    let mut sample = sample(name, &host);
    if let Some(url) = &loaded.reloadable.public_url {
        sample["url"] = json!(format!("{url}/"));
    }
    block_on_workers(1, async {
        post_webhook(webhook, &sample).await.map_err(|error| {
            let delay = error.retry_after.map(|delay| format!("; try again in {}", human(delay))).unwrap_or_default();
            Failure::unavailable(format!("cannot deliver the test to {target}: {}{delay}", error.message))
        })
    })?;
    print(&format!("Delivered a test notification to {target}.\n"))
}

fn discard(path: &Path, is_selected: impl Fn(&String) -> bool) -> Result<(), Failure> {
    let count = Database::open(path)?.query_checked(async |store| {
        let outbox = Extensions::of(store).outbox();
        let mut count = 0;
        for queue in outbox.undelivered().await?.iter().filter(|queue| is_selected(&queue.job)) {
            count += outbox.discard(&queue.job, &queue.destination).await?;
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

/// Has the fields of a failed run, so that it exercises a body template as a real notification would.
fn sample(webhook: &str, host: &str) -> Value {
    let now = Utc::now();
    let [started, finished] =
        [now - TimeDelta::seconds(1), now].map(|at| at.to_rfc3339_opts(SecondsFormat::Secs, true));
    json!({
        "notification_id": Uuid::now_v7(),
        "event": "test",
        "text": format!("This is a test of the cronlatch webhook {webhook}, sent from {host}. No job has failed."),
        "job": "cronlatch-test",
        "target": "",
        "state": "failed",
        "reason": "sent by cronlatch notify test",
        "told_by": host,
        "id": Uuid::nil(),
        "scheduled_at": started,
        "attempt": 1,
        "trigger": "manual",
        "host": host,
        "lock": "cronlatch-test",
        "token": 1,
        "started_at": started,
        "finished_at": finished,
        "duration_ms": 1_000,
        "exit_code": 1,
        "signal": null,
        "output_tail": "This is sample output.\nIt has \"quotes\" and a backslash: \\\n",
        "failures_in_a_row": 1,
    })
}
