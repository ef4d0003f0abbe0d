//! Suggests a known name for a misspelled one.

use crate::job::JobName;

/// Longer input is not close to any name and would be slow to compare.
const MAX_INPUT_LEN: usize = 128;

/// Shorter substrings would match too many names.
const MIN_SUBSTRING_LEN: usize = 4;

/// Returns a suffix for an error message, such as `; did you mean "tick"?`, or an empty string if no name is close.
pub fn did_you_mean<'a>(input: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    nearest(input, known).map(|near| format!("; did you mean {near:?}?")).unwrap_or_default()
}

/// Returns the closest name among those that differ in at most a third of the letters or match as a substring.
fn nearest<'a>(input: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let letters = input.chars().count();
    if letters > MAX_INPUT_LEN {
        return None;
    }
    let lower = input.to_lowercase();
    let max_distance = letters.div_ceil(3);
    let is_substring = |part: &str, whole: &str| part.chars().count() >= MIN_SUBSTRING_LEN && whole.contains(part);
    let distance = |known: &'a str| {
        let name = known.to_lowercase();
        let bare = name.strip_prefix(JobName::LOCK_PREFIX).unwrap_or(&name);
        let edits = strsim::osa_distance(&name, &lower).min(strsim::osa_distance(bare, &lower));
        let overlaps = is_substring(&lower, bare) || is_substring(bare, &lower);
        (edits <= max_distance || overlaps).then_some((edits, known))
    };
    known.into_iter().filter(|known| *known != input).filter_map(distance).min().map(|(_, near)| near)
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
