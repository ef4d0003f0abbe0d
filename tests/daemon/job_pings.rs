//! A job's pings to monitoring services.

use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use tokio::net::TcpSocket;
use uuid::Uuid;

use crate::daemon::accounting::unexpected_runs;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::receiver::{Receiver, Request, Response};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Starts a service that responds with 500 to the first request and 200 to the rest, and returns its ping URL.
fn service_that_fails_once() -> (Receiver, String) {
    let service = Receiver::start(|_, number| if number == 0 { 500 } else { 200 });
    let url = format!("{}/ping/secret", service.url);
    (service, url)
}

/// Returns a socket that refuses connections, and its address.
pub fn closed_port() -> (TcpSocket, String) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap().to_string();
    (socket, address)
}

fn run_id(request: &Request) -> &str {
    request.path.split_once("rid=").unwrap().1
}

#[test]
fn job_pings_arrive_in_order_despite_a_server_error() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (service, url) = service_that_fails_once();
    let url = format!("ping_url = {url:?}");
    let line = "echo at work; mkdir failed 2>/dev/null && exit 3; true";
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, line, &[&url]);
    fleet.start(&["a"], |host| schedule.on(host));
    let has = |wanted: &str| service.requests().iter().any(|request| request.endpoint() == wanted);
    eventually("the success and failure pings have arrived", WAIT_TIMEOUT, || {
        has("/ping/secret") && has("/ping/secret/fail")
    });
    let requests = service.requests();
    let paths: Vec<&str> = requests.iter().map(Request::endpoint).collect();
    // The first ping got a 500 and is retried. Later pings must not overtake it.
    assert_eq!(paths[..3], ["/ping/secret/start", "/ping/secret/start", "/ping/secret/fail"], "{paths:?}");
    let is_start_then_success =
        |pair: &[&str]| pair[0] == "/ping/secret/start" && pair.get(1).is_none_or(|end| *end == "/ping/secret");
    assert!(paths[3..].chunks(2).all(is_start_then_success), "{paths:?}");
    assert_eq!(requests[2].body, "at work\n");
    let ids: Vec<&str> = requests.iter().map(run_id).collect();
    assert_eq!(Uuid::parse_str(ids[0]).unwrap().to_string(), ids[0], "the ID is in canonical form");
    assert!(ids[..3] == [ids[0]; 3] && ids[3] != ids[0] && ids[3] == ids[4], "each run has one ID: {ids:?}");
    let log = fleet["a"].log().clone();
    fleet.drain(WAIT_TIMEOUT);
    assert!(log.lines().iter().all(|line| !line.to_string().contains("secret")), "the URL was logged");
}

#[test]
fn each_kind_of_service_gets_the_requests_that_it_understands() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let ok = |body| Response { status: 200, body, ..Response::default() };
    let redirect = |status| {
        Receiver::start(move |request, _| match request.path.strip_prefix("/old") {
            Some(rest) => Response::redirect(status, &format!("/new{rest}")),
            None => 200.into(),
        })
    };
    let push = "/api/push/secret?status=up&msg=OK&ping=";
    let cases: [(&str, Receiver, &str, &[&str]); 8] = [
        (
            "slug",
            Receiver::start(|_, _| 201),
            "/key/slug?create=1",
            &["POST /key/slug/start?create=1&rid=ID", "POST /key/slug?create=1&rid=ID no space"],
        ),
        ("kuma", Receiver::start(|_, _| 200), push, &["GET /api/push/secret?status=up&msg=OK&ping="]),
        ("kuma-down", Receiver::start(|_, _| 200), push, &["GET /api/push/secret?status=down&msg=no+space&ping="]),
        (
            "strict",
            Receiver::start(|request, _| if request.path.contains('?') { 400 } else { 200 }),
            "/a",
            &["POST /a/start?rid=ID", "POST /a/start", "POST /a?rid=ID no space", "POST /a no space"],
        ),
        (
            "moved-308",
            redirect(308),
            "/old",
            &[
                "POST /old/start?rid=ID",
                "POST /new/start?rid=ID",
                "POST /old?rid=ID no space",
                "POST /new?rid=ID no space",
            ],
        ),
        (
            "moved-301",
            redirect(301),
            "/old",
            &["POST /old/start?rid=ID", "GET /new/start?rid=ID", "POST /old?rid=ID no space", "GET /new?rid=ID"],
        ),
        (
            "limited",
            Receiver::start(move |_, number| ok(if number == 0 { "OK (rate limited)" } else { "OK" })),
            "/a",
            &["POST /a/start?rid=ID", "POST /a/start?rid=ID", "POST /a?rid=ID no space"],
        ),
        (
            "deleted",
            Receiver::start(move |_, _| ok("OK (not found)")),
            "/a",
            &["POST /a/start?rid=ID", "POST /a?rid=ID no space"],
        ),
    ];
    let mut schedule = Schedule::new(&fleet, &database);
    for (job, service, path, _) in &cases {
        let line = format!("echo no space; test {job} != kuma-down");
        schedule = schedule.job(job, NEVER, &line, &[&format!("ping_url = \"{}{path}\"", service.url)]);
    }
    fleet.start(&["a"], |host| schedule.on(host));
    cases.iter().for_each(|(job, ..)| fleet.trigger("a", job));
    eventually("all pings have arrived", WAIT_TIMEOUT, || {
        cases.iter().all(|(_, service, _, expected)| service.requests().len() >= expected.len())
    });
    fleet.drain_and_keep(WAIT_TIMEOUT);
    for (job, service, _, expected) in &cases {
        let describe = |request: &Request| {
            let has_id = request.path.contains("rid=");
            let path = if has_id { request.path.replace(run_id(request), "ID") } else { request.path.clone() };
            format!("{} {path} {}", request.method, request.body).trim_end().to_owned()
        };
        assert_eq!(service.requests().iter().map(describe).collect::<Vec<_>>(), *expected, "{job}");
    }
    let failures = fleet["a"].log().events("ping.failed");
    let is_expected = |event: &serde_json::Value| event["job"] == "deleted" && event.to_string().contains("not found");
    assert!(!failures.is_empty() && failures.iter().all(is_expected), "{failures:?}");
}

