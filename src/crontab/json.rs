//! Formats a conversion for `cronlatch import --json`.

use serde_json::{Value, json};

use super::compare::{Difference, Starts};
use super::note::Note;
use super::{Conversion, ImportedEntry, Item};
use crate::operator::timestamp;

impl Conversion {
    /// Returns one object for each entry and one for each note that belongs to no entry, in line order.
    pub(crate) fn json_objects(&self) -> impl Iterator<Item = Value> {
        self.files.iter().flat_map(|file| {
            file.items().map(move |item| match item {
                Item::Note(note) => line_json(&file.source.name, note),
                Item::Entry(entry) => entry_json(&file.source.name, entry),
            })
        })
    }
}

fn line_json(file: &str, note: &Note) -> Value {
    json!({
        "file": file, "line": note.line, "job": null, "toml": null, "notes": [note_json(note)],
        "old": null, "new": null, "differs": [],
    })
}

fn entry_json(file: &str, entry: &ImportedEntry) -> Value {
    let job = entry.job.as_ref();
    let comparison = &entry.comparison;
    json!({
        "file": file,
        "line": entry.line,
        "job": job.map(|job| &job.name),
        "toml": job.map(|job| &job.toml),
        "notes": entry.notes.iter().map(note_json).collect::<Vec<_>>(),
        "old": job.map(|_| starts_json(&comparison.old)),
        "new": job.map(|_| starts_json(&comparison.new)),
        "differs": comparison.differences.iter().map(difference_json).collect::<Vec<_>>(),
    })
}

fn note_json(note: &Note) -> Value {
    json!({ "kind": note.kind.as_str(), "what": note.problem, "remedy": note.remedy })
}

fn starts_json(starts: &Starts) -> Value {
    json!({ "count": starts.count, "first": starts.first.iter().map(|at| timestamp::json(*at)).collect::<Vec<_>>() })
}

fn difference_json(difference: &Difference) -> Value {
    let Difference { cause, more_in, count, first } = difference;
    let first: Vec<_> = first.iter().map(|(at, times)| json!({ "at": timestamp::json(*at), "times": times })).collect();
    json!({ "cause": cause, "more_in": more_in.as_str(), "count": count, "first": first })
}
