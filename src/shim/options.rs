//! What a shim does for a job beyond supervising it, and what it reports about that.
//!
//! The options travel as one entry of [`SpawnRequest::env`], which the job does not receive, because a new public
//! field would break programs that construct a request.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Program, ScriptFailure, SpawnRequest};
use crate::clock::BootInstant;
use crate::job::secrets::Masking;
use crate::job::{Command, GroupLimits, Limits, ProcessSetup, Stdin, SuccessCodes, TypedJob};

pub(super) const OPTIONS_ENTRY: &str = "CRONLATCH_SHIM_OPTIONS";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunOptions {
    /// The command and its time limit.
    pub on_stop: Option<(Vec<String>, Duration)>,
    pub limits: GroupLimits,
    /// For the output of `on_stop`, which the shim records if the daemon is gone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mask: Option<Masking>,
    /// The job's `success_codes`, if its program is a `shell` script whose failures are to be found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script: Option<SuccessCodes>,
}

/// Why `on_stop` runs. The serialized name is the value of `CRONLATCH_STOP_REASON`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum StopReason {
    Timeout,
    Cancelled,
    Replaced,
    Shutdown,
    LeaseLost,
    DaemonLost,
    OutOfMemory,
    /// The main process was killed by a signal, or `cronlatch run` has passed one on.
    Signal,
    /// Processes outlived the main process and its linger time.
    LeftBehind,
}

/// What a shim adds to [`Ended`](super::Ended).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Remarks {
    pub is_out_of_memory: bool,
    pub on_stop_failure: Option<OnStopFailure>,
    pub script_failure: Option<ScriptFailure>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OnStopFailure {
    pub reason: String,
    pub error: String,
}

impl StopReason {
    pub(crate) fn name(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }
}

impl RunOptions {
    /// Returns the entry of [`SpawnRequest::env`], unless the job needs none.
    pub(crate) fn entry(job: &TypedJob) -> Option<(String, String)> {
        let keys = job.keys();
        let on_stop = keys.on_stop.as_ref().map(|command| (command.argv(), job.timing.stop_timeout()));
        let mask = on_stop.as_ref().and(keys.mask.clone());
        let script = matches!(job.command, Command::Shell(_)).then(|| job.success_codes.clone());
        let options = Self { on_stop, limits: keys.group_limits, mask, script };
        (options != Self::default()).then(|| (OPTIONS_ENTRY.to_owned(), serde_json::json!(options).to_string()))
    }
}

impl SpawnRequest {
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        self.env.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn options(&self) -> RunOptions {
        self.variable(OPTIONS_ENTRY).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    /// Returns the request for this job's `on_stop`, whose time counts from `from`. `host` is the host that executes
    /// it, if that is not the run's.
    pub(crate) fn on_stop(&self, reason: &str, host: Option<&str>, from: BootInstant) -> Option<Self> {
        let (argv, timeout) = self.options().on_stop?;
        let host = host.or(self.variable("CRONLATCH_HOST")).unwrap_or_default();
        let added = [("CRONLATCH_STOP_REASON", reason), ("CRONLATCH_STOP_HOST", host)];
        let kept = self.env.iter().filter(|(name, _)| name != OPTIONS_ENTRY).cloned();
        Some(Self {
            program: Program::Execute(argv),
            env: kept.chain(added.map(|(name, value)| (name.to_owned(), value.to_owned()))).collect(),
            setup: ProcessSetup { stdin: Stdin::Empty, limits: Limits::default(), ..self.setup.clone() },
            deadline: from + timeout,
            kill_grace: Duration::ZERO,
            start_within: timeout,
            ..self.clone()
        })
    }
}
