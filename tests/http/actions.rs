//! Web UI forms perform the same actions as the CLI and record who submitted them.

use serde_json::json;

use crate::http::browser::Browser;
use crate::http::fixtures::{Fixture, WRITE, on_both, tokens};
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::NEVER;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both!(
    a_job_is_paused_and_resumed,
    a_job_is_muted_and_unmuted,
    a_pause_is_planned_and_withdrawn,
    a_form_requests_one_run,
    a_forced_release_requires_and_records_a_reason
);

fn a_job_is_paused_and_resumed(stage: &Fixture) {
    let mut browser = Browser::new(&stage.listener);
    let in_the_past = browser.act("/jobs/idle", "pause", &[("until", "2020-01-01")]);
    in_the_past.has("note refused").has("the pause would end in the past");
    let invalid = browser.act("/jobs/idle", "pause", &[("until", "soon")]);
    invalid.has("note refused").has("soon&quot; is not a valid time");
    assert_eq!(stage.database.rows("pauses").len(), 0);
    browser
        .act("/jobs/idle", "pause", &[("until", "8h"), ("reason", "new disks")])
        .has("Job idle is paused from")
        .has("(in ");
    let paused = stage.database.rows("jobs").into_iter().find(|job| job["name"] == "idle").unwrap();
    assert_eq!(paused["paused_reason"], "new disks");
    let by = paused["paused_by"].as_str().unwrap();
    assert!(by.ends_with("@web-1") && !by.starts_with("http"), "{by}");
    browser.act("/jobs/idle", "resume", &[]).has("Resumed job idle").lacks("data-state=\"paused\"");
    browser.read("/").lacks("data-paused=");
}

fn a_job_is_muted_and_unmuted(stage: &Fixture) {
    let mut browser = Browser::new(&stage.listener);
    browser.act("/jobs/idle", "mute", &[("duration", "soon")]).has("note refused").has("expected a duration");
    let muted = browser.act("/jobs/idle", "mute", &[("duration", "2h"), ("reason", "<new> disks")]);
    muted.has("Muted job idle until").has("&lt;new&gt; disks");
    browser.read("/").has("data-state=\"muted\"");
    browser.act("/jobs/idle", "unmute", &[]).has("Unmuted job idle").lacks("data-state=\"muted\"");
}

fn a_pause_is_planned_and_withdrawn(stage: &Fixture) {
    let mut browser = Browser::new(&stage.listener);
    browser.act("/jobs/idle", "pause", &[("from", "1h"), ("until", "5M")]).has("note refused").has("is ambiguous");
    browser.act("/jobs/idle", "pause", &[("from", "1h"), ("until", "5months")]).has("will be paused");
    eventually("the plan is shown", WAIT_TIMEOUT, || browser.read("/").text.contains("Job idle will be paused"));
    browser.act("/", "withdraw", &[]).has("Job idle has no planned pause").lacks("data-paused=");
    assert!(stage.database.rows("pause_windows").is_empty());
}

fn a_form_requests_one_run(stage: &Fixture) {
    let mut browser = Browser::new(&stage.listener);
    let submit = |action: &str, hidden: &[(String, String)], reason: &str| {
        let mut browser = Browser::new(&stage.listener);
        let fields = hidden.iter().map(|(name, value)| (name.as_str(), value.as_str())).chain([("reason", reason)]);
        let sent = browser.send(&format!("/actions/{action}"), &Vec::from_iter(fields));
        browser.read(sent.reply.header("location").unwrap())
    };
    let double_click = |action: &str, hidden: &[(String, String)]| {
        std::thread::scope(|scope| {
            (0..2).for_each(|_| drop(scope.spawn(|| _ = submit(action, hidden, "").has("Requested a run of idle"))));
        });
    };
    let form = browser.read("/jobs/idle").form("trigger");
    double_click("trigger", &form);
    submit("trigger", &form, "another").has("this form has already requested a run");
    assert_eq!(stage.database.rows("requests").len(), 1);
    let path = format!("/runs/{}", stage.database.wait_for_run("idle", "ends", |run| run.state == "succeeded").id);
    eventually("a rerun is offered", WAIT_TIMEOUT, || browser.read(&path).text.contains("/actions/rerun"));
    double_click("rerun", &browser.read(&path).form("rerun"));
    assert_eq!(stage.database.rows("requests").len(), 2);
    browser.act("/jobs/idle", "trigger", &[]);
    assert_eq!(stage.database.rows("requests").len(), 3);
}

