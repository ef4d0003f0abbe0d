//! Turns a seed into a scenario.
//!
//! Each seed first picks a few themes, and uses their keys and steps far more often than the others. Faults that need
//! several features at once then appear much sooner than with independent choices.

use std::path::Path;

use fastrand::Rng;
use serde_json::{Value, json};

use super::alerting::{self, DEFAULT_LIMIT, SHORT_LIMIT};
use super::runtime::Time;
use super::scenario::{Action, Files, Halt, Job, Keys, SECOND, Scenario, Step, format_time, parse_time};
use super::{host, overlay, overload};
use crate::store::test_support::LinkFault;

/// Both are 90 seconds before the clocks change in Berlin.
const STARTS: [&str; 2] = ["2027-03-28T00:58:30Z", "2027-10-31T00:58:30Z"];

/// The steps happen within this many seconds.
pub const LENGTH: i64 = 170;

const HOUR: Time = 3_600 * SECOND;
const DAY: Time = 24 * HOUR;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Theme {
    Chains,
    Locks,
    CatchUp,
    Failures,
    Crashes,
    Outages,
    Placement,
    FullHosts,
    Manual,
    Reruns,
    Pauses,
    Edits,
    Pruning,
    Overdue,
}
use Theme::*;

const THEMES: [Theme; 14] = [
    Chains, Locks, CatchUp, Failures, Crashes, Outages, Placement, FullHosts, Manual, Reruns, Pauses, Edits, Pruning,
    Overdue,
];

struct Generator<'a> {
    random: Rng,
    /// For the keys of `sharing`, which therefore do not change the rest of a seed's scenario.
    sharing: Rng,
    /// Likewise for the pause windows.
    windows: Rng,
    themes: Vec<Theme>,
    start: Time,
    hosts: Vec<&'static str>,
    files: Files,
    directory: &'a Path,
}

/// The millions of a seed select its family. `directory` is for trying whether a configuration is valid.
pub fn scenario(seed: u64, directory: &Path) -> Scenario {
    match seed / 1_000_000 {
        1 => alerting::trouble(seed, SHORT_LIMIT, directory),
        2 => alerting::planned_work(seed, SHORT_LIMIT, directory),
        3 => alerting::trouble(seed, DEFAULT_LIMIT, directory),
        4 => alerting::planned_work(seed, DEFAULT_LIMIT, directory),
        overload::FAMILY => overload::scenario(seed, directory),
        _ => with_themes(seed, directory),
    }
}

