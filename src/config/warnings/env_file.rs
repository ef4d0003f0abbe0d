//! Validates the `env_file` of each job.

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::clock::counted;
use crate::config::problem::Problem;
use crate::config::raw_job::RawJob;
use crate::env_file::exec_limits::Excess;
use crate::env_file::{EnvFile, Finding, MAX_BYTES};
use crate::text::{describe_size, open_regular};

/// Reads each environment file once, however many jobs use it.
#[derive(Default)]
pub struct EnvFileChecker {
    reports: HashMap<PathBuf, Vec<Report>>,
    /// The variables of the files that could be read.
    names: HashMap<PathBuf, BTreeSet<String>>,
}

struct Report {
    prevents_start: bool,
    message: String,
    remedy: &'static str,
}

impl EnvFileChecker {
    /// Returns the errors and the warnings for the `env_file` in `keys`. A disabled job gets only warnings.
    pub fn check(&mut self, keys: &RawJob) -> (Vec<Problem>, Vec<Problem>) {
        let (mut errors, mut warnings) = (Vec::new(), Vec::new());
        if let Some(file) = keys.process.env_file.located() {
            for report in
                self.reports.entry(file.value.clone()).or_insert_with(|| inspect(&file.value, &mut self.names)).iter()
            {
                let is_error = report.prevents_start && keys.enabled.value_or(true);
                let problems = if is_error { &mut errors } else { &mut warnings };
                problems.push(file.location.problem(report.message.as_str(), report.remedy));
            }
        }
        (errors, warnings)
    }

    /// Returns the names of the variables in the `env_file` in `keys`, if [`Self::check`] has read it.
    pub fn names(&self, keys: &RawJob) -> Option<&BTreeSet<String>> {
        self.names.get(&keys.process.env_file.located()?.value)
    }
}

fn inspect(path: &Path, names: &mut HashMap<PathBuf, BTreeSet<String>>) -> Vec<Report> {
    // Even a non-blocking open of a pipe would wake its writer, whose data is meant for the job.
    if !fs::metadata(path).is_ok_and(|metadata| metadata.is_file()) {
        return Vec::new();
    }
    match open_regular(path).and_then(|(file, _)| EnvFile::read(file)) {
        Ok(file) => {
            names.insert(path.to_owned(), file.assignments.iter().map(|one| one.name.clone()).collect());
            reports(path, &file)
        }
        Err(error) if error.kind() == io::ErrorKind::FileTooLarge => {
            let message = format!("The file is larger than {}.", describe_size(MAX_BYTES));
            vec![Report { prevents_start: true, message, remedy: Excess::REMEDY }]
        }
        // The job's user may be able to read a file that this user cannot.
        Err(_) => Vec::new(),
    }
}

fn reports(path: &Path, file: &EnvFile) -> Vec<Report> {
    // The problem shows the path as well, but truncates it.
    let report = |finding: &Finding| Report {
        prevents_start: !file.errors.is_empty(),
        message: format!("In {path:?}, line {}: {}", finding.line, finding.message()),
        remedy: finding.remedy(),
    };
    if !file.errors.is_empty() {
        return file.errors.iter().map(report).collect();
    }
    let omitted = (file.omitted_warnings > 0).then(|| Report {
        prevents_start: false,
        message: format!("The file has {}.", counted(file.omitted_warnings, "more warning")),
        remedy: "Fix the others to see them.",
    });
    let excess = file.exec_excess().map(|(excess, message)| Report {
        prevents_start: excess.is_certain(),
        message,
        remedy: Excess::REMEDY,
    });
    file.warnings.iter().map(report).chain(omitted).chain(excess).collect()
}
