//! Finds the known name that a user probably meant, for "did you mean" messages.

/// Returns the first candidate with the smallest edit distance, if at most a third of the characters of `name` differ.
pub(crate) fn closest_match<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let max_distance = max_typos(name);
    closest_by(candidates, |candidate| distance_within(candidate, name, max_distance))
}

/// Returns the first candidate with the smallest distance. Those without a distance are too different.
pub(crate) fn closest_by<'a>(
    candidates: impl IntoIterator<Item = &'a str>,
    distance: impl Fn(&str) -> Option<usize>,
) -> Option<&'a str> {
    let near = candidates.into_iter().filter_map(|candidate| Some((distance(candidate)?, candidate)));
    near.min_by_key(|(distance, _)| *distance).map(|(_, candidate)| candidate)
}

pub(crate) fn max_typos(name: &str) -> usize {
    name.chars().count().div_ceil(3)
}

/// Returns the edit distance if it is at most `max`. That is slow for long input, so lengths are compared first.
pub(crate) fn distance_within(a: &str, b: &str, max: usize) -> Option<usize> {
    let may_be_near = a.chars().count().abs_diff(b.chars().count()) <= max;
    may_be_near.then(|| strsim::osa_distance(a, b)).filter(|distance| *distance <= max)
}

/// Returns whether one name contains the other, and that one has at least `min_chars` characters.
pub(crate) fn overlap(a: &str, b: &str, min_chars: usize) -> bool {
    let is_part = |part: &str, whole: &str| whole.contains(part) && part.chars().count() >= min_chars;
    is_part(a, b) || is_part(b, a)
}
