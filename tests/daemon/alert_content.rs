//! What alerts say about a job and its cluster, and what `jobs JOB` says about its alerts.

use chrono::Utc;
use rustix::process::Signal;

use super::cluster_alerts::Hook;
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn alerts_have_the_cluster_the_description_and_the_signal() {
    let (mut fleet, hook) = (Fleet::new(), Hook::new());
    let database = Database::sqlite_in(fleet.folder());
    let seen = fleet.folder().join("seen");
    let script = format!("echo $CRONLATCH_CLUSTER ${{#CRONLATCH_DESCRIPTION}} >{}", seen.display());
    let command = format!("on_failure = ['sh', '-c', '{script}']");
    // This is more than an environment variable can hold.
    let description = format!("description = 'See https://wiki.example/a {}'", "x".repeat(140_000));
    let keys = ["notify = ['hook']", &command, &description];
    let schedule = Schedule::new(&fleet, &database).job("crash", EVERY_SECOND, "kill -USR1 $$", &keys);
    let config = hook.added_to(&schedule.on("a")).replacen("[daemon]", "cluster = 'prod'\n[daemon]", 1);
    fleet.start(&["a"], |_| config.clone());

    let alert = hook.wait_for("failure", "job/crash");
    let text = alert["text"].as_str().unwrap();
    assert!(text.starts_with("[prod] Job crash failed on a: killed by signal 10 (SIGUSR1)"), "{text}");
    assert!(text.contains("\nSee https://wiki.example/a x") && alert["description"].is_string(), "{text}");
    eventually("the command runs", WAIT_TIMEOUT, || std::fs::read(&seen).is_ok_and(|text| text == b"prod 4096\n"));

    assert_eq!(run_cli(&fleet.config_path("a"), &["notify", "test", "hook"]).code, 0);
    let sample = hook.wait_for("test", "test/job");
    assert!(sample["cluster"] == "prod" && sample["description"].is_string(), "{sample}");

    // The database belongs to the first cluster, so the alerts keep its name.
    for (text, event) in [(&config.replace("'prod'", "'other'"), "config_invalid"), (&config, "config_valid")] {
        fleet.configure("a", text);
        fleet["a"].signal(Signal::HUP);
        assert_eq!(hook.wait_for(event, "config/a")["cluster"], "prod");
    }
}

#[test]
fn the_alert_of_a_rerun_names_the_time_that_it_repeats() {
    let mut fleet = Fleet::new();
    let hook = Hook::new();
    let database = Database::sqlite_in(fleet.folder());
    let script = format!("test -e {0} || ! touch {0}", fleet.folder().join("has_failed").display());
    let schedule = Schedule::new(&fleet, &database).job("report", NEVER, &script, &["notify = ['hook']"]);
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet["a"].wait_for_event("daemon.started", |_| true);
    assert_eq!(run_cli(&fleet.config_path("a"), &["trigger", "report"]).code, 0);
    let failure = hook.wait_for("failure", "job/report");
    let original = database.runs_of("report").remove(0);
    eventually("the next second begins", WAIT_TIMEOUT, || Utc::now().timestamp() > original.scheduled_at.timestamp());

    assert_eq!(run_cli(&fleet.config_path("a"), &["rerun", &original.id]).code, 0);
    let recovery = hook.wait_for("recovery", "job/report");
    let expected = format!("(scheduled for {}, run ", original.scheduled_at.format("%FT%TZ"));
    assert!(recovery["text"].as_str().unwrap().contains(&expected), "{expected} is missing in {recovery}");
    assert_ne!(recovery["scheduled_at"], failure["scheduled_at"], "the field is the time of the request");
}

#[test]
fn a_job_shows_how_it_is_monitored_without_secrets() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let keys = [
        "notify = ['hook']",
        "on_failure = ['echo', 'hunter2']",
        "failures_before_notice = 3",
        "alert_if_no_success = '2h'",
        "expect_duration = { min = '1m', max = '1h' }",
        "ping_url = 'https://ping.example/hunter2'",
    ];
    let schedule =
        Schedule::new(&fleet, &database).job("watched", NEVER, "true", &keys).job("bare", NEVER, "true", &[]);
    let webhook = "[notify.hook]\nurl = 'https://hook.example/hunter2'\nevents = ['overdue']\n";
    fleet.configure("a", &format!("{}\n{webhook}", schedule.on("a")));
    let show = |job| run_cli(&fleet.config_path("a"), &["jobs", job]).stdout;
    let (watched, bare) = (show("watched"), show("bare"));
    for expected in [
        "alerts       webhook hook (except failure, ",
        "), on_failure command\n",
        "thresholds   3 failures in a row; no success for 2h; a run longer than 1h; a success shorter than 1m\n",
        "ping         ping.example\n",
    ] {
        assert!(watched.contains(expected), "{expected:?} is missing in {watched}");
    }
    assert!(!watched.contains("hunter2"), "{watched}");
    assert!(bare.contains("alerts       none"), "{bare}");
    assert!(bare.contains("any failure; no start within 1h of a due time; a run far longer than usual"), "{bare}");
}
