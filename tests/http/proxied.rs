//! `[http] public_url`: two daemons behind real nginx, and links in alerts.

mod nginx;

use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use serde_json::json;

use self::nginx::Nginx;
use crate::config::fixtures::{VALID_CONFIG, problems_of, warnings};
use crate::http::browser::{Browser, Page};
use crate::http::fixtures::{WRITE, idle, tokens};
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::receiver::Receiver;
use crate::support::schedule::NEVER;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

const HOSTS: [&str; 2] = ["web-1", "web-2"];
const ORIGIN: &str = "https://ops.example.org:8443";
const PUBLIC_HOST: (&str, &str) = ("host", "ops.example.org:8443");

/// Two daemons. The job `a/b` fails.
struct Cluster {
    fleet: Fleet,
    database: Database,
    doors: Vec<Endpoint>,
}

impl Cluster {
    /// `http` returns a host's keys in `[http]`.
    fn start(mut fleet: Fleet, database: Database, http: impl Fn(&str) -> String) -> Self {
        let schedule = idle(&fleet, &database).job("\"a/b\"", NEVER, "echo out of space; exit 3", &[]);
        fleet.start(&HOSTS, |host| format!("{}\n[http]\n{}\n", schedule.on(host), http(host)));
        fleet.wait_until_up();
        let listener = |host: &str| {
            let listening = fleet[host].wait_for_event("http.listening", |_| true);
            let address = listening["address"].as_str().unwrap();
            address.strip_prefix("unix:").map_or(Endpoint::Tcp(address.to_owned()), |path| Endpoint::Unix(path.into()))
        };
        let doors = HOSTS.map(listener).to_vec();
        Self { fleet, database, doors }
    }

    /// Returns the daemons' addresses in nginx's syntax.
    fn addresses(&self) -> Vec<String> {
        let address = |listener: &Endpoint| match listener {
            Endpoint::Tcp(address) => address.clone(),
            Endpoint::Unix(path) => format!("unix:{}", path.display()),
        };
        self.doors.iter().map(address).collect()
    }

    /// Starts nginx with a server for each way to treat the prefix and the Host header.
    fn behind_nginx(&self, prefix: &str) -> (Nginx, Vec<Endpoint>) {
        let upstream: String = self.addresses().iter().map(|address| format!("server {address};")).collect();
        let (mut config, mut doors) = (format!("upstream daemons {{ {upstream} }}"), Vec::new());
        for slash in ["", "/"] {
            for host in ["$proxy_host", "$host", "$http_host"] {
                let socket = self.fleet.folder().join(format!("n{}", doors.len()));
                config += &format!(
                    "server {{ listen unix:{}; location {prefix}/ {{ \
                     proxy_pass http://daemons{slash}; proxy_set_header Host {host}; }} }}",
                    socket.display()
                );
                doors.push(Endpoint::Unix(socket));
            }
        }
        (Nginx::start(self.fleet.folder(), &config).expect("nginx starts"), doors)
    }
}

fn read(browser: &mut Browser, path: &str) -> Page {
    browser.read_with(path, &[PUBLIC_HOST])
}

fn post(browser: &mut Browser, path: &str, fields: &[(&str, &str)]) -> Page {
    browser.send_from(path, fields, &[PUBLIC_HOST, ("origin", ORIGIN)])
}

