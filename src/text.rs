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
        Ok(Self::decode(&bytes))
    }

    /// Decodes UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes.
    pub(crate) fn decode(bytes: &[u8]) -> Self {
        let (decoded, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
        let content = normalize_line_endings(&decoded);
        let mut invalid = Vec::new();
        if has_errors {
            let mut start = 0;
            for line in content.split_inclusive('\n') {
                invalid.extend(line.find(char::REPLACEMENT_CHARACTER).map(|offset| start + offset));
                start += line.len();
            }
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

/// A lone CR ends a line only in a file without any LF. Elsewhere it is data.
fn normalize_line_endings(text: &str) -> String {
    text.replace(if text.contains('\n') { "\r\n" } else { "\r" }, "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(bytes: &[u8]) -> (String, Vec<usize>) {
        let Text { content, invalid } = Text::decode(bytes);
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
        let text = Text::decode(b"# Gr\xf6\xdfe\r\nA=b\nB=\xff");
        assert_eq!(text.as_str(), "# Gr\u{fffd}\u{fffd}e\nA=b\nB=\u{fffd}");
        assert_eq!(text.invalid_offsets(), [4, 18]);
        assert!(text.is_valid(0..4) && text.is_valid(12..16));
        assert!(!text.is_valid(0..5) && !text.is_valid(16..21));
        assert!(decode("A=\u{fffd}".as_bytes()).1.is_empty(), "a real replacement character is valid");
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
