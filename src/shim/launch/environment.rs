//! Builds a job's environment and parses its `env_file`.

use std::ffi::CString;

use super::account::Account;
use super::{Context, SetupError, setup_error};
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
pub(super) fn build(request: &SpawnRequest, account: &Account) -> Result<Vec<CString>, SetupError> {
    let entry = |variable: &Variable| format!("{}={}", variable.name, variable.value);
    c_strings(&variables(request, account)?.iter().map(entry).collect::<Vec<_>>())
}

/// Merges all sources of variables, in the order of [`VariableSource`].
pub(super) fn variables(request: &SpawnRequest, account: &Account) -> Result<Vec<Variable>, SetupError> {
    let base = |(name, value)| Variable { name, value, from: VariableSource::Base };
    let mut env: Vec<_> = request.base_env.iter().cloned().map(base).collect();
    let mut set = |name: &str, value: &str, from| {
        env.retain(|known| known.name != name);
        env.push(Variable { name: name.to_owned(), value: value.to_owned(), from });
    };
    set("HOME", &account.home.to_string_lossy(), VariableSource::User);
    set("USER", &account.name, VariableSource::User);
    set("LOGNAME", &account.name, VariableSource::User);
    if let Some(path) = &request.setup.env_file {
        let file = std::fs::read_to_string(path).with_context(|| format!("read env_file {path:?}"))?;
        let invalid = |(line, reason)| setup_error(format!("read env_file {path:?}, line {line}"), reason);
        for (name, value) in parse(&file).map_err(invalid)? {
            set(&name, &value, VariableSource::EnvFile);
        }
    }
    for (name, value) in &request.env {
        set(name, value, VariableSource::Request);
    }
    Ok(env)
}

/// Parses `NAME=VALUE` lines, a subset of the format in `systemd.exec(5)`. Blank lines, comments, a leading `export`
/// and quotes around a value are ignored. Nothing is expanded. An error holds the 1-based line number and a message.
fn parse(text: &str) -> Result<Vec<(String, String)>, (usize, &'static str)> {
    let lines = text.lines().enumerate().map(|(index, line)| (index + 1, line.trim()));
    lines.filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', ';'])).map(parse_line).collect()
}

fn parse_line((number, line): (usize, &str)) -> Result<(String, String), (usize, &'static str)> {
    let line = line.strip_prefix("export ").map_or(line, str::trim_start);
    let (name, value) = line.split_once('=').ok_or((number, "expected NAME=VALUE"))?;
    if name.is_empty() || name.contains(char::is_whitespace) {
        return Err((number, "the variable name is empty or contains whitespace"));
    }
    if value.contains('\0') {
        return Err((number, "the value contains a NUL byte"));
    }
    let quoted = |quote| value.strip_prefix(quote).and_then(|rest: &str| rest.strip_suffix(quote));
    let value = quoted('"').or_else(|| quoted('\'')).unwrap_or(value);
    Ok((name.to_owned(), value.to_owned()))
}

pub(super) fn c_strings<T: AsRef<[u8]>>(texts: &[T]) -> Result<Vec<CString>, SetupError> {
    let c_string = |text: &T| CString::new(text.as_ref());
    let nul_error =
        |_| setup_error("execute the command".to_owned(), "an argument or environment variable contains a NUL byte");
    texts.iter().map(c_string).collect::<Result<_, _>>().map_err(nul_error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_env_file_supports_comments_export_and_quotes() {
        let text = "# a comment\n\nA=1\n export B = x\n";
        assert_eq!(parse(text), Err((4, "the variable name is empty or contains whitespace")));
        let text = "A=1\nexport B=\"two words\"\n; also a comment\nC='$HOME'\nD=\nE=a=b\r\nF=\"\n";
        let expected = [("A", "1"), ("B", "two words"), ("C", "$HOME"), ("D", ""), ("E", "a=b"), ("F", "\"")];
        let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(parse(text), Ok(expected.to_vec()));
        assert_eq!(parse("A=1\nodd"), Err((2, "expected NAME=VALUE")));
    }
}
