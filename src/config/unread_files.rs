//! Finds the entries of `jobs.d` that look like job files but are not read.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use super::locate::is_job_file;
use super::problem::{Problem, Scope};
use crate::job::Tz;
use crate::job::schedule::Schedule;
use crate::text::{Text, open_regular};

/// How much of a file is searched for a job header.
const SAMPLE_BYTES: u64 = 16 * 1024;
/// How many entries below a subdirectory are searched for a job file.
const MAX_SEARCHED: usize = 200;

/// Words that mark a file or directory as deliberately unused, or as a leftover of an editor or a package manager.
const UNUSED: [&str; 33] = [
    "archive",
    "archived",
    "available",
    "bak",
    "bkp",
    "disable",
    "disabled",
    "dist",
    "example",
    "examples",
    "ignore",
    "in",
    "inactive",
    "j2",
    "md",
    "new",
    "off",
    "old",
    "orig",
    "rej",
    "rpmnew",
    "rpmorig",
    "rpmsave",
    "sample",
    "save",
    "skip",
    "swp",
    "template",
    "templates",
    "tmp",
    "tmpl",
    "tpl",
    "unused",
];

/// Extensions that other schedulers' job files have.
const OTHER_FORMATS: [&str; 10] = ["", "cfg", "conf", "config", "cron", "crontab", "ini", "job", "yaml", "yml"];

/// An entry that is not read, although nothing marks it as unused.
pub struct Unread {
    pub problem: Problem,
    /// Whether jobs would silently never run, which makes the configuration invalid.
    pub has_jobs: bool,
}

/// Returns the entries that are not hidden. That excludes `..data`, which Kubernetes creates.
fn entries(dir: &Path, limit: usize) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().map_while(Result::ok).take(limit);
    entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b".")).map(|entry| entry.path()).collect()
}

/// Examines an entry of `jobs.d` that is neither hidden nor a job file.
pub fn examine(path: &Path) -> Option<Unread> {
    const NOT_READ: &str = "This file is not read, because its name does not end in `.toml`.";
    let unread = |message: &str, remedy: &str, has_jobs| {
        let problem = Problem::for_file(Scope::JobFile(path.to_owned()), path.to_owned(), message, remedy);
        Some(Unread { problem, has_jobs })
    };
    let name = path.file_name()?.to_string_lossy();
    let lowercase = name.trim_end().to_ascii_lowercase();
    let extension = lowercase.rsplit_once('.').map_or("", |(_, extension)| extension);
    let is_leftover = name.ends_with(['~', '#']) || extension.starts_with("dpkg-") || extension.starts_with("ucf-");
    if is_leftover || UNUSED.contains(&extension) || lowercase.starts_with("readme") || lowercase.contains(".disabled")
    {
        return None;
    }
    if path.is_dir() {
        let is_unused = UNUSED.contains(&lowercase.as_str()) || lowercase.contains("disabled");
        let files = if is_unused { Vec::new() } else { job_files_below(path) };
        let message = "This directory has `.toml` files, but subdirectories of jobs.d are not read.";
        let remedy = "Move its job files to jobs.d, or add `.disabled` to its name.";
        return unread(message, remedy, files.iter().any(|file| has_job_table(file))).filter(|_| !files.is_empty());
    }
    let rename = |stem: &str| {
        unread(NOT_READ, &format!("Rename it to `{stem}.toml`, or add `.disabled` to its name."), has_job_table(path))
    };
    if let Some(stem) = lowercase.trim_end_matches(".txt").strip_suffix(".toml") {
        return rename(&name[..stem.len()]);
    }
    // Any other suffix was added on purpose, as in `backup.toml.2027-01-31`.
    if lowercase.contains(".toml") {
        return None;
    }
    let sample = read_sample(path)?;
    if sample.starts_with("#!") {
        return None;
    }
    if significant_lines(&sample).any(starts_job_table) {
        return rename(name.rsplit_once('.').map_or(&name, |(stem, _)| stem));
    }
    let is_project_file = name.starts_with(char::is_uppercase) || lowercase.starts_with("kustomization");
    if !OTHER_FORMATS.contains(&extension) || is_project_file || significant_lines(&sample).next().is_none() {
        return None;
    }
    let remedy = "Define its jobs as [jobs.NAME] tables in a `.toml` file, or add `.disabled` to its name. `cronlatch \
                  import` converts a crontab.";
    unread(NOT_READ, remedy, significant_lines(&sample).any(has_foreign_job))
}

fn significant_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim_start).filter(|line| !line.is_empty() && !line.starts_with('#'))
}

fn starts_job_table(line: &str) -> bool {
    let key = line.trim_start_matches(['[', ' ']).strip_prefix("jobs").map(str::trim_start);
    key.is_some_and(|rest| rest.starts_with(['.', ']', '=']))
}

fn has_job_table(file: &Path) -> bool {
    read_sample(file).is_some_and(|sample| significant_lines(&sample).any(starts_job_table))
}

/// Recognizes a line of a crontab, and the key that gives a job its times in most other formats.
fn has_foreign_job(line: &str) -> bool {
    let times = line.split_whitespace().take(if line.starts_with('@') { 1 } else { 5 });
    let key = line.split([':', '=']).next().unwrap_or_default().trim_matches(['-', ' ']);
    key == "schedule" || Schedule::parse(&Vec::from_iter(times).join(" "), Tz::UTC).is_ok()
}

fn read_sample(path: &Path) -> Option<String> {
    let (file, _) = open_regular(path).ok()?;
    Some(Text::read(file.take(SAMPLE_BYTES), SAMPLE_BYTES).ok()?.into_string())
}

/// The limit also ends the search in a cycle of symbolic links.
fn job_files_below(dir: &Path) -> Vec<PathBuf> {
    let mut found = entries(dir, MAX_SEARCHED);
    let mut index = 0;
    while let Some(path) = found.get(index) {
        found.extend(entries(path, MAX_SEARCHED - found.len()));
        index += 1;
    }
    found.retain(|path| path.file_name().is_some_and(is_job_file));
    found
}
