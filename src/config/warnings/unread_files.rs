//! Warns about entries of `jobs.d` that look like job files but are not read.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use crate::config::locate::{MAX_DIR_ENTRIES, is_job_file};
use crate::config::problem::{Problem, Scope};
use crate::text::{Text, open_regular};

/// How much of a file is searched for a job header.
const SAMPLE_BYTES: u64 = 16 * 1024;
/// How many entries below a subdirectory are searched for a job file.
const MAX_SEARCHED: usize = 200;

/// Words that mark a file or directory as deliberately unused, or as a leftover of an editor or a package manager.
const UNUSED: [&str; 30] = [
    "archive",
    "available",
    "bak",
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
    "unused",
];

/// Extensions that other schedulers' job files have.
const OTHER_FORMATS: [&str; 10] = ["", "cfg", "conf", "config", "cron", "crontab", "ini", "job", "yaml", "yml"];

pub fn unread_files(dir: &Path) -> impl Iterator<Item = Problem> {
    let mut paths = entries(dir, MAX_DIR_ENTRIES);
    paths.retain(|path| path.file_name().is_some_and(|name| !is_job_file(name)));
    paths.sort();
    paths.into_iter().filter_map(|path| {
        let (message, remedy) = check_entry(&path)?;
        Some(Problem::for_file(Scope::JobFile(path.clone()), path, message, remedy))
    })
}

/// Returns the entries that are not hidden. That excludes `..data`, which Kubernetes creates.
fn entries(dir: &Path, limit: usize) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().map_while(Result::ok).take(limit);
    entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b".")).map(|entry| entry.path()).collect()
}

fn check_entry(path: &Path) -> Option<(&'static str, String)> {
    const NOT_READ: &str = "This file is not read, because its name does not end in `.toml`.";
    let name = path.file_name()?.to_string_lossy();
    let lowercase = name.trim_end().to_ascii_lowercase();
    let extension = lowercase.rsplit_once('.').map_or("", |(_, extension)| extension);
    let is_leftover = name.ends_with(['~', '#']) || extension.starts_with("dpkg-") || extension.starts_with("ucf-");
    if is_leftover || UNUSED.contains(&extension) || lowercase.starts_with("readme") {
        return None;
    }
    if path.is_dir() {
        let remedy = "Move its job files to jobs.d, or add `.disabled` to its name.";
        return (!UNUSED.contains(&lowercase.as_str()) && has_job_file(path)).then(|| {
            ("This directory has `.toml` files, but subdirectories of jobs.d are not read.", remedy.to_owned())
        });
    }
    let rename = |stem: &str| Some((NOT_READ, format!("Rename it to `{stem}.toml`, or add `.disabled` to its name.")));
    if let Some(stem) = lowercase.trim_end_matches(".txt").strip_suffix(".toml") {
        return rename(&name[..stem.len()]);
    }
    // Any other suffix was added on purpose, as in `backup.toml.2027-01-31`.
    if lowercase.contains(".toml") {
        return None;
    }
    let sample = read_sample(path)?;
    let mut lines = sample.lines().map(str::trim_start).filter(|line| !line.is_empty() && !line.starts_with('#'));
    if sample.starts_with("#!") {
        return None;
    }
    if lines.clone().any(|line| ["[jobs", "[[jobs", "jobs."].iter().any(|start| line.starts_with(start))) {
        return rename(name.rsplit_once('.').map_or(&name, |(stem, _)| stem));
    }
    let is_project_file = name.starts_with(char::is_uppercase) || lowercase.starts_with("kustomization");
    (OTHER_FORMATS.contains(&extension) && !is_project_file && lines.next().is_some()).then(|| {
        let remedy = "Define its jobs as [jobs.NAME] tables in a `.toml` file. `cronlatch import` converts a crontab.";
        (NOT_READ, remedy.to_owned())
    })
}

fn read_sample(path: &Path) -> Option<String> {
    let (file, _) = open_regular(path).ok()?;
    Some(Text::read(file.take(SAMPLE_BYTES), SAMPLE_BYTES).ok()?.into_string())
}

/// The limit also ends the search in a cycle of symbolic links.
fn has_job_file(dir: &Path) -> bool {
    let mut found = entries(dir, MAX_SEARCHED);
    for index in 0..MAX_SEARCHED {
        let Some(path) = found.get(index) else { return false };
        if path.file_name().is_some_and(is_job_file) {
            return true;
        }
        let inside = entries(path, MAX_SEARCHED.saturating_sub(found.len()));
        found.extend(inside);
    }
    false
}
