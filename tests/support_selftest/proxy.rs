//! Tests of the fault-injecting TCP proxy.

use std::io::{ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use crate::support::proxy::{Mode, Proxy};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const SHORT: Duration = Duration::from_millis(200);

/// Starts an echo server. Returns its address and a buffer of all the bytes that it receives.
fn echo() -> (std::net::SocketAddr, std::sync::Arc<std::sync::Mutex<Vec<u8>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let received = std::sync::Arc::<std::sync::Mutex<Vec<u8>>>::default();
    let recorder = std::sync::Arc::clone(&received);
    thread::spawn(move || {
        for stream in listener.incoming() {
            let (mut stream, recorder) = (stream.unwrap(), std::sync::Arc::clone(&recorder));
            thread::spawn(move || {
                let mut buffer = [0; 1024];
                while let Ok(read @ 1..) = stream.read(&mut buffer) {
                    recorder.lock().unwrap().extend(&buffer[..read]);
                    if stream.write_all(&buffer[..read]).is_err() {
                        return;
                    }
                }
            });
        }
    });
    (address, received)
}

fn connect(proxy: &Proxy) -> TcpStream {
    let stream = TcpStream::connect(proxy.address()).unwrap();
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    stream
}

fn round_trip(stream: &mut TcpStream, text: &[u8]) -> std::io::Result<Vec<u8>> {
    stream.write_all(text)?;
    let mut answer = vec![0; text.len()];
    stream.read_exact(&mut answer)?;
    Ok(answer)
}

fn times_out(stream: &mut TcpStream, text: &[u8]) -> bool {
    stream.set_read_timeout(Some(SHORT)).unwrap();
    let result = round_trip(stream, text);
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    matches!(result.map_err(|e| e.kind()), Err(ErrorKind::WouldBlock | ErrorKind::TimedOut))
}

#[test]
fn a_healthy_proxy_forwards_data_and_end_of_file() {
    let (server, _) = echo();
    let proxy = Proxy::to(server);
    let mut stream = connect(&proxy);
    assert_eq!(round_trip(&mut stream, b"hello").unwrap(), b"hello");
    assert_eq!(proxy.connections(), 1);
    stream.shutdown(std::net::Shutdown::Write).unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    eventually("the connection count drops to zero", WAIT_TIMEOUT, || proxy.connections() == 0);
}

#[test]
fn a_delay_applies_in_both_directions() {
    let (server, _) = echo();
    let proxy = Proxy::to(server);
    proxy.set(Mode::Delay(Duration::from_millis(50)));
    let sent_at = Instant::now();
    assert_eq!(round_trip(&mut connect(&proxy), b"x").unwrap(), b"x");
    assert!(sent_at.elapsed() >= Duration::from_millis(100), "{:?}", sent_at.elapsed());
}

#[test]
fn a_stall_lets_nothing_through_until_it_ends() {
    let (server, received) = echo();
    let proxy = Proxy::to(server);
    let mut stream = connect(&proxy);
    proxy.set(Mode::Stall);
    assert!(times_out(&mut stream, b"x"));
    assert!(received.lock().unwrap().is_empty());
    proxy.set(Mode::Ok);
    assert_eq!(stream.read(&mut [0; 8]).unwrap(), 1, "the delayed response arrives");
}

#[test]
fn a_downstream_stall_blocks_the_response_but_not_the_request() {
    let (server, received) = echo();
    let proxy = Proxy::to(server);
    proxy.set(Mode::StallDown);
    assert!(times_out(&mut connect(&proxy), b"commit"));
    eventually("the server receives the request", WAIT_TIMEOUT, || *received.lock().unwrap() == b"commit");
}

#[test]
fn a_reset_affects_existing_and_new_connections() {
    let (server, _) = echo();
    let proxy = Proxy::to(server);
    let mut old = connect(&proxy);
    round_trip(&mut old, b"x").unwrap();
    proxy.set(Mode::Reset);
    assert_eq!(old.read(&mut [0]).unwrap_err().kind(), ErrorKind::ConnectionReset);
    assert!(round_trip(&mut connect(&proxy), b"x").is_err());
    proxy.set(Mode::Ok);
    round_trip(&mut connect(&proxy), b"x").unwrap();
}

#[test]
fn a_cut_forwards_exactly_the_given_number_of_bytes() {
    let (server, received) = echo();
    let proxy = Proxy::to(server);
    let mut stream = connect(&proxy);
    round_trip(&mut stream, b"before").unwrap();
    proxy.set(Mode::CutAfter(3));
    assert!(round_trip(&mut stream, b"abcdef").is_err());
    eventually("the server receives the bytes", WAIT_TIMEOUT, || *received.lock().unwrap() == b"beforeabc");
    assert_eq!(proxy.mode(), Mode::Reset);
}

#[test]
fn a_proxied_url_keeps_its_query_string() {
    let (server, _) = echo();
    let proxy = Proxy::to(server);
    let url = proxy.url("postgres://postgres@127.0.0.1:5432/db?sslmode=disable");
    assert_eq!(url, format!("postgres://postgres@{}/db?sslmode=disable", proxy.address()));
}
