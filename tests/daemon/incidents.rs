//! Mutes, reminders, and the incidents of jobs that are gone.

use std::collections::HashSet;
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use super::notifications::notifications;
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::receiver::{Receiver, Request};
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some, stays};

const TWO_REVIEWS: Duration = Duration::from_millis(2_500);
const TEAM: &str = "notify = ['team']";
const EVERY: &str = "run_on = 'every'";
const COMMANDS: &str = "on_failure = 'cat >> told'\non_recovery = 'cat >> told'";
const REMIND: &str = "remind_every = '1s'";

/// Jobs fail until they are repaired. The daemons notify the webhook `ops`, and jobs can notify `team`.
struct Stage {
    fleet: Fleet,
    database: Database,
    receiver: Receiver,
    /// What the receiver answers.
    status: Arc<AtomicU16>,
    webhook_keys: &'static str,
}

impl Stage {
    fn new(database: impl FnOnce(&Fleet) -> Database) -> Self {
        let (fleet, status) = (Fleet::new(), Arc::new(AtomicU16::new(200)));
        let answer = status.clone();
        let receiver = Receiver::start(move |_, _| answer.load(Ordering::Relaxed));
        Self { database: database(&fleet), fleet, receiver, status, webhook_keys: "" }
    }

    fn configure(&self, host: &str, jobs: &[(&str, &[&str])]) {
        let mut schedule = Schedule::new(&self.fleet, &self.database).job("other", NEVER, "true", &[]);
        for (job, keys) in jobs {
            let shell = format!("while test -e {job}.hangs; do sleep 0.1; done; test -e {job}.works");
            schedule = schedule.job(job, NEVER, &shell, keys);
        }
        let config = schedule.on(host).replacen("[daemon]\n", "[daemon]\nnotify = ['ops']\nalert_after = '1s'\n", 1);
        let webhook = |name| format!("[notify.{name}]\nurl = '{}/{name}'\n{}\n", self.receiver.url, self.webhook_keys);
        self.fleet.configure(host, &(config + &["ops", "team"].map(webhook).concat()));
    }

    fn start(&mut self, host: &str, jobs: &[(&str, &[&str])]) {
        self.configure(host, jobs);
        self.fleet.launch(host);
        self.fleet[host].wait_for_event("daemon.started", |_| true);
    }

    fn stop(&mut self, host: &str) {
        self.fleet[host].signal(Signal::TERM);
        assert!(self.fleet[host].wait_exit(WAIT_TIMEOUT).success());
    }

    fn cli(&self, arguments: &[&str]) -> String {
        let result = run_cli(&self.fleet.config_path("a"), arguments);
        assert_eq!(result.code, 0, "{arguments:?}: {}{}", result.stdout, result.stderr);
        result.stdout
    }

    fn touch(&self, file: &str) {
        fs::write(self.fleet.folder().join(file), "").unwrap();
    }

    fn is_open(&self, job: &str) -> bool {
        self.database.rows("incidents").iter().any(|row| row["job"] == job)
    }

    fn open_incident(&self, host: &str, job: &str) {
        self.fleet.trigger(host, job);
        eventually(format!("{job} has an incident"), WAIT_TIMEOUT, || self.is_open(job));
    }

    fn repair(&self, host: &str, job: &str) {
        self.touch(&format!("{job}.works"));
        self.fleet.trigger(host, job);
        eventually(format!("{job} has no incident"), WAIT_TIMEOUT, || !self.is_open(job));
    }

    fn alerts(&self, webhook: &str, incident: &str) -> Vec<Value> {
        let requests = self.receiver.accepted();
        let alerts = requests.iter().filter(|request| request.path.ends_with(webhook)).map(Request::json);
        alerts.filter(|alert| alert["incident"] == incident).collect()
    }

    /// Waits until the incident's events begin with `events`, and returns the last of those.
    #[track_caller]
    fn expect(&self, webhook: &str, incident: &str, events: &[&str]) -> Value {
        let mut alerts = eventually_some(format!("{events:?} of {incident}"), WAIT_TIMEOUT, || {
            self.alerts(webhook, incident).get(..events.len()).map(<[Value]>::to_vec)
        });
        assert_eq!(Vec::from_iter(alerts.iter().map(|alert| alert["event"].as_str().unwrap())), events, "{incident}");
        alerts.pop().unwrap()
    }
}

macro_rules! on_both {
    ($($case:ident),+) => {$(
        mod $case {
            use super::{Database, Stage};

            #[test]
            fn sqlite() {
                super::$case(Stage::new(|fleet| Database::sqlite_in(fleet.folder())));
            }

            #[test]
            #[ignore = "needs PostgreSQL"]
            fn postgres() {
                super::$case(Stage::new(|_| Database::postgres()));
            }
        }
    )+};
}

