//! Explains job headers that are written in the wrong form, and shows the right one.

use toml::de::{DeTable, DeValue};

use super::JOB;
use super::Location;
use crate::config::problem::{MAX_PROBLEMS, Problem};
use crate::job::JobName;

/// Returns advice to write the header of the job `name`, or the reason why no header can have that name.
pub fn header_remedy(advice: &str, name: &str, subtable: &str) -> String {
    if let Err(error) = JobName::new(name) {
        return format!("{error} Choose another name, and put it in quotes: [jobs.\"NAME\"].");
    }
    if is_bare_key(name) {
        return format!("{advice} [jobs.{name}{subtable}].");
    }
    format!("{advice} [jobs.\"{}\"{subtable}].", name.replace('\\', "\\\\").replace('"', "\\\""))
}

pub fn is_bare_key(key: &str) -> bool {
    !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'))
}

/// If `line` is a job header whose name needs quotes, returns the remedy.
pub fn unquoted_name(line: &str) -> Option<String> {
    let (path, _) = line.trim_start().strip_prefix("[jobs.")?.split_once(']')?;
    let path = path.trim();
    let subtable = [".env", ".expect_duration", ".limits", ".output_keep", ".parameters", ".stdin"]
        .into_iter()
        .find(|key| path.ends_with(key));
    let subtable = subtable.unwrap_or_default();
    let name = path.strip_suffix(subtable)?;
    let needs_quotes = !name.contains('"') && !name.starts_with('\'') && !name.split('.').all(is_bare_key);
    needs_quotes.then(|| header_remedy("Put the name in quotes:", name, subtable))
}

/// Reports `[[jobs]]`, or job keys directly below `[jobs]`. `location` is that of `jobs`.
pub fn unnamed_jobs(jobs: &DeValue<'_>, location: &Location) -> Vec<Problem> {
    let remedy = |table: &DeTable<'_>| match table.get("name").map(|name| name.get_ref()) {
        Some(DeValue::String(name)) => header_remedy("Remove `name`, and use the header", name, ""),
        _ => "Give each job a header with its name: [jobs.NAME].".to_owned(),
    };
    match jobs {
        DeValue::Array(list) => {
            let problems = list.iter().enumerate().filter_map(|(index, job)| {
                let DeValue::Table(table) = job.get_ref() else { return None };
                let location = location.element(index, job.span()).secret();
                Some(location.problem("Jobs are named tables, not a list.", remedy(table)))
            });
            problems.take(MAX_PROBLEMS).collect()
        }
        DeValue::Table(table) if is_job(table) => {
            vec![location.clone().secret().problem("The header has no job name.", remedy(table))]
        }
        _ => Vec::new(),
    }
}

/// Removes and reports the jobs that a header such as `[jobs.db.backup]` has put inside the job `name`.
pub fn take_dotted_jobs(name: &str, job: &mut DeTable<'_>, location: &Location) -> Vec<Problem> {
    let (mut problems, mut taken) = (Vec::new(), Vec::new());
    for (key, value) in job.iter() {
        let DeValue::Table(table) = value.get_ref() else { continue };
        // The user chooses the keys of `env` and `parameters`. Any other key of a job just has the wrong type.
        let has_own_keys = matches!(key.get_ref().as_ref(), "env" | "parameters");
        if has_own_keys || is_job(job) && JOB.known.contains(&key.get_ref().as_ref()) {
            continue;
        }
        let before = problems.len();
        let location = location.key(key.get_ref(), key.span().start, value.span()).secret();
        find_jobs(&join(name, key.get_ref()), table, &location, &mut problems);
        if problems.len() > before {
            taken.push(key.get_ref().to_string());
        }
    }
    for key in taken {
        job.remove(key.as_str());
    }
    problems
}

fn find_jobs(name: &str, table: &DeTable<'_>, location: &Location, problems: &mut Vec<Problem>) {
    if problems.len() >= MAX_PROBLEMS {
        return;
    }
    if is_job(table) {
        let message = "An unquoted dot starts a nested table, so it cannot be part of a job name.";
        problems.push(location.problem(message, header_remedy("Put the name in quotes:", name, "")));
        return;
    }
    for (key, value) in table {
        if let DeValue::Table(inner) = value.get_ref() {
            let location = location.key(key.get_ref(), key.span().start, value.span());
            find_jobs(&join(name, key.get_ref()), inner, &location, problems);
        }
    }
}

/// A name that is already too long is not extended, so that a huge one is not copied for each table in it.
fn join(name: &str, key: &str) -> String {
    format!("{}.{key}", &name[..name.floor_char_boundary(8 * JobName::MAX_CHARS)])
}

/// Returns whether a table says what to run or when. A table as the value would be a job with such a name.
fn is_job(table: &DeTable<'_>) -> bool {
    const KEYS: [&str; 6] = ["command", "shell", "schedule", "every", "at", "after"];
    KEYS.iter().filter_map(|key| table.get(*key)).any(|value| !matches!(value.get_ref(), DeValue::Table(_)))
}
