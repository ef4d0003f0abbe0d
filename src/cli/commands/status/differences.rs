//! Describes differing job definitions with one line for each host, however many jobs differ.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::clock::counted;
use crate::fleet::HostName;
use crate::store::Disagreement;

/// The most jobs that [`Store::disagreements`](crate::store::Store::disagreements) returns.
const MAX_JOBS: usize = 100;

/// A host's digests of one job. `None` is a daemon without the job.
type Digests<'a> = Vec<Option<&'a str>>;

/// Compares each host with one of the largest group of hosts that agree. The database does not show which is newer.
pub(super) fn section(disagreements: &[Disagreement]) -> String {
    let hosts =
        disagreements.iter().flat_map(|it| it.versions.iter().flat_map(|(_, hosts)| hosts).chain(&it.missing_on));
    let digests_of = |host| (host, Vec::from_iter(disagreements.iter().map(|job| digests(job, host))));
    let hosts: BTreeMap<_, _> = BTreeSet::from_iter(hosts).into_iter().map(digests_of).collect();
    let agreeing = |digests| hosts.values().filter(|other| *other == digests).count();
    let Some((reference, expected)) = hosts.iter().min_by_key(|(_, digests)| Reverse(agreeing(*digests))) else {
        return String::new();
    };
    let at_least = if disagreements.len() >= MAX_JOBS { "at least " } else { "" };
    let mut text = format!(
        "\nWARNING: Hosts disagree about {at_least}{}. Copy the same configuration to every host and reload.\n",
        counted(disagreements.len(), "job")
    );
    for (host, found) in &hosts {
        let mut jobs: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for ((job, found), expected) in disagreements.iter().zip(found).zip(expected) {
            if let Some(difference) = difference(found, expected, reference) {
                jobs.entry(difference).or_default().push(&job.job);
            }
        }
        let parts = Vec::from_iter(jobs.iter().map(|(difference, jobs)| format!("{difference} {}", jobs.join(", "))));
        if !parts.is_empty() {
            text += &format!("  {host} {}\n", parts.join("; "));
        }
    }
    text
}

fn digests<'a>(job: &'a Disagreement, host: &HostName) -> Digests<'a> {
    let present = job.versions.iter().filter(|(_, hosts)| hosts.contains(host));
    present.map(|(digest, _)| Some(digest.as_str())).chain(job.missing_on.contains(host).then_some(None)).collect()
}

/// Returns a phrase to put between a host's name and a list of jobs.
fn difference(found: &Digests<'_>, expected: &Digests<'_>, reference: &HostName) -> Option<String> {
    match (found.as_slice(), expected.as_slice()) {
        ([_, _, ..], _) => Some("runs several daemons that disagree about".to_owned()),
        _ if found == expected => None,
        ([None], _) => Some(format!("lacks these jobs of {reference}:")),
        (_, [None]) => Some(format!("has jobs that {reference} lacks:")),
        _ => Some(format!("differs from {reference} in")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each version, and `missing_on`, is a string of one-letter host names.
    fn job(name: &str, versions: &[&str], missing_on: &str) -> Disagreement {
        let hosts = |names: &str| names.chars().map(|name| HostName::new(name).unwrap()).collect();
        let versions = versions.iter().enumerate().map(|(index, names)| (index.to_string(), hosts(names))).collect();
        Disagreement { job: name.to_owned(), versions, missing_on: hosts(missing_on) }
    }

    fn lines(jobs: &[Disagreement]) -> Vec<String> {
        section(jobs).lines().skip(2).map(|line| line.trim().to_owned()).collect()
    }

    #[test]
    fn each_host_is_compared_with_the_majority_in_one_line() {
        let jobs = [
            job("x", &["a", "bcd"], ""),
            job("y", &["ad", "bc"], ""),
            job("new", &["a"], "bcd"),
            job("old", &["bcd"], "a"),
        ];
        let expected = [
            "a differs from b in x, y; has jobs that b lacks: new; lacks these jobs of b: old",
            "d differs from b in y",
        ];
        assert_eq!(lines(&jobs), expected);
        assert_eq!(section(&[]), "");
    }

    #[test]
    fn daemons_on_one_host_can_disagree() {
        assert_eq!(lines(&[job("x", &["a", "a"], "")]), ["a runs several daemons that disagree about x"]);
    }
}
