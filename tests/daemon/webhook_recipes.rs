//! The recipes of the manual, sent to mocks that apply the documented rules of each service.

use regex::Regex;
use serde_json::{Value, json};

use super::webhooks::notify_test;
use crate::docs::{block, page};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::receiver::{Receiver, Request};
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// One event for each set of fields.
const EVENTS: [&str; 6] = ["failure", "overdue", "too_long", "recovery", "database_behind", "host_up"];

/// Returns the keys of a recipe, with the receiver in place of the service's host.
fn recipe(service: &str, receiver: &Receiver) -> String {
    let page = page("docs/alerts.md");
    let (_header, keys) = block(&page, &format!("### {service}\n"), "toml").split_once('\n').unwrap();
    let keys = Regex::new("https://[^/]+").unwrap().replace(keys, &receiver.url);
    keys.replace("INTEGRATION_KEY", &"k".repeat(32))
}

/// Sends each of [`EVENTS`] to a mock that refuses invalid requests, and returns the bodies.
fn send_all(service: &str, is_valid: fn(&Request, &Value) -> bool) -> Vec<Value> {
    let receiver = Receiver::start(move |request, _| if is_valid(request, &request.json()) { 200 } else { 400 });
    for event in EVENTS {
        let output = notify_test(&format!("ops --event {event}"), &recipe(service, &receiver), &[]);
        assert_eq!(output.code, 0, "{event}: {output:?} {:?}", receiver.requests().last());
    }
    receiver.requests().iter().map(Request::json).collect()
}

fn is_text(value: &Value, max_chars: usize) -> bool {
    value.as_str().is_some_and(|text| (1..=max_chars).contains(&text.chars().count()))
}

#[test]
fn pagerduty_gets_a_trigger_for_a_problem_and_a_resolve_for_its_end() {
    let bodies = send_all("PagerDuty", |request, body| {
        let payload = &body["payload"];
        let has_payload = is_text(&payload["summary"], 1024)
            && is_text(&payload["source"], 255)
            && ["critical", "error", "warning", "info"].iter().any(|severity| payload["severity"] == *severity);
        request.path == "/v2/enqueue"
            && body["routing_key"].as_str().is_some_and(|key| key.len() == 32)
            && is_text(&body["dedup_key"], 255)
            && (body["event_action"] == "resolve" || has_payload)
    });
    let actions: Vec<_> = bodies.iter().map(|body| body["event_action"].as_str().unwrap()).collect();
    assert_eq!(actions, ["trigger", "trigger", "trigger", "resolve", "trigger", "resolve"]);
    assert_eq!(bodies[0]["dedup_key"], bodies[3]["dedup_key"]);
}

#[test]
fn discord_gets_a_short_message_through_the_versioned_api() {
    send_all("Discord", |request, body| {
        request.path == "/api/v10/webhooks/ID/TOKEN?wait=true"
            && is_text(&body["content"], 2_000)
            && body["allowed_mentions"] == json!({"parse": []})
    });
}

#[test]
fn google_chat_gets_only_a_text() {
    send_all("Google Chat", |request, body| {
        request.endpoint() == "/v1/spaces/SPACE/messages"
            && request.body.len() <= 32_000
            && body.as_object().unwrap().keys().eq(["text"])
            && is_text(&body["text"], 32_000)
    });
}

#[test]
fn teams_gets_an_adaptive_card() {
    send_all("Microsoft Teams", |request, body| {
        let (attachment, card) = (&body["attachments"][0], &body["attachments"][0]["content"]);
        request.body.len() <= 28_000
            && body["type"] == "message"
            && attachment["contentType"] == "application/vnd.microsoft.card.adaptive"
            && card["type"] == "AdaptiveCard"
            && is_text(&card["body"][0]["inlines"][0]["text"], 28_000)
    });
}

#[test]
fn a_resolve_waits_for_its_trigger_and_only_a_repeated_request_repeats_its_key() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let repaired = fleet.folder().join("repaired");
    let is_repaired = repaired.clone();
    let pager = Receiver::start(move |_, _| if is_repaired.exists() { 202 } else { 500 });
    let copy = Receiver::start(|_, _| 202);
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "! mkdir ran", &["notify = ['pager', 'copy']"]);
    let webhooks =
        format!("[notify.pager]\n{}[notify.copy]\n{}", recipe("PagerDuty", &pager), recipe("PagerDuty", &copy));
    fleet.start(&["a"], |host| format!("{}\n{webhooks}", schedule.on(host)));
    fleet.trigger("a", "job");
    fleet["a"].wait_for_event("notice.failed", |_| true);
    fleet.trigger("a", "job");
    eventually("the recovery is sent to the other webhook", WAIT_TIMEOUT, || copy.accepted().len() == 2);
    std::fs::write(repaired, "").unwrap();
    eventually("both are delivered", WAIT_TIMEOUT, || pager.accepted().len() == 2);

    let (requests, key) = (pager.requests(), |request: &Request| request.headers["idempotency-key"].clone());
    let (resolve, triggers) = requests.split_last().unwrap();
    assert_eq!(resolve.json()["event_action"], "resolve");
    assert_eq!(triggers[0].json()["event_action"], "trigger");
    assert!(triggers.len() >= 2 && triggers.iter().all(|trigger| key(trigger) == key(&triggers[0])), "{triggers:?}");
    assert_ne!(key(resolve), key(&triggers[0]));
    assert_ne!(key(&copy.requests()[0]), key(&triggers[0]));
}
