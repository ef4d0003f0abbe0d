//! Records what a log file contained, and words the warnings about what was not used.

use std::collections::{BTreeMap, HashMap};
use std::io;

use chrono::{DateTime, Utc};

use crate::cli::timestamp;
use crate::contention::{Event, Fact, MAX_LINE_BYTES, Parsed, Skipped, Tally};
use crate::lock::split_slot;
use crate::text::describe_size;

/// The likely causes of a file without events, most telling first.
const CAUSES: [(Skipped, &str); 9] = [
    (
        Skipped::TextFormat,
        "the log is in text format; set `format = \"json\"` under [log], or export the journal with `journalctl -o json`",
    ),
    (
        Skipped::Labeled,
        "its JSON follows a `NAME: ` prefix, so it cannot be told from the output of a job; remove the prefix, export \
         the journal with `journalctl -o json`, or set `Format plain` in Fluent Bit",
    ),
    (
        Skipped::Indented,
        "its JSON is spread over several lines; convert it with `jq -c .`, or an array with `jq -c '.[]'`",
    ),
    (Skipped::NoTimestamp, "its events have no valid `timestamp` field; configure the log shipper to keep it"),
    (Skipped::ForeignEvent, "it contains another program's JSON"),
    (Skipped::Foreign, "it contains another program's JSON, or a wrapper around text or in an unknown format"),
    (Skipped::Damaged, "its JSON is incomplete or invalid"),
    (
        Skipped::Text,
        "it contains no JSON, so it may be another program's log, in text format, or compressed with something \
         other than gzip; decompress it first",
    ),
    (Skipped::TooLong, "its lines are too long, so it may not be a log"),
];

/// The times of the first and the last event.
pub(super) type Span = (DateTime<Utc>, DateTime<Utc>);

pub(super) fn extend(span: Option<Span>, at: DateTime<Utc>) -> Span {
    span.map_or((at, at), |(first, last)| (first.min(at), last.max(at)))
}

/// The part of the logs that the report covers.
pub(super) struct Selection {
    pub(super) since: Option<DateTime<Utc>>,
    pub(super) lock: Option<String>,
}

impl Selection {
    pub(super) fn includes_lock_of(&self, event: &Event) -> bool {
        self.lock.as_ref().zip(event.lock.as_ref()).is_none_or(|(selected, lock)| selected == split_slot(lock).0)
    }
}

/// A number of lines, and the line number of the first.
#[derive(Clone, Copy)]
struct LineCount {
    count: u64,
    first: u64,
}

/// What one file contained.
#[derive(Default)]
pub(super) struct FileSummary {
    pub(super) name: String,
    pub(super) lines: u64,
    pub(super) span: Option<Span>,
    /// Why the gzip data could not be read to its end.
    pub(super) damage: Option<io::Error>,
    skipped: BTreeMap<Skipped, LineCount>,
    has_wrapped_events: bool,
    has_facts: bool,
    /// The time of the latest fact about a selected lock.
    last_selected: Option<DateTime<Utc>>,
    /// The token of each selected lock's latest hold before `--since`, which may last into the period.
    earlier_holds: HashMap<String, i64>,
}

impl FileSummary {
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    /// Records the contents of the current line.
    pub(super) fn count_line(&mut self, parsed: &Parsed, selection: &Selection) {
        if let Some(reason) = parsed.skipped.filter(|reason| parsed.events.is_empty() || *reason >= Skipped::Labeled) {
            self.skipped.entry(reason).or_insert(LineCount { count: 0, first: self.lines }).count += 1;
        }
        self.has_wrapped_events |= parsed.is_wrapped;
        for event in &parsed.events {
            self.span = Some(extend(self.span, event.at));
            self.has_facts |= event.is_lock_activity();
            if !event.is_lock_activity() || !selection.includes_lock_of(event) {
                continue;
            }
            self.last_selected = self.last_selected.max(Some(event.at));
            if let Some(Fact::Held(hold)) = event.facts.first().filter(|_| selection.since > Some(event.at)) {
                let token = self.earlier_holds.entry(hold.lock.clone()).or_insert(hold.token);
                *token = hold.token.max(*token);
            }
        }
    }

