//! Keeps the last 8 KiB of a run's output, for the run history and for live display.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::escape::{LineFormat, escape_line};
use super::stderr_end::StderrEnd;
use super::stored::Recordings;
use super::{STDERR, bytes_as_string};
use crate::trigger::RunId;

pub(crate) const TAIL_SIZE: usize = 8 * 1024;

/// The part of the tail that standard error keeps if later standard output would displace it.
const STDERR_SHARE: usize = 2 * 1024;
pub(crate) const STDOUT_OMITTED: &str = "[... standard output omitted ...]\n";

/// Returns whether `tail` is all of a run's output. A tail that lacks something is never this short.
pub(crate) fn is_whole_tail(tail: &str) -> bool {
    tail.len() < 2 * 1024
}

/// The end of both streams, in the order of arrival. The bytes are kept raw and escaped only when they are read.
/// Serialized as part of the handover state.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(in crate::run) struct Tail {
    #[serde(with = "bytes_as_string")]
    bytes: Vec<u8>,
    /// Whether the beginning of the first line has been discarded.
    starts_in_line: bool,
    /// The number of bytes that came before `bytes`.
    discarded: u64,
    stderr: StderrEnd,
    /// The number of non-empty blocks so far, which lets a viewer detect new output.
    #[serde(skip)]
    written: u64,
}

pub(super) type SharedTail = Arc<Mutex<Tail>>;

impl Tail {
    pub(super) fn push(&mut self, stream: &'static str, bytes: &[u8]) {
        let Some(last) = bytes.last() else { return };
        self.written += 1;
        let (offset, from) = (self.end(), self.bytes.len());
        self.bytes.extend_from_slice(bytes);
        // End the line, because the next block may come from the other stream.
        if *last != b'\n' {
            self.bytes.push(b'\n');
        }
        if stream == STDERR {
            self.stderr.push(offset, &self.bytes[from..], 2 * STDERR_SHARE);
        }
        if self.bytes.len() > 4 * TAIL_SIZE {
            let most = self.bytes.len() - TAIL_SIZE;
            // Do not split a UTF-8 character.
            let surplus = (most - 3..=most).rev().find(|at| self.bytes[*at] & 0xc0 != 0x80).unwrap_or(most);
            self.starts_in_line = self.bytes[surplus - 1] != b'\n';
            self.discarded += surplus as u64;
            self.bytes.drain(..surplus);
        }
    }

    /// Returns the last lines that fit into 8 KiB, each with a line feed. If they do not include the last lines of
    /// standard error, those come first. Returns `None` if there was no output.
    pub(super) fn text(&self) -> Option<String> {
        self.formatted(escape_line)
    }

    fn formatted(&self, format: LineFormat) -> Option<String> {
        let split = |limit: usize| {
            let (text, size) = last_lines(&self.bytes, self.starts_in_line, limit, format);
            (self.stderr.before(self.end() - size as u64), text)
        };
        let (displaced, text) = split(TAIL_SIZE);
        let stderr_shown = self.stderr.before(u64::MAX).len() - displaced.len();
        if displaced.is_empty() || stderr_shown >= STDERR_SHARE {
            return (!text.is_empty()).then_some(text);
        }
        let (displaced, text) = split(TAIL_SIZE - STDERR_SHARE - STDOUT_OMITTED.len());
        Some(last_lines(&displaced, false, STDERR_SHARE, format).0 + STDOUT_OMITTED + &text)
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns whether output may have come before [`Self::bytes`].
    pub(super) fn may_lack_start(&self) -> bool {
        self.bytes.len() >= TAIL_SIZE
    }

    fn end(&self) -> u64 {
        self.discarded + self.bytes.len() as u64
    }
}

/// Formats the last lines of `bytes` that fit into `limit`, and also returns their size in `bytes`. The text starts
/// within a line only if it would otherwise fill less than half of the limit.
fn last_lines(bytes: &[u8], starts_in_line: bool, limit: usize, format: LineFormat) -> (String, usize) {
    let (mut lines, mut room, mut size) = (Vec::new(), limit, 0);
    for line in bytes.split_inclusive(|byte| *byte == b'\n').rev() {
        let mut text = format(line.trim_suffix(b"\n")).into_owned() + "\n";
        let is_cut = text.len() > room || (starts_in_line && size + line.len() == bytes.len());
        if is_cut && room <= limit / 2 {
            break;
        }
        text.drain(..text.ceil_char_boundary(text.len().saturating_sub(room)));
        room -= text.len();
        size += line.len();
        lines.push(text);
        if is_cut {
            break;
        }
    }
    (lines.into_iter().rev().collect(), size)
}

/// A registry of the last 8 KiB of output of each active run on this host. Clones share the registry.
#[derive(Clone, Debug, Default)]
pub struct LiveOutputs {
    runs: Arc<Mutex<HashMap<RunId, SharedTail>>>,
    /// The output that is on its way to the database.
    pub(crate) recordings: Arc<Recordings>,
}

/// Removes a run from [`LiveOutputs`] when it is dropped.
pub(in crate::run) struct LiveOutputGuard<'a>(&'a LiveOutputs, RunId);

