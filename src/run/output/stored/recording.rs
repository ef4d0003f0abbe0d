//! Decides which bytes of one run's output are stored and when, and holds them until the database has them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::chunk;
use crate::job::JobName;
use crate::run::output::escape::is_ambiguous;
use crate::run::output::stderr_end::{Piece, StderrEnd};
use crate::run::output::{STDERR, bytes_as_string};
use crate::store::output::{Chunk, OutputState, OutputWrite};
use crate::trigger::RunId;

/// The pause between two rounds of writes for one run. A round stores at most the run's limit.
pub(super) const FLUSH_INTERVAL: Duration = Duration::from_millis(500);

/// An unterminated line waits this long for its end, so that the other stream rarely splits it.
const PARTIAL_LINE_WAIT: Duration = Duration::from_millis(250);
const MAX_PARTIAL_LINE: usize = 16 * 1024;

const MAX_CHUNK_TARGET: u64 = 32 * 1024;

/// The output of one run. Serialized as part of the handover state.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Recording {
    pub(super) job: JobName,
    /// The most bytes to keep.
    limit: u64,
    /// The unterminated lines of standard output and standard error, which are not part of the merged output yet.
    partial: [PartialLine; 2],
    /// The stream whose line the merged output ends in, as an index into `partial`.
    ends_in_line_of: Option<usize>,
    /// The finished chunks that are not known to be stored, by their first byte.
    sealed: BTreeMap<u64, Piece>,
    /// The last chunk, which is stored again whenever it has grown.
    open: Piece,
    stderr: StderrEnd,
    /// The offsets up to which the chunks and `stderr` are known to be stored.
    stored: u64,
    stderr_stored: u64,
    lacks_start: bool,
    /// Whether a write was attempted, and may therefore have committed.
    was_sent: bool,
    phase: Phase,
    /// The offset that the current round of writes has to reach.
    #[serde(skip)]
    round_until: Option<u64>,
    #[serde(skip, default = "Instant::now")]
    due_at: Instant,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct PartialLine {
    #[serde(with = "bytes_as_string")]
    bytes: Vec<u8>,
    #[serde(skip)]
    since: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Phase {
    Running,
    /// The job has exited, but the database does not know yet that the output is complete.
    Ended,
    Done,
}

/// An [`OutputWrite`] before compression.
#[derive(Debug)]
pub(super) struct Flush {
    state: OutputState,
    omit: Range<u64>,
    chunks: Vec<Piece>,
    stderr: Vec<Piece>,
}

impl Recording {
    pub(super) fn new(job: JobName, limit: u64, lacks_start: bool) -> Self {
        Self {
            job,
            limit,
            partial: Default::default(),
            ends_in_line_of: None,
            sealed: BTreeMap::new(),
            open: Piece::default(),
            stderr: StderrEnd::default(),
            stored: 0,
            stderr_stored: 0,
            lacks_start,
            was_sent: false,
            phase: Phase::Running,
            round_until: None,
            due_at: Instant::now(),
        }
    }

    /// Adds bytes as they were read from a stream.
    pub(super) fn push(&mut self, stream: &'static str, bytes: &[u8]) {
        if self.due_at().is_none() {
            // Most runs end before this, and short output then needs no write at all.
            self.due_at = Instant::now() + FLUSH_INTERVAL;
        }
        let stream = usize::from(stream == STDERR);
        let (lines, rest) = bytes.split_at(bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1));
        if !lines.is_empty() {
            self.release_partial_line(stream);
            self.append(stream, lines);
        }
        if !rest.is_empty() {
            let partial = &mut self.partial[stream];
            partial.since.get_or_insert_with(Instant::now);
            partial.bytes.extend_from_slice(rest);
            if partial.bytes.len() > MAX_PARTIAL_LINE {
                self.release_partial_line(stream);
            }
        }
    }

    /// Notes that the job has exited. `is_in_row` says that the run's row gets all of the output.
    pub(super) fn end(&mut self, is_in_row: bool) {
        (0..2).for_each(|stream| self.release_partial_line(stream));
        // The row has only escaped text, from which the web UI cannot always restore colours and progress bars.
        let is_in_row = is_in_row && !self.sealed.values().chain([&self.open]).any(|piece| is_ambiguous(&piece.bytes));
        let needs_write = self.was_sent || (self.open.end() > 0 && !is_in_row);
        self.phase = if needs_write { Phase::Ended } else { Phase::Done };
        self.due_at = self.due_at.min(Instant::now());
    }

    pub(super) fn has_ended(&self) -> bool {
        self.phase != Phase::Running
    }

    /// Moves the content into a new value, and leaves nothing to write.
    pub(super) fn take(&mut self) -> Self {
        let empty = Self::new(self.job.clone(), self.limit, false);
        std::mem::replace(self, empty)
    }

    /// Returns when the next write is due, or `None` if the database has everything.
    pub(super) fn due_at(&self) -> Option<Instant> {
        let has_news = self.stored < self.open.end() || self.partial.iter().any(|line| !line.bytes.is_empty());
        (self.phase == Phase::Ended || (self.phase == Phase::Running && has_news)).then_some(self.due_at)
    }

    /// Returns the number of bytes that are waiting for the database.
    pub(super) fn unstored(&self) -> usize {
        self.sealed.values().chain([&self.open]).chain(self.stderr.pieces()).map(|piece| piece.bytes.len()).sum()
    }

    /// Returns the next write, with chunks of about `budget` bytes at most. Nothing is forgotten before [`Self::confirm`].
    pub(super) fn flush(&mut self, budget: usize) -> Flush {
        for stream in 0..2 {
            if self.partial[stream].since.is_none_or(|since| since.elapsed() >= PARTIAL_LINE_WAIT) {
                self.release_partial_line(stream);
            }
        }
        // A job that prints slowly would otherwise rewrite a large chunk each time.
        if self.open.bytes.len() >= self.chunk_target() / 16 && self.ends_in_line_of.is_none() {
            self.seal();
        }
        let written = self.open.end();
        self.was_sent = true;
        self.round_until.get_or_insert(written);
        let (mut chunks, mut size, mut has_all) = (Vec::new(), 0, true);
        for piece in self.sealed.values().chain([&self.open]).filter(|piece| !piece.bytes.is_empty()) {
            if size >= budget {
                has_all = false;
                break;
            }
            size += piece.bytes.len();
            chunks.push(piece.clone());
        }
        // Within the head, the chunks keep standard error too.
        let needs_stderr = written > self.head_size() && self.stderr.end() > self.stderr_stored;
        let stderr = if needs_stderr { self.stderr.pieces().cloned().collect() } else { Vec::new() };
        let is_complete = has_all && self.has_ended();
        let state = OutputState { written, is_complete, lacks_start: self.lacks_start, is_pruned: false };
        Flush { state, omit: self.omitted(), chunks, stderr }
    }

    /// Notes that `flush` has committed.
    pub(super) fn confirm(&mut self, flush: &Flush) {
        self.stored = flush.chunks.last().map_or(self.stored, Piece::end);
        self.stderr_stored = flush.stderr.last().map_or(self.stderr_stored, Piece::end);
        self.sealed.retain(|_, piece| piece.end() > self.stored);
        if flush.state.is_complete {
            self.phase = Phase::Done;
        }
        let is_round_over = self.round_until.take_if(|until| *until <= self.stored).is_some();
        let pause = if is_round_over && self.phase == Phase::Running { FLUSH_INTERVAL } else { Duration::ZERO };
        self.due_at = Instant::now() + pause;
    }

    fn release_partial_line(&mut self, stream: usize) {
        let line = std::mem::take(&mut self.partial[stream]);
        if !line.bytes.is_empty() {
            self.append(stream, &line.bytes);
        }
    }

    /// Appends bytes of one stream to the merged output, on a new line if the other stream has left one unterminated.
    fn append(&mut self, stream: usize, mut bytes: &[u8]) {
        if let Some(other) = self.ends_in_line_of.filter(|other| *other != stream) {
            self.append(other, b"\n");
        }
        self.ends_in_line_of = (!bytes.ends_with(b"\n")).then_some(stream);
        let target = self.chunk_target();
        if stream == 1 {
            self.stderr.push(self.open.end(), bytes, target);
        }
        // A chunk ends with the first line that ends beyond the target size, or else at twice that size.
        while !bytes.is_empty() {
            let room = 2 * target - self.open.bytes.len();
            let skip = room.saturating_sub(target);
            let line_end = bytes.iter().take(room).skip(skip).position(|byte| *byte == b'\n').map(|at| skip + at + 1);
            let (taken, rest) = bytes.split_at(line_end.unwrap_or(room.min(bytes.len())));
            self.open.bytes.extend_from_slice(taken);
            if line_end.is_some() || taken.len() == room {
                self.seal();
            }
            bytes = rest;
        }
        let omitted = self.omitted();
        while let Some(first_byte) = self.sealed.range(omitted.clone()).next().map(|(first_byte, _)| *first_byte) {
            self.sealed.remove(&first_byte);
        }
    }

    fn seal(&mut self) {
        let next = Piece { offset: self.open.end(), bytes: Vec::new() };
        let mut sealed = std::mem::replace(&mut self.open, next);
        sealed.bytes.shrink_to_fit();
        self.sealed.insert(sealed.offset, sealed);
    }

    /// Returns the range in which the chunks start that are no longer kept.
    fn omitted(&self) -> Range<u64> {
        let (written, head) = (self.open.end(), self.head_size());
        // The head's last chunk can extend two target sizes beyond it, and standard error takes a third.
        let tail = self.limit - head - 3 * self.chunk_target() as u64;
        head..if written > self.limit { written - tail } else { head }
    }

    fn head_size(&self) -> u64 {
        self.limit / 2
    }

    fn chunk_target(&self) -> usize {
        usize::try_from((self.limit / 32).min(MAX_CHUNK_TARGET)).expect("the size is small")
    }
}

impl Flush {
    /// Returns the number of bytes before compression.
    pub(super) fn size(&self) -> usize {
        self.chunks.iter().chain(&self.stderr).map(|piece| piece.bytes.len()).sum()
    }

    pub(super) fn compress(&self, run: RunId) -> OutputWrite {
        let chunk = |first_byte: Option<u64>, pieces: &[Piece]| {
            pieces.last().map(|last| Chunk { first_byte, end_byte: last.end(), data: chunk::encode(pieces) })
        };
        let ranges = self.chunks.iter().filter_map(|piece| chunk(Some(piece.offset), std::slice::from_ref(piece)));
        let chunks = chunk(None, &self.stderr).into_iter().chain(ranges).collect();
        OutputWrite { run, state: self.state, omit: self.omit.clone(), chunks }
    }
}
