//! The reasons of runs, as a client without a token sees them.

use crate::http::browser::Browser;
use crate::http::fixtures::Fixture;
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::schedule::NEVER;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const SECRET: &str = "secret-4711";

/// The name of a job, and the state and reason of its run. The first three reasons are worded as in 0.1.0 and 0.2.0.
const ERRORS: [(&str, &str, &str); 5] = [
    ("requeued", "waiting", "no process can be started here now: cannot execute /opt/secret-4711"),
    ("taken-again", "running", "this host cannot start processes right now: cannot execute /opt/secret-4711"),
    ("panicked", "failed", "the daemon panicked, which is a bug: /opt/secret-4711"),
    ("reworded", "failed", "/opt/secret-4711 does not exist"),
    ("disguised", "failed", "timeout; cancelled by /opt/secret-4711"),
];

const PUBLIC: [(&str, &str, &str); 3] = [
    ("slow", "failed", "timeout"),
    ("cancelled", "cancelled", "cancelled by anna: cannot reach /srv/one"),
    ("forced", "lost", "its lock was released by force by anna: cannot reach /srv/two"),
];

/// Records a run of the last minute. A waiting one is not due yet and a running one holds its lock, so the daemon
/// leaves both alone.
fn insert_run(database: &Database, number: usize, (job, state, reason): (&str, &str, &str)) -> String {
    let id = format!("00000000-0000-7000-8000-{number:012}");
    let [start, end, later] = ["-1 minute", "-10 seconds", "+1 hour"]
        .map(|shift| format!("strftime('%Y-%m-%dT%H:%M:%fZ', 'now', '{shift}')"));
    let progress = match state {
        "waiting" => format!("NULL, NULL, NULL, {later}"),
        "running" => format!("{number}, {start}, NULL, NULL"),
        _ => format!("{number}, {start}, {end}, NULL"),
    };
    if state == "running" {
        database.execute(&format!(
            "INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
             VALUES ('job:{job}', 'web-2', {number}, {start}, {start}, {later})"
        ));
    }
    database.execute(&format!(
        "INSERT INTO runs (id, job, scheduled_at, trigger, state, reason, created_at, resource, host, start_deadline_ms,
                           start_by, wait_until, token, claimed_at, finished_at, not_before)
         VALUES ('{id}', '{job}', {start}, 'manual', '{state}', '{reason}', {start}, 'job:{job}', 'web-2', 1,
                 {later}, {later}, {progress})"
    ));
    id
}

#[test]
fn error_messages_are_hidden_however_they_are_worded_and_other_reasons_stay() {
    let runs = [&ERRORS[..], &PUBLIC].concat();
    let fixture = Fixture::tcp_with("", |schedule| {
        let schedule = runs.iter().fold(schedule, |schedule, (job, ..)| schedule.job(job, NEVER, "true", &[]));
        schedule.bare("downstream", "true", &["after = \"reworded\""])
    });
    let (database, config) = (&fixture.database, fixture.fleet.config_path("web-1"));
    let ids: Vec<_> = runs.iter().zip(1..).map(|(run, number)| insert_run(database, number, *run)).collect();
    assert_eq!(run_cli(&config, &["pause", "slow", "--reason", "cannot reach /srv/three"]).code, 0);
    assert_eq!(run_cli(&config, &["runs", "--json"]).stdout.matches(SECRET).count(), ERRORS.len());

    let mut browser = Browser::new(&fixture.listener);
    eventually("the overview shows the runs and the pause", WAIT_TIMEOUT, || {
        let text = browser.read("/").text;
        text.contains("/srv/three") && text.contains("reworded failed")
    });
    let api = ["jobs", "runs", "locks", "status", "status?check=true", "contention", "forecast?for=1m"];
    let mut paths = ["/", "/runs", "/timeline?since=5m", "/metrics", "/jobs/downstream"].map(String::from).to_vec();
    paths.extend(api.map(|path| format!("/api/v1/{path}")));
    for ((job, ..), id) in runs.iter().zip(&ids) {
        paths
            .extend(["", "/api/v1"].into_iter().flat_map(|to| [format!("{to}/jobs/{job}"), format!("{to}/runs/{id}")]));
    }
    paths.retain(|path| {
        let page = browser.read(path);
        assert_eq!(page.reply.status, 200, "{path}");
        page.text.contains(SECRET)
    });
    assert_eq!(paths, [""; 0], "these responses show an error message");

    browser.read("/runs").has("exceeded its").has("/srv/one").has("/srv/two").has("the daemon panicked");
    browser.read("/timeline?since=5m").has("cannot start the job").has("/srv/two");
    browser.read("/api/v1/runs").has("\"timeout\"").has("/srv/one").has("/srv/two").has("cannot start the job");
    browser.read("/api/v1/contention").has("/srv/two");
    browser.read("/api/v1/status").has("/srv/three");
}

#[test]
fn the_output_of_a_failed_on_stop_is_hidden() {
    let keys = [&format!("on_stop = 'echo {SECRET}; false'"), "on_stop_timeout = '1s'"];
    let fixture = Fixture::tcp_with("", |schedule| schedule.job("job", NEVER, "kill $$", &keys));
    let config = fixture.fleet.config_path("web-1");
    fixture.fleet.trigger("web-1", "job");
    eventually("`status` quotes it", WAIT_TIMEOUT, || run_cli(&config, &["status"]).stdout.contains(SECRET));
    let mut browser = Browser::new(&fixture.listener);
    eventually("the overview shows the failure without it", WAIT_TIMEOUT, || {
        let text = browser.read("/").text;
        assert!(!text.contains(SECRET), "{text}");
        text.contains("has failed 2 times") || text.contains("has failed 3 times")
    });
}
