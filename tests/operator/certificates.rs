//! `sslmode=verify-full` accepts only a server certificate that matches the host name and the configured CA.

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::operator::run_cli;
use crate::support::cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::postgres::Cluster;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const NEW_KEY: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";

/// A certificate authority that writes keys and certificates to a directory.
pub struct Authority<'a> {
    folder: &'a Path,
    name: &'static str,
}

impl<'a> Authority<'a> {
    pub fn new(folder: &'a Path, name: &'static str) -> Self {
        Self::self_signed(folder, name, name)
    }

    /// An authority whose own certificate is valid for a host.
    pub fn self_signed(folder: &'a Path, name: &'static str, host: &str) -> Self {
        let authority = Self { folder, name };
        let subject = format!("-subj /CN=NAME -addext subjectAltName=DNS:{host}");
        authority.openssl(&format!("req -x509 {NEW_KEY} -days 2 -keyout NAME.key -out NAME.crt {subject}"));
        authority
    }

    fn certificate(&self) -> PathBuf {
        self.folder.join(format!("{}.crt", self.name))
    }

    /// Writes `FILE.key` and `FILE.crt` for a host.
    pub fn certify(&self, file: &str, host: &str) {
        let extension = format!("subjectAltName=DNS:{host}\nbasicConstraints=CA:FALSE\n");
        fs::write(self.folder.join("extension"), extension).unwrap();
        self.openssl(&format!("req {NEW_KEY} -keyout {file}.key -out {file}.csr -subj /CN={file}"));
        self.openssl(&format!(
            "x509 -req -in {file}.csr -CA NAME.crt -CAkey NAME.key -CAcreateserial -days 2 -extfile extension -out {file}.crt",
        ));
    }

    /// Writes a copy of the authority's certificate that has expired.
    pub fn expire(&self, file: &str) {
        self.openssl(&format!("x509 -in NAME.crt -signkey NAME.key -days 0 -out {file}"));
        let expired_by = chrono::Utc::now() + chrono::TimeDelta::seconds(1);
        eventually("the certificate has expired", WAIT_TIMEOUT, || chrono::Utc::now() > expired_by);
    }

    fn openssl(&self, arguments: &str) {
        let arguments = arguments.replace("NAME", self.name);
        let output = Command::new("openssl").args(arguments.split(' ')).current_dir(self.folder).output().unwrap();
        assert!(output.status.success(), "openssl {arguments}: {output:?}");
    }
}

/// Enables TLS with `STEM.crt` and `STEM.key`.
pub(super) fn serve_with(cluster: &Cluster, database: &Database, stem: &Path) {
    for (extension, setting) in [("crt", "ssl_cert_file"), ("key", "ssl_key_file")] {
        let own = cluster.folder().join("server").with_extension(extension);
        fs::copy(stem.with_extension(extension), &own).unwrap();
        fs::set_permissions(&own, fs::Permissions::from_mode(0o600)).unwrap();
        if let Some(user) = cluster.user() {
            chown(&own, Some(user.uid), Some(user.gid)).unwrap();
        }
        database.query(&format!("ALTER SYSTEM SET {setting} = '{}'", own.display()));
    }
    database.query("ALTER SYSTEM SET ssl = on");
    let loaded_at = || database.query("SELECT pg_conf_load_time()::text");
    let before = loaded_at();
    database.query("SELECT pg_reload_conf()::text");
    // The postmaster loads the certificate before it accepts another connection.
    eventually("the server has reloaded", WAIT_TIMEOUT, || loaded_at() != before);
}

#[test]
#[ignore = "needs PostgreSQL and OpenSSL"]
fn verify_full_checks_the_host_name_and_trusts_only_the_configured_ca() {
    let mut fleet = Fleet::new();
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    let folder = tempfile::tempdir().unwrap();
    let ours = Authority::new(folder.path(), "ours");
    let theirs = Authority::new(folder.path(), "theirs");
    ours.certify("server", "localhost");
    serve_with(&cluster, &database, &folder.path().join("server"));
    let schedule = Schedule::new(&fleet, &database).job("works", EVERY_SECOND, "true", &[]);
    let url = |host: &str, authority: Option<&Authority<'_>>| {
        let root = authority.map_or_default(|one| format!("&sslrootcert={}", one.certificate().display()));
        let url = database.url().replace("127.0.0.1", host);
        url.replace("sslmode=disable", &format!("sslmode=verify-full{root}"))
    };

    fleet.start(&["a"], |host| schedule.clone().url(url("localhost", Some(&ours))).on(host));
    database.wait_for_run("works", "ends", |run| run.state == "succeeded");
    let listening = "SELECT pid::text FROM pg_stat_activity WHERE application_name = 'cronlatch a listening'";
    eventually("the daemon listens", WAIT_TIMEOUT, || !database.query(listening).is_empty());
    let sessions = "SELECT DISTINCT s.ssl::text FROM pg_stat_ssl s JOIN pg_stat_activity a USING (pid) \
                    WHERE a.application_name LIKE 'cronlatch%'";
    assert_eq!(database.query(sessions), ["true"]);

    let ended = database.query(listening);
    database
        .query("SELECT pg_terminate_backend(pid)::text FROM pg_stat_activity WHERE application_name LIKE 'cronlatch%'");
    eventually("the daemon listens again", WAIT_TIMEOUT, || {
        database.query(listening).iter().any(|pid| !ended.contains(pid))
    });
    assert_eq!(database.query(sessions), ["true"]);

    // Each URL has its own roots. `--after-restore` always uses the direct one.
    for (direct, code) in [(&ours, 0), (&theirs, 69)] {
        let key = format!("[database]\npooler = true\ndirect_url = {:?}\n", url("localhost", Some(direct)));
        fleet
            .configure("b", &schedule.clone().url(url("localhost", Some(&ours))).on("b").replace("[database]\n", &key));
        let mut migrate = cli::command(&fleet.config_path("b"), &["migrate", "--after-restore", "--dry-run"]);
        let answer = CommandOutput::from(migrate.env("SSL_CERT_FILE", ours.certificate()).output().unwrap());
        assert_eq!((answer.code, answer.stderr.contains("in `database.direct_url`")), (code, code != 0), "{answer:?}");
    }

    for (host, authority, why) in [
        ("127.0.0.1", Some(&ours), "use a host name in `database.url` that matches the subjectAltName"),
        ("localhost", Some(&theirs), "set `sslrootcert=FILE` in `database.url` to the CA certificate"),
        ("localhost", None, "set `sslrootcert=FILE` in `database.url` to the CA certificate"),
    ] {
        fleet.configure("b", &schedule.clone().url(url(host, authority)).on("b"));
        let refused = run_cli(&fleet.config_path("b"), &["status"]);
        assert_eq!(refused.code, 69, "{refused:?}");
        assert!(refused.stderr.contains(why), "{refused:?}");
        let doctor = run_cli(&fleet.config_path("b"), &["doctor"]);
        assert_eq!(doctor.code, 69, "{doctor:?}");
        assert!(!doctor.stdout.contains("Check that the database is running"), "{doctor:?}");
    }
}