/// A mock monitoring service that accepts connections and never responds.
pub struct HangingService {
    pub url: String,
    connections: Arc<Mutex<Vec<TcpStream>>>,
}

impl HangingService {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/ping/secret", listener.local_addr().unwrap());
        let connections = Arc::<Mutex<Vec<_>>>::default();
        let kept = connections.clone();
        thread::spawn(move || {
            listener.incoming().map_while(Result::ok).for_each(|stream| kept.lock().unwrap().push(stream))
        });
        Self { url, connections }
    }

    pub fn connections(&self) -> usize {
        self.connections.lock().unwrap().len()
    }
}

#[test]
fn a_hanging_service_does_not_delay_pings_to_another_service() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (silent, service) = (HangingService::start(), Receiver::start(|_, _| 200));
    let mut schedule = Schedule::new(&fleet, &database);
    let url = format!("ping_url = {:?}", silent.url);
    for number in 0..12 {
        schedule = schedule.job(&format!("hangs-{number}"), EVERY_SECOND, "true", &[&url]);
    }
    schedule = schedule.job("job", EVERY_SECOND, "true", &[&format!("ping_url = {:?}", service.url)]);
    fleet.start(&["a"], |host| schedule.on(host));
    // Eight is the limit of concurrent pings. Each hangs for ten seconds.
    eventually("the service hangs", WAIT_TIMEOUT, || silent.connections() >= 8);
    let before = service.requests().len();
    eventually("the other service receives pings", WAIT_TIMEOUT, || service.requests().len() >= before + 4);
    assert_eq!(silent.connections(), 8, "a hanging ping timed out first");
}

#[test]
fn an_unreachable_service_is_logged_without_its_url_and_delays_no_run() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (_socket, address) = closed_port();
    let keys = [&*format!("ping_url = \"http://{address}?key=secret\"")];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "true", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    let logged = fleet["a"].wait_for_event("ping.failed", |_| true);
    assert_eq!(logged["service"], address, "{logged}");
    assert!(!logged.to_string().contains("secret"), "{logged}");
    let runs = database.runs_of("job");
    let odd = unexpected_runs(&runs, |run| run.is_final() && run.state != "succeeded");
    assert!(odd.is_empty(), "{odd:#?}");

    eventually("more runs are recorded", WAIT_TIMEOUT, || database.runs_of("job").len() >= runs.len() + 3);
    assert_eq!(fleet["a"].log().events("ping.failed").len(), 1, "repeated failures are logged once");
    fleet.drain_and_keep(WAIT_TIMEOUT);
    let counts: Vec<_> = fleet["a"].log().events("ping.failed").iter().map(|logged| logged["count"].as_u64()).collect();
    assert!(matches!(counts[..], [Some(1), Some(2..)]), "every failure is counted: {counts:?}");
}
