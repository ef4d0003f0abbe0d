//! Who is told how a job fares: commands and monitoring services.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use serde_json::Value;

use crate::daemon::accounting::odd_runs;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, Schedule, once_in};
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually, eventually_some};

/// Fails as long as there is no file `well`.
const FAILS: &str = "echo at work; test -e well";

/// What was told so far: one JSON object a line.
fn told(fleet: &Fleet) -> Vec<Value> {
    let text = fs::read_to_string(fleet.folder().join("told")).unwrap_or_default();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn a_streak_of_failures_is_told_once_over_the_fleet_and_then_the_recovery() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let keys = [
        "failures_before_notice = 3",
        "on_failure = [\"/bin/sh\", \"-c\", \"cat >> told; echo $CRONLATCH_STATE $CRONLATCH_JOB $CRONLATCH_FAILURES_IN_A_ROW > last\"]",
        "on_recovery = \"cat >> told\"",
    ];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, FAILS, &keys);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let failed = || database.runs_of("job").into_iter().filter(|run| run.state == "failed").count();
    eventually("it has failed often", PATIENCE, || failed() >= 14 && !told(&fleet).is_empty());
    let failures = told(&fleet);
    assert_eq!(failures.len(), 1, "{failures:#?}");
    let failure = &failures[0];
    assert_eq!((&failure["event"], &failure["state"]), (&"failure".into(), &"failed".into()));
    assert_eq!((&failure["failures_in_a_row"], &failure["exit_code"]), (&3.into(), &1.into()));
    assert_eq!(failure["output_tail"], "at work\n");
    eventually("the variables are there", PATIENCE, || {
        fs::read_to_string(fleet.folder().join("last")).is_ok_and(|last| last == "failed job 3\n")
    });
    let third = database.runs_of("job").into_iter().filter(|run| run.state == "failed").nth(2).unwrap();
    assert_eq!(failure["id"], third.id.as_str());

    fs::write(fleet.folder().join("well"), "").unwrap();
    eventually("the recovery is told", PATIENCE, || told(&fleet).len() >= 2);
    database.wait_for_run("job", "goes well", |run| run.state == "succeeded");
    let recovery = told(&fleet).remove(1);
    assert_eq!((&recovery["event"], &recovery["state"]), (&"recovery".into(), &"succeeded".into()));
    assert_eq!(recovery["failures_in_a_row"].as_u64(), u64::try_from(failed()).ok(), "{recovery}");
    fleet.drain(PATIENCE);
    assert_eq!(told(&fleet).len(), 2, "{:#?}", told(&fleet));
}

#[test]
fn a_notice_that_hangs_or_fails_holds_no_lock_and_delays_no_run() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .job("hangs", EVERY_SECOND, FAILS, &["on_failure = \"touch hung; sleep 600\""])
        .job("fails", EVERY_SECOND, FAILS, &["on_failure = \"echo no mail today >&2; exit 4\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    eventually("it hangs", PATIENCE, || fleet.folder().join("hung").exists());
    let failed = || database.runs_of("hangs").into_iter().filter(|run| run.state == "failed").count();
    let before = failed();
    eventually("the job goes on", PATIENCE, || failed() >= before + 3);
    let said = fleet["a"].wait_for_event("notice.failed", |event| event["job"] == "fails");
    assert!(said["reason"].as_str().unwrap().contains("exit code 4: no mail today"), "{said}");
    fleet.drain(PATIENCE);
}

#[test]
fn a_failure_that_could_not_be_told_is_told_with_the_next_one_and_then_no_more() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let keys =
        ["on_failure = \"touch tried-$CRONLATCH_RUN_ID; test $(ls -d tried-* | wc -l) -ge 3 || exit 4; cat >> told\""];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, FAILS, &keys);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let failed = || database.runs_of("job").into_iter().filter(|run| run.state == "failed").count();
    eventually("it is told", PATIENCE, || !told(&fleet).is_empty());
    let until = failed() + 4;
    eventually("it goes on to fail", PATIENCE, || failed() >= until);
    fleet.drain(PATIENCE);
    let told = told(&fleet);
    assert_eq!(told.len(), 1, "{told:#?}");
    assert!(told[0]["failures_in_a_row"].as_u64().unwrap() >= 3, "{told:#?}");
}

