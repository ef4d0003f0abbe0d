//! Hashes job definitions so that hosts can detect that their configurations differ.
//!
//! Hosts of different versions compare digests, so the digest of an existing job must never change. A key that is
//! introduced later is therefore hashed only if it differs from its default.

use std::collections::BTreeSet;
use std::fmt::{self, Write};
use std::hash::Hasher;
use std::time::Duration;

use siphasher::sip::SipHasher13;

use crate::job::{
    Accepts, CatchUp, Command, Job, JobNotifications, Limits, OnCrash, OnLeaseLost, OutputRetention, OutputTo, Overlap,
    Parameter, PingUrl, ProcessSetup, Retries, RunOn, Stdin, SuccessCodes, TypedJob, Umask,
};

/// A hash of one or more job definitions, equal on all hosts with the same definitions.
///
/// It detects accidental differences and does not resist deliberate collisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Digest(u64);

/// The SipHash keys. Never change them.
const KEYS: (u64, u64) = (0x6372_6f6e_6c61_7463, 0x685f_6469_6765_7374);

impl Digest {
    /// Hashes everything that affects what a job does or when it runs, which excludes its description.
    ///
    /// Pass `max_age` only if `catch_up_max_age` is set explicitly, because its default depends on the load time.
    ///
    /// If [`Job::env`] cannot be decoded, this logs an error, and the digest differs from that of every valid job.
    pub fn of_job(job: &Job, max_age: Option<Duration>) -> Self {
        match TypedJob::decode_or_log(job) {
            Some(job) => Self::of_typed_job(&job, max_age),
            None => Self::of_fields(job, job.start_delay, max_age),
        }
    }

    pub(super) fn of_typed_job(job: &TypedJob, max_age: Option<Duration>) -> Self {
        // A delay that differs between hosts must not make their definitions differ.
        let shared_delay = if job.keys().host_splay.is_some() { Duration::ZERO } else { job.start_delay };
        Self::of_fields(job, shared_delay, max_age)
    }

    fn of_fields(job: &Job, shared_delay: Duration, max_age: Option<Duration>) -> Self {
        let mut builder = DigestBuilder::for_job();
        builder.add("name", &job.name);
        builder.add("enabled", job.enabled);
        job.schedule.canonical_form().iter().for_each(|(name, value)| builder.add(name, value));
        job.command.argv().iter().for_each(|argument| builder.add("argument", argument));
        // A `shell` script is hashed as these arguments too, but does not run like them.
        if matches!(&job.command, Command::Argv(argv) if argv.len() == 3 && argv[..2] == ["/bin/sh", "-c"]) {
            builder.add("shell", "none");
        }
        builder.add("lock", &job.resource);
        builder.add("ttl_ms", job.timing.ttl().as_millis());
        builder.add("heartbeat_ms", job.timing.heartbeat().as_millis());
        builder.add("kill_grace_ms", job.timing.kill_grace().as_millis());
        builder.add_unless_default("on_stop_timeout_ms", job.timing.stop_timeout().as_millis(), 0);
        match job.overlap {
            Overlap::Skip => builder.add("overlap", "skip"),
            Overlap::Wait(wait_for) => builder.add("wait_for_ms", wait_for.as_millis()),
            Overlap::Replace(wait_for) => builder.add("replace_within_ms", wait_for.as_millis()),
        }
        job.timeout.iter().for_each(|timeout| builder.add("timeout_ms", timeout.as_millis()));
        for (name, value) in &job.env {
            builder.add("variable", name);
            builder.add("value", value);
        }
        job.directory.iter().for_each(|directory| builder.add("directory", directory.display()));
        match job.on_crash {
            OnCrash::Record => builder.add("on_crash", "record"),
            OnCrash::Rerun { max } => builder.add("max_reruns", max),
        }
        builder.add("start_deadline_ms", job.start_deadline.as_millis());
        builder.add_catch_up(job.catch_up);
        max_age.iter().for_each(|age| builder.add("catch_up_max_age_ms", age.as_millis()));
        if !shared_delay.is_zero() {
            builder.add("start_delay_ms", shared_delay.as_millis());
        }
        builder.add_placement(job);
        builder.add_parameters(&job.parameters);
        builder.add_process(&job.process);
        builder.add_outcome(job);
        builder.add_output(&job.output);
        job.notices.iter().for_each(|notices| builder.add_notices(notices));
        builder.add_some("alert_if_no_success_ms", job.alert_if_no_success.map(|after| after.as_millis()));
        builder.digest()
    }
}

/// Builds the canonical text that is hashed.
#[derive(Debug, Default)]
pub struct DigestBuilder {
    text: String,
    /// A scratch buffer, reused because a configuration has thousands of values.
    value: String,
}

impl DigestBuilder {
    /// Preallocates enough for most jobs.
    fn for_job() -> Self {
        Self { text: String::with_capacity(1_024), value: String::with_capacity(128) }
    }

    /// Appends a named value. The length prefix makes the encoding unambiguous.
    pub fn add(&mut self, name: &str, value: impl fmt::Display) {
        const INFALLIBLE: &str = "writing to a String cannot fail";
        self.value.clear();
        write!(self.value, "{value}").expect(INFALLIBLE);
        self.text.push_str(name);
        write!(self.text, " {} ", self.value.len()).expect(INFALLIBLE);
        self.text.push_str(&self.value);
        self.text.push('\n');
    }

