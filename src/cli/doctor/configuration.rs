use std::path::Path;

use super::super::check::counted;
use super::finding::Finding;
use crate::config::Loaded;

pub(super) fn findings(path: &Path, loaded: &Loaded) -> Vec<Finding> {
    let problems = loaded.problems.iter().map(|problem| Finding::fail("configuration", problem.to_string(), ""));
    let mut findings: Vec<_> = problems.collect();
    if !loaded.warnings.is_empty() {
        let found = format!("The configuration has {}.", counted(loaded.warnings.len(), "warning"));
        findings.push(Finding::warn("configuration", found, "Run `cronlatch check` for details."));
    }
    if findings.is_empty() {
        let found = format!("File {} is valid ({}).", path.display(), counted(loaded.jobs.len(), "job"));
        findings.push(Finding::ok("configuration", found));
    }
    findings
}
