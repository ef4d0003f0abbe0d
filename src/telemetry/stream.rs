//! Writes log lines to a terminal, pipe or file.

use std::io::{self, Write};

use super::queue::Sink;
use crate::text::escape;

#[derive(Debug)]
pub(super) struct StreamSink<W> {
    writer: W,
    /// Whether the last line may have been written only in part, for example because the disk is full.
    is_torn: bool,
}

impl<W> StreamSink<W> {
    pub(super) fn new(writer: W) -> Self {
        Self { writer, is_torn: false }
    }
}

impl<W: Write + Send + 'static> Sink for StreamSink<W> {
    /// Terminates a partly written line first, so that it does not corrupt this one.
    fn write_line(&mut self, line: &[u8]) -> io::Result<()> {
        if self.is_torn {
            self.writer.write_all(b"\n")?;
        }
        self.is_torn = true;
        self.writer.write_all(line)?;
        self.is_torn = false;
        Ok(())
    }
}

/// Escapes the characters that JSON permits in strings but that would affect a terminal.
pub(super) struct JsonSink<S>(pub(super) S);

impl<S: Sink> Sink for JsonSink<S> {
    fn write_line(&mut self, line: &[u8]) -> io::Result<()> {
        self.0.write_line(escape::json(&String::from_utf8_lossy(line)).as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A disk with limited free space.
    struct Disk {
        text: Vec<u8>,
        free: usize,
    }

    impl Write for Disk {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let written = bytes.len().min(self.free);
            if written == 0 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            self.free -= written;
            self.text.extend(&bytes[..written]);
            Ok(written)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn json_lines_are_escaped() {
        let mut sink = JsonSink(StreamSink::new(Vec::new()));
        sink.write_line("\"ä\u{2028}\"\n".as_bytes()).unwrap();
        assert_eq!(sink.0.writer, "\"ä\\u2028\"\n".as_bytes());
    }

    #[test]
    fn a_partly_written_line_does_not_corrupt_the_next() {
        let mut stream = StreamSink::new(Disk { text: Vec::new(), free: 10 });
        assert!(stream.write_line(b"first\n").is_ok());
        assert!(stream.write_line(b"second\n").is_err());
        assert!(stream.write_line(b"third\n").is_err());
        stream.writer.free = 100;
        assert!(stream.write_line(b"fourth\n").is_ok());
        assert!(stream.write_line(b"fifth\n").is_ok());
        assert_eq!(String::from_utf8_lossy(&stream.writer.text), "first\nseco\nfourth\nfifth\n");
    }
}
