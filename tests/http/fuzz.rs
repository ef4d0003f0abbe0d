//! Sends seeded random malformed requests from several concurrent clients.

use std::collections::VecDeque;
use std::fs;

use fastrand::Rng;

use crate::http::fixtures::Fixture;
use crate::support::client::{Connection, Endpoint};
use crate::support::length::is_long;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const CLIENTS: u64 = 4;

/// Incomplete requests that each client keeps open. Their total stays below the server's concurrency limit.
const MAX_INCOMPLETE: usize = 8;

/// Allowed memory growth after the warm-up requests.
const GROWTH_KIB: u64 = 16 * 1024;

/// Descriptors that the daemon opens on first use and keeps: two files for each of its six pooled SQLite connections,
/// and a timer.
const OPENED_ON_DEMAND: usize = 2 * 6 + 1;

#[test]
fn the_server_survives_malformed_requests() {
    let requests = if is_long() { 100_000 } else { 20_000 };
    let mut stage = Fixture::sqlite();
    let pid = stage.fleet["web-1"].pid();
    let cycle = |stage: &Fixture| {
        stage.take("cycle", "a", 60);
        assert_eq!((stage.renew("cycle", "a", 60).status, stage.get("cycle").status), (200, 200));
        assert_eq!(stage.release("cycle", "a").status, 204);
    };
    let (sockets_before, others_before) = sockets_and_other_descriptors(pid);
    cycle(&stage);
    send_requests(&stage.listener, 0, 5_000);
    let resident_before = resident_kib(pid);
    let answered = send_requests(&stage.listener, 1, requests);

    assert!(answered > requests / 2, "only {answered} of {requests} were answered at all");
    assert_eq!(stage.listener.ask("GET", "/healthz", None).status, 200);
    assert_eq!(stage.listener.ask("GET", "/readyz", None).status, 200);
    cycle(&stage);
    eventually("every connection is closed", WAIT_TIMEOUT, || sockets_and_other_descriptors(pid).0 <= sockets_before);
    let (_, others) = sockets_and_other_descriptors(pid);
    assert!(others <= others_before + OPENED_ON_DEMAND, "other descriptors grew from {others_before} to {others}");
    let resident = resident_kib(pid);
    assert!(resident < resident_before + GROWTH_KIB, "memory grew from {resident_before} to {resident} KiB");
    assert!(stage.fleet["web-1"].is_running());
    let log = stage.fleet["web-1"].log();
    assert_eq!((log.events("daemon.panicked"), log.stray_lines()), (Vec::new(), Vec::new()));
}

fn sockets_and_other_descriptors(pid: i32) -> (usize, usize) {
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd")).unwrap();
    let targets: Vec<_> = descriptors.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok()).collect();
    let sockets = targets.iter().filter(|target| target.to_string_lossy().starts_with("socket:")).count();
    (sockets, targets.len() - sockets)
}

fn resident_kib(pid: i32) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.split_whitespace().next().unwrap().parse().unwrap()
}

/// Sends `requests` requests, split among the clients, and returns how many got a response.
fn send_requests(listener: &Endpoint, seed: u64, requests: usize) -> usize {
    let each = requests / CLIENTS as usize;
    std::thread::scope(|scope| {
        let clients: Vec<_> = (0..CLIENTS)
            .map(|client| {
                let random = Rng::with_seed(seed * CLIENTS + client);
                scope.spawn(move || Client { listener, random, kept: None, incomplete: VecDeque::new() }.send(each))
            })
            .collect();
        clients.into_iter().map(|client| client.join().unwrap()).sum()
    })
}

struct Client<'a> {
    listener: &'a Endpoint,
    random: Rng,
    kept: Option<Connection>,
    incomplete: VecDeque<Connection>,
}

impl Client<'_> {
    fn send(mut self, requests: usize) -> usize {
        (0..requests).filter(|_| self.send_one()).count()
    }

    /// Returns whether the server responded.
    fn send_one(&mut self) -> bool {
        match self.random.u8(..16) {
            0..6 => return self.ask(),
            6 => self.send_incomplete(),
            _ => {}
        }
        let bytes = malformed(&mut self.random);
        let mut connection = self.listener.connect();
        // Send some requests in pieces. The server may close the connection before the last piece.
        let pieces = if self.random.u8(..8) == 0 { 5 } else { 1 };
        for piece in bytes.chunks(bytes.len() / pieces + 1) {
            connection.raw(piece).ok();
        }
        connection.close_writing();
        let answer = connection.read_to_end();
        assert!(!answer.starts_with(b"HTTP/1.1 500"), "{:?}", String::from_utf8_lossy(&bytes));
        answer.starts_with(b"HTTP/1.1 ")
    }

    /// Sends well-formed HTTP that is invalid for the API, on a keep-alive connection.
    fn ask(&mut self) -> bool {
        let (method, bytes) = invalid_api_request(&mut self.random);
        let mut connection = self.kept.take().unwrap_or_else(|| self.listener.connect());
        connection.raw(&bytes).ok();
        let Some(answer) = connection.read(method) else { return false };
        let context = || format!("{answer:?} to {:?}", String::from_utf8_lossy(&bytes));
        assert!((200..500).contains(&answer.status), "{}", context());
        if answer.header("connection") != Some("close") {
            self.kept = Some(connection);
        }
        true
    }

    /// Sends part of a request on a new connection and leaves it open for a while.
    fn send_incomplete(&mut self) {
        let whole = valid_request(&mut self.random);
        let mut connection = self.listener.connect();
        connection.raw(&whole[..self.random.usize(..whole.len())]).ok();
        self.incomplete.push_back(connection);
        if self.incomplete.len() > MAX_INCOMPLETE {
            self.incomplete.pop_front();
        }
    }
}

