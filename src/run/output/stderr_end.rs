//! Keeps the last lines of standard error, which any amount of standard output must not displace.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::bytes_as_string;

/// What a piece costs beyond its bytes. Counting it bounds the number of pieces.
const PIECE_OVERHEAD: usize = 12;

/// Consecutive bytes of a run's output, in which both streams are merged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Piece {
    pub(super) offset: u64,
    #[serde(with = "bytes_as_string")]
    pub(super) bytes: Vec<u8>,
}

impl Piece {
    pub(super) fn end(&self) -> u64 {
        self.offset + self.bytes.len() as u64
    }
}

/// Serialized as part of the handover state.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct StderrEnd {
    pieces: VecDeque<Piece>,
    size: usize,
}

impl StderrEnd {
    /// Adds the bytes at `offset` of the merged output, and discards the oldest ones beyond `limit`.
    pub(super) fn push(&mut self, offset: u64, bytes: &[u8], limit: usize) {
        match self.pieces.back_mut() {
            _ if bytes.is_empty() => return,
            Some(last) if last.end() == offset => last.bytes.extend_from_slice(bytes),
            _ => {
                self.pieces.push_back(Piece { offset, bytes: bytes.to_vec() });
                self.size += PIECE_OVERHEAD;
            }
        }
        self.size += bytes.len();
        while self.size > limit
            && let Some(first) = self.pieces.front_mut()
        {
            let surplus = self.size - limit;
            if surplus >= first.bytes.len() {
                self.size -= first.bytes.len() + PIECE_OVERHEAD;
                self.pieces.pop_front();
                continue;
            }
            // Start at a line, unless that would discard much more than necessary.
            let next_line = first.bytes[surplus - 1..].iter().take(limit / 4).position(|byte| *byte == b'\n');
            let cut = next_line.map(|at| surplus + at).filter(|cut| *cut < first.bytes.len()).unwrap_or(surplus);
            *first = Piece { offset: first.offset + cut as u64, bytes: first.bytes[cut..].to_vec() };
            self.size -= cut;
        }
    }

    pub(super) fn pieces(&self) -> impl Iterator<Item = &Piece> {
        self.pieces.iter()
    }

    /// Returns the offset after the last byte, or 0 if there is none.
    pub(super) fn end(&self) -> u64 {
        self.pieces.back().map_or(0, Piece::end)
    }

    /// Returns the bytes that precede `offset`.
    pub(super) fn before(&self, offset: u64) -> Vec<u8> {
        let count = |piece: &Piece| usize::try_from(offset.saturating_sub(piece.offset)).unwrap_or(usize::MAX);
        self.pieces.iter().flat_map(|piece| piece.bytes.iter().take(count(piece))).copied().collect()
    }
}
