//! `sslmode=verify-full`: a server is believed by the certificate that an authority of one's own has given it, and by no other.

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::operator::ask;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

/// Makes keys and certificates in a folder.
struct Authority<'a> {
    folder: &'a Path,
    name: &'static str,
}

impl<'a> Authority<'a> {
    fn new(folder: &'a Path, name: &'static str) -> Self {
        let authority = Self { folder, name };
        authority.openssl("req -x509 -newkey rsa:2048 -nodes -days 2 -keyout NAME.key -out NAME.crt -subj /CN=NAME");
        authority
    }

    fn certificate(&self) -> PathBuf {
        self.folder.join(format!("{}.crt", self.name))
    }

    /// `server.key` and `server.crt`, for a host of this name.
    fn certify(&self, host: &str) {
        let extension = format!("subjectAltName=DNS:{host}\nbasicConstraints=CA:FALSE\n");
        fs::write(self.folder.join("extension"), extension).unwrap();
        self.openssl("req -newkey rsa:2048 -nodes -keyout server.key -out server.csr -subj /CN=server");
        self.openssl(
            "x509 -req -in server.csr -CA NAME.crt -CAkey NAME.key -CAcreateserial -days 2 -extfile extension -out server.crt",
        );
    }

    fn openssl(&self, arguments: &str) {
        let arguments = arguments.replace("NAME", self.name);
        let said = Command::new("openssl").args(arguments.split(' ')).current_dir(self.folder).output().unwrap();
        assert!(said.status.success(), "openssl {arguments}: {said:?}");
    }
}

/// Has the server show `server.crt` from now on.
fn serve_with(cluster: &Cluster, database: &Database, folder: &Path) {
    for name in ["server.crt", "server.key"] {
        let own = cluster.folder().join(name);
        fs::copy(folder.join(name), &own).unwrap();
        fs::set_permissions(&own, fs::Permissions::from_mode(0o600)).unwrap();
        if let Some(user) = cluster.user() {
            chown(&own, Some(user.uid), Some(user.gid)).unwrap();
        }
        let setting = if name == "server.crt" { "ssl_cert_file" } else { "ssl_key_file" };
        database.query(&format!("ALTER SYSTEM SET {setting} = '{}'", own.display()));
    }
    database.query("ALTER SYSTEM SET ssl = on");
    database.query("SELECT pg_reload_conf()::text");
    eventually("the server has its certificate", PATIENCE, || database.query("SHOW ssl") == ["on"]);
}

#[test]
fn a_server_is_believed_by_its_name_and_by_the_authority_that_is_named_alone() {
    let mut fleet = Fleet::new();
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    let folder = tempfile::tempdir().unwrap();
    let ours = Authority::new(folder.path(), "ours");
    let theirs = Authority::new(folder.path(), "theirs");
    ours.certify("localhost");
    serve_with(&cluster, &database, folder.path());
    let schedule = Schedule::new(&fleet, &database).job("works", EVERY_SECOND, "true", &[]);
    let url = |host: &str, authority: Option<&Authority<'_>>| {
        let root = authority.map(|one| format!("&sslrootcert={}", one.certificate().display())).unwrap_or_default();
        let url = database.url().replace("127.0.0.1", host);
        url.replace("sslmode=disable", &format!("sslmode=verify-full{root}"))
    };

    fleet.start(&["a"], |host| schedule.clone().url(url("localhost", Some(&ours))).on(host));
    database.wait_for_run("works", "ends", |run| run.state == "succeeded");
    let sessions = "SELECT DISTINCT s.ssl::text FROM pg_stat_ssl s JOIN pg_stat_activity a USING (pid) \
                    WHERE a.application_name LIKE 'cronlatch%'";
    assert_eq!(database.query(sessions), ["true"]);

    for (host, authority, why) in [
        ("127.0.0.1", Some(&ours), "write the server's name in database.url as its certificate has it"),
        ("localhost", Some(&theirs), "name the authority's certificate by sslrootcert=FILE in database.url"),
        ("localhost", None, "name the authority's certificate by sslrootcert=FILE in database.url"),
    ] {
        fleet.configure("b", &schedule.clone().url(url(host, authority)).on("b"));
        let refused = ask(&fleet.config_path("b"), &["status"]);
        assert_eq!(refused.code, 69, "{refused:?}");
        assert!(refused.stderr.contains(why), "{refused:?}");
        let examined = ask(&fleet.config_path("b"), &["doctor"]);
        assert_eq!(examined.code, 69, "{examined:?}");
        assert!(!examined.stdout.contains("is it up"), "{examined:?}");
    }
}
