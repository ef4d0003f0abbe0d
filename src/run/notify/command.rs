//! Runs a job's `on_failure` or `on_recovery` command.

use std::time::Duration;

use serde_json::Value;

use crate::clock::BootInstant;
use crate::events;
use crate::job::{Command, Job, Limits, ProcessSetup, Stdin};
use crate::run::environment::{START_TIMEOUT, base_environment, job_variables};
use crate::run::wait_for_success;
use crate::shim::{Child, Program, SpawnError, SpawnRequest, Spawner};

/// The command is killed after `TIMEOUT`, and receives SIGTERM `KILL_GRACE` earlier.
const TIMEOUT: Duration = Duration::from_secs(60);
const KILL_GRACE: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hook {
    OnFailure,
    OnRecovery,
}

/// Runs the command and logs the outcome. Returns true if it succeeded or if the job does not define it.
pub(super) async fn run_hook(spawner: &Spawner, job: &Job, hook: Hook, payload: &Value) -> bool {
    let Some(notices) = &job.notices else { return true };
    let (name, command) = match hook {
        Hook::OnFailure => ("on_failure", &notices.on_failure),
        Hook::OnRecovery => ("on_recovery", &notices.on_recovery),
    };
    let Some(command) = command else { return true };
    let result = match spawn_with_fallback(spawner, spawn_request(job, payload, command)).await {
        Ok(child) => wait_for_success(child, TIMEOUT).await,
        Err(error) => Err(error.to_string()),
    };
    match &result {
        Ok(()) => events::notice_sent(&job.name, name),
        Err(error) => events::notice_failed(&job.name, &format!("`{name}` command: {error}")),
    }
    result.is_ok()
}

/// A setting that prevents the job from starting must not also prevent the notification, so a failed spawn is repeated
/// without such settings. The command always runs as the job's user.
async fn spawn_with_fallback(spawner: &Spawner, mut request: SpawnRequest) -> Result<Child, SpawnError> {
    match spawner.spawn(&request, request.deadline.reached()).await {
        Err(SpawnError::Job(_) | SpawnError::NoProgram(_) | SpawnError::Hung(_)) => {}
        result => return result,
    }
    request.directory = Some("/".into());
    let ProcessSetup { user, group, umask, stdin, .. } = request.setup;
    request.setup = ProcessSetup { user, group, umask, stdin, env_file: None, nice: 0, limits: Limits::default() };
    spawner.spawn(&request, request.deadline.reached()).await
}

fn spawn_request(job: &Job, payload: &Value, command: &Command) -> SpawnRequest {
    SpawnRequest {
        program: Program::Execute(command.argv()),
        base_env: base_environment(),
        env: environment(job, payload),
        directory: job.directory.clone(),
        setup: ProcessSetup { stdin: Stdin::Text(format!("{payload}\n")), ..job.process.clone() },
        deadline: BootInstant::now() + TIMEOUT,
        kill_grace: KILL_GRACE,
        start_within: START_TIMEOUT,
    }
}

/// Returns the job's variables plus the payload's fields, for commands that do not parse JSON.
fn environment(job: &Job, payload: &Value) -> Vec<(String, String)> {
    let mut env = job_variables(job);
    for (name, value) in payload.as_object().into_iter().flatten() {
        let value = match value {
            Value::Null => continue,
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let name = if name == "id" { "RUN_ID".to_owned() } else { name.to_uppercase() };
        // Output and messages may contain NUL, which an environment variable cannot hold.
        env.push((format!("CRONLATCH_{name}"), value.replace('\0', " ")));
    }
    env
}