impl LiveOutputs {
    pub(in crate::run) fn register(&self, run: RunId, tail: SharedTail) -> LiveOutputGuard<'_> {
        self.runs.lock().insert(run, tail);
        LiveOutputGuard(self, run)
    }

    /// Returns the run's last lines, each with a line feed, or `None` if the run is not active here.
    pub fn last_lines(&self, run: RunId) -> Option<String> {
        let tail = self.runs.lock().get(&run).cloned()?;
        Some(tail.lock().text().unwrap_or_default())
    }

    /// Like [`Self::last_lines`], but with control characters. Pass the result through a [`Styler`](super::Styler).
    pub(crate) fn unescaped_lines(&self, run: RunId) -> Option<String> {
        let tail = self.runs.lock().get(&run).cloned()?;
        Some(tail.lock().formatted(String::from_utf8_lossy).unwrap_or_default())
    }

    /// Returns a counter that increases whenever the run writes output, or `None` if the run is not active here.
    pub fn written(&self, run: RunId) -> Option<u64> {
        self.runs.lock().get(&run).map(|tail| tail.lock().written)
    }
}

impl Drop for LiveOutputGuard<'_> {
    fn drop(&mut self) {
        self.0.runs.lock().remove(&self.1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::output::STDOUT;

    fn tail_of(pieces: impl IntoIterator<Item = Vec<u8>>) -> Option<String> {
        let mut tail = Tail::default();
        for piece in pieces {
            tail.push(STDOUT, &piece);
            assert!(tail.bytes.len() <= 4 * TAIL_SIZE + 1);
        }
        tail.text()
    }

    #[test]
    fn the_tail_is_bounded_and_keeps_the_last_lines() {
        assert_eq!(tail_of([]), None);
        assert_eq!(tail_of([b"one\n".to_vec(), b"\n".to_vec(), b"two".to_vec()]).as_deref(), Some("one\n\ntwo\n"));
        let line = |n: u32| format!("line {n}\n");
        for at_once in [1, 100, 10_000] {
            let all: Vec<String> = (0..10_000).map(line).collect();
            let text = tail_of(all.chunks(at_once).map(|lines| lines.concat().into_bytes())).unwrap();
            assert!((TAIL_SIZE - 9..=TAIL_SIZE).contains(&text.len()), "{}", text.len());
            assert!(text.starts_with("line ") && text.ends_with("line 9998\nline 9999\n"), "{text}");
        }
    }

    #[test]
    fn the_end_of_standard_error_is_kept_however_much_standard_output_follows() {
        for lines_after in [0, 100, 1_300, 1_700, 5_000, 100_000] {
            let mut tail = Tail::default();
            tail.push(STDERR, &b"noise\n".repeat(10_000));
            tail.push(STDERR, b"FATAL\n");
            (0..lines_after).for_each(|n| tail.push(STDOUT, format!("{n}\n").as_bytes()));
            tail.push(STDERR, b"exiting");
            (0..lines_after).for_each(|n| tail.push(STDOUT, format!("{n}\n").as_bytes()));
            tail.push(STDOUT, b"last\n");
            let text = tail.text().unwrap();
            assert!(text.contains("noise\nFATAL\n") && text.ends_with("\nlast\n"), "{lines_after}: {text}");
            assert_eq!(text.matches("\nexiting\n").count(), 1, "{lines_after}");
            assert!(text.len() <= TAIL_SIZE && !is_whole_tail(&text));
        }
    }

    #[test]
    fn a_tail_that_lacks_something_is_never_taken_for_the_whole_output() {
        let long_then_short = [vec![b'x'; 5 * TAIL_SIZE], b"\nend\n".to_vec()].concat();
        for output in [long_then_short, b"\r\n".repeat(5 * TAIL_SIZE)] {
            assert!(!is_whole_tail(&tail_of([output]).unwrap()));
        }
    }

    #[test]
    fn the_tail_keeps_the_end_of_an_overlong_line() {
        let text = tail_of([[b"short\n".to_vec(), vec![b'x'; 2 * TAIL_SIZE], b" end\n".to_vec()].concat()]).unwrap();
        assert_eq!(text.len(), TAIL_SIZE);
        assert!(text.starts_with("xx") && text.ends_with("x end\n"));
        let text = tail_of([format!("a{}", "🦀".repeat(TAIL_SIZE)).into_bytes()]).unwrap();
        assert!(
            (TAIL_SIZE - 4..=TAIL_SIZE).contains(&text.len()) && text.chars().all(|c| "🦀\n".contains(c)),
            "{text}"
        );
        let text = tail_of([vec![0x1b; TAIL_SIZE]]).unwrap();
        assert!(text.len() <= TAIL_SIZE && text.ends_with("\\u{1b}\n"), "the limit applies after escaping");
    }
}
