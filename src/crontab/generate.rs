//! Generates the TOML for each entry.

use std::collections::HashSet;
use std::path::Path;

use super::flock::{KeptFiles, Unwrapped};
use super::job_names::JobNames;
use super::note::{Note, NoteKind};
use super::parser::Entry;
use super::source::Source;
use super::times::{TimeSpec, When};
use super::toml_text::{array, comment, inline_table, key, string};
use super::variable::{DEFAULT_SHELL, Variables};
use super::{background, document, failure_notes, lints};
use crate::job::Tz;
use crate::job::schedule::Schedule;
use crate::shell::hidden_failure::can_print;

/// The value that cron uses unless the crontab sets `PATH`.
const DEFAULT_PATH: &str = "/usr/bin:/bin";

/// The most entries that the loader accepts in `env`.
const MAX_VARIABLES: usize = 100_000;

/// The most TOML values that a job has besides its variables.
const MAX_FIXED_VALUES: usize = 16;

#[derive(Debug)]
pub(super) struct GeneratedJob {
    pub name: String,
    pub toml: String,
    /// An upper bound for the number of TOML values.
    pub values: usize,
    pub zone: Tz,
    pub spec: TimeSpec,
}

/// What the entries converted so far have used.
#[derive(Debug, Default)]
pub(super) struct Seen {
    names: JobNames,
    valid_schedules: HashSet<(String, Tz)>,
    lock_files: KeptFiles,
}

impl Seen {
    pub(super) fn new(sources: &[Source]) -> Self {
        Self { lock_files: KeptFiles::of(sources), ..Self::default() }
    }
}

/// What a job needs in order to behave as its command did in cron.
struct Additions {
    lock: Option<Unwrapped>,
    has_background_work: bool,
    /// Whether the output can show a failure that the exit code hides.
    prints_failures: bool,
}

impl Additions {
    /// Also adds a note about each to the entry.
    fn find(entry: &mut Entry, variables: &Variables, lock_files: &KeptFiles) -> Self {
        let (lock, lock_notes) = lock_files.convert(entry, variables.shell());
        let background = background::check(entry.line, &entry.script);
        let (hidden_failure, is_printed) = failure_notes::check(entry.line, &entry.script).unzip();
        let additions =
            Self { lock, has_background_work: background.is_some(), prints_failures: is_printed == Some(true) };
        entry.notes.extend(lock_notes.into_iter().chain(background).chain(hidden_failure));
        additions
    }
}

/// Converts an entry of `file` to a job, or returns a note that explains why it is skipped. May add to the entry's notes.
pub(super) fn job(
    file: &str,
    entry: &mut Entry,
    variables: &Variables,
    default_zone: Tz,
    seen: &mut Seen,
) -> Result<GeneratedJob, Note> {
    let additions = Additions::find(entry, variables, &seen.lock_files);
    let zone = entry.zone.unwrap_or(default_zone);
    let skipped = |problem: &str, remedy: &str| Note::new(entry.line, NoteKind::Skipped, problem, remedy);
    let When::Times(spec) = &entry.when else {
        let problem = "`@reboot` is not supported because hosts do not share a boot time.";
        return Err(skipped(problem, "Start the command from a systemd unit, or keep this line in cron."));
    };
    if entry.parts.command.trim().is_empty() {
        let problem = "The command starts with an unescaped `%`, which ends it, so cron ran nothing.";
        return Err(skipped(problem, "Use `\\%` for a literal percent sign."));
    }
    let schedule = (spec.normalized.clone(), zone);
    if !seen.valid_schedules.contains(&schedule) {
        Schedule::parse(&spec.normalized, zone).map_err(|error| skipped(&error.to_string(), ""))?;
        seen.valid_schedules.insert(schedule);
    }
    let name = seen.names.assign(entry.label.as_deref(), &entry.script);
    let origin = comment(&format!("{file}:{}: {}", entry.line, lints::truncate(&entry.original)));
    let env = environment(entry, variables, spec);
    let toml = [origin, job_table(&name, entry, &additions, variables, &env, spec, zone)].concat();
    let values = MAX_FIXED_VALUES + env.len();
    if env.len() > MAX_VARIABLES || !document::fits_in_file(toml.len(), values) {
        let problem = "The job is too large for a configuration file.";
        return Err(skipped(problem, "Shorten the comments above it, or move its variables to an `env_file`."));
    }
    Ok(GeneratedJob { name, toml, values, zone, spec: TimeSpec::clone(spec) })
}

