//! The TLS settings. The server's log shows how each program connected.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use self::Outcome::{Encrypted, Plain, Refused};
use crate::operator::certificates::{Authority, serve_with};
use crate::support::cli;
use crate::support::database::Database;
use crate::support::output::CommandOutput;
use crate::support::postgres::{Cluster, Setup, Shutdown};

const PASSWORD: &str = "hunter2";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Encrypted,
    Plain,
    /// Holds a substring of cronlatch's error message.
    Refused(&'static str),
}

/// `USER@HOST?PARAMETERS`, the environment, and the outcome. Paths are relative to the directory of the certificates.
///
/// The server's certificate is for `localhost` and signed by `ours`, which is also in the system store. The users `tls`,
/// `plain` and `cert` are admitted only with TLS, only without it, and only with a client certificate.
type Case = (&'static str, &'static str, Outcome);

const UNKNOWN: Outcome = Refused("is trusted; set `sslrootcert=FILE` in `database.url` to the CA certificate");
const WRONG_NAME: Outcome = Refused("use a host name in `database.url`");

const MODES: &[Case] = &[
    ("any@localhost", "", Encrypted),
    ("any@localhost?sslmode=disable", "", Plain),
    ("any@localhost?sslmode=allow", "", Plain),
    ("any@localhost?sslmode=prefer", "", Encrypted),
    ("any@localhost?sslmode=require", "", Encrypted),
    ("any@localhost?sslmode=verify-ca", "", Refused("`sslmode` in `database.url` requires a root certificate")),
    ("tls@localhost?sslmode=disable", "", Refused("pg_hba.conf")),
    ("tls@localhost?sslmode=allow", "", Encrypted),
    ("plain@localhost?sslmode=prefer", "", Plain),
    ("plain@localhost?sslmode=require", "", Refused("pg_hba.conf")),
    ("any@SOCKET?sslmode=verify-full", "", Plain),
    ("any@localhost?sslmode=requier", "", Refused("`sslmode` in `database.url` has an invalid value; use one of")),
    ("any@localhost?sslmode=require;password=hunter2", "", Refused("`sslmode` in `database.url` has an invalid value")),
    ("any@localhost", "PGSSLMODE=verify_full", Refused("PGSSLMODE has an invalid value; use one of")),
    ("any@localhost", "PGSSLMODE=REQUIRE", Refused("PGSSLMODE has an invalid value")),
    ("any@localhost", "PGSSLMODE=", Refused("PGSSLMODE has an invalid value")),
    ("any@localhost", "PGSSLMODE=disable", Plain),
    ("any@localhost?sslmode=require", "PGSSLMODE=disable", Encrypted),
    ("any@localhost?sslmode=require", "PGSSLMODE=misspelt", Encrypted),
    ("any@localhost?sslmode=disable&sslmode=require", "", Encrypted),
    ("plain@localhost", "PGREQUIRESSL=1", Refused("pg_hba.conf")),
    ("plain@localhost", "PGREQUIRESSL=1 PGSSLMODE=prefer", Plain),
];

