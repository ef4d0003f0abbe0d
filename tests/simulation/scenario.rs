//! What a simulation does: the hosts, their configuration, and a list of commands and faults.

use std::collections::BTreeMap;
use std::fmt::Write;

use chrono::DateTime;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::runtime::Time;
use crate::store::test_support::LinkFault;

pub const SECOND: Time = 1_000;

/// Configuration keys with their TOML values.
pub type Keys = BTreeMap<String, Value>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Decides the delays, the IDs and how each run behaves.
    pub seed: u64,
    pub start: String,
    /// The `[daemon]` table of each host. A machine that sets `host` uses the name of another.
    pub hosts: BTreeMap<String, Keys>,
    pub files: Files,
    pub steps: Vec<Step>,
    /// If set, the webhook must get these alerts and no others.
    pub alerts: Option<Vec<ExpectedAlert>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedAlert {
    pub event: String,
    pub incident: String,
    /// The earliest and latest arrival, in milliseconds since the start.
    pub between: [Time; 2],
    /// A part of its text.
    #[serde(default)]
    pub says: String,
}

/// The configuration that all hosts share.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Files {
    #[serde(skip_serializing_if = "Keys::is_empty")]
    pub history: Keys,
    /// Overrides the simulator's lease timing.
    #[serde(skip_serializing_if = "Keys::is_empty")]
    pub lock: Keys,
    #[serde(skip_serializing_if = "Keys::is_empty")]
    pub webhook: Keys,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub slots: BTreeMap<String, u32>,
    pub jobs: BTreeMap<String, Job>,
}

