//! The stored format of a chunk: a gzip stream of pieces, each with a 64-bit offset and a 32-bit length in big-endian
//! order before its bytes. Other versions read it, so it must not change.

use std::io::{Read, Write};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

use crate::run::output::stderr_end::Piece;

/// Twice the size of the largest chunk that is written. A damaged one cannot expand beyond it.
const MAX_DECODED: u64 = 128 * 1024;

pub(super) fn encode(pieces: &[Piece]) -> Vec<u8> {
    let mut plain = Vec::new();
    for Piece { offset, bytes } in pieces {
        plain.extend(offset.to_be_bytes());
        plain.extend(u32::try_from(bytes.len()).expect("a piece has at most 64 KiB").to_be_bytes());
        plain.extend_from_slice(bytes);
    }
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(&plain).and_then(|()| encoder.finish()).expect("writing to a Vec cannot fail")
}

/// Returns `None` if the chunk is damaged or too large.
pub(super) fn decode(data: &[u8]) -> Option<Vec<Piece>> {
    let mut plain = Vec::new();
    let size = GzDecoder::new(data).take(MAX_DECODED).read_to_end(&mut plain).ok()?;
    let (mut rest, mut pieces) = (plain.as_slice(), Vec::new());
    while !rest.is_empty() {
        let (offset, after_offset) = rest.split_first_chunk()?;
        let (length, after_length) = after_offset.split_first_chunk()?;
        let (bytes, after_bytes) = after_length.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
        pieces.push(Piece { offset: u64::try_from(i64::from_be_bytes(*offset)).ok()?, bytes: bytes.to_vec() });
        rest = after_bytes;
    }
    ((size as u64) < MAX_DECODED).then_some(pieces)
}