const ROOTS: &[Case] = &[
    ("any@localhost?sslmode=verify-full&sslrootcert=ours.crt", "", Encrypted),
    ("any@localhost?sslmode=verify-full&sslrootcert=theirs+ours.crt", "", Encrypted),
    ("any@localhost?sslmode=verify-full&sslrootcert=theirs.crt", "", UNKNOWN),
    ("any@127.0.0.1?sslmode=verify-full&sslrootcert=ours.crt", "", WRONG_NAME),
    ("any@localhost?sslmode=verify-full&sslrootcert=ours.crt&hostaddr=127.0.0.1", "", Encrypted),
    ("any@other.invalid?sslmode=verify-full&sslrootcert=ours.crt&hostaddr=127.0.0.1", "", WRONG_NAME),
    ("any@127.0.0.1?sslmode=verify-ca&sslrootcert=ours.crt", "", Encrypted),
    ("any@localhost?sslmode=verify-ca&sslrootcert=theirs.crt", "", UNKNOWN),
    ("any@127.0.0.1?sslmode=require&sslrootcert=ours.crt", "", Encrypted),
    ("any@localhost?sslmode=require&sslrootcert=theirs.crt", "", UNKNOWN),
    ("any@localhost?sslmode=prefer&sslrootcert=ours.crt", "", Encrypted),
    ("any@localhost?sslmode=prefer&sslrootcert=theirs.crt", "", Plain),
    ("tls@localhost?sslmode=prefer&sslrootcert=theirs.crt", "", UNKNOWN),
    ("tls@localhost?sslmode=allow&sslrootcert=ours.crt", "", Encrypted),
    ("tls@localhost?sslmode=allow&sslrootcert=theirs.crt", "", UNKNOWN),
    ("any@localhost?sslmode=disable&sslrootcert=theirs.crt", "", Plain),
    ("any@localhost?sslmode=verify-full", "PGSSLROOTCERT=ours.crt", Encrypted),
    ("any@localhost?sslmode=verify-full", "PGSSLROOTCERT=theirs.crt", Refused("only theirs.crt (PGSSLROOTCERT)")),
    ("any@localhost", "PGSSLMODE=require PGSSLROOTCERT=theirs.crt", UNKNOWN),
    ("any@localhost?sslmode=require&sslrootcert=ours.crt", "PGSSLROOTCERT=theirs.crt", Encrypted),
    ("any@localhost?sslmode=require&sslrootcert=theirs.crt", "PGSSLROOTCERT=ours.crt", UNKNOWN),
    ("any@localhost?sslmode=require&sslrootcert=", "PGSSLROOTCERT=ours.crt HOME=trusts-theirs", UNKNOWN),
    ("any@localhost?sslmode=verify-ca", "HOME=trusts-ours", Encrypted),
    ("any@localhost?sslmode=verify-full", "HOME=trusts-theirs", UNKNOWN),
    ("any@localhost?sslmode=require", "HOME=trusts-theirs", UNKNOWN),
    ("any@localhost?sslmode=require", "HOME=trusts-theirs PGSSLROOTCERT=ours.crt", Encrypted),
    ("any@localhost?sslmode=verify-full&sslrootcert=missing", "", Refused("missing (`sslrootcert` in `database.url`)")),
    ("any@localhost?sslmode=verify-ca&sslrootcert=missing", "HOME=trusts-ours", Refused("does not exist")),
    ("any@localhost?sslmode=require&sslrootcert=missing", "", Encrypted),
    ("any@localhost?sslmode=require&sslrootcert=empty", "", Refused("has no valid certificate")),
    ("any@localhost?sslmode=verify-full&sslrootcert=ours.key", "", Refused("has no valid certificate")),
    ("any@localhost?sslmode=require&sslrootcert=trusts-ours", "", Refused("cannot read trusts-ours (`sslrootcert`")),
    ("any@localhost?sslmode=prefer&sslrootcert=empty", "", Plain),
    ("any@localhost?sslmode=verify-full&sslrootcert=expired.crt", "", Refused("has not expired")),
];

const OTHER_SETTINGS: &[Case] = &[
    ("cert@localhost?sslmode=require", "", Refused("client certificate")),
    ("cert@localhost?sslmode=require&sslcert=client.crt&sslkey=client.key", "", Encrypted),
    ("cert@localhost?sslmode=require", "PGSSLCERT=client.crt PGSSLKEY=client.key", Encrypted),
    ("cert@localhost?sslmode=require", "HOME=has-client", Encrypted),
    ("any@localhost?sslmode=require&sslcert=missing", "", Encrypted),
    ("any@localhost?sslmode=require&sslcert=client.crt&sslkey=missing", "", Refused("cannot read missing (`sslkey`")),
    ("any@localhost?sslmode=require&sslcert=client.crt&sslkey=ours.key", "", Refused("sslcert and sslkey")),
    ("any@localhost?sslmode=require", "PGSSLMINPROTOCOLVERSION=TLSv1.3 PGSSLSNI=0", Encrypted),
    ("any@localhost", "PGSSLMINPROTOCOLVERSION=1.3", Refused("PGSSLMINPROTOCOLVERSION has an invalid value")),
    ("any@localhost?ssl=true&ssl_min_protocol_version=TLSv1.3&sslsni=0&keepalives_idle=30", "", Encrypted),
    ("any@localhost?requiressl=1&ssl_max_protocol_version=TLSv1.2", "", Encrypted),
    ("any@[::ffff:127.0.0.1]?sslmode=verify-ca&sslrootcert=ours.crt", "", Encrypted),
    ("any@localhost?sslmode=require&channel_binding=require", "", Refused("asks for SCRAM channel binding")),
    ("any@localhost", "PGCHANNELBINDING=require", Refused("PGCHANNELBINDING")),
    ("any@localhost", "PGGSSENCMODE=require", Refused("PGGSSENCMODE")),
    ("any@localhost", "PGCHANNELBINDING=prefer PGGSSENCMODE=disable", Encrypted),
    ("any@SOCKET", "PGREQUIREPEER=no-such-user", Refused("PGREQUIREPEER")),
    ("any@localhost", "PGSERVICE=production", Refused("PGSERVICE")),
];

