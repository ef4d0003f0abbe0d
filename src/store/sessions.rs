//! What the daemons share about the sessions of the web UI.

use std::collections::HashSet;

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::backend::{Backend, Dialect, Sql};
use super::rows::{self, column};
use super::{Store, StoreError};

/// What every daemon needs to know about the viewers of the web UI.
pub struct SharedSessions {
    /// The database's random identity. It is the shared secret of viewers who have no token.
    pub identity: String,
    pub signed_out: HashSet<Uuid>,
}

impl Store {
    /// Records that a session has ended, and deletes the records of expired sessions. Idempotent.
    pub(crate) async fn sign_out(&self, session: Uuid, expires_at: DateTime<Utc>) -> Result<(), StoreError> {
        self.write("record a sign-out", SIGN_OUT).bind(session).bind(expires_at).execute().await
    }

    pub(crate) async fn shared_sessions(&self) -> Result<SharedSessions, StoreError> {
        let rows = self.read("list sign-outs", SIGN_OUTS).rows().await?;
        let sessions = rows.iter().filter_map(|row| column::<Option<Uuid>>(row, "session").transpose());
        let signed_out = sessions.collect::<Result<_, _>>()?;
        Ok(SharedSessions { identity: column(rows::first(&rows)?, "identity")?, signed_out })
    }
}

/// A row is kept for an extra day, because each host judges the expiry of a session by its own clock.
const SIGN_OUT: Sql = Sql::Composed(|dialect| {
    let prune =
        format!("DELETE FROM sign_outs WHERE expires_at < {}", dialect.plus("(SELECT cronlatch_now())", "-1 day"));
    let insert = "INSERT INTO sign_outs (session, expires_at) VALUES ($1, $2) ON CONFLICT DO NOTHING";
    match dialect {
        Dialect::Postgres => format!("WITH pruned AS ({prune}) {insert}"),
        Dialect::Sqlite => format!("{prune}; {insert}"),
    }
});

/// Each row has the identity and at most one session.
const SIGN_OUTS: Sql = Sql::Same("SELECT d.identity, s.session FROM database_identity d LEFT JOIN sign_outs s ON true");
