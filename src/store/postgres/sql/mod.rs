//! The SQL statements for PostgreSQL. Many only call one of `../functions/`, whose steps SQLite takes in Rust with the
//! statements of `../../sqlite/sql/`. A statement that both databases share is beside its trait in `store`.

/// Expands the composite result `$g` of an acquisition into columns.
#[rustfmt::skip]
macro_rules! grant_columns {
    ($g:literal) => {
        concat!(
            "(", $g, ").outcome AS lock_outcome, (", $g, ").resource AS resource, (", $g, ").owner AS owner, (",
            $g, ").token AS token, (", $g, ").acquired_at AS acquired_at, (", $g, ").expires_at AS expires_at, (",
            $g, ").now AS now, (", $g, ").run AS lock_run, (", $g, ").off_ms AS off_ms, (",
            $g, ").prev_owner AS prev_owner, (", $g, ").prev_token AS prev_token, (",
            $g, ").prev_acquired_at AS prev_acquired_at, (", $g, ").prev_expires_at AS prev_expires_at"
        )
    };
}

/// Expands the composite result `c` of a claim into columns, except for its grant.
macro_rules! claim_columns {
    () => {
        "c.outcome, c.run, c.host, c.state, c.reason, c.wait_until, c.early_ms, c.read_at, "
    };
}

/// The position of the token sequence. For a role without privileges on it, PostgreSQL 18 returns NULL, which would look
/// like a restore. `currval` raises the error that earlier versions do.
macro_rules! drawn_token {
    () => {
        "CASE WHEN has_sequence_privilege('fencing_tokens'::regclass, 'SELECT, USAGE')
              THEN coalesce(pg_sequence_last_value('fencing_tokens'::regclass), 0) ELSE currval('fencing_tokens') END"
    };
}

/// The highest committed token, and the highest that a daemon has reported. A report can be the position of the
/// sequence, which includes uncommitted draws, so a report shows a loss only if it is above the sequence. The sequence
/// is read after the statement's snapshot, so it covers every token in that snapshot, unless it was set back.
#[rustfmt::skip]
macro_rules! counter {
    () => {
        concat!("
SELECT least(t.committed, t.drawn) AS last,
       CASE WHEN h.told BETWEEN t.committed AND t.drawn THEN t.committed
            WHEN t.committed > t.drawn THEN greatest(t.committed, h.told) ELSE h.told END AS told,
       r.noticed, i.identity, r.restored_at, CASE WHEN r.held_until > cronlatch_now() THEN r.held_until END AS held_until
FROM (SELECT max(highest_token) AS told FROM hosts) AS h
CROSS JOIN (SELECT cronlatch_committed_token() AS committed,
                   ", drawn_token!(), " AS drawn OFFSET 0) AS t
CROSS JOIN (SELECT max(restored_at) AS restored_at, max(held_until) AS held_until,
                   max(seen_token) FILTER (WHERE restored_at IS NULL) AS noticed FROM restores) AS r
CROSS JOIN database_identity AS i")
    };
}

mod batches;
mod checkup;
mod holds;
mod hosts;
mod jobs;
mod locks;
pub mod output;
mod pruning;
mod queues;
mod recovery;
mod requests;
mod restores;
mod runs;
mod schema;

pub(super) use batches::*;
pub(super) use checkup::*;
pub(super) use holds::*;
pub(super) use hosts::*;
pub(super) use jobs::*;
pub(super) use locks::*;
pub(super) use pruning::*;
pub(super) use queues::*;
pub(super) use recovery::*;
pub(super) use requests::*;
pub(super) use restores::*;
pub(super) use runs::*;
pub(super) use schema::*;

use crate::config::SchemaName;

/// The default `lock_timeout`. It outlasts a migration's attempt to lock the tables (2 s), but ends a wait before the
/// host gives up on the call. The stored functions set 500 ms, which applies only once they have their table locks.
pub(super) const LOCK_TIMEOUT: &str = "3s";

/// Begins a transaction, which a pooler keeps on one session. The server ends it if this host stops responding. The
/// other settings are those of a direct connection.
pub(super) fn begin(schema: Option<&SchemaName>) -> String {
    let search_path = schema.map_or_default(|schema| format!("; SET LOCAL search_path = {schema}"));
    format!(
        "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL idle_in_transaction_session_timeout = '5s'; \
         SET LOCAL lock_timeout = '3s'; SET LOCAL enable_bitmapscan = off{search_path}; \
         SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'"
    )
}

pub(super) const COMMIT: &str = "COMMIT";

/// Reads whether the startup options have reached the session. If so, it is this connection's own, and is made durable: with
/// `off`, a crash of the server can undo a claim whose job has started. `on` is set too, so that a reload of the server cannot
/// lower it.
pub(super) const PREPARE_SESSION: &str = "
SELECT has_options, current_setting('search_path') AS search_path,
       CASE WHEN has_options AND level IN ('off', 'on') THEN set_config('synchronous_commit', 'on', false) ELSE level END
           <> 'off' AS is_durable
FROM (SELECT current_setting('enable_bitmapscan') = 'off' AND current_setting('lock_timeout') = '3s' AS has_options,
             current_setting('synchronous_commit') AS level) AS session";
