//! Gets a connection for a call that has found no idle one.
//!
//! Opening one takes several round trips, which on a slow link is longer than a call may take. And a server at its
//! limit refuses one although this process has others. In both cases the call can use another connection instead.

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::{Connections, Idle};
use crate::store::connect::Connection;

/// How long a call waits for a connection that is in use, after the server has refused a new one.
const WAIT_AFTER_REFUSAL: Duration = Duration::from_millis(250);

impl<C: Connection> Connections<C> {
    /// Returns a connection, the index of its server and the pool that it belongs to.
    pub(super) async fn obtain(self: &Arc<Self>, deadline: Instant) -> Result<(C, usize, Arc<Self>), sqlx::Error> {
        let (began, is_slow) = (Instant::now(), self.is_slow.load(Ordering::Relaxed));
        let Some(limit) = C::connect_timeout(&self.options) else {
            return self.open(deadline).await.map(|(connection, server)| (connection, server, self.clone()));
        };
        if is_slow {
            self.open_in_background(limit);
        }
        let lender = self.lender.as_ref().unwrap_or(self);
        let borrowed = async {
            // The statement needs the other half of the time.
            let until = began + deadline.saturating_duration_since(began) / 2;
            match if is_slow { lender.next_idle(until, deadline).await } else { None } {
                Some(borrowed) => borrowed,
                None => pending().await,
            }
        };
        let opened = tokio::select! {
            opened = self.open(deadline) => opened,
            borrowed = borrowed => return Ok(borrowed),
        };
        match opened {
            // A statement that timed out would take the new connection with it.
            Ok((connection, server)) if Instant::now() + began.elapsed() / 3 > deadline => {
                self.put_back(connection, server);
                Err(sqlx::Error::PoolTimedOut)
            }
            Ok((connection, server)) => Ok((connection, server, self.clone())),
            Err(error @ sqlx::Error::Database(_)) => {
                lender.next_idle(deadline.min(Instant::now() + WAIT_AFTER_REFUSAL), deadline).await.ok_or(error)
            }
            Err(error) => Err(error),
        }
    }

    pub(super) async fn open(&self, deadline: Instant) -> Result<(C, usize), sqlx::Error> {
        let (began, opening) = (Instant::now(), C::open(&self.options, deadline));
        #[cfg(test)]
        let opening = self.link.complete(opening);
        let opened = opening.await;
        self.is_slow.store(began.elapsed() > self.timeout / 2, Ordering::Relaxed);
        opened
    }

    /// Does nothing if a connection is already being opened in this way.
    #[expect(clippy::disallowed_methods, reason = "the task ends at the time limit")]
    fn open_in_background(self: &Arc<Self>, limit: Duration) {
        let (pool, Ok(permit)) = (self.clone(), self.background.clone().try_acquire_owned()) else { return };
        tokio::spawn(async move {
            // The calls report the failures of their own attempts.
            if let Ok((connection, server)) = pool.open(Instant::now() + limit).await {
                pool.put_back(connection, server);
            }
            drop(permit);
        });
    }

    /// Waits until the pool has an idle connection. Checking that it works may take until `deadline`.
    async fn next_idle(self: &Arc<Self>, until: Instant, deadline: Instant) -> Option<(C, usize, Arc<Self>)> {
        loop {
            let mut returned = pin!(self.returned.notified());
            returned.as_mut().enable();
            if let Some((connection, server)) = self.reuse(deadline).await.ok()? {
                return Some((connection, server, self.clone()));
            }
            timeout_at(until, returned).await.ok()?;
        }
    }

    pub(super) fn put_back(&self, connection: C, server: usize) {
        let mut idle = self.idle.lock();
        if idle.len() >= self.size {
            idle.remove(0);
        }
        idle.push(Idle { connection, server, since: Instant::now() });
        self.returned.notify_waiters();
    }
}
