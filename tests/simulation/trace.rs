//! What was observed during a simulation. The checker sees nothing else.

use std::collections::BTreeMap;

use serde_json::Value;

use super::runtime::Time;
use super::scenario::{Files, Job, format_time};

/// The end of something that has not ended.
pub const NEVER: Time = Time::MAX / 2;

#[derive(Debug, Default)]
pub struct Trace {
    /// Each version of the files, with the time at which it was written.
    pub versions: Vec<(Time, Files)>,
    pub periods: Vec<Period>,
    pub executions: Vec<Execution>,
    pub stops: Vec<OnStop>,
    /// The runs whose cleanup `locks clear` gave up, with the time.
    pub clears: Vec<(Time, String)>,
    pub alerts: Vec<(Time, Value)>,
    pub requests: Vec<Request>,
    /// The runs that an operator cancelled or evicted.
    pub cancelled: Vec<String>,
    /// When `cancel --all` was run, and for which job.
    pub emptied: Vec<(Time, String)>,
    /// From the start of each `pause --wait` to its return, with the job.
    pub awaited: Vec<(std::ops::Range<Time>, String)>,
    /// The latest state of every run by its ID, including those that were pruned.
    pub rows: BTreeMap<String, Row>,
    pub ranges: Vec<Range>,
    /// The activity log by ID, including the entries that were pruned.
    pub activity: BTreeMap<String, crate::store::activity::ActivityEntry>,
    pub inspections: Vec<Inspection>,
    /// The runs of a forecast, and its period.
    pub predictions: Vec<Prediction>,
    pub predicted: std::ops::Range<Time>,
    /// The runs whose shims recorded a complete stop, because their daemon was dead.
    pub unattended: Vec<String>,
    pub proofs: Vec<Proof>,
    pub panics: Vec<String>,
    /// Those of the periods that were planned with `pause --from`.
    pub planned_pauses: Vec<Period>,
    /// When the last fault, pause and drain had ended.
    pub healed: Time,
}

#[derive(Clone, Debug)]
pub struct Period {
    /// A host or a job. Empty if the period applies to all hosts.
    pub of: String,
    pub state: State,
    pub from: Time,
    pub to: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// A daemon has loaded this version of the files.
    Loaded(usize),
    Stopping,
    Upgrading,
    Down,
    /// The host is down after a clean stop.
    Stopped,
    /// The host is down, and was forgotten by an operator or because it is ephemeral.
    Forgotten,
    /// The latest load of the host's files found an error.
    InvalidFile,
    /// The host cannot reach the database.
    Cut,
    /// The link to the database is slow or loses replies.
    Degraded,
    Drained,
    /// The part of a drain that `--expect` covers.
    DrainExpected,
    /// The job is paused in any way. It also has a period in one of the next two states.
    Paused,
    /// `pause JOB`, which closes the job's waiting runs.
    Closed,
    /// A maintenance window or a planned pause, which holds owed work.
    Held,
    /// A maintenance window. Each job also has a period in which it is paused.
    Maintenance,
    Muted,
    /// The job's new runs last until the end of this period.
    Hanging,
    ReceiverDown,
    Suspended,
}

/// One process of a job, as its stand-in saw it.
#[derive(Clone, Debug)]
pub struct Execution {
    pub run: String,
    pub job: String,
    pub definition: Job,
    /// The scheduled time that the job was given.
    pub time: Time,
    pub attempt: u32,
    pub host: String,
    pub lock: String,
    pub token: i64,
    pub day: Option<String>,
    pub start: Time,
    pub end: Time,
    /// `None` while it runs, and if a signal ended it.
    pub exit_code: Option<i32>,
    /// A job can exit by itself after it was told to stop.
    pub had_term: bool,
    /// Whether a background process is killed if it exits by itself.
    pub leaves_process: bool,
}

/// One process of an `on_stop` command.
#[derive(Clone, Debug)]
pub struct OnStop {
    /// The process, with the variables of the stopped run.
    pub process: Execution,
    /// `CRONLATCH_STOP_REASON`.
    pub reason: String,
    /// `CRONLATCH_STOP_HOST`.
    pub named_host: String,
    /// The host on which it ran.
    pub host: String,
    /// Whether a daemon started it, rather than the run's shim.
    pub is_owed: bool,
}

/// The record of a killed daemon, once it shows that none of its processes is left.
#[derive(Clone, Debug)]
pub struct Proof {
    pub host: String,
    /// From the daemon's start to its death.
    pub life: std::ops::Range<Time>,
    pub written: Time,
}

/// A manual trigger or rerun that was accepted.
#[derive(Clone, Debug)]
pub struct Request {
    pub id: String,
    pub job: String,
    pub made: Time,
    pub at: Time,
    pub host: Option<String>,
    pub day: Option<String>,
    pub even_if_paused: bool,
    /// The scheduled time that a rerun repeats.
    pub repeats: Option<Time>,
    /// Whether the product chose that time, for `rerun JOB`.
    pub is_of_latest: bool,
    pub is_backfill: bool,
}

