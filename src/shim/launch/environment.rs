use std::ffi::CString;
use std::path::Path;

use super::account::Account;
use super::{Failed, OrFailed, refused};
use crate::shim::wire::SpawnRequest;

/// A variable of a process that is to be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variable {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: String,
    /// What set it last.
    pub from: VariableFrom,
}

/// What sets a variable, each over those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VariableFrom {
    /// What every process has.
    Base,
    /// Who it runs as.
    User,
    /// Its `env_file`.
    EnvFile,
    /// The request.
    Request,
}

/// The whole environment, later ones over earlier ones: the base, who the job runs as, its `env_file`,
/// what the request sets.
pub(super) fn merge(request: &SpawnRequest, account: &Account) -> Result<Vec<CString>, Failed> {
    let strings: Vec<_> =
        variables(request, account)?.iter().map(|one| format!("{}={}", one.name, one.value)).collect();
    c_strings(&strings)
}

/// The same, with where each comes from.
pub(super) fn variables(request: &SpawnRequest, account: &Account) -> Result<Vec<Variable>, Failed> {
    let of = |(name, value): &(String, String)| Variable::new(name, value.clone(), VariableFrom::Base);
    let mut env: Vec<_> = request.base_env.iter().map(of).collect();
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let own = [("HOME", text(&account.home)), ("USER", account.name.clone()), ("LOGNAME", account.name.clone())];
    own.into_iter().for_each(|(name, value)| set(&mut env, Variable::new(name, value, VariableFrom::User)));
    if let Some(path) = &request.setup.env_file {
        let file = std::fs::read_to_string(path).or_failed_with(|| format!("read env_file {path:?}"))?;
        for (name, value) in
            parse(&file).map_err(|(line, why)| refused(format!("read env_file {path:?}, line {line}"), why))?
        {
            set(&mut env, Variable::new(&name, value, VariableFrom::EnvFile));
        }
    }
    for (name, value) in &request.env {
        set(&mut env, Variable::new(name, value.clone(), VariableFrom::Request));
    }
    Ok(env)
}

impl Variable {
    fn new(name: &str, value: String, from: VariableFrom) -> Self {
        Self { name: name.to_owned(), value, from }
    }
}

fn set(env: &mut Vec<Variable>, variable: Variable) {
    env.retain(|known| known.name != variable.name);
    env.push(variable);
}

/// Lines of `NAME=VALUE`, as `systemd.exec(5)` has them in simple cases: empty lines and lines that start
/// with `#` are left out, as is `export` before a name; a value in single or double quotes is what stands
/// between them. Nothing is expanded. An error is the line's number, from 1, and what is wrong.
fn parse(text: &str) -> Result<Vec<(String, String)>, (usize, &'static str)> {
    let lines = text.lines().enumerate().map(|(index, line)| (index + 1, line.trim()));
    lines.filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', ';'])).map(variable).collect()
}

fn variable((number, line): (usize, &str)) -> Result<(String, String), (usize, &'static str)> {
    let line = line.strip_prefix("export ").map_or(line, str::trim_start);
    let (name, value) = line.split_once('=').ok_or((number, "expected NAME=VALUE"))?;
    let is_name = |name: &str| !name.is_empty() && !name.contains(char::is_whitespace);
    if !is_name(name) {
        return Err((number, "the variable name is empty or contains whitespace"));
    }
    if value.contains('\0') {
        return Err((number, "the value contains a NUL byte"));
    }
    let quoted = |quote| value.strip_prefix(quote).and_then(|rest: &str| rest.strip_suffix(quote));
    let value = quoted('"').or_else(|| quoted('\'')).unwrap_or(value);
    Ok((name.to_owned(), value.to_owned()))
}

/// Texts as the kernel takes them.
pub(super) fn c_strings<T: AsRef<[u8]>>(texts: &[T]) -> Result<Vec<CString>, Failed> {
    let c_string = |text: &T| CString::new(text.as_ref());
    let refused =
        |_| refused("execute the command".to_owned(), "an argument or environment variable contains a NUL byte");
    texts.iter().map(c_string).collect::<Result<_, _>>().map_err(refused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_env_file_is_read_as_its_author_expects() {
        let text = "# a comment\n\nA=1\n export B = x\n";
        assert_eq!(parse(text), Err((4, "the variable name is empty or contains whitespace")));
        let text = "A=1\nexport B=\"two words\"\n; also a comment\nC='$HOME'\nD=\nE=a=b\r\nF=\"\n";
        let expected = [("A", "1"), ("B", "two words"), ("C", "$HOME"), ("D", ""), ("E", "a=b"), ("F", "\"")];
        let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(parse(text), Ok(expected.to_vec()));
        assert_eq!(parse("A=1\nodd"), Err((2, "expected NAME=VALUE")));
    }
}
