//! Encodes an event as a journal entry.

use std::fmt;

use chrono::{DateTime, SecondsFormat, Utc};
use tracing::Level;
use tracing::field::{Field, Visit};

use crate::text::escape;

/// The prefix of all field names, except those that the journal defines.
const PREFIX: &str = "CRONLATCH_";

/// The longest field name that the journal accepts (`journal_field_valid` in its source).
const MAX_NAME_LENGTH: usize = 64;

/// An entry in the native format. A field is `NAME=VALUE` and a newline. A multi-line value is encoded as the name, a
/// newline, the value's length as a little-endian `u64`, the value and a newline.
#[derive(Debug)]
pub(super) struct Entry(Vec<u8>);

impl Entry {
    /// Creates an entry without event fields. `at` is the time of the event; the journal records only the time of
    /// receipt.
    pub(super) fn new(level: Level, at: DateTime<Utc>) -> Self {
        let mut entry = Self(Vec::with_capacity(512));
        entry.put("PRIORITY", priority(level));
        entry.put("SYSLOG_IDENTIFIER", "cronlatch");
        entry.put("CRONLATCH_TIMESTAMP", &at.to_rfc3339_opts(SecondsFormat::Millis, true));
        entry
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    fn put(&mut self, name: &str, value: &str) {
        self.0.extend(name.as_bytes());
        if value.contains('\n') {
            self.0.push(b'\n');
            // A `usize` has at most 64 bits here.
            self.0.extend((value.len() as u64).to_le_bytes());
        } else {
            self.0.push(b'=');
        }
        self.0.extend(value.as_bytes());
        self.0.push(b'\n');
    }

    fn put_field(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => self.put("MESSAGE", &escape::lines(value)),
            name => self.put(&journal_name(name), value),
        }
    }
}

impl Visit for Entry {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.put_field(field, value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.put_field(field, &format!("{value:?}"));
    }
}

/// Returns the syslog priority of a level (`sd-daemon(3)`).
fn priority(level: Level) -> &'static str {
    match level {
        Level::ERROR => "3",
        Level::WARN => "4",
        Level::INFO => "6",
        Level::DEBUG | Level::TRACE => "7",
    }
}

/// Converts a field name to a journal field name, which has only capital letters, digits and underscores.
fn journal_name(field: &str) -> String {
    let letters = field.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' });
    PREFIX.chars().chain(letters).take(MAX_NAME_LENGTH).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use tracing::{Event, Subscriber};
    use tracing_subscriber::layer::{Context, Layer, SubscriberExt};

    use super::*;

    /// Captures the encoding of the last event.
    struct Capture(Arc<Mutex<Vec<u8>>>);

    impl<S: Subscriber> Layer<S> for Capture {
        fn on_event(&self, event: &Event<'_>, _context: Context<'_, S>) {
            let mut entry = Entry::new(*event.metadata().level(), DateTime::UNIX_EPOCH);
            event.record(&mut entry);
            *self.0.lock().unwrap() = entry.into_bytes();
        }
    }

    /// Returns the encoding of the event that `log` emits.
    fn encoded(log: impl FnOnce()) -> Vec<u8> {
        let captured = Arc::new(Mutex::new(Vec::new()));
        tracing::subscriber::with_default(tracing_subscriber::registry().with(Capture(captured.clone())), log);
        let captured = captured.lock().unwrap();
        captured.clone()
    }

    const HEAD: &str = "SYSLOG_IDENTIFIER=cronlatch\nCRONLATCH_TIMESTAMP=1970-01-01T00:00:00.000Z\n";

    #[test]
    fn fields_are_prefixed_and_upper_case_and_none_is_omitted() {
        let entry = encoded(|| {
            tracing::warn!(
                event = "lock.contended",
                job = "backup",
                run = %7,
                held_ms = 12_u64,
                cut = true,
                signal = None::<i32>,
                token = Some(41_u64),
                "backup is blocked"
            );
        });
        let fields = "CRONLATCH_EVENT=lock.contended\nCRONLATCH_JOB=backup\nCRONLATCH_RUN=7\n\
                      CRONLATCH_HELD_MS=12\nCRONLATCH_CUT=true\nCRONLATCH_TOKEN=41\n";
        let mut lines: Vec<_> = std::str::from_utf8(&entry).unwrap().lines().collect();
        let message = lines.iter().position(|line| *line == "MESSAGE=backup is blocked").expect("it has its message");
        lines.remove(message);
        let expected = format!("PRIORITY=4\n{HEAD}{fields}");
        assert_eq!(lines, expected.lines().collect::<Vec<_>>());
    }

    #[test]
    fn multi_line_values_are_length_prefixed_so_jobs_cannot_forge_fields() {
        let entry = encoded(|| tracing::error!(reason = "first\nPRIORITY=0\n"));
        let value = [b"CRONLATCH_REASON\n".as_slice(), &17_u64.to_le_bytes(), b"first\nPRIORITY=0\n\n"].concat();
        assert_eq!(entry, [format!("PRIORITY=3\n{HEAD}").as_bytes(), &value].concat());
    }

    #[test]
    fn the_message_is_escaped_and_fields_keep_their_value() {
        let entry = String::from_utf8(encoded(|| tracing::info!(owner = "a\u{202e}", "by a\u{202e}"))).unwrap();
        assert!(entry.contains("MESSAGE=by a\\u{202e}\n") && entry.contains("OWNER=a\u{202e}\n"), "{entry}");
    }

    #[test]
    fn levels_map_to_syslog_priorities_and_names_are_sanitized() {
        let levels = [Level::ERROR, Level::WARN, Level::INFO, Level::DEBUG, Level::TRACE];
        assert_eq!(levels.map(priority), ["3", "4", "6", "7", "7"]);
        assert_eq!(journal_name("otel.kind-é"), "CRONLATCH_OTEL_KIND__");
        assert_eq!(journal_name(&"x".repeat(100)).len(), MAX_NAME_LENGTH);
    }
}
