//! Turns a log file into lines of text, in constant memory.
//!
//! It may be compressed with gzip. The decoding rules are those of [`crate::text`], which reads only whole files.

use std::borrow::Cow;
use std::io::{self, BufRead, BufReader, Cursor, Read};

use encoding_rs_io::DecodeReaderBytes;
use flate2::read::MultiGzDecoder;

use crate::contention::MAX_LINE_BYTES;

const BUFFER_BYTES: usize = 64 * 1024;

const GZIP_MAGIC: &[u8] = b"\x1f\x8b";

/// A rotation rule that also matches rotated files compresses them again.
const MAX_GZIP_LAYERS: usize = 4;

pub(super) fn open<'a>(source: impl Read + 'a) -> io::Result<Lines<'a>> {
    let mut input = Peeked::new(source)?;
    for _ in 0..MAX_GZIP_LAYERS {
        if input.head().starts_with(GZIP_MAGIC) {
            input = Peeked::new(MultiGzDecoder::new(input))?;
        }
    }
    let input = Peeked::new(DecodeReaderBytes::new(input))?;
    let ends_with_cr = input.head().contains(&b'\r') && !input.head().contains(&b'\n');
    Ok(Lines::new(input, ends_with_cr))
}

/// Returns whether an error comes from truncated or corrupt gzip data rather than from the operating system.
pub(super) fn is_damage(error: &io::Error) -> bool {
    error.raw_os_error().is_none()
}

/// A reader whose first bytes can be inspected, however few each read of a pipe returns.
struct Peeked<'a> {
    head: Cursor<Vec<u8>>,
    /// Damage that was found while reading `head`. It is reported after the bytes that precede it.
    damage: Option<io::Error>,
    rest: Box<dyn Read + 'a>,
}

impl<'a> Peeked<'a> {
    fn new(mut source: impl Read + 'a) -> io::Result<Self> {
        let mut head = Vec::new();
        match source.by_ref().take(BUFFER_BYTES as u64).read_to_end(&mut head) {
            Err(error) if !is_damage(&error) => Err(error),
            result => {
                // A terminal reports the end of its input only once.
                let rest: Box<dyn Read + 'a> =
                    if head.len() < BUFFER_BYTES { Box::new(io::empty()) } else { Box::new(source) };
                Ok(Self { head: Cursor::new(head), damage: result.err(), rest })
            }
        }
    }

    fn head(&self) -> &[u8] {
        self.head.get_ref()
    }
}

impl Read for Peeked<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.head.read(buffer)? {
            0 if !buffer.is_empty() => self.damage.take().map_or_else(|| self.rest.read(buffer), Err),
            length => Ok(length),
        }
    }
}

/// Converts the line endings of a file that starts with lines that end in a lone CR.
struct CrToLf<R>(R);

impl<R: Read> Read for CrToLf<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        buffer[..length].iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        Ok(length)
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Line<'a> {
    /// A line without its ending. Invalid bytes are replaced.
    Text(Cow<'a, str>),
    /// A line of more than [`MAX_LINE_BYTES`], which has been discarded.
    TooLong,
}

pub(super) struct Lines<'a> {
    input: BufReader<Box<dyn Read + 'a>>,
    line: Vec<u8>,
    /// An error that is reported after the part of a line that precedes it.
    error: Option<io::Error>,
}

impl<'a> Lines<'a> {
    pub(super) fn new(input: impl Read + 'a, ends_with_cr: bool) -> Self {
        let input: Box<dyn Read + 'a> = if ends_with_cr { Box::new(CrToLf(input)) } else { Box::new(input) };
        Self { input: BufReader::with_capacity(BUFFER_BYTES, input), line: Vec::new(), error: None }
    }

    /// Returns the next line, or `None` at the end.
    pub(super) fn read(&mut self) -> io::Result<Option<Line<'_>>> {
        self.line.clear();
        if self.error.is_none() {
            let with_crlf = MAX_LINE_BYTES as u64 + 2;
            self.error = self.input.by_ref().take(with_crlf).read_until(b'\n', &mut self.line).err();
        }
        if self.line.is_empty() {
            return self.error.take().map_or(Ok(None), Err);
        }
        let line = self.line.trim_suffix(b"\n");
        let line = line.trim_suffix(b"\r");
        if line.len() <= MAX_LINE_BYTES {
            return Ok(Some(Line::Text(String::from_utf8_lossy(line))));
        }
        if !self.line.ends_with(b"\n") && self.error.is_none() {
            self.error = self.input.skip_until(b'\n').err();
        }
        Ok(Some(Line::TooLong))
    }
}

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::read::GzEncoder;

    use super::*;

    /// Returns one byte at a time, as a slow pipe may.
    struct Trickle<'a>(&'a [u8]);

    impl Read for Trickle<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            (&mut self.0).take(1).read(buffer)
        }
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut compressed = Vec::new();
        GzEncoder::new(bytes, Compression::fast()).read_to_end(&mut compressed).unwrap();
        compressed
    }

    /// Returns the lines without byte order marks, and whether the input was damaged.
    fn read(source: impl Read) -> (Vec<String>, bool) {
        let mut lines = open(source).unwrap();
        let mut all = Vec::new();
        loop {
            match lines.read() {
                Ok(Some(Line::Text(text))) => all.push(text.replace('\u{feff}', "")),
                Ok(Some(Line::TooLong)) => all.push("too long".to_owned()),
                Ok(None) => return (all, false),
                Err(error) => return (all, is_damage(&error)),
            }
        }
    }

    #[test]
    fn every_encoding_line_ending_and_gzip_layout_gives_the_same_lines() {
        let expected = ["größe 🕒", "", "b "].map(str::to_owned).to_vec();
        let texts = ["\n", "\r\n", "\r"].map(|ending| expected.join(ending));
        for text in texts {
            let marked = format!("\u{feff}{text}");
            let little = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [text.into_bytes(), marked.into_bytes(), little, big] {
                let members = [gzip(&bytes[..5]), gzip(&bytes[5..])].concat();
                for file in [gzip(&members), members, bytes] {
                    assert_eq!(read(Trickle(&file)), (expected.clone(), false), "{file:?}");
                }
            }
        }
    }

    #[test]
    fn damaged_gzip_data_yields_the_text_before_the_damage() {
        let text: String = (0..200).map(|number| format!("{number}\n")).collect();
        let file = gzip(text.as_bytes());
        for length in (2..file.len()).step_by(7) {
            let (lines, is_damaged) = read(&file[..length]);
            assert!(is_damaged && text.starts_with(&lines.join("\n")), "{length}: {lines:?}");
        }
        let without_checksum = file[..file.len() - 8].to_vec();
        for damaged in [without_checksum, [&file[..], b"this is not a gzip member"].concat()] {
            let (lines, is_damaged) = read(damaged.as_slice());
            assert_eq!((lines.len(), is_damaged), (200, true));
        }
    }

    #[test]
    fn only_lines_above_the_limit_are_skipped() {
        let full = "x".repeat(MAX_LINE_BYTES);
        let (lines, _) = read(format!("{full}\r\n{full}x\na\n{full}{full}\nb\n{full}x").as_bytes());
        assert!(lines[0] == full);
        assert_eq!(lines[1..], ["too long", "a", "too long", "b", "too long"]);
    }
}