/// Loads a form from one daemon, submits it to the other, and reads the result from the first. Returns its CSRF token.
fn check_action(browser: &mut Browser, prefix: &str) -> String {
    let job = format!("{prefix}/jobs/a%2Fb");
    let page = read(browser, &job);
    page.has(&format!("action=\"{prefix}/actions/pause\"")).has(&format!("src=\"{prefix}/assets/"));
    let hidden = page.form("pause");
    let fields: Vec<_> = hidden.iter().map(|(name, value)| (&**name, &**value)).chain([("until", "soon")]).collect();
    let action = format!("{prefix}/actions/pause");
    let done = post(browser, &action, &fields);
    let next = done.reply.header("location").unwrap_or_else(|| panic!("{}", done.text));
    assert!(next.starts_with(&format!("{job}?said=")), "{next}");
    read(browser, next).has("is not a valid time").has("value=\"soon\"");
    for origin in ["https://other.example", "https://ops.example.org", "http://ops.example.org:8443"] {
        let refused = browser.send_from(&action, &fields, &[PUBLIC_HOST, ("origin", origin)]);
        assert_eq!(refused.has("public_url").has(&format!("href=\"{prefix}/\"")).reply.status, 403);
    }
    assert_eq!(post(browser, &action, &fields[1..]).reply.status, 403, "the CSRF token is required");
    fields[0].1.to_owned()
}

#[test]
#[ignore = "needs PostgreSQL and nginx"]
fn a_session_works_on_both_daemons_however_nginx_forwards_requests() {
    let (_folder, token_file) = tokens();
    let http = |_: &str| format!("listen = '127.0.0.1:0'\npublic_url = '{ORIGIN}/ops/cron'\n{token_file}");
    let cluster = Cluster::start(Fleet::new(), Database::postgres(), http);
    let (_nginx, doors) = cluster.behind_nginx("/ops/cron");
    let bearer = format!("Bearer {WRITE}");
    for listener in &doors {
        let mut browser = Browser::new(listener);
        read(&mut browser, "/ops/cron/runs?job=a").has("name=\"back\" value=\"/ops/cron/runs?job=a\"");
        let done = post(&mut browser, "/ops/cron/sign-in", &[("token", WRITE)]).reply;
        assert_eq!(done.header("location"), Some("/ops/cron/"), "{done:?}");
        assert!(done.header("set-cookie").unwrap().ends_with("; Path=/ops/cron; HttpOnly; SameSite=Strict; Secure"));
        let csrf_token = check_action(&mut browser, "/ops/cron");

        let headers = [PUBLIC_HOST, ("authorization", &bearer)];
        let api = listener.connect().ask("GET", "/ops/cron/openapi.json", &headers, None);
        assert_eq!(api.json()["servers"], json!([{"url": format!("{ORIGIN}/ops/cron")}, {"url": "/ops/cron"}]));
        for path in ["/ops/cron/api/v1/jobs/a%2Fb/trigger", "/ops/cron/locks/a/renew"] {
            let refused = listener.connect().ask("GET", path, &headers, None);
            assert_eq!((refused.status, refused.header("allow")), (405, Some("POST,OPTIONS")), "{path}");
        }

        let copied = browser.cookies();
        assert_eq!(post(&mut browser, "/ops/cron/sign-out", &[("form", &csrf_token)]).reply.status, 303);
        assert_eq!(browser.cookies(), "");
        for direct in &cluster.doors {
            let page = || Browser::new(direct).read_with("/", &[("cookie", &copied)]);
            eventually("the session has ended", WAIT_TIMEOUT, || page().text.contains("name=\"token\""));
        }
    }
    assert_eq!(cluster.database.rows("sign_outs").len(), doors.len());

    let direct = &cluster.doors[0];
    let from = [("origin", "http://localhost")];
    let done = Browser::new(direct).send_from("/ops/cron/sign-in", &[("token", WRITE)], &from).reply;
    assert!(done.header("set-cookie").unwrap().ends_with("; Path=/; HttpOnly; SameSite=Strict"), "{done:?}");
    for path in ["/healthz", "/metrics", "/runs", "/ops/cron/runs"] {
        assert_eq!(direct.connect().ask("GET", path, &[("authorization", &bearer)], None).status, 200, "{path}");
    }
    for host in ["other.example", "ops.example.org.other.example", "daemons:8470"] {
        let refused = direct.connect().ask("GET", "/", &[("host", host), ("authorization", &bearer)], None);
        assert!(refused.problem(421).contains("public_url"), "{host}");
    }
}

