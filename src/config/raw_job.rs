//! The output of the parse stage for one job: its keys as written, before defaults and validation.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use super::document::{Field, Location, Section, Value};
use super::job_keys::catch_up::RawCatchUp;
use super::job_keys::command::{read_command, read_env};
use super::job_keys::expect_duration::{RawExpectedDuration, read_expect_duration};
use super::job_keys::notifications::RawNotifications;
use super::job_keys::outcome::RawOutcome;
use super::job_keys::output::RawOutput;
use super::job_keys::parameters::read_parameters;
use super::job_keys::pass_env::read_pass_env;
use super::job_keys::placement::RawPlacement;
use super::job_keys::process::RawProcess;
use super::job_keys::timing::RawTiming;
use super::schedule_keys::RawSchedule;
use crate::job::{Command, JobName, Parameter};
use crate::lock::Resource;

/// The keys of a `[jobs.NAME]` table or of `[defaults]`.
#[derive(Clone, Debug, Default)]
pub struct RawJob {
    pub description: Field<String>,
    pub enabled: Field<bool>,
    pub schedule: RawSchedule,
    pub command: Field<Command>,
    pub lock: Field<Resource>,
    pub timing: RawTiming,
    pub overlap: Field<OverlapPolicy>,
    pub wait_for: Field<Duration>,
    pub timeout: Field<Duration>,
    pub expect_duration: RawExpectedDuration,
    pub env: Field<BTreeMap<String, String>>,
    pub pass_env: Field<BTreeSet<String>>,
    pub parameters: Field<Vec<Parameter>>,
    pub directory: Field<PathBuf>,
    pub process: RawProcess,
    pub outcome: RawOutcome,
    pub output: RawOutput,
    pub notices: RawNotifications,
    pub placement: RawPlacement,
    pub on_crash: Field<CrashPolicy>,
    pub max_reruns: Field<u32>,
    pub start_deadline: Field<Duration>,
    pub catch_up: RawCatchUp,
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

impl RawJob {
    pub fn read(section: &mut Section<'_>) -> Self {
        const ON_CRASH: [(&str, CrashPolicy); 2] = [("record", CrashPolicy::Record), ("rerun", CrashPolicy::Rerun)];
        const OVERLAPS: [(&str, OverlapPolicy); 3] =
            [("skip", OverlapPolicy::Skip), ("wait", OverlapPolicy::Wait), ("replace", OverlapPolicy::Replace)];
        Self {
            description: section.field("description", Value::string),
            enabled: section.field("enabled", Value::boolean),
            schedule: RawSchedule::read(section),
            command: read_command(section),
            lock: section.field("lock", |value| value.checked(Resource::new)),
            timing: RawTiming::read(section),
            overlap: section.field("overlap", |value| value.keyword(&OVERLAPS)),
            wait_for: section.field("wait_for", |value| value.duration(MIN_TIMEOUT)),
            timeout: section.field("timeout", |value| value.duration(MIN_TIMEOUT)),
            expect_duration: section.field("expect_duration", read_expect_duration),
            env: section.field("env", read_env),
            pass_env: section.field("pass_env", read_pass_env),
            parameters: section.field("parameters", read_parameters),
            directory: section.field("directory", Value::absolute_path),
            process: RawProcess::read(section),
            outcome: RawOutcome::read(section),
            output: RawOutput::read(section),
            notices: RawNotifications::read(section),
            placement: RawPlacement::read(section),
            on_crash: section.field("on_crash", |value| value.keyword(&ON_CRASH)),
            max_reruns: section.field("max_reruns", |value| value.integer(1..=MAX_RERUNS)),
            start_deadline: section.field("start_deadline", |value| value.duration(MIN_TIMEOUT)),
            catch_up: RawCatchUp::read(section),
        }
    }

    /// Fills in absent keys from `defaults`. `env` is merged variable by variable.
    pub fn with_defaults(&self, defaults: &Self) -> Self {
        Self {
            description: self.description.or(&defaults.description),
            enabled: self.enabled.or(&defaults.enabled),
            schedule: self.schedule.with_defaults(&defaults.schedule),
            command: self.command.or(&defaults.command),
            lock: self.lock.or(&defaults.lock),
            timing: self.timing.with_defaults(&defaults.timing),
            overlap: self.overlap.or(&defaults.overlap),
            wait_for: self.wait_for.or(&defaults.wait_for),
            timeout: self.timeout.or(&defaults.timeout),
            expect_duration: self.expect_duration.or(&defaults.expect_duration),
            env: self
                .env
                .merged(&defaults.env, |own, inherited| inherited.clone().into_iter().chain(own.clone()).collect()),
            pass_env: self.pass_env.or(&defaults.pass_env),
            parameters: self.parameters.or(&defaults.parameters),
            directory: self.directory.or(&defaults.directory),
            process: self.process.with_defaults(&defaults.process),
            outcome: self.outcome.with_defaults(&defaults.outcome),
            output: self.output.with_defaults(&defaults.output),
            notices: self.notices.with_defaults(&defaults.notices),
            placement: self.placement.with_defaults(&defaults.placement),
            on_crash: self.on_crash.or(&defaults.on_crash),
            max_reruns: self.max_reruns.or(&defaults.max_reruns),
            start_deadline: self.start_deadline.or(&defaults.start_deadline),
            catch_up: self.catch_up.with_defaults(&defaults.catch_up),
        }
    }
}