fn job_table(
    name: &str,
    entry: &Entry,
    additions: &Additions,
    variables: &Variables,
    env: &[(&str, &str)],
    spec: &TimeSpec,
    zone: Tz,
) -> String {
    let lock = additions.lock.as_ref();
    let variable = |name| variables.get(name);
    let optional = |key, value: Option<&str>| value.map_or_default(|v| format!("{key} = {}\n", string(v)));
    let mut toml = format!("[jobs.{}]\n", key(name));
    toml += &optional("description", entry.description.as_deref());
    toml += &format!("schedule = {}\ntimezone = {}\n", string(&spec.normalized), string(zone.name()));
    toml += &command_setting(variable("SHELL"), lock.map_or(&entry.parts.command, |lock| &lock.command));
    toml.extend(lock.map(Unwrapped::settings));
    if additions.has_background_work {
        toml += &format!("{}\n", background::SETTING);
    }
    if let Some(intended) = &entry.intended_command {
        let setting = command_setting(variable("SHELL"), intended);
        toml += &comment(&format!("If the percent signs are part of the command, use: {}", setting.trim_end()));
    }
    toml += &optional("stdin", entry.parts.input.as_deref());
    toml += &optional("user", entry.user.as_deref());
    if !env.is_empty() {
        toml += &format!("env = {}\n", inline_table(env));
    }
    toml += &optional("directory", variable("HOME").filter(|home| Path::new(home).is_absolute()));
    toml + &alert_suggestions(name, entry, variable("MAILTO"), additions.prints_failures)
}

/// Returns comments with the keys that replace cron's mail. They are not set, because hosts may have no mail program.
fn alert_suggestions(name: &str, entry: &Entry, mail_to: Option<&str>, prints_failures: bool) -> String {
    let mut toml = String::new();
    let address = mail_to.filter(|address| !address.is_empty());
    if let Some(address) = address {
        let mail = array(&["mail", "-s", &format!("{name} failed"), address]);
        let mailed = if entry.mails_only_failures { "the output of failed runs" } else { "all output" };
        toml += &comment(&format!("Cron mailed {mailed}. To mail failures, add: on_failure = {mail}"));
    }
    if prints_failures {
        toml += &comment("The exit code hides failures. To be alerted of any output, add: alert_on_output = true");
    } else if address.is_some() && !entry.mails_only_failures && can_print(&entry.script) {
        toml += &comment("To mail the output of successful runs too, add: alert_on_output = true");
    }
    toml
}

/// Returns the `shell` or `command` setting that is equivalent to cron's `$SHELL -c COMMAND`.
fn command_setting(shell: Option<&str>, command: &str) -> String {
    match shell {
        None | Some("" | DEFAULT_SHELL) if is_same_in_bash(command) => format!("shell = {}\n", string(command)),
        None | Some("") => format!("command = {}\n", array(&[DEFAULT_SHELL, "-c", command])),
        Some(shell) => format!("command = {}\n", array(&[shell, "-c", command])),
    }
}

/// Whether the `shell` key certainly executes the same as `/bin/sh`, and with the same result. It does for programs with
/// literal arguments and redirections, joined by `&&`.
fn is_same_in_bash(command: &str) -> bool {
    /// The builtins and reserved words of bash that are programs, missing or different in dash.
    const BUILTINS: &str = ". alias bind builtin caller command compgen complete compopt coproc declare dirs disown \
                            echo enable eval exec export function help history kill let logout mapfile popd printf \
                            pushd read readarray select set shopt source suspend time trap type typeset ulimit";
    command.split("&&").all(|part| {
        let part = part.replace(">&1", ">").replace(">&2", ">");
        let is_literal = part.chars().all(|c| c.is_alphanumeric() || " \t_-./:=,+@%'\"<>".contains(c));
        // Only bash reads `10>` as a descriptor.
        let has_high_descriptor =
            part.as_bytes().windows(3).any(|it| matches!(it, [b'0'..=b'9', b'0'..=b'9', b'<' | b'>']));
        let is_program =
            |word: &str| !word.contains(['=', '<', '>', '"', '\'']) && !BUILTINS.split(' ').any(|it| it == word);
        is_literal
            && !has_high_descriptor
            && !part.contains("<<")
            && part.split_whitespace().next().is_some_and(is_program)
    })
}

fn environment<'a>(entry: &Entry, variables: &'a Variables, spec: &TimeSpec) -> Vec<(&'a str, &'a str)> {
    let exported = variables.iter().filter(|variable| lints::is_exported(variable, &entry.parts.command));
    let mut env: Vec<_> = exported.map(|variable| (variable.name.as_str(), variable.value.as_str())).collect();
    // Supercronic passes on its own `PATH`, which is closer to the default of cronlatch than to that of cron.
    if variables.get("PATH").is_none() && !spec.is_supercronic {
        env.insert(0, ("PATH", DEFAULT_PATH));
    }
    env
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uses_shell_only_where_bash_does_the_same() {
        for shell in [None, Some(""), Some("/bin/sh")] {
            assert_eq!(command_setting(shell, "cd /a && b 'c' >>d 2>&1"), "shell = \"cd /a && b 'c' >>d 2>&1\"\n");
            assert_eq!(command_setting(shell, "a | b"), "command = [\"/bin/sh\", \"-c\", \"a | b\"]\n");
        }
        let doubtful =
            ["a; b", "a &> b", "a &", "a {1,2}", "a $RANDOM", "echo -e a", "a && source b", "time a", "a 10>b"];
        for line in doubtful.into_iter().chain(["a <<<b", "A+=1 a", "a *", "a $'b'", "[ a == b ] && c"]) {
            assert!(!is_same_in_bash(line), "{line}");
        }
        let bash = command_setting(Some("/bin/bash"), "shopt -s nullglob");
        assert_eq!(bash, "command = [\"/bin/bash\", \"-c\", \"shopt -s nullglob\"]\n");
    }
}
