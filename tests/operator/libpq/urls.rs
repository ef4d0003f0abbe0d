//! The hosts, credentials and other parameters of a URL, with a primary and its standby.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use self::Outcome::{Invalid, Primary, Refused, Standby};
use crate::support::cli;
use crate::support::database::Database;
use crate::support::output::CommandOutput;
use crate::support::postgres::{Cluster, Port, Shutdown};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Primary,
    Standby,
    /// The connection fails. Holds a substring of cronlatch's message.
    Refused(&'static str),
    /// Like `Refused`, and `cronlatch check` rejects the URL too.
    Invalid(&'static str),
}

/// What follows `postgresql://`, the environment, and the outcome.
///
/// `$P` and `$S` are the ports of the primary and the standby, `$D` refuses connections, and `$H` accepts them and
/// hangs. `$DIR` is the primary's socket directory and `$ENC` the same, percent-encoded. The user `app` needs no
/// password; the others need the one in [`USERS`].
type Case = (&'static str, &'static str, Outcome);

const USERS: &str = r#"
    SET password_encryption = md5;
    CREATE USER app SUPERUSER;
    CREATE USER plain SUPERUSER PASSWORD 'hunter2';
    CREATE USER "me@corp" SUPERUSER PASSWORD 'hunter2#?:+=';
    CREATE USER escaped SUPERUSER PASSWORD 'hunter2 @/%ä';
    RESET password_encryption;
    CREATE USER scram SUPERUSER PASSWORD 'hunter2'"#;

const HOSTS: &[Case] = &[
    ("app@127.0.0.1:$P/postgres", "", Primary),
    ("app@localhost:$S/postgres", "", Standby),
    // An IPv4-mapped address works on machines without an IPv6 loopback address.
    ("app@[::ffff:127.0.0.1]:$P/postgres", "", Primary),
    ("app@/postgres?host=::ffff:127.0.0.1&port=$P", "", Primary),
    ("app@$ENC:$P/postgres", "", Primary),
    ("app@/postgres?host=$DIR&port=$P", "", Primary),
    ("app@:$P/postgres?host=$ENC", "", Primary),
    ("?user=app&dbname=postgres&hostaddr=127.0.0.1&port=$P", "", Primary),
    ("app@127.0.0.1:/postgres", "PGPORT=$P", Primary),
    ("app@127.0.0.1:$D/other?port=$P&dbname=postgres", "", Primary),
    ("postgres@127.0.0.1:$P", "", Primary),
    ("/postgres?host=$DIR&port=$P", "", Primary),
    ("", "PGHOST=$DIR PGPORT=$P PGUSER=app PGDATABASE=postgres", Primary),
    ("app@127.0.0.1:$D/postgres", "", Refused("127.0.0.1 port $D: Connection refused")),
    ("app@127.0.0.1:$P/missing", "", Refused("database \"missing\" does not exist")),
    ("app@127.0.0.1:0/postgres", "", Invalid("a number from 1 to 65535")),
    ("app@127.0.0.1:$P/postgres?hostaddr=localhost", "", Invalid("an IP address")),
];

const SEVERAL_HOSTS: &[Case] = &[
    ("app@127.0.0.1:$D,127.0.0.1:$P/postgres", "", Primary),
    ("app@127.0.0.1:$S,127.0.0.1:$P/postgres?target_session_attrs=read-write", "", Primary),
    ("app@127.0.0.1:$S,$ENC:$P/postgres?target_session_attrs=primary", "", Primary),
    ("app@127.0.0.1:$S,127.0.0.1:$P/postgres?target_session_attrs=any", "", Standby),
    ("app@127.0.0.1:$P,127.0.0.1:$S/postgres?target_session_attrs=read-only", "", Standby),
    ("app@127.0.0.1:$P,127.0.0.1:$S/postgres?target_session_attrs=standby", "", Standby),
    ("app@127.0.0.1:$P,127.0.0.1:$S/postgres?target_session_attrs=prefer-standby", "", Standby),
    ("app@127.0.0.1:$D,127.0.0.1:$P/postgres?target_session_attrs=prefer-standby", "", Primary),
    ("app@/postgres?host=127.0.0.1,localhost&port=$S,$P", "PGTARGETSESSIONATTRS=primary", Primary),
    ("app@/postgres", "PGHOST=127.0.0.1,127.0.0.1 PGPORT=$D,$P", Primary),
    ("app@127.0.0.1:$H,127.0.0.1:$P/postgres?connect_timeout=2", "", Primary),
    ("app@127.0.0.1:$S/postgres?target_session_attrs=read-write", "", Refused("the server is a standby")),
    (
        "app@127.0.0.1:$H,127.0.0.1:$S/postgres?target_session_attrs=primary&connect_timeout=2",
        "",
        Refused("port $H: timed out waiting for a connection; 127.0.0.1 port $S: the server is a standby"),
    ),
    (
        "app@127.0.0.1:$P/postgres?target_session_attrs=read-write&options=-cdefault_transaction_read_only%3Don",
        "",
        Refused("the session is read-only"),
    ),
    ("app@127.0.0.1,127.0.0.1,127.0.0.1/postgres?port=$P,$S", "", Invalid("lists of `database.url` differ in length")),
    ("app@127.0.0.1:$P/postgres?target_session_attrs=master", "", Invalid("one of any, read-write")),
];

const PASSWORDS: &[Case] = &[
    ("scram:hunter2@127.0.0.1:$P/postgres", "", Primary),
    ("me%40corp:hunter2#?:+=@127.0.0.1:$P/postgres", "", Primary),
    ("127.0.0.1:$P/postgres?user=me@corp&password=hunter2#?:+%3D", "", Primary),
    ("127.0.0.1:$P/postgres?user=escaped&password=hunter2+%40%2F%25%C3%A4", "", Refused("authentication failed")),
    ("escaped:hunter2%20%40%2F%25%C3%A4@127.0.0.1:$P/postgres", "", Primary),
    ("plain:@127.0.0.1:$P/postgres", "PGPASSWORD=hunter2", Primary),
    ("plain@127.0.0.1:$P/postgres?passfile=pgpass", "", Primary),
    ("plain@localhost:$D,127.0.0.1:$P/postgres", "PGPASSFILE=pgpass", Primary),
    ("plain:hunter22@127.0.0.1:$P/postgres", "", Refused("\"plain\"; correct the password in `database.url`")),
    ("plain@127.0.0.1:$P/postgres", "PGPASSWORD=hunter22", Refused("; correct PGPASSWORD")),
    ("plain@localhost:$P/postgres?passfile=pgpass", "", Refused("; correct the password in pgpass")),
    ("plain@127.0.0.1:$P/postgres", "", Refused("no password is configured")),
];

const PARAMETERS: &[Case] = &[
    ("app@127.0.0.1:$P/postgres?connect_timeout=10&application_name=a&fallback_application_name=b", "", Primary),
    ("app@127.0.0.1:$P/postgres?keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3", "", Primary),
    ("app@127.0.0.1:$P/postgres?tcp_user_timeout=9000&client_encoding=UTF8&sslcompression=0", "", Primary),
    ("app@127.0.0.1:$P/postgres?channel_binding=prefer&gssencmode=disable&krbsrvname=postgres", "", Primary),
    ("app@127.0.0.1:$P/postgres?options=-c%20statement_timeout%3D9s&requiressl=0", "", Primary),
    ("app@127.0.0.1:$P/postgres?options=-cno_such%3D1", "", Refused("no_such")),
    ("app@127.0.0.1:$P/postgres?ssl=true", "", Refused("does not support TLS, which `ssl` in `database.url` requires")),
    ("app@127.0.0.1:$P/postgres?channel_binding=require", "", Invalid("`sslmode=verify-full`")),
    ("app@127.0.0.1:$P/postgres?connect_timeout=10s", "", Invalid("without a unit")),
    ("app@127.0.0.1:$P/postgres?sslmode=requier", "", Invalid("one of disable")),
    ("app@127.0.0.1:$P/postgres?pgbouncer=true", "", Invalid("`pooler = true`")),
];

/// Documented differences: cronlatch's outcome, then psql's.
const DIFFERENCES: &[(Case, Outcome)] = &[
    (("app@127.0.0.1:$S,127.0.0.1:$P/postgres", "", Primary), Standby),
    // The servers do not listen on that address.
    (("app@127.0.0.1:$P/postgres?sslmode=disable", "PGHOSTADDR=127.0.0.2", Primary), Refused("")),
];

/// An older psql does not know these settings, so only cronlatch is checked then.
const SINCE_LIBPQ_16: &[Case] = &[
    ("app@127.0.0.1:$S,127.0.0.1:$P/postgres?load_balance_hosts=random&target_session_attrs=primary", "", Primary),
    ("app@127.0.0.1:$P/postgres?require_auth=scram-sha-256", "", Invalid("`require_auth`")),
];

struct Bench {
    primary: Cluster,
    _standby: Cluster,
    _closed: Port,
    _silent: TcpListener,
    folder: tempfile::TempDir,
    placeholders: [(&'static str, String); 6],
}

impl Bench {
    fn new() -> Self {
        let (mut primary, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
        let config = folder.path().join("cronlatch.toml");
        write_private(&config, &format!("[database]\nurl = {:?}\n", primary.url("postgres")));
        assert_eq!(cli::run_cli(&config, &["migrate"]).code, 0);
        Database::at(primary.url("postgres")).execute(USERS);
        let own_name = nix::unistd::User::from_uid(nix::unistd::geteuid()).unwrap().unwrap().name;
        if own_name != "postgres" {
            Database::at(primary.url("postgres")).execute(&format!("CREATE USER \"{own_name}\" SUPERUSER"));
        }
        let rules = "local all all trust\nhost replication all all trust\nhost all app,postgres all trust\n\
                     host all all all md5\n";
        fs::write(primary.folder().join("data/pg_hba.conf"), rules).unwrap();
        primary.restart(Shutdown::Fast);
        write_private(
            &folder.path().join("pgpass"),
            "localhost:*:*:*:hunter22\r\n127.0.0.1:*:postgres:plain:hunter2\r\n",
        );
        let (standby, closed) = (primary.start_asynchronous_standby(), Port::reserve());
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let directory = primary.folder().to_str().unwrap().to_owned();
        let placeholders = [
            ("$ENC", directory.replace('/', "%2F")),
            ("$DIR", directory),
            ("$P", primary.port().to_string()),
            ("$S", standby.port().to_string()),
            ("$D", closed.number().to_string()),
            ("$H", silent.local_addr().unwrap().port().to_string()),
        ];
        Self { primary, _standby: standby, _closed: closed, _silent: silent, folder, placeholders }
    }

    fn expand(&self, text: &str) -> String {
        self.placeholders.iter().fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
    }

    /// Returns a description of each result that is not as expected.
    fn compare(&self, &(rest, environment, expected): &Case, in_psql: Option<Outcome>) -> Vec<String> {
        let url = self.expand(&format!("postgresql://{rest}"));
        let config = self.folder.path().join("cronlatch.toml");
        let job = "[jobs.j]\nschedule = \"0 3 * * *\"\nshell = \"true\"\nuser = \"@daemon\"\n";
        write_private(&config, &format!("[database]\nurl = {url:?}\n{job}"));
        let mut failures = Vec::new();
        let mut expect = |program: &str, output: CommandOutput, expected: Outcome| {
            let text = format!("{}{}", output.stdout, output.stderr);
            let is_right = match expected {
                Primary => output.code == 0,
                Standby => text.contains("in a read-only transaction"),
                Refused(message) | Invalid(message) => output.code != 0 && text.contains(&self.expand(message)),
            };
            if !is_right || program != "psql" && text.contains("hunter2") {
                failures.push(format!("{program} {rest} {environment}: not {expected:?}: {output:?}"));
            }
        };
        let mut lock = Command::new(crate::support::daemon::binary());
        lock.args(["lock", "name", "--config"]).arg(&config).args(["--", "/bin/true"]);
        expect("lock", self.run(lock, environment), expected);
        let checked = if matches!(expected, Invalid(_)) { expected } else { Primary };
        expect("check", self.run(cli::command(&config, &["check"]), environment), checked);
        if let Some(expected) = in_psql {
            let mut psql = Command::new(self.primary.bin().join("psql"));
            psql.args(["-Xw", "-c", "DELETE FROM pauses", &url]);
            let expected = if matches!(expected, Primary | Standby) { expected } else { Refused("psql: error") };
            expect("psql", self.run(psql, environment), expected);
        }
        failures
    }

    fn run(&self, mut command: Command, environment: &str) -> CommandOutput {
        command.current_dir(self.folder.path()).env_clear().env("HOME", "no-home").stdin(Stdio::null());
        command.envs(self.expand(environment).split_whitespace().map(|pair| pair.split_once('=').unwrap()));
        command.output().unwrap().into()
    }
}

fn write_private(path: &Path, text: &str) {
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn urls_lead_to_the_same_server_as_in_psql() {
    let bench = Bench::new();
    let is_recent = bench.primary.major_version() >= 16;
    let same = [HOSTS, SEVERAL_HOSTS, PASSWORDS, PARAMETERS].into_iter().flatten().map(|case| (case, Some(case.2)));
    let recent = SINCE_LIBPQ_16.iter().map(|case| (case, is_recent.then_some(case.2)));
    let different = DIFFERENCES.iter().map(|(case, in_psql)| (case, Some(*in_psql)));
    let cases = same.chain(recent).chain(different);
    let failures: Vec<_> = cases.flat_map(|(case, in_psql)| bench.compare(case, in_psql)).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
