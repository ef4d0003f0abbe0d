//! Logical replication, which copies the tables but not the sequences.

use crate::support::cli::{command, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::{Cluster, Setup};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// The position of every sequence.
const SEQUENCES: &str = "SELECT concat(sequencename, ' ', last_value) FROM pg_sequences ORDER BY 1";

/// Follows the steps of docs/database.md.
fn replicate(cluster: &Cluster, old: &Database, new: &Database) {
    let program = |name: &str| cluster.bin().join(name).display().to_string();
    let script = format!(
        "{} --schema-only {} | {} -Xq -v ON_ERROR_STOP=1 {}",
        program("pg_dump"),
        old.url(),
        program("psql"),
        new.url()
    );
    let schema = std::process::Command::new("sh").args(["-c", &script]).output().unwrap();
    assert!(schema.status.success() && schema.stderr.is_empty(), "{schema:?}");
    old.execute("CREATE PUBLICATION cronlatch FOR ALL TABLES");
    new.execute(&format!("CREATE SUBSCRIPTION cronlatch CONNECTION '{}' PUBLICATION cronlatch", old.url()));
    let copying = "SELECT srrelid::text FROM pg_subscription_rel WHERE srsubstate NOT IN ('s', 'r')";
    eventually("all tables are copied", WAIT_TIMEOUT, || new.query(copying).is_empty());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn doctor_finds_the_sequences_that_are_behind_and_the_repair_advances_them() {
    // The retry interval also delays the start of each table's copy.
    let settings = [("wal_level", "logical"), ("wal_retrieve_retry_interval", "10ms")];
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    let setup = Setup { settings, ..Setup::default() };
    let (cluster, other) = (Cluster::start_with(setup.clone()), Cluster::start_with(setup));
    let (old, new) = (Database::postgres_in(&cluster), Database::postgres_in(&other));
    let mut fleet = Fleet::new();
    let schedule = Schedule::new(&fleet, &old).job("tick", EVERY_SECOND, "true", &[]);
    fleet.configure("a", &schedule.on("a"));
    let config = fleet.config_path("a");
    let succeed = |arguments: &[&str]| {
        let output = run_cli(&config, arguments);
        assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
    };
    let use_every_command = || {
        let locked = command(&config, &["lock", "deploy"]).args(["--", "true"]).output().unwrap();
        assert!(locked.status.success(), "{locked:?}");
        succeed(&["hosts", "drain", "a"]);
        succeed(&["hosts", "undrain", "a"]);
    };
    // After an earlier repair, one jump from the start of the sequence no longer passes the tokens in use.
    succeed(&["migrate", "--after-restore", "--hold", "0s"]);
    fleet.launch("a");
    old.wait_for_run("tick", "succeeds", |run| run.state == "succeeded");
    use_every_command();
    fleet.drain(WAIT_TIMEOUT);
    old.execute(
        "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at)
         VALUES ('tick', 'missed', 'too_old', now() - interval '1 day', now() - interval '1 day', 1, now());
         UPDATE job_progress SET caught_up_through = now() - interval '1 minute'",
    );
    replicate(&cluster, &old, &new);
    new.execute("DROP SUBSCRIPTION cronlatch");
    fleet.configure("a", &schedule.url(new.url()).on("a"));

    let check = || {
        let checks = run_cli(&config, &["doctor", "--json"]).objects();
        checks.into_iter().find(|check| check["check"] == "sequences").unwrap()
    };
    let before = new.query(SEQUENCES);
    let found = check();
    assert_eq!(found["status"], "fail", "{found}");
    for name in
        ["fencing_tokens", "distributed_locks_id", "holds_id", "host_drains_id", "restores_id", "trigger_ranges_id"]
    {
        assert!(found["found"].as_str().unwrap().contains(name), "{name}: {found}");
    }
    succeed(&["migrate", "--after-restore", "--dry-run"]);
    assert_eq!(new.query(SEQUENCES), before, "neither `doctor` nor a dry run may hide the problem");

    succeed(&["migrate", "--after-restore", "--hold", "0s"]);
    assert_eq!(check()["status"], "ok");
    let highest = old.runs().iter().filter_map(|run| run.token).max();
    assert!(new.lock("doctor@a").map(|lock| lock.token) > highest);
    fleet.launch("a");
    new.wait_for_run("tick", "continues", |run| run.state == "succeeded" && run.token > highest);
    use_every_command();
    assert!(fleet["a"].log().events("database.behind").is_empty());
}
