//! A mock HTTP service on loopback that records the requests of pings and webhooks.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Instant;

#[derive(Clone, Debug)]
pub struct Request {
    pub method: String,
    /// Includes the query.
    pub path: String,
    /// Names are in lower case.
    pub headers: BTreeMap<String, String>,
    pub body: String,
    pub received_at: Instant,
    /// The status of the response.
    pub status: u16,
}

impl Request {
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.body).unwrap()
    }

    /// Returns the path without the query.
    pub fn endpoint(&self) -> &str {
        self.path.split('?').next().unwrap()
    }
}

#[derive(Default)]
pub struct Response {
    pub status: u16,
    pub headers: Vec<(&'static str, String)>,
    pub body: &'static str,
}

impl Response {
    pub fn redirect(status: u16, location: &str) -> Self {
        Self { status, headers: vec![("location", location.to_owned())], body: "" }
    }
}

impl From<u16> for Response {
    fn from(status: u16) -> Self {
        Self { status, ..Self::default() }
    }
}

pub struct Receiver {
    /// `http://127.0.0.1:PORT`
    pub url: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Receiver {
    /// `respond` is given each request and the number of earlier ones. It handles one request at a time.
    pub fn start<R: Into<Response>>(mut respond: impl FnMut(&Request, usize) -> R + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let requests = Arc::<Mutex<Vec<Request>>>::default();
        let seen = requests.clone();
        thread::spawn(move || {
            let complete = listener.incoming().map_while(Result::ok).filter_map(read_request);
            for (number, (mut stream, request)) in complete.enumerate() {
                let Response { status, headers, body } = respond(&request, number).into();
                seen.lock().unwrap().push(Request { status, ..request });
                let headers: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
                let length = body.len();
                let response = format!(
                    "HTTP/1.1 {status} X\r\n{headers}content-length: {length}\r\nconnection: close\r\n\r\n{body}"
                );
                // The client may have been killed.
                stream.write_all(response.as_bytes()).ok();
            }
        });
        Self { url, requests }
    }

    pub fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }

    /// Returns the requests that were answered with a 2xx status.
    pub fn accepted(&self) -> Vec<Request> {
        self.requests().into_iter().filter(|request| request.status / 100 == 2).collect()
    }
}

fn read_request(stream: TcpStream) -> Option<(TcpStream, Request)> {
    let mut reader = BufReader::new(stream);
    let mut lines = (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let first = lines.next()?;
    let mut words = first.split(' ').map(str::to_owned);
    let (method, path) = (words.next()?, words.next()?);
    let header =
        |line: String| line.split_once(':').map(|(name, value)| (name.to_lowercase(), value.trim().to_owned()));
    let headers: BTreeMap<_, _> = lines.filter_map(header).collect();
    // A client that is killed can leave the headers incomplete.
    let length = headers.get("content-length").map_or((method != "POST").then_some(0), |length| length.parse().ok())?;
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    let body = String::from_utf8(body).ok()?;
    Some((reader.into_inner(), Request { method, path, headers, body, received_at: Instant::now(), status: 0 }))
}
