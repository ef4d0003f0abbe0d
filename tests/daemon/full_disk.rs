//! The SQLite database and the state directory on one small disk, as the packages arrange them.

use std::fs;
use std::time::Duration;

use crate::daemon::cluster_alerts::Hook;
use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::disk::SmallDisk;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

#[test]
#[ignore = "needs root with namespaces"]
fn a_full_disk_is_named_and_a_clean_up_job_can_free_it() {
    let (mut fleet, hook) = (Fleet::new(), Hook::new());
    let (directory, socket) = (fleet.folder().join("disk"), fleet.folder().join("http"));
    let disk = SmallDisk::mount(&directory);
    let database = Database::empty_sqlite_in(&directory);
    let keys = ["run_on = 'every'", "when_unreachable = 'run'"];
    let schedule =
        Schedule::new(&fleet, &database).job("clean", EVERY_SECOND, "if test -e go; then rm -f disk/filler; fi", &keys);
    let tables = format!("[http]\nlisten = 'unix:{}'\n[daemon]\nstate_dir = {directory:?}\n", socket.display());
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host).replacen("[daemon]\n", &tables, 1)));
    database.wait_for_run("clean", "succeeds", |run| run.state == "succeeded");
    // Otherwise the write-ahead log could have room for a while.
    database.execute("PRAGMA wal_checkpoint(TRUNCATE)");
    disk.fill();

    let cause = format!("the disk that holds {} is full", directory.display());
    let alert = hook.wait_for("database_down", "database/a");
    assert!(alert["reason"].as_str().unwrap().contains(&cause), "{alert}");
    let (mark, http) = (fleet["a"].log().mark(), Endpoint::Unix(socket));
    stays("no recovery is announced", Duration::from_secs(4), || {
        http.ask("GET", "/readyz", None).status == 503
            && fleet["a"].log().events_after(mark, "database.recovered").is_empty()
    });
    let status = run_cli(&fleet.config_path("a"), &["status", "--check"]);
    assert!(
        status.code == 2 && status.stdout.contains("disk is full") && !status.stdout.contains("restart"),
        "{status:?}"
    );
    for command in [&["status"][..], &["doctor"], &["trigger", "clean"]] {
        let answer = run_cli(&fleet.config_path("a"), command);
        let text = format!("{}{}", answer.stdout, answer.stderr).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains(&cause), "{text}");
        assert!(["daemon is running", "DEAD", "Restart"].iter().all(|wrong| !text.contains(wrong)), "{text}");
    }

    fs::write(fleet.folder().join("go"), "").unwrap();
    hook.wait_for("database_up", "database/a");
    let offline = fleet["a"].log().events_after(mark, "run.started").remove(0);
    database.wait_for_run("clean", "is recorded", |run| offline["run"] == run.id && run.state == "succeeded");
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
#[ignore = "needs root with namespaces"]
fn stored_output_does_not_fill_the_disk() {
    let mut fleet = Fleet::new();
    let directory = fleet.folder().join("disk");
    let _disk = SmallDisk::mount(&directory);
    let database = Database::empty_sqlite_in(&directory);
    let keys = ["output = 'discard'", "store_output = true"];
    let schedule = Schedule::new(&fleet, &database).job("loud", NEVER, "head -c 3000000 /dev/urandom | base64", &keys);
    fleet.start(&["a"], |host| schedule.on(host) + "[output]\nmax_per_run = '4M'\n");
    fleet.wait_until_up();
    let run = || {
        let run = run_cli(&fleet.config_path("a"), &["trigger", "loud", "--wait"]);
        assert_eq!(run.code, 0, "{}", run.stderr);
    };
    // A busy daemon stores only part of each run's output, so the number of runs varies.
    let log = fleet["a"].log();
    eventually("output is refused", 4 * WAIT_TIMEOUT, || {
        run();
        log.lines().iter().any(|line| line.to_string().contains("has less than 16 MiB free"))
    });
    // Together they write more than is left.
    (0..5).for_each(|_| run());
    assert!(log.events("database.lost").is_empty());
    fleet.drain(WAIT_TIMEOUT);
}

/// Heartbeats change a row in place, so they still succeed. The trigger raises the error of a table that cannot grow.
#[test]
#[ignore = "needs PostgreSQL"]
fn status_is_critical_while_postgres_has_no_space_for_claims() {
    let (mut fleet, hook, database) = (Fleet::new(), Hook::new(), Database::postgres());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    database.wait_for_run("tick", "succeeds", |run| run.state == "succeeded");
    database.execute(
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
             RAISE disk_full USING MESSAGE = 'could not extend file: No space left on device';
         END $$;
         CREATE TRIGGER refuse BEFORE INSERT ON runs FOR EACH ROW EXECUTE FUNCTION refuse()",
    );
    hook.wait_for("database_down", "database/a");
    let has_error = || database.rows("hosts").iter().any(|row| row["claim_error"].is_string());
    eventually("the daemon records the error", WAIT_TIMEOUT, has_error);
    let status = run_cli(&fleet.config_path("a"), &["status", "--check"]);
    assert!(status.code == 2 && status.stdout.contains("claims fail on a"), "{status:?}");

    database.execute("DROP TRIGGER refuse ON runs");
    hook.wait_for("database_up", "database/a");
    eventually("the daemon clears the error", WAIT_TIMEOUT, || !has_error());
}
