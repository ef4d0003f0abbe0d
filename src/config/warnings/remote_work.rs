//! Warns about a job whose work continues elsewhere after its processes are stopped.

use super::programs::{is_wrapper, name_of};
use crate::config::problem::Problem;
use crate::config::raw_job::RawJob;
use crate::job::{Command, Job};
use crate::shell::words::split_with_substitutions;

const CONNECTION_CHECK: &str = "client_connection_check_interval";

/// `on_stop = []` in the job's own table or in `[defaults]` says that none is needed.
pub fn warning(job: &Job, keys: &RawJob) -> Option<Problem> {
    let command = keys.command.located().filter(|_| keys.on_stop.command.is_absent())?;
    let script = match &command.value {
        Command::Argv(argv) if !Command::SHELLS.contains(&name_of(argv.first()?)) => None,
        command => Some(command.argv()[1..].join("\n")),
    };
    let (program, remedy) = match &script {
        Some(script) => split_with_substitutions(script)
            .iter()
            .flat_map(|line| &line.commands)
            .find_map(|command| advice(job, &Vec::from_iter(command.words.iter().map(String::as_str)))),
        None => advice(job, &Vec::from_iter(command.value.argv().iter().map(String::as_str))),
    }?;
    let message = format!(
        "If job {} is stopped, the work that `{program}` has started continues and can overlap with the next run.",
        job.name
    );
    let remedy = format!("{remedy} docs/tasks.md has recipes. If the work may continue, set `on_stop = []`.");
    Some(command.location.clone().secret().problem(message, remedy))
}

/// Returns the program and the remedy, if `words` are a command that hands its work to a server.
fn advice(job: &Job, words: &[&str]) -> Option<(String, String)> {
    let is_prefix = |word: &&str| word.contains('=') || ["exec", "if", "then", "else", "do", "{", "!"].contains(word);
    let first = words.iter().position(|word| !is_prefix(word))?;
    let is_client = |word: &&str| ["docker", "podman", "ssh", "psql"].contains(&name_of(word));
    let at = if is_wrapper(words[first]) { words.iter().position(is_client)? } else { first };
    let (program, arguments) = (name_of(words[at]), &words[at + 1..]);
    let has = |wanted: &[&str]| arguments.iter().any(|word| wanted.contains(word));
    let mut texts = job.env.values().map(String::as_str).chain(words.iter().copied());
    let remedy = match program {
        "docker" | "podman" if has(&["exec"]) => {
            "Set `on_stop` to a command that ends the process in the container, with `on_stop_local = true`.".to_owned()
        }
        "docker" | "podman" if has(&["run"]) && !has(&["-d", "--detach"]) => {
            format!(
                "Label the container with `$CRONLATCH_RUN_ID`, remove it in `on_stop` with `{program} rm -f`, and set \
                 `on_stop_local = true`."
            )
        }
        "ssh" if !has(&["-tt"]) && !arguments.iter().any(|word| word.contains("RequestTTY=force")) => {
            "Use `ssh -tt`, or set `on_stop` to a command that ends the remote process.".to_owned()
        }
        "psql" if !texts.any(|text| text.contains(CONNECTION_CHECK)) => format!(
            "Set `PGOPTIONS = \"-c {CONNECTION_CHECK}=1s\"` in `env`, or set `on_stop` to a command that ends the session."
        ),
        _ => return None,
    };
    Some((program.to_owned(), remedy))
}