fn a_forced_release_requires_and_records_a_reason(stage: &Fixture) {
    stage.take("report", "deploy-42", 600);
    let mut browser = Browser::new(&stage.listener);
    browser.act("/", "release", &[]).has("the reason field is required");
    assert!(stage.database.rows("forced_releases").is_empty());
    browser.act("/", "release", &[("reason", "it hangs")]).has("Force-released lock report, held by deploy-42");
    let forced = stage.database.rows("forced_releases").remove(0);
    assert_eq!((&forced["resource"], &forced["reason"]), (&json!("report"), &json!("it hangs")));
    let by = forced["made_by"].as_str().unwrap();
    let refusal = format!("Lock report was force-released by {by} and is not held by this owner.");
    assert_eq!(stage.renew("report", "deploy-42", 600).problem(409), refusal);
    assert_eq!(stage.release("report", "another").problem(403), refusal);
}

#[test]
fn a_signed_in_user_triggers_and_cancels_a_run() {
    let (_folder, keys) = tokens();
    let parameters = "parameters = { day = { default = \"today\" }, mode = { values = [\"full\", \"quick\"], default = \"quick\" } }";
    let stage = Fixture::tcp_with(&keys, |schedule| {
        schedule.job("long", NEVER, "echo $CRONLATCH_PARAM_DAY $CRONLATCH_PARAM_MODE; exec sleep 60", &[parameters])
    });
    let mut browser = Browser::signed_in(&stage.listener, WRITE);
    browser.act("/jobs/long", "trigger", &[("param.mode", "slow")]).has("is not one of full, quick");
    let fields = [("param.mode", "full"), ("reason", "the table was empty")];
    let page = browser.act("/jobs/long", "trigger", &fields);
    // The request waits only briefly for a host to claim the run, so either message is possible.
    let messages = ["A host has claimed it.", "The first available host will run it."];
    assert!(messages.iter().any(|message| page.text.contains(message)), "{}", page.text);
    let run = stage.database.wait_for_run("long", "is running", |run| run.state == "running");
    let path = format!("/runs/{}", run.id);
    crate::support::wait::eventually("the page shows the output", crate::support::wait::WAIT_TIMEOUT, || {
        browser.read(&path).text.contains("today full\n</pre>")
    });
    browser.read(&path).has("Requested by").has("anna@127.0.0.1: the table was empty").has("mode=full");
    browser.act(&path, "cancel", &[("reason", "a mistake")]).has("Requested cancellation of run");
    let run = stage.database.wait_for_run("long", "has ended", |run| run.state == "cancelled");
    assert_eq!(run.reason.as_deref(), Some("cancelled by anna@127.0.0.1: a mistake"));
    let hidden = [("run", run.id.as_str()), ("back", "/")];
    let token = format!("Bearer {WRITE}");
    // Browsers never attach a bearer token automatically, so this request needs no CSRF token.
    let again = Browser::new(&stage.listener).send_from("/actions/cancel", &hidden, &[("authorization", &token)]);
    assert_eq!(again.reply.status, 303, "{}", again.text);
    let location = again.reply.header("location").unwrap().to_owned();
    browser.read(&location).has("note refused").has("already ended (cancelled)");
}

#[test]
fn a_trigger_without_an_eligible_host_is_refused_with_the_reason() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let stage =
        Fixture::with(fleet, database, |schedule| schedule.job("elsewhere", NEVER, "true", &["hosts = [\"db-1\"]"]));
    let mut browser = Browser::new(&stage.listener);
    browser.act("/jobs/elsewhere", "trigger", &[]).has("note refused").has("the job requires hosts db-1");
    browser.act("/jobs/idle", "trigger", &[("host", "web-9")]).has("note refused").has("no host &quot;web-9&quot;");
    assert!(stage.database.rows("requests").is_empty());
    let refused = browser.send("/actions/reboot", &[]);
    assert_eq!(refused.reply.status, 403, "the CSRF token is checked before the action");
}

#[test]
fn a_blocked_job_is_listed_and_runs_after_a_rerun_of_its_upstream() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let stage = Fixture::with(fleet, database, |schedule| {
        schedule.job("a", NEVER, "! mkdir failed", &[]).bare("one", "true", &["after = \"a\""])
    });
    let config = stage.fleet.config_path("web-1");
    assert_eq!(run_cli(&config, &["trigger", "a", "--wait"]).code, 1);
    let failed = stage.database.runs_of("a").remove(0);
    let mut browser = Browser::new(&stage.listener);
    browser.read("/runs?job=one").has("data-state=\"skipped\"").has("</a> did not succeed");
    let refused = run_cli(&config, &["rerun", "one"]);
    assert!(refused.code == 64 && refused.stderr.contains("upstream job a failed"), "{refused:?}");

    browser.act(&format!("/runs/{}", failed.id), "rerun", &[]).has("Requested a run of a.");
    let repaired = stage.database.wait_for_run("one", "succeeds", |run| run.state == "succeeded");
    assert_eq!(repaired.scheduled_at, failed.scheduled_at);
}
