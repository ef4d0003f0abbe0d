//! The requests of webhooks, sent by `cronlatch notify test` through the same code as a daemon's.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::json;

use crate::config::fixtures::folder;
use crate::support::cli::command;
use crate::support::output::CommandOutput;
use crate::support::receiver::{Receiver, Response};

/// Runs `notify test ARGUMENTS` with `keys` in `[notify.ops]`, without jobs or an existing database.
pub(super) fn notify_test(arguments: &str, keys: &str, env: &[(&str, &str)]) -> CommandOutput {
    let main = format!("[database]\nurl = \"sqlite:///nonexistent/a.db\"\n[notify.ops]\n{keys}\n");
    let folder = folder(&[("cronlatch.toml", &main)]);
    let mut command = command(&folder.path().join("cronlatch.toml"), &["notify", "test"]);
    command.args(arguments.split(' '));
    let output: CommandOutput = command.env_clear().envs(env.iter().copied()).output().unwrap().into();
    assert!(!format!("{output:?}").contains("hunter2"), "{output:?}");
    output
}

fn send(receiver: &Receiver, keys: &str) -> CommandOutput {
    notify_test("ops", &format!("url = '{}/hooks/hunter2'\n{keys}", receiver.url), &[])
}

#[track_caller]
pub(super) fn assert_failure(output: &CommandOutput, code: i32, text: &str) {
    assert!(output.code == code && output.stderr.contains(text) && output.stdout.is_empty(), "{output:?}");
}

#[test]
fn the_default_body_has_a_chat_message_and_the_fields() {
    let receiver = Receiver::start(|_, _| 204);
    let output = send(&receiver, "events = ['success']");
    let host = receiver.url.trim_start_matches("http://");
    assert_eq!(
        (output.code, output.stdout),
        (0, format!("Delivered a test notification to webhook ops at {host}.\nAnswer: HTTP 204\n"))
    );
    let [request] = &receiver.requests()[..] else { panic!("{:?}", receiver.requests()) };
    assert_eq!((&*request.method, &*request.path), ("POST", "/hooks/hunter2"));
    assert_eq!(request.headers["content-type"], "application/json");
    let body = request.json();
    assert!(uuid::Uuid::parse_str(&request.headers["idempotency-key"]).is_ok());
    assert_eq!((&body["event"], &body["exit_code"]), (&json!("test"), &json!(1)));
    let text = body["text"].as_str().unwrap();
    assert!(
        text.starts_with("This is a test")
            && text.contains("\n```\n…\n")
            && text.contains("\nThis is sample output.\n"),
        "{text}"
    );
}

#[test]
fn files_credentials_headers_and_a_template_shape_the_request() {
    let (receiver, secrets) = (Receiver::start(|_, _| 200), folder(&[]));
    let secret = |name: &str, text: &str| {
        let path = secrets.path().join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        path
    };
    let url = secret("url", &format!("{}/a?k=hunter2\r\n", receiver.url.replace("//", "//me:p%40ss@")));
    let keys = format!(
        "url_file = {url:?}\nheaders_file = {:?}\nheaders = {{ X-Key = 'old', Content-Type = 'text/json' }}\n{}",
        secret("headers", "x-key: hunter2\n"),
        r#"body = '{"code": "{{exit_code}}", "log": "{{job}}: {{output_tail|last:58}}"}'"#
    );
    assert_eq!(notify_test("ops", &keys, &[]).code, 0);
    let request = &receiver.requests()[0];
    assert_eq!(request.path, "/a?k=hunter2");
    let headers = ["authorization", "x-key", "content-type"].map(|name| &*request.headers[name]);
    assert_eq!(headers, ["Basic bWU6cEBzcw==", "hunter2", "text/json"]);
    let log = "cronlatch-test: This is sample output.\nIt has \"quotes\" and a backslash: \\\n";
    assert_eq!(request.json(), json!({"code": 1, "log": log}));

    secret("url", "hunter2");
    assert_failure(&notify_test("ops", &keys, &[]), 78, "cannot use `url_file`");
}

#[test]
fn a_failure_shows_the_response_without_secrets_and_the_requested_delay() {
    let receiver = Receiver::start(|_, _| Response {
        status: 429,
        headers: vec![
            ("date", "Sun, 06 Nov 1994 08:49:00 GMT".to_owned()),
            ("retry-after", "Sun, 06 Nov 1994 08:49:30 GMT".to_owned()),
        ],
        body: "slow down: /hooks/hunter2 with swordfish and marlin\n",
    });
    let output = send(&receiver, "headers = { X-Key = 'swordfish' }\nbody = '{\"key\": \"marlin\"}'");
    assert_failure(&output, 69, "HTTP 429: slow down: /***/*** with *** and ***; try again in 30s");
    assert_eq!(receiver.requests().len(), 1);
}

#[test]
fn a_success_shows_the_answer_without_secrets() {
    let body = r#"{"ok":false,"error":"invalid_auth","path":"/hooks/hunter2","key":"marlin"}"#;
    let receiver = Receiver::start(move |_, _| Response { body, ..200.into() });
    let keys = format!("url = '{}/hooks/hunter2'\nbodies.overdue = '[\"marlin\"]'", receiver.url);
    let output = notify_test("ops --event overdue", &keys, &[]);
    let answer = r#"Answer: HTTP 200: {"ok":false,"error":"invalid_auth","path":"/***/***","key":"***"}"#;
    assert_eq!((output.code, output.stdout.lines().nth(1)), (0, Some(answer)));
}

