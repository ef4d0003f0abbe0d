//! Suggests a known name for a misspelled one.

use std::collections::BTreeSet;

use crate::job::JobName;
use crate::text::spelling::{closest_by, distance_within, max_typos, overlap};

/// Longer input is not close to any name and would be slow to compare.
const MAX_INPUT_LEN: usize = 128;

/// Shorter substrings would match too many names.
const MIN_SUBSTRING_LEN: usize = 4;

/// Returns a suffix for an error message, such as `; did you mean "tick"?`, or an empty string if no name is close.
pub fn did_you_mean<'a>(input: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    nearest(input, known).map_or_default(|near| format!("; did you mean {near:?}?"))
}

/// Returns the closest name among those that differ in at most a third of the letters or match as a substring.
fn nearest<'a>(input: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if input.chars().count() > MAX_INPUT_LEN {
        return None;
    }
    let lower = input.to_lowercase();
    // Sorted, so that a tie does not depend on the caller's order.
    let others: BTreeSet<_> = known.into_iter().filter(|known| *known != input).collect();
    closest_by(others, |known| {
        let name = known.to_lowercase();
        let bare = name.trim_prefix(JobName::LOCK_PREFIX);
        let max = if overlap(&lower, bare, MIN_SUBSTRING_LEN) { usize::MAX } else { max_typos(input) };
        [&name, bare].into_iter().filter_map(|form| distance_within(form, &lower, max)).min()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_similar_names_and_substring_matches() {
        let known = ["tick", "nightly-backup", "job:report", "deploy"];
        for (input, expected) in [
            ("tik", Some("tick")),
            ("TICK", Some("tick")),
            ("backup", Some("nightly-backup")),
            ("nightly-bakcup", Some("nightly-backup")),
            ("report", Some("job:report")),
            ("job:reprot", Some("job:report")),
            ("depoly", Some("deploy")),
            ("x", None),
            ("invoices", None),
            ("", None),
        ] {
            assert_eq!(nearest(input, known), expected, "{input:?}");
        }
        assert_eq!(nearest(&"tick".repeat(1_000), known), None);
        assert_eq!(did_you_mean("tik", known), "; did you mean \"tick\"?");
    }
}
