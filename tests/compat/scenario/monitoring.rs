//! The steps for the features of release 0.4.0. `pending_monitoring.rs` expects the next daemon to take up what they
//! leave unfinished.

use rustix::process::Signal;
use serde_json::json;

use super::{ApiCall, CONFIG, STOPPED_HOST, Scenario};
use crate::compat::json::shape;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

impl Scenario<'_> {
    /// The mute outlasts the downtime, and holds back the alert about a failure.
    pub(super) fn leave_a_failure_muted(&mut self) {
        self.successful_call(ApiCall::post("jobs/muted/mute", None, json!({"for": "1m", "reason": "mistake"})));
        self.successful_call(ApiCall::post("jobs/muted/unmute", None, json!({})));
        self.command("mute muted --for 1h --reason repair");
        self.trigger("muted", "failed");
        self.wait_for_row("incidents", "job", "muted");
        self.json("jobs muted");
    }

    /// An HTTP client holds the lock `invoices`. Another is refused it, and a job becomes late behind it.
    pub(super) fn leave_a_job_late(&mut self) {
        self.hold_over_http("invoices");
        let lease = json!({"owner": "worker-7", "label": "billing", "ttl_seconds": 60});
        assert_eq!(self.http().ask("POST", "/locks/invoices", Some(&lease)).json()["acquired"], false);
        let refusal = self.daemon().wait_for_event("hold.contended", |event| event["lock"] == "invoices");
        self.observed.extend(shape("log hold.contended ", &refusal));
        self.trigger("precedes-late", "succeeded");
        self.alert("late");
        self.wait_for_row("incidents", "job", "late");
        self.wait_for_row("lock_refusals", "resource", "invoices");
    }

    /// The run prints something, and its background process is killed.
    pub(super) fn leave_a_doubtful_success(&mut self) {
        self.trigger("doubtful", "succeeded");
        self.alert("output");
    }

    /// A host stops during a retry delay, and so requeues the retry.
    pub(super) fn leave_a_run_requeued(&mut self) {
        self.start(STOPPED_HOST, CONFIG);
        self.trigger("requeued --param day=friday", "failed");
        self.events("requeued", &["run.retrying"]);
        self.daemon().signal(Signal::TERM);
        self.events("requeued", &["run.given_back"]);
        let mut stopped = self.daemons.pop().unwrap();
        assert!(stopped.wait_exit(WAIT_TIMEOUT).success());
        // Its log is still recorded, while the following steps use the main host again.
        self.daemons.insert(self.daemons.len() - 1, stopped);
    }

    /// One trigger has no host left. The other waits for the stopped host.
    pub(super) fn leave_runs_declined(&mut self) {
        self.trigger("always-declines", "skipped");
        self.database.wait_for_run("always-declines", "has no host left", |run| run.row["reason"] == "all_declined");
        self.trigger("declines", "waiting");
        self.wait_for("declines", "skipped");
    }

    pub(super) fn read_the_activity(&mut self) {
        self.json("activity muted");
        self.successful_call(ApiCall::get("activity?job=muted"));
    }

    fn wait_for_row(&self, table: &str, column: &str, value: &str) {
        eventually(format!("{table} has a row for {value}"), WAIT_TIMEOUT, || {
            self.database.rows(table).iter().any(|row| row[column] == value)
        });
    }
}