/// Tells once it may.
const TELLS_LATER: &str =
    "on_failure = \"echo $CRONLATCH_TOLD_BY >> telling; until test -e go; do sleep 0.1; done; cat >> told\"";

#[test]
fn hosts_on_which_a_job_fails_while_another_one_tells_say_nothing() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, FAILS, &[TELLS_LATER]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let telling = fleet.folder().join("telling");
    let tellers = || fs::read_to_string(&telling).unwrap_or_default();
    eventually("it is being told", PATIENCE, || !tellers().is_empty());
    let known = database.runs_of("job").len();
    let by_both = || {
        let runs = database.runs_of("job").into_iter().skip(known).filter(|run| run.state == "failed");
        let hosts: std::collections::BTreeSet<_> = runs.filter_map(|run| run.host).collect();
        hosts.len() == 2
    };
    eventually("it fails on both hosts", PATIENCE, by_both);
    fs::write(fleet.folder().join("go"), "").unwrap();
    eventually("it is told", PATIENCE, || !told(&fleet).is_empty());
    let known = database.runs_of("job").len();
    eventually("it goes on to fail", PATIENCE, || database.runs_of("job").len() >= known + 4);
    assert_eq!((told(&fleet).len(), tellers().lines().count()), (1, 1), "{:#?}", told(&fleet));
    fleet.drain(PATIENCE);
}

#[test]
fn the_only_success_waits_for_the_failure_that_another_host_is_still_telling() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    // One host fails once; on the other one it goes well once, and then hangs.
    let (once, _) = once_in(Duration::from_secs(2));
    let fails = Schedule::new(&fleet, &database).job("job", &once, FAILS, &[TELLS_LATER]);
    let line = "mkdir well 2>/dev/null || exec sleep 600";
    let recovers = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, line, &["on_recovery = \"cat >> told\""]);
    fleet.start(&["a"], |host| fails.on(host));
    eventually("the failure is being told", PATIENCE, || fleet.folder().join("telling").exists());
    fleet.start(&["b"], |host| recovers.on(host));
    database.wait_for_run("job", "goes well", |run| run.state == "succeeded");
    database.wait_for_run("job", "hangs", |run| run.state == "running");
    fs::write(fleet.folder().join("go"), "").unwrap();
    eventually("both are told", PATIENCE, || told(&fleet).len() >= 2);
    fleet.drain(PATIENCE);
    let told = told(&fleet);
    let said: Vec<_> = told.iter().map(|notice| (&notice["event"], &notice["told_by"])).collect();
    assert_eq!(said, [(&"failure".into(), &"a".into()), (&"recovery".into(), &"b".into())], "{told:#?}");
    assert_eq!(told[1]["failures_in_a_row"], 1, "{told:#?}");
}

#[test]
fn a_job_whose_retries_are_replaced_again_and_again_is_told_as_failing() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    // The pause before a retry is longer than the time until the next trigger.
    let keys = ["overlap = \"replace\"", "retries = 3", "retry_delay = \"30s\"", "on_failure = \"cat >> told\""];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, FAILS, &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    let replaced =
        || database.runs_of("job").into_iter().filter(|run| run.reason.as_deref() == Some("replaced")).count();
    eventually("it is told", PATIENCE, || !told(&fleet).is_empty());
    eventually("it was replaced often", PATIENCE, || replaced() >= 3);
    fleet.drain(PATIENCE);
    let told = told(&fleet);
    assert_eq!(told.len(), 1, "{told:#?}");
    // What is told is the attempt that failed, not the one that was stopped before it began.
    assert_eq!(
        (&told[0]["state"], &told[0]["exit_code"], &told[0]["attempt"]),
        (&"failed".into(), &1.into(), &1.into())
    );
}

