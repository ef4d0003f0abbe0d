//! Finds what a wrapper, shell or interpreter runs.

use super::lock_tools;
use super::options::{Syntax, is_listed};
use crate::job::Command;

/// Programs that run another command. Each row has their names, the number of operands before the command, and the
/// options that take a value. Those that take a lock are in [`lock_tools`].
const WRAPPERS: [(&str, usize, &str); 14] = [
    ("nohup setsid exec builtin chronic cronic time xvfb-run busybox command", 0, "n s"),
    ("nice", 0, "n"),
    ("ionice", 0, "c n"),
    ("chrt taskset", 1, "T P D"),
    ("timeout", 1, "s k signal kill-after"),
    ("stdbuf", 0, "i o e"),
    ("env", 0, "u C"),
    ("sudo doas runuser", 0, "u g h p C U user group"),
    ("su", 1, "s g G c shell command"),
    ("systemd-cat systemd-inhibit", 0, "t p"),
    ("screen", 0, "S c e h p t T Logfile"),
    ("tmux", 1, "L S f s n c e t x y"),
    ("daemonize", 0, "c e E l o p u"),
    ("npx", 0, "p package"),
];

/// Tools that run the command that follows the given subcommand.
const LAUNCHERS: [(&str, &str); 4] = [("bundle", "exec"), ("poetry", "run"), ("pipenv", "run"), ("uv", "run")];

/// Script interpreters and their options that take a separate argument.
const INTERPRETERS: [(&str, &[&str]); 9] = [
    ("python", &["-W", "-X", "-Q"]),
    ("pypy", &["-W", "-X"]),
    ("perl", &["-I"]),
    ("ruby", &["-I", "-r"]),
    ("php", &["-c", "-d"]),
    ("node", &["-r"]),
    ("nodejs", &["-r"]),
    ("rscript", &[]),
    ("tclsh", &[]),
];

/// The file extensions of programs.
pub(crate) const EXTENSIONS: [&str; 11] =
    [".sh", ".bash", ".py", ".pl", ".rb", ".php", ".js", ".jar", ".exe", ".bin", ".cron"];

/// A program that a command line runs.
#[derive(Debug, Default)]
pub(crate) struct Program {
    pub path: String,
    pub arguments: Vec<String>,
    /// Whether `path` is the name of a Python module.
    pub is_module: bool,
}

/// What a program runs.
pub(crate) enum Inner<'a> {
    /// A command, which may run another in turn.
    Command(&'a [String]),
    /// A shell command line. The shell is `None` if it is the crontab's `SHELL`, and empty if it is unknown.
    Script { line: &'a str, shell: Option<&'a str> },
    /// A program that runs nothing else.
    Program(Program),
}

impl Program {
    pub(crate) fn new(words: &[String]) -> Option<Self> {
        let (path, arguments) = words.split_first()?;
        Some(Self { path: path.clone(), arguments: arguments.to_vec(), is_module: false })
    }

    pub(crate) fn name(&self) -> &str {
        base_name(&self.path)
    }

    pub(crate) fn inner(&self) -> Option<Inner<'_>> {
        let (name, rest) = (self.name(), &self.arguments[..]);
        match name {
            "run-parts" => rest.iter().rfind(|word| !word.starts_with('-')).map(|path| directory_program(path)),
            "java" => Some(Inner::Command(&rest[rest.iter().position(|word| word == "-jar")? + 1..])),
            // It is not in `WRAPPERS` because it is also a common user name.
            "daemon" => Some(Inner::Command(&rest[rest.iter().position(|word| word == "--")? + 1..])),
            "xargs" => unwrap_xargs(rest),
            _ if Command::SHELLS.contains(&name) => unwrap_shell(name, rest),
            _ => unwrap_wrapper(name, rest)
                .or_else(|| lock_tools::inner(self))
                .or_else(|| unwrap_launcher(name, rest))
                .or_else(|| unwrap_interpreter(name, rest)),
        }
    }
}

impl<'a> Inner<'a> {
    /// For a wrapper that also accepts its command as one quoted argument, which it passes to `sh`.
    pub(crate) fn command_or_script(words: &'a [String]) -> Self {
        match words {
            [line] if line.contains(' ') => Self::Script { line, shell: Some("sh") },
            _ => Self::Command(words),
        }
    }
}

