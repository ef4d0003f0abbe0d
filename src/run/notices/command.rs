use std::time::Duration;

use serde_json::Value;

use crate::clock::BootInstant;
use crate::events;
use crate::job::{Command, Job, Limits, ProcessSetup, Stdin};
use crate::run::environment::base_environment;
use crate::run::to_the_end;
use crate::shim::{Child, Program, SpawnError, SpawnRequest, Spawner};

/// How long a command may take; it is told to end a little earlier.
const WITHIN: Duration = Duration::from_secs(60);
const GRACE: Duration = Duration::from_secs(5);

/// How long its preparation may take.
const START_WITHIN: Duration = Duration::from_secs(30);

/// Which command of a job tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Which {
    OnFailure,
    OnRecovery,
}

/// Runs a command of a job, which is given what it is to tell. False: it failed. A job without that command has nobody
/// to tell.
pub(super) async fn tell(spawner: &Spawner, job: &Job, which: Which, told: &Value) -> bool {
    let Some(notices) = &job.notices else { return true };
    let (name, command) = match which {
        Which::OnFailure => ("on_failure", &notices.on_failure),
        Which::OnRecovery => ("on_recovery", &notices.on_recovery),
    };
    let Some(command) = command else { return true };
    let done = match start(spawner, request(job, told, command)).await {
        Ok(child) => to_the_end(child, WITHIN).await,
        Err(error) => Err(error.to_string()),
    };
    let is_told = done.is_ok();
    match done {
        Ok(()) => events::notice_sent(&job.name, name),
        Err(why) => events::notice_failed(&job.name, &format!("`{name}` command: {why}")),
    }
    is_told
}

/// What keeps the job from being started must not keep its failure from being told: then the command is started
/// with what can't be missing. The user stays the job's own.
async fn start(spawner: &Spawner, mut request: SpawnRequest) -> Result<Child, SpawnError> {
    match spawner.spawn(&request, request.deadline.reached()).await {
        Err(SpawnError::Job(_) | SpawnError::NoProgram(_) | SpawnError::Hung(_)) => {}
        answer => return answer,
    }
    request.directory = Some("/".into());
    let ProcessSetup { user, group, umask, stdin, .. } = request.setup;
    request.setup = ProcessSetup { user, group, umask, stdin, env_file: None, nice: 0, limits: Limits::default() };
    spawner.spawn(&request, request.deadline.reached()).await
}

fn request(job: &Job, told: &Value, command: &Command) -> SpawnRequest {
    let mut setup = job.process.clone();
    setup.stdin = Stdin::Text(format!("{told}\n"));
    SpawnRequest {
        program: Program::Execute(command.argv()),
        base_env: base_environment(),
        env: environment(job, told),
        directory: job.directory.clone(),
        setup,
        deadline: BootInstant::now() + WITHIN,
        kill_grace: GRACE,
        start_within: START_WITHIN,
    }
}

/// The job's own variables, and the values of the object, for commands that don't read JSON.
fn environment(job: &Job, told: &Value) -> Vec<(String, String)> {
    let mut env: Vec<(String, String)> = job.env.iter().map(|(name, value)| (name.clone(), value.clone())).collect();
    for (name, value) in told.as_object().into_iter().flatten() {
        let value = match value {
            Value::Null => continue,
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let name = if name == "id" { "RUN_ID".to_owned() } else { name.to_uppercase() };
        // A NUL can't be in a variable; it comes from an output or a message at most.
        env.push((format!("CRONLATCH_{name}"), value.replace('\0', " ")));
    }
    env
}
