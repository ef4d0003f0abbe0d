//! The validation stage: checks a raw job's keys against each other and builds the [`Job`].

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use super::bash;
use super::digest::Digest;
use super::document::Field;
use super::job_keys::catch_up;
use super::job_keys::parameters::{self, inherit_without_upstream, missing_default};
use super::job_keys::timing::RawTiming;
use super::lock_slots::lock_of_slot;
use super::problem::Problem;
use super::raw_job::{CrashPolicy, JobTable, OverlapPolicy, RawJob};
use super::schedule_keys::{ScheduleBuilder, ScheduleCache};
use super::webhooks::WebhookTables;
use crate::fleet::HostName;
use crate::job::lateness::AlertIfLate;
use crate::job::schedule::Schedule;
use crate::job::{
    CatchUp, Command, Job, OnCrash, OnLeaseLost, Overlap, SuccessCodes, Tz, host_start_delay, start_delay,
};
use crate::lock::{LeaseTiming, Resource};

const DEFAULT_MAX_RERUNS: u32 = 2;

/// The values that all jobs inherit from the main file.
#[derive(Debug, Default)]
pub struct Inherited {
    pub defaults: RawJob,
    /// The timing keys of `[defaults]`, falling back to `[lock]`.
    pub timing: RawTiming,
    /// `timezone` in `[daemon]`.
    pub zone: Field<Tz>,
    /// `None` if the settings are invalid.
    pub host: Option<HostName>,
    pub cache: ScheduleCache,
    pub webhooks: WebhookTables,
    pub lock_slots: BTreeMap<Resource, u32>,
}

/// Builds a job from `keys`, which are the keys of `job` merged with the defaults. A key that has no effect, such as
/// `wait_for` in a job that never waits, is an error only in the job's own table.
///
/// The list of problems is empty if the cause has already been reported.
pub fn validate_job(
    job: &JobTable,
    keys: &RawJob,
    inherited: &Inherited,
    now: DateTime<Utc>,
) -> Result<(Job, Digest), Vec<Problem>> {
    Validator { job, inherited, now, keys, problems: Vec::new() }.finish()
}

struct Validator<'a> {
    job: &'a JobTable,
    inherited: &'a Inherited,
    now: DateTime<Utc>,
    keys: &'a RawJob,
    problems: Vec<Problem>,
}

