//! Niceness and limits (`setpriority(2)`, `setrlimit(2)`).

use rustix::process::{Resource, Rlimit, getrlimit, setpriority_process, setrlimit};

use super::{Failed, OrFailed};
use crate::job::Limits;

/// So much more time of the processor has a process that heeds no SIGXCPU, until it is killed.
const KILLED_AFTER_SECONDS: u64 = 5;

/// Sets the niceness; 0 leaves the daemon's.
pub(super) fn nice(nice: i8) -> Result<(), Failed> {
    if nice == 0 {
        return Ok(());
    }
    setpriority_process(None, nice.into()).or_failed_with(|| format!("set `nice = {nice}`"))
}

/// Sets all limits but that of memory, which what follows still needs.
pub(super) fn set(limits: &Limits) -> Result<(), Failed> {
    // Nobody is killed for what the rest of a second is worth.
    let cpu_seconds = limits.cpu_time.map(|time| time.as_secs() + u64::from(time.subsec_nanos() > 0));
    cpu(cpu_seconds)?;
    one(Resource::Nofile, "open_files", limits.open_files)?;
    one(Resource::Nproc, "processes", limits.processes)
}

/// Sets the limit of memory.
pub(super) fn set_memory(limits: &Limits) -> Result<(), Failed> {
    one(Resource::As, "memory", limits.memory)
}

/// The limit of processor time: SIGXCPU, which names the cause, comes first, and KILL for who goes on after it.
fn cpu(most: Option<u64>) -> Result<(), Failed> {
    let Some(most) = most else { return Ok(()) };
    // A limit of the daemon's own that lies between the two stays.
    let most_of_all = getrlimit(Resource::Cpu).maximum.filter(|bound| *bound >= most).unwrap_or(u64::MAX);
    let killed_at = most.saturating_add(KILLED_AFTER_SECONDS).min(most_of_all);
    limit(Resource::Cpu, "cpu_time", Rlimit { current: Some(most), maximum: Some(killed_at) })
}

fn one(resource: Resource, name: &str, most: Option<u64>) -> Result<(), Failed> {
    let Some(most) = most else { return Ok(()) };
    limit(resource, name, Rlimit { current: Some(most), maximum: Some(most) })
}

fn limit(resource: Resource, name: &str, limit: Rlimit) -> Result<(), Failed> {
    setrlimit(resource, limit).or_failed_with(|| {
        let most = limit.current.unwrap_or(u64::MAX);
        let now = getrlimit(resource).maximum.map_or_else(|| "unlimited".to_owned(), |now| now.to_string());
        format!("set `limits.{name} = {most}` (the daemon's hard limit is {now})")
    })
}
