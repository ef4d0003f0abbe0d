//! `cronlatch env`: shows the environment that a job would have on this host.

use std::collections::HashSet;
use std::path::Path;

use chrono::{SubsecRound, Utc};
use clap::Args;
use serde_json::json;

use crate::cli::escape;
use crate::cli::lookup::configured_job;
use crate::cli::{Failure, print, print_json, print_notice};
use crate::clock::counted;
use crate::config;
use crate::env_file::EnvFile;
use crate::env_file::exec_limits::Excess;
use crate::job::secrets::{MASK, has_secret_name, secrets_in};
use crate::job::{Job, JobName};
use crate::lock::FencingToken;
use crate::run::{RunIdentity, spawn_request, unpassed_variables};
use crate::shim::{Variable, VariableSource, inspect_environment};
use crate::trigger::{ManualDetails, RunId};

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch env backup
  cronlatch env backup --reveal")]
pub(super) struct Env {
    /// The job name
    #[arg(value_name = "JOB", value_parser = |name: &str| JobName::new(name))]
    job: JobName,
    /// Show hidden values: everything from `env_file` and `pass_env`, and `env` values that look like secrets
    #[arg(long)]
    reveal: bool,
    /// Print a JSON array instead of NAME=VALUE lines
    #[arg(long)]
    json: bool,
}

impl Env {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let loaded = config::load(path);
        let (settings, job) = configured_job(&loaded, &self.job, path)?;
        let host = &settings.daemon.host;
        let resource = job.resource_on(host);
        let identity = RunIdentity {
            job,
            run: RunId::generate(),
            scheduled_at: Utc::now().trunc_subsecs(0),
            attempt: 1,
            host,
            // Lower than any granted token, so a system that checks fencing tokens rejects it.
            lock: Some((&resource, FencingToken::new(0))),
            manual: &ManualDetails::default(),
        };
        let (mut variables, file) = inspect_environment(&spawn_request(&identity)).map_err(Failure::host)?;
        if let Some(path) = &job.process.env_file {
            warn_about_file(path, &file);
        }
        warn_about_unpassed_variables(job);
        if !self.reveal {
            omit_fragments(&mut variables, &file);
        }
        variables.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        self.print(&variables, job)
    }

    fn print(&self, variables: &[Variable], job: &Job) -> Result<(), Failure> {
        let passed: HashSet<_> = job.passed_names().collect();
        let is_passed =
            |variable: &Variable| variable.from == VariableSource::Request && passed.contains(variable.name.as_str());
        let is_masked =
            |variable: &Variable| !secrets_in(job.mask.as_ref(), &variable.name, &variable.value).is_empty();
        let is_hidden = |variable: &Variable| {
            !self.reveal && (is_passed(variable) || may_be_secret(variable) || is_masked(variable))
        };
        if self.json {
            let object = |variable: &Variable| {
                let hidden = is_hidden(variable);
                json!({
                    "name": variable.name,
                    "value": (!hidden).then_some(&variable.value),
                    "masked": hidden,
                    "masked_in_output": is_masked(variable),
                    "source": if is_passed(variable) { "pass_env" } else { source(variable, job) },
                })
            };
            return print_json(&variables.iter().map(object).collect::<Vec<_>>());
        }
        let line = |variable: &Variable| {
            let value = if is_hidden(variable) { MASK.to_owned() } else { escape::line(&variable.value) };
            format!("{}={value}\n", escape::line(&variable.name))
        };
        print(&variables.iter().map(line).collect::<String>())?;
        let hidden = variables.iter().filter(|variable| is_hidden(variable));
        let (masked, in_clear): (Vec<_>, Vec<_>) = hidden.partition(|variable| is_masked(variable));
        explain_hidden(&masked, &in_clear);
        let names: Vec<_> = variables.iter().filter(|one| is_passed(one)).map(|one| one.name.as_str()).collect();
        if !names.is_empty() {
            print_notice(&format!(
                "`pass_env` took {} from the calling environment; a scheduled run gets the daemon's values",
                names.join(", ")
            ));
        }
        Ok(())
    }
}

/// This command hides more than a job's output does, which must not be taken for protection.
fn explain_hidden(masked: &[&Variable], in_clear: &[&Variable]) {
    const MAX_NAMES: usize = 40;
    if !masked.is_empty() {
        print_notice(&format!("{} masked; use `--reveal` to show masked values", counted(masked.len(), "value")));
    }
    if !in_clear.is_empty() {
        let names: Vec<_> = in_clear.iter().take(MAX_NAMES).map(|variable| escape::line(&variable.name)).collect();
        let more = if in_clear.len() > MAX_NAMES { " and others" } else { "" };
        print_notice(&format!(
            "hidden here without `--reveal`, but not masked in the job's output: {}{more}; to mask a secret of six or more \
             characters, list its name in `mask`",
            names.join(", ")
        ));
    }
}

/// Warns about each variable in `pass_env` that the calling environment does not provide.
pub(super) fn warn_about_unpassed_variables(job: &Job) {
    for (name, reason) in unpassed_variables(job) {
        print_notice(&format!("warning: `pass_env` skips {name}, which is {reason} in the calling environment"));
    }
}

fn warn_about_file(path: &Path, file: &EnvFile) {
    for warning in &file.warnings {
        let (line, message, remedy) = (warning.line, warning.message(), warning.remedy());
        print_notice(&format!("warning: env_file {path:?}, line {line}: {message} {remedy}"));
    }
    if file.omitted_warnings > 0 {
        print_notice(&format!("warning: env_file {path:?} has {}", counted(file.omitted_warnings, "more warning")));
    }
    if let Some((_, message)) = file.exec_excess() {
        print_notice(&format!("warning: env_file {path:?}: {message} {}", Excess::REMEDY));
    }
}

/// Removes the variables whose names may be part of a secret.
fn omit_fragments(variables: &mut Vec<Variable>, file: &EnvFile) {
    let names: HashSet<_> = file.assignments.iter().filter(|one| one.may_be_fragment).map(|one| &one.name).collect();
    let before = variables.len();
    variables.retain(|variable| variable.from != VariableSource::EnvFile || !names.contains(&variable.name));
    if variables.len() < before {
        let omitted = counted(before - variables.len(), "variable");
        print_notice(&format!(
            "{omitted} omitted, because the name may be part of a value; use `--reveal` to list all"
        ));
    }
}

/// Values from `env_file` are always treated as secrets. Values from `env` are visible to anyone who can read the
/// configuration, but are hidden from onlookers if they look like secrets.
fn may_be_secret(variable: &Variable) -> bool {
    match variable.from {
        VariableSource::Base | VariableSource::User => false,
        VariableSource::EnvFile => true,
        VariableSource::Request if is_run_variable(&variable.name) => false,
        VariableSource::Request => {
            let has_userinfo = variable.value.split_once("://").is_some_and(|(_, rest)| rest.contains('@'));
            has_userinfo || has_secret_name(&variable.name)
        }
    }
}

/// Returns whether cronlatch sets the variable to identify the run.
fn is_run_variable(name: &str) -> bool {
    name.starts_with("CRONLATCH_")
}

fn source(variable: &Variable, job: &Job) -> &'static str {
    match variable.from {
        VariableSource::Base => "base",
        VariableSource::User => "user",
        VariableSource::EnvFile => "env_file",
        VariableSource::Request if !is_run_variable(&variable.name) && job.env.contains_key(&variable.name) => "env",
        VariableSource::Request => "run",
    }
}
