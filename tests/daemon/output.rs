//! Job output: logging, output files, and isolation of other jobs from a job that floods the log.

use std::fs;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;

use crate::support::cli::run_cli;
use crate::support::daemon::Daemon;
use crate::support::daemon::{binary, in_own_session};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Bytes written by the flooding job: many times the allowed memory growth.
const FLOOD: u64 = 120_000_000;

/// Allowed growth of the daemon's memory during the flood, in KiB.
const GROWTH: u64 = 8 * 1024;

#[test]
#[ignore = "needs PostgreSQL"]
fn a_flood_of_output_is_bounded_and_counted_and_does_not_affect_other_jobs() {
    let mut fleet = Fleet::new();
    // SQLite's page caches would add to the daemon's memory, by more the longer the flood lasts.
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database)
        .timing(12_000, 500, 300)
        .log_all()
        // The flood starts once the long job holds its lock, and the long job ends after the flood.
        .job(
            "flood",
            EVERY_SECOND,
            &first_run(&format!("yes | head -c {FLOOD}; touch flooded; sleep 3; echo calm"), "measured"),
            &[],
        )
        .job("long", EVERY_SECOND, &first_run("touch held; until test -e flooded; do sleep 0.1; done", "."), &[])
        .job("quiet", EVERY_SECOND, "echo a word", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    // The first runs open connections and start threads, whose memory is not due to the flood.
    eventually("jobs have run", WAIT_TIMEOUT, || {
        fleet.folder().join("held").exists() && database.runs_of("quiet").iter().any(|run| run.state == "succeeded")
    });
    let before = resident_kib(&fleet["a"]);
    fs::write(fleet.folder().join("measured"), "").unwrap();
    let mut peak = before;
    eventually("the flood is over", WAIT_TIMEOUT * 4, || {
        peak = peak.max(resident_kib(&fleet["a"]));
        fleet.folder().join("flooded").exists()
    });
    let flood = database.wait_for_run("flood", "succeeds", |run| run.state == "succeeded");
    database.wait_for_run("long", "succeeds", |run| run.state == "succeeded");
    assert!(peak - before < GROWTH, "the daemon grew from {before} to {peak} KiB");
    let tail = flood.row["output_tail"].as_str().unwrap();
    assert!(tail.len() <= 8_192 && tail.len() > 8_000 && tail.lines().rev().skip(1).all(|line| line == "y"));
    fleet.drain_and_keep(WAIT_TIMEOUT);

    let log = fleet["a"].log();
    assert_eq!(log.events("lock.lost"), Vec::<Value>::new());
    let lines = log.lines();
    let is_flood = |line: &&Value, event: &str| line["run"] == flood.id.as_str() && line["event"] == event;
    let during = lines.iter().skip_while(|line| !is_flood(line, "run.started"));
    let during = during.take_while(|line| !is_flood(line, "run.succeeded"));
    let renewals = during.filter(|line| line["event"] == "lock.renewed" && line["lock"] == "job:long").count();
    assert!(renewals >= 2, "another job's lock was renewed {renewals} times meanwhile");
    assert_accounted_for(&fleet["a"], &flood);
    for run in database.runs_of("quiet").iter().filter(|run| run.state == "succeeded") {
        assert_eq!(lines_of(&fleet["a"], run), ["a word"], "{run:#?}");
        for event in ["run.started", "run.succeeded"] {
            assert_eq!(run_events(&fleet["a"], event, run).len(), 1, "{event} of {run:#?}");
        }
    }
}

/// Asserts that every line was logged or counted as dropped, and that drops are reported at most once a second.
#[track_caller]
fn assert_accounted_for(daemon: &Daemon, flood: &Run) {
    let mut lines = lines_of(daemon, flood);
    assert_eq!(lines.pop().as_deref(), Some("calm"), "logging resumes after the flood");
    let logged = lines.len() as u64;
    let dropped = run_events(daemon, "run.output_dropped", flood);
    let sum = |field: &str| dropped.iter().map(|event| event[field].as_u64().unwrap()).sum::<u64>();
    assert!(!dropped.is_empty() && logged > 1_000, "{logged} lines are logged");
    assert_eq!((logged + sum("count"), 2 * logged + sum("bytes")), (FLOOD / 2, FLOOD), "{dropped:#?}");
    let report_times: Vec<DateTime<Utc>> =
        dropped.iter().map(|event| event["timestamp"].as_str().unwrap().parse().unwrap()).collect();
    // The last report is logged when the run ends, regardless of the rate limit.
    let gaps: Vec<_> = report_times[..report_times.len() - 1].windows(2).map(|two| two[1] - two[0]).collect();
    assert!(gaps.iter().all(|gap| *gap >= TimeDelta::milliseconds(999)), "{gaps:?}");
}

