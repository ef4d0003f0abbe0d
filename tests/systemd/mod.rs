//! The units under a real systemd as PID 1, the journal included.

mod host;

use std::time::Duration;

use serde_json::Value;

use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually, eventually_some, stays};
use host::Host;

const UNIT: &str = "cronlatch.service";
const UNPRIVILEGED: &str = "cronlatch-unprivileged.service";

/// SQLite where the unit's state folder is.
const SQLITE: &str = "[database]\nurl = \"sqlite:///var/lib/cronlatch/cronlatch.db\"\n";

/// Jobs as another user than the daemon's, in a folder that is theirs, too.
const AS_NOBODY: &str = "[defaults]\nuser = \"nobody\"\ndirectory = \"/tmp\"\n";

/// A job that is due each second.
fn job(name: &str, shell: &str, keys: &str) -> String {
    format!("[jobs.{name}]\nschedule = \"* * * * * *\"\nshell = {shell:?}\n{keys}\n")
}

/// A job whose first run writes the file `NAME.began` and lasts `seconds`; the others do nothing.
fn first_run_lasts(name: &str, seconds: u32) -> String {
    job(name, &format!("mkdir {name}.began 2>/dev/null && exec sleep {seconds}; true"), "")
}

fn field<'a>(entry: &'a Value, name: &str) -> &'a str {
    entry[name].as_str().unwrap_or_else(|| panic!("{name} is missing in {entry}"))
}

#[test]
#[ignore = "needs root with containers"]
fn a_service_starts_is_reloaded_and_stops_when_its_jobs_have_ended() {
    let tick = job("tick", "echo \"as $(id -un)\"; grep ^0:: /proc/self/cgroup", "");
    let config = format!("{SQLITE}{AS_NOBODY}{tick}");
    let host = Host::boot("one", &config);
    host.must("systemctl start cronlatch");
    assert_eq!(host.property(UNIT, "ActiveState"), "active");
    eventually("the status is shown", PATIENCE, || {
        host.property(UNIT, "StatusText") == "1 job, 0 running on this host, 1 live daemon"
    });
    let ended = &host.wait_for(&["CRONLATCH_JOB=tick", "CRONLATCH_EVENT=run.succeeded"])[0];
    let known = ["PRIORITY", "SYSLOG_IDENTIFIER", "CRONLATCH_HOST", "CRONLATCH_LOCK", "_SYSTEMD_UNIT", "_TRANSPORT"];
    assert_eq!(known.map(|name| field(ended, name)), ["6", "cronlatch", "one", "job:tick", UNIT, "journal"]);
    let of_run = format!("CRONLATCH_RUN={}", field(ended, "CRONLATCH_RUN"));
    let output = host.journal(&[&of_run, "CRONLATCH_EVENT=run.output"]);
    assert_eq!((output.len(), field(&output[0], "CRONLATCH_LINE")), (2, "as nobody"));
    let group = field(&output[1], "CRONLATCH_LINE");
    assert!(group.contains("/cronlatch.service/") && !group.ends_with(UNIT), "a group of its own: {group}");

    host.write("/etc/cronlatch/cronlatch.toml", &format!("{config}{}", first_run_lasts("slow", 4)));
    host.must("systemctl reload cronlatch");
    host.wait_for(&["CRONLATCH_EVENT=daemon.reloaded", "CRONLATCH_JOBS=2"]);
    let slow = &host.wait_for(&["CRONLATCH_JOB=slow", "CRONLATCH_EVENT=run.started"])[0];
    host.write("/etc/cronlatch/cronlatch.toml", "[jobs");
    host.must("systemctl reload cronlatch");
    assert_eq!(field(&host.wait_for(&["CRONLATCH_EVENT=daemon.reload_refused"])[0], "PRIORITY"), "3");
    assert_eq!(host.property(UNIT, "ActiveState"), "active");

    // Shorter than the job takes: the daemon asks for the time that its own `drain` allows.
    host.drop_in(UNIT, "TimeoutStopSec=1s");
    host.must("systemctl stop cronlatch");
    let of_slow = format!("CRONLATCH_RUN={}", field(slow, "CRONLATCH_RUN"));
    assert_eq!(host.journal(&[&of_slow, "CRONLATCH_EVENT=run.succeeded"]).len(), 1, "it was let end");
    assert_eq!(host.journal(&["CRONLATCH_EVENT=daemon.stopped"]).len(), 1);
    assert_eq!((host.property(UNIT, "Result"), host.property(UNIT, "NRestarts")), ("success".into(), "0".into()));
}

