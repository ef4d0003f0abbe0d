//! Runs a job's `on_failure` or `on_recovery` command.

use std::time::Duration;

use async_trait::async_trait;
use serde_json::Value;

use crate::alert::{COMMAND_TIMEOUT, CommandRunner};
use crate::clock::BootInstant;
use crate::job::{Command, Job, Limits, ProcessSetup, Stdin};
use crate::run::adhoc::wait_with_output;
use crate::run::environment::{START_TIMEOUT, base_environment, job_variables};
use crate::shim::{Child, Program, RunOptions, SpawnError, SpawnRequest, Spawner};
use crate::text::tail::plain_tail;

/// The command receives SIGTERM this long before [`COMMAND_TIMEOUT`].
const KILL_GRACE: Duration = Duration::from_secs(5);

#[async_trait]
impl CommandRunner for Spawner {
    async fn run_command(&self, job: &Job, command: &Command, payload: &Value) -> Result<(), String> {
        let child = spawn_with_fallback(self, spawn_request(job, payload, command)).await;
        wait_with_output(child.map_err(|error| error.to_string())?, Some(job), COMMAND_TIMEOUT).await.1
    }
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
        deadline: BootInstant::now() + COMMAND_TIMEOUT,
        kill_grace: KILL_GRACE,
        start_within: START_TIMEOUT,
        options: RunOptions::default(),
    }
}

/// Returns the job's variables plus the payload's fields, for commands that do not parse JSON.
fn environment(job: &Job, payload: &Value) -> Vec<(String, String)> {
    let mut env = job_variables(job);
    for (name, value) in payload.as_object().into_iter().flatten() {
        let value = match value {
            Value::Null => continue,
            Value::String(text) if name == "output_tail" => plain_tail(text),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let name = if name == "id" { "RUN_ID".to_owned() } else { name.to_uppercase() };
        // Output and messages may contain NUL, which an environment variable cannot hold.
        env.push((format!("CRONLATCH_{name}"), value.replace('\0', " ")));
    }
    env
}