#[test]
fn invalid_bytes_a_huge_line_and_an_unterminated_line_are_logged() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    // 24,001 bytes: a cut at exactly 16 KiB would split a two-byte character.
    let huge = "printf x; yes é | head -n 12000 | tr -d '\\n'; echo";
    let line = format!("printf 'a\\033[2Jb\\000\\377 \\342\\200\\256c\\r\\n'; {huge}; echo word >&2; printf 'no end'");
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    let ended = database.wait_for_run("job", "ends", |run| run.has_run());
    fleet.drain_and_keep(WAIT_TIMEOUT);
    let (escaped, huge) = ("a\\u{1b}[2Jb\\u{0}\u{fffd} \\u{202e}c", format!("x{}", "é".repeat(12_000)));
    let events = run_events(&fleet["a"], "run.output", &ended);
    let logged_lines = |stream: &str| -> Vec<(&str, bool)> {
        let events = events.iter().filter(|event| event["stream"] == stream);
        events.map(|event| (event["line"].as_str().unwrap(), event["cut"].as_bool().unwrap())).collect()
    };
    let (first, rest) = huge.split_at(16_383);
    assert_eq!(logged_lines("stdout"), [(escaped, false), (first, true), (rest, false), ("no end", false)]);
    assert_eq!(logged_lines("stderr"), [("word", false)]);
    let is_continued = |event: &Value| event["message"].as_str().unwrap().ends_with("[line continues]");
    assert_eq!(events.iter().filter(|event| is_continued(event)).count(), 1);
    let tail = ended.row["output_tail"].as_str().unwrap();
    assert!(tail.len() <= 8_192 && tail.contains("no end\n"), "{tail}");
}

#[test]
fn a_log_that_nobody_reads_stops_no_job() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("flood", EVERY_SECOND, "yes | head -c 20000000", &[]);
    fleet.configure("a", &schedule.on("a"));
    let (reader, writer) = std::io::pipe().unwrap();
    let mut command = in_own_session(&std::process::Command::new(binary()));
    command.args(["daemon", "--config"]).arg(fleet.config_path("a")).current_dir(fleet.folder());
    command.stdout(std::process::Stdio::null()).stderr(writer);
    let mut daemon = command.spawn().unwrap();
    let ended = |count| database.runs_of("flood").iter().filter(|run| run.state == "succeeded").count() >= count;
    eventually("two floods are over", WAIT_TIMEOUT, || ended(2));
    daemon.kill().unwrap();
    daemon.wait().unwrap();
    drop(reader);
}

/// A script whose first run waits for the file `after` and then runs `action`. Later runs do nothing.
fn first_run(action: &str, after: &str) -> String {
    format!("if mkdir $CRONLATCH_JOB.first; then until test -e {after}; do sleep 0.1; done; {action}; fi 2>/dev/null")
}

fn run_events(daemon: &Daemon, event: &str, run: &Run) -> Vec<Value> {
    daemon.log().events(event).into_iter().filter(|event| event["run"] == run.id.as_str()).collect()
}

fn lines_of(daemon: &Daemon, run: &Run) -> Vec<String> {
    let events = run_events(daemon, "run.output", run);
    events.iter().map(|event| event["line"].as_str().unwrap().to_owned()).collect()
}

/// The daemon's resident memory in KiB, excluding file-backed pages.
fn resident_kib(daemon: &Daemon) -> u64 {
    let status = fs::read_to_string(format!("/proc/{}/status", daemon.pid())).unwrap();
    let kib = |name: &str| -> u64 {
        let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
        line.trim().trim_end_matches(" kB").parse().unwrap()
    };
    kib("RssAnon:") + kib("RssShmem:")
}