/// An older psql does not know these settings, so only cronlatch is checked then.
const SINCE_LIBPQ_17: &[Case] = &[
    ("any@localhost?sslrootcert=system", "", Encrypted),
    ("any@localhost?sslmode=verify-full", "PGSSLROOTCERT=system HOME=trusts-theirs", Encrypted),
    ("any@localhost?sslrootcert=system", "SSL_CERT_FILE=theirs.crt", Refused("only the system store is trusted")),
    ("any@127.0.0.1?sslrootcert=system", "", WRONG_NAME),
    ("any@localhost?sslrootcert=system&sslmode=verify-ca", "", Refused("use `verify-full`")),
    ("any@localhost?sslrootcert=system", "PGSSLMODE=require", Refused("PGSSLMODE is too weak")),
    ("cert@localhost?sslmode=require", "HOME=has-client PGSSLCERTMODE=disable", Refused("client certificate")),
    ("any@localhost", "PGSSLCERTMODE=require", Refused("PGSSLCERTMODE")),
    ("any@localhost", "PGREQUIREAUTH=scram-sha-256", Refused("PGREQUIREAUTH")),
    ("any@localhost", "PGSSLNEGOTIATION=direct", Refused("PGSSLNEGOTIATION")),
];

/// Documented differences: cronlatch's outcome, then psql's.
const DIFFERENCES: &[(Case, Outcome)] = &[
    (("any@localhost?sslmode=verify-full", "", Encrypted), Refused("")),
    (("any@localhost?sslmode=verify-full", "SSL_CERT_FILE=theirs.crt", UNKNOWN), Refused("")),
    (("any@localhost?sslmode=verify-ca", "HOME=trusts-ours PGSSLCRL=missing", Refused("remove PGSSLCRL")), Encrypted),
];

const WITHOUT_TLS: &[Case] = &[
    ("any@localhost", "", Plain),
    ("any@localhost?sslmode=prefer&sslrootcert=theirs.crt", "", Plain),
    ("tls@localhost?sslmode=allow", "", Refused("pg_hba.conf")),
    ("any@localhost?sslmode=require", "", Refused("does not support TLS, which `sslmode` in `database.url` requires")),
    ("any@localhost", "PGSSLMODE=verify-full", Refused("does not support TLS, which PGSSLMODE requires")),
];

/// The server presents `self.crt`, made by `openssl req -x509`, and speaks only TLS 1.2.
const SELF_SIGNED: &[Case] = &[
    ("any@localhost?sslmode=require", "", Encrypted),
    ("any@localhost?sslmode=require&sslrootcert=self.crt", "", Encrypted),
    ("any@localhost?sslmode=verify-full&sslrootcert=self.crt", "", Encrypted),
    ("any@127.0.0.1?sslmode=verify-full&sslrootcert=self.crt", "", WRONG_NAME),
    ("any@localhost?sslmode=require&sslrootcert=ours.crt", "", UNKNOWN),
    ("any@localhost?sslmode=require", "PGSSLMINPROTOCOLVERSION=TLSv1.3", Refused("PGSSLMINPROTOCOLVERSION")),
];

/// Makes certificates as the PostgreSQL manual describes, with small keys. They name the host only in the common name,
/// and before OpenSSL 3.2, `server.crt` is X.509 version 1.
const MANUAL_RECIPE: &str = r#"
    set -e
    key="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -text"
    openssl req -new -x509 $key -keyout alone.key -out alone.crt -subj /CN=localhost
    openssl req -new $key -keyout root.key -out root.csr -subj /CN=root
    printf 'basicConstraints=critical,CA:true\n' >ca.ext
    openssl x509 -req -in root.csr -text -extfile ca.ext -signkey root.key -out root.crt
    openssl req -new $key -keyout server.key -out server.csr -subj /CN=localhost
    openssl x509 -req -in server.csr -text -CA root.crt -CAkey root.key -CAcreateserial -out server.crt
    openssl x509 -req -in server.csr -CA ours.crt -CAkey ours.key -CAcreateserial -out old-client.crt
    cp server.crt old.crt && cp server.key old.key"#;

const REISSUE: Outcome = Refused("write the line `subjectAltName=DNS:localhost` to san.ext and reissue it");

