//! The output of the parse stage for one job: its keys as written, before defaults and validation.

use std::time::Duration;

use super::document::{Field, Location, Section, Value, key, key_group};
use super::job_keys::catch_up::RawCatchUp;
use super::job_keys::command::read_command;
use super::job_keys::expect_duration::{RawExpectedDuration, read_expect_duration};
use super::job_keys::notifications::RawNotifications;
use super::job_keys::on_stop::RawOnStop;
use super::job_keys::outcome::RawOutcome;
use super::job_keys::output::RawOutput;
use super::job_keys::placement::RawPlacement;
use super::job_keys::process::{RawProcess, read_linger};
use super::job_keys::timing::RawTiming;
use super::schedule_keys::RawSchedule;
use crate::job::{Command, JobName};
use crate::lock::Resource;

key_group! {
    /// The keys of a `[jobs.NAME]` table or of `[defaults]`.
    pub struct RawJob {
        pub description: Field<String> = key("description", Value::string),
        pub enabled: Field<bool> = key("enabled", Value::boolean),
        pub schedule: RawSchedule = RawSchedule::read,
        pub command: Field<Command> = read_command,
        pub lock: Field<Resource> = key("lock", |value| value.checked(Resource::new)),
        pub is_exclusive: Field<bool> = key("lock_mode", |value| value.keyword(&LOCK_MODES)),
        pub timing: RawTiming = RawTiming::read,
        pub linger: Field<Duration> = key("linger", read_linger),
        pub on_stop: RawOnStop = RawOnStop::read,
        pub overlap: Field<OverlapPolicy> = key("overlap", |value| value.keyword(&OVERLAPS)),
        pub wait_for: Field<Duration> = key("wait_for", |value| value.duration(MIN_TIMEOUT)),
        pub timeout: Field<Duration> = key("timeout", |value| value.duration(MIN_TIMEOUT)),
        pub expect_duration: RawExpectedDuration = key("expect_duration", read_expect_duration),
        pub outcome: RawOutcome = RawOutcome::read,
        pub process: RawProcess = RawProcess::read,
        pub output: RawOutput = RawOutput::read,
        pub notices: RawNotifications = RawNotifications::read,
        pub placement: RawPlacement = RawPlacement::read,
        pub on_crash: Field<CrashPolicy> = key("on_crash", |value| value.keyword(&ON_CRASH)),
        pub max_reruns: Field<u32> = key("max_reruns", |value| value.integer(1..=MAX_RERUNS)),
        pub start_deadline: Field<Duration> = key("start_deadline", |value| value.duration(MIN_TIMEOUT)),
        pub catch_up: RawCatchUp = RawCatchUp::read,
    }
}

#[derive(Debug)]
pub struct JobTable {
    pub name: JobName,
    pub location: Location,
    pub keys: RawJob,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OverlapPolicy {
    Skip,
    Wait,
    Replace,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashPolicy {
    Record,
    Rerun,
}

const OVERLAPS: [(&str, OverlapPolicy); 3] =
    [("skip", OverlapPolicy::Skip), ("wait", OverlapPolicy::Wait), ("replace", OverlapPolicy::Replace)];
const LOCK_MODES: [(&str, bool); 2] = [("shared", false), ("exclusive", true)];
const ON_CRASH: [(&str, CrashPolicy); 2] = [("record", CrashPolicy::Record), ("rerun", CrashPolicy::Rerun)];

/// A shorter timeout or deadline is certainly a mistake.
const MIN_TIMEOUT: Duration = Duration::from_secs(1);
/// Enough for any cluster. A job that is lost more often is probably causing the crashes.
const MAX_RERUNS: u32 = 100;

impl JobTable {
    /// Parses a job's table. Reports a problem and returns `None` if the name is invalid.
    pub fn read(name: &str, section: &mut Section<'_>) -> Option<Self> {
        let keys = RawJob::read(section);
        let location = section.location().clone();
        match JobName::new(name) {
            Ok(name) => Some(Self { name, location, keys }),
            Err(error) => {
                section.push(location.problem(error.to_string(), "Rename the job."));
                None
            }
        }
    }
}
