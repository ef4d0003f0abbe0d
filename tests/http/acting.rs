//! Forms do what the commands do, under the name of whoever sent them.

use serde_json::json;

use crate::http::browser::Browser;
use crate::http::stage::{Stage, WRITE, on_both, tokens};
use crate::support::fleet::Fleet;
use crate::support::schedule::NEVER;
use crate::support::tables::Database;

on_both!(a_pause_is_made_and_ended, a_lock_is_taken_away_with_a_reason);

fn a_pause_is_made_and_ended(stage: &Stage) {
    let mut browser = Browser::new(&stage.door);
    let over = browser.act("/jobs/idle", "pause", &[("until", "2020-01-01")]);
    over.has("note refused").has("the pause would end in the past");
    let odd = browser.act("/jobs/idle", "pause", &[("until", "soon")]);
    odd.has("note refused").has("soon&quot; is not a valid time");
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

fn a_lock_is_taken_away_with_a_reason(stage: &Stage) {
    stage.take("report", "deploy-42", 600);
    let mut browser = Browser::new(&stage.door);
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
fn a_job_is_run_and_its_run_is_cancelled_by_somebody_with_a_token() {
    let (_folder, keys) = tokens();
    let parameters = "parameters = { day = { default = \"today\" }, mode = { values = [\"full\", \"quick\"], default = \"quick\" } }";
    let stage = Stage::tcp_with(&keys, |schedule| {
        schedule.job("long", NEVER, "echo $CRONLATCH_PARAM_DAY $CRONLATCH_PARAM_MODE; exec sleep 60", &[parameters])
    });
    let mut browser = Browser::signed_in(&stage.door, WRITE);
    browser.act("/jobs/long", "trigger", &[("param.mode", "slow")]).has("is not one of full, quick");
    let fields = [("param.mode", "full"), ("reason", "the table was empty")];
    let page = browser.act("/jobs/long", "trigger", &fields);
    // It waits for a host, but not for long.
    let said = ["A host has claimed it.", "The first available host will run it."];
    assert!(said.iter().any(|said| page.text.contains(said)), "{}", page.text);
    let run = stage.database.wait_for_run("long", "is under way", |run| run.state == "running");
    let path = format!("/runs/{}", run.id);
    crate::support::wait::eventually("its output is there", crate::support::wait::PATIENCE, || {
        browser.read(&path).text.contains("today full\n</pre>")
    });
    browser.read(&path).has("Requested by").has("anna@127.0.0.1: the table was empty").has("mode=full");
    browser.act(&path, "cancel", &[("reason", "a mistake")]).has("Requested cancellation of run");
    let run = stage.database.wait_for_run("long", "is over", |run| run.state == "cancelled");
    assert_eq!(run.reason.as_deref(), Some("cancelled by anna@127.0.0.1: a mistake"));
    let hidden = [("run", run.id.as_str()), ("back", "/")];
    let token = format!("Bearer {WRITE}");
    // A program sends its token by itself, so nobody can make it do so.
    let again = Browser::new(&stage.door).send_from("/actions/cancel", &hidden, &[("authorization", &token)]);
    assert_eq!(again.reply.status, 303, "{}", again.text);
    let said = again.reply.header("location").unwrap().to_owned();
    browser.read(&said).has("note refused").has("already ended (cancelled)");
}

#[test]
fn what_no_host_can_do_is_refused_with_the_reason() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let stage =
        Stage::with(fleet, database, |schedule| schedule.job("elsewhere", NEVER, "true", &["hosts = [\"db-1\"]"]));
    let mut browser = Browser::new(&stage.door);
    browser.act("/jobs/elsewhere", "trigger", &[]).has("note refused").has("the job requires hosts db-1");
    browser.act("/jobs/idle", "trigger", &[("host", "web-9")]).has("note refused").has("no host &quot;web-9&quot;");
    assert!(stage.database.rows("requests").is_empty());
    let refused = browser.send("/actions/reboot", &[]);
    assert_eq!(refused.reply.status, 403, "without the form nothing is even looked at");
}