#[test]
fn a_job_that_can_not_be_started_is_told_by_a_command_that_can() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let told_in = fleet.folder().join("told");
    let notice = format!("on_failure = {:?}", format!("test $PWD = / && cat >> {}", told_in.display()));
    let keys = ["env_file = \"/nowhere/env\"", "directory = \"/nowhere\"", notice.as_str()];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "true", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    eventually("it is told", PATIENCE, || !told(&fleet).is_empty());
    let failure = told(&fleet).remove(0);
    assert_eq!(failure["state"], "failed", "{failure}");
    assert!(failure["reason"].as_str().unwrap().contains("/nowhere"), "{failure}");
    fleet.drain(PATIENCE);
}

#[test]
fn the_host_that_finds_a_lost_run_tells_about_it() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let line = crate::daemon::jobs::first_run_holds(&fleet, "job");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &["on_failure = \"cat >> told\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let held = crate::daemon::jobs::wait_for_beat(&fleet, "job");
    fleet[&*held.host].kill9();
    let lost = || told(&fleet).into_iter().find(|notice| notice["state"] == "lost");
    let lost = eventually_some("the loss is told", PATIENCE, lost);
    assert_eq!((&lost["id"], &lost["host"]), (&held.run.as_str().into(), &held.host.as_str().into()));
}

/// The host that had it was cut off, and comes back with the same end.
#[test]
fn a_lost_run_is_told_once_though_its_own_host_comes_back() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let service = Service::start();
    let ping_url = format!("ping_url = {:?}", service.url);
    let keys = ["on_failure = \"cat >> told\"", &*ping_url];
    let line = crate::daemon::jobs::first_run_holds(&fleet, "job");
    let (once, _) = once_in(std::time::Duration::from_secs(2));
    let job = |url: &str| Schedule::new(&fleet, &database).url(url.to_owned()).job("job", &once, &line, &keys);
    let (cut_off, others) = (job(&proxy.url(database.url())), job(database.url()));
    fleet.start(&["a"], |host| cut_off.on(host));
    let held = crate::daemon::jobs::wait_for_beat(&fleet, "job");
    fleet.start(&["b"], |host| others.on(host));
    proxy.set(Mode::Reset);
    eventually("the loss is told", PATIENCE, || told(&fleet).iter().any(|notice| notice["id"] == held.run.as_str()));
    proxy.set(Mode::Ok);
    database.wait_for_run("job", "its host has said how it ended", |run| {
        run.state == "lost" && !(run.row["signal"].is_null() && run.row["exit_code"].is_null())
    });
    // Whoever has something to tell does so before it ends.
    fleet.drain(PATIENCE);
    assert_eq!(told(&fleet).len(), 1, "{:#?}", told(&fleet));
    let pings: Vec<_> = service.requests().into_iter().filter(|(path, _)| path.contains("/fail")).collect();
    assert_eq!(pings.len(), 1, "{pings:?}");
}

/// A service that answers 500 to the first request and then 200, and remembers all of them.
pub struct Service {
    pub url: String,
    requests: Arc<Mutex<Vec<(String, String)>>>,
}

impl Service {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/ping/secret", listener.local_addr().unwrap());
        let requests = Arc::<Mutex<Vec<_>>>::default();
        let seen = requests.clone();
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let is_first = seen.lock().unwrap().is_empty();
                if let Some(request) = answer(stream, if is_first { "500 Oops" } else { "200 OK" }) {
                    seen.lock().unwrap().push(request);
                }
            }
        });
        Self { url, requests }
    }

    pub fn requests(&self) -> Vec<(String, String)> {
        self.requests.lock().unwrap().clone()
    }
}

