//! Authentication and authorization.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::{Value, json};

use crate::http::fixtures::{Fixture, idle};
use crate::support::cli::run_cli;
use crate::support::client::{Endpoint, Reply};
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::scratch::{CleanupSignal, Scratch};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const READ: &str = "read-0123456789abcdef";
const WRITE: &str = "write-0123456789abcdef";

fn body() -> Value {
    json!({"owner": "a", "ttl_seconds": 60})
}

pub fn with_token(listener: &Endpoint, token: &str, method: &str, path: &str, body: Option<&Value>) -> Reply {
    listener.connect().ask(method, path, &[("authorization", &format!("Bearer {token}"))], body)
}

pub fn write_tokens(path: &Path, text: &str) {
    let new = path.with_extension("new");
    fs::write(&new, text).unwrap();
    fs::set_permissions(&new, fs::Permissions::from_mode(0o640)).unwrap();
    fs::rename(new, path).unwrap();
}

#[test]
fn tcp_is_read_only_without_a_token_file() {
    let stage = Fixture::tcp("");
    let message = stage.acquire("report", "a", 60).problem(403);
    assert!(message.contains("token_file"), "{message}");
    stage.renew("report", "a", 60).problem(403);
    stage.release("report", "a").problem(403);
    assert_eq!(stage.get("report").status, 404);
    assert_eq!(stage.listener.ask("GET", "/openapi.json", None).status, 200);
    assert_eq!(stage.database.rows("distributed_locks"), [] as [Value; 0]);
}

#[test]
fn tokens_grant_their_scope_and_only_health_checks_need_none() {
    let folder = Scratch::new("tokens", CleanupSignal::Kill);
    let file = folder.path().join("tokens");
    write_tokens(&file, &format!("# two\nread {READ}\nwrite {WRITE}\n"));
    let stage = Fixture::tcp(&format!("token_file = {file:?}"));
    let listener = &stage.listener;
    let refused = stage.get("report");
    assert!(refused.problem(401).contains("Bearer"));
    assert_eq!(refused.header("www-authenticate"), Some("Bearer realm=\"cronlatch\""));
    stage.acquire("report", "a", 60).problem(401);
    stage.listener.ask("GET", "/openapi.json", None).problem(401);
    stage.listener.ask("GET", "/metrics", None).problem(401);
    assert_eq!(with_token(listener, READ, "GET", "/metrics", None).status, 200);
    for wrong in ["", "x", &READ[1..], &format!("{READ}x"), &READ.to_uppercase()] {
        with_token(listener, wrong, "GET", "/locks/report", None).problem(401);
    }
    let basic = listener.connect().ask("GET", "/locks/report", &[("authorization", &format!("Basic {READ}"))], None);
    basic.problem(401);
    for path in ["/healthz", "/readyz"] {
        assert_eq!(listener.ask("GET", path, None).status, 200, "{path}");
    }
    assert_eq!(with_token(listener, READ, "GET", "/locks/report", None).status, 404);
    assert!(with_token(listener, READ, "POST", "/locks/report", Some(&body())).problem(403).contains("read-only"));
    assert_eq!(with_token(listener, WRITE, "POST", "/locks/report", Some(&body())).json()["acquired"], true);
    assert_eq!(with_token(listener, READ, "GET", "/locks/report", None).status, 200);
}

#[test]
fn a_changed_token_file_is_reloaded_unless_it_is_invalid() {
    let folder = Scratch::new("tokens", CleanupSignal::Kill);
    let file = folder.path().join("tokens");
    write_tokens(&file, &format!("read {READ}\n"));
    let stage = Fixture::tcp(&format!("token_file = {file:?}"));
    let status = |token: &str| with_token(&stage.listener, token, "GET", "/openapi.json", None).status;
    assert_eq!((status(READ), status(WRITE)), (200, 401));
    write_tokens(&file, &format!("write {WRITE}\n"));
    eventually("the new token is accepted", WAIT_TIMEOUT, || status(WRITE) == 200);
    assert_eq!(status(READ), 401);
    write_tokens(&file, &format!("write secret-that-is-not\u{e4}-fit\nwrite {WRITE}\n"));
    eventually("the invalid file is logged", WAIT_TIMEOUT, || {
        status(WRITE) == 200 && !stage.fleet["web-1"].log().events("http.tokens_refused").is_empty()
    });
    let logged = stage.fleet["web-1"].log().events("http.tokens_refused").remove(0).to_string();
    assert!(logged.contains("line 1") && !logged.contains("secret-that"), "{logged}");
}

