//! Selects the hosts that may run a job.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::fleet::{HostName, HostPattern, Label};

/// The hosts that may run a job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// Whether one or all of the eligible hosts run each trigger.
    pub run_on: RunOn,
    /// A host must match one of these patterns. An empty list allows any host.
    pub hosts: Vec<HostPattern>,
    /// A host must have all of these labels.
    pub labels: BTreeSet<Label>,
    /// What to do while the database is unreachable.
    #[serde(default)]
    pub when_unreachable: WhenUnreachable,
}

/// What a host does with a trigger that is due while the database is unreachable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum WhenUnreachable {
    /// Wait for the database.
    #[default]
    Wait,
    /// Run the job offline and record the run when the database is reachable again. This requires [`RunOn::Every`], so
    /// that no other host can run the same trigger.
    Run,
}

/// How many hosts run each trigger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunOn {
    /// One eligible host.
    #[default]
    One,
    /// Every eligible host. Each has its own trigger and lock, both of which include the host name.
    Every,
}

impl Placement {
    /// Whether a host may run the job.
    pub fn admits(&self, host: &HostName, labels: &BTreeSet<Label>) -> bool {
        let name_matches = self.hosts.is_empty() || self.hosts.iter().any(|pattern| pattern.matches(host));
        name_matches && self.labels.is_subset(labels)
    }

    /// Whether every host may run the job.
    pub fn admits_all(&self) -> bool {
        self.hosts.is_empty() && self.labels.is_empty()
    }

    /// Describes the placement, such as `on one host matching web-*, db-1 with label gpu`. Returns `None` if the job
    /// runs on one host without restrictions.
    pub fn describe(&self) -> Option<String> {
        let mut text = match self.run_on {
            RunOn::One if self.admits_all() => return None,
            RunOn::One => "on one host".to_owned(),
            RunOn::Every => "on every host".to_owned(),
        };
        let hosts: Vec<&str> = self.hosts.iter().map(HostPattern::as_str).collect();
        let labels: Vec<&str> = self.labels.iter().map(Label::as_str).collect();
        let with_labels = if labels.len() == 1 { "with label" } else { "with labels" };
        for (prefix, names) in [("matching", hosts), (with_labels, labels)] {
            if !names.is_empty() {
                text.push_str(&format!(" {prefix} {}", names.join(", ")));
            }
        }
        if self.when_unreachable == WhenUnreachable::Run {
            text.push_str(", even if the database is unreachable");
        }
        Some(text)
    }
}

/// Formats the requirements, such as `hosts web-*, db-1 with labels eu, gpu` or `any host`.
impl fmt::Display for Placement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts = self.hosts.iter().map(HostPattern::as_str).collect::<Vec<_>>().join(", ");
        let labels = self.labels.iter().map(Label::as_str).collect::<Vec<_>>().join(", ");
        match (hosts.as_str(), labels.as_str()) {
            ("", "") => f.write_str("any host"),
            (hosts, "") => write!(f, "hosts {hosts}"),
            ("", labels) => write!(f, "labels {labels}"),
            (hosts, labels) => write!(f, "hosts {hosts} with labels {labels}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_must_match_one_pattern_and_have_every_label() {
        let labels = |names: &[&str]| names.iter().map(|name| Label::new(*name).expect("a label")).collect();
        let placement = Placement {
            run_on: RunOn::One,
            hosts: ["web-*", "db-1"].map(|pattern| HostPattern::new(pattern).expect("a pattern")).into(),
            labels: labels(&["gpu", "eu"]),
            when_unreachable: WhenUnreachable::Wait,
        };
        let host = |name: &str| HostName::new(name).expect("a name");
        assert!(placement.admits(&host("web-3"), &labels(&["eu", "gpu", "ssd"])));
        assert!(placement.admits(&host("db-1"), &labels(&["eu", "gpu"])));
        assert!(!placement.admits(&host("db-2"), &labels(&["eu", "gpu"])));
        assert!(!placement.admits(&host("web-3"), &labels(&["eu"])));
        assert!(Placement::default().admits(&host("x"), &BTreeSet::new()) && Placement::default().admits_all());
    }

    #[test]
    fn describes_placement() {
        let hosts = vec![HostPattern::new("web-*").expect("a pattern"), HostPattern::new("db-1").expect("a pattern")];
        let labels: BTreeSet<Label> = [Label::new("gpu").expect("a label")].into();
        let describe = |run_on, hosts: &[HostPattern], labels: &BTreeSet<Label>| {
            Placement { run_on, hosts: hosts.to_vec(), labels: labels.clone(), ..Placement::default() }.describe()
        };
        assert_eq!(Placement::default().describe(), None);
        assert_eq!(describe(RunOn::Every, &[], &BTreeSet::new()).as_deref(), Some("on every host"));
        let offline =
            Placement { run_on: RunOn::Every, when_unreachable: WhenUnreachable::Run, ..Placement::default() };
        assert_eq!(offline.describe().as_deref(), Some("on every host, even if the database is unreachable"));
        assert_eq!(describe(RunOn::One, &hosts, &BTreeSet::new()).as_deref(), Some("on one host matching web-*, db-1"));
        assert_eq!(
            describe(RunOn::Every, &hosts, &labels).as_deref(),
            Some("on every host matching web-*, db-1 with label gpu")
        );
    }
}
