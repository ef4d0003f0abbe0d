//! Locates the PostgreSQL binaries and creates the template cluster.

use std::fs::{self, File};
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, process, thread};

use crate::support::scratch::{base, make_world_readable};
use crate::support::tools::require;

/// Names the directory of the server binaries, overriding Debian's locations.
const BIN: &str = "CRONLATCH_TEST_PG_BIN";

/// The programs of one server version, and the user who runs them.
#[derive(Debug)]
pub struct Installation {
    /// The directory that contains `postgres` and `initdb`.
    pub bin: PathBuf,
    /// For example, `15.18`.
    version: String,
    /// The user to switch to, or `None` if the tests do not run as root.
    pub user: Option<User>,
}

/// An unprivileged user of this machine.
#[derive(Debug)]
pub struct User {
    name: &'static str,
    pub uid: u32,
    pub gid: u32,
}

impl Installation {
    /// Finds the installation, or panics with instructions.
    pub fn find() -> Self {
        require("PostgreSQL");
        let bin = env::var_os(BIN).map(PathBuf::from).or_else(newest_debian_bin);
        let bin =
            bin.unwrap_or_else(|| panic!("no PostgreSQL server is installed: tests/run installs it, or set {BIN}"));
        let output = Command::new(bin.join("postgres")).arg("--version").output();
        let output =
            output.unwrap_or_else(|e| panic!("can't run {}/postgres ({e}): see tests/run, or {BIN}", bin.display()));
        let output = String::from_utf8_lossy(&output.stdout).into_owned();
        let version =
            output.split_whitespace().nth(2).unwrap_or_else(|| panic!("cannot parse the version in {output:?}"));
        let user = rustix::process::geteuid().is_root().then(User::find);
        Self { bin, version: version.to_owned(), user }
    }

    /// The major version.
    pub fn major(&self) -> u32 {
        let digits = self.version.split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default();
        digits.parse().unwrap_or_else(|e| panic!("version {}: {e}", self.version))
    }

    /// Builds a command that runs `program` as the server's user. The wrappers exec without forking, so the child
    /// process is the program itself.
    pub fn command(&self, program: &str, env: &[(String, String)]) -> Command {
        let mut command = match &self.user {
            Some(user) => {
                let mut command = Command::new("setpriv");
                command.args([format!("--reuid={}", user.uid), format!("--regid={}", user.gid)]);
                command.args(["--init-groups", "env"]);
                command
            }
            None => Command::new("env"),
        };
        command.arg("LC_ALL=C.UTF-8").args(env.iter().map(|(name, value)| format!("{name}={value}")));
        command.arg(self.bin.join(program));
        command
    }

    /// Returns a fresh cluster to copy. It is created once per version and cached between test runs.
    pub fn template(&self) -> PathBuf {
        let template = base().join(format!("pgtpl-{}", self.version));
        let lock = File::create(template.with_added_extension("lock")).expect("the test directory is writable");
        lock.lock().expect("lock the template");
        if !template.exists() {
            self.initdb(&template);
        }
        template
    }

    /// Initializes under a temporary name and then renames, so that a killed process leaves no partial template.
    fn initdb(&self, template: &Path) {
        let staging = template.with_added_extension(format!("{}-{:?}", process::id(), thread::current().id()));
        fs::create_dir(&staging).expect("the test directory is writable");
        make_world_readable(&staging);
        if let Some(user) = &self.user {
            chown(&staging, Some(user.uid), Some(user.gid)).expect("root can change the owner");
        }
        let mut initdb = self.command("initdb", &[]);
        initdb.arg("-D").arg(&staging);
        initdb.args(["-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C.UTF-8", "--no-sync"]);
        let output = initdb.current_dir("/").stdin(Stdio::null()).output().expect("run initdb");
        assert!(output.status.success(), "initdb: {}", String::from_utf8_lossy(&output.stderr));
        fs::rename(&staging, template).expect("rename the template while holding its lock");
    }
}

impl User {
    fn find() -> Self {
        let number = |flag, name| {
            let output = Command::new("id").args([flag, name]).output().expect("run id");
            String::from_utf8_lossy(&output.stdout).trim().parse().ok()
        };
        let known = |name| Some(Self { name, uid: number("-u", name)?, gid: number("-g", name)? });
        known("postgres").or_else(|| known("nobody")).expect("user postgres or nobody exists")
    }
}

/// The newest version under `/usr/lib/postgresql` that has a server.
fn newest_debian_bin() -> Option<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql").ok()?.filter_map(Result::ok);
    let servers = versions.filter_map(|entry| {
        let version: u32 = entry.file_name().to_str()?.parse().ok()?;
        let bin = entry.path().join("bin");
        bin.join("postgres").exists().then_some((version, bin))
    });
    servers.max().map(|(_, bin)| bin)
}