#[test]
#[ignore = "needs root with containers"]
fn a_daemon_that_stands_still_is_ended_with_all_its_jobs_and_started_again() {
    let beats = "[lock]\nttl = \"60s\"\nheartbeat = \"1200ms\"\nkill_grace = \"500ms\"\n";
    let host = Host::boot("one", &format!("{SQLITE}{beats}{AS_NOBODY}{}", first_run_lasts("long", 600)));
    host.drop_in(UNIT, "WatchdogSec=6s\nRestartSec=100ms");
    host.must("systemctl start cronlatch");
    host.wait_for(&["CRONLATCH_JOB=long", "CRONLATCH_EVENT=run.started"]);
    let sleeps = || host.processes(UNIT).iter().filter(|line| line.contains("sleep 600")).count();
    eventually("the job is a single process", PATIENCE, || sleeps() == 1);
    // Longer than a heartbeat that has stopped is waited for, and the watchdog's interval after it.
    stays("a daemon that works is left alone", Duration::from_secs(18), || host.property(UNIT, "NRestarts") == "0");
    assert_eq!(sleeps(), 1, "the job is still running");
    host.must(&format!("kill -STOP {}", host.property(UNIT, "MainPID")));
    eventually("it is started again", PATIENCE, || host.property(UNIT, "NRestarts") == "1");
    eventually("it is ready", PATIENCE, || host.property(UNIT, "ActiveState") == "active");
    let entries = host.journal(&["-u", UNIT, "_PID=1"]);
    let said = |text: &str| entries.iter().any(|entry| field(entry, "MESSAGE").contains(text));
    assert!(said("Watchdog timeout") && said("Failed with result 'watchdog'"), "{entries:#?}");
    assert_eq!(sleeps(), 0, "{:#?}", host.processes(UNIT));
    host.must("systemctl stop cronlatch");
}

#[test]
#[ignore = "needs root with containers"]
fn two_hosts_on_one_postgres_hold_each_other_off_and_take_over_after_a_crash() {
    let database = Database::postgres();
    let schedule = format!(
        "[database]\nurl = {:?}\npassword_file = \"/run/credentials/cronlatch.service/db-password\"\n\
         [lock]\nttl = \"8s\"\nheartbeat = \"2s\"\nkill_grace = \"500ms\"\n{AS_NOBODY}\
         [jobs.backup]\nschedule = \"* * * * * *\"\nlock = \"disk\"\nshell = \"exec sleep 600\"\n{}",
        database.url(),
        job("report", "true", "lock = \"disk\""),
    );
    let hosts = ["a", "b"].map(|name| Host::boot(name, &schedule));
    for host in &hosts {
        host.write("/etc/cronlatch/db-password", "hunter2\n");
        host.must("systemctl start cronlatch");
    }
    let first = database.wait_for_run("backup", "runs", |run| run.state == "running");
    let (at, other) = if first.host.as_deref() == Some("a") { (&hosts[0], &hosts[1]) } else { (&hosts[1], &hosts[0]) };
    let holds_off = ["CRONLATCH_JOB=report", "CRONLATCH_EVENT=lock.contended"];
    let held_off = eventually_some("a report is held off", PATIENCE, || {
        hosts.iter().flat_map(|host| host.journal(&holds_off)).next()
    });
    assert_eq!(field(&held_off, "PRIORITY"), "4");
    assert_eq!(Some(field(&held_off, "CRONLATCH_HOLDER_HOST")), first.host.as_deref());
    assert_eq!(field(&held_off, "CRONLATCH_LOCK"), "disk");
    assert!(field(&held_off, "MESSAGE").contains("is blocked"));

    at.must(&format!("kill -KILL {}", at.property(UNIT, "MainPID")));
    eventually("nothing of it is left", PATIENCE, || at.processes(UNIT).is_empty());
    let lost = database.wait_for_run("backup", "is lost", |run| run.id == first.id && run.state == "lost");
    assert_eq!(lost.reason.as_deref(), Some("lease_expired"));
    let next = database.wait_for_run("backup", "is taken over", |run| run.state == "running" && run.id != first.id);
    assert!(next.token > first.token, "{next:?}");
    eventually("the host that crashed is back", PATIENCE, || at.property(UNIT, "ActiveState") == "active");
    assert_eq!((at.property(UNIT, "NRestarts").as_str(), other.property(UNIT, "NRestarts").as_str()), ("1", "0"));
    for host in &hosts {
        let told = host.journal(&[]);
        let secret = told.iter().find(|entry| entry.to_string().contains("hunter2"));
        assert!(told.len() > 10 && secret.is_none(), "{secret:?}");
    }
}

