//! Splits a byte stream into blocks of whole lines, in bounded memory.

use std::io;

use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe;

use super::bytes_as_string;
use super::dropped::Amount;
use crate::job::secrets::Secrets;

/// Lines of more than this many bytes, before escaping, are cut into several pieces.
const MAX_LINE: usize = 16 * 1024;
const READ_SIZE: usize = 16 * 1024;

/// Holds back the incomplete last line of one stream. Allocates only once the pipe is readable. Serialized as part of
/// the handover state.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct LineBuffer {
    #[serde(with = "bytes_as_string")]
    bytes: Vec<u8>,
    /// The number of leading bytes that have already been returned in a block.
    taken: usize,
}

/// Whole lines of one stream. The last one lacks its line feed if it is too long or ends the stream.
#[derive(Clone, Copy, Debug)]
pub(super) struct Block<'a> {
    pub(super) bytes: &'a [u8],
    /// Whether the stream ends with this block.
    is_last: bool,
}

/// One line, without its line feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Line<'a> {
    pub(super) bytes: &'a [u8],
    /// Whether the line is too long and continues in the next one.
    pub(super) is_cut: bool,
    /// The size including the line feed.
    pub(super) amount: Amount,
}

impl LineBuffer {
    /// Waits for data and returns the number of bytes read, which is 0 at end of file. Cancel safe.
    pub(super) async fn fill(&mut self, pipe: &pipe::Receiver) -> io::Result<usize> {
        loop {
            pipe.readable().await?;
            self.bytes.drain(..std::mem::take(&mut self.taken));
            self.bytes.reserve_exact(READ_SIZE);
            match pipe.try_read_buf(&mut self.bytes) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                result => return result,
            }
        }
    }

    /// Reads what is in the pipe, without waiting.
    pub(super) fn fill_now(&mut self, pipe: &pipe::Receiver) {
        let from = self.bytes.len();
        self.bytes.resize(from + unread_len(pipe), 0);
        let size = rustix::io::read(pipe, &mut self.bytes[from..]).unwrap_or(0);
        self.bytes.truncate(from + size);
    }

    /// Returns the bytes that have not been returned in a block.
    pub(super) fn pending(&self) -> &[u8] {
        &self.bytes[self.taken..]
    }

    /// Appends bytes that were read into another buffer.
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.bytes.drain(..std::mem::take(&mut self.taken));
        self.bytes.extend_from_slice(bytes);
    }

    /// Applies [`Secrets::mask`] to the pending bytes, from which both positions count.
    pub(super) fn mask(&mut self, secrets: &Secrets, from: usize, is_last: bool) -> usize {
        secrets.mask(&mut self.bytes, self.taken + from, is_last) - self.taken
    }

    /// Consumes the complete lines, or everything if the stream has ended.
    pub(super) fn take(&mut self, is_last: bool) -> Block<'_> {
        self.take_within(self.pending().len(), is_last)
    }

    /// Like [`Self::take`], for the first `length` pending bytes.
    pub(super) fn take_within(&mut self, length: usize, is_last: bool) -> Block<'_> {
        let rest = &self.bytes[self.taken..][..length];
        let size = if is_last { rest.len() } else { complete_len(rest) };
        self.taken += size;
        Block { bytes: &rest[..size], is_last }
    }
}

impl<'a> Block<'a> {
    /// Iterates over the lines, each at most [`MAX_LINE`] bytes long.
    pub(super) fn lines(self) -> impl Iterator<Item = Line<'a>> {
        let Self { bytes: mut rest, is_last } = self;
        std::iter::from_fn(move || {
            let window = rest.get(..=MAX_LINE).unwrap_or(rest);
            let (size, newline_len) = match window.iter().position(|byte| *byte == b'\n') {
                Some(at) => (at, 1),
                None if rest.is_empty() => return None,
                None if rest.len() > MAX_LINE => (cut_position(rest), 0),
                None => (rest.len(), 0),
            };
            let line = &rest[..size];
            rest = &rest[size + newline_len..];
            let is_cut = newline_len == 0 && !(is_last && rest.is_empty());
            let amount = Amount { lines: u64::from(!is_cut), bytes: (size + newline_len) as u64 };
            Some(Line { bytes: line, is_cut, amount })
        })
    }

    /// Returns the sum of the amounts of all lines.
    pub(super) fn amount(self) -> Amount {
        let amount = Amount::of(self.bytes);
        let is_unterminated = self.is_last && self.bytes.last().is_some_and(|byte| *byte != b'\n');
        Amount { lines: amount.lines + u64::from(is_unterminated), ..amount }
    }
}

