//! Adds `on_stop`, provable crashes, the choice of hosts, more options of commands, a short `alert_if_late`, declines and
//! background processes to some generated scenarios.
//!
//! It has its own random numbers, so the rest of a seed's scenario does not depend on it.

use std::path::Path;

use fastrand::Rng;
use serde_json::{Value, json};

use super::generate::{LENGTH, keys};
use super::host;
use super::scenario::{Action, Halt, Job, Keys, SECOND, Scenario, Step};
use super::script::DECLINE_CODE;
use crate::store::test_support::LinkFault;

struct Overlay<'a> {
    random: Rng,
    scenario: Scenario,
    directory: &'a Path,
}

/// `directory` is for trying whether a configuration is valid.
pub fn apply(scenario: Scenario, directory: &Path) -> Scenario {
    let random = Rng::with_seed(scenario.seed.wrapping_mul(0xd6e8_feb8_6659_fd93));
    let mut overlay = Overlay { random, scenario, directory };
    let jobs = Vec::from_iter(overlay.scenario.files.jobs.keys().cloned());
    if overlay.percent(30) {
        for job in &jobs {
            if overlay.percent(70) {
                overlay.stopping(job);
            }
        }
    }
    if overlay.percent(30) {
        jobs.iter().for_each(|job| overlay.host_choice(job));
    }
    overlay.vary_crashes();
    for job in &jobs {
        let limit = overlay.pick(["20s", "45s"]);
        overlay.add_keys(job, 40, json!({ "alert_if_late": limit }));
    }
    jobs.iter().for_each(|job| _ = overlay.add_keys(job, 35, json!({ "same_host": true })));
    overlay.vary_commands();
    if overlay.percent(25) {
        jobs.iter().for_each(|job| overlay.unreliable_success(job));
    }
    overlay.scenario
}

impl Overlay<'_> {
    fn pick<T, const N: usize>(&mut self, choices: [T; N]) -> T {
        self.random.choice(choices).unwrap()
    }

    fn percent(&mut self, chance: u8) -> bool {
        self.random.u8(..100) < chance
    }

    fn some_host(&mut self) -> String {
        self.random.choice(self.scenario.hosts.keys()).unwrap().clone()
    }

    /// Makes a change unless some version of the files would be invalid. Returns whether it did.
    fn try_to(&mut self, change: impl FnOnce(&mut Scenario)) -> bool {
        let mut changed = self.scenario.clone();
        change(&mut changed);
        let is_valid = changed.versions().iter().all(|files| host::load(files, &Keys::new(), self.directory).is_ok());
        if is_valid {
            self.scenario = changed;
        }
        is_valid
    }

    fn add_keys(&mut self, job: &str, chance: u8, group: Value) -> bool {
        self.percent(chance) && self.try_to(|it| it.files.jobs.get_mut(job).unwrap().0.extend(keys(group)))
    }

    fn stopping(&mut self, job: &str) {
        let on_stop = |timeout| json!({ "on_stop": ["stop"], "on_stop_timeout": timeout });
        if !self.add_keys(job, 80, on_stop("5s")) && !self.add_keys(job, 100, on_stop("1s")) {
            return;
        }
        let (fails, takes) = (self.pick([30, 70, 100]), self.pick([12, 25, 60]));
        self.add_keys(job, 50, json!({ "_stop_fails": fails }));
        self.add_keys(job, 50, json!({ "on_stop_local": true }));
        self.add_keys(job, 70, json!({ "_takes": takes }));
        self.add_keys(job, 30, json!({ "timeout": "10s" }));
        self.add_keys(job, 20, json!({ "retries": 1, "retry_delay": "2s" }));
        self.add_keys(job, 10, json!({ "limits": { "memory_max": "512M", "cpu_quota": "150%", "tasks": 64 } }));
        for _ in 0..self.random.u8(1..=3) {
            let step = Step { at: self.random.i64(5 * SECOND..LENGTH * SECOND), action: self.disturbance(job) };
            self.try_to(|it| it.steps.insert(it.steps.partition_point(|other| other.at <= step.at), step));
        }
    }

    /// Returns a step that stops the job or affects its cleanup.
    fn disturbance(&mut self, job: &str) -> Action {
        let (job, host, lasts) = (job.to_owned(), self.some_host(), self.pick([1, 3, 25, 75, 120]) * SECOND);
        match self.random.u8(..12) {
            ..5 => Action::Down { host, how: self.pick([Halt::Crash, Halt::KillUnit, Halt::KillDaemon]), lasts },
            5 | 6 => Action::Link { host: Some(host), fault: LinkFault::Silent, lasts },
            7 => Action::Cancel { job },
            8 => Action::Release { job },
            9 => {
                let keys = keys(json!({ "on_stop": null, "on_stop_timeout": null, "on_stop_local": null }));
                Action::Edit { job, keys, skew: 0 }
            }
            _ => Action::Clear { job },
        }
    }

    fn vary_crashes(&mut self) {
        // A stand-in shim does not keep the file lock by which offline runs exclude each other.
        let has_offline_job = self.scenario.files.jobs.values().any(Job::may_run_offline);
        for step in &mut self.scenario.steps {
            let (Action::Down { how, .. } | Action::Skip { how: Some(how), .. }) = &mut step.action else { continue };
            if *how == Halt::Crash && self.random.u8(..4) == 0 {
                *how = if self.random.bool() { Halt::KillUnit } else { Halt::KillDaemon };
            }
            if *how == Halt::KillDaemon && has_offline_job {
                *how = Halt::KillUnit;
            }
        }
    }

    fn vary_commands(&mut self) {
        for index in 0..self.scenario.steps.len() {
            let (is_varied, chosen) = (self.percent(35), self.some_host());
            let action = &mut self.scenario.steps[index].action;
            match action {
                _ if !is_varied => {}
                Action::RerunTimes { host, .. } | Action::Backfill { host, .. } => *host = Some(chosen),
                Action::Cancel { job } => *action = Action::CancelAll { job: job.clone() },
                Action::Pause { job, ends_by_itself: false, .. } => *action = Action::PauseAndWait { job: job.clone() },
                _ => {}
            }
        }
    }

    fn unreliable_success(&mut self, job: &str) {
        let (standbys, policy) = (self.pick([40, 70, 100]), self.pick(["warn", "ignore", "fail", "", "daemon"]));
        self.add_keys(job, 70, json!({ "decline_codes": [DECLINE_CODE], "_declines": standbys }));
        let keys = match policy {
            "" => json!({ "_leaves_process": 50, "_fails_midway": true }),
            "daemon" => json!({ "_leaves_process": 50, "_leaves_session": true, "_fails_midway": true }),
            policy => json!({ "on_background_kill": policy, "_leaves_process": 50 }),
        };
        self.add_keys(job, 30, keys);
    }

    fn host_choice(&mut self, job: &str) {
        let (first, second) = (self.some_host(), self.some_host());
        let preferred = self.pick([json!([first]), json!([first, format!("{second}*")])]);
        self.add_keys(job, 50, json!({ "prefer_hosts": preferred }));
        self.add_keys(job, 40, json!({ "balance": "fewest_runs" }));
        let delay = self.pick(["2s", "20s"]);
        self.add_keys(job, 50, json!({ "_fails": 60, "retries": 3, "retry_delay": delay, "retry_max_delay": "30s" }));
        self.add_keys(job, 60, json!({ "retry_on": "other_host" }));
        self.add_keys(job, 40, json!({ "no_retry_codes": [2] }));
    }
}
