//! Sends a forecast as JSON in small pieces, because its text is larger than the forecast itself.
//!
//! The worker keeps its turn until the last piece has left. A daemon therefore holds one forecast at a time, however many
//! clients ask and however slowly they read.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;

use crate::contention::forecast::Forecast;
use crate::http::api::state::ApiState;
use crate::http::problem::Problem;
use crate::job::Tz;
use crate::operator::forecast::to_json;

const PIECE_BYTES: usize = 64 << 10;

/// A client that reads nothing for this long is cut off, soon enough for the next request not to time out.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The time in which a client must have read the whole response.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs `predict` on the worker for reports. A forecast has no commands, output or error messages to redact.
pub(super) async fn respond(
    api: Arc<ApiState>,
    predict: impl Future<Output = Result<Forecast, Problem>> + Send + 'static,
) -> Result<Response, Problem> {
    let ((announce, length), (sender, receiver), zone) = (oneshot::channel(), mpsc::channel(1), api.timezone);
    let work = async move {
        let forecast = predict.await?;
        // With the length, a client can tell that it was cut off.
        let length = pieces(&forecast, zone).map(|piece| Ok(piece?.len())).sum::<Result<usize, Problem>>()?;
        announce.send(length).ok();
        send(pieces(&forecast, zone), sender).await?;
        Ok(().into_response())
    };
    let mut worker = Box::pin(async move { api.workers.reports.run(work).await });
    let length = tokio::select! {
        Ok(length) = length => length,
        Err(problem) = &mut worker => return Err(problem),
        else => return Err(Problem::internal()),
    };
    // Dropping the future would abandon the work, which goes on without being polled.
    let body = ReceiverStream::new(receiver).map(move |piece| {
        let _worker = &worker;
        Ok::<_, Infallible>(piece)
    });
    let headers = [(CONTENT_TYPE, "application/json"), (CACHE_CONTROL, "no-store")];
    Ok((headers, [(CONTENT_LENGTH, length)], Body::from_stream(body)).into_response())
}

/// Returns the text of the JSON array. It always has a first object, the totals.
fn pieces(forecast: &Forecast, zone: Tz) -> impl Iterator<Item = Result<Vec<u8>, Problem>> + Send {
    let (mut objects, mut separator) = (to_json(forecast, zone).peekable(), b'[');
    std::iter::from_fn(move || {
        objects.peek()?;
        let mut piece = Vec::new();
        while let Some(object) = objects.next_if(|_| piece.len() < PIECE_BYTES) {
            piece.push(std::mem::replace(&mut separator, b','));
            if serde_json::to_writer(&mut piece, &object).is_err() {
                return Some(Err(Problem::internal()));
            }
        }
        piece.extend(objects.peek().is_none().then_some(b']'));
        Some(Ok(piece))
    })
}

/// Stops early if the client has left or is too slow.
async fn send(
    pieces: impl Iterator<Item = Result<Vec<u8>, Problem>>,
    sender: mpsc::Sender<Vec<u8>>,
) -> Result<(), Problem> {
    let deadline = Instant::now() + TRANSFER_TIMEOUT;
    for piece in pieces {
        let sent = timeout_at(deadline.min(Instant::now() + STALL_TIMEOUT), sender.send(piece?)).await;
        if !matches!(sent, Ok(Ok(()))) {
            break;
        }
    }
    Ok(())
}
