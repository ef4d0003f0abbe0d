//! The keys that set up a job's process: user, group, environment, directory, umask, input, priority and limits.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use super::command::read_env;
use super::parameters::{RawParameter, read_parameters};
use super::pass_env::read_pass_env;
use crate::config::document::{
    Field, InvalidValue, LIMITS, Located, Location, STDIN, Value, key, key_group, secret_key,
};
use crate::config::duration::{Bounds, SECOND};
use crate::config::size;
use crate::job::{GroupLimits, Job, Limits, ProcessSetup, Stdin, Umask};

/// No program can be loaded into a smaller address space.
const MIN_MEMORY: u64 = 1024 * 1024;
/// Three for the standard streams, and a few more to load a program.
const MIN_OPEN_FILES: u32 = 8;
/// The kernel accepts no higher limit (`PID_MAX_LIMIT`).
const MAX_TASKS: u32 = 4 * 1024 * 1024;

key_group! {
    pub struct RawProcess {
        pub user: Field<User> = key("user", read_user),
        pub group: Field<String> = key("group", |value| read_name(value, "group", "www-data")),
        #[merge(|own, defaults| defaults.clone().into_iter().chain(own.clone()).collect())]
        pub env: Field<BTreeMap<String, String>> = key("env", read_env),
        pub env_file: Field<PathBuf> = key("env_file", Value::absolute_path),
        pub pass_env: Field<BTreeSet<String>> = key("pass_env", read_pass_env),
        pub parameters: Field<Vec<RawParameter>> = key("parameters", read_parameters),
        pub directory: Field<PathBuf> = key("directory", Value::absolute_path),
        pub umask: Field<Umask> = key("umask", read_umask),
        /// Secret because the text may contain a password.
        pub stdin: Field<Stdin> = secret_key("stdin", read_stdin),
        pub nice: Field<i8> = key("nice", |value| value.integer(-20..=19)),
        /// Boxed because few jobs set it.
        #[merge(|own, defaults| Box::new(own.with_defaults(defaults)))]
        pub limits: Field<Box<RawLimits>> = key("limits", read_limits),
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum User {
    /// `"@daemon"`: the user that the daemon runs as.
    Daemon,
    Named(String),
}

key_group! {
    pub struct RawLimits {
        memory: Field<u64> = key("memory", |value| value.size(MIN_MEMORY..=size::MAX)),
        cpu_time: Field<Duration> = key("cpu_time", |value| value.whole_seconds(SECOND)),
        open_files: Field<u32> = key("open_files", |value| value.integer(MIN_OPEN_FILES..=u32::MAX)),
        processes: Field<u32> = key("processes", |value| value.integer(1..=u32::MAX)),
        memory_max: Field<u64> = key("memory_max", |value| value.size(MIN_MEMORY..=size::MAX)),
        cpu_quota: Field<u64> = key("cpu_quota", read_cpu_quota),
        tasks: Field<u32> = key("tasks", |value| value.integer(1..=MAX_TASKS)),
    }
}

impl RawProcess {
    /// Returns `None` if `user` is not set or is `"@daemon"`.
    pub fn named_user(&self) -> Option<(&str, &Location)> {
        let Located { value: User::Named(name), location } = self.user.located()? else { return None };
        Some((name, location))
    }

    pub fn group_limits(&self) -> GroupLimits {
        let Some(Located { value: limits, .. }) = self.limits.located() else { return GroupLimits::default() };
        let tasks = limits.tasks.value().map(u64::from);
        GroupLimits { memory_max: limits.memory_max.value(), cpu_quota: limits.cpu_quota.value(), tasks }
    }

    pub fn resolve(&self) -> ProcessSetup {
        ProcessSetup {
            user: self.named_user().map(|(name, _)| name.to_owned()),
            group: self.group.value(),
            umask: self.umask.value_or(Umask::default()),
            env_file: self.env_file.value(),
            stdin: self.stdin.value_or(Stdin::Empty),
            nice: self.nice.value_or(0),
            limits: self.limits.located().map_or_default(|limits| limits.value.resolve()),
        }
    }
}

impl RawLimits {
    fn resolve(&self) -> Limits {
        Limits {
            memory: self.memory.value(),
            cpu_time: self.cpu_time.value(),
            open_files: self.open_files.value().map(u64::from),
            processes: self.processes.value().map(u64::from),
        }
    }
}

fn read_limits(value: &Value<'_>) -> Result<Box<RawLimits>, InvalidValue> {
    value.record(&LIMITS, "Use a value such as `limits = { memory_max = \"512M\" }`.", RawLimits::read).map(Box::new)
}

/// A plain number is refused, because it could mean either CPUs or percent.
fn read_cpu_quota(value: &Value<'_>) -> Result<u64, InvalidValue> {
    let percent = value.string().ok().and_then(|text| text.strip_suffix('%')?.trim_end().parse().ok());
    percent.filter(|percent| (1..=1_000_000).contains(percent)).ok_or_else(|| {
        let remedy = "Use `cpu_quota = \"50%\"` for half a CPU, or \"200%\" for two.";
        value.reject("Expected a whole percentage of one CPU, from 1% to 1000000%.", remedy)
    })
}

pub fn read_linger(value: &Value<'_>) -> Result<Duration, InvalidValue> {
    value.duration_within(Bounds::between(Duration::ZERO, Job::MAX_LINGER))
}

fn read_user(value: &Value<'_>) -> Result<User, InvalidValue> {
    if value.is_string() && value.string()? == "@daemon" {
        return Ok(User::Daemon);
    }
    read_name(value, "user", "backup").map(User::Named)
}

/// Checks the syntax of a user or group name. Whether it exists depends on the host and is not checked here.
fn read_name(value: &Value<'_>, key: &str, example: &str) -> Result<String, InvalidValue> {
    let remedy = || format!("Use a name, as in `{key} = \"{example}\"`.");
    // The home directory and groups are looked up by name, and an ID can mean another user on another host.
    let numeric = || {
        let message = format!("Numeric {key} IDs are not supported because they can differ between hosts.");
        value.reject(message, remedy())
    };
    if value.is_integer() {
        return Err(numeric());
    }
    let name = value.c_string()?;
    let is_forbidden = |c: char| c.is_whitespace() || c.is_control() || matches!(c, ':' | '/' | ',');
    match name.as_str() {
        "" => Err(value.reject("The name is empty.", remedy())),
        name if name.bytes().all(|byte| byte.is_ascii_digit()) => Err(numeric()),
        name if name.starts_with(['-', '+', '~', '@']) || name.contains(is_forbidden) => {
            Err(value.reject(format!("This is not a valid {key} name."), remedy()))
        }
        _ => Ok(name),
    }
}

fn read_umask(value: &Value<'_>) -> Result<Umask, InvalidValue> {
    const REMEDY: &str = "Use three octal digits in quotes, as in `umask = \"027\"`.";
    if let Some(mask) = value.octal() {
        let mask = u16::try_from(mask).ok().filter(|mask| *mask <= 0o777);
        return mask.map(Umask).ok_or_else(|| value.reject("A umask can be at most 0o777.", REMEDY));
    }
    if value.is_integer() {
        return Err(value.reject("TOML reads a number as octal only if it starts with `0o`.", REMEDY));
    }
    let text = value.string()?;
    let text = text.trim_prefix("0o");
    let digits = if text.len() == 4 { text.strip_prefix('0') } else { Some(text) };
    let digits = digits.filter(|digits| digits.len() == 3 && digits.bytes().all(|byte| (b'0'..=b'7').contains(&byte)));
    let mask = digits.and_then(|digits| u16::from_str_radix(digits, 8).ok());
    mask.map(Umask).ok_or_else(|| value.reject("Invalid umask.", REMEDY))
}

fn read_stdin(value: &Value<'_>) -> Result<Stdin, InvalidValue> {
    const REMEDY: &str = "Use `stdin = \"TEXT\"` or `stdin = { file = \"/...\" }`.";
    if value.is_string() {
        let text = value.string()?;
        return Ok(if text.is_empty() { Stdin::Empty } else { Stdin::Text(text) });
    }
    if !value.is_table() {
        return Err(value.reject("Expected a string or a table.", REMEDY));
    }
    let file = value.record(&STDIN, REMEDY, |section| section.field("file", Value::absolute_path))?;
    file.value().map(Stdin::File).ok_or_else(|| value.reject("The table has no `file` key.", REMEDY))
}