    fn add_catch_up(&mut self, catch_up: CatchUp) {
        match catch_up {
            CatchUp::Latest => self.add("catch_up", "latest"),
            CatchUp::None => self.add("catch_up", "none"),
            CatchUp::All { max_runs, spacing } => {
                self.add("catch_up_max_runs", max_runs);
                self.add("catch_up_spacing_ms", spacing.as_millis());
            }
        }
    }

    fn add_placement(&mut self, job: &Job) {
        let upstream: BTreeSet<_> = job.after.iter().collect();
        upstream.iter().for_each(|name| self.add("after", name));
        if job.placement.run_on == RunOn::Every {
            self.add("run_on", "every");
        }
        if job.may_run_offline() {
            self.add("when_unreachable", "run");
        }
        let hosts: BTreeSet<_> = job.placement.hosts.iter().collect();
        hosts.iter().for_each(|host| self.add("host", host));
        job.placement.labels.iter().for_each(|label| self.add("label", label));
    }

    fn add_parameters(&mut self, parameters: &[Parameter]) {
        for parameter in parameters {
            self.add("parameter", &parameter.name);
            self.add_some("parameter_default", parameter.default.as_ref());
            match &parameter.accepts {
                Accepts::Anything => {}
                Accepts::Values(values) => values.iter().for_each(|value| self.add("parameter_value", value)),
                Accepts::Pattern(pattern) => self.add("parameter_pattern", pattern.as_str()),
            }
        }
    }

    fn add_process(&mut self, process: &ProcessSetup) {
        self.add_some("user", process.user.as_ref());
        self.add_some("group", process.group.as_ref());
        self.add_unless_default("umask", process.umask.0, Umask::default().0);
        self.add_some("env_file", process.env_file.as_ref().map(|file| file.display()));
        match &process.stdin {
            Stdin::Empty => {}
            Stdin::Text(text) => self.add("stdin", text),
            Stdin::File(file) => self.add("stdin_file", file.display()),
        }
        self.add_unless_default("nice", process.nice, 0);
        let Limits { memory, cpu_time, open_files, processes } = process.limits;
        self.add_some("limit_memory", memory);
        self.add_some("limit_cpu_time_ms", cpu_time.map(|time| time.as_millis()));
        self.add_some("limit_open_files", open_files);
        self.add_some("limit_processes", processes);
    }

    fn add_outcome(&mut self, job: &Job) {
        if job.success_codes != SuccessCodes::default() {
            job.success_codes.iter().for_each(|code| self.add("success_code", code));
        }
        // The delays have no effect without retries.
        if job.retries.most > 0 {
            let Retries { most, delay, longest_delay } = job.retries;
            self.add("retries", most);
            self.add("retry_delay_ms", delay.as_millis());
            self.add("retry_max_delay_ms", longest_delay.as_millis());
        }
        if job.on_lease_lost == OnLeaseLost::Continue {
            self.add("on_lease_lost", "continue");
        }
    }

    fn add_output(&mut self, output: &OutputTo) {
        match output {
            OutputTo::Log => {}
            OutputTo::Discard => self.add("output", "discard"),
            OutputTo::File(file) => {
                let OutputRetention { size, files, age, rotates_in_run } = file.keep;
                self.add("output_file", &file.pattern);
                self.add("output_keep_size", size);
                self.add("output_keep_files", files);
                // Any other limits imply it.
                let OutputRetention { size: default_size, files: default_files, .. } = OutputRetention::default();
                if rotates_in_run && size == default_size && files == default_files {
                    self.add("output_rotates_in_run", true);
                }
                self.add_some("output_keep_age_ms", age.map(|age| age.as_millis()));
            }
        }
    }

    fn add_notices(&mut self, notices: &JobNotifications) {
        for (name, command) in [("on_failure", &notices.on_failure), ("on_recovery", &notices.on_recovery)] {
            let argv = command.as_ref().map(Command::argv).unwrap_or_default();
            argv.iter().for_each(|argument| self.add(name, argument));
        }
        self.add_unless_default("failures_before_notice", notices.failures_before_notice, 1);
        self.add_some("ping_url", notices.ping_url.as_ref().map(PingUrl::as_secret));
    }

    fn add_some(&mut self, name: &str, value: Option<impl fmt::Display>) {
        value.iter().for_each(|value| self.add(name, value));
    }

    fn add_unless_default<T: fmt::Display + PartialEq>(&mut self, name: &str, value: T, default: T) {
        if value != default {
            self.add(name, value);
        }
    }

    pub fn digest(&self) -> Digest {
        let mut hasher = SipHasher13::new_with_keys(KEYS.0, KEYS.1);
        hasher.write(self.text.as_bytes());
        Digest(hasher.finish())
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_are_stable_across_versions() {
        let mut builder = DigestBuilder::default();
        assert_eq!(builder.digest().to_string(), crate::fleet::NO_JOBS_DIGEST);
        builder.add("command", "/usr/bin/true");
        assert_eq!(builder.digest().to_string(), "42e3822a80c6ed0b");
    }

    #[test]
    fn value_boundaries_affect_the_digest() {
        let of = |values: [&str; 2]| {
            let mut builder = DigestBuilder::default();
            values.iter().for_each(|value| builder.add("argument", value));
            builder.digest()
        };
        assert_ne!(of(["ab", "c"]), of(["a", "bc"]));
    }
}
