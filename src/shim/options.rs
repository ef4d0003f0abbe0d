//! What a shim does for a job beyond supervising it, and what it reports about that.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Program, ScriptFailure, SpawnRequest};
use crate::clock::BootInstant;
use crate::job::secrets::Masking;
use crate::job::{Command, GroupLimits, Job, Limits, ProcessSetup, Stdin, SuccessCodes};

/// The options of a job's own process. Any other process has the defaults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunOptions {
    /// The command and its time limit.
    pub(crate) on_stop: Option<(Vec<String>, Duration)>,
    pub(crate) limits: GroupLimits,
    /// For the output of `on_stop`, which the shim records if the daemon is gone.
    pub(crate) mask: Option<Masking>,
    /// The job's `success_codes`, if its program is a `shell` script whose failures are to be found.
    pub(crate) script: Option<SuccessCodes>,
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
    pub(crate) fn of(job: &Job) -> Self {
        let on_stop = job.on_stop.as_ref().map(|command| (command.argv(), job.timing.stop_timeout()));
        let mask = on_stop.as_ref().and(job.mask.clone());
        let script = matches!(job.command, Command::Shell(_)).then(|| job.success_codes.clone());
        Self { on_stop, limits: job.group_limits, mask, script }
    }
}

impl SpawnRequest {
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        self.env.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
    }

    /// Returns the request for this job's `on_stop`, whose time counts from `from`. `host` is the host that executes
    /// it, if that is not the run's.
    pub(crate) fn on_stop(&self, reason: &str, host: Option<&str>, from: BootInstant) -> Option<Self> {
        let (argv, timeout) = self.options.on_stop.clone()?;
        let host = host.or(self.variable("CRONLATCH_HOST")).unwrap_or_default();
        let added = [("CRONLATCH_STOP_REASON", reason), ("CRONLATCH_STOP_HOST", host)];
        let kept = self.env.iter().cloned();
        Some(Self {
            program: Program::Execute(argv),
            env: kept.chain(added.map(|(name, value)| (name.to_owned(), value.to_owned()))).collect(),
            setup: ProcessSetup { stdin: Stdin::Empty, limits: Limits::default(), ..self.setup.clone() },
            deadline: from + timeout,
            kill_grace: Duration::ZERO,
            start_within: timeout,
            options: RunOptions::default(),
            ..self.clone()
        })
    }
}