/// Returns the number of bytes in the pipe.
pub(super) fn unread_len(pipe: &pipe::Receiver) -> usize {
    rustix::io::ioctl_fionread(pipe).ok().and_then(|size| usize::try_from(size).ok()).unwrap_or(0)
}

/// Returns the length of the prefix that consists of whole lines and full pieces of an overlong line.
fn complete_len(bytes: &[u8]) -> usize {
    let mut end = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
    while bytes.len() - end > MAX_LINE {
        end += cut_position(&bytes[end..]);
    }
    end
}

/// Returns where to cut an overlong line without splitting a UTF-8 character.
fn cut_position(line: &[u8]) -> usize {
    let is_continuation = |byte: u8| byte & 0b1100_0000 == 0b1000_0000;
    let first = (MAX_LINE - 3..=MAX_LINE).rev().find(|at| !is_continuation(line[*at]));
    // Without a leading byte nearby, no multi-byte character spans the limit.
    first.filter(|at| line[*at] >= 0b1100_0000).unwrap_or(MAX_LINE)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds `pieces` to a buffer and returns each line with its `is_cut` flag.
    fn lines(pieces: &[&[u8]]) -> Vec<(Vec<u8>, bool)> {
        let mut buffer = LineBuffer::default();
        let mut found = Vec::new();
        let mut amount = Amount::default();
        for (n, piece) in pieces.iter().enumerate() {
            buffer.bytes.drain(..std::mem::take(&mut buffer.taken));
            buffer.bytes.extend_from_slice(piece);
            let block = buffer.take(n + 1 == pieces.len());
            let mut remaining = block.amount();
            for line in block.lines() {
                assert!(line.bytes.len() <= MAX_LINE);
                remaining.subtract(line.amount);
                amount.add(line.amount);
                found.push((line.bytes.to_vec(), line.is_cut));
            }
            assert_eq!(remaining, Amount::default(), "a block's amount is the sum of its lines");
            assert!(buffer.bytes.len() - buffer.taken <= MAX_LINE, "memory is bounded");
        }
        assert_eq!(amount.bytes, pieces.concat().len() as u64, "each byte counts");
        found
    }

    #[test]
    fn lines_span_reads_and_an_unterminated_last_line_is_kept() {
        let found = lines(&[b"one\ntw", b"o\n\nre", b"st"]);
        let expected = ["one", "two", "", "rest"].map(|line| (line.as_bytes().to_vec(), false));
        assert_eq!(found, expected);
        assert_eq!(lines(&[b"", b"whole\n", b""]), [(b"whole".to_vec(), false)]);
    }

    #[test]
    fn an_overlong_line_is_cut_and_flagged() {
        let long = vec![b'x'; 3 * MAX_LINE + 1];
        let expected = [(MAX_LINE, true), (MAX_LINE, true), (MAX_LINE, true), (1, false)];
        for piece in [1_000, MAX_LINE, MAX_LINE + 1, long.len()] {
            let found = lines(&long.chunks(piece).collect::<Vec<_>>());
            assert_eq!(found.iter().map(|(line, cut)| (line.len(), *cut)).collect::<Vec<_>>(), expected, "{piece}");
        }
    }

    #[test]
    fn a_line_of_exactly_the_maximum_length_is_not_cut() {
        let line = [vec![b'x'; MAX_LINE], b"\nnext\n".to_vec()].concat();
        for pieces in [vec![line.as_slice()], vec![&line[..MAX_LINE], &line[MAX_LINE..]]] {
            let found = lines(&pieces);
            assert_eq!(
                found.iter().map(|(line, cut)| (line.len(), *cut)).collect::<Vec<_>>(),
                [(MAX_LINE, false), (4, false)]
            );
        }
    }

    #[test]
    fn a_cut_never_splits_a_character() {
        for character in ["é", "€", "🦀"] {
            for shift in 0..4 {
                let text = format!("{}{}", "x".repeat(shift), character.repeat(2 * MAX_LINE / character.len()));
                for piece in [997, MAX_LINE, 1 << 20] {
                    let found = lines(&text.as_bytes().chunks(piece).collect::<Vec<_>>());
                    let parts: Vec<_> = found.iter().map(|(line, _)| str::from_utf8(line).unwrap()).collect();
                    assert_eq!(parts.concat(), text);
                }
            }
        }
    }

    #[test]
    fn invalid_utf8_is_cut_anywhere() {
        for byte in [0x80, 0xbf, 0xc3, 0xff] {
            let found = lines(&[&vec![byte; 2 * MAX_LINE]]);
            assert!(found.iter().map(|(line, _)| line.len()).sum::<usize>() == 2 * MAX_LINE && found.len() <= 3);
        }
    }
}
