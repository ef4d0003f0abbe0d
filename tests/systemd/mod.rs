//! Tests the unit files and journal logging under a real systemd as PID 1.

pub mod host;

use std::time::Duration;

use serde_json::Value;

use crate::support::database::Database;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some, stays};
use host::Host;

const UNIT: &str = "cronlatch.service";
const UNPRIVILEGED: &str = "cronlatch-unprivileged.service";

/// A SQLite database in the unit's state directory.
const SQLITE: &str = "[database]\nurl = \"sqlite:///var/lib/cronlatch/cronlatch.db\"\n";

/// Runs jobs as a different user than the daemon, in a directory that this user can write to.
const AS_NOBODY: &str = "[defaults]\nuser = \"nobody\"\ndirectory = \"/tmp\"\n";

/// Returns a job that runs every second.
fn job(name: &str, shell: &str, keys: &str) -> String {
    format!("[jobs.{name}]\nschedule = \"* * * * * *\"\nshell = {shell:?}\n{keys}\n")
}

/// Returns a job whose first run creates `NAME.began` and sleeps for `seconds`. Later runs do nothing.
fn first_run_lasts(name: &str, seconds: u32) -> String {
    job(name, &format!("mkdir {name}.began 2>/dev/null && exec sleep {seconds}; true"), "")
}

/// Returns a job that makes calls which ordinary programs need and which `RestrictSUIDSGID` rejects.
fn system_calls_job() -> String {
    let openat2 = r#"my ($path, $how) = ("/", pack("QQQ", 0, 0, 0)); syscall(437, -100, $path, $how, 24) >= 0"#;
    job("calls", &format!("perl -e '{openat2} or die \"openat2: $!\n\"' && chmod g+s \"$(mktemp -d)\""), "")
}

fn field<'a>(entry: &'a Value, name: &str) -> &'a str {
    entry[name].as_str().unwrap_or_else(|| panic!("{name} is missing in {entry}"))
}

#[test]
#[ignore = "needs root with containers and systemd"]
fn the_service_starts_reloads_and_waits_for_jobs_when_stopping() {
    let tick = job("tick", "echo \"as $(id -un)\"; grep ^0:: /proc/self/cgroup", "");
    let config = format!("{SQLITE}{AS_NOBODY}{tick}");
    let host = Host::boot("one", &config);
    host.must("systemctl start cronlatch");
    assert_eq!(host.property(UNIT, "ActiveState"), "active");
    eventually("the status is shown", WAIT_TIMEOUT, || {
        host.property(UNIT, "StatusText") == "1 job, 0 running on this host, 1 live daemon"
    });
    let ended = &host.wait_for(&["CRONLATCH_JOB=tick", "CRONLATCH_EVENT=run.succeeded"])[0];
    let known = ["PRIORITY", "SYSLOG_IDENTIFIER", "CRONLATCH_HOST", "CRONLATCH_LOCK", "_SYSTEMD_UNIT", "_TRANSPORT"];
    assert_eq!(known.map(|name| field(ended, name)), ["6", "cronlatch", "one", "job:tick", UNIT, "journal"]);
    let run_filter = format!("CRONLATCH_RUN={}", field(ended, "CRONLATCH_RUN"));
    let output = host.journal(&[&run_filter, "CRONLATCH_EVENT=run.output"]);
    assert_eq!((output.len(), field(&output[0], "CRONLATCH_LINE")), (2, "as nobody"));
    let group = field(&output[1], "CRONLATCH_LINE");
    assert!(group.contains("/cronlatch.service/") && !group.ends_with(UNIT), "the job has its own cgroup: {group}");

    host.write("/etc/cronlatch/cronlatch.toml", &format!("{config}{}", first_run_lasts("slow", 4)));
    host.must("systemctl reload cronlatch");
    host.wait_for(&["CRONLATCH_EVENT=daemon.reloaded", "CRONLATCH_JOBS=2"]);
    let slow = &host.wait_for(&["CRONLATCH_JOB=slow", "CRONLATCH_EVENT=run.started"])[0];
    host.write("/etc/cronlatch/cronlatch.toml", "[jobs");
    assert_ne!(host.run(["systemctl", "reload", "cronlatch"]).code, 0);
    assert_eq!(field(&host.wait_for(&["CRONLATCH_EVENT=daemon.reload_refused"])[0], "PRIORITY"), "3");
    assert_eq!(host.property(UNIT, "ActiveState"), "active");

    // The timeout is shorter than the job, so the daemon must ask systemd to extend it to the `drain` time.
    host.drop_in(UNIT, "TimeoutStopSec=1s");
    host.must("systemctl stop cronlatch");
    let slow_filter = format!("CRONLATCH_RUN={}", field(slow, "CRONLATCH_RUN"));
    assert_eq!(
        host.journal(&[&slow_filter, "CRONLATCH_EVENT=run.succeeded"]).len(),
        1,
        "the job was allowed to finish"
    );
    assert_eq!(host.journal(&["CRONLATCH_EVENT=daemon.stopped"]).len(), 1);
    assert_eq!((host.property(UNIT, "Result"), host.property(UNIT, "NRestarts")), ("success".into(), "0".into()));
}

