//! A job's pings to monitoring services.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use crate::daemon::accounting::unexpected_runs;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A mock monitoring service that records all requests. It responds with 500 to the first and 200 to the rest.
pub struct Service {
    pub url: String,
    requests: Arc<Mutex<Vec<(String, String)>>>,
}

impl Service {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/ping/secret", listener.local_addr().unwrap());
        let requests = Arc::<Mutex<Vec<_>>>::default();
        let seen = requests.clone();
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let is_first = seen.lock().unwrap().is_empty();
                if let Some(request) = respond(stream, if is_first { "500 Oops" } else { "200 OK" }) {
                    seen.lock().unwrap().push(request);
                }
            }
        });
        Self { url, requests }
    }

    pub fn requests(&self) -> Vec<(String, String)> {
        self.requests.lock().unwrap().clone()
    }
}

/// Responds to one request and returns its path and body.
fn respond(stream: TcpStream, status: &str) -> Option<(String, String)> {
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    reader.read_line(&mut line).ok()?;
    let path = line.split(' ').nth(1)?.to_owned();
    let mut length = 0;
    loop {
        let mut header = String::new();
        reader.read_line(&mut header).ok()?;
        if header.trim().is_empty() {
            break;
        }
        if let Some(value) = header.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().ok()?;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    let mut stream = reader.into_inner();
    write!(stream, "HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n").ok()?;
    Some((path, String::from_utf8(body).ok()?))
}

#[test]
fn job_pings_arrive_in_order_despite_a_server_error() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let service = Service::start();
    let url = format!("ping_url = {:?}", service.url);
    let line = "echo at work; mkdir failed 2>/dev/null && exit 3; true";
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, line, &[&url]);
    fleet.start(&["a"], |host| schedule.on(host));
    let has = |wanted: &str| service.requests().iter().any(|(path, _)| path == wanted);
    eventually("the success and failure pings have arrived", WAIT_TIMEOUT, || {
        has("/ping/secret") && has("/ping/secret/fail")
    });
    let requests = service.requests();
    let paths: Vec<&str> = requests.iter().map(|(path, _)| path.as_str()).collect();
    // The first ping got a 500 and is retried. Later pings must not overtake it.
    assert_eq!(paths[..3], ["/ping/secret/start", "/ping/secret/start", "/ping/secret/fail"], "{paths:?}");
    let is_start_then_success =
        |pair: &[&str]| pair[0] == "/ping/secret/start" && pair.get(1).is_none_or(|end| *end == "/ping/secret");
    assert!(paths[3..].chunks(2).all(is_start_then_success), "{paths:?}");
    let (_, body) = requests.iter().find(|(path, _)| path == "/ping/secret/fail").unwrap();
    assert_eq!(body, "at work\n");
    let log = fleet["a"].log().clone();
    fleet.drain(WAIT_TIMEOUT);
    assert!(log.lines().iter().all(|line| !line.to_string().contains("secret")), "the URL was logged");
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
    let (silent, service) = (HangingService::start(), Service::start());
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
    let keys = ["ping_url = \"http://127.0.0.1:9/ping/secret\""];
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "true", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    let logged = fleet["a"].wait_for_event("ping.failed", |_| true);
    assert_eq!(logged["service"], "127.0.0.1:9", "{logged}");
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
