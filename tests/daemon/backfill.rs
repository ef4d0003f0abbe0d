//! Making up for a period with `rerun --since`.

use std::fs;

use chrono::{SecondsFormat, SubsecRound, TimeDelta, Utc};

use crate::daemon::commands::cronlatch;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const RECORDS_ITS_TIME: &str = "echo \"$CRONLATCH_SCHEDULED_AT\" >> ran-$CRONLATCH_JOB";
const BERLIN: &str = "timezone = \"Europe/Berlin\"";

/// Records that `job` missed 00:30 in Berlin on 3 to 6 January 2026.
pub fn miss_four_days(database: &Database, job: &str, target: &str) {
    let now = Utc::now().to_rfc3339_opts(SecondsFormat::Millis, true);
    database.execute(&format!(
        "INSERT INTO trigger_ranges (job, target, kind, reason, range_from, range_to, count, recorded_at) VALUES \
         ('{job}', '{target}', 'missed', 'too_old', '2026-01-02T23:30:00.000Z', '2026-01-05T23:30:00.000Z', 4, '{now}')"
    ));
}

/// Returns the days of January in Berlin for which the job has run, in the order of the runs.
fn days_run(fleet: &Fleet, job: &str) -> Vec<u32> {
    let lines = fs::read_to_string(fleet.folder().join(format!("ran-{job}"))).unwrap_or_default();
    lines.lines().filter_map(|line| Some(line.strip_prefix("2026-01-")?[..2].parse::<u32>().unwrap() + 1)).collect()
}

fn missed_days_are_made_up_once(fleet: &mut Fleet, database: &Database) {
    let fails_once = format!("{RECORDS_ITS_TIME}; case $CRONLATCH_SCHEDULED_AT in *-01-03T*) ! mkdir failed;; esac");
    let schedule = Schedule::new(fleet, database).job("a", "30 0 * * *", &fails_once, &[BERLIN]);
    let schedule = schedule.bare("b", RECORDS_ITS_TIME, &["after = \"a\""]);
    fleet.start(&["web-1", "web-2"], |host| schedule.on(host));
    fleet.wait_until_up();
    miss_four_days(database, "a", "");
    let config = fleet.config_path("web-1");
    let rerun = |job, more: &[&str]| {
        cronlatch(&config, &[&["rerun", job, "--since", "2026-01-02", "--until", "2026-01-06"], more].concat())
    };
    let states = |job| {
        let times = rerun(job, &["--dry-run", "--json"]).objects();
        Vec::from_iter(times.iter().map(|time| format!("{} {}", time["state"].as_str().unwrap(), time["queued"])))
    };
    assert_eq!(states("a"), ["unrecorded false", "missed true", "missed true", "missed true", "missed true"]);
    assert_eq!(states("b")[..4], ["blocked false"; 4]);

    let first = rerun("a", &["--wait"]);
    assert!(first.code == 1 && first.stdout.starts_with("Queued 4 runs of a, for "), "{first:?}");
    for text in ["--include-unrecorded", "[4/4] ", "; b succeeded on web-", "1 of 4 scheduled times did not succeed"] {
        assert!(first.stderr.contains(text), "{text}: {first:?}");
    }
    assert_eq!((days_run(fleet, "a"), days_run(fleet, "b")), (vec![3, 4, 5, 6], vec![3, 5, 6]));
    assert_eq!(states("a")[1..3], ["succeeded false", "failed true"]);

    assert_eq!(rerun("a", &["--wait", "--include-unrecorded"]).code, 0);
    let again = rerun("a", &["--wait", "--include-unrecorded"]);
    assert!(again.code == 0 && again.stdout == "Nothing to queue for job a.\n", "{again:?}");
    assert_eq!((days_run(fleet, "a"), days_run(fleet, "b")), (vec![3, 4, 5, 6, 2, 4], vec![3, 5, 6, 2, 4]));

    assert_eq!(cronlatch(&config, &["rerun", "a", "--scheduled-at", "2026-01-05", "--wait"]).code, 0);
    assert_eq!(days_run(fleet, "a")[6..], [5]);
    let repeated = rerun("a", &["--dry-run", "--include-succeeded"]);
    assert!(repeated.stdout.contains("Would queue 5 runs of a"), "{repeated:?}");
    assert!(repeated.stderr.contains("Downstream job b will not be started for 5 times"), "{repeated:?}");

    // What pruning leaves of a time that failed in one backfill and succeeded in the next.
    database.execute(
        "DELETE FROM trigger_ranges; DELETE FROM runs WHERE state = 'succeeded'; \
         UPDATE jobs SET pruned_through = '2026-02-01T00:00:00.000Z'",
    );
    assert_eq!(states("a"), ["unknown false"; 5]);
    let pruned =
        cronlatch(&config, &["rerun", "a", "--since", "2025-12-31", "--until", "2026-01-01", "--include-unrecorded"]);
    assert!(
        pruned.stdout.starts_with("Nothing") && pruned.stderr.contains("2 times: the history is pruned"),
        "{pruned:?}"
    );
}