#[test]
#[ignore = "needs root with containers and systemd"]
fn a_reload_fails_only_if_the_daemon_would_refuse_it() {
    let host = Host::boot("one", "[jobs");
    host.write("/etc/cronlatch/db-password", "hunter2\n");
    for (unit, invalid_user) in [(UNIT, ""), (UNPRIVILEGED, "user = \"nobody\"")] {
        // The database is unreachable, the password is a credential, and the missing program causes a warning.
        let password = format!("/run/credentials/{unit}/db-password");
        let database = format!("[database]\nurl = \"postgres://u@%2Fnone/d\"\npassword_file = {password:?}\n");
        let config = |user: &str| format!("{database}[jobs.a]\nschedule = []\ncommand = [\"/none\"]\n{user}\n");
        host.write("/etc/other.toml", &config("user = \"@daemon\""));
        host.drop_in(unit, &format!("ExecStart=\nExecStart={} daemon --config /etc/other.toml", host::PROGRAM));
        host.must(&format!("systemctl start {unit}"));
        host.must(&format!("systemctl reload {unit}"));
        let in_namespace = format!("nsenter -m -t {} cat {password}", host.property(unit, "MainPID"));
        assert_eq!(host.must(&in_namespace), "hunter2\n", "the daemon keeps its credential");

        host.write("/etc/other.toml", &config(invalid_user));
        assert_ne!(host.run(["systemctl", "reload", unit]).code, 0, "{unit}");
        let of_unit = format!("_SYSTEMD_UNIT={unit}");
        host.wait_for(&["CRONLATCH_EVENT=daemon.reload_refused", &of_unit]);
        eventually("the service goes on", WAIT_TIMEOUT, || host.property(unit, "ActiveState") == "active");
        host.must(&format!("systemctl stop {unit}"));
    }
    eventually("the check's problems are in the journal", WAIT_TIMEOUT, || {
        host.must("journalctl -o cat _TRANSPORT=stdout").matches("/etc/other.toml:").count() == 2
    });
}

