//! Log output: formats events as text, JSON or journal entries, and writes them.
//!
//! Lines pass through a bounded queue to a dedicated thread, so a stalled terminal, pipe or disk never blocks the
//! daemon. Delivery is not guaranteed: lines that do not fit in the queue are dropped and counted.
//!
//! `tracing_appender` is not used because it limits lines rather than bytes (8,192 lines of 16 KiB are 128 MiB), and
//! because it would let the output of a noisy job displace other events.

mod journal;
mod queue;
mod stream;

use std::fmt;
use std::io::{self, IsTerminal};
use std::sync::{Arc, OnceLock};

use journal::{JournalLayer, JournalSocket, SOCKET};
use queue::{Queue, QueueWriter};
use stream::{JsonSink, StreamSink};
use tracing::field::Field;
use tracing_subscriber::fmt::format::{Writer, debug_fn};
use tracing_subscriber::fmt::time::ChronoUtc;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry, reload};

use crate::text::escape;

/// The `tracing` target of job output, which has its own byte limit in the queue.
pub const OUTPUT_TARGET: &str = "cronlatch::events::run::output";

/// The `tracing` target of events whose message says what the previous one did. Only programs need both.
pub(crate) const RESTATED_TARGET: &str = "cronlatch::events::run::restated";

type BoxedLayer = Box<dyn Layer<Registry> + Send + Sync>;

static QUEUE: OnceLock<Arc<Queue>> = OnceLock::new();
static LAYER: OnceLock<reload::Handle<BoxedLayer, Registry>> = OnceLock::new();

/// The format of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// The journal if standard error is connected to it, text on a terminal, and JSON otherwise.
    Auto,
    /// A message followed by `key=value` pairs.
    Text,
    /// One JSON object per line, with every field at the top level.
    Json,
    /// Native journal entries, with a journal field for each event field.
    Journald,
}

/// A handle to the log. Queued lines are lost if the process exits without calling [`Log::finish`].
#[derive(Debug)]
pub struct Log {
    queue: Arc<Queue>,
}

/// Why logging could not be started.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The log level is invalid.
    #[error("invalid log level {level:?}: {source}; use error, warn, info, debug or trace")]
    Level {
        /// The configured level.
        level: String,
        /// The parse error.
        source: tracing_subscriber::filter::ParseError,
    },
    /// Logging is already initialized in this process.
    #[error("logging is already initialized")]
    Twice,
    /// [`LogFormat::Journald`] was requested, but the journal is unreachable.
    #[error(
        "cannot connect to the journal at {at} for log format \"journald\": {0}; \
         start systemd-journald or use \"auto\"",
        at = SOCKET
    )]
    NoJournal(io::Error),
    /// The writer thread could not be started.
    #[error("cannot start the logging thread: {0}")]
    Thread(io::Error),
}

impl Log {
    /// Returns the number of lines that did not fit in the queue or could not be written.
    pub fn dropped_lines(&self) -> usize {
        self.queue.dropped()
    }

    /// Waits up to a second for queued lines to be written, and returns whether they were.
    pub fn flush(&self) -> bool {
        self.queue.flush()
    }

    /// Closes the log, and waits up to a second for queued lines to be written.
    pub fn finish(self) {
        self.queue.close();
    }
}

/// Returns the number of lines that this process has dropped, or 0 if logging has not been started.
pub fn dropped_lines() -> usize {
    QUEUE.get().map_or(0, |queue| queue.dropped())
}

/// Returns whether a line of job output would be queued rather than dropped. True if logging has not been started.
pub fn output_has_room() -> bool {
    QUEUE.get().is_none_or(|queue| queue.has_room_for_output())
}

/// Starts logging all events to standard error or the journal.
pub fn start(format: LogFormat, level: &str) -> Result<Log, LogError> {
    let setup = LogSetup::new(format, level)?;
    let queue = Queue::start(StreamSink::new(io::stderr())).map_err(LogError::Thread)?;
    let (layer, handle) = reload::Layer::new(setup.connect(&queue));
    tracing_subscriber::registry().with(layer).try_init().map_err(|_| LogError::Twice)?;
    QUEUE.set(queue.clone()).map_err(|_| LogError::Twice)?;
    LAYER.set(handle).map_err(|_| LogError::Twice)?;
    Ok(Log { queue })
}

/// A format and a level that are ready for use.
pub(crate) struct LogSetup {
    filter: EnvFilter,
    journal: Option<JournalSocket>,
    is_text: bool,
}

impl LogSetup {
    pub(crate) fn new(format: LogFormat, level: &str) -> Result<Self, LogError> {
        let all_events = filter(level)?;
        let journal = open_journal(format)?;
        let has_reader = io::stderr().is_terminal() || stderr_is_journal();
        let is_text = journal.is_none() && (format == LogFormat::Text || (format == LogFormat::Auto && has_reader));
        let filter = if is_text { filter(&format!("{level},{RESTATED_TARGET}=off"))? } else { all_events };
        Ok(Self { filter, journal, is_text })
    }

    /// Changes the log that [`start`] has started.
    pub(crate) fn apply(self) {
        if let Some((queue, handle)) = QUEUE.get().zip(LAYER.get()) {
            // No event is formatted during this call. It fails only if an earlier one has panicked.
            handle.modify(|layer| *layer = self.connect(queue)).ok();
        }
    }