on_both!(
    a_mute_holds_back_only_new_problems,
    overdue_has_the_present_duration_after_a_mute,
    reminders_do_not_pile_up_or_follow_the_recovery,
    an_incident_closes_when_its_job_is_gone,
    a_further_failure_is_sent_after_twelve_hours_unless_repeats_are_off,
    the_incidents_of_runs_close_separately,
    a_pattern_reruns_each_trigger_that_needs_it,
    the_daemons_webhooks_stand_in_for_a_dead_host
);

fn a_mute_holds_back_only_new_problems(mut stage: Stage) {
    let slow: &[&str] = &[TEAM, "expect_duration = { max = '1s' }"];
    stage.start(
        "a",
        &[("before", &[TEAM]), ("inside", &[TEAM, COMMANDS]), ("after", &[TEAM, COMMANDS]), ("slow", slow)],
    );
    stage.open_incident("a", "before");
    stage.cli(&["mute", "*", "--for", "1h", "--reason", "new disks"]);
    stage.touch("slow.hangs");
    for job in ["inside", "after", "slow"] {
        stage.open_incident("a", job);
    }
    eventually("the check passes", WAIT_TIMEOUT, || {
        let check = run_cli(&stage.fleet.config_path("a"), &["status", "--check"]);
        check.code == 0 && check.stdout.contains("muted: after until")
    });
    for listing in [&["status"][..], &["status", "--json"], &["jobs", "after"]] {
        assert!(stage.cli(listing).contains("disks"), "{listing:?}");
    }
    stage.repair("a", "inside");
    stage.repair("a", "before");
    stage.expect("team", "job/before", &["failure", "recovery"]);
    assert_eq!((stage.receiver.requests().len(), notifications(&stage.fleet).len()), (2, 0));

    stage.cli(&["unmute", "inside", "slow"]);
    stage.cli(&["mute", "after", "--for", "1s"]);
    stage.expect("team", "too_long/slow", &["too_long"]);
    assert_eq!(stage.expect("team", "job/after", &["failure"])["exit_code"], 1);
    stage.repair("a", "after");
    stage.expect("team", "job/after", &["failure", "recovery"]);
    eventually("both commands have run", WAIT_TIMEOUT, || notifications(&stage.fleet).len() == 2);
    assert_eq!(stage.receiver.requests().len(), 5);
}

fn overdue_has_the_present_duration_after_a_mute(mut stage: Stage) {
    stage.start("a", &[("job", &[TEAM])]);
    stage.cli(&["mute", "job", "--for", "1h"]);
    stage.stop("a");
    stage.start("a", &[("job", &[TEAM, "alert_if_no_success = '1s'"])]);
    let held = eventually_some("the alert is held", WAIT_TIMEOUT, || {
        stage.database.query("SELECT payload FROM incidents WHERE event = 'overdue'").pop()
    });
    stays("nothing is sent", TWO_REVIEWS, || stage.alerts("team", "job/job").is_empty());
    stage.cli(&["unmute", "job"]);
    let (held, sent) = (serde_json::from_str::<Value>(&held).unwrap(), stage.expect("team", "job/job", &["overdue"]));
    assert_eq!(sent["silent_since"], held["silent_since"]);
    assert_ne!(sent["reason"], held["reason"]);
}

fn reminders_do_not_pile_up_or_follow_the_recovery(mut stage: Stage) {
    stage.webhook_keys = REMIND;
    stage.status.store(503, Ordering::Relaxed);
    for host in ["a", "b"] {
        stage.start(host, &[("job", &[TEAM])]);
    }
    stage.open_incident("a", "job");
    let queued = || stage.database.query("SELECT job FROM notifications WHERE destination = 'notify.team'").len();
    stays("one alert is queued", TWO_REVIEWS, || queued() == 1);
    stage.status.store(200, Ordering::Relaxed);
    let reminder = stage.expect("team", "job/job", &["failure"; 3]);
    assert!(reminder["text"].as_str().unwrap().starts_with("Reminder: Job job failed"), "{reminder}");
    stage.repair("a", "job");
    eventually("all is delivered", WAIT_TIMEOUT, || queued() == 0);
    let alerts = stage.alerts("team", "job/job");
    assert_eq!(alerts.last().unwrap()["event"], "recovery");
    assert_eq!(alerts.iter().map(|alert| &alert["notification_id"]).collect::<HashSet<_>>().len(), alerts.len());
}