struct Bench {
    cluster: Cluster,
    database: Database,
    folder: tempfile::TempDir,
    connections: usize,
    failures: Vec<String>,
    /// The standard error of the last cronlatch command.
    last_error: String,
}

impl Bench {
    /// A server without TLS, and the files that the cases name.
    fn new() -> Self {
        let settings = vec![("log_connections".to_owned(), "on".to_owned())];
        let cluster = Cluster::start_with(Setup { settings, ..Setup::default() });
        let (database, folder) = (Database::at(cluster.url("postgres")), tempfile::tempdir().unwrap());
        write_files(folder.path());
        fs::copy(folder.path().join("ours.crt"), cluster.folder().join("data/ca.crt")).unwrap();
        fs::set_permissions(cluster.folder().join("data/ca.crt"), fs::Permissions::from_mode(0o644)).unwrap();
        let rules = "local all all trust\nhostssl all tls all trust\nhostnossl all plain all trust\n\
                     hostssl all cert all trust clientcert=verify-ca\nhost all any,postgres all trust\n";
        fs::write(cluster.folder().join("data/pg_hba.conf"), rules).unwrap();
        database.execute(r#"CREATE USER "any"; CREATE USER tls; CREATE USER plain; CREATE USER cert"#);
        database.query("ALTER SYSTEM SET ssl_ca_file = 'ca.crt'");
        let mut bench =
            Self { cluster, database, folder, connections: 0, failures: Vec::new(), last_error: String::new() };
        bench.cluster.restart(Shutdown::Fast);
        bench
    }

    fn enable_tls(&self, name: &str) {
        serve_with(&self.cluster, &self.database, &self.folder.path().join(name));
    }

    fn check(&mut self, cases: &[Case]) {
        cases.iter().for_each(|case| self.compare(case, Some(case.2)));
    }

    fn compare(&mut self, &(target, environment, expected): &Case, psql_outcome: Option<Outcome>) {
        let (authority, query) = target.split_once('?').unwrap_or((target, ""));
        let socket = self.cluster.folder().to_str().unwrap().replace('/', "%2F");
        let authority = authority.replace('@', &format!(":{PASSWORD}@")).replace("SOCKET", &socket);
        let url = format!("postgres://{authority}:{}/postgres?{query}", self.cluster.port());
        self.connections += 1;
        let name = format!("case-{}-end", self.connections);
        let config = self.folder.path().join("cronlatch.toml");
        fs::write(&config, format!("[database]\nurl = {url:?}\n[daemon]\nhost = {name:?}\n")).unwrap();
        fs::set_permissions(&config, fs::Permissions::from_mode(0o600)).unwrap();

        let answer = self.run(cli::command(&config, &["status"]), environment, "");
        let outcome = self.logged(&format!("cronlatch {name}"));
        let is_right = match expected {
            Refused(message) => outcome.is_none() && answer.code != 0 && answer.stderr.contains(message),
            _ => outcome == Some(expected),
        };
        if !is_right || answer.stderr.contains(PASSWORD) {
            self.failures.push(format!("cronlatch {target} {environment}: {outcome:?}, not {expected:?}: {answer:?}"));
        }
        self.last_error = answer.stderr;
        let Some(expected) = psql_outcome else { return };
        let mut psql = Command::new(self.cluster.bin().join("psql"));
        psql.args(["-Xw", "-c", "SELECT", &url]);
        let answer = self.run(psql, environment, &format!("psql {name}"));
        // psql enforces some settings after the server has admitted it.
        let outcome = self.logged(&format!("psql {name}")).filter(|_| answer.code == 0);
        if outcome != Some(expected).filter(|expected| !matches!(expected, Refused(_))) {
            self.failures.push(format!("psql {target} {environment}: {outcome:?}, not {expected:?}: {answer:?}"));
        }
    }

    fn run(&self, mut command: Command, environment: &str, application: &str) -> CommandOutput {
        command.current_dir(self.folder.path()).env_clear().env("PGAPPNAME", application);
        let defaults = "HOME=no-home SSL_CERT_FILE=ours.crt".split(' ');
        command.envs(defaults.chain(environment.split_whitespace()).map(|pair| pair.split_once('=').unwrap()));
        command.output().unwrap().into()
    }

    /// Returns how the application connected according to the server's log, or `None` if it was not authorized.
    fn logged(&self, application: &str) -> Option<Outcome> {
        let log = self.cluster.log();
        let line = log.lines().find(|line| line.contains("connection authorized") && line.contains(application))?;
        Some(if line.contains("SSL enabled") { Encrypted } else { Plain })
    }

    fn finish(self) {
        assert!(
            self.failures.is_empty(),
            "{} of {}:\n{}",
            self.failures.len(),
            self.connections,
            self.failures.join("\n")
        );
    }
}

fn write_files(folder: &Path) {
    let ours = Authority::new(folder, "ours");
    Authority::new(folder, "theirs");
    Authority::self_signed(folder, "self", "localhost");
    ours.expire("expired.crt");
    ours.certify("server", "localhost");
    ours.certify("client", "client");
    let read = |name: &str| fs::read(folder.join(name)).unwrap();
    fs::write(folder.join("theirs+ours.crt"), [read("theirs.crt"), read("ours.crt")].concat()).unwrap();
    fs::write(folder.join("empty"), "").unwrap();
    for (home, name, source) in [
        ("trusts-ours", "root.crt", "ours.crt"),
        ("trusts-theirs", "root.crt", "theirs.crt"),
        ("has-client", "postgresql.crt", "client.crt"),
        ("has-client", "postgresql.key", "client.key"),
    ] {
        let directory = folder.join(home).join(".postgresql");
        fs::create_dir_all(&directory).unwrap();
        fs::copy(folder.join(source), directory.join(name)).unwrap();
    }
}

#[test]
#[ignore = "needs PostgreSQL and OpenSSL"]
fn tls_settings_have_the_same_effect_as_in_psql() {
    let mut bench = Bench::new();
    bench.check(WITHOUT_TLS);
    bench.enable_tls("server");
    [MODES, ROOTS, OTHER_SETTINGS].into_iter().for_each(|cases| bench.check(cases));
    let is_recent = bench.cluster.major_version() >= 17;
    SINCE_LIBPQ_17.iter().for_each(|case| bench.compare(case, is_recent.then_some(case.2)));
    DIFFERENCES.iter().for_each(|(case, psql_outcome)| bench.compare(case, Some(*psql_outcome)));
    bench.finish();
}

#[test]
#[ignore = "needs PostgreSQL and OpenSSL"]
fn a_self_signed_server_is_trusted_as_in_psql() {
    let mut bench = Bench::new();
    bench.database.query("ALTER SYSTEM SET ssl_max_protocol_version = 'TLSv1.2'");
    bench.enable_tls("self");
    bench.check(SELF_SIGNED);
    bench.finish();
}

#[test]
#[ignore = "needs PostgreSQL and OpenSSL"]
fn certificates_from_the_postgresql_manual_work_or_fail_with_a_remedy_that_works() {
    let mut bench = Bench::new();
    let shell = |bench: &Bench, script: &str| {
        let output = Command::new("sh").args(["-c", script]).current_dir(bench.folder.path()).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
    };
    // Runs one of the commands that the last error suggested, and serves the result.
    let apply_remedy = |bench: &Bench, command: &str| {
        let quoted: Vec<_> = bench.last_error.split('`').skip(1).step_by(2).collect();
        let find = |start: &str| quoted.iter().find(|text| text.starts_with(start)).unwrap();
        shell(bench, &format!("echo {} >san.ext && {}", find("subjectAltName"), find(command)));
        bench.enable_tls("server");
    };
    shell(&bench, MANUAL_RECIPE);

    for version in ["TLSv1.3", "TLSv1.2"] {
        bench.database.query(&format!("ALTER SYSTEM SET ssl_max_protocol_version = '{version}'"));
        bench.enable_tls("old");
        bench.check(&[
            ("any@localhost", "", Encrypted),
            ("cert@localhost?sslmode=require&sslcert=old-client.crt&sslkey=old.key", "", Encrypted),
        ]);
        let verified = "any@localhost?sslmode=verify-full&sslrootcert=root.crt";
        bench.compare(&(verified, "", REISSUE), Some(Encrypted));
        apply_remedy(&bench, "openssl x509");
        bench.check(&[(verified, "", Encrypted)]);
    }

    bench.enable_tls("alone");
    bench.check(&[("any@localhost?sslmode=verify-ca&sslrootcert=alone.crt", "", Encrypted)]);
    bench.compare(&("any@localhost?sslmode=verify-full&sslrootcert=alone.crt", "", REISSUE), Some(Encrypted));
    apply_remedy(&bench, "openssl req");
    bench.check(&[("any@localhost?sslmode=verify-full&sslrootcert=server.crt", "", Encrypted)]);
    bench.finish();
}
