//! Sets the nice value and resource limits (`setpriority(2)`, `setrlimit(2)`).

use rustix::process::{Resource, Rlimit, getrlimit, setpriority_process, setrlimit};

use super::{Context, SetupError};
use crate::job::Limits;

/// The CPU time between SIGXCPU and KILL.
const CPU_GRACE_SECONDS: u64 = 5;

/// A value of 0 keeps the daemon's nice value.
pub(super) fn set_nice(nice: i8) -> Result<(), SetupError> {
    if nice == 0 {
        return Ok(());
    }
    setpriority_process(None, nice.into()).with_context(|| format!("set `nice = {nice}`"))
}

/// The memory limit is set later, because the steps in between still need memory.
pub(super) fn set_all_except_memory(limits: &Limits) -> Result<(), SetupError> {
    // Round up, so that a process is never killed before its limit.
    let cpu_seconds = limits.cpu_time.map(|time| time.as_secs() + u64::from(time.subsec_nanos() > 0));
    set_cpu(cpu_seconds)?;
    set_both(Resource::Nofile, "open_files", limits.open_files)?;
    set_both(Resource::Nproc, "processes", limits.processes)
}

pub(super) fn set_memory(limits: &Limits) -> Result<(), SetupError> {
    set_both(Resource::As, "memory", limits.memory)
}

/// The soft limit sends SIGXCPU, which identifies the cause. The hard limit kills a process that continues.
fn set_cpu(value: Option<u64>) -> Result<(), SetupError> {
    let Some(value) = value else { return Ok(()) };
    // Keep the daemon's own hard limit if it lies between the two.
    let daemon_limit = getrlimit(Resource::Cpu).maximum.filter(|bound| *bound >= value).unwrap_or(u64::MAX);
    let hard = value.saturating_add(CPU_GRACE_SECONDS).min(daemon_limit);
    apply(Resource::Cpu, "cpu_time", Rlimit { current: Some(value), maximum: Some(hard) })
}

fn set_both(resource: Resource, name: &str, value: Option<u64>) -> Result<(), SetupError> {
    let Some(value) = value else { return Ok(()) };
    apply(resource, name, Rlimit { current: Some(value), maximum: Some(value) })
}

fn apply(resource: Resource, name: &str, limit: Rlimit) -> Result<(), SetupError> {
    setrlimit(resource, limit).with_context(|| {
        let value = limit.current.unwrap_or(u64::MAX);
        let hard = getrlimit(resource).maximum.map_or_else(|| "unlimited".to_owned(), |hard| hard.to_string());
        format!("set `limits.{name} = {value}` (the daemon's hard limit is {hard})")
    })
}