#[test]
fn output_files_belong_to_the_jobs_user_and_are_rotated_during_the_run() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let folder = fleet.folder().join("logs");
    std::fs::create_dir(&folder).unwrap();
    let is_root = rustix::process::geteuid().is_root();
    if is_root {
        let nobody = 65534;
        std::os::unix::fs::chown(&folder, Some(nobody), None).unwrap();
    }
    let output = format!("output = \"{}/{{job}}.log\"", folder.display());
    let mut keys = vec![output.as_str(), "output_keep = { size = \"10K\", files = 2 }"];
    if is_root {
        keys.extend(["user = \"nobody\"", "directory = \"/\""]);
    }
    let line = "i=0; while test $i -lt 1000; do echo line $i of the output; i=$((i+1)); done; echo last >&2";
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, line, &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    let ended = database.wait_for_run("job", "ends", |run| run.has_run());
    assert_eq!(ended.state, "succeeded", "{ended:#?}");
    assert!(ended.row["output_tail"].as_str().unwrap().contains("line 999 of the output\n"), "the tail is kept");
    let logged = fleet["a"].wait_for_event("run.output_to_file", |_| true);
    assert_eq!(logged["path"], folder.join("job.log").display().to_string());
    assert!(fleet["a"].log().events("run.output").is_empty(), "lines in files are not logged too");
    fleet.drain(WAIT_TIMEOUT);
    let mut names: Vec<_> =
        std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names.retain(|name| name.starts_with("job.log"));
    assert_eq!(names, ["job.log", "job.log.1", "job.log.2"]);
    for name in &names {
        let metadata = std::fs::metadata(folder.join(name)).unwrap();
        assert!(metadata.len() <= 10 * 1024, "{name}: {}", metadata.len());
        assert!(!is_root || std::os::unix::fs::MetadataExt::uid(&metadata) == 65534, "{name}");
        let text = std::fs::read_to_string(folder.join(name)).unwrap();
        assert!(text.ends_with('\n') && text.lines().all(|line| line == "last" || line.starts_with("line ")), "{name}");
    }
}

#[test]
fn lost_output_is_logged_while_the_job_is_still_running() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    fs::write(fleet.folder().join("in-the-way"), "").unwrap();
    let output = format!("output = \"{}/in-the-way/job.log\"", fleet.folder().display());
    let line = "echo a word; until test -e go; do sleep 0.1; done";
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, line, &[&output]);
    fleet.start(&["a"], |host| schedule.on(host));
    let logged = fleet["a"].wait_for_event("run.output_unwritten", |_| true);
    assert!(logged["reason"].as_str().unwrap().contains("it goes to the log: Not a directory"), "{logged}");
    let is_over = |run: &Run| logged["run"] == run.id.as_str() && run.is_final();
    assert!(!database.runs_of("job").iter().any(is_over), "the error is logged before the run ends");
    fs::write(fleet.folder().join("go"), "").unwrap();
    let ended = database.wait_for_run("job", "ends", is_over);
    let sum =
        fleet["a"].wait_for_event("run.output_unwritten", |event| *event != logged && event["run"] == logged["run"]);
    assert!(sum["reason"].as_str().unwrap().contains("the file lacks 7 bytes"), "{sum}");
    assert_eq!((ended.state.as_str(), &ended.row["output_tail"]), ("succeeded", &"a word\n".into()));
}

#[test]
fn output_without_its_file_is_logged_and_stored_with_its_secrets_masked() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    fs::write(fleet.folder().join("in-the-way"), "").unwrap();
    let output = format!("output = \"{}/in-the-way/job.log\"", fleet.folder().display());
    let keys = [output.as_str(), "env = { API_TOKEN = 'not-for-the-log' }"];
    // The lines are long and few, because a busy daemon's log drops some of a flood.
    let schedule =
        Schedule::new(&fleet, &database).job("job", NEVER, "echo first $API_TOKEN; seq -f %0100g 250", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    fleet["a"].wait_for_event("run.output", |event| event["line"] == "first ********");
    fleet["a"].wait_for_event("run.output", |event| event["line"] == format!("{:0100}", 250));
    let expected: String = (1..=250).map(|number| format!("{number:0100}\n")).collect();
    eventually("the whole output is stored", WAIT_TIMEOUT, || {
        run_cli(&fleet.config_path("a"), &["logs", "job"]).stdout == format!("first ********\n{expected}")
    });
}

#[test]
fn a_run_keeps_all_of_its_own_file_by_default() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let output = format!("output = \"{}/{{job}}-{{run}}.log\"", fleet.folder().display());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "yes $(seq -s. 300) | head -c 12M", &[&output]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    let path = fleet.folder().join(format!("job-{}.log", database.wait_for_run("job", "ends", Run::is_final).id));
    eventually("one file has everything", WAIT_TIMEOUT, || fs::metadata(&path).is_ok_and(|it| it.len() == 12 << 20));
}
