//! Reads the text files that users write, however their editor saved them.
//!
//! A byte order mark is removed, UTF-16 is converted, and line endings become `\n`. Bytes that are not valid UTF-8 are
//! replaced and their positions recorded, so that each format can ignore them in comments and reject them elsewhere.
//! Every read has a size limit. [`spelling`] suggests corrections for the names that users write, and
//! [`escape`] makes their text safe to display. [`styled`] and [`tail`] do the same for the output of their jobs.

pub(crate) mod escape;
pub(crate) mod spelling;
pub(crate) mod styled;
pub(crate) mod tail;

use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use rustix::fs::OFlags;

const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";

/// The decoded contents of a file. Not `Debug`, because it may hold secrets.
pub(crate) struct Text {
    content: String,
    /// The offset in `content` of the first replacement character of each line that had invalid bytes, in order.
    invalid: Vec<usize>,
}

impl Text {
    /// Reads to the end. Input longer than `max_bytes` is an error of kind [`io::ErrorKind::FileTooLarge`].
    pub(crate) fn read(reader: impl Read, max_bytes: u64) -> io::Result<Self> {
        let mut bytes = Vec::new();
        reader.take(max_bytes + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > max_bytes {
            let message = format!("it is larger than {}", describe_size(max_bytes));
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
        }
        Ok(Self::decode(bytes))
    }

    /// Decodes UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes.
    pub(crate) fn decode(bytes: Vec<u8>) -> Self {
        let mut bytes = match bytes.as_slice() {
            [0xff, 0xfe, rest @ ..] => utf16_to_utf8(rest, u16::from_le_bytes),
            [0xfe, 0xff, rest @ ..] => utf16_to_utf8(rest, u16::from_be_bytes),
            _ => bytes,
        };
        if bytes.starts_with(UTF8_BOM) {
            bytes.drain(..UTF8_BOM.len());
        }
        normalize_line_endings(&mut bytes);
        match String::from_utf8(bytes) {
            Ok(content) => Self { content, invalid: Vec::new() },
            Err(error) => Self::replace_invalid(error.as_bytes()),
        }
    }

    fn replace_invalid(bytes: &[u8]) -> Self {
        let (mut content, mut invalid) = (String::with_capacity(bytes.len()), Vec::new());
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            if let Err(error) = str::from_utf8(line) {
                invalid.push(content.len() + error.valid_up_to());
            }
            content.push_str(&String::from_utf8_lossy(line));
        }
        Self { content, invalid }
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.content
    }

    pub(crate) fn into_string(self) -> String {
        self.content
    }

    /// Returns the offset of the first invalid byte of each line that has one. Later ones are not recorded, because a
    /// comment always extends to the end of its line.
    pub(crate) fn invalid_offsets(&self) -> &[usize] {
        &self.invalid
    }

    /// Returns whether `range`, which must not start after a comment has begun, was valid in the file.
    pub(crate) fn is_valid(&self, range: Range<usize>) -> bool {
        let next = self.invalid.partition_point(|offset| *offset < range.start);
        self.invalid.get(next).is_none_or(|offset| *offset >= range.end)
    }
}

/// Opens a regular file; anything else is an error of kind [`io::ErrorKind::InvalidInput`]. The metadata comes from the
/// descriptor, so it describes the file that is read even if the path is replaced.
pub(crate) fn open_regular(path: &Path) -> io::Result<(File, Metadata)> {
    // Without O_NONBLOCK, opening a named pipe blocks until it has a writer. Regular files ignore the flag.
    let file = OpenOptions::new().read(true).custom_flags(OFlags::NONBLOCK.bits().cast_signed()).open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a regular file"));
    }
    Ok((file, metadata))
}

/// Formats a size limit in the largest unit that divides it.
pub(crate) fn describe_size(bytes: u64) -> String {
    let unit = [(20, "MiB"), (10, "KiB")].into_iter().find(|(shift, _)| bytes.trailing_zeros() >= *shift);
    unit.map_or_else(|| format!("{bytes} bytes"), |(shift, name)| format!("{} {name}", bytes >> shift))
}

/// An unpaired surrogate or a final odd byte becomes a byte that is invalid in UTF-8.
fn utf16_to_utf8(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Vec<u8> {
    let (units, odd) = bytes.as_chunks();
    let mut utf8 = Vec::with_capacity(units.len());
    for decoded in char::decode_utf16(units.iter().copied().map(unit)) {
        match decoded {
            Ok(character) => utf8.extend(character.encode_utf8(&mut [0; 4]).bytes()),
            Err(_) => utf8.push(0xff),
        }
    }
    utf8.extend(odd.iter().map(|_| 0xff));
    utf8
}

/// A lone CR ends a line only in a file without any LF. Elsewhere it is data.
fn normalize_line_endings(bytes: &mut Vec<u8>) {
    if !bytes.contains(&b'\r') {
        return;
    }
    if !bytes.contains(&b'\n') {
        bytes.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        return;
    }
    let lines = bytes.split_inclusive(|byte| *byte == b'\n');
    let parts = lines.flat_map(|line| line.strip_suffix(b"\r\n").map_or([line, b""], |content| [content, b"\n"]));
    *bytes = parts.flatten().copied().collect();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(bytes: &[u8]) -> (String, Vec<usize>) {
        let Text { content, invalid } = Text::decode(bytes.to_vec());
        (content, invalid)
    }

    #[test]
    fn every_encoding_and_line_ending_gives_the_same_text() {
        let clean = "a = \"größe 🕒\"\n\nb\n";
        for text in [clean.to_owned(), clean.replace('\n', "\r\n"), clean.replace('\n', "\r")] {
            let marked = format!("\u{feff}{text}");
            let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [text.as_bytes(), marked.as_bytes(), &little, &big] {
                assert_eq!(decode(bytes), (clean.to_owned(), Vec::new()), "{bytes:?}");
            }
        }
    }

    #[test]
    fn a_carriage_return_inside_a_line_is_kept() {
        assert_eq!(decode(b"a\rb\r\nc\n").0, "a\rb\nc\n");
    }

    #[test]
    fn records_the_first_invalid_byte_of_each_line() {
        let text = Text::decode(b"# Gr\xf6\xdfe\r\nA=\xef\xbf\xbd\nB=\xff".to_vec());
        assert_eq!(text.as_str(), "# Gr\u{fffd}\u{fffd}e\nA=\u{fffd}\nB=\u{fffd}");
        assert_eq!(text.invalid_offsets(), [4, 20]);
        assert!(text.is_valid(0..4) && text.is_valid(12..18), "a real replacement character is valid");
        assert!(!text.is_valid(0..5) && !text.is_valid(18..23));
        assert_eq!(decode(b"\xff\xfea\x00\x00\xd8").1, [1], "an unpaired surrogate");
        assert_eq!(decode(b"\xff\xfea\x00b").1, [1], "an odd length");
    }

    #[test]
    fn stops_reading_at_the_limit() {
        assert!(Text::read(&[b'a'; 1024][..], 1024).is_ok());
        let error = Text::read(io::repeat(b'a'), 1024).err().unwrap();
        assert_eq!((error.kind(), &*error.to_string()), (io::ErrorKind::FileTooLarge, "it is larger than 1 KiB"));
    }
}
