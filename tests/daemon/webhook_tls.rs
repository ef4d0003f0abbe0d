//! Which certificates a webhook accepts.

use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;

use rustix::process::Signal;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::webhooks::{assert_failure, notify_test};
use crate::operator::certificates::Authority;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};

/// Starts an HTTPS server that answers with the size of each body, and returns its port. It also acts as a proxy to itself.
fn serve(folder: &Path, certificate: &str, key: &str) -> u16 {
    let chain = vec![CertificateDer::from_pem_file(folder.join(certificate)).unwrap()];
    let key = PrivateKeyDer::from_pem_file(folder.join(key)).unwrap();
    #[expect(deprecated, reason = "the product uses ring too")]
    let builder = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = Arc::new(builder.with_single_cert(chain, key).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for socket in listener.incoming() {
            // The handshake fails if the client refuses the certificate.
            answer(socket.unwrap(), config.clone()).ok();
        }
    });
    port
}

fn answer(mut socket: TcpStream, config: Arc<ServerConfig>) -> io::Result<()> {
    let mut first = [0];
    socket.peek(&mut first)?;
    if first == *b"C" {
        read_request(&socket)?;
        socket.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    }
    let mut stream = StreamOwned::new(ServerConnection::new(config).unwrap(), socket);
    let size = read_request(&mut stream)?.to_string();
    write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{size}", size.len())?;
    stream.flush()
}

/// Returns the size of the body.
fn read_request(stream: impl Read) -> io::Result<u64> {
    let (mut reader, mut length) = (BufReader::new(stream), 0);
    for line in (&mut reader).lines() {
        let line = line?;
        if line.is_empty() {
            break;
        }
        length = line.strip_prefix("content-length: ").map_or(length, |length| length.parse().unwrap());
    }
    io::copy(&mut reader.take(length), &mut io::sink())
}

#[test]
#[ignore = "needs OpenSSL"]
fn a_certificate_must_be_trusted_current_and_for_the_host() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    Authority::self_signed(folder, "own", "localhost").expire("expired.crt");
    Authority::self_signed(folder, "other", "other.invalid").certify("issued", "localhost");
    let send = |certificate: &str, key: &str, trusted: &str| {
        let url = format!("url = 'https://localhost:{}/hunter2'", serve(folder, certificate, key));
        notify_test("ops", &url, &[("SSL_CERT_FILE", folder.join(trusted).to_str().unwrap())])
    };
    for output in [send("own.crt", "own.key", "own.crt"), send("issued.crt", "issued.key", "other.crt")] {
        assert_eq!(output.code, 0, "{output:?}");
    }
    assert_failure(&send("own.crt", "own.key", "other.crt"), 69, "UnknownIssuer");
    assert_failure(&send("issued.crt", "issued.key", "own.crt"), 69, "UnknownIssuer");
    assert_failure(&send("other.crt", "other.key", "other.crt"), 69, "not valid for name");
    assert_failure(&send("expired.crt", "own.key", "expired.crt"), 69, "expired");
}

#[test]
#[ignore = "needs OpenSSL"]
fn a_large_body_passes_through_tls_and_a_proxy() {
    let folder = tempfile::tempdir().unwrap();
    Authority::self_signed(folder.path(), "own", "localhost");
    let (port, roots) = (serve(folder.path(), "own.crt", "own.key"), folder.path().join("own.crt"));
    let keys = format!("url = 'https://localhost:{port}'\nbody = '[\"{}\"]'", "{{output_tail}}".repeat(40));
    let proxy = format!("http://127.0.0.1:{port}");
    let output = notify_test("ops", &keys, &[("SSL_CERT_FILE", roots.to_str().unwrap()), ("https_proxy", &proxy)]);
    let size = output.stdout.trim_end().rsplit_once("HTTP 200: ").map(|(_, size)| size.parse::<usize>().unwrap());
    assert!(size > Some(40 * 8 * 1024), "{output:?}");
}

#[test]
#[ignore = "needs OpenSSL"]
fn a_reload_rereads_the_root_certificates() {
    let mut fleet = Fleet::new();
    let (database, folder) = (Database::sqlite_in(fleet.folder()), fleet.folder().to_owned());
    Authority::self_signed(&folder, "own", "localhost");
    Authority::new(&folder, "roots");
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "false", &["notify = ['ops']"]);
    let port = serve(&folder, "own.crt", "own.key");
    fleet.configure("a", &format!("{}\n[notify.ops]\nurl = 'https://localhost:{port}'\n", schedule.on("a")));
    let roots = folder.join("roots.crt");
    fleet.launch_with("a", &[("SSL_CERT_FILE", roots.to_str().unwrap()), ("no_proxy", "localhost")]);
    fleet.trigger("a", "job");
    fleet["a"].wait_for_event("notice.failed", |event| event.to_string().contains("UnknownIssuer"));

    fs::copy(folder.join("own.crt"), roots).unwrap();
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event("notice.sent", |_| true);
}
