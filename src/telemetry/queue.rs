//! The byte-bounded queue between the threads that log and the thread that writes.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

use super::OUTPUT_TARGET;

/// The limit on queued job output, in bytes.
const OUTPUT_LIMIT: usize = 512 * 1024;

/// The limit on all other queued lines, in bytes: about 10,000 lines.
const EVENTS_LIMIT: usize = 4 * 1024 * 1024;

/// The memory that a queued line uses besides its text: its queue slot and allocator overhead.
const LINE_OVERHEAD: usize = 48;

/// How long `flush` and `close` wait for a stalled sink.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// A single queue keeps lines in order. Job output has a separate byte limit, so that it never displaces other events.
#[derive(Debug, Default)]
pub(super) struct Queue {
    state: Mutex<State>,
    /// Notified when a line is queued or the queue is closed.
    wake_writer: Condvar,
    /// Notified when the writer has emptied the queue or exited.
    drained: Condvar,
    /// Queued bytes of job output and of other events. Both are modified only while `state` is locked.
    output: AtomicUsize,
    events: AtomicUsize,
    /// Lines that exceeded their limit or could not be written.
    dropped: AtomicUsize,
}

#[derive(Debug, Default)]
struct State {
    entries: VecDeque<Entry>,
    is_closed: bool,
    writer_exited: bool,
}

#[derive(Debug)]
enum Entry {
    Line(Line),
    /// The destination of the lines that follow, which may have another format.
    Sink(Box<dyn Sink>),
}

#[derive(Debug)]
struct Line {
    text: Box<[u8]>,
    is_output: bool,
}

/// The destination of log lines.
pub(super) trait Sink: Send + 'static {
    /// Writes one line or entry, blocking if necessary. After an error the line is lost, but the next may succeed.
    fn write_line(&mut self, line: &[u8]) -> io::Result<()>;
}

impl fmt::Debug for dyn Sink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sink")
    }
}

/// Queues each write as one line, which is how `tracing_subscriber::fmt` writes them.
#[derive(Debug)]
pub(super) struct LineWriter {
    queue: Arc<Queue>,
    is_output: bool,
}

/// Connects `tracing_subscriber::fmt` to the queue.
#[derive(Clone, Debug)]
pub(super) struct QueueWriter(pub(super) Arc<Queue>);

impl Line {
    fn size(&self) -> usize {
        self.text.len() + LINE_OVERHEAD
    }
}

impl Queue {
    /// Starts the writer thread.
    pub(super) fn start(sink: impl Sink) -> io::Result<Arc<Self>> {
        let queue = Arc::<Self>::default();
        let writer = queue.clone();
        thread::Builder::new().name("log".to_owned()).spawn(move || writer.run_writer(Box::new(sink)))?;
        Ok(queue)
    }

    /// Sends the lines that are queued from now on to `sink`.
    pub(super) fn redirect(&self, sink: impl Sink) {
        self.state.lock().entries.push_back(Entry::Sink(Box::new(sink)));
    }

    /// Returns whether a line of output would be accepted now. Each thread can exceed the limit by one line.
    pub(super) fn has_room_for_output(&self) -> bool {
        self.output.load(Ordering::Relaxed) < OUTPUT_LIMIT
    }

    pub(super) fn dropped(&self) -> usize {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Closes the queue, and waits a limited time for the writer to finish.
    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        self.wake_writer.notify_one();
        self.drained.wait_while_for(&mut state, |state| !state.writer_exited, FLUSH_TIMEOUT);
    }

    /// Waits a limited time until all lines, including any queued meanwhile, are written. Returns whether they were.
    pub(super) fn flush(&self) -> bool {
        let pending = || self.events.load(Ordering::Relaxed) > 0 || self.output.load(Ordering::Relaxed) > 0;
        let mut state = self.state.lock();
        self.drained.wait_while_for(&mut state, |_| pending(), FLUSH_TIMEOUT);
        !pending()
    }

    pub(super) fn push(&self, text: &[u8], is_output: bool) {
        let line = Line { text: text.into(), is_output };
        let mut state = self.state.lock();
        let (used, limit) = self.budget(is_output);
        if used.load(Ordering::Relaxed) >= limit || state.is_closed {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        }
        used.fetch_add(line.size(), Ordering::Relaxed);
        state.entries.push_back(Entry::Line(line));
        self.wake_writer.notify_one();
    }

