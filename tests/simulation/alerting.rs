//! Generates scenarios that last long enough for jobs to become late: some with trouble, some with only planned work.
//!
//! All their times are multiples of the limit for a late job. That is two minutes in most, and the default of an hour in
//! a few, which cost much more to play.

use std::path::Path;

use fastrand::Rng;
use serde_json::{Value, json};

use super::generate::{chosen, keys};
use super::host;
use super::runtime::Time;
use super::scenario::{Action, Files, Halt, Job, Keys, SECOND, Scenario, Step, format_time, parse_time};
use crate::store::test_support::LinkFault;

pub const SHORT_LIMIT: Time = 120 * SECOND;
pub const DEFAULT_LIMIT: Time = 3_600 * SECOND;

/// Midnight, so that the `offset` of a daily job is its time since the start.
const START: &str = "2027-01-04T00:00:00Z";

struct Generator<'a> {
    random: Rng,
    limit: Time,
    scenario: Scenario,
    directory: &'a Path,
}

/// Work stops in many ways, which overlap with each other and with excuses.
pub fn trouble(seed: u64, limit: Time, directory: &Path) -> Scenario {
    let mut generator = Generator::new(seed, limit, directory);
    generator.add_jobs(Generator::fragile_keys);
    for _ in 0..generator.random.u8(2..=5) {
        let at = generator.random.i64(limit / 4..limit * 3 / 2);
        if generator.percent(65) { generator.add_fault(at) } else { generator.add_excuse(at) }
    }
    if generator.percent(30) {
        generator.scenario.files.webhook = keys(json!({ "remind_every": text(limit) }));
    } else if generator.percent(10) {
        generator.scenario.files.webhook = keys(json!({ "remind_every": "never" }));
    }
    if generator.percent(25) {
        generator.scenario.files.history = keys(json!({ "keep": "2m", "keep_runs": 1 }));
    }
    let daemon = chosen([
        (generator.percent(25), json!({ "max_running_jobs": 1 })),
        (generator.percent(25), json!({ "drain": "infinite" })),
    ]);
    generator.scenario.hosts.values_mut().for_each(|host| host.extend(daemon.clone()));
    generator.add(0, Action::Wait { lasts: if limit == SHORT_LIMIT { 4 * limit } else { 3 * limit } });
    if limit == SHORT_LIMIT && generator.percent(20) {
        // What is still open on the next day has to be repeated.
        generator.add(7 * limit, Action::Skip { how: Some(Halt::Stop), lasts: 25 * DEFAULT_LIMIT });
        generator.add(7 * limit, Action::Wait { lasts: limit });
    }
    generator.scenario
}

/// Healthy jobs, and one planned operation after another as the manual describes them. Nothing may be sent.
pub fn planned_work(seed: u64, limit: Time, directory: &Path) -> Scenario {
    let mut generator = Generator::new(seed, limit, directory);
    generator.add_jobs(Generator::healthy_keys);
    // A downstream run does not catch up after a drain of its only host. In a daily chain, that loss must alert.
    let jobs = &mut generator.scenario.files.jobs;
    if jobs.values().any(|job| job.has("offset")) {
        jobs.values_mut().filter(|job| job.has("after")).for_each(|job| drop(job.0.remove("hosts")));
    }
    let mut at = generator.random.i64(limit / 4..limit);
    while at < 2 * limit + 120 * SECOND {
        at += generator.add_planned_work(at) + generator.random.i64(60 * SECOND..=60 * SECOND + limit / 4);
    }
    generator.add(at, Action::Wait { lasts: limit * 5 / 4 });
    Scenario { alerts: Some(Vec::new()), ..generator.scenario }
}

fn text(duration: Time) -> String {
    format!("{}s", duration / SECOND)
}