#[test]
fn a_sign_out_that_cannot_be_stored_reaches_the_other_daemon_later() {
    let (fleet, (_folder, token_file)) = (Fleet::new(), tokens());
    let database = Database::sqlite_in(fleet.folder());
    let Cluster { doors, database, fleet: _fleet } =
        Cluster::start(fleet, database, |_| format!("listen = '127.0.0.1:0'\n{token_file}"));
    database.execute(
        "INSERT INTO sign_outs VALUES ('expired', '2020-01-01T00:00:00.000Z'); ALTER TABLE sign_outs RENAME TO hidden",
    );
    let mut browser = Browser::signed_in(&doors[0], WRITE);
    let (copied, (_, csrf_token)) = (browser.cookies(), browser.read("/jobs/idle").form("pause").remove(0));
    let is_signed_in =
        |listener| Browser::new(listener).read_with("/", &[("cookie", &copied)]).text.contains("Sign out");
    assert!(doors.iter().all(is_signed_in));
    assert_eq!(browser.send("/sign-out", &[("form", &csrf_token)]).reply.status, 303);
    assert!(!is_signed_in(&doors[0]));
    database.execute("ALTER TABLE hidden RENAME TO sign_outs");
    eventually("the other daemon ends the session", WAIT_TIMEOUT, || !is_signed_in(&doors[1]));
    assert_eq!(database.rows("sign_outs").len(), 1, "the expired row is deleted");
}

#[test]
#[ignore = "needs nginx"]
fn forms_work_at_the_root_over_unix_sockets_without_a_token_file() {
    let fleet = Fleet::new();
    let (folder, database) = (fleet.folder().to_owned(), Database::sqlite_in(fleet.folder()));
    let http = |host: &str| format!("listen = 'unix:{}/{host}.sock'\npublic_url = '{ORIGIN}'", folder.display());
    let cluster = Cluster::start(fleet, database, http);
    let form = |listener| Browser::new(listener).read("/jobs/idle").form("pause");
    eventually("the daemons share a key", WAIT_TIMEOUT, || form(&cluster.doors[0]) == form(&cluster.doors[1]));
    let (_nginx, doors) = cluster.behind_nginx("");
    for listener in &doors {
        check_action(&mut Browser::new(listener), "");
    }
    Browser::new(&doors[1]).read_with("/jobs/idle", &[("host", "other.example")]).has("Read-only");
}

#[test]
#[ignore = "needs nginx"]
fn with_a_token_file_clients_do_not_inherit_the_access_of_the_proxy_user() {
    let (fleet, (_folder, token_file)) = (Fleet::new(), tokens());
    let (folder, database) = (fleet.folder().display().to_string(), Database::sqlite_in(fleet.folder()));
    let http = |host: &str| format!("listen = 'unix:{folder}/{host}.sock'\npublic_url = '{ORIGIN}'\n{token_file}");
    let cluster = Cluster::start(fleet, database, http);
    let socket = cluster.fleet.folder().join("nginx.sock");
    let config = format!(
        "server {{ listen unix:{}; location / {{ proxy_pass http://{}; }} }}",
        socket.display(),
        cluster.addresses()[0]
    );
    let _nginx = Nginx::start(cluster.fleet.folder(), &config).expect("nginx starts");
    let bearer = format!("Bearer {WRITE}");
    for listener in [&Endpoint::Unix(socket), &cluster.doors[0]] {
        for (method, path) in [("GET", "/"), ("GET", "/metrics"), ("POST", "/api/v1/jobs/idle/pause")] {
            assert!(listener.ask(method, path, None).problem(401).contains("`public_url` and `token_file`"), "{path}");
        }
        Browser::new(listener).read("/").has("name=\"token\"");
        let with_token =
            |method, path| listener.connect().ask(method, path, &[("authorization", &bearer)], None).json();
        assert_eq!(with_token("POST", "/api/v1/jobs/idle/pause")["paused_by"], "http@127.0.0.1");
        assert_eq!(with_token("GET", "/openapi.json")["security"], json!([{"token": []}]));
    }
}

