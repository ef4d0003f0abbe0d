//! A label names an HTTP client in logs and reports, whatever its owners are.

use serde_json::{Value, json};

use super::access::{with_token, write_tokens};
use crate::http::fixtures::{Fixture, WRITE};
use crate::support::cli::run_cli;
use crate::support::client::Reply;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::NEVER;
use crate::support::scratch::{CleanupSignal, Scratch};

pub(super) fn acquire_as(stage: &Fixture, lock: &str, owner: &str, label: impl Into<Value>) -> Reply {
    let body = json!({"owner": owner, "ttl_seconds": 600, "label": label.into()});
    stage.listener.ask("POST", &format!("/locks/{lock}"), Some(&body))
}

pub(super) fn output(stage: &Fixture, command: &str) -> String {
    let answer = run_cli(&stage.fleet.config_path("web-1"), &Vec::from_iter(command.split(' ')));
    Vec::from_iter(answer.stdout.split_whitespace()).join(" ")
}

pub(super) fn report(stage: &Fixture, arguments: &[&str]) -> Vec<Value> {
    run_cli(&stage.fleet.config_path("web-1"), &[&["contention", "--json"], arguments].concat()).objects()
}

fn check_one_holder(fleet: Fleet, database: Database) {
    let stage = Fixture::with(fleet, database, |jobs| jobs.job("report", NEVER, "true", &["lock = \"db\""]));
    for owner in ["owner-1", "owner-2", "owner-3"] {
        assert_eq!(acquire_as(&stage, "db", owner, "billing").json()["acquired"], true);
        assert_eq!(run_cli(&stage.fleet.config_path("web-1"), &["trigger", "report"]).code, 75);
        // This moves the start of the hold, by which the skipped run finds it.
        if owner == "owner-2" {
            acquire_as(&stage, "db", owner, "billing");
            assert!(output(&stage, "why report").contains("was held by billing since"));
        }
        let locks = output(&stage, "locks");
        assert!(locks.contains("http: billing") && !locks.contains(owner), "{locks}");
        assert_eq!(stage.release("db", owner).status, 204);
    }
    let blocked = stage.fleet["web-1"].wait_for_event("lock.contended", |_| true);
    assert_eq!([&blocked["holder_job"], &blocked["holder"]], ["HTTP client billing", "owner-1"]);

    let hosts = &report(&stage, &["db"])[0]["hosts"];
    assert_eq!((&hosts[0]["host"], &hosts[0]["grants"]), (&json!("billing"), &json!(3)), "{hosts}");
    let timeline = String::from_utf8(stage.listener.ask("GET", "/timeline?since=7d&lock=db", None).body).unwrap();
    for (text, expected) in [
        (output(&stage, "contention"), "report was blocked 3 times by http: billing: 3 skipped"),
        (output(&stage, "why report"), "lock db was held by http: billing since"),
        (timeline, "http: billing"),
    ] {
        assert!(text.contains(expected) && !text.contains("owner-"), "{text}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_program_with_many_owners_is_one_holder_on_postgres() {
    check_one_holder(Fleet::new(), Database::postgres());
}

#[test]
fn a_program_with_many_owners_is_one_holder_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_one_holder(fleet, database);
}

#[test]
fn the_label_defaults_to_the_name_of_the_token_and_then_to_the_owner() {
    const NAMED: &str = "named-0123456789abcdef";
    let folder = Scratch::new("tokens", CleanupSignal::Kill);
    let file = folder.path().join("tokens");
    write_tokens(&file, &format!("write {WRITE}\nlocks {NAMED} name=shop\n"));
    let stage = Fixture::tcp(&format!("token_file = {file:?}"));
    for (lock, token, label) in [("a", NAMED, Some("cart")), ("b", NAMED, None), ("c", WRITE, None)] {
        let body = json!({"owner": "me", "ttl_seconds": 600, "label": label});
        assert_eq!(with_token(&stage.listener, token, "POST", &format!("/locks/{lock}"), Some(&body)).status, 200);
    }
    let locks = run_cli(&stage.fleet.config_path("web-1"), &["locks", "--json"]).objects();
    assert_eq!(Vec::from_iter(locks.iter().map(|lock| &lock["command"])), ["cart", "shop", "me"]);
}

#[test]
fn an_invalid_label_is_refused_and_nothing_is_written() {
    let stage = Fixture::sqlite();
    for label in ["", " ", "a\u{1b}[2J", &"x".repeat(256)] {
        let detail = acquire_as(&stage, "db", "me", label).problem(422);
        assert!(detail.contains("label"), "{detail}");
    }
    acquire_as(&stage, "db", "me", 7).problem(422);
    assert!(stage.database.lock("db").is_none());
    assert_eq!(acquire_as(&stage, "db", "me", "é".repeat(255)).json()["acquired"], true);
}

#[test]
fn a_name_that_would_not_exclude_its_jobs_is_refused() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let stage = Fixture::with(fleet, database, |jobs| {
        jobs.job("report", NEVER, "true", &["lock = 'db'"]).job(
            "tidy",
            NEVER,
            "true",
            &["lock = 'disk'", "run_on = 'every'"],
        )
    });
    let config = stage.fleet.config_path("web-1");
    let lock = |name| run_cli(&config, &["lock", name, "--config", config.to_str().unwrap(), "--", "true"]);
    for (name, text) in [("DB", "spells this lock"), ("disk", "separately on each host")] {
        assert!(acquire_as(&stage, name, "owner", "client").problem(422).contains(text));
        let answer = lock(name);
        assert!(answer.code == 64 && answer.stderr.contains(text), "{answer:?}");
    }
    assert_eq!([lock("db").code, lock("disk@web-1").code], [0, 0]);
}