#[test]
#[ignore = "needs root with containers and systemd"]
fn a_refused_reload_fails_and_is_alerted_until_the_repair() {
    // The webhook has no URL, so the alerts stay in the daemon's queue.
    let alerts = "[daemon]\nnotify = ['ops']\n[notify.ops]\nurl_file = '/none'\n";
    let config = format!("{SQLITE}{alerts}{AS_NOBODY}[jobs.a]\nschedule = []\nshell = 'true'\n");
    let host = Host::boot("one", &config);
    let reload = |text: &str| {
        host.write("/etc/cronlatch/cronlatch.toml", text);
        host.run(["systemctl", "reload", UNIT]).code
    };
    let wait_for_alert = |event: &str, count: usize| {
        eventually(format!("{event} is queued"), WAIT_TIMEOUT, || {
            let state = host.run(["cat", "/var/lib/cronlatch/alerts-one.json"]).stdout;
            state.matches(&format!(r#""event":"{event}""#)).count() == count
        });
    };
    host.must("systemctl start cronlatch");
    assert_ne!(reload("[jobs"), 0);
    wait_for_alert("config_invalid", 1);
    assert_eq!(reload(&config), 0);
    wait_for_alert("config_valid", 1);

    // Without its `Type`, systemd sends no signal for the drop-in, like version 259 after a failed check.
    let drop_in = include_str!("../../systemd/notify-reload.conf").replace("Type=notify-reload", "");
    host.drop_in(UNIT, &drop_in.replace("/usr/bin/cronlatch", host::PROGRAM));
    assert_eq!(reload(&config), 0);
    assert_ne!(reload("[jobs"), 0);
    wait_for_alert("config_invalid", 2);
}

#[test]
#[ignore = "needs root with containers and systemd"]
fn the_watchdog_kills_a_frozen_daemon_and_its_jobs_and_restarts_it() {
    let lock_settings = "[lock]\nttl = \"60s\"\nheartbeat = \"1200ms\"\nkill_grace = \"500ms\"\n";
    let host = Host::boot("one", &format!("{SQLITE}{lock_settings}{AS_NOBODY}{}", first_run_lasts("long", 600)));
    host.drop_in(UNIT, "WatchdogSec=6s\nRestartSec=100ms");
    host.must("systemctl start cronlatch");
    host.wait_for(&["CRONLATCH_JOB=long", "CRONLATCH_EVENT=run.started"]);
    let sleeps = || host.processes(UNIT).iter().filter(|line| line.contains("sleep 600")).count();
    eventually("the job is a single process", WAIT_TIMEOUT, || sleeps() == 1);
    // Wait longer than it takes to detect a stalled heartbeat plus the watchdog interval.
    stays("a healthy daemon is not restarted", Duration::from_secs(18), || host.property(UNIT, "NRestarts") == "0");
    assert_eq!(sleeps(), 1, "the job is still running");
    host.must(&format!("kill -STOP {}", host.property(UNIT, "MainPID")));
    eventually("the daemon is restarted", WAIT_TIMEOUT, || host.property(UNIT, "NRestarts") == "1");
    eventually("the daemon is ready", WAIT_TIMEOUT, || host.property(UNIT, "ActiveState") == "active");
    let entries = host.journal(&["-u", UNIT, "_PID=1"]);
    let logged = |text: &str| entries.iter().any(|entry| field(entry, "MESSAGE").contains(text));
    assert!(logged("Watchdog timeout") && logged("Failed with result 'watchdog'"), "{entries:#?}");
    assert_eq!(sleeps(), 0, "{:#?}", host.processes(UNIT));
    host.must("systemctl stop cronlatch");
}

/// Runs the recipes of the manual as they are written.
fn check_journal_recipes(blocked: &Host, holder: &Host, holders_run: &str) {
    blocked.wait_for(&["CRONLATCH_EVENT=run.output"]);
    let page = crate::docs::page("docs/locks.md");
    let recipes = page.split("```sh\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
    let lines = recipes.lines().filter(|line| !line.starts_with('#'));
    let (variables, recipes): (Vec<_>, Vec<_>) = lines.partition(|line| line.starts_with("events="));
    assert_eq!(recipes.len(), 6);
    for recipe in recipes {
        let command = recipe.replace("cronlatch ", &format!("{} ", host::PROGRAM));
        let answer = blocked.run(["sh", "-c", &format!("{}\n{command}", variables.join("\n"))]);
        assert!(answer.code == 0 && answer.stdout.contains("by backup on"), "{recipe}: {answer:?}");
        assert!(!answer.stdout.contains("chatter"), "{recipe}: {answer:?}");
    }
    assert!(holder.must(&format!("journalctl -g {}", &holders_run[28..])).contains("Job backup started"));
}

#[test]
#[ignore = "needs root with containers, PostgreSQL and systemd"]
fn two_hosts_on_postgres_block_each_other_and_take_over_after_a_crash() {
    let database = Database::postgres();
    let schedule = format!(
        "[database]\nurl = {:?}\npassword_file = \"/run/credentials/cronlatch.service/db-password\"\n\
         [lock]\nttl = \"8s\"\nheartbeat = \"2s\"\nkill_grace = \"500ms\"\n{AS_NOBODY}\
         [jobs.backup]\nschedule = \"* * * * * *\"\nlock = \"db\"\nshell = \"exec sleep 600\"\n{}{}",
        database.url(),
        job("report", "echo chatter", "lock = \"db\""),
        job("chatty", "echo chatter", "run_on = \"every\""),
    );
    let hosts = ["a", "b"].map(|name| Host::boot(name, &schedule));
    for host in &hosts {
        host.write("/etc/cronlatch/db-password", "hunter2\n");
        host.must("systemctl start cronlatch");
    }
    let first = database.wait_for_run("backup", "runs", |run| run.state == "running");
    let (holder, other) =
        if first.host.as_deref() == Some("a") { (&hosts[0], &hosts[1]) } else { (&hosts[1], &hosts[0]) };
    let contention_filter = ["CRONLATCH_JOB=report", "CRONLATCH_EVENT=lock.contended", "CRONLATCH_HOLDER_JOB=backup"];
    let blocked = eventually_some("a report run is blocked", WAIT_TIMEOUT, || {
        hosts.iter().flat_map(|host| host.journal(&contention_filter)).next()
    });
    assert_eq!(field(&blocked, "PRIORITY"), "4");
    assert_eq!(Some(field(&blocked, "CRONLATCH_HOLDER_HOST")), first.host.as_deref());
    assert_eq!(field(&blocked, "CRONLATCH_LOCK"), "db");
    assert!(field(&blocked, "MESSAGE").contains("held by backup on"));
    let blocked_host = &hosts[usize::from(field(&blocked, "CRONLATCH_HOST") == "b")];
    check_journal_recipes(blocked_host, holder, &first.id);

    holder.must(&format!("kill -KILL {}", holder.property(UNIT, "MainPID")));
    eventually("the unit has no processes left", WAIT_TIMEOUT, || holder.processes(UNIT).is_empty());
    let lost = database.wait_for_run("backup", "is lost", |run| run.id == first.id && run.state == "lost");
    // The restart and the expiry of the lock come at about the same time.
    assert!(matches!(lost.reason.as_deref(), Some("daemon_restarted" | "lease_expired")), "{lost:?}");
    let next = database.wait_for_run("backup", "is taken over", |run| run.state == "running" && run.id != first.id);
    assert!(next.token > first.token, "{next:?}");
    eventually("the host that crashed is back", WAIT_TIMEOUT, || holder.property(UNIT, "ActiveState") == "active");
    assert_eq!((holder.property(UNIT, "NRestarts").as_str(), other.property(UNIT, "NRestarts").as_str()), ("1", "0"));
    for host in &hosts {
        let entries = host.journal(&[]);
        let secret = entries.iter().find(|entry| entry.to_string().contains("hunter2"));
        assert!(entries.len() > 10 && secret.is_none(), "{secret:?}");
    }
}

#[test]
#[ignore = "needs root with containers and systemd"]
fn an_unprivileged_daemon_runs_jobs_as_itself_with_no_new_privileges() {
    let script = "id -un; grep -E '^(NoNewPrivs|CapBnd):' /proc/self/status | tr -d '\\t'; grep ^0:: /proc/self/cgroup; touch ~/made /tmp/made";
    let jobs = job("tells", script, "") + &system_calls_job();
    let config = format!("{SQLITE}[defaults]\nuser = \"@daemon\"\n{jobs}");
    let host = Host::boot("one", &config);
    host.must("systemctl start cronlatch-unprivileged");
    let ended = &host.wait_for(&["CRONLATCH_JOB=tells", "CRONLATCH_EVENT=run.succeeded"])[0];
    let run_filter = format!("CRONLATCH_RUN={}", field(ended, "CRONLATCH_RUN"));
    let output = host.journal(&[&run_filter, "CRONLATCH_EVENT=run.output"]);
    let lines: Vec<_> = output.iter().map(|entry| field(entry, "CRONLATCH_LINE")).collect();
    assert_eq!(lines[0], "cronlatch");
    assert!(lines.contains(&"NoNewPrivs:1") && lines.contains(&"CapBnd:0000000000000000"), "{lines:?}");
    let group = lines.last().unwrap();
    assert!(group.contains("/cronlatch-unprivileged.service/") && !group.ends_with(UNPRIVILEGED), "{group}");
    host.wait_for(&["CRONLATCH_JOB=calls", "CRONLATCH_EVENT=run.succeeded"]);

    for unit in [UNIT, UNPRIVILEGED] {
        let (after, wants) = (host.property(unit, "After"), host.property(unit, "Wants"));
        for target in ["remote-fs.target", "nss-user-lookup.target"] {
            assert!(after.contains(target) && !wants.contains(target), "{unit}: after {after}; wants {wants}");
        }
    }

    // The manual warns against this setting.
    host.drop_in(UNPRIVILEGED, "RestrictSUIDSGID=yes");
    host.must("systemctl restart cronlatch-unprivileged");
    host.wait_for(&["CRONLATCH_JOB=calls", "CRONLATCH_LINE=openat2: Function not implemented"]);
    host.must("systemctl stop cronlatch-unprivileged");
    assert_eq!(host.property(UNPRIVILEGED, "Result"), "success");
}

#[test]
#[ignore = "needs root with containers and systemd"]
fn a_frozen_or_restarted_journal_blocks_no_job_and_loses_no_event() {
    // Each run writes more than fits in the socket and in the queue's space for job output.
    let flood = job("flood", "head -c 1000000 /dev/zero | tr '\\0' x | fold -w 10000; date >>flood.ended", "");
    let host = Host::boot("one", &format!("{SQLITE}{AS_NOBODY}{flood}"));
    host.must("systemctl start cronlatch");
    host.wait_for(&["CRONLATCH_EVENT=run.succeeded"]);
    let ends = || host.run(["wc", "-l", "/tmp/flood.ended"]).stdout;
    let journald = host.property("systemd-journald.service", "MainPID");
    host.must(&format!("kill -STOP {journald}"));
    let mut before = ends();
    for _ in 0..3 {
        eventually("another run has ended", WAIT_TIMEOUT, || ends() != before);
        before = ends();
    }
    host.must(&format!("kill -KILL {journald}"));
    eventually("the journal is back", WAIT_TIMEOUT, || {
        host.property("systemd-journald.service", "MainPID") != journald
    });
    let runs = |event: &str| host.journal(&[&format!("CRONLATCH_EVENT={event}")]).len();
    let succeeded = runs("run.succeeded");
    eventually("events arrive again", WAIT_TIMEOUT, || runs("run.succeeded") > succeeded);
    // Queued events may arrive between the two queries, so retry. Lost events would never arrive.
    eventually("start and success events match", WAIT_TIMEOUT, || {
        let (started, succeeded) = (runs("run.started"), runs("run.succeeded"));
        started.abs_diff(succeeded) <= 1
    });
    host.must("systemctl stop cronlatch");
    assert_eq!(host.property(UNIT, "Result"), "success");
}
