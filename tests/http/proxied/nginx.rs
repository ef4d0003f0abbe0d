//! A private nginx. It runs as one process of the test's user, so it alternates strictly between upstream servers.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command};

use crate::docs::page;
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

pub struct Nginx(Child);

impl Nginx {
    /// `config` is the content of the `http` block. Returns `None` if nginx exits, for example because a port is in use.
    pub fn start(folder: &Path, config: &str) -> Option<Self> {
        let program = std::env::var_os("CRONLATCH_TEST_NGINX").expect("use tests/run, which installs nginx");
        let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|kind| format!("{kind}_temp_path .;"));
        let main = "daemon off; master_process off; pid nginx.pid; error_log stderr; events {}";
        let config = format!("{main} http {{ access_log off; {} {config} }}", temporary.concat());
        let prefix = folder.join("nginx");
        fs::create_dir_all(&prefix).unwrap();
        fs::write(prefix.join("nginx.conf"), config).unwrap();
        let mut command = Command::new(program);
        command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(&prefix).current_dir(folder);
        let mut nginx = Self(command.spawn().unwrap());
        // The file is written when all sockets are listening.
        let has_started =
            eventually_some("nginx starts or exits", WAIT_TIMEOUT, || match nginx.0.try_wait().unwrap() {
                Some(_) => Some(false),
                None => prefix.join("nginx.pid").exists().then_some(true),
            });
        has_started.then_some(nginx)
    }

    /// Runs the manual's example with a self-signed certificate, and returns its port.
    pub fn from_manual(folder: &Path, daemons: &[String]) -> (Self, u16) {
        let arguments = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ops.example.org \
                         -keyout ops.key -out ops.crt";
        let made = Command::new("openssl").args(arguments.split(' ')).current_dir(folder).output().unwrap();
        assert!(made.status.success(), "{made:?}");
        let manual = page("docs/http.md");
        let example = manual.split_once("```nginx\n").unwrap().1.split_once("```").unwrap().0;
        let start = || {
            let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
            let (listen, folder_name) = (format!("listen 127.0.0.1:{port}"), folder.display().to_string());
            let replacements = [
                ("10.0.0.1:8470", &daemons[0]),
                ("10.0.0.2:8470", &daemons[1]),
                ("listen 443", &listen),
                ("/etc/nginx", &folder_name),
            ];
            let config = replacements.into_iter().fold(example.to_owned(), |config, (from, to)| {
                assert!(config.contains(from), "the example no longer has {from}");
                config.replace(from, to)
            });
            Some((Self::start(folder, &config)?, port))
        };
        (0..3).find_map(|_| start()).expect("nginx starts")
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}
