//! Finds cronlatch's events inside the wrappers that container runtimes, syslog and log shippers add.
//!
//! Three rules, applied to each layer in turn, cover all wrappers:
//! - Text before a JSON object that extends to the end of the line is a prefix ([`prefix`]).
//! - A JSON object that is not an event is an envelope. Its message and its nested objects are searched.
//! - A line that a container runtime has split is joined again ([`pieces`]).
//!
//! The fields of an event are never searched, because they may contain the output of a job.

mod pieces;
mod prefix;

use std::mem;

use serde_json::{Map, Value};

use super::log_line::{Event, Skipped, parse_event};
use pieces::{Joined, Piece, Pieces};

/// The longest line that is read, also after joining. The longest event, a line of job output, is below 200 KiB.
pub(crate) const MAX_LINE_BYTES: usize = 1 << 20;

/// The most layers of text that are unwrapped. A shipper that forwards a container's log through syslog adds three.
const MAX_LAYERS: usize = 6;

/// The fields in which envelopes keep the original line, in order of preference.
const MESSAGE_FIELDS: [&str; 13] = [
    "log",           // Docker, Fluent Bit, Fluentd
    "MESSAGE",       // the journal, syslog-ng
    "message",       // Vector, Filebeat, Logstash, CloudWatch
    "msg",           // rsyslog
    "_msg",          // VictoriaLogs
    "short_message", // GELF
    "textPayload",   // Google Cloud Logging
    "body",          // OpenTelemetry
    "Body",          // OpenTelemetry
    "stringValue",   // OpenTelemetry
    "_raw",          // Splunk
    "event",         // Splunk
    "line",          // Loki
];

/// What one line of a file contained. Both `events` and `skipped` are empty if the line is blank or incomplete.
#[derive(Debug, Default)]
pub(crate) struct Parsed {
    pub(crate) events: Vec<Event>,
    /// Whether an event was inside a wrapper.
    pub(crate) is_wrapped: bool,
    /// The most significant reason why a part of the line was not an event.
    pub(crate) skipped: Option<Skipped>,
}

/// Parses the lines of one file, in order.
#[derive(Default)]
pub(crate) struct LogParser {
    pieces: Pieces,
    parsed: Parsed,
}

impl LogParser {
    /// Parses one line, without its line ending.
    pub(crate) fn parse(&mut self, line: &str) -> Parsed {
        self.search_text(line, 0);
        mem::take(&mut self.parsed)
    }

    /// Parses the split lines whose last piece is missing at the end of the file.
    pub(crate) fn finish(mut self) -> Parsed {
        self.pieces.take_all().into_iter().for_each(|line| self.search_joined(line, 1));
        self.parsed
    }

    fn search_text(&mut self, text: &str, layer: usize) {
        // Spaces at the end of a piece are part of the line.
        let text = text.trim_start_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
        if text.is_empty() || layer > MAX_LAYERS {
            return;
        }
        if let Some(piece) = Piece::from_cri(text) {
            return self.join(piece, layer + 1);
        }
        let text = text.trim_end();
        match prefix::split_json(text) {
            Some((prefix, _)) if prefix::may_precede_job_output(prefix) => self.skip(describe_text(text, layer, true)),
            Some((prefix, value)) => self.search_value(&value, layer + usize::from(!prefix.is_empty())),
            None => self.skip(describe_text(text, layer, false)),
        }
    }

    /// The recursion is bounded by the nesting limit of `serde_json`.
    fn search_value(&mut self, value: &Value, layer: usize) {
        match value {
            Value::Object(object) => self.search_object(object, layer),
            Value::Array(items) => {
                self.skip(Skipped::Foreign);
                items.iter().for_each(|item| self.search_value(item, layer));
            }
            _ => {}
        }
    }

    fn search_object(&mut self, object: &Map<String, Value>, layer: usize) {
        match parse_event(object) {
            Ok(event) => {
                self.parsed.is_wrapped |= layer > 0;
                return self.parsed.events.push(event);
            }
            Err(Skipped::NoTimestamp) => return self.skip(Skipped::NoTimestamp),
            Err(reason) => self.skip(reason),
        }
        // `cut` identifies `run.output` even if a shipper has overwritten or renamed `event`.
        if object.contains_key("cut") {
            return;
        }
        let known = self.parsed.events.len();
        if let Some(message) = MESSAGE_FIELDS.iter().find_map(|field| pieces::text(object.get(*field)?)) {
            self.join(self.pieces.in_envelope(object, &message), layer + 1);
        }
        if self.parsed.events.len() == known {
            object.values().for_each(|value| self.search_value(value, layer.max(1)));
        }
    }

    fn join(&mut self, piece: Piece<'_>, layer: usize) {
        self.pieces.add(piece).into_iter().for_each(|line| self.search_joined(line, layer));
    }

    fn search_joined(&mut self, line: Joined<'_>, layer: usize) {
        match line {
            Joined::Line(text) => self.search_text(&text, layer),
            Joined::TooLong => self.skip(Skipped::TooLong),
        }
    }

    fn skip(&mut self, reason: Skipped) {
        self.parsed.skipped = self.parsed.skipped.max(Some(reason));
    }
}

/// Guesses what a text without an event is. `is_labeled` means that it has JSON that may be the output of a job.
fn describe_text(text: &str, layer: usize, is_labeled: bool) -> Skipped {
    let mut names = text.split(" event=").skip(1).filter_map(|rest| rest.split(' ').next());
    // A message without a wrapper that starts with `cronlatch:` is the error of a command.
    let mut words = text.split_whitespace().skip(1).take(8);
    let resembles_event = text.contains(r#""event":""#) || text.contains(r#"{"timestamp":""#);
    if names.any(super::log_line::is_event_name) {
        Skipped::TextFormat
    } else if is_labeled && text.contains("event") && text.contains("timestamp") {
        Skipped::Labeled
    } else if layer == 0 && matches!(text, "{" | "[") {
        Skipped::Indented
    } else if resembles_event || layer == 0 && text.starts_with('{') {
        Skipped::Damaged
    } else if words.any(|word| word == "cronlatch:" || word.starts_with("cronlatch[")) {
        Skipped::TextFormat
    } else {
        Skipped::Text
    }
}

#[cfg(test)]
mod tests;
