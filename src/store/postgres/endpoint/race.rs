//! Tries alternatives in order, without letting one that hangs use up the caller's time.
//!
//! libpq waits `connect_timeout` for each address. A store call has only a few seconds in all, so it would never get
//! past a server whose packets are dropped. Instead, as in RFC 8305, a slow attempt continues while the next one starts.

use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};

/// Long enough for a healthy server to answer first, so that all hosts normally choose the same one.
const HEAD_START: Duration = Duration::from_secs(1);

/// The last attempt starts within this time, which leaves it part of a call's five seconds.
const LAST_START: Duration = Duration::from_secs(3);

/// Returns the first success and drops the other attempts, or returns all errors in the order of `attempts`.
pub(super) async fn first_success<T, E>(attempts: Vec<BoxFuture<'_, Result<T, E>>>) -> Result<T, Vec<E>> {
    let head_start = HEAD_START.min(LAST_START / u32::try_from(attempts.len().max(1)).unwrap_or(u32::MAX));
    let mut waiting = attempts.into_iter().enumerate();
    let mut running = FuturesUnordered::new();
    let mut errors = Vec::new();
    loop {
        if let Some((index, attempt)) = waiting.next() {
            running.push(attempt.map(move |result| (index, result)));
        }
        tokio::select! {
            biased;
            finished = running.next() => match finished {
                Some((_, Ok(value))) => return Ok(value),
                Some((index, Err(error))) => errors.push((index, error)),
                None => break,
            },
            () = tokio::time::sleep(head_start), if waiting.len() > 0 => {}
        }
    }
    errors.sort_by_key(|(index, _)| *index);
    Err(errors.into_iter().map(|(_, error)| error).collect())
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    /// Each attempt takes some milliseconds. Returns the result and the total time.
    async fn race(attempts: &[(u64, Result<char, char>)]) -> (Result<char, Vec<char>>, u128) {
        let attempt = |&(ms, result): &(u64, Result<char, char>)| {
            async move {
                sleep(Duration::from_millis(ms)).await;
                result
            }
            .boxed()
        };
        let start = Instant::now();
        (first_success(attempts.iter().map(attempt).collect()).await, start.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn the_next_attempt_starts_after_a_failure_or_the_head_start() {
        assert_eq!(race(&[(900, Ok('a')), (1, Ok('b'))]).await, (Ok('a'), 900));
        assert_eq!(race(&[(10, Err('a')), (10, Ok('b'))]).await, (Ok('b'), 20));
        assert_eq!(race(&[(60_000, Ok('a')), (10, Ok('b'))]).await, (Ok('b'), 1_010));
        assert_eq!(race(&[(2_000, Ok('a')), (10, Err('b'))]).await, (Ok('a'), 2_000));
        assert_eq!(race(&[(2_000, Err('a')), (10, Err('b'))]).await, (Err(vec!['a', 'b']), 2_000));
    }

    #[tokio::test(start_paused = true)]
    async fn many_silent_servers_do_not_use_up_a_call() {
        let mut attempts = vec![(60_000, Err('a')); 9];
        attempts.push((10, Ok('b')));
        assert_eq!(race(&attempts).await, (Ok('b'), 2_710));
    }
}
