//! Turns ranges of a run's output into text that is safe to display, and explains what is missing from it.

use std::collections::VecDeque;

use tokio::task::spawn_blocking;

use super::chunk;
use crate::run::output::escape::escape_line;
use crate::run::output::is_whole_tail;
use crate::run::output::stderr_end::Piece;
use crate::store::output::{CHUNKS_PER_READ, Chunk, OutputState};
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::{RunId, RunState};

/// A position in a run's output. Each byte is rendered at most once and in order, and each gap is marked with its size.
#[derive(Clone, Debug, Default)]
pub(crate) struct Transcript {
    position: u64,
    /// The last bytes before `position`, if their meaning depends on the next: part of a character, or of CRLF.
    held: Vec<u8>,
    is_in_line: bool,
    /// The last lines of standard error. They fill the gaps that they fall into.
    stderr: VecDeque<Piece>,
    /// The text that has not been taken yet.
    text: String,
    omitted: u64,
    state: Option<OutputState>,
    is_unescaped: bool,
}

impl Transcript {
    /// Keeps control characters, so the text is not safe to display until a [`Styler`](crate::run::Styler) has read it.
    pub(crate) fn unescaped() -> Self {
        Self { is_unescaped: true, ..Self::default() }
    }

    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Returns the number of bytes in the gaps so far.
    pub(crate) fn omitted(&self) -> u64 {
        self.omitted
    }

    /// Returns the state at the last [`Self::read`], or `None` if nothing was stored for the run.
    pub(crate) fn state(&self) -> Option<OutputState> {
        self.state
    }

    /// Returns whether the host of a finished run may still be storing output that its row does not have.
    pub(crate) fn awaits_end_of(&self, row: &RunRow) -> bool {
        match self.state {
            Some(state) => !state.is_complete && !has_unobserved_exit(row),
            None => row.output_tail.as_deref().is_some_and(|tail| !is_whole_tail(tail)),
        }
    }

    pub(crate) fn take_text(&mut self) -> String {
        std::mem::take(&mut self.text)
    }

    /// Adds the next stored chunks, and returns whether more are available at once. Cancel safe.
    pub(crate) async fn read(&mut self, store: &Store, run: RunId) -> Result<bool, StoreError> {
        let Some((state, chunks)) = store.read_output(run, self.position).await? else { return Ok(false) };
        let (mut next, has_more) = (self.clone(), chunks.len() == CHUNKS_PER_READ);
        let rendering = spawn_blocking(move || {
            next.add_chunks(state, &chunks);
            next
        });
        *self = rendering.await.map_err(|error| StoreError::Unusable(error.to_string()))?;
        Ok(has_more)
    }

    pub(super) fn add_chunks(&mut self, state: OutputState, chunks: &[Chunk]) {
        self.state = Some(state);
        for Chunk { first_byte, end_byte, data } in chunks {
            match (first_byte, chunk::decode(data)) {
                (None, pieces) => self.stderr = pieces.unwrap_or_default().into(),
                (Some(_), pieces) => {
                    pieces.iter().flatten().for_each(|piece| self.push(piece.offset, &piece.bytes));
                    // A damaged chunk becomes a gap.
                    self.skip_to(*end_byte);
                }
            }
        }
    }

    /// Adds the bytes at `offset`, except those before the current position.
    pub(crate) fn push(&mut self, offset: u64, bytes: &[u8]) {
        self.skip_to(offset);
        self.render(offset, bytes);
    }

    /// Ends the text. Whatever the job is known to have written beyond the current position becomes a gap.
    pub(crate) fn finish(&mut self) {
        // The notices cover output that was pruned entirely.
        if let Some(state) = self.state.filter(|state| !state.is_pruned || self.position > 0) {
            self.skip_to(state.written);
        }
        self.end_line();
    }

    fn skip_to(&mut self, offset: u64) {
        while self.position < offset
            && let Some(piece) = self.stderr.pop_front()
        {
            if piece.offset >= offset {
                self.stderr.push_front(piece);
                break;
            }
            self.mark_gap(piece.offset);
            self.render(piece.offset, &piece.bytes);
        }
        self.mark_gap(offset);
    }

