//! Checks the version and settings of a PostgreSQL server, and cronlatch's sequences and tables on it.

use super::finding::Finding;
use crate::store::{ActivityFacts, PostgresFacts, SchemaFacts, SnapshotHolder};

/// PostgreSQL 13.
const MIN_VERSION: i32 = 130_000;

/// A claim may wait 500 ms for a row lock and 2 s for a migration.
const MIN_STATEMENT_TIMEOUT_MS: i64 = 5_000;

pub(super) fn findings(facts: &PostgresFacts) -> Vec<Finding> {
    let checks = [version, pooler, writes, isolation, statement_timeout, durability, privileges];
    checks.map(|check| check(facts)).to_vec()
}

pub(super) fn schema_findings(facts: &SchemaFacts) -> Vec<Finding> {
    let of_activity = facts.activity.iter().flat_map(|it| [commits(it), statistics(it), snapshots(it)]);
    [sequences(facts), token_cache(facts), readers(facts)].into_iter().chain(of_activity).collect()
}

fn version(facts: &PostgresFacts) -> Finding {
    let found = format!("Connected to PostgreSQL {}.", facts.version);
    if facts.version_number < MIN_VERSION {
        return Finding::fail("database", found, "Upgrade to PostgreSQL 13 or later.");
    }
    Finding::ok("database", found)
}

fn pooler(facts: &PostgresFacts) -> Finding {
    if facts.keeps_sessions {
        return Finding::ok("pooler", "No undeclared transaction pooler detected.");
    }
    let found = "Detected a transaction pooler, which switches sessions between transactions.";
    Finding::fail("pooler", found, "Under [database], set `pooler = true`, and set `direct_url` for migrations.")
}

fn writes(facts: &PostgresFacts) -> Finding {
    if facts.is_standby {
        let found = "The server is a hot standby and does not accept writes.";
        return Finding::fail("writes", found, "Point `database.url` at the primary.");
    }
    if facts.is_read_only {
        let remedy = "Run `ALTER ROLE ... RESET default_transaction_read_only`, or the same with `ALTER DATABASE`.";
        return Finding::fail("writes", "`default_transaction_read_only` is on.", remedy);
    }
    Finding::ok("writes", "The server is a primary and accepts writes.")
}

fn isolation(facts: &PostgresFacts) -> Finding {
    let found = format!("The transaction isolation level is {}.", facts.isolation);
    if facts.isolation != "read committed" {
        let remedy = "At this level, concurrent claims cause errors and retries. \
                      Set `pooler = true` under [database] if a pooler discards cronlatch's session settings, \
                      or reset `default_transaction_isolation` for the role or the database.";
        return Finding::warn("isolation", found, remedy);
    }
    Finding::ok("isolation", found)
}

fn statement_timeout(facts: &PostgresFacts) -> Finding {
    match facts.statement_timeout_ms {
        0 => Finding::ok("statement timeout", "No statement timeout is set."),
        ms if ms < MIN_STATEMENT_TIMEOUT_MS => {
            let found = format!("`statement_timeout` is {ms} ms, but some of cronlatch's queries can take longer.");
            Finding::warn("statement timeout", found, "Run `ALTER ROLE ... SET statement_timeout = 0`.")
        }
        ms => Finding::ok("statement timeout", format!("`statement_timeout` is {ms} ms.")),
    }
}

fn durability(facts: &PostgresFacts) -> Finding {
    Finding::ok("durability", format!("`synchronous_commit` is {} in cronlatch's sessions.", facts.synchronous_commit))
}

fn privileges(facts: &PostgresFacts) -> Finding {
    if facts.missing_rights.is_empty() {
        return Finding::ok("rights", "The database role has all required privileges.");
    }
    let missing = facts.missing_rights.join(", ");
    let found = format!("The database role lacks these privileges: {missing}.");
    Finding::fail("rights", found, "Connect as the owner of the tables and `GRANT` them.")
}

fn sequences(facts: &SchemaFacts) -> Finding {
    if facts.sequences_behind.is_empty() {
        return Finding::ok("sequences", "No sequence that this role can read is behind its table.");
    }
    let behind = facts.sequences_behind.join(", ");
    let found = format!("These sequences would issue values that are in use, as after logical replication: {behind}.");
    Finding::fail("sequences", found, "Run `cronlatch migrate --after-restore`.")
}

