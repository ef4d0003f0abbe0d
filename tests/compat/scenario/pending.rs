//! The steps that leave work for the next daemon, which `pending_work.rs` expects it to take up.

use serde_json::json;

use super::{MAIN_HOST, Scenario};
use crate::compat::json::shape;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

impl Scenario<'_> {
    /// The webhook and the command both refuse the failure, so the recovery waits behind it.
    pub(super) fn leave_notifications_undelivered(&mut self) {
        self.trigger("unreported", "failed");
        self.command("trigger unreported --param code=0 --wait");
        eventually("the notifications are queued and have failed", WAIT_TIMEOUT, || {
            let mut rows = self.database.rows("notifications");
            rows.retain(|row| row["job"] == "unreported" && row["destination"] != "");
            rows.len() == 3 && rows.iter().filter(|row| !row["error"].is_null()).count() == 2
        });
        let request = eventually_some("the webhook is called", WAIT_TIMEOUT, || {
            self.webhook.requests().into_iter().find(|request| request.json()["job"] == "unreported")
        });
        self.observed.extend(shape("webhook ", &request.json()));
        // Release 0.2.0 sends `notification_id` as the key, and later releases derive the key from the request.
        for id in [request.json()["notification_id"].as_str().unwrap(), &request.headers["idempotency-key"]] {
            assert!(uuid::Uuid::parse_str(id).is_ok(), "{id}");
        }
    }

    /// Queues a command and two runs for the lock `deploy`, which an HTTP client holds.
    pub(super) fn leave_waiters_queued(&mut self) {
        let config = self.fleet.config_path(MAIN_HOST);
        let mut command = self.build.command(&config, "lock deploy --wait 1h -- true").spawn().unwrap();
        self.wait_for_waiters("deploy", 1);
        command.kill().unwrap();
        command.wait().unwrap();
        for (job, count) in [("queues-early", 2), ("queues-behind", 3)] {
            self.trigger(job, "waiting");
            self.wait_for_waiters("deploy", count);
        }
    }

    /// Gives the two slots of the lock `pool` to an HTTP client and a run, and lets another run wait.
    pub(super) fn leave_slots_taken(&mut self) {
        self.hold_over_http("pool");
        self.trigger("holds-slot", "running");
        self.trigger("waits-for-slot", "waiting");
        self.wait_for_waiters("pool", 1);
        eventually("the job saves its environment", WAIT_TIMEOUT, || self.fleet.folder().join("slot.env").exists());
        self.environment("slot");
    }

    pub(super) fn hold_over_http(&self, lock: &str) {
        let lease = json!({"owner": "deployer", "ttl_seconds": 3_600});
        assert_eq!(self.http().ask("POST", &format!("/locks/{lock}"), Some(&lease)).json()["acquired"], true);
    }

    pub(super) fn wait_for_waiters(&self, lock: &str, count: usize) {
        eventually(format!("{lock} has {count} waiters"), WAIT_TIMEOUT, || {
            self.database.rows("lock_waiters").iter().filter(|row| row["lock"] == lock).count() == count
        });
    }
}