#[test]
#[ignore = "needs root"]
fn peer_credentials_decide_write_access_on_a_unix_socket() {
    let fleet = Fleet::new();
    // Other users cannot enter the test directory.
    let public = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o755)).tempdir().unwrap();
    let socket = public.path().join("http.sock");
    let database = Database::sqlite_in(fleet.folder());
    let schedule = idle(&fleet, &database);
    let mut fleet = fleet;
    fleet.start(&["web-1"], |host| {
        format!("{}\n[http]\nlisten = \"unix:{}\"\nwriters = [\"daemon\"]\n", schedule.on(host), socket.display())
    });
    fleet.wait_until_up();
    let listener = Endpoint::Unix(socket.clone());
    assert_eq!(listener.ask("POST", "/locks/report", Some(&body())).json()["acquired"], true);
    let as_user = |user: &str, method: &str| {
        let script = format!(
            "$s = IO::Socket::UNIX->new('{}') or die $!; $b = '{{\"owner\":\"a\",\"ttl_seconds\":60}}'; \
             print $s \"{method} /locks/report HTTP/1.1\\r\\nhost: x\\r\\nconnection: close\\r\\n\" . \
             \"content-type: application/json\\r\\ncontent-length: \" . length($b) . \"\\r\\n\\r\\n$b\"; print((split / /, <$s>)[1])",
            socket.display()
        );
        let mut command = std::process::Command::new("setpriv");
        let output = command
            .args(["--reuid", user, "--regid", user, "--clear-groups", "perl", "-MIO::Socket::UNIX", "-e", &script])
            .output();
        let output = output.unwrap();
        String::from_utf8(output.stdout).unwrap().trim().to_owned() + &String::from_utf8(output.stderr).unwrap()
    };
    assert_eq!(as_user("daemon", "POST"), "200");
    assert_eq!(as_user("games", "GET"), "200");
    assert_eq!(as_user("games", "POST"), "403");
}

#[test]
fn a_foreign_host_header_is_refused() {
    let stage = Fixture::tcp("");
    let status = |host: &str| stage.listener.connect().ask("GET", "/locks/report", &[("host", host)], None).status;
    let Endpoint::Tcp(address) = &stage.listener else { unreachable!("it is TCP") };
    for own in ["localhost", "localhost:8470", address] {
        assert_eq!(status(own), 404, "{own}");
    }
    for foreign in ["evil.example", "evil.example:8470", "127.0.0.1.evil.example"] {
        assert_eq!(status(foreign), 421, "{foreign}");
    }
}

#[test]
fn job_locks_are_reserved_for_daemons() {
    let stage = Fixture::sqlite();
    assert!(stage.acquire("job:backup", "a", 60).problem(403).contains("job:"));
    stage.renew("job:backup", "a", 60).problem(403);
    stage.release("job:backup", "a").problem(403);
    assert_eq!(stage.get("job:backup").status, 404);
}

#[test]
fn insecure_or_unusable_http_settings_are_refused_at_startup() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = idle(&fleet, &database);
    let missing = fleet.folder().join("missing");
    let refused = |command: &str, keys: &str| {
        fleet.configure("web-1", &format!("{}\n[http]\n{keys}\n", schedule.on("web-1")));
        let config = fleet.config_path("web-1");
        let answer = match command {
            "check" => run_cli(&config, &["check"]),
            _ => {
                let mut daemon = std::process::Command::new(binary());
                daemon.args(["daemon", "--config"]).arg(&config).env("CRONLATCH_LOG_FORMAT", "text");
                daemon.output().unwrap().into()
            }
        };
        assert_eq!(answer.code, 78, "{keys}: {answer:?}");
        answer.stdout + &answer.stderr
    };
    let message = refused("check", "listen = \"0.0.0.0:8470\"");
    assert!(
        message.contains("http.listen")
            && message.contains("without authentication")
            && message.contains("token_file ="),
        "{message}"
    );
    assert!(refused("check", "listen = \"8470\"").contains("127.0.0.1:8470"));
    assert!(refused("check", "listen = \"unix:http.sock\"").contains("must be absolute"));
    assert!(refused("check", "listen = \"127.0.0.1:1\"\nwriters = [\"app\"]").contains("http.writers"));
    let message = refused("check", &format!("listen = \"127.0.0.1:0\"\ntoken_file = {missing:?}"));
    assert!(message.contains("http.token_file") && message.contains("Create it"), "{message}");
    let tokens = format!("listen = \"127.0.0.1:0\"\ntoken_file = {missing:?}");
    let message = refused("daemon", &tokens);
    assert!(message.contains("http.token_file") && message.contains("openssl rand"), "{message}");
    let message = refused("daemon", "listen = \"unix:/nowhere/at/all.sock\"");
    assert!(message.contains("/nowhere/at/all.sock") && message.contains("create the directory"), "{message}");
    assert!(
        refused(
            "daemon",
            &format!("listen = \"unix:{}/s\"\nwriters = [\"nobody-of-that-name\"]", fleet.folder().display())
        )
        .contains("does not exist")
    );
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let message = refused("daemon", &format!("listen = \"{}\"", taken.local_addr().unwrap()));
    assert!(message.contains("stop the process that is using this one"), "{message}");
}