#[test]
#[ignore = "needs OpenSSL, Chromium and nginx"]
fn chromium_stays_below_the_sub_path_with_the_nginx_configuration_of_the_manual() {
    let tools = std::env::var_os("CRONLATCH_TEST_BROWSER_TOOLS").expect("use tests/run, which installs Playwright");
    let (fleet, (_folder, token_file)) = (Fleet::new(), tokens());
    let database = Database::sqlite_in(fleet.folder());
    let cluster = Cluster::start(fleet, database, |_| format!("listen = '127.0.0.1:0'\n{token_file}"));
    let (_nginx, port) = Nginx::from_manual(cluster.fleet.folder(), &cluster.addresses());
    // The port is known only now, so the key arrives with a reload.
    let public_url = format!("https://ops.example.org:{port}/cron");
    for (host, listener) in HOSTS.into_iter().zip(&cluster.doors) {
        let config = std::fs::read_to_string(cluster.fleet.config_path(host)).unwrap();
        cluster.fleet.configure(host, &config.replace("[http]\n", &format!("[http]\npublic_url = '{public_url}'\n")));
        cluster.fleet[host].signal(Signal::HUP);
        eventually("the reload applies", WAIT_TIMEOUT, || listener.ask("GET", "/cron/healthz", None).status == 200);
    }
    let output = Command::new("node")
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/http/proxied.mjs"))
        .env("PUBLIC_URL", public_url)
        .env("TOKEN", WRITE)
        .env("TOOLS", tools)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
    assert_eq!(cluster.database.rows("sign_outs").len(), 1);
}

#[test]
fn alerts_link_to_the_run_from_a_host_without_a_listener() {
    let (mut fleet, receiver) = (Fleet::new(), Receiver::start(|_, _| 200));
    let (database, file) = (Database::sqlite_in(fleet.folder()), fleet.folder().join("link"));
    let keys = ["notify = ['ops']", "on_failure = 'echo $CRONLATCH_URL > link'"];
    let schedule = idle(&fleet, &database).job("backup", NEVER, "false", &keys);
    let tables = format!("[http]\npublic_url = '{ORIGIN}/cron/'\n[notify.ops]\nurl = '{}'\n", receiver.url);
    fleet.start(&["web-1"], |host| format!("{}\n{tables}", schedule.on(host)));
    fleet.wait_until_up();
    fleet.trigger("web-1", "backup");
    let body = eventually_some("the webhook is called", WAIT_TIMEOUT, || receiver.requests().pop()).json();
    let url = format!("{ORIGIN}/cron/runs/{}", database.runs_of("backup")[0].id);
    assert_eq!((body["url"].as_str(), body["text"].as_str().unwrap().lines().nth(1)), (Some(&*url), Some(&*url)));
    let is_written = || std::fs::read_to_string(&file).is_ok_and(|link| link.trim() == url);
    eventually("the command receives the link", WAIT_TIMEOUT, is_written);
}

#[test]
fn check_reports_an_invalid_url_and_one_without_a_token_file() {
    let config = |keys: &str| format!("{VALID_CONFIG}[http]\n{keys}\n");
    let problems = problems_of(&config("public_url = 'https://anna:hunter2@a.example/'")).concat();
    assert!(problems.contains("http.public_url") && !problems.contains("hunter2"), "{problems}");
    let warned = |listen: &str| warnings(&config(&format!("public_url = '{ORIGIN}'\n{listen}"))).concat();
    assert!(warned("listen = '127.0.0.1:8470'").contains("anyone who can open this URL can see"));
    assert!(warned("listen = 'unix:/run/a.sock'").contains("the access of the proxy's user"));
    let (_folder, token_file) = tokens();
    let writers = "listen = 'unix:/run/a.sock'\nwriters = ['root']";
    assert!(warned(&format!("{writers}\n{token_file}")).contains("This key has no effect"));
    assert!(!warned(writers).contains("This key has no effect"));
    assert!(!warned("").contains("public_url"));
}
