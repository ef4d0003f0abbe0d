//! A copy of a template must be as good as a newly migrated database.

use chrono::{SubsecRound, Utc};
use cronlatch::store::SCHEMA_VERSION;

use crate::support::database::{Database, parse_timestamp};

fn assert_copies_are_new(mut copy: impl FnMut() -> Database) {
    let first = copy();
    let between = Utc::now().trunc_subsecs(3);
    let second = copy();
    assert_eq!(second.rows("cronlatch_schema")[0]["version"], SCHEMA_VERSION);
    assert_ne!(first.rows("database_identity"), second.rows("database_identity"));
    let history_starts = parse_timestamp(&second.rows("former_daemons")[0]["removed_at"]).unwrap();
    assert!(history_starts >= between, "{history_starts} is before {between}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn each_postgres_copy_has_its_own_identity_and_start() {
    assert_copies_are_new(Database::postgres);
}

#[test]
fn each_sqlite_copy_has_its_own_identity_and_start() {
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let mut unused = folders.iter();
    assert_copies_are_new(|| Database::sqlite_in(unused.next().unwrap().path()));
}