fn a_further_failure_is_sent_after_twelve_hours_unless_repeats_are_off(mut stage: Stage) {
    stage.webhook_keys = "remind_every = 'never'";
    stage.start("a", &[("job", &[TEAM, COMMANDS])]);
    stage.open_incident("a", "job");
    eventually("the command has run", WAIT_TIMEOUT, || notifications(&stage.fleet).len() == 1);
    stage.database.execute("UPDATE incidents SET raised_at = '2020-01-01T00:00:00.000Z'");
    stage.fleet.trigger("a", "job");
    eventually("it has run again", WAIT_TIMEOUT, || notifications(&stage.fleet).len() == 2);
    assert_eq!(notifications(&stage.fleet)[1]["failures_in_a_row"], 2);
    stage.cli(&["mute", "job", "--for", "1s"]);
    let reminder = stage.expect("team", "job/job", &["failure"; 2]);
    assert!(
        reminder["text"].as_str().unwrap().starts_with("Reminder") && reminder["failures_in_a_row"] == 2,
        "{reminder}"
    );
    stage.repair("a", "job");
    stage.expect("team", "job/job", &["failure", "failure", "recovery"]);
}

fn the_incidents_of_runs_close_separately(mut stage: Stage) {
    stage.start(
        "a",
        &[("slow", &[TEAM, "expect_duration = { max = '2s' }"]), ("fast", &[TEAM, "expect_duration = { min = '1h' }"])],
    );
    ["slow.hangs", "slow.works", "fast.works"].iter().for_each(|file| stage.touch(file));
    ["slow", "fast"].iter().for_each(|job| stage.fleet.trigger("a", job));
    let hung = stage.expect("team", "too_long/slow", &["too_long"]);
    assert!(hung["text"].as_str().unwrap().contains("cronlatch cancel"), "{hung}");
    fs::remove_file(stage.fleet.folder().join("slow.hangs")).unwrap();
    stage.database.wait_for_run("slow", "it ends", |run| run.is_final());
    stage.expect("team", "too_short/fast", &["too_short"]);

    // Without the key, the job's own definition no longer has its successes queued.
    stage.stop("a");
    stage.database.execute("DELETE FROM subscriptions WHERE digest <> ''");
    stage.start("a", &[("slow", &[TEAM])]);
    stage.fleet.trigger("a", "slow");
    assert_ne!(stage.expect("team", "too_long/slow", &["too_long", "recovery"])["id"], hung["id"]);
    assert_eq!(stage.expect("team", "too_short/fast", &["too_short", "recovery"])["reason"], "removed");
    assert_eq!(stage.receiver.requests().len(), 4);
}

fn a_pattern_reruns_each_trigger_that_needs_it(mut stage: Stage) {
    let jobs: [(&str, &[&str]); 5] =
        [("r-copy", &[EVERY]), ("r-one", &[]), ("r-paused", &[]), ("r-well", &[]), ("unmatched", &[])];
    stage.touch("r-well.works");
    ["a", "b"].iter().for_each(|host| stage.start(host, &jobs));
    for (job, _) in jobs {
        run_cli(&stage.fleet.config_path("a"), &["trigger", job, "--wait"]);
    }
    stage.cli(&["pause", "r-paused"]);
    let listed = |flag: &str| {
        let objects: Vec<Value> = serde_json::from_str(&stage.cli(&["rerun", "r-*", "--json", flag])).unwrap();
        Vec::from_iter(objects.iter().map(|it| format!("{} {}", it["job"], it["state"]).replace('"', "")))
    };
    assert_eq!(listed("--dry-run"), ["r-copy failed", "r-copy failed", "r-one failed"]);
    assert_eq!(stage.database.runs().len(), 6);

    stage.touch("r-one.works");
    assert_eq!(run_cli(&stage.fleet.config_path("a"), &["rerun", "r-*", "--wait"]).code, 1, "the copies fail again");
    stage.touch("r-copy.works");
    assert_eq!(listed("--wait"), ["r-copy succeeded"; 2]);
    assert!(stage.cli(&["rerun", "r-*"]).contains("Nothing to rerun"));
    assert_eq!(run_cli(&stage.fleet.config_path("a"), &["rerun", "typo-*"]).code, 64);
}