/// A job's keys. Those that start with `_` are not written to the file:
///
/// - `_absent`: the job is not in the file.
/// - `_invalid`: the job is in a file with an error. A reload is refused, and a daemon starts without the job.
/// - `_takes`: the longest time that a run takes, in seconds. The default is 1.
/// - `_is_fixed`: every run takes exactly that long.
/// - `_fails`: the percentage of runs that fail.
/// - `_ignores_term`: the job has to be killed.
/// - `_stop_fails`: the percentage of `on_stop` commands that fail or hang.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Job(pub Keys);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// Milliseconds since the start, not counting [`Action::Skip`].
    pub at: Time,
    #[serde(flatten)]
    pub action: Action,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Trigger {
        job: String,
        host: Option<String>,
        day: Option<String>,
        delay: Time,
        even_if_paused: bool,
    },
    /// Repeats the job's latest unsuccessful times, oldest first, after leaving out the newest `skip`.
    RerunTimes {
        job: String,
        skip: usize,
        count: usize,
        /// `--host`.
        host: Option<String>,
    },
    /// `cronlatch rerun JOB --since`, twice in a row, and perhaps `cancel --backfill` a moment later.
    Backfill {
        job: String,
        since: Time,
        is_cancelled: bool,
        /// `--host`.
        host: Option<String>,
    },
    /// `cronlatch rerun JOB`.
    RerunLatest {
        job: String,
    },
    /// `cronlatch rerun '*'`, twice in a row.
    RerunAll {},
    /// Cancels the job's pending request or, if it has none, its newest open run.
    Cancel {
        job: String,
    },
    /// `cronlatch cancel JOB --all`.
    CancelAll {
        job: String,
    },
    /// `cronlatch pause JOB --wait`, and `resume` as soon as that returns.
    PauseAndWait {
        job: String,
    },
    Pause {
        job: String,
        lasts: Time,
        ends_by_itself: bool,
    },
    /// `cronlatch pause --from`, or without a job `cronlatch pause --all`. The pause starts at the first round
    /// time after `delay`, or at once. `cronlatch resume` ends it `cut_after` its start, or withdraws it if that is negative.
    Window {
        job: Option<String>,
        delay: Time,
        lasts: Time,
        cut_after: Option<Time>,
    },
    Drain {
        host: String,
        lasts: Time,
        expect: Option<Time>,
    },
    /// Drains a host, waits for its runs, stops it for this long, and undrains it.
    Reboot {
        host: String,
        lasts: Time,
        expect: Option<Time>,
    },
    /// Opens a maintenance window, waits for all runs, and stops the database for `lasts`.
    DatabaseUpgrade {
        lasts: Time,
        window: Time,
    },
    /// `cronlatch mute`, and `unmute` unless it ends by itself.
    Mute {
        job: String,
        lasts: Time,
        ends_by_itself: bool,
    },
    /// The host never returns. The last host ignores this.
    Leave {
        host: String,
        how: Halt,
    },
    /// `cronlatch hosts forget`, if the host is down.
    Forget {
        host: String,
    },
    /// The runs that start in this time do not exit before its end, unless they are stopped.
    Hang {
        job: String,
        lasts: Time,
    },
    /// Keeps the scenario going.
    Wait {
        lasts: Time,
    },
    /// Force-releases the lock of the job's active run.
    Release {
        job: String,
    },
    /// `cronlatch locks clear JOB`.
    Clear {
        job: String,
    },
    /// Changes keys, removing those set to null. The hosts reload one after the other, `skew` apart.
    Edit {
        job: String,
        keys: Keys,
        skew: Time,
    },
    Slots {
        lock: String,
        slots: u32,
        skew: Time,
    },
    /// Stops a daemon and starts it again.
    Down {
        host: String,
        how: Halt,
        lasts: Time,
    },
    Upgrade {
        host: String,
    },
    /// A fault of one host's link to the database or, without a host, of the database.
    Link {
        host: Option<String>,
        fault: LinkFault,
        lasts: Time,
    },
    /// `cronlatch forecast`, which is later compared with what happened. Only for scenarios without faults.
    Forecast {
        lasts: Time,
    },
    /// The webhook answers with an error.
    ReceiverDown {
        lasts: Time,
    },
    /// Lets a long time pass in which all hosts are down or, without `how`, suspended. It takes no real time.
    Skip {
        how: Option<Halt>,
        lasts: Time,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Halt {
    Stop,
    /// The daemon and all processes die, and the next daemon has no proof of that.
    Crash,
    /// Like a crash, but the next daemon has proof, as when systemd kills the whole unit.
    KillUnit,
    /// Only the daemon dies. The shims stop their jobs and record that for the next daemon.
    KillDaemon,
}

pub fn parse_time(text: &str) -> Time {
    DateTime::parse_from_rfc3339(text).unwrap().timestamp_millis()
}

pub fn format_time(time: Time) -> String {
    DateTime::from_timestamp_millis(time).unwrap().to_rfc3339_opts(chrono::SecondsFormat::AutoSi, true)
}

impl Scenario {
    /// Returns JSON with one line for each job and step.
    pub fn to_text(&self) -> String {
        let Self { seed, start, hosts, files: Files { history, lock, webhook, slots, jobs }, steps, alerts } = self;
        let tables =
            [("history", json!(history)), ("lock", json!(lock)), ("webhook", json!(webhook)), ("slots", json!(slots))];
        let tables = tables.iter().filter(|(_, table)| *table != json!({}));
        let tables: String = tables.map(|(name, table)| format!("\"{name}\": {table}, ")).collect();
        let alerts = alerts.as_ref().map_or_default(|alerts| format!(",\n \"alerts\": {}", json!(alerts)));
        let jobs: Vec<_> = jobs.iter().map(|(name, job)| format!("\n  {}: {}", json!(name), json!(job))).collect();
        let steps: Vec<_> = steps.iter().map(|step| format!("\n  {}", serde_json::to_string(step).unwrap())).collect();
        let (hosts, jobs, steps) = (json!(hosts), jobs.join(","), steps.join(","));
        format!(
            "{{\"seed\": {seed}, \"start\": \"{start}\", \"hosts\": {hosts},\n \
             \"files\": {{{tables}\"jobs\": {{{jobs}}}}},\n \"steps\": [{steps}]{alerts}}}\n"
        )
    }

    /// Returns the files at the start and after each edit.
    pub fn versions(&self) -> Vec<Files> {
        let mut versions = vec![self.files.clone()];
        for step in &self.steps {
            versions.extend(versions.last().unwrap().edited(&step.action));
        }
        versions
    }
}

impl Files {
    /// Returns `None` if the action is not an edit.
    pub fn edited(&self, action: &Action) -> Option<Self> {
        let mut files = self.clone();
        match action {
            Action::Edit { job, keys, .. } => {
                let job = &mut files.jobs.get_mut(job)?.0;
                job.extend(keys.clone());
                job.retain(|_, value| !value.is_null());
            }
            Action::Slots { lock, slots, .. } => files.slots.extend([(lock.clone(), *slots)]),
            _ => return None,
        }
        Some(files)
    }

    /// Gives the jobs that take `db` on each host a lock of their own with as many slots, if other jobs take `db` too.
    pub fn separate_host_locks(&mut self) {
        let users = self.jobs.values_mut().filter(|job| job.has("lock"));
        let (per_host, shared): (Vec<_>, Vec<_>) = users.partition(|job| job.has("run_on") && !job.has("lock_scope"));
        if !shared.is_empty() && !per_host.is_empty() {
            per_host.into_iter().for_each(|job| drop(job.0.insert("lock".to_owned(), "disk".into())));
            self.slots.extend(self.slots.get("db").map(|slots| ("disk".to_owned(), *slots)));
        }
    }

    pub fn lease_timing(&self) -> Keys {
        let defaults = [("ttl", "60s"), ("heartbeat", "15s"), ("kill_grace", "5s")];
        defaults.into_iter().map(|(key, value)| (key.to_owned(), value.into())).chain(self.lock.clone()).collect()
    }

    pub fn has_invalid_file(&self) -> bool {
        self.jobs.values().any(|job| job.has("_invalid"))
    }

    /// Returns a host's configuration file. Each job passes its definition to its runs.
    pub fn to_toml(&self, daemon: &Keys) -> String {
        let mut text = format!(
            "[database]\nurl = 'sqlite:///unused'\n[lock]\n{}\
             [notify.hook]\nurl = 'http://receiver.invalid/alerts'\n{}[daemon]\nnotify = ['hook']\n{}[history]\n{}\
             [jobs.idle]\ncommand = ['job']\nschedule = []\n",
            lines(&self.lease_timing()),
            lines(&self.webhook),
            lines(daemon),
            lines(&self.history)
        );
        for (lock, slots) in &self.slots {
            writeln!(text, "[locks.{lock}]\nslots = {slots}").unwrap();
        }
        for (name, job) in self.jobs.iter().filter(|(_, job)| !job.has("_absent") && !job.has("_invalid")) {
            let (definition, keys) = (json!(json!(job).to_string()), lines(&job.0));
            writeln!(
                text,
                "[jobs.{name}]\ncommand = ['job']\nnotify = ['hook']\nenv.DEFINITION = {definition}\n{keys}"
            )
            .unwrap();
        }
        text
    }
}

fn lines(keys: &Keys) -> String {
    let written = keys.iter().filter(|(key, _)| !key.starts_with('_'));
    written.map(|(key, value)| format!("{key} = {}\n", toml_value(value))).collect()
}

fn toml_value(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(toml_value).collect::<Vec<_>>().join(", ")),
        Value::Object(table) => {
            let entries: Vec<_> = table.iter().map(|(key, value)| format!("{key} = {}", toml_value(value))).collect();
            format!("{{ {} }}", entries.join(", "))
        }
        scalar => scalar.to_string(),
    }
}
