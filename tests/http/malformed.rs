//! Responses to malformed and unsupported requests.

use serde_json::json;

use crate::http::fixtures::Fixture;
use crate::support::client::Reply;

#[test]
fn each_kind_of_malformed_request_gets_its_status_code() {
    let stage = Fixture::sqlite();
    let send = |method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]| -> Reply {
        let mut connection = stage.listener.connect();
        connection.send(method, path, headers, body);
        connection.read(method).unwrap()
    };
    const JSON: (&str, &str) = ("content-type", "application/json");
    let valid = json!({"owner": "a", "ttl_seconds": 60}).to_string();
    for other in ["text/plain", "application/x-www-form-urlencoded", "application/jsonp", "application/problem+json"] {
        send("POST", "/locks/report", &[("content-type", other)], valid.as_bytes()).problem(415);
    }
    send("POST", "/locks/report", &[], valid.as_bytes()).problem(415);
    send("POST", "/locks/report", &[JSON, JSON], valid.as_bytes()).problem(415);
    send("POST", "/locks/report", &[JSON, ("content-encoding", "gzip")], valid.as_bytes()).problem(415);
    send("GET", "/healthz", &[("host", "a"), ("host", "b")], b"").problem(400);
    let mut without_host = stage.listener.connect();
    without_host.raw(b"GET /healthz HTTP/1.1\r\n\r\n").unwrap();
    without_host.read("GET").unwrap().problem(400);
    without_host = stage.listener.connect();
    without_host.raw(b"GET /healthz HTTP/1.0\r\n\r\n").unwrap();
    assert_eq!(without_host.read("GET").unwrap().status, 200, "HTTP/1.0 does not require a Host header");
    for broken in [
        "",
        "{",
        "[]x",
        "{\"owner\":}",
        "nonsense",
        "{\"owner\":\"a\",\"ttl_seconds\":60} {}",
        "{\"owner\":\"\\ud800\"}",
    ] {
        let message = send("POST", "/locks/report", &[JSON], broken.as_bytes()).problem(400);
        assert!(message.contains("not valid JSON"), "{broken}: {message}");
    }
    send("POST", "/locks/report", &[JSON], b"{\"owner\":\"\xff\",\"ttl_seconds\":1}").problem(400);
    send("POST", "/locks/report", &[JSON], b" [\"a\",60]").problem(422);
    send("POST", "/locks/report", &[JSON], b"{\"owner\":\"a\",\"owner\":\"b\",\"ttl_seconds\":1}").problem(422);
    let deep = "[".repeat(10_000);
    send("POST", "/locks/report", &[JSON], deep.as_bytes()).problem(400);

    let padded = |length: usize| format!("{}{}", " ".repeat(length - valid.len()), valid);
    send("POST", "/locks/report", &[JSON], padded(64 * 1024 + 1).as_bytes()).problem(413);
    assert_eq!(send("POST", "/locks/report", &[JSON], padded(64 * 1024).as_bytes()).status, 200);
    let chunked = [JSON, ("transfer-encoding", "chunked")];
    let mut connection = stage.listener.connect();
    connection.send("POST", "/locks/report", &chunked, &[]);
    let chunk = format!("{:x}\r\n{}\r\n", 60_000, " ".repeat(60_000));
    connection.raw(format!("{chunk}{chunk}0\r\n\r\n").as_bytes()).ok();
    connection.read("POST").unwrap().problem(413);
    assert_eq!(
        send("POST", "/locks/report", &[("content-type", "Application/JSON; charset=utf-8")], valid.as_bytes()).status,
        200
    );
}

#[test]
fn head_omits_the_body_and_unsupported_methods_get_an_allow_header() {
    let stage = Fixture::sqlite();
    stage.take("report", "a", 60);
    let mut connection = stage.listener.connect();
    let get = connection.ask("GET", "/locks/report", &[], None);
    let head = connection.ask("HEAD", "/locks/report", &[], None);
    assert_eq!((head.status, head.header("content-type")), (get.status, get.header("content-type")));
    assert!(head.body.is_empty() && head.header("content-length").is_some());
    assert_eq!(connection.ask("HEAD", "/locks/free", &[], None).status, 404);
    for (path, allowed) in [
        ("/locks/report", "DELETE,GET,HEAD,OPTIONS,POST"),
        ("/locks/report/renew", "OPTIONS,POST"),
        ("/healthz", "GET,HEAD,OPTIONS"),
    ] {
        let refused = connection.ask("PUT", path, &[], Some(&json!({})));
        refused.problem(405);
        let mut allow: Vec<_> = refused.header("allow").unwrap().split(',').map(str::trim).collect();
        allow.sort_unstable();
        assert_eq!(allow.join(","), allowed, "{path}");
    }
    for path in ["/locks", "/locks/", "/locks/a/b", "/locks/a/renew/", "/nothing"] {
        assert_eq!(
            connection.ask("GET", path, &[], None).problem(404),
            "This path does not exist. See `/openapi.json` for the API paths.",
            "{path}"
        );
    }
}

#[test]
fn responses_have_a_request_id_and_echo_a_valid_one() {
    let stage = Fixture::sqlite();
    let mut connection = stage.listener.connect();
    let mut id = |headers: &[(&str, &str)], path: &str| {
        let reply = connection.ask("GET", path, headers, None);
        reply.header("x-request-id").unwrap_or_else(|| panic!("{reply:?}")).to_owned()
    };
    let generated = id(&[], "/locks/report");
    assert_eq!(generated.len(), 36, "{generated}");
    assert_ne!(generated, id(&[], "/locks/report"));
    assert_eq!(id(&[("x-request-id", "trace-7")], "/nothing"), "trace-7");
    assert_eq!(id(&[("x-request-id", "a b")], "/locks/report").len(), 36);
    assert_eq!(id(&[("x-request-id", &"x".repeat(200))], "/locks/report").len(), 36);
}