fn an_incident_closes_when_its_job_is_gone(mut stage: Stage) {
    let jobs: [(&str, &[&str]); 4] =
        [("removed", &[TEAM, COMMANDS]), ("disabled", &[TEAM]), ("moved", &[TEAM]), ("unwatched", &[TEAM])];
    stage.start("a", &jobs);
    for (job, _) in jobs {
        stage.open_incident("a", job);
        stage.expect("team", &format!("job/{job}"), &["failure"]);
    }
    stage.start("b", &[("copy", &[TEAM, EVERY])]);
    stage.open_incident("b", "copy");
    stage.stop("b");
    stage.configure("a", &[("disabled", &[TEAM, "enabled = false"]), ("moved", &[TEAM, EVERY]), ("unwatched", &[])]);
    stage.fleet["a"].signal(Signal::HUP);
    for (job, _) in jobs {
        assert_eq!(stage.expect("team", &format!("job/{job}"), &["failure", "recovery"])["reason"], job);
    }
    eventually("on_recovery runs", WAIT_TIMEOUT, || notifications(&stage.fleet).len() == 2);
    assert!(stage.is_open("copy"), "its host is only stopped");
    stage.cli(&["hosts", "forget", "b"]);
    assert_eq!(stage.expect("team", "job/copy/b", &["failure", "recovery"])["reason"], "forgotten");

    stage.stop("a");
    stage.start("a", &jobs);
    stage.open_incident("a", "removed");
    stage.expect("team", "job/removed", &["failure", "recovery", "failure"]);
}

fn the_daemons_webhooks_stand_in_for_a_dead_host(mut stage: Stage) {
    let jobs: [(&str, &[&str]); 2] = [("lost", &[TEAM]), ("queued", &["on_failure = 'false'"])];
    stage.start("a", &[]);
    stage.start("b", &jobs);
    stage.open_incident("b", "queued");
    stage.touch("lost.hangs");
    stage.fleet.trigger("b", "lost");
    stage.database.wait_for_run("lost", "runs", |run| run.state == "running");
    stage.fleet["b"].kill9();
    // The kill may have interrupted a try, whose lease lasts for over a minute.
    stage.database.execute("UPDATE notifications SET due_at = created_at");
    stage.expect("ops", "job/queued", &["failure"]);
    assert_eq!(stage.expect("ops", "job/lost", &["failure"])["state"], "lost");

    fs::remove_file(stage.fleet.folder().join("lost.hangs")).unwrap();
    stage.start("b", &jobs);
    for (job, _) in jobs {
        stage.repair("b", job);
    }
    for (job, _) in jobs {
        stage.expect("ops", &format!("job/{job}"), &["failure", "recovery"]);
    }
}

#[test]
fn a_renamed_webhook_gets_the_end_of_an_incident() {
    let mut stage = Stage::new(|fleet| Database::sqlite_in(fleet.folder()));
    stage.start("a", &[("job", &[TEAM])]);
    stage.open_incident("a", "job");
    stage.expect("team", "job/job", &["failure"]);
    stage.configure("a", &[("job", &["notify = ['renamed']", "enabled = false"])]);
    let config = fs::read_to_string(stage.fleet.config_path("a")).unwrap();
    stage.fleet.configure("a", &config.replace("[notify.team]", "[notify.renamed]"));
    stage.fleet["a"].signal(Signal::HUP);
    assert_eq!(stage.expect("team", "job/job", &["failure", "recovery"])["reason"], "disabled");
}

#[test]
fn a_restart_without_the_job_closes_its_incident_unless_a_file_is_invalid() {
    let mut stage = Stage::new(|fleet| Database::sqlite_in(fleet.folder()));
    stage.webhook_keys = REMIND;
    stage.start("a", &[("job", &[TEAM])]);
    stage.open_incident("a", "job");
    stage.stop("a");
    let directory = stage.fleet.config_path("a").with_file_name("jobs.d");
    fs::create_dir(&directory).unwrap();
    fs::write(directory.join("job.toml"), "[jobs.job").unwrap();
    stage.start("a", &[]);
    let reminder = stage.expect("ops", "config/a", &["config_invalid"; 4]);
    assert!(reminder["text"].as_str().unwrap().starts_with("Reminder: The configuration"), "{reminder}");
    assert!(stage.is_open("job"));
    stage.stop("a");
    fs::remove_dir_all(directory).unwrap();
    stage.start("a", &[]);
    eventually("the incident closes", WAIT_TIMEOUT, || !stage.is_open("job"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_incidents_of_an_earlier_release_are_repeated_until_it_ends_them() {
    let mut stage = Stage::new(|_| Database::postgres());
    stage.start("a", &[("job", &[TEAM])]);
    stage.open_incident("a", "job");
    stage.stop("a");
    // What release 0.3.0 records for a failure and a dead host, and below for a recovery.
    stage.database.execute("DELETE FROM incidents; INSERT INTO incidents VALUES ('host/b', 'notify.ops')");
    stage.webhook_keys = REMIND;
    stage.start("a", &[("job", &[TEAM])]);
    stage.expect("team", "job/job", &["failure"; 2]);
    stage.expect("ops", "host/b", &["host_down"]);
    stage.database.execute("UPDATE notices SET recovery_due = false");
    eventually("the incident closes", WAIT_TIMEOUT, || !stage.is_open("job"));
    stage.stop("a");
    assert!(stage.alerts("team", "job/job").iter().all(|alert| alert["event"] == "failure"));
}
