//! What no client should send.

use serde_json::json;

use crate::http::stage::Stage;
use crate::support::client::Reply;

#[test]
fn each_fault_has_its_status() {
    let stage = Stage::sqlite();
    let send = |method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]| -> Reply {
        let mut connection = stage.door.connect();
        connection.send(method, path, headers, body);
        connection.read(method).unwrap()
    };
    const JSON: (&str, &str) = ("content-type", "application/json");
    let fit = json!({"owner": "a", "ttl_seconds": 60}).to_string();
    for other in ["text/plain", "application/x-www-form-urlencoded", "application/jsonp", "application/problem+json"] {
        send("POST", "/locks/report", &[("content-type", other)], fit.as_bytes()).problem(415);
    }
    send("POST", "/locks/report", &[], fit.as_bytes()).problem(415);
    send("POST", "/locks/report", &[JSON, JSON], fit.as_bytes()).problem(415);
    send("POST", "/locks/report", &[JSON, ("content-encoding", "gzip")], fit.as_bytes()).problem(415);
    send("GET", "/healthz", &[("host", "a"), ("host", "b")], b"").problem(400);
    let mut nameless = stage.door.connect();
    nameless.raw(b"GET /healthz HTTP/1.1\r\n\r\n").unwrap();
    nameless.read("GET").unwrap().problem(400);
    nameless = stage.door.connect();
    nameless.raw(b"GET /healthz HTTP/1.0\r\n\r\n").unwrap();
    assert_eq!(nameless.read("GET").unwrap().status, 200, "version 1.0 has no such header");
    for broken in [
        "",
        "{",
        "[]x",
        "{\"owner\":}",
        "nonsense",
        "{\"owner\":\"a\",\"ttl_seconds\":60} {}",
        "{\"owner\":\"\\ud800\"}",
    ] {
        let said = send("POST", "/locks/report", &[JSON], broken.as_bytes()).problem(400);
        assert!(said.contains("not valid JSON"), "{broken}: {said}");
    }
    send("POST", "/locks/report", &[JSON], b"{\"owner\":\"\xff\",\"ttl_seconds\":1}").problem(400);
    send("POST", "/locks/report", &[JSON], b" [\"a\",60]").problem(422);
    send("POST", "/locks/report", &[JSON], b"{\"owner\":\"a\",\"owner\":\"b\",\"ttl_seconds\":1}").problem(422);
    let deep = "[".repeat(10_000);
    send("POST", "/locks/report", &[JSON], deep.as_bytes()).problem(400);

    let filled = |length: usize| format!("{}{}", " ".repeat(length - fit.len()), fit);
    send("POST", "/locks/report", &[JSON], filled(64 * 1024 + 1).as_bytes()).problem(413);
    assert_eq!(send("POST", "/locks/report", &[JSON], filled(64 * 1024).as_bytes()).status, 200);
    let chunked = [JSON, ("transfer-encoding", "chunked")];
    let mut connection = stage.door.connect();
    connection.send("POST", "/locks/report", &chunked, &[]);
    let chunk = format!("{:x}\r\n{}\r\n", 60_000, " ".repeat(60_000));
    connection.raw(format!("{chunk}{chunk}0\r\n\r\n").as_bytes()).ok();
    connection.read("POST").unwrap().problem(413);
    assert_eq!(
        send("POST", "/locks/report", &[("content-type", "Application/JSON; charset=utf-8")], fit.as_bytes()).status,
        200
    );
}

#[test]
fn head_is_get_without_a_body_and_other_methods_are_told_which_there_are() {
    let stage = Stage::sqlite();
    stage.take("report", "a", 60);
    let mut connection = stage.door.connect();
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
fn each_answer_has_a_request_id_and_a_plain_one_comes_back() {
    let stage = Stage::sqlite();
    let mut connection = stage.door.connect();
    let mut id = |headers: &[(&str, &str)], path: &str| {
        let reply = connection.ask("GET", path, headers, None);
        reply.header("x-request-id").unwrap_or_else(|| panic!("{reply:?}")).to_owned()
    };
    let made = id(&[], "/locks/report");
    assert_eq!(made.len(), 36, "{made}");
    assert_ne!(made, id(&[], "/locks/report"));
    assert_eq!(id(&[("x-request-id", "trace-7")], "/nothing"), "trace-7");
    assert_eq!(id(&[("x-request-id", "a b")], "/locks/report").len(), 36);
    assert_eq!(id(&[("x-request-id", &"x".repeat(200))], "/locks/report").len(), 36);
}