    /// Directs `queue` to the destination, and returns the layer that fills it.
    fn connect(self, queue: &Arc<Queue>) -> BoxedLayer {
        if let Some(journal) = self.journal {
            queue.redirect(journal);
            return JournalLayer(queue.clone()).and_then(self.filter).boxed();
        }
        let timer = ChronoUtc::new("%Y-%m-%dT%H:%M:%S%.3fZ".to_owned());
        let writer = QueueWriter(queue.clone());
        let layer = tracing_subscriber::fmt::layer().with_target(false).with_timer(timer).with_writer(writer);
        let stream = StreamSink::new(io::stderr());
        let layer = if self.is_text {
            queue.redirect(stream);
            let has_colours = colours_enabled(io::stderr().is_terminal());
            layer.with_ansi(has_colours).fmt_fields(debug_fn(format_text_field)).boxed()
        } else {
            queue.redirect(JsonSink(stream));
            layer.json().flatten_event(true).with_current_span(false).with_span_list(false).boxed()
        };
        layer.and_then(self.filter).boxed()
    }
}

/// Connects to the journal if the log goes there. With `Auto`, a failure falls back to text on standard error.
fn open_journal(format: LogFormat) -> Result<Option<JournalSocket>, LogError> {
    match format {
        LogFormat::Journald => JournalSocket::open(SOCKET).map(Some).map_err(LogError::NoJournal),
        LogFormat::Auto if stderr_is_journal() => Ok(JournalSocket::open(SOCKET).ok()),
        LogFormat::Auto | LogFormat::Text | LogFormat::Json => Ok(None),
    }
}

fn stderr_is_journal() -> bool {
    journal::is_journal(io::stderr(), std::env::var_os("JOURNAL_STREAM").as_deref())
}

/// Builds the level filter. It disables `sqlx`, whose lines contain statements, notices and URL parameters.
fn filter(level: &str) -> Result<EnvFilter, LogError> {
    let directives = format!("{level},sqlx=off");
    EnvFilter::builder().parse(directives).map_err(|source| LogError::Level { level: level.to_owned(), source })
}

/// Returns whether to use colours, honouring `TERM=dumb` and `NO_COLOR` (<https://no-color.org>).
pub fn colours_enabled(is_terminal: bool) -> bool {
    let no_color = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    is_terminal && !no_color && std::env::var_os("TERM").is_none_or(|term| term != "dumb")
}

fn format_text_field(writer: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug) -> fmt::Result {
    match field.name() {
        "message" => writer.write_str(&escape::line(&format!("{value:?}"))),
        // Omit this daemon's identity and the fields that the message already contains.
        "host" | "instance" | "line" | "cut" | "attempt" | "scheduled_at" => Ok(()),
        name => {
            let text = format!("{value:?}");
            let plain = text.trim_matches('"');
            let simple = !plain.contains(|c: char| c.is_whitespace() || matches!(c, '"' | '\\' | '='));
            write!(writer, " {name}={}", escape::line(if simple { plain } else { &text }))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[test]
    fn sqlx_lines_are_filtered_at_every_level() {
        for level in ["trace", "sqlx=debug", "info,sqlx=warn"] {
            let (reader, writer) = io::pipe().unwrap();
            let subscriber = tracing_subscriber::fmt()
                .with_env_filter(filter(level).unwrap())
                .with_writer(Mutex::new(writer))
                .finish();
            tracing::subscriber::with_default(subscriber, || {
                tracing::warn!(target: "sqlx_postgres::options::parse", "hunter2");
                tracing::error!(target: "sqlx::query", "hunter2");
                tracing::error!(target: "cronlatch::events", "kept if enabled");
            });
            let logged = io::read_to_string(reader).unwrap();
            assert!(!logged.contains("hunter2"), "{level}: {logged}");
            assert_eq!(logged.contains("kept"), level != "sqlx=debug", "{level}: {logged}");
        }
        assert!(filter("info=loud").is_err());
    }

    fn text_log(log: impl FnOnce()) -> String {
        let (reader, writer) = io::pipe().unwrap();
        let subscriber =
            tracing_subscriber::fmt().fmt_fields(debug_fn(format_text_field)).with_writer(Mutex::new(writer)).finish();
        tracing::subscriber::with_default(subscriber, log);
        io::read_to_string(reader).unwrap()
    }

    #[test]
    fn text_format_escapes_messages_and_fields() {
        let owner = "a\u{202e}\u{2028}\n\x1bb";
        let logged = text_log(|| tracing::info!(owner = %owner, reason = owner, "{owner} 👩\u{200d}💻"));
        assert_eq!(logged.matches(r"a\u{202e}\u{2028}\n\u{1b}b").count(), 3, "{logged}");
        assert!(logged.contains("👩\u{200d}💻"), "{logged}");
    }

    #[test]
    fn text_format_omits_fields_that_repeat_the_message() {
        let logged = text_log(|| {
            tracing::info!(job = "a", stream = "stderr", line = "out of paper", cut = false, "a: out of paper");
        });
        assert!(logged.contains("a: out of paper job=a stream=stderr"), "{logged}");
        assert!(!logged.contains("line=") && !logged.contains("cut="), "{logged}");
    }
}