fn pick<'a>(random: &mut Rng, choices: &[&'a str]) -> &'a str {
    choices[random.usize(..choices.len())]
}

fn request(method: &str, path: &str, more: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!(
        "{method} {path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n{more}content-length: {length}\r\n\r\n{body}"
    )
    .into_bytes()
}

/// Returns a valid request. Few of them write, because each write waits for the disk.
fn valid_request(random: &mut Rng) -> Vec<u8> {
    let body = "{\"owner\":\"a\",\"ttl_seconds\":1}";
    match random.u8(..32) {
        0 => request("POST", "/locks/a", "", body),
        1..8 => request("DELETE", "/locks/free", "", "{\"owner\":\"a\"}"),
        8..16 => request("POST", "/locks/free/renew", "", body),
        _ => request("GET", pick(random, &["/locks/a", "/healthz", "/locks/b%2Fc", "/nothing"]), "", ""),
    }
}

fn invalid_api_request(random: &mut Rng) -> (&'static str, Vec<u8>) {
    let method = pick(random, &["GET", "POST", "DELETE", "PUT", "HEAD", "OPTIONS", "BREW"]);
    let path = pick(
        random,
        &[
            "/locks/a",
            "/locks/%zz",
            "/locks/%FF",
            "/locks/a/renew",
            "//",
            "/locks/%00",
            "/healthz?x=%",
            "/locks/..",
            "*",
        ],
    );
    let body = pick(
        random,
        &[
            "{\"owner\":\"a\",\"ttl_seconds\":1e99}",
            "{\"owner\":{},\"ttl_seconds\":-0}",
            "{\"ttl_seconds\":18446744073709551616}",
            "{\"owner\":\"\\ud800\",\"ttl_seconds\":1}",
            "{\"owner\":\"a\",\"ttl_seconds\":1,\"\":null}",
            "\u{feff}{}",
            "[[[[[[[[",
            "",
        ],
    );
    (method, request(method, path, pick(random, &["", "x-request-id: \t\r\n", "accept: */*\r\n"]), body))
}

fn malformed(random: &mut Rng) -> Vec<u8> {
    match random.u8(..32) {
        0..4 => (0..random.usize(1..300)).map(|_| random.u8(..)).collect(),
        4..14 => mutated(random),
        14..18 => {
            let mut cut = valid_request(random);
            cut.truncate(random.usize(1..cut.len()));
            cut
        }
        18 => huge(random),
        19..23 => (0..random.usize(2..8))
            .flat_map(|_| if random.bool() { valid_request(random) } else { mutated(random) })
            .collect(),
        23..27 => wrong_length(random),
        _ => chunked(random),
    }
}

/// Returns a valid request with a few bytes changed, removed or duplicated.
fn mutated(random: &mut Rng) -> Vec<u8> {
    let mut bytes = valid_request(random);
    for _ in 0..random.usize(1..6) {
        let at = random.usize(..bytes.len());
        match random.u8(..4) {
            0 => drop(bytes.remove(at)),
            1 => bytes.insert(at, bytes[at]),
            2 => bytes[at] = pick(random, &["\r", "\n", "\0", ":", " ", "%", "\u{7f}"]).as_bytes()[0],
            _ => bytes[at] = random.u8(..),
        }
    }
    bytes
}

/// Returns a request with too many headers, an oversized header or an oversized path.
fn huge(random: &mut Rng) -> Vec<u8> {
    match random.u8(..3) {
        0 => request("GET", "/locks/a", &"x-filler: 0123456789\r\n".repeat(150), ""),
        1 => request("GET", "/locks/a", &format!("x-filler: {}\r\n", "x".repeat(500_000)), ""),
        _ => request("GET", &format!("/locks/{}", "%41".repeat(30_000)), "", ""),
    }
}

fn wrong_length(random: &mut Rng) -> Vec<u8> {
    let length = pick(
        random,
        &["-1", "99999999999999999999", "0x10", "1", "70000", "7, 8", "", "+5", "007", "5\r\ncontent-length: 6"],
    );
    let (method, path) = (pick(random, &["POST", "DELETE", "GET"]), pick(random, &["/locks/a", "/healthz"]));
    let body = "{\"owner\":\"a\",\"ttl_seconds\":0}";
    format!("{method} {path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}")
        .into_bytes()
}

fn chunked(random: &mut Rng) -> Vec<u8> {
    let encoding = pick(
        random,
        &["chunked", "gzip, chunked", "chunked, gzip", "chunked\r\ncontent-length: 5", "CHUNKED", "identity"],
    );
    let mut bytes = format!(
        "POST /locks/a HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ntransfer-encoding: {encoding}\r\n\r\n"
    )
    .into_bytes();
    for _ in 0..random.usize(..6) {
        let chunk = [
            "5\r\n{\"own\r\n",
            "ffffffffffffffffff\r\n",
            "-1\r\n\r\n",
            "3;a=\"\r\n\"\r\nabc\r\n",
            "0\r\n",
            "g\r\n",
            "2\r\nabc\r\n",
            "0\r\nx: y\r\n\r\n",
        ];
        bytes.extend(pick(random, &chunk).bytes());
    }
    bytes
}