/// A run in the history.
#[derive(Clone, Debug)]
pub struct Row {
    pub id: String,
    pub job: String,
    pub at: Time,
    pub target: String,
    pub origin: String,
    pub attempt: u32,
    pub kind: &'static str,
    pub state: &'static str,
    pub reason: String,
    pub host: Option<String>,
    pub lock: String,
    /// If the run was blocked after a delay or behind its own backlog, the history has the start of that wait instead.
    pub created: Time,
    /// The time of its creation even in that case, as its ID shows it.
    pub inserted: Time,
    pub claimed: Option<Time>,
    pub finished: Option<Time>,
    pub blocked_by: Option<String>,
    pub names_holder: bool,
}

/// A run in a forecast.
#[derive(Clone, Debug)]
pub struct Prediction {
    pub job: String,
    pub target: String,
    pub lock: String,
    pub at: Time,
    pub due: Time,
    pub waits_until: Time,
    /// Its start and end, if it runs.
    pub hold: Option<(Time, Time)>,
    pub reason: &'static str,
    /// The job that holds its lock when it is due.
    pub holder: Option<String>,
    pub is_clash: bool,
    /// Whether it was already running or waiting.
    pub is_open: bool,
    pub is_downstream: bool,
}

/// Scheduled times that share a record because they did not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Range {
    pub job: String,
    pub target: String,
    pub kind: &'static str,
    pub reason: String,
    pub from: Time,
    pub to: Time,
    pub count: u64,
    pub recorded: Time,
}

/// The problems that `cronlatch status` reported, each with its kind and job.
#[derive(Clone, Debug)]
pub struct Inspection {
    pub time: Time,
    pub problems: Vec<(&'static str, String)>,
}

impl Trace {
    /// Returns everything that was observed in order of time, one event to a line.
    pub fn timeline(&self) -> String {
        let mut events = Vec::new();
        for Period { of, state, from, to } in &self.periods {
            events.push((*from, format!("{of} {state:?} until {}", clock(*to))));
        }
        for Execution { run, job, time, attempt, host, lock, day, start, end, exit_code, .. } in &self.executions {
            let (run, time, end) = (short(run), clock(*time), clock(*end));
            let text = format!("{job}@{time}#{attempt} {run} on {host} under {lock}, day {day:?}, until {end}");
            events.push((*start, format!("process {text}: {exit_code:?}")));
        }
        for OnStop { process, reason, host, is_owed, .. } in &self.stops {
            let (job, run, end, code) = (&process.job, short(&process.run), clock(process.end), process.exit_code);
            let kind = if *is_owed { "owed" } else { "in the shim" };
            events.push((
                process.start,
                format!("on_stop {job} {run} on {host}, {kind}, {reason}, until {end}: {code:?}"),
            ));
        }
        events.extend(self.clears.iter().map(|(time, run)| (*time, format!("clear   {}", short(run)))));
        events.extend(self.proofs.iter().map(|it| (it.written, format!("proof   {}", it.host))));
        for Request { id, job, made, at, host, day, repeats, .. } in &self.requests {
            let (id, at, repeats) = (short(id), clock(*at), repeats.map(clock));
            events.push((*made, format!("request {job}@{at} {id}, host {host:?}, day {day:?}, repeats {repeats:?}")));
        }
        for row in self.rows.values() {
            let Row { job, target, attempt, kind, state, reason, .. } = row;
            let (id, at, origin) = (short(&row.id), clock(row.at), short(&row.origin));
            let [claimed, ended] = [row.claimed, row.finished].map(|time| time.map_or("-".to_owned(), clock));
            let text = format!("{job}@{at}#{attempt} {id} {target} {kind} from {origin}");
            events.push((row.created, format!("record  {text}: claimed {claimed}, ended {ended}, {state} {reason}")));
        }
        for Range { job, target, kind, reason, from, to, count, recorded } in &self.ranges {
            let (from, to) = (clock(*from), clock(*to));
            events.push((*recorded, format!("range   {job}@{from}..{to} {target}: {count} {kind} {reason}")));
        }
        events.extend(self.alerts.iter().map(|(at, it)| (*at, format!("alert   {} {}", it["event"], it["text"]))));
        events.extend(self.inspections.iter().map(|it| (it.time, format!("status  {:?}", it.problems))));
        events.sort_by_key(|(time, _)| *time);
        events.into_iter().map(|(time, text)| format!("{:<19} {text}\n", clock(time))).collect()
    }
}

/// Formats a time without its year.
pub fn clock(time: Time) -> String {
    if time >= NEVER { "the end".to_owned() } else { format_time(time)[5..].trim_end_matches('Z').to_owned() }
}

pub fn short(id: &str) -> &str {
    &id[id.len().saturating_sub(8)..]
}