/// Returns whether `name` is a wrapper, shell or interpreter, whose arguments name another program.
pub(crate) fn runs_another(name: &str) -> bool {
    wrapper_syntax(name).is_some()
        || lock_tools::is_wrapper(name)
        || LAUNCHERS.iter().any(|(launcher, _)| *launcher == name)
        || Command::SHELLS.contains(&name)
        || interpreter(name).is_some()
        || matches!(name, "java" | "run-parts")
}

pub(crate) fn wrapper_syntax(name: &str) -> Option<Syntax> {
    let (_, operands, with_value) = WRAPPERS.into_iter().find(|(names, ..)| is_listed(names, name))?;
    Some(Syntax { operands, with_value })
}

fn unwrap_wrapper<'a>(name: &str, rest: &'a [String]) -> Option<Inner<'a>> {
    let acts_as_su = name == "runuser" && !rest.iter().any(|word| word == "-u" || word.starts_with("--user"));
    let name = if acts_as_su { "su" } else { name };
    let arguments = wrapper_syntax(name)?.parse(rest);
    Some(match (name, arguments.value("c command")) {
        // The user's login shell is unknown, so bash syntax is reported even if that shell is bash.
        ("su", Some(line)) => Inner::Script { line, shell: arguments.value("s shell").or(Some("")) },
        ("tmux", _) => Inner::command_or_script(arguments.command),
        _ => Inner::Command(arguments.command),
    })
}

/// Looks only into shells and wrappers. `xargs` changes exit codes, so `xargs grep` must not count as `grep`.
fn unwrap_xargs(rest: &[String]) -> Option<Inner<'_>> {
    let with_value = "a d E I L n P s arg-file delimiter max-args max-procs max-chars";
    let command = Syntax { operands: 0, with_value }.parse(rest).command;
    runs_another(base_name(command.first()?)).then_some(Inner::Command(command))
}

fn unwrap_launcher<'a>(name: &str, rest: &'a [String]) -> Option<Inner<'a>> {
    let (subcommand, rest) = rest.split_first()?;
    let syntax = Syntax { operands: 0, with_value: "directory project python with env-file" };
    LAUNCHERS.contains(&(name, subcommand.as_str())).then(|| Inner::Command(syntax.parse(rest).command))
}

/// Looks up the options in [`INTERPRETERS`]. A version suffix, as in `python3.11`, is ignored.
fn interpreter(name: &str) -> Option<&'static [&'static str]> {
    let unversioned = name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    INTERPRETERS.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(unversioned)).map(|(_, options)| options)
}

/// Returns the script or Python module that an interpreter runs. An unknown variable before a script counts as one.
fn unwrap_interpreter<'a>(name: &str, rest: &'a [String]) -> Option<Inner<'a>> {
    if name.starts_with('$') && rest.first().is_some_and(|word| has_program_extension(word)) {
        return Some(Inner::Command(rest));
    }
    let script = script_argument(rest, interpreter(name)?)?;
    let options = &rest[..rest.len() - script.len()];
    if name.starts_with("py") && options.last().is_some_and(|option| option == "-m") {
        return Some(Inner::Program(Program { is_module: true, ..Program::new(script)? }));
    }
    Some(Inner::Command(script))
}

fn unwrap_shell<'a>(name: &'a str, rest: &'a [String]) -> Option<Inner<'a>> {
    let arguments = Syntax { operands: 0, with_value: "o O" }.parse(rest);
    let line = arguments.command.first()?;
    Some(if arguments.has("c") { Inner::Script { line, shell: Some(name) } } else { Inner::Command(arguments.command) })
}

/// Returns the words from the first operand on, or `None` if the code is given inline, as with `perl -e`.
fn script_argument<'a>(mut words: &'a [String], with_value: &[&str]) -> Option<&'a [String]> {
    loop {
        let (word, rest) = words.split_first()?;
        if with_value.contains(&word.as_str()) {
            words = rest.get(1..)?;
        } else if !word.starts_with('-') {
            return Some(words);
        } else if !word.starts_with("--") && word.ends_with(['c', 'e']) {
            return None;
        } else {
            words = rest;
        }
    }
}

/// Turns `/etc/cron.daily` into `cron-daily`, so that its suffix is not mistaken for a file extension.
fn directory_program(directory: &str) -> Inner<'static> {
    Inner::Program(Program { path: base_name(directory.trim_end_matches('/')).replace('.', "-"), ..Program::default() })
}

pub(crate) fn has_program_extension(path: &str) -> bool {
    EXTENSIONS.iter().any(|extension| path.ends_with(extension))
}

pub(crate) fn base_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}