impl<'a> Generator<'a> {
    fn new(seed: u64, limit: Time, directory: &'a Path) -> Self {
        let mut random = Rng::with_seed(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let names = &["a", "b", "c"][..random.choice([1, 2, 2, 2, 2, 3]).unwrap()];
        let host = |name: &&str| {
            let daemon = chosen([
                (limit == SHORT_LIMIT, json!({ "alert_after": "20s" })),
                (*name != "a" && random.u8(..4) == 0, json!({ "ephemeral": true })),
            ]);
            ((*name).to_owned(), daemon)
        };
        let hosts = names.iter().map(host).collect();
        let lock = chosen([(limit == DEFAULT_LIMIT, json!({ "ttl": "3m", "heartbeat": "30s" }))]);
        let files = Files { lock, ..Files::default() };
        let scenario = Scenario { seed, start: START.to_owned(), hosts, files, steps: Vec::new(), alerts: None };
        Self { random, limit, scenario, directory }
    }

    fn pick<T, const N: usize>(&mut self, choices: [T; N]) -> T {
        self.random.choice(choices).unwrap()
    }

    fn percent(&mut self, chance: u8) -> bool {
        self.random.u8(..100) < chance
    }

    /// Prefers the last host, so that faults often meet the jobs that depend on it.
    fn some_host(&mut self) -> String {
        let candidates = if self.percent(60) { 1 } else { 3 };
        self.random.choice(self.scenario.hosts.keys().rev().take(candidates)).unwrap().clone()
    }

    fn some_job(&mut self) -> String {
        self.random.choice(self.scenario.files.jobs.keys()).unwrap().clone()
    }

    fn some_duration(&mut self) -> Time {
        self.limit * self.pick([1, 3, 4, 5]) / 2
    }

    /// Adds a step unless some version of the files would be rejected.
    fn add(&mut self, at: Time, action: Action) {
        let index = self.scenario.steps.partition_point(|step| step.at <= at);
        self.scenario.steps.insert(index, Step { at, action });
        if self.scenario.versions().iter().any(|files| host::load(files, &Keys::new(), self.directory).is_err()) {
            self.scenario.steps.remove(index);
        }
    }

    fn edit(&mut self, at: Time, job: &str, change: Value) {
        let skew = self.pick([0, 10]) * SECOND;
        self.add(at, Action::Edit { job: job.to_owned(), keys: keys(change), skew });
    }

    fn add_jobs(&mut self, more_keys: fn(&mut Self, &Keys) -> Keys) {
        for name in &["j", "k", "l"][..self.pick([1, 2, 2, 3, 3])] {
            let (mut job, host) = (self.timing(), self.some_host());
            let may_be_pinned = !job.contains_key("run_on") && !self.scenario.hosts[&host].contains_key("ephemeral");
            let short_limits = json!({ "alert_if_late": text(self.limit), "start_deadline": "45s" });
            job.extend(chosen([
                (self.limit == SHORT_LIMIT, short_limits),
                (may_be_pinned && self.percent(45), json!({ "hosts": [host] })),
                (true, json!({ "_takes": self.pick([1, 5]) })),
            ]));
            job.extend(more_keys(self, &job));
            self.scenario.files.jobs.insert((*name).to_owned(), Job(job));
        }
        self.scenario.files.separate_host_locks();
    }

    fn timing(&mut self) -> Keys {
        if !self.scenario.files.jobs.is_empty() && self.percent(30) {
            let upstream = self.some_job();
            let runs_everywhere = self.scenario.files.jobs[&upstream].runs_everywhere();
            return chosen([(true, json!({ "after": [upstream] })), (runs_everywhere, json!({ "run_on": "every" }))]);
        }
        let from = parse_time(START) + self.random.i64(1..8) * self.limit / 4 + 7 * SECOND;
        let blackout = json!({ "from": format_time(from), "until": format_time(from + self.some_duration()) });
        chosen([
            (true, json!({ "every": text(self.limit / self.pick([2, 3])) })),
            (self.percent(45), json!({ "every": "24h", "offset": self.some_offset() })),
            (self.percent(30), json!({ "run_on": "every" })),
            (self.percent(15), json!({ "splay": text(self.limit / 8) })),
            (self.percent(10), json!({ "blackouts": [blackout] })),
            (self.percent(15), json!({ "catch_up": "all" })),
        ])
    }

    fn some_offset(&mut self) -> String {
        text(self.random.i64(self.limit / 2..2 * self.limit))
    }

    fn healthy_keys(&mut self, job: &Keys) -> Keys {
        let is_frequent = job.contains_key("every") && !job.contains_key("offset");
        chosen([
            (is_frequent && self.percent(40), json!({ "alert_if_no_success": text(self.limit * 3 / 2) })),
            (self.percent(30), json!({ "lock": "db", "overlap": "wait" })),
        ])
    }

    fn fragile_keys(&mut self, job: &Keys) -> Keys {
        let is_short = self.limit == SHORT_LIMIT;
        let catch_up = self.pick([json!({ "catch_up": "none" }), json!({ "catch_up_max_age": "15s" })]);
        chosen([
            (self.percent(60), json!({ "lock": "db" })),
            (self.percent(25), json!({ "overlap": "wait", "wait_for": text(self.limit / 2) })),
            (self.percent(if is_short { 65 } else { 20 }), json!({ "expect_duration": { "max": "20s" } })),
            (self.percent(5), json!({ "expect_duration": {} })),
            (self.percent(10), json!({ "timeout": text(self.limit * 3 / 2) })),
            (self.percent(12), json!({ "alert_if_no_success": text(self.limit * 3 / 2) })),
            (self.percent(5), json!({ "alert_if_late": "never" })),
            (self.percent(15), json!({ "_fails": 50, "retries": 1, "retry_delay": "20s" })),
            (self.percent(15), json!({ "on_crash": "rerun" })),
            (self.percent(15), json!({ "failures_before_notice": 50 })),
            (job.contains_key("every") && self.percent(40), catch_up),
        ])
    }

    fn add_fault(&mut self, at: Time) {
        let (job, host, lasts) = (self.some_job(), self.some_host(), self.some_duration());
        let how = self.pick([Halt::Stop, Halt::Stop, Halt::Crash]);
        match self.random.u8(..19) {
            ..4 => self.add(at, Action::Hang { job, lasts: lasts + self.limit / 2 }),
            4..7 => {
                self.add(at, Action::Leave { host: host.clone(), how });
                if self.percent(40) {
                    self.add(at + lasts, Action::Forget { host });
                }
            }
            7 | 8 => self.add(at, Action::Down { host, how, lasts }),
            9 => {
                self.edit(at, &job, json!({ "_invalid": true }));
                self.add(at + 30 * SECOND, Action::Down { host, how, lasts: 3 * SECOND });
                self.edit(at + lasts, &job, json!({ "_invalid": null }));
            }
            10 => self.edit(at, &job, json!({ "hosts": ["misspelled"] })),
            11 => {
                let host = self.percent(60).then_some(host);
                self.add(at, Action::Link { host, fault: LinkFault::Refused, lasts });
            }
            12 => self.add(at, Action::Drain { host, lasts, expect: Some(self.limit / 4) }),
            13 => self.add(at + self.limit, Action::ReceiverDown { lasts: 45 * SECOND }),
            14 => self.add(at + self.limit, Action::Upgrade { host }),
            15 | 16 => {
                let change =
                    self.pick([json!({ "lock": "other" }), json!({ "run_on": "every" }), json!({ "hosts": [host] })]);
                self.edit(at + self.limit / 2, &job, change);
            }
            _ => self.move_schedule(at + self.limit / 2, &job),
        }
    }

    fn move_schedule(&mut self, at: Time, job: &str) {
        let is_daily = self.scenario.files.jobs[job].has("offset");
        let change =
            if is_daily { json!({ "offset": self.some_offset() }) } else { json!({ "every": text(self.limit / 4) }) };
        self.edit(at, job, change);
    }

    fn add_excuse(&mut self, at: Time) {
        let (job, host, lasts) = (self.some_job(), self.some_host(), self.some_duration() / 2);
        let (at, ends_by_itself) = (at + self.pick([0, self.limit]), self.random.bool());
        match self.random.u8(..9) {
            0 => self.add(at, Action::Pause { job, lasts, ends_by_itself }),
            1 => self.add(at, Action::Window { job: None, delay: 0, lasts, cut_after: None }),
            2 | 3 => self.add(at, Action::Mute { job, lasts, ends_by_itself }),
            4 => self.add(at, Action::Drain { host, lasts, expect: None }),
            5 => self.add(at, Action::Cancel { job }),
            6 if self.random.bool() => self.add(at, Action::RerunLatest { job }),
            6 => self.add(at, Action::RerunAll {}),
            7 => self.edit(at + lasts, &job, json!({ "_absent": true })),
            _ => self.disable(at, &job, lasts),
        }
    }

    fn disable(&mut self, at: Time, job: &str, lasts: Time) {
        self.edit(at, job, json!({ "enabled": false }));
        self.edit(at + lasts, job, json!({ "enabled": null }));
    }

    /// Returns how long the work takes.
    fn add_planned_work(&mut self, at: Time) -> Time {
        let (job, host, lasts) = (self.some_job(), self.some_host(), self.some_duration());
        let ends_by_itself = self.random.bool();
        let expect = (lasts >= DEFAULT_LIMIT || self.percent(50)).then_some(lasts + 60 * SECOND);
        match self.random.u8(..14) {
            ..3 => self.add(at, Action::Reboot { host, lasts, expect }),
            3 => self.add(at, Action::Drain { host, lasts, expect }),
            4 | 5 => self.add(at, Action::DatabaseUpgrade { lasts, window: lasts + 40 * SECOND }),
            6 => self.add(at, Action::Pause { job, lasts, ends_by_itself }),
            7 => self.disable(at, &job, lasts),
            _ => {
                self.add_deployment(at, &job, host);
                return 0;
            }
        }
        lasts + 40 * SECOND
    }

    fn add_deployment(&mut self, at: Time, job: &str, host: String) {
        let is_needed = self.scenario.files.jobs.values().any(|job| job.list("hosts") == [host.as_str()]);
        match self.random.u8(..7) {
            0 => self.add(at, Action::Upgrade { host }),
            1 => self.move_schedule(at, job),
            2 => self.edit(at, job, json!({ "_absent": true })),
            3 if !self.scenario.files.jobs.contains_key("new") => {
                let mut added = self.scenario.files.jobs[job].clone();
                added.0.insert("_absent".to_owned(), true.into());
                self.scenario.files.jobs.insert("new".to_owned(), added);
                self.edit(at, "new", json!({ "_absent": null }));
            }
            4 | 5 if !is_needed => {
                self.add(at, Action::Leave { host: host.clone(), how: Halt::Stop });
                if !self.scenario.hosts[&host].contains_key("ephemeral") {
                    self.add(at + 30 * SECOND, Action::Forget { host });
                }
            }
            _ => self.add(at, Action::Down { host, how: Halt::Stop, lasts: 15 * SECOND }),
        }
    }
}