    fn mark_gap(&mut self, until: u64) {
        if until > self.position {
            let size = until - self.position;
            self.end_line();
            if self.is_unescaped {
                // The gap may contain the end of the current style.
                self.text += "\x1b[0m";
            }
            self.text += &format!("[... {size} {} omitted ...]\n", if size == 1 { "byte" } else { "bytes" });
            (self.position, self.omitted) = (until, self.omitted + size);
        }
    }

    fn render(&mut self, offset: u64, bytes: &[u8]) {
        let seen = usize::try_from(self.position.saturating_sub(offset)).unwrap_or(usize::MAX);
        let new = bytes.get(seen..).unwrap_or_default();
        self.position += new.len() as u64;
        let mut bytes = std::mem::take(&mut self.held);
        bytes.extend_from_slice(new);
        self.held = bytes.split_off(bytes.len() - undecided_len(&bytes));
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            let content = line.strip_suffix(b"\n");
            self.push_text(content.unwrap_or(line));
            self.text.extend(content.map(|_| '\n'));
            self.is_in_line = content.is_none();
        }
    }

    fn push_text(&mut self, line: &[u8]) {
        let text = if self.is_unescaped { String::from_utf8_lossy(line) } else { escape_line(line) };
        self.text += &text;
    }

    fn end_line(&mut self) {
        let held = std::mem::take(&mut self.held);
        if std::mem::take(&mut self.is_in_line) || !held.is_empty() {
            self.push_text(&held);
            self.text.push('\n');
        }
    }
}

/// Returns the length of a final carriage return or of an incomplete last character.
fn undecided_len(bytes: &[u8]) -> usize {
    let is_incomplete =
        |size: &usize| str::from_utf8(&bytes[bytes.len() - size..]).is_err_and(|error| error.error_len().is_none());
    if bytes.ends_with(b"\r") { 1 } else { (1..=bytes.len().min(3)).find(is_incomplete).unwrap_or(0) }
}

/// Returns a clause for each way in which the output in the database falls short of what the job wrote. If `transcript`
/// has no text, the clauses assume that the tail in the run's row is shown instead.
pub(crate) fn missing_output(row: &RunRow, transcript: &Transcript) -> Vec<String> {
    let tail = row.output_tail.as_deref().filter(|tail| !tail.is_empty());
    let has_text = transcript.position > 0;
    let mut clauses = Vec::new();
    match transcript.state {
        _ if !has_text && tail.is_some_and(is_whole_tail) => {}
        Some(state) if has_text => {
            if state.lacks_start {
                clauses.push("the beginning may be missing, because storing began after an upgrade".to_owned());
            }
            if transcript.omitted > 0 {
                let cause = if state.is_pruned { "were pruned or not stored" } else { "are not stored" };
                clauses.push(format!("{} of {} bytes {cause}, as marked", transcript.omitted, state.written));
            }
            if row.state.is_final() && !state.is_complete {
                let hint = if tail.is_some() { "; `cronlatch runs show` has the last 8 KiB" } else { "" };
                clauses.push(format!("the end may be missing, because the host has not stored it{hint}"));
            }
        }
        Some(state) if state.is_pruned => {
            let rest = if tail.is_some() { "; showing at most the last 8 KiB" } else { "" };
            clauses.push(format!("the stored output was pruned (`keep` or `max_total` in [output]){rest}"));
        }
        _ if tail.is_some() => clauses.push("the full output is not stored; showing at most the last 8 KiB".to_owned()),
        _ if has_unobserved_exit(row) => {
            clauses.push("no output reached the database, but the job may have written some".to_owned());
        }
        _ => {}
    }
    clauses
}

/// Returns whether the run was lost without a report from its host, which would have included the tail.
fn has_unobserved_exit(row: &RunRow) -> bool {
    row.state == RunState::Lost && row.exit_code.is_none() && row.signal.is_none()
}