/// The path and the body of one request.
fn answer(stream: TcpStream, status: &str) -> Option<(String, String)> {
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    reader.read_line(&mut line).ok()?;
    let path = line.split(' ').nth(1)?.to_owned();
    let mut length = 0;
    loop {
        let mut header = String::new();
        reader.read_line(&mut header).ok()?;
        if header.trim().is_empty() {
            break;
        }
        if let Some(value) = header.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().ok()?;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    let mut stream = reader.into_inner();
    write!(stream, "HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n").ok()?;
    Some((path, String::from_utf8(body).ok()?))
}

#[test]
fn a_monitoring_service_hears_of_starts_successes_and_failures_in_order_though_it_stumbles() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let service = Service::start();
    let url = format!("ping_url = {:?}", service.url);
    let line = "echo at work; mkdir failed 2>/dev/null && exit 3; true";
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, line, &[&url]);
    fleet.start(&["a"], |host| schedule.on(host));
    let has = |wanted: &str| service.requests().iter().any(|(path, _)| path == wanted);
    eventually("it was told of both", PATIENCE, || has("/ping/secret") && has("/ping/secret/fail"));
    let requests = service.requests();
    let paths: Vec<&str> = requests.iter().map(|(path, _)| path.as_str()).collect();
    // The first one was answered with 500 and comes again; nothing overtakes it.
    assert_eq!(paths[..3], ["/ping/secret/start", "/ping/secret/start", "/ping/secret/fail"], "{paths:?}");
    let in_turn =
        |pair: &[&str]| pair[0] == "/ping/secret/start" && pair.get(1).is_none_or(|end| *end == "/ping/secret");
    assert!(paths[3..].chunks(2).all(in_turn), "{paths:?}");
    let (_, body) = requests.iter().find(|(path, _)| path == "/ping/secret/fail").unwrap();
    assert_eq!(body, "at work\n");
    let log = fleet["a"].log().clone();
    fleet.drain(PATIENCE);
    assert!(log.lines().iter().all(|line| !line.to_string().contains("secret")), "the address is said");
}

/// A service that takes connections and never answers.
pub struct Silent {
    pub url: String,
    connections: Arc<Mutex<Vec<TcpStream>>>,
}

impl Silent {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/ping/secret", listener.local_addr().unwrap());
        let connections = Arc::<Mutex<Vec<_>>>::default();
        let kept = connections.clone();
        thread::spawn(move || {
            listener.incoming().map_while(Result::ok).for_each(|stream| kept.lock().unwrap().push(stream))
        });
        Self { url, connections }
    }

    pub fn connections(&self) -> usize {
        self.connections.lock().unwrap().len()
    }
}

#[test]
fn a_service_that_hangs_holds_up_no_ping_of_another() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (silent, service) = (Silent::start(), Service::start());
    let mut schedule = Schedule::new(&fleet, &database);
    let url = format!("ping_url = {:?}", silent.url);
    for number in 0..12 {
        schedule = schedule.job(&format!("hangs-{number}"), EVERY_SECOND, "true", &[&url]);
    }
    schedule = schedule.job("job", EVERY_SECOND, "true", &[&format!("ping_url = {:?}", service.url)]);
    fleet.start(&["a"], |host| schedule.on(host));
    // As many as may be under way at once, each for ten seconds.
    eventually("the service hangs", PATIENCE, || silent.connections() >= 8);
    let before = service.requests().len();
    eventually("the other one is told", PATIENCE, || service.requests().len() >= before + 4);
    assert_eq!(silent.connections(), 8, "one of those that hang was given up before");
}

#[test]
fn a_service_that_is_away_is_said_without_its_address_and_delays_no_run() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let keys = ["ping_url = \"http://127.0.0.1:9/ping/secret\""];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "true", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    let said = fleet["a"].wait_for_event("ping.failed", |_| true);
    assert_eq!(said["service"], "127.0.0.1:9", "{said}");
    assert!(!said.to_string().contains("secret"), "{said}");
    let runs = database.runs_of("job");
    let odd = odd_runs(&runs, |run| run.is_final() && run.state != "succeeded");
    assert!(odd.is_empty(), "{odd:#?}");

    eventually("some more are over", PATIENCE, || database.runs_of("job").len() >= runs.len() + 3);
    assert_eq!(fleet["a"].log().events("ping.failed").len(), 1, "equal failures are counted");
    fleet.drain_and_keep(PATIENCE);
    let told: Vec<_> = fleet["a"].log().events("ping.failed").iter().map(|said| said["count"].as_u64()).collect();
    assert!(matches!(told[..], [Some(1), Some(2..)]), "each is accounted for: {told:?}");
}
