//! What each scope of a token allows, and how tokens are named and revoked.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::access::{with_token, write_tokens};
use crate::http::browser::Browser;
use crate::http::fixtures::Fixture;
use crate::support::cli::run_cli;
use crate::support::schedule::NEVER;
use crate::support::scratch::{CleanupSignal, Scratch};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

const SCOPES: [&str; 5] = ["read", "write", "metrics", "locks", "trigger"];

fn secret(name: &str) -> String {
    format!("{name}-0123456789abcdef")
}

/// Starts a daemon with a token file of these lines, in which `@NAME` stands for a token.
fn start(lines: &[&str]) -> (Fixture, PathBuf, Scratch) {
    let folder = Scratch::new("tokens", CleanupSignal::Kill);
    let file = folder.path().join("tokens");
    write_tokens(&file, &file_text(lines));
    let stage = Fixture::tcp_with(&format!("token_file = {file:?}"), |jobs| {
        jobs.job("deploy-shop", NEVER, "echo private", &[])
    });
    (stage, file, folder)
}

fn file_text(lines: &[&str]) -> String {
    let word = |word: &str| word.strip_prefix('@').map_or_else(|| word.to_owned(), secret);
    lines.iter().map(|line| Vec::from_iter(line.split(' ').map(word)).join(" ") + "\n").collect()
}

/// Returns the method and path of every route of the API and the web UI that requires authentication.
fn all_routes(stage: &Fixture) -> BTreeSet<(String, String)> {
    let document = with_token(&stage.listener, &secret("read"), "GET", "/openapi.json", None).json();
    let mut routes = BTreeSet::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        routes.extend(item.as_object().unwrap().keys().map(|method| (method.to_uppercase(), path.clone())));
    }
    let pages = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/http/ui/routes.rs")).unwrap();
    for (path, handler) in pages.split(".route(\"").skip(1).filter_map(|route| route.split_once("\", ")) {
        routes.insert((handler.split('(').next().unwrap().to_uppercase(), path.to_owned()));
    }
    routes.retain(|(_, path)| !["/healthz", "/readyz", "/sign-in", "/assets/{name}"].contains(&path.as_str()));
    routes
}

#[test]
fn every_route_refuses_every_scope_that_is_not_meant_for_it() {
    let lines = SCOPES.map(|scope| format!("{scope} @{scope}"));
    let (stage, _file, _folder) = start(&lines.each_ref().map(String::as_str));
    let routes = all_routes(&stage);
    assert!(routes.len() > 35, "{routes:?}");
    for (method, route) in &routes {
        let path =
            Vec::from_iter(route.split('/').map(|part| if part.starts_with('{') { "x" } else { part })).join("/");
        for scope in SCOPES {
            let is_allowed = match scope {
                "write" => true,
                "read" => method == "GET" || route == "/sign-out",
                "metrics" => route == "/metrics",
                "locks" => route.starts_with("/locks/"),
                _ => ["/api/v1/jobs/{name}/trigger", "/api/v1/requests/{id}"].contains(&route.as_str()),
            };
            // An event stream never ends, so only its headers are requested.
            let method = if route == "/live" { "HEAD" } else { method };
            let status = with_token(&stage.listener, &secret(scope), method, &path, None).status;
            assert!(status != 401 && (status == 403) != is_allowed, "{method} {route} with {scope}: {status}");
        }
        assert_eq!(
            with_token(&stage.listener, &secret("unknown"), method, &path, None).status,
            401,
            "{method} {route}"
        );
    }
    for scope in ["metrics", "locks", "trigger"] {
        let refused = Browser::new(&stage.listener).send("/sign-in", &[("token", &secret(scope))]);
        assert_eq!((refused.reply.status, refused.reply.header("set-cookie")), (403, None), "{scope}");
    }
}

