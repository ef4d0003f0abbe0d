//! Keeps the last 8 KiB of a run's output, for the run history and for live display.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::bytes_as_string;
use super::escape::escape_line;
use crate::trigger::RunId;

const TAIL_SIZE: usize = 8 * 1024;

/// The end of both streams, in the order of arrival. The bytes are kept raw and escaped only when they are read.
/// Serialized as part of the handover state.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(in crate::run) struct Tail {
    #[serde(with = "bytes_as_string")]
    bytes: Vec<u8>,
    /// Whether the beginning of the first line has been discarded.
    starts_in_line: bool,
    /// The number of non-empty blocks so far, which lets a viewer detect new output.
    #[serde(skip)]
    written: u64,
}

pub(super) type SharedTail = Arc<Mutex<Tail>>;

impl Tail {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.written += u64::from(!bytes.is_empty());
        let from = bytes.len().saturating_sub(TAIL_SIZE);
        if from > 0 {
            self.bytes.clear();
            self.starts_in_line = bytes[from - 1] != b'\n';
        }
        self.bytes.extend_from_slice(&bytes[from..]);
        // End the line, because the next block may come from the other stream.
        if self.bytes.last().is_some_and(|byte| *byte != b'\n') {
            self.bytes.push(b'\n');
        }
        if self.bytes.len() > 4 * TAIL_SIZE {
            let surplus = self.bytes.len() - TAIL_SIZE;
            self.starts_in_line = self.bytes[surplus - 1] != b'\n';
            self.bytes.drain(..surplus);
        }
    }

    /// Returns the last whole lines that fit into 8 KiB, each with a line feed, or the end of a single longer line.
    /// Returns `None` if there was no output.
    pub(super) fn text(&self) -> Option<String> {
        let text: String = self
            .bytes
            .split_inclusive(|byte| *byte == b'\n')
            .fold(String::new(), |text, line| text + &escape_line(line.strip_suffix(b"\n").unwrap_or(line)) + "\n");
        let from = text.ceil_char_boundary(text.len().saturating_sub(TAIL_SIZE));
        let starts_in_line = if from == 0 { self.starts_in_line } else { !text[..from].ends_with('\n') };
        let text = &text[from..];
        let next_line = text.find('\n').map_or(text.len(), |at| at + 1);
        let text = if starts_in_line && next_line < text.len() { &text[next_line..] } else { text };
        (!text.is_empty()).then(|| text.to_owned())
    }
}

/// A registry of the last 8 KiB of output of each active run on this host. Clones share the registry.
#[derive(Clone, Debug, Default)]
pub struct LiveOutputs {
    runs: Arc<Mutex<HashMap<RunId, SharedTail>>>,
}

impl std::panic::UnwindSafe for LiveOutputs {}
impl std::panic::RefUnwindSafe for LiveOutputs {}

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

    fn tail_of(pieces: impl IntoIterator<Item = Vec<u8>>) -> Option<String> {
        let mut tail = Tail::default();
        for piece in pieces {
            tail.push(&piece);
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