#[test]
fn a_sample_has_the_fields_of_its_event() {
    let receiver = Receiver::start(|_, _| 200);
    let keys = format!("url = '{}'", receiver.url);
    let sample = |event: &str| {
        assert_eq!(notify_test(&format!("ops --event {event}"), &keys, &[]).code, 0);
        let body = receiver.requests().pop().unwrap().json();
        assert_eq!(body["event"], event);
        body
    };
    let (failure, overdue, recovery) = (sample("failure"), sample("overdue"), sample("recovery"));
    assert_eq!(failure["output_tail"].as_str().unwrap().len(), 8 * 1024);
    assert!(overdue.get("host").is_none() && overdue["silent_since"].is_string(), "{overdue}");
    assert_eq!((&recovery["state"], &recovery["exit_code"]), (&json!("succeeded"), &json!(0)));
    assert_eq!([&failure["incident"], &overdue["incident"]], [&recovery["incident"]; 2]);
    for (problem, end, has_host) in [
        ("database_down", "database_up", true),
        ("database_behind", "database_restored", false),
        ("host_down", "host_up", true),
        ("config_invalid", "config_valid", true),
        ("problem", "problem_ended", true),
    ] {
        let (problem, end) = (sample(problem), sample(end));
        let fields: Vec<_> = problem.as_object().unwrap().keys().collect();
        assert_eq!(fields, ["event", "host", "incident", "notification_id", "reason", "text", "told_by"]);
        assert_eq!(problem["host"].is_string(), has_host);
        assert!(problem["incident"] == end["incident"] && end["incident"] != recovery["incident"], "{end}");
    }
    assert_failure(&notify_test("ops --event failed", &keys, &[]), 64, "possible values: failure, overdue");
}

#[test]
fn an_unknown_or_invalid_webhook_is_not_tested() {
    let receiver = Receiver::start(|_, _| 200);
    let url = format!("url = '{}'", receiver.url);
    assert_failure(&notify_test("opps", &url, &[]), 64, "did you mean \"ops\"?");
    assert_failure(&send(&receiver, "colour = 1"), 78, "notify.ops.colour: Unknown key.");
    assert_failure(&send(&receiver, "headers = { A = 'hunter2"), 78, "Invalid TOML");
    assert!(receiver.requests().is_empty());
}

#[test]
fn redirects_keep_the_body_and_credentials_stay_with_their_origin() {
    let other = Receiver::start(|_, _| 200);
    let elsewhere = format!("{}/final", other.url);
    let first = Receiver::start(move |_, number| match number {
        0 => Response::redirect(307, "/moved"),
        _ => Response::redirect(308, &elsewhere),
    });
    let keys = format!("url = '{}/a'\nheaders = {{ X-Key = 'hunter2' }}", first.url.replace("//", "//me:hunter2@"));
    assert_eq!(notify_test("ops", &keys, &[]).code, 0);
    let requests = [first.requests(), other.requests()].concat();
    let seen: Vec<_> = requests
        .iter()
        .map(|request| (&*request.path, ["x-key", "authorization"].map(|name| request.headers.contains_key(name))))
        .collect();
    assert_eq!(seen, [("/a", [true; 2]), ("/moved", [true; 2]), ("/final", [false; 2])]);
    assert!(requests.iter().all(|request| request.method == "POST" && request.json() == requests[0].json()));
    assert_eq!(requests[2].headers["idempotency-key"], requests[0].headers["idempotency-key"]);
}

#[test]
fn a_redirect_that_drops_the_body_or_never_ends_is_a_failure() {
    for (status, text, requests) in [(302, "HTTP 302, which drops the body", 1), (307, "more than 5 times", 6)] {
        let receiver = Receiver::start(move |_, _| Response::redirect(status, "/hunter2"));
        assert_failure(&send(&receiver, ""), 69, text);
        assert_eq!(receiver.requests().len(), requests);
    }
}

#[test]
fn the_proxy_depends_on_the_scheme() {
    let (receiver, proxy) = (Receiver::start(|_, _| 200), Receiver::start(|_, _| 403));
    let (plain, tls) = (format!("url = '{}'", receiver.url), format!("url = '{}'", receiver.url.replace("p:", "ps:")));
    assert_eq!(notify_test("ops", &plain, &[("https_proxy", &proxy.url)]).code, 0);
    assert_eq!(notify_test("ops", &plain, &[("http_proxy", &proxy.url), ("no_proxy", "127.0.0.0/8")]).code, 0);
    assert_failure(&notify_test("ops", &plain, &[("http_proxy", &proxy.url)]), 69, "403");
    assert_failure(&notify_test("ops", &tls, &[("https_proxy", &proxy.url)]), 69, "403");
    let tunnels: Vec<_> =
        proxy.requests().iter().map(|request| format!("{} {}", request.method, request.path)).collect();
    assert_eq!(tunnels, vec![receiver.url.replace("http://", "CONNECT "); 2]);
    assert_eq!(receiver.requests().len(), 2);
}