#[test]
fn patterns_limit_a_token_and_its_name_is_the_author() {
    let (stage, file, _folder) = start(&[
        "trigger @ci name=ci only=deploy-* # pipeline",
        "locks @shop only=shop/*,cache",
        "write @ops name=ops",
    ]);
    let ask = |token: &str, method: &str, path: &str, body: Value| {
        with_token(&stage.listener, &secret(token), method, path, Some(&body).filter(|body| !body.is_null()))
    };
    let lock = json!({"owner": "a", "ttl_seconds": 60});
    for (name, status) in [("shop%2Forders", 200), ("cache", 200), ("cache2", 403), ("%2A", 403), ("%FF", 403)] {
        assert_eq!(ask("shop", "POST", &format!("/locks/{name}"), lock.clone()).status, status, "{name}");
        assert_eq!(ask("shop", "POST", &format!("/locks/{name}/renew"), lock.clone()).status, status, "{name}");
    }

    ask("ci", "POST", "/api/v1/jobs/idle/trigger", Value::Null).problem(403);
    ask("ci", "POST", "/api/v1/jobs/deploy-shop/trigger", json!({"even_if_paused": true})).problem(403);
    let request = |token: &str, job: &str| {
        let id = ask(token, "POST", &format!("/api/v1/jobs/{job}/trigger"), Value::Null).json()["request"].clone();
        format!("/api/v1/requests/{}", id.as_str().unwrap())
    };
    let (own, other) = (request("ci", "deploy-shop"), request("ops", "idle"));
    ask("ci", "GET", &other, Value::Null).problem(403);
    let finished = || Some(ask("ci", "GET", &own, Value::Null).json()).filter(|state| state["finished"] == true);
    let state = eventually_some("the run ends", WAIT_TIMEOUT, finished);
    assert!(state["run"]["state"] == "succeeded" && !state.to_string().contains("private"), "{state}");

    let mut browser = Browser::new(&stage.listener);
    browser.send("/sign-in", &[("token", &secret("ops")), ("name", "anna")]);
    browser.act("/jobs/idle", "pause", &[]);
    let entries = ask("ops", "GET", "/api/v1/activity?limit=3", Value::Null).json();
    assert_eq!(
        json!([entries[0]["author"], entries[1]["author"], entries[2]["author"]]),
        json!(["ops (anna)", "ops", "ci"])
    );

    // A session is signed with its token, so the holder of a narrow one could make one.
    write_tokens(&file, &file_text(&["metrics @ops"]));
    eventually("the session ends", WAIT_TIMEOUT, || browser.read("/").text.contains("id=\"sign-in\""));
}

#[test]
fn a_token_stops_working_whatever_state_the_file_is_in() {
    let lines = ["write @revoked", "read @kept"];
    let (stage, file, _folder) = start(&lines);
    let status = |token: &str| with_token(&stage.listener, &secret(token), "GET", "/api/v1/jobs", None).status;
    let has_problem =
        || run_cli(&stage.fleet.config_path("web-1"), &["status"]).stdout.contains("refused its token file");
    let make_public = || fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
    let keep_time = || {
        let modified = fs::metadata(&file).unwrap().modified().unwrap();
        fs::write(&file, file_text(&["read @kept"])).unwrap();
        fs::File::options().write(true).open(&file).unwrap().set_modified(modified).unwrap();
    };
    let write = |lines: &[&str]| write_tokens(&file, &file_text(lines));
    let cases: [(&str, &dyn Fn(), u16); 6] = [
        ("the same modification time", &keep_time, 200),
        ("a malformed line", &|| write(&["read @kept", "read @new", "oops"]), 200),
        ("a narrowed token beside a malformed line", &|| write(&["read @kept", "locks @revoked", "oops"]), 200),
        ("unsafe permissions", &|| [write(&["read @kept", "read @new"]), make_public()][1], 200),
        ("a deleted file", &|| fs::remove_file(&file).unwrap(), 401),
        ("no token", &|| write(&["# write @revoked"]), 401),
    ];
    for (case, change, kept) in cases {
        write(&lines);
        eventually("the file is accepted again", WAIT_TIMEOUT, || status("revoked") == 200);
        change();
        eventually(format!("{case} revokes the token"), WAIT_TIMEOUT, || status("revoked") == 401);
        eventually(format!("{case} grants nothing new"), WAIT_TIMEOUT, || status("new") == 401);
        assert_eq!(status("kept"), kept, "{case}");
        stage.listener.ask("GET", "/api/v1/jobs", None).problem(401);
    }
    eventually("`status` reports the file", WAIT_TIMEOUT, has_problem);

    stage.fleet["web-1"].signal(rustix::process::Signal::USR2);
    let upgrade = stage.fleet["web-1"].wait_for_event("daemon.upgrade_refused", |_| true);
    assert!(upgrade["reason"].as_str().unwrap().contains("http.token_file"), "{upgrade}");

    let refusals = stage.fleet["web-1"].log().events("http.access_denied");
    assert!(matches!(&refusals[..], [only] if only["client"] == "127.0.0.1"), "{refusals:?}");
    assert!(stage.fleet["web-1"].log().lines().iter().all(|line| !line.to_string().contains("0123456789abcdef")));
}
