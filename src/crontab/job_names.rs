//! Derives unique job names from commands.

use std::collections::{BTreeMap, BTreeSet};

use super::program;

#[derive(Debug, Default)]
pub(super) struct JobNames {
    taken: BTreeSet<String>,
    /// The next numeric suffix to try for each base name.
    next: BTreeMap<String, u32>,
}

const MAX_CHARS: usize = 60;

/// File extensions that are removed because they say nothing about the job's purpose.
const EXTENSIONS: [&str; 11] = [".sh", ".bash", ".py", ".pl", ".rb", ".php", ".js", ".jar", ".exe", ".bin", ".cron"];

impl JobNames {
    /// Names a job after the program that `line` runs, with a numeric suffix if the name is taken. Names depend only on
    /// earlier calls, so appending entries to a crontab does not rename existing jobs.
    pub(super) fn assign(&mut self, line: &str) -> String {
        let program = program::find(line).unwrap_or_default();
        let base = Some(sanitize(&program)).filter(|name| !name.is_empty()).unwrap_or_else(|| "job".to_owned());
        let next = self.next.entry(base.clone()).or_insert(1);
        loop {
            let name = if *next == 1 { base.clone() } else { format!("{base}-{next}") };
            *next += 1;
            if self.taken.insert(name.clone()) {
                return name;
            }
        }
    }
}

/// Reduces a file name to lowercase letters, digits, `-` and `_`, so that it is a bare TOML key.
fn sanitize(path: &str) -> String {
    let name = program::base_name(path).to_ascii_lowercase();
    let stem = EXTENSIONS.iter().find_map(|extension| name.strip_suffix(extension)).unwrap_or(&name);
    let mut sanitized = String::new();
    for c in stem.chars().take(MAX_CHARS) {
        if c.is_ascii_alphanumeric() || c == '_' {
            sanitized.push(c);
        } else if !sanitized.ends_with('-') {
            sanitized.push('-');
        }
    }
    sanitized.trim_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_sanitized_and_unique() {
        let mut names = JobNames::default();
        for (line, name) in [
            ("/usr/local/bin/Backup.sh --full", "backup"),
            ("/usr/local/bin/backup --incremental", "backup-2"),
            ("backup", "backup-3"),
            ("/opt/backup-2", "backup-2-2"),
            ("\"$SCRIPT\" x", "script"),
            ("/srv/\u{fc}bung.py", "bung"),
            ("python3 -m http.server", "http-server"),
            ("/opt/***", "job"),
            ("# nothing", "job-2"),
        ] {
            assert_eq!(names.assign(line), name, "{line}");
        }
    }

    #[test]
    fn long_names_are_truncated() {
        assert_eq!(JobNames::default().assign(&"x".repeat(5_000)).len(), MAX_CHARS);
    }
}