#[test]
fn missed_days_are_made_up_once_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    missed_days_are_made_up_once(&mut fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn missed_days_are_made_up_once_on_postgres() {
    missed_days_are_made_up_once(&mut Fleet::new(), &Database::postgres());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn on_time_triggers_wait_for_a_backfill_and_the_rest_can_be_cancelled() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let blocks = "case $CRONLATCH_SCHEDULED_AT in 2026-01-*) until test -e go; do sleep 0.1; done;; esac";
    let schedule = Schedule::new(&fleet, &database).job("a", EVERY_SECOND, blocks, &["timezone = \"UTC\""]);
    fleet.start(&["web-1"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("web-1");
    let cli = |arguments: &[&str]| cronlatch(&config, arguments);
    let until = |time| cli(&["rerun", "a", "--since", "2026-01-01", "--until", time, "--include-unrecorded"]);
    let too_many = until("2026-01-01 01:00");
    assert!(
        too_many.code == 64 && too_many.stderr.contains("1000; begin with the period until 2026-01-01T00:16:39Z"),
        "{too_many:?}"
    );
    let several = cli(&["rerun", "a", "--since", "2026-01-01", "--dry-run"]);
    assert!(several.code == 64 && several.stderr.contains("choose a shorter one"), "{several:?}");
    assert!(until("2026-01-01 00:16:39").stdout.starts_with("Queued 1000 runs"));

    let has_reason = |reason| database.query(&format!("SELECT id::text FROM runs WHERE reason = '{reason}'")).len();
    let is_running =
        || !database.query("SELECT id::text FROM runs WHERE trigger = 'manual' AND state = 'running'").is_empty();
    eventually("two triggers wait", WAIT_TIMEOUT, || is_running() && has_reason("backfill") >= 2);
    let held_up = database.query("SELECT id::text FROM runs WHERE reason = 'backfill'");
    assert!(
        cli(&["status"]).stdout.contains("2026-01-01 00:16:39Z"),
        "a queued run is listed with the time that it repeats"
    );
    let cancelled = cli(&["cancel", "a", "--backfill"]);
    assert!(
        cancelled.stdout.starts_with("Cancelled 999 queued runs of the backfill of job a.\n1 run is in progress"),
        "{cancelled:?}"
    );
    assert_ne!(cli(&["cancel", "a", "--backfill"]).code, 0);
    let why = cli(&["why", "a", "2026-01-01 00:16:39"]).stdout;
    assert!(why.contains("Never started") && !why.contains("Ran on"), "{why}");
    fs::write(fleet.folder().join("go"), "").unwrap();
    let succeeded = || database.query("SELECT id::text FROM runs WHERE state = 'succeeded'");
    eventually("the triggers have run", WAIT_TIMEOUT, || held_up.iter().all(|run| succeeded().contains(run)));
}

fn a_pause_can_be_made_up_for_at_once(fleet: &mut Fleet, database: &Database) {
    let schedule =
        Schedule::new(fleet, database).job("a", EVERY_SECOND, "true", &[]).bare("b", "true", &["after = \"a\""]);
    fleet.start(&["web-1"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("web-1");
    let cli = |arguments: &[&str]| cronlatch(&config, arguments);
    let on_time = database.wait_for_run("b", "succeeds", |run| run.state == "succeeded").scheduled_at.to_rfc3339();
    assert!(!cli(&["why", "b", &on_time[..10]]).stdout.contains("manually"));
    assert_eq!(cli(&["pause", "a", "b"]).code, 0);
    let first = Utc::now().trunc_subsecs(0) + TimeDelta::seconds(1);
    let [first, second] = [first, first + TimeDelta::seconds(1)].map(|at| at.to_rfc3339());
    let rerun = |job, option| cli(&["rerun", job, "--since", &first, "--until", &second, "--even-if-paused", option]);
    eventually("two triggers are paused", WAIT_TIMEOUT, || {
        rerun("a", "--dry-run").stdout.contains("Would queue 2 runs")
    });
    let refused = cli(&["rerun", "a", "--since", &first, "--until", &second, "--dry-run"]);
    assert!(refused.code == 0 && refused.stderr.contains("would be refused: cannot start job a"), "{refused:?}");

    assert_eq!(cli(&["rerun", "a", "--scheduled-at", &first, "--even-if-paused", "--wait"]).code, 0);
    let rest = rerun("a", "--wait");
    assert!(rest.code == 1 && rest.stdout.starts_with("Queued 1 run of a"), "{rest:?}");
    let advice = rerun("a", "--wait").stderr;
    assert!(advice.contains("job b will not be started for 2 times") && advice.contains("rerun b --since"), "{advice}");
    assert_eq!(rerun("b", "--wait").code, 0);
}

#[test]
fn a_pause_can_be_made_up_for_at_once_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    a_pause_can_be_made_up_for_at_once(&mut fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_pause_can_be_made_up_for_at_once_on_postgres() {
    a_pause_can_be_made_up_for_at_once(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn each_host_makes_up_for_its_own_days() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let line = "echo \"$CRONLATCH_SCHEDULED_AT\" >> ran-$CRONLATCH_HOST";
    let schedule = Schedule::new(&fleet, &database).job("a", "30 0 * * *", line, &[BERLIN, "run_on = \"every\""]);
    let schedule = schedule.job("twice", "30 0,12 * * *", "true", &[BERLIN]);
    let schedule = schedule.job("left", "30 0 * * *", "true", &[BERLIN]).job("right", "30 0 * * *", "true", &[BERLIN]);
    let schedule = schedule.bare("join", "true", &["after = [\"left\", \"right\"]"]);
    fleet.start(&["web-1", "web-2"], |host| schedule.on(host));
    fleet.wait_until_up();
    ["web-2", "gone"].into_iter().for_each(|host| miss_four_days(&database, "a", host));
    let config = fleet.config_path("web-1");
    let cli = |arguments: &[&str]| cronlatch(&config, arguments);

    miss_four_days(&database, "left", "");
    miss_four_days(&database, "right", "");
    let half = cli(&["rerun", "left", "--since", "2026-01-05", "--until", "2026-01-05", "--wait"]);
    assert!(half.code == 1 && half.stderr.contains("; join is blocked by right"), "{half:?}");

    let done = cli(&["rerun", "a", "--since", "2026-01-05", "--until", "2026-01-06", "--wait"]);
    assert!(done.code == 0 && done.stderr.contains("no host \"gone\""), "{done:?}");
    assert_eq!((days_run(&fleet, "web-1"), days_run(&fleet, "web-2")), (vec![], vec![5, 6]));

    assert_eq!(cli(&["pause", "a"]).code, 0);
    let paused = cli(&["rerun", "a", "--since", "2026-01-03", "--until", "2026-01-04", "--host", "web-2"]);
    assert!(paused.code != 0 && paused.stderr.contains("--even-if-paused"), "{paused:?}");
    let manual = cli(&["trigger", "twice", "--wait", "--json"]).objects().remove(0);
    let as_listed = format!("{}Z", &manual["scheduled_at"].as_str().unwrap()[..19]);
    assert_eq!(cli(&["rerun", "twice", "--scheduled-at", &as_listed, "--wait"]).code, 0);
    let ambiguous = cli(&["rerun", "twice", "--scheduled-at", "2026-01-05"]);
    assert!(ambiguous.code == 64 && ambiguous.stderr.contains("has 2 scheduled times on that day"), "{ambiguous:?}");
}
