//! Keeps this process from piling up sessions on a server whose commits have stalled.
//!
//! A session that waits for a synchronous standby or the disk does not notice that its client has gone, so each call that
//! times out leaves one behind. Cancelling it would make a transaction visible that the standby lacks. Instead, a server
//! counts as unreachable until this host's commits on it have completed. The server is asked, because a promoted standby
//! may have taken over its address, and a call may also have timed out because its packets were dropped.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use sqlx::Row;
use tokio::time::Instant;

use super::Session;
use super::transport::Target;
use crate::store::error::STALLED;
use crate::store::postgres::sql;

/// How long a stall is assumed to last, so that retries do not make the server start a session for each.
const RECHECK: Duration = Duration::from_millis(500);

const INSUFFICIENT_PRIVILEGE: &str = "42501";

#[derive(Default)]
pub(super) struct StallGuard {
    /// Whether a call has ever ended without an answer. Until then, no session can have been left behind.
    is_armed: AtomicBool,
    latest: Mutex<Option<Stall>>,
}

struct Stall {
    target: Target,
    seen_at: Instant,
    waits_for_standby: bool,
}

impl StallGuard {
    pub(super) fn arm(&self) {
        self.is_armed.store(true, Ordering::Relaxed);
    }

    /// Fails if `target` was found to be stalled a moment ago.
    pub(super) fn check_recent(&self, target: &Target) -> Result<(), sqlx::Error> {
        match &*self.latest.lock() {
            Some(stall) if stall.target == *target && stall.seen_at.elapsed() < RECHECK => Err(stall.error()),
            _ => Ok(()),
        }
    }

    /// Fails if the server of a new session has a stalled commit of this host.
    pub(super) async fn check(&self, session: &mut impl Session, target: &Target) -> Result<(), sqlx::Error> {
        if !self.is_armed.load(Ordering::Relaxed) {
            return Ok(());
        }
        let row = match session.fetch_row(sql::STALLED_COMMITS).await {
            // An administrator may have revoked the access to `pg_stat_activity`.
            Err(sqlx::Error::Database(error)) if error.code().as_deref() == Some(INSUFFICIENT_PRIVILEGE) => {
                return Ok(());
            }
            row => row?,
        };
        let Some(waits_for_standby) = row.try_get("waits_for_standby")? else { return Ok(()) };
        let stall = Stall { target: target.clone(), seen_at: Instant::now(), waits_for_standby };
        Err(self.latest.lock().insert(stall).error())
    }
}

impl Stall {
    fn error(&self) -> sqlx::Error {
        let cause = if self.waits_for_standby {
            "a synchronous standby; start the standby, or change `synchronous_standby_names`"
        } else {
            "the server's disk"
        };
        io::Error::new(STALLED, format!("this host's earlier commits are still waiting for {cause}")).into()
    }
}

#[cfg(test)]
mod tests {
    use super::super::failure::combine;
    use super::*;
    use crate::store::pool::classify;

    /// A read that succeeds on an older connection then does not end the outage.
    #[test]
    fn a_stall_is_a_refusal_of_writes_even_if_the_standby_is_unreachable() {
        let stall =
            Stall { target: Target::Socket("/run".to_owned()), seen_at: Instant::now(), waits_for_standby: true };
        let primary = || ("db1".to_owned(), stall.error());
        let standby = || ("db2".to_owned(), io::Error::from(io::ErrorKind::ConnectionRefused).into());
        let refuses_writes = |failures| classify("connect", combine(failures)).is_write_refusal();
        assert!(refuses_writes(vec![primary()]) && refuses_writes(vec![standby(), primary()]));
        assert!(!refuses_writes(vec![standby(), standby()]));
    }
}
