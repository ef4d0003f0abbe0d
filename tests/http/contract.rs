//! The lock API's contract, checked on both databases.

use chrono::{DateTime, Utc};
use serde_json::json;

use crate::http::fixtures::{Fixture, on_both};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both!(
    a_free_lock_is_granted_shown_renewed_and_released,
    reacquiring_a_lock_keeps_its_token,
    acquiring_a_held_lock_fails_and_returns_the_holder,
    only_the_owner_can_release_a_held_lock,
    an_expired_lock_is_taken_over_with_a_higher_token,
    a_renewal_changes_only_the_expiry_and_requires_the_holder,
    a_token_restricts_release_and_renewal_to_one_grant,
    resource_names_may_contain_special_characters,
    an_invalid_request_is_explained_and_writes_nothing,
    exactly_one_concurrent_request_gets_the_lock,
    http_locks_are_recorded_in_the_history,
);

fn a_free_lock_is_granted_shown_renewed_and_released(stage: &Fixture) {
    assert_eq!(stage.get("report").problem(404), "Lock report is not held.");
    let before = Utc::now();
    let lock = stage.take("report", "deploy-1", 60)["lock"].clone();
    assert_eq!((&lock["resource"], &lock["owner"]), (&json!("report"), &json!("deploy-1")));
    let at = |name: &str| lock[name].as_str().unwrap().parse::<DateTime<Utc>>().unwrap();
    assert_eq!((at("expires_at") - at("acquired_at")).num_seconds(), 60);
    assert!((at("acquired_at") - before).num_seconds().abs() < 30, "{lock}");
    assert!((30_000..=60_000).contains(&lock["expires_in_ms"].as_u64().unwrap()), "{lock}");
    let shown = stage.get("report");
    assert_eq!((shown.status, shown.header("content-type")), (200, Some("application/json")));
    assert_eq!(shown.header("cache-control"), Some("no-store"));
    for same in ["resource", "owner", "token", "acquired_at", "expires_at"] {
        assert_eq!(shown.json()[same], lock[same], "{same}");
    }
    assert_eq!(stage.renew("report", "deploy-1", 120).status, 200);
    let released = stage.release("report", "deploy-1");
    assert_eq!((released.status, released.body.len(), released.header("content-type")), (204, 0, None));
    assert_eq!(stage.get("report").status, 404);
}

fn reacquiring_a_lock_keeps_its_token(stage: &Fixture) {
    let first = stage.take("report", "a", 60)["lock"].clone();
    // JSON has a single number type, so 600.0 is a valid integer.
    let again = stage.listener.ask("POST", "/locks/report", Some(&json!({"owner": "a", "ttl_seconds": 600.0}))).json();
    let again = again["lock"].clone();
    assert_eq!(first["token"], again["token"]);
    assert!(again["acquired_at"].as_str() > first["acquired_at"].as_str(), "{first} {again}");
    assert!(again["expires_in_ms"].as_u64().unwrap() > 500_000);
}

fn acquiring_a_held_lock_fails_and_returns_the_holder(stage: &Fixture) {
    let held = stage.take("report", "a", 60)["lock"].clone();
    let refused = stage.acquire("report", "b", 60);
    assert_eq!(refused.status, 200);
    let refused = refused.json();
    assert_eq!(refused["acquired"], false);
    for same in ["resource", "owner", "token", "acquired_at", "expires_at"] {
        assert_eq!(refused[same], held[same], "{same}");
    }
    assert_eq!(stage.database.lock("report").unwrap().token, held["token"]);
}

fn only_the_owner_can_release_a_held_lock(stage: &Fixture) {
    assert_eq!(stage.release("report", "a").problem(404), "Lock report is not held.");
    stage.take("report", "a", 60);
    assert!(stage.release("report", "b").problem(403).contains("held by a"));
    assert_eq!(stage.release("report", "a").status, 204);
    assert_eq!(stage.release("report", "a").status, 404);
    stage.take("report", "b", 60);
}

