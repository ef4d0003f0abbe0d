//! Sends a run's output as a file. Colour sequences are dropped. Other control characters are escaped, because the
//! file may be printed on a terminal.

use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use tokio::time::timeout;

use crate::http::problem::Problem;
use crate::http::ui::data::output::OUTPUT_TIMEOUT;
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::operator::history::{Found, find};
use crate::operator::run_details::printable;
use crate::run::{Transcript, missing_output, take_plain_text, unescape_tail};
use crate::store::RunRow;

const HEADERS: [(HeaderName, &str); 4] = [
    (CONTENT_TYPE, "text/plain; charset=utf-8"),
    (CACHE_CONTROL, "no-store"),
    (CONTENT_SECURITY_POLICY, "default-src 'none'; frame-ancestors 'none'"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
];

/// A larger file is sent in parts of about this size, which bounds the memory that a download takes.
const PART_SIZE: usize = 4 << 20;

const UNREACHABLE: &str = "Cannot read the run's output from the database. Try again later.";

pub async fn download_output(
    State(ui): State<Arc<UiState>>,
    Extension(viewer): Extension<Viewer>,
    id: Result<Path<String>, PathRejection>,
) -> Result<Response, Problem> {
    if !viewer.sees_output {
        return Err(Problem::forbidden("Viewing output requires a token. Configure tokens in `[http] token_file`."));
    }
    let Ok(Path(id)) = id else { return Err(Problem::unknown_path()) };
    let row = match find(&ui.store, &id).await.map_err(|_| Problem::unavailable(UNREACHABLE))? {
        Found::One(row) => *row,
        Found::Many(_) => return Err(Problem::not_found(format!("Several runs match {id:?}. Use the whole ID."))),
        Found::None => return Err(super::run::unknown_run(&id)),
    };
    let disposition = format!("attachment; filename=\"{}-{}.txt\"", file_stem(&row.job), row.run.short());
    let download = Download { ui, row, transcript: Transcript::unescaped(), pending: String::new() };
    // The first read decides the status. A later failure aborts the response, so a partial file never looks complete.
    let (first, rest) = download.next().await.map_err(Problem::unavailable)?;
    let headers = (HEADERS, [(CONTENT_DISPOSITION, disposition)]);
    if rest.is_none() {
        return Ok((headers, first).into_response());
    }
    let rest = stream::try_unfold(rest, |rest: Option<Download>| async move {
        match rest {
            Some(download) => download.next().await.map(Some),
            None => Ok(None),
        }
    });
    let body = Body::from_stream(stream::iter([Ok::<_, &'static str>(first)]).chain(rest));
    Ok((headers, body).into_response())
}

struct Download {
    ui: Arc<UiState>,
    row: RunRow,
    transcript: Transcript,
    /// Unescaped output that has been read but not sent.
    pending: String,
}

impl Download {
    /// Returns the next part of the file, and the rest if there is more.
    async fn next(mut self) -> Result<(String, Option<Self>), &'static str> {
        while self.pending.len() < PART_SIZE {
            let read = timeout(OUTPUT_TIMEOUT, self.transcript.read(&self.ui.store, self.row.run)).await;
            let has_more = read.ok().and_then(Result::ok).ok_or(UNREACHABLE)?;
            self.pending += &self.transcript.take_text();
            if !has_more {
                return Ok((self.end(), None));
            }
        }
        Ok((take_plain_text(&mut self.pending, true), Some(self)))
    }

    /// Completes the last part: with the tail if nothing is stored, and a line for each way in which the file falls short.
    fn end(mut self) -> String {
        if self.row.state.is_final() {
            self.transcript.finish();
        }
        self.pending += &self.transcript.take_text();
        let row =
            RunRow { output_tail: self.ui.data.outputs.last_lines(self.row.run).or(self.row.output_tail), ..self.row };
        if self.transcript.position() == 0 {
            self.pending += &unescape_tail(&printable(row.output_tail.as_deref().unwrap_or_default()));
        }
        let mut text = take_plain_text(&mut self.pending, false);
        let mut notes = missing_output(&row, &self.transcript);
        notes.extend((!row.state.is_final()).then(|| "the run has not finished".to_owned()));
        for note in notes {
            let line_end = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
            text += &format!("{line_end}[cronlatch: {note}]\n");
        }
        text
    }
}

/// Reduces a job name to characters that are safe in a header and in a file name.
fn file_stem(job: &str) -> String {
    const MAX_LENGTH: usize = 64;
    let words = job.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').filter(|word| !word.is_empty());
    let mut stem = words.collect::<Vec<_>>().join("-");
    stem.truncate(MAX_LENGTH);
    if stem.is_empty() { "run".to_owned() } else { stem }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_name_has_only_safe_characters() {
        assert_eq!(file_stem("db_backup-eu"), "db_backup-eu");
        assert_eq!(file_stem("../a\"; filename*=b.exe\\"), "a-filename-b-exe");
        assert_eq!(file_stem("-日本語."), "run");
        assert_eq!(file_stem(&"x".repeat(200)).len(), 64);
    }
}
