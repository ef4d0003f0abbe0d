//! Warns about values that are valid but taken literally, such as `"${HOSTNAME}"` or `"web-1,web-2"`.
//!
//! These checks read the table as written, so a mistake in `[defaults]` is reported once and at its own position.

use std::path::Path;

use super::programs::names_code;
use crate::config::document::{Expansion, Located, Section, find_expansion, is_job_variable};
use crate::config::overrides::{HOST_VARIABLE, URL_VARIABLE, is_overriding};
use crate::config::problem::Problem;
use crate::job::Job;

const WRITE_IT_OUT: &str = "Write the value in full.";

/// The keys whose syntax allows `$`, with the remedy for each. Other keys reject it.
const SETTINGS: [(&[&str], &str); 9] = [
    (
        &["database", "url"],
        "Put the whole URL in CRONLATCH_DATABASE_URL, or the password in `password_file`. Write a literal `$` in a \
         password as %24.",
    ),
    (&["database", "direct_url"], "Write the URL in full, and put the password in `password_file`."),
    (&["database", "password_file"], WRITE_IT_OUT),
    (&["daemon", "host"], "Remove the key to use the system's host name, or set CRONLATCH_HOST_NAME."),
    (&["daemon", "state_dir"], WRITE_IT_OUT),
    (&["daemon", "ping_url"], WRITE_IT_OUT),
    (&["http", "listen"], WRITE_IT_OUT),
    (&["http", "token_file"], WRITE_IT_OUT),
    (&["http", "writers"], WRITE_IT_OUT),
];

const JOB_KEYS: [(&[&str], &str); 9] = [
    (&["user"], "Write the name, or use \"@daemon\" for the daemon's user."),
    (&["group"], WRITE_IT_OUT),
    (&["directory"], WRITE_IT_OUT),
    (&["env_file"], WRITE_IT_OUT),
    (&["stdin", "file"], WRITE_IT_OUT),
    (&["output"], "Use the placeholders {job}, {host}, {run}, {date} and {time}, without `$`."),
    (&["ping_url"], WRITE_IT_OUT),
    (&["lock"], "Write the name in full. With `run_on = \"every\"`, each host has its own lock."),
    (&["hosts"], "List the host names, or use `run_on = \"every\"` to run the job on each host."),
];

/// Checks the settings and `[defaults]` in the top-level table of the main file.
pub fn check_main_values(top: &Section<'_>) -> Vec<Problem> {
    let mut warnings = unexpanded(top, &[], &SETTINGS);
    for (key, variable) in [("database.url", URL_VARIABLE), ("daemon.host", HOST_VARIABLE)] {
        warnings.retain(|warning| warning.key.as_deref() != Some(key) || !is_overriding(variable));
    }
    warnings.extend(check_job_keys(top, &["defaults"]));
    warnings
}

/// Checks the table of one job.
pub fn check_job_values(job: &Section<'_>) -> Vec<Problem> {
    check_job_keys(job, &[])
}

fn check_job_keys(section: &Section<'_>, table: &[&'static str]) -> Vec<Problem> {
    let mut warnings = unexpanded(section, table, &JOB_KEYS);
    warnings.extend(section.strings(table, &["env"]).iter().filter_map(unexpanded_env));
    for key in ["hosts", "prefer_hosts"] {
        warnings.extend(section.strings(table, &[key]).iter().filter_map(host_list));
    }
    warnings
}

fn unexpanded(section: &Section<'_>, table: &[&'static str], keys: &[(&[&'static str], &str)]) -> Vec<Problem> {
    let mut warnings = Vec::new();
    for (path, remedy) in keys {
        for Located { value, location } in section.strings(table, path) {
            let exists = || value.starts_with('/') && Path::new(value).exists();
            if find_expansion(value).is_some() && !exists() {
                let is_secret = path.iter().any(|key| key.ends_with("url"));
                let location = if is_secret { location.secret() } else { location };
                let message = "Variables are not expanded in configuration files, so the value is used as written.";
                warnings.push(location.problem(message, *remedy));
            }
        }
    }
    warnings
}

/// Returns whether a shell would replace the start of `text` with a home directory.
pub fn is_home_path(text: &str) -> bool {
    let user = text.strip_prefix('~').and_then(|rest| rest.split_once('/')).map(|(user, _)| user);
    text == "~" || user.is_some_and(|user| user.chars().all(|c| c.is_ascii_lowercase() || matches!(c, '-' | '_')))
}

/// The value may be a password, so the message shows nothing of it but the name of a variable.
fn unexpanded_env(Located { value, location }: &Located<&str>) -> Option<Problem> {
    let (_, own_name) = location.path().rsplit_once(".env.")?;
    // The program that reads the variable expands these itself.
    let is_for_linker = own_name.starts_with("LD_") && value.contains("ORIGIN");
    if names_code(own_name) || is_for_linker || matches!(own_name, "BASH_ENV" | "ENV" | "PS1" | "PS4") {
        return None;
    }
    let warn = |what: &str, remedy: &str| {
        let message = format!("Values in `env` are not expanded, so the job receives {what} as written.");
        Some(location.clone().secret().problem(message, remedy))
    };
    let name = match find_expansion(value) {
        None if *value != "~" && value.split(':').any(is_home_path) => return warn("`~`", "Write the full path."),
        None => return None,
        Some(Expansion::Command) => return warn("the command substitution", "Set the variable in `shell` instead."),
        Some(Expansion::PossibleVariable(name)) if name != own_name => {
            let remedy =
                "If it refers to a variable of the daemon, list that in `pass_env`, and set this one in `shell`.";
            return warn("the `$` and the name after it", remedy);
        }
        Some(Expansion::Variable(name) | Expansion::PossibleVariable(name)) => name,
    };
    let is_copy = name == own_name && value.trim_start_matches(['$', '{']).trim_end_matches('}') == name;
    let remedy = match name {
        "PATH" => format!("List all directories. The default is {}.", Job::DEFAULT_PATH),
        _ if is_copy && is_job_variable(name) => "Remove the entry, because cronlatch sets this variable.".to_owned(),
        _ if is_copy => format!("To pass on the daemon's value, replace this entry with `pass_env = [\"{name}\"]`."),
        _ if is_job_variable(name) => "Write the value in full, or set the variable in `shell`.".to_owned(),
        _ => format!(
            "Write the value in full, or set the variable in `shell`. If `{name}` is a variable of the daemon, that also \
             needs `pass_env = [\"{name}\"]`."
        ),
    };
    warn(&format!("`${name}`"), &remedy)
}

/// Host names may contain these characters, but in practice none do.
fn host_list(Located { value, location }: &Located<&str>) -> Option<Problem> {
    // These are errors.
    if value.contains(|c: char| c.is_whitespace() || "[]{}/@".contains(c)) || value.len() > 512 {
        return None;
    }
    if value.starts_with(['!', '^']) || value.ends_with('$') || value.contains(['\\', '(']) {
        let message = "Host patterns are not regular expressions and cannot be negated, so this one matches no host.";
        return Some(location.problem(message, "List the hosts, with `*` and `?` as wildcards, or use `labels`."));
    }
    let separators = [',', ';', '|'];
    value.contains(separators).then(|| {
        let hosts: Vec<&str> = value.split(separators).filter(|host| !host.is_empty()).collect();
        let message = "A string is one pattern, not a list, so this one matches no host.";
        location.problem(message, format!("Make each host a separate item of a list: {hosts:?}."))
    })
}