impl Validator<'_> {
    fn finish(mut self) -> Result<(Job, Digest), Vec<Problem>> {
        let (schedule, command, timing) = (self.schedule(), self.command(), self.timing());
        let (overlap, on_crash) = (self.overlap(), self.on_crash());
        let (catch_up, resource) = (self.catch_up(), self.resource());
        self.validate_key_groups();
        let upstream = self.keys.schedule.upstream();
        let runs_automatically = |schedule: &Schedule| !schedule.is_manual() || !upstream.is_empty();
        if schedule.is_some()
            && upstream.is_empty()
            && let Some(problem) = inherit_without_upstream(&self.job.keys.process.parameters)
        {
            self.problems.push(problem);
        } else if schedule.as_ref().is_some_and(runs_automatically) {
            self.problems.extend(missing_default(self.keys));
        }
        let (Some(schedule), Some(command), Some(timing), true) = (schedule, command, timing, self.problems.is_empty())
        else {
            return Err(self.problems);
        };
        let Self { job, keys, now, inherited, .. } = self;
        let default_max_age = || catch_up::default_max_age(catch_up, &schedule, now, &inherited.cache);
        // A job without scheduled times has no start delay, even if `[defaults]` sets `splay`.
        let splay = keys.schedule.splay.value().filter(|splay| !splay.is_zero() && !schedule.is_manual());
        let host_splay = splay.filter(|_| keys.placement.splays_by_host());
        let wait_for = keys.wait_for.value().filter(|_| overlap != Overlap::Skip);
        let planned_delay = splay.unwrap_or_default() + wait_for.unwrap_or_default();
        let slots = inherited.lock_slots.get(&resource).copied();
        let same_host = keys.placement.follows_host(!upstream.is_empty());
        let has_choice = !keys.placement.is_on_every_host() && !same_host;
        let has_retries = keys.outcome.retries().most > 0;
        let validated = Job {
            name: job.name.clone(),
            description: keys.description.value(),
            enabled: keys.enabled.value_or(true),
            command,
            resource,
            timing,
            overlap,
            timeout: keys.timeout.value(),
            env: keys.process.env.value_or(BTreeMap::new()),
            parameters: keys.process.parameters.value_or(Vec::new()).into_iter().map(|raw| raw.parameter).collect(),
            directory: keys.process.directory.value(),
            process: keys.process.resolve(),
            success_codes: keys.outcome.success_codes.value_or(SuccessCodes::default()),
            retries: keys.outcome.retries(),
            on_lease_lost: match keys.outcome.on_lease_lost.value_or(OnLeaseLost::default()) {
                // The host-local lock already prevents a second run.
                _ if keys.placement.runs_offline() => OnLeaseLost::Continue,
                configured => configured,
            },
            output: keys.output.resolve(),
            notices: keys.notices.resolve(),
            alert_if_no_success: keys.notices.alert_if_no_success.value().flatten(),
            on_crash,
            start_deadline: keys.start_deadline.value_or(Job::DEFAULT_START_DEADLINE),
            catch_up,
            catch_up_max_age: keys.catch_up.max_age.value().unwrap_or_else(default_max_age),
            start_delay: match host_splay.zip(inherited.host.as_ref()) {
                Some((splay, host)) => host_start_delay(&job.name, host, splay),
                None => start_delay(&job.name, splay.unwrap_or_default()),
            },
            schedule,
            after: upstream.iter().map(|name| name.value.clone()).collect(),
            placement: keys.placement.resolve(),
            notify: keys.notices.webhook_names(),
            expect_duration: keys.expect_duration.value().flatten(),
            store_output: keys.output.store.value(),
            slots,
            inherit: parameters::inherited(keys),
            cluster_lock: keys.placement.has_cluster_lock(),
            exclusive: keys.is_exclusive.value_or(false),
            splay: splay.unwrap_or_default(),
            splay_by_host: host_splay.is_some(),
            planned_delay,
            on_stop: keys.on_stop.command.value().flatten(),
            on_stop_local: keys.on_stop.is_local(),
            same_host,
            group_limits: keys.process.group_limits(),
            retries_elsewhere: has_choice && has_retries && keys.outcome.retries_elsewhere.value_or(false),
            no_retry_codes: keys.outcome.no_retry_codes.value().filter(|_| has_retries).unwrap_or_default(),
            prefer_hosts: keys.placement.prefer_hosts.value().filter(|_| has_choice).unwrap_or_default(),
            is_balanced: has_choice && keys.placement.is_balanced.value_or(false),
            alert_if_late: keys
                .notices
                .alert_if_late
                .value()
                .map(|it| it.map_or(AlertIfLate::Never, AlertIfLate::After)),
            allows_any_duration: keys.expect_duration.value() == Some(None),
            mask: keys.output.mask.value().flatten(),
            on_background_kill: keys.outcome.on_background_kill.value().unwrap_or_default(),
            alert_on_output: keys.notices.alerts_on_output(),
            decline_codes: keys.outcome.decline_codes.value().unwrap_or_default(),
            sets_max_age: keys.catch_up.max_age.value().is_some(),
            pass_env: keys.process.pass_env.value().unwrap_or_default(),
            linger: keys.linger.value().filter(|linger| *linger != Job::DEFAULT_LINGER),
        };
        let digest = Digest::of_job(&validated);
        Ok((validated, digest))
    }

    fn schedule(&mut self) -> Option<Schedule> {
        if self.keys.schedule.trigger.is_absent() && self.keys.enabled.value_or(true) {
            let remedy =
                "Set `schedule`, `every`, `at` or `after`, or `schedule = []` for a job that runs only on request.";
            self.problems.push(self.job.location.missing_key("schedule", remedy));
        }
        let builder = ScheduleBuilder {
            job: &self.job.name,
            own: &self.job.keys.schedule,
            keys: &self.keys.schedule,
            zone: self.keys.schedule.timezone.with_defaults(&self.inherited.zone).value_or(Tz::UTC),
            cache: &self.inherited.cache,
        };
        builder.build().map_err(|problems| self.problems.extend(problems)).ok()
    }

    fn command(&mut self) -> Option<Command> {
        if self.keys.command.is_absent() {
            let remedy = "Set `command = [\"/PATH/TO/PROGRAM\", \"ARGUMENT\"]` or `shell = \"...\"`.";
            self.problems.push(self.job.location.missing_key("command", remedy));
        }
        self.keys.command.value()
    }

    /// A job without timing keys reports no problems: those of the inherited timing have already been reported.
    fn timing(&mut self) -> Option<LeaseTiming> {
        let own = &self.job.keys.timing;
        if own.with_defaults(&self.inherited.timing).is_invalid() {
            return None;
        }
        let result = own.validate_with(&self.inherited.timing);
        if own.is_absent() && result.is_err() {
            return None;
        }
        let result = result.and_then(|timing| self.keys.on_stop.reserve_time(timing, &self.job.name));
        result.map_err(|problem| self.problems.push(*problem)).ok()
    }

    fn overlap(&mut self) -> Overlap {
        let start_deadline = self.keys.start_deadline.value_or(Job::DEFAULT_START_DEADLINE);
        let wait_for = self.keys.wait_for.value_or(start_deadline);
        match self.keys.overlap.value_or(OverlapPolicy::Skip) {
            OverlapPolicy::Wait => return Overlap::Wait(wait_for),
            OverlapPolicy::Replace => return Overlap::Replace(wait_for),
            OverlapPolicy::Skip => {}
        }
        if !self.keys.overlap.is_invalid() {
            let required = "`overlap = \"wait\"` or `overlap = \"replace\"`";
            self.problems.extend(self.job.keys.wait_for.ineffective_without("wait_for", required));
        }
        Overlap::Skip
    }

    fn on_crash(&mut self) -> OnCrash {
        if self.keys.on_crash.value() == Some(CrashPolicy::Rerun) {
            return OnCrash::Rerun { max: self.keys.max_reruns.value_or(DEFAULT_MAX_RERUNS) };
        }
        if !self.keys.on_crash.is_invalid() {
            self.problems.extend(self.job.keys.max_reruns.ineffective_without("max_reruns", "`on_crash = \"rerun\"`"));
        }
        OnCrash::Record
    }

    fn catch_up(&mut self) -> CatchUp {
        let (own, keys) = (&self.job.keys.catch_up, &self.keys.catch_up);
        self.problems.extend(own.validate(keys, self.keys.schedule.has_scheduled_times()));
        keys.resolve()
    }

    fn validate_key_groups(&mut self) {
        let (own, keys) = (&self.job.keys, self.keys);
        self.problems.extend(own.outcome.validate(&keys.outcome));
        self.problems.extend(own.on_stop.validate(&keys.on_stop));
        self.problems.extend(bash::validate_open_files(keys));
        // An invalid `after` has its own problem.
        let is_downstream = !keys.schedule.upstream().is_empty() || keys.schedule.trigger.is_invalid();
        let retries_elsewhere = &own.outcome.retries_elsewhere;
        self.problems.extend(own.placement.validate_choice(&keys.placement, retries_elsewhere, is_downstream));
        self.problems.extend(own.output.validate(&keys.output));
        self.problems.extend(own.notices.validate(&keys.notices));
        self.problems.extend(own.placement.validate(&keys.placement));
        let has_splay = !keys.schedule.splay.is_absent() && keys.schedule.has_scheduled_times() != Some(false);
        self.problems.extend(own.placement.validate_host_keys(&keys.placement, has_splay));
    }

    fn resource(&mut self) -> Resource {
        let lock = self.keys.lock.located();
        let resource = lock.map_or_else(|| self.job.name.own_lock(), |lock| lock.value.clone());
        let location = || lock.map_or_else(|| self.job.location.absent("lock"), |lock| lock.location.clone());
        if !self.keys.lock.is_invalid() {
            self.problems.extend(self.keys.placement.validate_lock(&resource, &location()));
        }
        if let Some(lock) = lock_of_slot(&self.inherited.lock_slots, &resource) {
            let message =
                format!("This is a slot of the lock {:?}, and slots are assigned automatically.", lock.as_str());
            self.problems.push(location().problem(message, "Use the name of that lock.").cross_key());
        }
        if self.keys.placement.runs_offline() && self.inherited.lock_slots.get(&resource).is_some_and(|n| *n > 1) {
            let message = "The lock has slots, which cannot be counted while the database is unreachable.";
            let remedy = "Remove `when_unreachable = \"run\"`, or use a lock without slots.";
            self.problems.push(location().problem(message, remedy).cross_key());
        }
        resource
    }
}

#[cfg(test)]
mod tests;

#[cfg(test)]
mod changed_keys;