fn an_expired_lock_is_taken_over_with_a_higher_token(stage: &Fixture) {
    let first = stage.take("report", "a", 4)["lock"].clone();
    eventually("the lock has expired", WAIT_TIMEOUT, || stage.get("report").status == 404);
    assert!(stage.renew("report", "a", 60).problem(409).contains("has expired"));
    assert_eq!(stage.release("report", "a").status, 404);
    let next = stage.take("report", "b", 60);
    assert!(next["lock"]["token"].as_i64() > first["token"].as_i64());
    assert_eq!(next["taken_from"]["owner"], "a");
    assert_eq!(
        (&next["taken_from"]["token"], &next["taken_from"]["acquired_at"]),
        (&first["token"], &first["acquired_at"])
    );
}

fn a_renewal_changes_only_the_expiry_and_requires_the_holder(stage: &Fixture) {
    assert!(stage.renew("report", "a", 60).problem(409).contains("Lock report is not held."));
    let lock = stage.take("report", "a", 60)["lock"].clone();
    let renewed = stage.renew("report", "a", 600);
    assert_eq!(renewed.status, 200);
    let renewed = renewed.json();
    assert_eq!((&renewed["token"], &renewed["acquired_at"]), (&lock["token"], &lock["acquired_at"]));
    assert!(renewed["expires_at"].as_str() > lock["expires_at"].as_str());
    // A shorter ttl moves the expiry earlier.
    let shorter = stage.renew("report", "a", 60).json();
    assert!(shorter["expires_at"].as_str() < renewed["expires_at"].as_str());
    assert!(stage.renew("report", "b", 60).problem(409).contains("held by a"));
    assert_eq!(stage.database.lock("report").unwrap().token, lock["token"]);
}

fn a_token_restricts_release_and_renewal_to_one_grant(stage: &Fixture) {
    let old = stage.take("report", "a", 60)["lock"]["token"].as_i64().unwrap();
    assert_eq!(stage.release("report", "a").status, 204);
    let new = stage.take("report", "a", 60)["lock"]["token"].as_i64().unwrap();
    assert!(new > old);
    let renew = json!({"owner": "a", "ttl_seconds": 60, "token": old});
    stage.listener.ask("POST", "/locks/report/renew", Some(&renew)).problem(409);
    // Repeating the earlier release succeeds again, but does not release the new grant.
    let stale = stage.listener.ask("DELETE", "/locks/report", Some(&json!({"owner": "a", "token": old})));
    assert_eq!(stale.status, 204);
    assert_eq!(stage.get("report").json()["token"], new);
    let foreign = stage.listener.ask("DELETE", "/locks/report", Some(&json!({"owner": "b", "token": new})));
    foreign.problem(403);
    let release = json!({"owner": "a", "token": new});
    assert_eq!(stage.listener.ask("DELETE", "/locks/report", Some(&release)).status, 204);
    assert_eq!(stage.get("report").status, 404);
}

fn resource_names_may_contain_special_characters(stage: &Fixture) {
    let names = [
        ("report%2Fmonthly-2026-05", "report/monthly-2026-05"),
        ("b%C3%BCcher", "bücher"),
        ("a%20b%3Fc%23d%25e", "a b?c#d%e"),
        ("%E2%82%AC%F0%9F%94%92", "€🔒"),
        ("a:b@c!$&'()*+,;=", "a:b@c!$&'()*+,;="),
        ("..%2f..%2fetc", "../../etc"),
        ("renew", "renew"),
        ("a+b%2Bc", "a+b+c"),
        ("%2F", "/"),
        ("..", ".."),
        ("%2E", "."),
        ("%2525", "%25"),
        ("e%CC%81", "e\u{301}"),
    ];
    for (encoded, name) in names {
        let lock = stage.take(encoded, "a", 60)["lock"].clone();
        assert_eq!(lock["resource"], name);
        assert_eq!(stage.get(encoded).json()["resource"], name);
        assert_eq!(stage.renew(encoded, "a", 60).status, 200, "{name}");
        assert_eq!(stage.release(encoded, "a").status, 204, "{name}");
    }
    assert_eq!(stage.acquire("", "a", 60).status, 404, "an empty name matches no route");
    let longest = "ß".repeat(255);
    let encoded: String = longest.bytes().map(|byte| format!("%{byte:02X}")).collect();
    assert_eq!(stage.take(&encoded, "a", 60)["lock"]["resource"], longest.as_str());
    assert!(stage.acquire(&format!("{encoded}a"), "a", 60).problem(422).contains("has 256"));
}