fn with_themes(seed: u64, directory: &Path) -> Scenario {
    let mut random = Rng::with_seed(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let count = random.usize(2..=4);
    let mut themes = random.choose_multiple(THEMES, count);
    for (theme, partner) in [(Chains, Locks), (Chains, Edits), (FullHosts, Locks), (FullHosts, Pauses), (Manual, Locks)]
    {
        if themes.contains(&theme) && random.u8(..3) == 0 {
            themes.push(partner);
        }
    }
    let start = parse_time(random.choice(STARTS).unwrap());
    let hosts = ["a", "b", "c"][..random.choice([1, 2, 2, 2, 3]).unwrap()].to_vec();
    let mut generator = Generator {
        random,
        sharing: Rng::with_seed(!seed),
        windows: Rng::with_seed(seed),
        themes,
        start,
        hosts,
        files: Files::default(),
        directory,
    };
    let hosts = generator.hosts.clone().into_iter().map(|host| (host.to_owned(), generator.host(host))).collect();
    loop {
        generator.files();
        if generator.is_valid(&generator.files) {
            break;
        }
    }
    let files = generator.files.clone();
    let scenario = Scenario { seed, start: format_time(start), hosts, files, steps: generator.steps(), alerts: None };
    overlay::apply(scenario, directory)
}

pub fn keys(value: Value) -> Keys {
    serde_json::from_value(value).unwrap()
}

impl Generator<'_> {
    fn pick<T, const N: usize>(&mut self, choices: [T; N]) -> T {
        self.random.choice(choices).unwrap()
    }

    fn percent(&mut self, chance: u8) -> bool {
        self.random.u8(..100) < chance
    }

    /// Has this chance with the theme, and a tenth of it without.
    fn with(&mut self, theme: Theme, chance: u8) -> bool {
        self.percent(if self.themes.contains(&theme) { chance } else { chance / 10 })
    }

    fn some_host(&mut self) -> String {
        self.hosts[self.random.usize(..self.hosts.len())].to_owned()
    }

    fn some_job(&mut self) -> String {
        self.random.choice(self.files.jobs.keys()).unwrap().clone()
    }

    fn some_time(&mut self, after: i64) -> String {
        format_time(self.start + self.random.i64(after..after + 70) * SECOND)
    }

    fn is_valid(&self, files: &Files) -> bool {
        host::load(files, &Keys::new(), self.directory).is_ok()
    }

    fn host(&mut self, name: &str) -> Keys {
        let mut host = keys(json!({ "drain": self.pick(["0s", "5s", "30s", "infinite"]) }));
        if self.with(FullHosts, 90) {
            host.insert("max_running_jobs".to_owned(), self.pick([1, 1, 2]).into());
        }
        host.insert("alert_after".to_owned(), self.pick(["10s", "2m"]).into());
        if name != "b" {
            host.insert("labels".to_owned(), json!(["gpu"]));
        }
        host
    }

    fn files(&mut self) {
        self.files = Files::default();
        if self.with(Pruning, 100) {
            self.files.history =
                keys(json!({ "keep": self.pick(["2m", "1h", "90d"]), "keep_runs": self.pick([1, 3, 10_000]) }));
        }
        if self.with(Locks, 35) || self.with(FullHosts, 45) {
            let slots = self.pick([1, 2, 2, 3]);
            self.files.slots.insert("db".to_owned(), slots);
        }
        for name in &["j", "k", "l", "m"][..self.pick([1, 2, 2, 3, 3, 4])] {
            let mut job =
                if !self.files.jobs.is_empty() && self.with(Chains, 70) { self.chain() } else { self.schedule() };
            for group in [Self::locking, Self::failures, Self::alerts, Self::process] {
                job.extend(group(self));
            }
            if job.contains_key("after") && self.percent(40) {
                job.extend(self.downstream_keys(&job));
            }
            job.extend(self.sharing(&job));
            if self.with(Edits, 20) {
                job.insert("_absent".to_owned(), true.into());
            }
            self.files.jobs.insert((*name).to_owned(), Job(job));
        }
        self.files.separate_host_locks();
    }

    /// Returns the keys for sharing a lock between jobs and hosts that suit the job.
    fn sharing(&mut self, job: &Keys) -> Keys {
        let is_online = job.contains_key("run_on") && !job.contains_key("when_unreachable");
        chosen([
            (job.contains_key("lock") && self.sharing.u8(..3) == 0, json!({ "lock_mode": "exclusive" })),
            (is_online && self.sharing.bool(), json!({ "lock_scope": "cluster" })),
            (
                job.contains_key("run_on") && job.contains_key("every") && self.sharing.u8(..4) == 0,
                json!({ "splay": "5s", "splay_by_host": true }),
            ),
        ])
    }

    fn chain(&mut self) -> Keys {
        let mut upstream = vec![self.some_job()];
        if self.percent(30) {
            upstream.push(self.some_job());
            upstream.dedup();
        }
        let mut job = keys(json!({ "after": upstream }));
        job.extend(self.files.jobs[&upstream[0]].0.get("run_on").map(|it| ("run_on".to_owned(), it.clone())));
        job
    }

    fn downstream_keys(&mut self, job: &Keys) -> Keys {
        let can_inherit = Job(job.clone()).list("after").iter().any(|name| self.files.jobs[*name].has("parameters"));
        chosen([
            (can_inherit, json!({ "parameters": { "day": { "default": "0", "inherit": true } } })),
            (
                self.with(Locks, 90),
                json!({ "lock": "db", "overlap": "wait", "wait_for": "1h", "start_deadline": "15s" }),
            ),
        ])
    }

    fn schedule(&mut self) -> Keys {
        let rare =
            if self.with(Pruning, 40) || self.with(Manual, 25) || self.with(Edits, 15) { self.pick([1, 2]) } else { 0 };
        let mut job = keys(match (rare, self.random.u8(..10)) {
            (1, _) => return keys(json!({ "schedule": [] })),
            (2, _) => json!({ "at": self.some_time(10) }),
            (_, 0) => json!({ "every": "60s", "offset": "7s" }),
            (_, 1) => json!({
                "schedule": "*/30 * * * * *",
                "timezone": "Europe/Berlin",
                "dst_gap": self.pick(["run", "skip"]),
                "dst_fold": self.pick(["first", "second", "both"]),
            }),
            _ => json!({ "every": self.pick(["20s", "20s", "30s", "60s"]) }),
        });
        let (from, until) = (self.some_time(20), self.some_time(100));
        let optional = [
            (self.with(CatchUp, 65), json!({ "catch_up": "all", "catch_up_max_runs": self.pick([3, 10]) })),
            (self.with(CatchUp, 15), json!({ "catch_up": "all", "catch_up_spacing": "5s" })),
            (self.with(CatchUp, 10), json!({ "catch_up": "none" })),
            (self.with(CatchUp, 10) || self.with(Pruning, 30), json!({ "catch_up_max_age": "2m" })),
            (self.percent(5), json!({ "splay": "5s" })),
            (self.with(Overdue, 25), json!({ "blackouts": [{ "from": from, "until": until }] })),
            (self.with(Overdue, 10), json!({ "active_from": from })),
            (self.with(Overdue, 10), json!({ "active_until": until })),
            (self.with(Placement, 35), json!({ "run_on": "every" })),
            (self.with(Placement, 10), json!({ "run_on": "every", "when_unreachable": "run" })),
        ];
        job.extend(chosen(optional));
        job
    }

    fn locking(&mut self) -> Keys {
        let takes = if self.with(Locks, 70) || self.with(FullHosts, 70) {
            self.pick([25, 25, 60])
        } else {
            self.pick([1, 5, 12])
        };
        chosen([
            (true, json!({ "_takes": takes })),
            (self.with(Locks, 85) || !self.files.slots.is_empty() && self.percent(60), json!({ "lock": "db" })),
            (self.percent(10), json!({ "overlap": "skip" })),
            (self.with(Locks, 15), json!({ "overlap": "replace" })),
            (
                self.with(Locks, 45) || self.percent(10),
                json!({ "overlap": "wait", "wait_for": self.pick(["20s", "2m", "1h"]) }),
            ),
            (self.with(Locks, 70) || self.percent(25), json!({ "start_deadline": self.pick(["15s", "30s"]) })),
            (self.percent(50), json!({ "ttl": "20s", "heartbeat": "5s", "kill_grace": "2s" })),
            (self.with(Outages, 10), json!({ "on_lease_lost": "continue" })),
            (self.with(Placement, 20), json!({ "hosts": [self.some_host()] })),
            (self.with(Placement, 15), json!({ "labels": ["gpu"] })),
        ])
    }

    fn failures(&mut self) -> Keys {
        let fails =
            self.with(Failures, 80) || self.with(Reruns, 85) || self.with(Pruning, 70) || self.with(Overdue, 50);
        let retries =
            json!({ "retries": self.pick([1, 3]), "retry_delay": self.pick(["2s", "20s"]), "retry_max_delay": "30s" });
        chosen([
            (fails, json!({ "_fails": self.pick([30, 60, 90]) })),
            (self.with(Failures, 65), retries),
            (
                self.with(Crashes, 65) || self.with(Outages, 50),
                json!({ "on_crash": "rerun", "max_reruns": self.pick([1, 2]) }),
            ),
            (self.with(Failures, 10), json!({ "timeout": "10s" })),
            (self.percent(3), json!({ "success_codes": [0, 1] })),
        ])
    }

    fn alerts(&mut self) -> Keys {
        chosen([
            (self.with(Overdue, 85), json!({ "alert_if_no_success": self.pick(["20s", "30s", "59s", "90s"]) })),
            (self.with(Failures, 15), json!({ "failures_before_notice": 2 })),
            (self.percent(5), json!({ "on_failure": ["alert"], "on_recovery": ["alert"] })),
            (self.percent(5), json!({ "expect_duration": { "min": "2s", "max": "20s" } })),
            (self.percent(5), json!({ "ping_url": "http://receiver.invalid/ping" })),
        ])
    }

    fn process(&mut self) -> Keys {
        chosen([
            (self.percent(70), json!({ "parameters": { "day": { "default": "0" } } })),
            (self.percent(15), json!({ "_ignores_term": true })),
            (self.percent(3), json!({ "output": "discard", "description": "A job", "enabled": self.percent(70) })),
        ])
    }

    fn steps(&mut self) -> Vec<Step> {
        let mut times: Vec<_> =
            (0..self.random.usize(3..=10)).map(|_| self.random.i64(5 * SECOND..LENGTH * SECOND)).collect();
        times.sort_unstable();
        let mut steps = Vec::new();
        for at in times {
            // Races are most likely close to a scheduled time.
            let at = if self.percent(25) {
                at - (self.start + at) % (20 * SECOND) + 20 * SECOND + self.random.i64(-150..150)
            } else {
                at
            };
            let at = steps.last().map_or(at, |last: &Step| at.max(last.at));
            let theme =
                if self.percent(85) { self.themes[self.random.usize(..self.themes.len())] } else { self.pick(THEMES) };
            let action = self.action(
                theme,
                steps.iter().any(|step| matches!(step.action, Action::Skip { lasts, .. } if lasts > DAY)),
            );
            match self.files.edited(&action) {
                Some(files) if !self.is_valid(&files) => continue,
                Some(files) => self.files = files,
                None => {}
            }
            let sequel = self.sequel(&action).map(|(delay, action)| Step { at: at + delay, action });
            steps.extend(self.window(theme, &action).map(|action| Step { at, action }));
            steps.push(Step { at, action });
            self.files = sequel.as_ref().and_then(|step| self.files.edited(&step.action)).unwrap_or(self.files.clone());
            steps.extend(sequel);
        }
        steps
    }

    /// Returns a pause window that is made just before the action, so that the two often overlap.
    fn window(&mut self, theme: Theme, action: &Action) -> Option<Action> {
        let random = &mut self.windows;
        let chance = if theme == Pauses || matches!(action, Action::Pause { .. }) { 50 } else { 4 };
        let job = random.choice(self.files.jobs.keys()).filter(|_| random.u8(..3) == 0).cloned();
        let (delay, lasts) = (random.choice([0, 5, 20])? * SECOND, random.choice([20, 40, 90])? * SECOND);
        let cut_after = random.choice([None, None, Some(-2 * SECOND), Some(12 * SECOND)])?;
        (random.u8(..100) < chance).then_some(Action::Window { job, delay, lasts, cut_after })
    }

    /// Returns what an operator may well do next, and how much later.
    fn sequel(&mut self, action: &Action) -> Option<(Time, Action)> {
        let delay = self.pick([2, 4, 7]) * SECOND;
        match action.clone() {
            Action::RerunTimes { job, .. } if self.percent(50) => Some((delay, Action::RerunLatest { job })),
            Action::Edit { job, keys, skew } if keys.get("_absent") == Some(&json!(true)) => {
                Some((delay * 5, Action::Edit { job, keys: self::keys(json!({ "_absent": null })), skew }))
            }
            _ => None,
        }
    }

    fn action(&mut self, theme: Theme, has_skipped_days: bool) -> Action {
        let (job, host, lasts) = (self.some_job(), self.some_host(), self.pick([3, 25, 25, 45, 75]) * SECOND);
        let how = self.pick([Halt::Stop, Halt::Crash]);
        match (theme, self.random.u8(..10)) {
            (CatchUp, ..7) | (Chains, ..3) => {
                Action::Skip { how: self.pick([Some(how), Some(how), None]), lasts: 120 * SECOND }
            }
            (Pruning, ..5) => {
                let lasts =
                    if has_skipped_days { 2 * HOUR } else { self.pick([2 * HOUR, 2 * HOUR, 8 * DAY, 100 * DAY]) };
                Action::Skip { how: self.pick([None, None, None, Some(how)]), lasts }
            }
            (Crashes, ..6) | (Locks, ..2) => Action::Down { host, how: Halt::Crash, lasts },
            (Crashes, ..8) | (Failures, ..6) => Action::Down { host, how: Halt::Stop, lasts },
            (Crashes | Failures, ..9) | (FullHosts, 0) => Action::Upgrade { host },
            (Crashes, _) | (Locks, 2) => Action::Release { job },
            (Failures, _) => Action::ReceiverDown { lasts },
            (Outages, ..8) | (CatchUp, _) | (Pauses, ..2) => {
                let fault = self.pick([LinkFault::Refused, LinkFault::Silent]);
                Action::Link { host: self.percent(40).then_some(host), fault, lasts }
            }
            (Outages, _) | (Overdue, ..6) => {
                let fault = self.pick([LinkFault::LostReplies, LinkFault::Slow, LinkFault::Slow]);
                let lasts = if fault == LinkFault::Slow { lasts } else { lasts.min(25 * SECOND) };
                Action::Link { host: self.percent(40).then_some(host), fault, lasts }
            }
            (Placement, ..4) | (FullHosts, 1) => Action::Drain { host, lasts, expect: None },
            (Reruns, ..3) => {
                let since = self.pick([60, 300]) * SECOND;
                Action::Backfill { job, since, is_cancelled: self.percent(30), host: None }
            }
            (Reruns, ..7) => {
                Action::RerunTimes { job, skip: self.pick([0, 1, 1]), count: self.pick([1, 1, 3]), host: None }
            }
            (Reruns, _) => Action::RerunLatest { job },
            (Pauses, _) | (Overdue, ..9) | (FullHosts, ..5) => {
                Action::Pause { job, lasts, ends_by_itself: self.percent(30) }
            }
            (Edits, 0) => {
                Action::Slots { lock: "db".to_owned(), slots: self.pick([1, 2, 3]), skew: self.pick([0, 30]) * SECOND }
            }
            (Edits, _) => self.edit(job),
            (Manual, ..2) | (Locks, 3) => Action::Cancel { job },
            _ => Action::Trigger {
                host: self.percent(50).then_some(host),
                day: (self.files.jobs[&job].has("parameters") && self.percent(60))
                    .then(|| self.random.u8(1..30).to_string()),
                delay: if self.percent(15) { lasts } else { 0 },
                even_if_paused: self.percent(15),
                job,
            },
        }
    }

    fn edit(&mut self, job: String) -> Action {
        let absent = self.files.jobs.iter().find(|(_, job)| job.has("_absent")).map(|(name, _)| name.clone());
        if let Some(job) = absent.filter(|_| self.percent(80)) {
            return Action::Edit { job, keys: keys(json!({ "_absent": null })), skew: self.pick([0, 90]) * SECOND };
        }
        let current = self.files.jobs[&job].clone();
        let toggle = |key: &str, value: Value| json!({ key: if current.has(key) { Value::Null } else { value } });
        let edit = match self.random.u8(..10) {
            0 | 1 => toggle("run_on", json!("every")),
            2 => toggle("lock", json!("db")),
            3 => toggle("_absent", json!(true)),
            4 => toggle("enabled", json!(false)),
            5 => json!({ "every": self.pick(["20s", "30s", "60s"]) }),
            6 => toggle("hosts", json!([self.some_host()])),
            7 => json!(self.locking()),
            8 => json!(self.failures()),
            _ if self.sharing.bool() && current.has("lock") => toggle("lock_mode", json!("exclusive")),
            _ if current.has("run_on") => toggle("lock_scope", json!("cluster")),
            _ => toggle("description", json!("Edited")),
        };
        Action::Edit { job, keys: keys(edit), skew: self.pick([0, 0, 1, 45]) * SECOND }
    }
}

pub fn chosen<const N: usize>(groups: [(bool, Value); N]) -> Keys {
    groups.into_iter().filter(|(is_chosen, _)| *is_chosen).flat_map(|(_, group)| keys(group)).collect()
}
