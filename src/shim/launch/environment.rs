//! Builds a job's environment.

use std::collections::HashSet;
use std::ffi::CString;
use std::fs::File;

use super::account::Account;
use super::{Context, SetupError, setup_error};
use crate::env_file::EnvFile;
use crate::shim::wire::SpawnRequest;

/// An environment variable that a job would get.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variable {
    /// The name.
    pub name: String,
    /// The value.
    pub value: String,
    /// The source that set it last.
    pub from: VariableSource,
}

/// A source of environment variables. Later variants override earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VariableSource {
    /// The defaults in [`SpawnRequest::base_env`].
    Base,
    /// The account that the job runs as.
    User,
    /// The job's `env_file`.
    EnvFile,
    /// [`SpawnRequest::env`].
    Request,
}

/// Returns the environment as `NAME=VALUE` strings for `execve`.
pub(super) fn build(request: &SpawnRequest, account: &Account, file: &EnvFile) -> Result<Vec<CString>, SetupError> {
    let variables = variables(request, account, file);
    let entry = |variable: Variable| format!("{}={}", variable.name, variable.value);
    c_strings(&variables.into_iter().map(entry).collect::<Vec<_>>())
}

/// Reads the request's `env_file`, which may be a pipe. Without one, the result is empty.
pub(super) fn read_env_file(request: &SpawnRequest) -> Result<EnvFile, SetupError> {
    let Some(path) = &request.setup.env_file else { return Ok(EnvFile::default()) };
    let file = File::open(path).and_then(EnvFile::read).with_context(|| format!("read env_file {path:?}"))?;
    let Some(error) = file.errors.first() else { return Ok(file) };
    let reason = format!("{} {}", error.message(), error.remedy());
    Err(setup_error(format!("read env_file {path:?}, line {}", error.line), reason.trim_end_matches('.')))
}

/// Merges all sources of variables, in the order of [`VariableSource`].
pub(super) fn variables(request: &SpawnRequest, account: &Account, file: &EnvFile) -> Vec<Variable> {
    let home = account.home.to_string_lossy();
    let user = [("HOME", &*home), ("USER", account.name.as_str()), ("LOGNAME", account.name.as_str())];
    let base = request.base_env.iter().map(|(name, value)| (name.as_str(), value.as_str(), VariableSource::Base));
    let all = base
        .chain(user.map(|(name, value)| (name, value, VariableSource::User)))
        .chain(file.assignments.iter().map(|one| (one.name.as_str(), one.value.as_str(), VariableSource::EnvFile)))
        .chain(request.env.iter().map(|(name, value)| (name.as_str(), value.as_str(), VariableSource::Request)));
    let mut seen = HashSet::new();
    let effective = all.rev().filter(|(name, ..)| seen.insert(*name));
    let mut variables: Vec<_> = effective
        .map(|(name, value, from)| Variable { name: name.to_owned(), value: value.to_owned(), from })
        .collect();
    variables.reverse();
    variables
}

pub(super) fn c_strings<T: AsRef<[u8]>>(texts: &[T]) -> Result<Vec<CString>, SetupError> {
    let c_string = |text: &T| CString::new(text.as_ref());
    let nul_error =
        |_| setup_error("execute the command".to_owned(), "an argument or environment variable contains a NUL byte");
    texts.iter().map(c_string).collect::<Result<_, _>>().map_err(nul_error)
}