fn an_invalid_request_is_explained_and_writes_nothing(stage: &Fixture) {
    let mut connection = stage.listener.connect();
    let long = "x".repeat(256);
    let mut refuse = |path: &str, body: serde_json::Value, expected: &str| {
        let message = connection.ask("POST", path, &[], Some(&body)).problem(422);
        assert!(message.contains(expected), "{path} {body}: {message}");
    };
    for path in ["/locks/report", "/locks/report/renew"] {
        for (ttl, expected) in [
            (json!(0), "at least 1"),
            (json!(-1), "-1"),
            (json!(1.5), "1.5"),
            (json!(0.0), "at least 1"),
            (json!("60"), "string"),
            (json!(null), "null"),
            (json!([60]), "sequence"),
            (json!(604_801), "at most 7d"),
            (json!(u64::MAX), "at most 7d"),
            (json!(1e300), "at most 7d"),
        ] {
            refuse(path, json!({"owner": "a", "ttl_seconds": ttl}), expected);
        }
        refuse(path, json!({"owner": "a"}), "ttl_seconds");
        refuse(path, json!({"ttl_seconds": 60}), "owner");
        refuse(path, json!({"owner": "a", "ttl_seconds": 60, "wait": true}), "wait");
        for (owner, expected) in [
            (json!(""), "blank"),
            (json!(" \t"), "blank"),
            (json!(long), "256"),
            (json!("a\u{0}"), "control"),
            (json!(7), "7"),
        ] {
            refuse(path, json!({"owner": owner, "ttl_seconds": 60}), expected);
        }
    }
    let daemon_owner = "web-1/0197c2f0-0000-7000-8000-000000000000/0197c2f0-0000-4000-8000-000000000000";
    refuse("/locks/report", json!({"owner": daemon_owner, "ttl_seconds": 60}), "Choose another");
    refuse("/locks/report/renew", json!({"owner": "a", "ttl_seconds": 60, "token": 0}), "at least 1");
    for (path, expected) in [("/locks/%20", "blank"), ("/locks/a%00b", "control"), ("/locks/%FF", "UTF-8")] {
        refuse(path, json!({"owner": "a", "ttl_seconds": 60}), expected);
        let message = stage.listener.ask("GET", path, None).problem(422);
        assert!(message.contains(expected), "{path}: {message}");
    }
    assert!(
        stage
            .listener
            .ask("DELETE", "/locks/report", Some(&json!({"owner": "a", "ttl_seconds": 1})))
            .problem(422)
            .contains("ttl_seconds")
    );
    assert_eq!(stage.database.rows("distributed_locks"), [] as [serde_json::Value; 0]);
}

fn exactly_one_concurrent_request_gets_the_lock(stage: &Fixture) {
    for round in 0..5 {
        let resource = format!("race-{round}");
        let answers: Vec<_> = std::thread::scope(|scope| {
            let racers: Vec<_> = (0..16)
                .map(|racer| {
                    let resource = &resource;
                    scope.spawn(move || stage.acquire(resource, &format!("racer-{racer}"), 60))
                })
                .collect();
            racers.into_iter().map(|racer| racer.join().unwrap()).collect()
        });
        assert!(answers.iter().all(|answer| answer.status == 200), "{answers:?}");
        let answers: Vec<_> = answers.iter().map(crate::support::client::Reply::json).collect();
        let winner = answers.iter().find(|answer| answer["acquired"] == true).unwrap()["lock"]["owner"].clone();
        assert_eq!(answers.iter().filter(|answer| answer["acquired"] == true).count(), 1);
        assert!(answers.iter().filter(|answer| answer["acquired"] == false).all(|answer| answer["owner"] == winner));
    }
}

fn http_locks_are_recorded_in_the_history(stage: &Fixture) {
    stage.take("report", "deploy-1", 60);
    let hold = || stage.database.rows("holds").into_iter().next().unwrap();
    assert_eq!((&hold()["host"], &hold()["made_by"]), (&json!("web-1"), &json!("http")), "{}", hold());
    assert_eq!((&hold()["command"], &hold()["ended_at"]), (&json!("deploy-1"), &json!(null)));
    assert_eq!(stage.release("report", "deploy-1").status, 204);
    assert_eq!(hold()["ending"], "released");
}