fn token_cache(facts: &SchemaFacts) -> Finding {
    if facts.token_cache == 1 {
        return Finding::ok("token cache", "Fencing tokens are not cached.");
    }
    let found = format!("Each session caches {} fencing tokens, so they are issued out of order.", facts.token_cache);
    Finding::fail("token cache", found, "Run `ALTER SEQUENCE fencing_tokens CACHE 1`.")
}

fn readers(facts: &SchemaFacts) -> Finding {
    if facts.other_readers.is_empty() {
        return Finding::ok("readers", "No unexpected role has been granted access to the tables.");
    }
    let found = format!("These roles can read the tables, which hold job output: {}.", facts.other_readers.join(", "));
    Finding::warn("readers", found, "`REVOKE` their privileges, or make them members of `cronlatch_reader` instead.")
}

fn commits(facts: &ActivityFacts) -> Finding {
    if facts.waits_for_standby {
        let found = "Commits are waiting for a synchronous standby, so no job can start and the daemons look dead.";
        let remedy = "Start the standby, or change `synchronous_standby_names`. The daemons need no restart.";
        return Finding::fail("commits", found, remedy);
    }
    Finding::ok("commits", "No commit has been waiting for a standby.")
}

fn statistics(facts: &ActivityFacts) -> Finding {
    if facts.lacks_statistics {
        let found = "The run history has no statistics, as after `pg_upgrade` or a restore, so queries may be slow.";
        return Finding::warn("statistics", found, "Run `ANALYZE` in this database, as the owner of the tables.");
    }
    Finding::ok("statistics", "The run history has statistics, or is too short to need them.")
}

fn snapshots(facts: &ActivityFacts) -> Finding {
    let (holder, remedy) = match &facts.old_snapshot {
        None => return Finding::ok("snapshots", "No old snapshot holds back vacuum."),
        Some(SnapshotHolder::Session { pid, role, application }) => (
            format!("Session {pid} (role {role:?}, application {application:?})"),
            format!("Let its transaction finish, or end it with `SELECT pg_terminate_backend({pid})`."),
        ),
        Some(SnapshotHolder::PreparedTransaction(name)) => (
            format!("The prepared transaction {name:?}"),
            "Resolve it with `COMMIT PREPARED` or `ROLLBACK PREPARED`.".to_owned(),
        ),
        Some(SnapshotHolder::ReplicationSlot(name)) => (
            format!("The replication slot {name:?}"),
            "End the long query on its standby, or drop the slot if that standby is gone.".to_owned(),
        ),
    };
    let found = format!("{holder} has held back vacuum for over 1,000 runs. Each further run makes claims slower.");
    Finding::warn("snapshots", found, remedy)
}

#[cfg(test)]
mod tests {
    use super::super::finding::Status;
    use super::*;

    fn statuses(change: impl FnOnce(&mut PostgresFacts)) -> Vec<(&'static str, Status)> {
        let mut facts = PostgresFacts {
            version: "15.6".to_owned(),
            version_number: 150_006,
            is_standby: false,
            is_read_only: false,
            isolation: "read committed".to_owned(),
            statement_timeout_ms: 0,
            synchronous_commit: "on".to_owned(),
            max_connections: 97,
            missing_rights: Vec::new(),
            keeps_sessions: true,
        };
        change(&mut facts);
        let all = findings(&facts).into_iter().map(|finding| (finding.check, finding.status));
        all.filter(|(_, status)| *status != Status::Ok).collect()
    }

    #[test]
    fn each_bad_setting_produces_one_finding() {
        assert_eq!(statuses(|_| ()), []);
        assert_eq!(statuses(|facts| facts.version_number = 120_000), [("database", Status::Fail)]);
        assert_eq!(statuses(|facts| facts.is_standby = true), [("writes", Status::Fail)]);
        assert_eq!(statuses(|facts| facts.statement_timeout_ms = 500), [("statement timeout", Status::Warn)]);
    }
}
