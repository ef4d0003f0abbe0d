//! The steps for the features of release 0.5.0. `pending_holds.rs` expects the next daemon to take up what they leave
//! unfinished.

use std::fs;

use chrono::{SecondsFormat, TimeDelta, Utc};
use rustix::process::Signal;

use super::{CONFIG, MAIN_HOST, Scenario, render};
use crate::compat::fixture::DOWNTIME;
use crate::compat::json::shape;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

impl Scenario<'_> {
    /// A reload adds a blackout during a run, which then fails. The blackout ends during the downtime.
    pub(super) fn leave_a_retry_held(&mut self) {
        self.trigger("held-retry", "running");
        let from = Utc::now() + TimeDelta::seconds(1);
        let bounds = [from, from + DOWNTIME / 2].map(|time| time.to_rfc3339_opts(SecondsFormat::Secs, true));
        let table = format!("[jobs.held-retry]\nblackouts = [{{ from = '{}', until = '{}' }}]", bounds[0], bounds[1]);
        let config = CONFIG.replace("[jobs.held-retry]", &table);
        self.fleet.configure(MAIN_HOST, &render(&config, self.fleet, self.url, &self.webhook, MAIN_HOST));
        self.daemon().signal(Signal::HUP);
        let reloaded = self.daemon().wait_for_event("daemon.reloaded", |_| true);
        self.observed.extend(shape("log daemon.reloaded ", &reloaded));
        eventually("the blackout begins", WAIT_TIMEOUT, || Utc::now() > from);
        fs::write(self.fleet.folder().join("blackout"), "").unwrap();
        self.wait_for("held-retry", "waiting");
        self.json("rerun fail? --dry-run");
    }

    /// Any of the daemons may have logged the action.
    pub(super) fn read_the_cluster_log(&mut self) {
        let event = eventually_some("the first trigger is logged", WAIT_TIMEOUT, || {
            let mut actions = self.daemons.iter().flat_map(|daemon| daemon.log().events("operator.acted"));
            actions.find(|action| action["reason"] == "release")
        });
        self.observed.extend(shape("log operator.acted ", &event));
    }
}