    /// The writer thread: writes lines in order until the queue is closed and empty.
    fn run_writer(&self, mut sink: Box<dyn Sink>) {
        let mut state = self.state.lock();
        loop {
            match state.entries.pop_front() {
                Some(Entry::Line(line)) => {
                    drop(state);
                    // A failure of the log cannot be logged, only counted.
                    if sink.write_line(&line.text).is_err() {
                        self.dropped.fetch_add(1, Ordering::Relaxed);
                    }
                    state = self.state.lock();
                    // Subtracted only now, so that `flush` also waits for the line being written.
                    self.budget(line.is_output).0.fetch_sub(line.size(), Ordering::Relaxed);
                }
                Some(Entry::Sink(next)) => sink = next,
                None if state.is_closed => break,
                None => {
                    self.drained.notify_all();
                    self.wake_writer.wait(&mut state);
                }
            }
        }
        state.writer_exited = true;
        self.drained.notify_all();
    }

    /// Returns the byte count and the limit for a kind of line.
    fn budget(&self, is_output: bool) -> (&AtomicUsize, usize) {
        if is_output { (&self.output, OUTPUT_LIMIT) } else { (&self.events, EVENTS_LIMIT) }
    }
}

impl<'a> MakeWriter<'a> for QueueWriter {
    type Writer = LineWriter;

    fn make_writer(&'a self) -> LineWriter {
        LineWriter { queue: self.0.clone(), is_output: false }
    }

    fn make_writer_for(&'a self, line: &Metadata<'_>) -> LineWriter {
        LineWriter { queue: self.0.clone(), is_output: line.target() == OUTPUT_TARGET }
    }
}

impl Write for LineWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.queue.push(line, self.is_output);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;
    use crate::telemetry::stream::StreamSink;

    /// Returns a queue whose writer stalls on a full pipe until the test reads from it.
    fn stalled_queue() -> (Arc<Queue>, BufReader<io::PipeReader>) {
        let (reader, writer) = io::pipe().unwrap();
        (Queue::start(StreamSink::new(writer)).unwrap(), BufReader::new(reader))
    }

    #[test]
    fn output_at_its_limit_does_not_displace_events() {
        let (queue, reader) = stalled_queue();
        let line = [b"output ".as_slice(), &[b'x'; 1000], b"\n"].concat();
        let mut accepted = 0;
        // The writer fills the pipe meanwhile, so more than the limit may be accepted.
        while queue.dropped() == 0 {
            queue.push(&line, true);
            accepted += 1;
        }
        accepted -= 1;
        assert!((OUTPUT_LIMIT / 1100..2 * OUTPUT_LIMIT / 1000).contains(&accepted), "{accepted}");
        for n in 0..5_000 {
            queue.push(format!("event {n}\n").as_bytes(), false);
        }
        assert_eq!(queue.dropped(), 1);
        let lines = thread::spawn(move || reader.lines().map(Result::unwrap).collect::<Vec<_>>());
        queue.close();
        drop(queue);
        let lines = lines.join().unwrap();
        assert_eq!(lines.len(), accepted + 5_000);
        assert_eq!(lines[accepted - 1], String::from_utf8_lossy(&line[..line.len() - 1]), "in the order they came");
        assert_eq!(lines[lines.len() - 1], "event 4999");
    }

    #[test]
    fn a_stalled_reader_uses_bounded_memory_and_does_not_block_close() {
        let (queue, reader) = stalled_queue();
        for _ in 0..100_000 {
            queue.push(&[b'x'; 1_000], false);
        }
        assert!(queue.dropped() > 90_000, "{}", queue.dropped());
        assert!(queue.events.load(Ordering::Relaxed) <= EVENTS_LIMIT + 1_000 + LINE_OVERHEAD);
        queue.close();
        queue.push(b"late\n", false);
        drop(reader);
    }

    #[test]
    fn written_lines_free_their_space() {
        let queue = Queue::start(StreamSink::new(io::sink())).unwrap();
        for _ in 0..10 {
            queue.push(&vec![b'x'; OUTPUT_LIMIT], true);
            while !queue.has_room_for_output() {
                thread::yield_now();
            }
        }
        queue.close();
        assert_eq!(
            (queue.dropped(), queue.output.load(Ordering::Relaxed), queue.events.load(Ordering::Relaxed)),
            (0, 0, 0)
        );
    }
}
