//! Separates the JSON in a line from the text before it, and tells a wrapper's prefix from the output of a job.

use serde_json::Value;

/// The most opening braces that are tried in one line, which keeps the time linear.
const MAX_CANDIDATES: usize = 8;

/// Returns the prefix, which may be empty, and the JSON object that follows it. Without a prefix, it may be an array.
pub(super) fn split_json(text: &str) -> Option<(&str, Value)> {
    let text = trim_suffix(text);
    let objects = text.match_indices('{').map(|(start, _)| start);
    let objects = objects.filter(|start| text[start + 1..].trim_start().starts_with(['"', '}']));
    let starts = text.starts_with('[').then_some(0).into_iter().chain(objects).take(MAX_CANDIDATES);
    // After a field name, an object is a part of damaged JSON.
    let mut splits = starts.map(|start| text.split_at(start)).take_while(|(prefix, _)| !prefix.contains("\":"));
    splits.find_map(|(prefix, json)| Some((prefix, serde_json::from_str(json).ok()?)))
}

/// Removes what may follow the JSON: a line ending that rsyslog has escaped, a color reset, or the comma of an array.
fn trim_suffix(mut text: &str) -> &str {
    while let Some(rest) = ["#012", "#015", "\x1b[0m", "\x1b[m", ","].iter().find_map(|end| text.strip_suffix(end)) {
        text = rest.trim_end();
    }
    text
}

/// Returns whether the text after `prefix` may have been written by a job.
///
/// The text and journal formats log a job's output unescaped, as `JOB: OUTPUT`. A word that ends in a colon is
/// therefore taken for a job's name, unless it can only be a syslog tag.
pub(super) fn may_precede_job_output(prefix: &str) -> bool {
    // `journalctl -o verbose` and `-o export` show the output without the job's name, in `CRONLATCH_LINE`.
    if prefix.contains("CRONLATCH_") {
        return true;
    }
    let Some(prefix) = without_decoration(prefix) else { return true };
    // A colon without a space after it, as in the output of `grep -H`, does not end a job's name.
    let words: Vec<_> = prefix.trim_end_matches(|c: char| !c.is_whitespace()).split_whitespace().collect();
    let mut labels = words.iter().enumerate().filter(|(_, word)| word.ends_with(':') && !word.ends_with("@cee:"));
    let has_process_id = |word: &str| word.ends_with("]:");
    labels.next().is_some_and(|(index, word)| !has_process_id(word) && !is_syslog_tag(word, &words[..index]))
        || labels.any(|(_, word)| !has_process_id(word))
}

/// In RFC 3164, the tag follows the time and the host name. Some daemons omit the host or add the priority.
fn is_syslog_tag(label: &str, before: &[&str]) -> bool {
    let Some(time) = before.iter().rposition(|word| contains_time(word)) else { return false };
    let is_in_place = match &before[time + 1..] {
        // The text format puts the level before the job's name.
        [.., "INFO"] => false,
        [] | [_] => true,
        [_, second] => !second.starts_with("cronlatch"),
        _ => false,
    };
    is_in_place && label.matches(':').count() == 1
}

fn contains_time(word: &str) -> bool {
    let is_time = |window: &[u8]| matches!(window, [b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9', b':', b'0'..=b'6']);
    word.as_bytes().windows(6).any(is_time)
}

/// Removes ANSI colors and the quoted values of RFC 5424 structured data. Returns `None` if a value is not closed.
fn without_decoration(prefix: &str) -> Option<String> {
    let mut plain = String::new();
    let mut chars = prefix.chars();
    while let Some(next) = chars.next() {
        match next {
            '\x1b' => _ = chars.find(char::is_ascii_alphabetic),
            '"' if plain.ends_with('=') => {
                while chars.find(|c| matches!(c, '"' | '\\'))? == '\\' {
                    chars.next();
                }
            }
            other => plain.push(other),
        }
    }
    Some(plain)
}