#[test]
#[ignore = "needs root with containers"]
fn an_unprivileged_daemon_runs_jobs_as_itself_without_a_way_to_more() {
    let tells = "id -un; grep -E '^(NoNewPrivs|CapBnd):' /proc/self/status | tr -d '\\t'; grep ^0:: /proc/self/cgroup; touch ~/made /tmp/made";
    let config = format!("{SQLITE}[defaults]\nuser = \"@daemon\"\n{}", job("tells", tells, ""));
    let host = Host::boot("one", &config);
    host.must("systemctl start cronlatch-unprivileged");
    let ended = &host.wait_for(&["CRONLATCH_JOB=tells", "CRONLATCH_EVENT=run.succeeded"])[0];
    let of_run = format!("CRONLATCH_RUN={}", field(ended, "CRONLATCH_RUN"));
    let output = host.journal(&[&of_run, "CRONLATCH_EVENT=run.output"]);
    let lines: Vec<_> = output.iter().map(|entry| field(entry, "CRONLATCH_LINE")).collect();
    assert_eq!(lines[0], "cronlatch");
    assert!(lines.contains(&"NoNewPrivs:1") && lines.contains(&"CapBnd:0000000000000000"), "{lines:?}");
    let group = lines.last().unwrap();
    assert!(group.contains("/cronlatch-unprivileged.service/") && !group.ends_with(UNPRIVILEGED), "{group}");
    host.must("systemctl stop cronlatch-unprivileged");
    assert_eq!(host.property(UNPRIVILEGED, "Result"), "success");
}

#[test]
#[ignore = "needs root with containers"]
fn a_journal_that_stands_still_or_is_restarted_stops_no_job_and_loses_no_event() {
    // Each run writes more than the socket and the output's share of the queue have room for.
    let flood = job("flood", "head -c 1000000 /dev/zero | tr '\\0' x | fold -w 10000; date >>flood.ended", "");
    let host = Host::boot("one", &format!("{SQLITE}{AS_NOBODY}{flood}"));
    host.must("systemctl start cronlatch");
    host.wait_for(&["CRONLATCH_EVENT=run.succeeded"]);
    let ends = || host.run(["wc", "-l", "/tmp/flood.ended"]).stdout;
    let journald = host.property("systemd-journald.service", "MainPID");
    host.must(&format!("kill -STOP {journald}"));
    let mut before = ends();
    for _ in 0..3 {
        eventually("a flood more is over", PATIENCE, || ends() != before);
        before = ends();
    }
    host.must(&format!("kill -KILL {journald}"));
    eventually("the journal is back", PATIENCE, || host.property("systemd-journald.service", "MainPID") != journald);
    let runs = |event: &str| host.journal(&[&format!("CRONLATCH_EVENT={event}")]).len();
    let succeeded = runs("run.succeeded");
    eventually("events come again", PATIENCE, || runs("run.succeeded") > succeeded);
    // What waited in the queue comes meanwhile, between one question and the next; what was lost would be missing for ever.
    eventually("as many began as have ended", PATIENCE, || {
        let (started, succeeded) = (runs("run.started"), runs("run.succeeded"));
        started.abs_diff(succeeded) <= 1
    });
    host.must("systemctl stop cronlatch");
    assert_eq!(host.property(UNIT, "Result"), "success");
}
