//! Finds the known name that a user probably meant, for "did you mean" messages.

/// Words that reverse the meaning of a name.
const NEGATIONS: [&str; 15] = [
    "avoid", "deny", "disable", "disabled", "discard", "dont", "except", "exclude", "excluded", "ignore", "never",
    "no", "not", "skip", "without",
];
const NEGATING_PREFIXES: [&str; 6] = ["!", "-", "dis", "in", "no", "un"];
const ANTONYMS: [(&str, &str); 4] = [("min", "max"), ("start", "stop"), ("success", "failure"), ("up", "down")];

/// Returns the most similar candidate, unless it means the opposite of `name`.
pub(crate) fn closest_match<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    most_similar(name, candidates).filter(|candidate| !are_opposites(name, candidate))
}

/// Returns the first candidate with the smallest edit distance, if at most a third of the characters of `name` differ.
pub(crate) fn most_similar<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let max_distance = max_typos(name);
    closest_by(candidates, |candidate| distance_within(candidate, name, max_distance))
}

/// Returns whether two similar names have opposite meanings, like `disabled` and `enabled`.
pub(crate) fn are_opposites(a: &str, b: &str) -> bool {
    reverses(a, b) || reverses(b, a)
}

fn reverses(name: &str, other: &str) -> bool {
    let has = |text: &str, word: &str| text.split(['_', '-']).any(|it| it.eq_ignore_ascii_case(word));
    let has_negation = |text: &str| NEGATIONS.iter().any(|word| has(text, word));
    // `un` negates in `unwatch`, because `watch` is nearer without it, but `no` does not in `notfy`.
    let has_prefix = |prefix: &&str| {
        let distance = |text| distance_within(text, other, other.len()).unwrap_or(usize::MAX);
        let is_nearer = |rest| distance(rest) < distance(name);
        !other.starts_with(prefix) && name.strip_prefix(prefix).is_some_and(is_nearer)
    };
    let has_antonym = |(word, antonym): &(&str, &str)| has(name, word) && has(other, antonym) && !has(other, word);
    (has_negation(name) && !has_negation(other))
        || NEGATING_PREFIXES.iter().any(has_prefix)
        || ANTONYMS.iter().any(has_antonym)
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
