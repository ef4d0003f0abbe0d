//! `status`, the web UI and the metrics report the same problems, on a machine that has no job files.

use std::path::PathBuf;

use rustix::process::Signal;

use crate::operator::{NEVER, refused, run_cli};
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A configuration with the database and no jobs.
pub(super) struct Monitor(PathBuf);

impl Monitor {
    pub(super) fn new(fleet: &Fleet, database: &Database) -> Self {
        fleet.configure("monitor", &Schedule::new(fleet, database).on("monitor"));
        Self(fleet.config_path("monitor"))
    }

    #[track_caller]
    pub(super) fn run(&self, arguments: &[&str], code: i32) -> String {
        let output = run_cli(&self.0, arguments);
        assert_eq!(output.code, code, "{arguments:?}: {output:?}");
        output.stdout
    }

    /// Returns each problem as its kind and its job, if it has one.
    pub(super) fn problems(&self) -> Vec<String> {
        let output = run_cli(&self.0, &["status", "--check", "--json"]);
        let objects: Vec<serde_json::Value> = serde_json::from_str(&output.stdout).unwrap();
        assert_eq!(output.code == 0, objects.is_empty(), "{output:?}");
        let describe = |object: &serde_json::Value| {
            [&object["kind"], &object["job"]].iter().filter_map(|it| it.as_str()).collect::<Vec<_>>().join(" ")
        };
        objects.iter().map(describe).collect()
    }

    #[track_caller]
    fn expect(&self, problems: &[&str]) {
        assert_eq!(self.problems(), problems);
    }
}

fn stop(fleet: &mut Fleet, host: &str) {
    fleet[host].signal(Signal::TERM);
    assert!(fleet[host].wait_exit(WAIT_TIMEOUT).success());
}

fn check_stopped_and_dead_hosts(database: &Database, fleet: &mut Fleet) {
    let shared = Schedule::new(fleet, database)
        .drain(std::time::Duration::from_millis(100))
        .job("chore", NEVER, "test $CRONLATCH_HOST = web-1", &["run_on = \"every\""])
        .job("train", NEVER, "mkdir once && exec sleep 600; true", &["labels = [\"gpu\"]"])
        .job("off", NEVER, "true", &["labels = [\"none\"]", "enabled = false"]);
    let with_own_job = shared.clone().job("own", NEVER, "true", &[]);
    fleet.start(&["web-1", "web-2"], |host| match host {
        "web-1" => shared.on(host),
        _ => with_own_job.on_labelled(host, &["gpu"]),
    });
    fleet.wait_until_up();
    let monitor = Monitor::new(fleet, database);
    monitor.run(&["trigger", "chore", "--host", "web-2", "--wait"], 1);
    monitor.run(&["trigger", "train"], 0);
    database.wait_for_run("train", "is running", |run| run.state == "running");
    eventually("the job has begun", WAIT_TIMEOUT, || fleet.folder().join("once").exists());
    monitor.run(&["hosts", "drain", "web-2"], 0);
    monitor.expect(&["no_host own", "no_host train", "failed chore", "disagreement own"]);
    monitor.run(&["hosts", "undrain", "web-2"], 0);
    assert!(refused(&monitor.0, &["hosts", "forget", "web-2"], 1).contains("it is alive"));
    assert!(refused(&monitor.0, &["hosts", "forget", "wbe-2"], 64).contains("did you mean \"web-2\"?"));

    stop(fleet, "web-2");
    monitor.expect(&["no_host train", "no_host own", "interrupted train"]);
    fleet.launch("web-2");
    fleet["web-2"].wait_for_event("daemon.started", |_| true);
    monitor.run(&["rerun", "train", "--wait"], 0);
    monitor.expect(&["failed chore", "disagreement own"]);

    database.stop_between_writes(fleet["web-2"].pid());
    database.wait_until_dead("web-2");
    assert!(monitor.problems().contains(&"dead_host".to_owned()));
    assert!(monitor.run(&["status"], 0).contains("`cronlatch hosts forget web-2`"));
    let runs = database.runs().len();
    monitor.run(&["hosts", "forget", "web-2"], 0);
    monitor.expect(&["no_host train"]);
    assert_eq!(database.runs().len(), runs);

    // The daemon was only frozen, and registers its jobs again.
    fleet["web-2"].signal(Signal::CONT);
    eventually("web-2 is back", WAIT_TIMEOUT, || {
        database.query("SELECT host FROM host_jobs WHERE forgotten").is_empty()
    });
    eventually("its problems are back", WAIT_TIMEOUT, || monitor.problems() == ["failed chore", "disagreement own"]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn jobs_follow_their_stopped_dead_and_forgotten_hosts_on_postgres() {
    check_stopped_and_dead_hosts(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn jobs_follow_their_stopped_dead_and_forgotten_hosts_on_sqlite() {
    let mut fleet = Fleet::new();
    check_stopped_and_dead_hosts(&Database::sqlite_in(fleet.folder()), &mut fleet);
}

#[test]
fn status_pages_and_metrics_agree_about_starved_replaced_slow_and_fast_jobs() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let hangs = ["lock = \"shared\"", "overlap = \"wait\"", "wait_for = \"1m\"", "expect_duration = { max = \"1s\" }"];
    let schedule = Schedule::new(&fleet, &database)
        .job("hangs", NEVER, "exec sleep 600", &hangs)
        .job("starves", EVERY_SECOND, "true", &["lock = \"shared\"", "overlap = \"skip\""])
        .job("restarts", EVERY_SECOND, "exec sleep 600", &["overlap = \"replace\""])
        .job("hurries", NEVER, "true", &["expect_duration = { min = \"1h\" }"]);
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["a"], |host| format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display()));
    fleet.wait_until_up();
    let monitor = Monitor::new(&fleet, &database);
    monitor.run(&["trigger", "hangs"], 0);
    monitor.run(&["trigger", "hurries", "--wait"], 0);
    // Polling the table is much cheaper than polling the command.
    eventually("triggers are skipped", WAIT_TIMEOUT, || {
        database.runs_of("starves").iter().filter(|run| run.state == "skipped").count() >= 5
    });
    let expected = ["too_long hangs", "too_short hurries", "starved starves", "replaced restarts"];
    eventually("all are reported", WAIT_TIMEOUT, || monitor.problems() == expected);

    let check = monitor.run(&["status", "--check", "--job", "starves"], 1);
    assert!(
        check.starts_with("CRONLATCH WARNING - starves is starved |") && check.contains(" of hangs on a"),
        "{check}"
    );
    assert!(monitor.run(&["status", "--json"], 0).contains("\"cluster_health\": \"warning\""));
    let listener = Endpoint::Unix(socket);
    let shows = |path: &str, text: &str| {
        eventually(format!("{path} shows {text}"), WAIT_TIMEOUT, || {
            String::from_utf8_lossy(&listener.ask("GET", path, None).body).contains(text)
        });
    };
    shows("/", "4 problems found");
    shows("/?state=wrong", "data-job=\"starves\"");
    shows("/jobs/hurries", "hurries finished too quickly");
    shows("/metrics", "\ncronlatch_health_status 1\n");
    for (kind, job) in expected.map(|problem| problem.split_once(' ').unwrap()) {
        shows("/metrics", &format!("\ncronlatch_job_problem{{job_name=\"{job}\",kind=\"{kind}\"}} 1\n"));
    }
}
