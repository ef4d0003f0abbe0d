//! The keys that set up a job's process: user, group, umask, input, priority and resource limits.

use std::path::PathBuf;
use std::time::Duration;

use crate::config::document::{Field, InvalidValue, LIMITS, Located, Location, STDIN, Section, Value};
use crate::config::duration::SECOND;
use crate::job::{Job, Limits, ProcessSetup, Stdin, Umask};

/// No program can be loaded into a smaller address space.
const MIN_MEMORY: u64 = 1024 * 1024;
/// Three for the standard streams, and a few more to load a program.
const MIN_OPEN_FILES: u32 = 8;

#[derive(Clone, Debug, Default)]
pub struct RawProcess {
    pub user: Field<User>,
    pub group: Field<String>,
    pub umask: Field<Umask>,
    pub env_file: Field<PathBuf>,
    pub stdin: Field<Stdin>,
    pub nice: Field<i8>,
    pub linger: Field<Duration>,
    /// Boxed because few jobs set it.
    pub limits: Field<Box<RawLimits>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum User {
    /// `"@daemon"`: the user that the daemon runs as.
    Daemon,
    Named(String),
}

#[derive(Clone, Debug, Default)]
pub struct RawLimits {
    memory: Field<u64>,
    cpu_time: Field<Duration>,
    open_files: Field<u32>,
    processes: Field<u32>,
}

impl RawProcess {
    pub fn read(section: &mut Section<'_>) -> Self {
        const NICE: std::ops::RangeInclusive<i8> = -20..=19;
        Self {
            user: section.field("user", read_user),
            group: section.field("group", |value| read_name(value, "group", "www-data")),
            umask: section.field("umask", read_umask),
            env_file: section.field("env_file", Value::absolute_path),
            // The text may contain a password, so messages never show it.
            stdin: section.secret_field("stdin", read_stdin),
            nice: section.field("nice", |value| value.integer(NICE)),
            linger: section.field("linger", read_linger),
            limits: section.field("limits", read_limits),
        }
    }

    pub fn with_defaults(&self, defaults: &Self) -> Self {
        Self {
            user: self.user.or(&defaults.user),
            group: self.group.or(&defaults.group),
            umask: self.umask.or(&defaults.umask),
            env_file: self.env_file.or(&defaults.env_file),
            stdin: self.stdin.or(&defaults.stdin),
            nice: self.nice.or(&defaults.nice),
            linger: self.linger.or(&defaults.linger),
            limits: self.limits.merged(&defaults.limits, |own, others| Box::new(own.with_defaults(others))),
        }
    }

    /// Returns `None` if `user` is not set or is `"@daemon"`.
    pub fn named_user(&self) -> Option<(&str, &Location)> {
        let Located { value: User::Named(name), location } = self.user.located()? else { return None };
        Some((name, location))
    }

    /// Returns the variable that carries `linger`. The default has none, so jobs without the key keep their digest.
    pub fn linger_variable(&self) -> Option<(String, String)> {
        let linger = self.linger.value().filter(|linger| *linger != Job::DEFAULT_LINGER)?;
        Some((Job::LINGER_VARIABLE.to_owned(), linger.as_millis().to_string()))
    }

    pub fn resolve(&self) -> ProcessSetup {
        ProcessSetup {
            user: self.named_user().map(|(name, _)| name.to_owned()),
            group: self.group.value(),
            umask: self.umask.value_or(Umask::default()),
            env_file: self.env_file.value(),
            stdin: self.stdin.value_or(Stdin::Empty),
            nice: self.nice.value_or(0),
            limits: self.limits.located().map(|limits| limits.value.resolve()).unwrap_or_default(),
        }
    }
}

impl RawLimits {
    fn read(section: &mut Section<'_>) -> Self {
        Self {
            memory: section.field("memory", |value| value.size(MIN_MEMORY)),
            cpu_time: section.field("cpu_time", |value| value.whole_seconds(SECOND)),
            open_files: section.field("open_files", |value| value.integer(MIN_OPEN_FILES..=u32::MAX)),
            processes: section.field("processes", |value| value.integer(1..=u32::MAX)),
        }
    }

    fn with_defaults(&self, defaults: &Self) -> Self {
        Self {
            memory: self.memory.or(&defaults.memory),
            cpu_time: self.cpu_time.or(&defaults.cpu_time),
            open_files: self.open_files.or(&defaults.open_files),
            processes: self.processes.or(&defaults.processes),
        }
    }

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
    value.record(&LIMITS, "Use a value such as `limits = { memory = \"512M\" }`.", RawLimits::read).map(Box::new)
}

fn read_linger(value: &Value<'_>) -> Result<Duration, InvalidValue> {
    let linger = value.duration(Duration::ZERO)?;
    if linger > Job::MAX_LINGER {
        let remedy = "Start long-running processes with `systemd-run`.";
        return Err(value.reject("The duration must be at most 24h.", remedy));
    }
    Ok(linger)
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
    let text = text.strip_prefix("0o").unwrap_or(&text);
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
