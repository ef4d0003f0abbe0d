//! The meaning of a job's keys, with the defaults of the configuration reference.

use serde_json::Value;

use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Files, Job, Keys, SECOND, parse_time};
use crate::simulation::trace::NEVER;

pub const HOUR: Time = 3_600 * SECOND;
pub const DAY: Time = 24 * HOUR;
pub const WEEK: Time = 7 * DAY;

/// When Berlin's clocks go back, so that the hour before and the hour after have the same local times.
const FOLD: &str = "2027-10-31T01:00:00Z";

pub fn parse_duration(value: &Value) -> Option<Time> {
    Some(match value.as_str()? {
        "never" => NEVER,
        text => humantime::parse_duration(text).unwrap().as_millis().try_into().unwrap(),
    })
}

impl Files {
    pub fn heartbeat(&self) -> Time {
        parse_duration(&self.lease_timing()["heartbeat"]).unwrap()
    }
}

impl Job {
    pub fn has(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    pub fn text(&self, key: &str) -> &str {
        self.0.get(key).and_then(Value::as_str).unwrap_or_default()
    }

    pub fn number(&self, key: &str, default: i64) -> i64 {
        self.0.get(key).map_or(default, |value| value.as_i64().unwrap())
    }

    pub fn list(&self, key: &str) -> Vec<&str> {
        self.0.get(key).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str).collect()
    }

    pub fn duration(&self, key: &str) -> Option<Time> {
        parse_duration(self.0.get(key)?)
    }

    fn time(&self, key: &str) -> Option<Time> {
        self.0.get(key)?.as_str().map(parse_time)
    }

    pub fn is_enabled(&self) -> bool {
        self.is_wanted() && !self.has("_invalid")
    }

    /// Whether the user means the job to run.
    pub fn is_wanted(&self) -> bool {
        !self.has("_absent") && self.0.get("enabled") != Some(&Value::Bool(false))
    }

    pub fn runs_everywhere(&self) -> bool {
        self.text("run_on") == "every"
    }

    pub fn is_exclusive(&self) -> bool {
        self.text("lock_mode") == "exclusive"
    }

    pub fn may_run_offline(&self) -> bool {
        self.text("when_unreachable") == "run"
    }

    pub fn start_deadline(&self) -> Time {
        self.duration("start_deadline").unwrap_or(300 * SECOND)
    }

    pub fn wait_for(&self) -> Time {
        self.duration("wait_for").unwrap_or(self.start_deadline())
    }

    /// The time from a splayed start until the job is late.
    pub fn late_after(&self) -> Time {
        let default =
            if self.has("alert_if_no_success") { NEVER } else { HOUR + self.duration("wait_for").unwrap_or(0) };
        self.duration("alert_if_late").unwrap_or(default)
    }

    /// Whether only the job's latest time matters, and it is due again before a miss of this one would make it late.
    pub fn resumes_after(&self, time: Time) -> bool {
        let tolerance = match self.late_after() {
            NEVER => self.duration("alert_if_no_success").unwrap_or(0) / 2,
            limit => limit,
        };
        matches!(self.text("catch_up"), "" | "latest")
            && self.times(time + 1, time + tolerance + self.splay() - 1).iter().any(|it| !self.is_blacked_out(*it))
    }

    pub fn longest_expected(&self) -> Option<Time> {
        parse_duration(&self.0.get("expect_duration")?["max"])
    }

    pub fn reports_hung_runs(&self) -> bool {
        self.0.get("expect_duration").and_then(Value::as_object).is_none_or(|bounds| !bounds.is_empty())
    }

    /// The delay doubles with each attempt, and has 25% of jitter.
    pub fn longest_retry_delay(&self, attempt: u32) -> Time {
        let delay = self.duration("retry_delay").unwrap_or(10 * SECOND) << (attempt - 2);
        delay.min(self.duration("retry_max_delay").unwrap_or(NEVER)) * 5 / 4
    }

    pub fn on_stop_timeout(&self) -> Time {
        self.duration("on_stop_timeout").unwrap_or(10 * SECOND)
    }

    pub fn has_host_lock(&self) -> bool {
        self.runs_everywhere() && self.text("lock_scope") != "cluster"
    }

    pub fn splay(&self) -> Time {
        self.duration("splay").unwrap_or(0)
    }

    pub fn is_success(&self, exit_code: i32) -> bool {
        exit_code == 0 || self.lists_code("success_codes", exit_code)
    }

    pub fn lists_code(&self, key: &str, exit_code: i32) -> bool {
        self.0.get(key).and_then(Value::as_array).is_some_and(|codes| codes.contains(&exit_code.into()))
    }

    pub fn inherits_day(&self) -> bool {
        self.0.get("parameters").is_some_and(|parameters| parameters["day"]["inherit"] == true)
    }

    pub fn admits(&self, host: &str, daemon: &Keys) -> bool {
        (!self.has("hosts") || self.list("hosts").contains(&host))
            && (!self.has("labels") || daemon.contains_key("labels"))
    }

    /// Returns the start and end of the blackout, if there is one.
    pub fn blackout(&self) -> Option<(Time, Time)> {
        let bound = |name: &str| Some(parse_time(self.0.get("blackouts")?[0][name].as_str()?));
        bound("from").zip(bound("until"))
    }

    pub fn active_period(&self) -> (Time, Time) {
        (self.time("active_from").unwrap_or(0), self.time("active_until").unwrap_or(Time::MAX / 2))
    }

    /// Returns the scheduled times in `from..=to`, including those in a blackout.
    pub fn times(&self, from: Time, to: Time) -> Vec<Time> {
        let (first, last) = self.active_period();
        let (from, to) = (from.max(first), to.min(last - 1));
        let period = match (self.duration("every"), self.text("schedule")) {
            (Some(period), _) => period,
            (None, "*/30 * * * * *") => 30 * SECOND,
            (None, "") => return Vec::from_iter(self.time("at").filter(|at| (from..=to).contains(at))),
            (None, other) => panic!("the checker does not know the expression {other}"),
        };
        let (first, fold) = (from + (self.duration("offset").unwrap_or(0) - from).rem_euclid(period), parse_time(FOLD));
        let left_out = match self.text("dst_fold") {
            "first" => fold..fold + HOUR,
            "second" => fold - HOUR..fold,
            _ => 0..0,
        };
        (first..=to).step_by(period.try_into().unwrap()).filter(|time| !left_out.contains(time)).collect()
    }

    pub fn is_blacked_out(&self, time: Time) -> bool {
        self.blackout().is_some_and(|(from, until)| (from..until).contains(&time))
    }
}
