//! Joins the pieces into which container runtimes split lines. The pieces of different streams may be interleaved.

use std::borrow::Cow;

use chrono::DateTime;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use super::MAX_LINE_BYTES;

/// The size at which Docker splits a line.
const DOCKER_PIECE_BYTES: usize = 16 * 1024;

/// The most streams with an incomplete line. Beyond that, the oldest line is parsed as it is.
const MAX_STREAMS: usize = 32;

/// A line, or a part of one.
pub(super) struct Piece<'a> {
    stream: String,
    text: &'a str,
    /// Whether the line continues in the stream's next piece.
    is_partial: bool,
}

impl<'a> Piece<'a> {
    /// Parses `TIME STREAM TAGS TEXT`, which containerd, CRI-O and Podman write. The first tag is `P` or `F`.
    pub(super) fn from_cri(line: &'a str) -> Option<Self> {
        let mut fields = line.splitn(4, ' ');
        let time = fields.next()?;
        let stream = fields.next().filter(|stream| matches!(*stream, "stdout" | "stderr"))?;
        let tag = fields.next()?.trim_end().split(':').next().filter(|tag| matches!(*tag, "P" | "F"))?;
        DateTime::parse_from_rfc3339(time).ok()?;
        Some(Self { stream: stream.to_owned(), text: fields.next().unwrap_or_default(), is_partial: tag == "P" })
    }
}

/// A line that will get no more pieces.
pub(super) enum Joined<'a> {
    Line(Cow<'a, str>),
    TooLong,
}

impl Joined<'_> {
    fn push(&mut self, text: &str) {
        match self {
            Self::Line(line) if line.len() + text.len() <= MAX_LINE_BYTES => line.to_mut().push_str(text),
            _ => *self = Self::TooLong,
        }
    }
}

/// The incomplete line of each stream, oldest first.
#[derive(Default)]
pub(super) struct Pieces(Vec<(String, Joined<'static>)>);

impl Pieces {
    /// Returns the piece that an envelope holds in `text`.
    pub(super) fn in_envelope<'a>(&self, envelope: &Map<String, Value>, text: &'a str) -> Piece<'a> {
        let field = |names: &[&str]| names.iter().find_map(|name| envelope.get(*name)?.as_str());
        let container = field(&["CONTAINER_ID", "container_id"]).unwrap_or_default();
        let stream = format!("{container}/{}", field(&["stream", "source", "PRIORITY"]).unwrap_or_default());
        let is_partial = if let Some(tag) = field(&["logtag", "_p"]) {
            tag == "P"
        } else if let Some(is_last) = field(&["CONTAINER_PARTIAL_LAST", "partial_last"]) {
            is_last == "false"
        } else if field(&["log"]).is_some() && field(&["stream"]).is_some() && !text.ends_with('\n') {
            // Docker omits the newline only from a partial line, but shippers may remove it from every line.
            let may_be_json = text.starts_with('{') || self.position(&stream).is_some();
            text.len() >= DOCKER_PIECE_BYTES || may_be_json && !is_json_object(text)
        } else {
            field(&["CONTAINER_PARTIAL_MESSAGE"]) == Some("true")
        };
        Piece { stream, text, is_partial }
    }

    /// Adds a piece and returns the lines that it completes.
    pub(super) fn add<'a>(&mut self, Piece { stream, text, is_partial }: Piece<'a>) -> Vec<Joined<'a>> {
        let earlier = self.position(&stream).map(|index| self.0.remove(index).1);
        if is_partial {
            let mut line = earlier.unwrap_or(Joined::Line(Cow::Borrowed("")));
            line.push(text);
            self.0.push((stream, line));
            return if self.0.len() > MAX_STREAMS { vec![self.0.remove(0).1] } else { Vec::new() };
        }
        match earlier {
            None => vec![Joined::Line(text.into())],
            // The container was restarted in the middle of the earlier line.
            Some(line) if is_json_object(text) => vec![line, Joined::Line(text.into())],
            Some(mut line) => {
                line.push(text);
                vec![line]
            }
        }
    }

    pub(super) fn take_all(&mut self) -> Vec<Joined<'static>> {
        self.0.drain(..).map(|(_, line)| line).collect()
    }

    fn position(&self, stream: &str) -> Option<usize> {
        self.0.iter().position(|(known, _)| known == stream)
    }
}

/// `{}` does not count, because it may be a piece of a string.
fn is_json_object(text: &str) -> bool {
    text.starts_with("{\"") && serde_json::from_str::<IgnoredAny>(text).is_ok()
}

/// Returns a field's text. The journal exports text that has control characters or invalid UTF-8 as an array of bytes.
pub(super) fn text(value: &Value) -> Option<Cow<'_, str>> {
    let Value::Array(items) = value else { return value.as_str().map(Cow::Borrowed) };
    let bytes: Option<Vec<u8>> = items.iter().map(|item| item.as_u64()?.try_into().ok()).collect();
    Some(String::from_utf8_lossy(&bytes?).into_owned().into())
}