    pub(super) fn has_foreign_events(&self) -> bool {
        self.skipped.contains_key(&Skipped::ForeignEvent)
    }

    /// Returns the warnings about what could not be read.
    pub(super) fn warnings(&self) -> Vec<String> {
        let name = &self.name;
        let damage = self.damage.as_ref().map(|error| {
            let is_truncated = error.kind() == io::ErrorKind::UnexpectedEof;
            let state = if is_truncated { "truncated".to_owned() } else { format!("corrupt ({error})") };
            format!("{name}: the gzip data is {state}; using the {} read up to that point", lines(self.lines))
        });
        if self.span.is_some() {
            return damage.into_iter().chain(self.skipped_lines()).collect();
        }
        let cause = CAUSES.iter().find(|(reason, _)| self.skipped.contains_key(reason)).map(|(_, cause)| *cause);
        let cause = cause.unwrap_or(if damage.is_some() { "nothing could be decompressed" } else { "it is empty" });
        damage
            .into_iter()
            .chain(self.long_lines())
            .chain([format!("{name}: no cronlatch events found: {cause}")])
            .collect()
    }

    /// Returns the warnings about lines that may have been events.
    pub(super) fn skipped_lines(&self) -> Vec<String> {
        let is_malformed = |reason: Skipped| match reason {
            // Syslog and container logs normally include the lines of other programs.
            Skipped::Text => !self.has_wrapped_events,
            Skipped::Foreign | Skipped::ForeignEvent | Skipped::TooLong => false,
            Skipped::Labeled | Skipped::TextFormat | Skipped::Indented | Skipped::Damaged | Skipped::NoTimestamp => {
                true
            }
        };
        let malformed = self.skipped.iter().filter(|(reason, _)| is_malformed(**reason)).map(|(_, lines)| *lines);
        let malformed = malformed.reduce(|a, b| LineCount { count: a.count + b.count, first: a.first.min(b.first) });
        let malformed = malformed.map(|LineCount { count, first }| {
            let (name, all) = (&self.name, self.lines);
            format!("{name}: skipped {count} of {all} lines that are not valid JSON events, first at line {first}")
        });
        self.long_lines().into_iter().chain(malformed).collect()
    }

    fn long_lines(&self) -> Option<String> {
        let LineCount { count, first } = *self.skipped.get(&Skipped::TooLong)?;
        let (name, limit) = (&self.name, describe_size(MAX_LINE_BYTES as u64));
        Some(format!("{name}: skipped {} longer than the limit of {limit}, first at line {first}", lines(count)))
    }

    /// Returns whether the file has lock activity that the report covers.
    pub(super) fn adds_facts(&self, selection: &Selection, tally: &Tally) -> bool {
        let Some(since) = selection.since else { return self.last_selected.is_some() };
        self.last_selected >= Some(since)
            || self.earlier_holds.iter().any(|(lock, token)| tally.is_held_after(lock, *token, since))
    }

    /// Returns the warning for a file that has events but adds no facts. `covered` is the span of the files that do.
    pub(super) fn unused(&self, selection: &Selection, covered: Option<Span>) -> Option<String> {
        let (first, last) = self.span?;
        let is_before_since = selection.since > Some(last);
        let extends_period = covered.is_some_and(|(from, to)| last > to || selection.since.is_none() && first < from);
        let cause = match (selection.since, self.last_selected, &selection.lock) {
            (Some(since), ..) if is_before_since => {
                format!("it ends at {}, before `--since` ({})", timestamp::display(last), timestamp::display(since))
            }
            (Some(since), Some(at), _) => {
                format!(
                    "its lock activity ends at {}, before `--since` ({})",
                    timestamp::display(at),
                    timestamp::display(since)
                )
            }
            (_, _, Some(lock)) if self.has_facts => format!("it has no events about lock {lock:?}"),
            // The log of an idle host still contributes if it lengthens the period of the report.
            _ if extends_period => return None,
            _ => {
                "it has no events about locks; either the host ran no job, or its log level is above `info`".to_owned()
            }
        };
        Some(format!("{}: adds nothing to the report: {cause}", self.name))
    }
}

fn lines(count: u64) -> String {
    if count == 1 { "1 line".to_owned() } else { format!("{count} lines") }
}
