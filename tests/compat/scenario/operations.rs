//! The steps for the features of release 0.3.0. `pending_operations.rs` expects the next daemon to take up what they
//! leave unfinished.

use serde_json::json;

use super::{ApiCall, Scenario};
use crate::compat::fixture::{DOWNTIME, WINDOW_DELAY};
use crate::compat::json::shape;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

impl Scenario<'_> {
    /// This host runs the `on_stop` of a run on the crashed host, which still has to repeat it.
    pub(super) fn clean_up_for_the_crashed_host(&mut self) {
        self.wait_for("takes-turns", "lost");
        self.wait_for("stays-local", "lost");
        self.events("tuned", &["run.on_stop_done"]);
        self.database.wait_for_run("tuned", "is cleaned up", |run| !run.row["cleanup_output"].is_null());
    }

    /// A run holds all slots of the lock `archive`. Another waits for all of `tables`, where an HTTP client has one.
    pub(super) fn leave_exclusive_locks(&mut self) {
        self.exit_code("lock tables --exclusive -- true");
        self.hold_over_http("tables");
        self.trigger("holds-all-slots", "running");
        self.trigger("waits-for-all-slots", "waiting");
        self.wait_for_waiters("tables", 1);
        self.exit_code("lock archive -- true");
        self.json("locks archive");
    }

    /// Cancels a backfill of one day, and leaves one of three days waiting for its lock.
    pub(super) fn leave_a_backfill_queued(&mut self) {
        self.hold_over_http("ledger");
        let body = json!({"since": "2020-01-04T00:00:00Z", "include_unrecorded": true, "reason": "new report"});
        self.successful_call(ApiCall::post("jobs/backfills/backfill", None, body));
        self.successful_call(ApiCall::post("jobs/backfills/backfill/cancel", None, json!({"reason": "mistake"})));
        let backfill = "rerun backfills --since 2020-01-01 --until 2020-01-03 --include-unrecorded";
        self.json(&format!("{backfill} --dry-run"));
        self.json(backfill);
        self.wait_for("backfills", "waiting");
    }

    /// A job's pause starts during the [`DOWNTIME`], and a maintenance window after it.
    pub(super) fn leave_pauses_planned(&mut self) {
        let body = json!({"from": "2098-01-01T00:00:00Z", "for": "1h", "reason": "audit"});
        self.successful_call(ApiCall::post("jobs/pauses-later/pause", None, body));
        self.command("resume pauses-later --planned");
        self.command(&format!("pause pauses-* --from {}m --for 1h --reason audit", DOWNTIME.num_minutes() / 2));
        self.command(&format!("pause --all --from {}m --for 1h --reason upgrade", WINDOW_DELAY.num_minutes()));
    }

    /// One `on_stop` keeps failing, which blocks a waiting run. Another is owed once this daemon has crashed.
    pub(super) fn leave_cleanups_owed(&mut self) {
        self.command("trigger fails-to-clean --param day=friday");
        self.wait_for("fails-to-clean", "running");
        self.command("cancel fails-to-clean --wait");
        self.events("fails-to-clean", &["run.on_stop_failed"]);
        self.environment("on_stop");
        self.alert("on_stop_failed");
        self.trigger("awaits-cleanup", "waiting");
        self.trigger("leaves-work", "running");
    }

    /// The crashed host is reported as down, and the webhook refuses that alert.
    pub(super) fn leave_an_incident_open(&mut self) {
        self.alert("host_down");
        eventually("the incident is open for the log and the webhook", WAIT_TIMEOUT, || {
            let incidents = self.database.rows("incidents");
            incidents.iter().filter(|row| row["name"].as_str().unwrap().starts_with("host/")).count() == 2
        });
    }

    pub(super) fn use_forecasts_and_summaries(&mut self) {
        for arguments in ["forecast --for 1m", "jobs tuned", "jobs pauses-later", "why fails"] {
            self.json(arguments);
        }
        self.successful_call(ApiCall::get("forecast?for=1m"));
        self.exit_code("locks clear succeeds");
    }

    pub(super) fn alert(&mut self, event: &str) {
        let body = eventually_some(format!("the webhook receives {event}"), WAIT_TIMEOUT, || {
            self.webhook.requests().iter().map(|request| request.json()).find(|body| body["event"] == event)
        });
        self.observed.extend(shape(&format!("webhook {event} "), &body));
    }
}
