//! Directories and processes that are cleaned up however the test process exits.
//!
//! Destructors do not run for statics, on abort or on SIGKILL. Each [`Scratch`] therefore has a guard: a shell that
//! reads from a pipe held open only by the test process. At end-of-file it kills every process whose working directory
//! is inside the directory, then removes the directory. Start a process *in* the directory to have it cleaned up.
//!
//! The guard has its own session, so it gets neither the test's signals nor only a fraction of the test's CPU share.

use std::io::PipeWriter;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::{env, fs, io, process};

/// If set, directories are kept for inspection. Their processes are still killed.
const KEEP: &str = "CRONLATCH_TEST_KEEP";

/// `$1` is the directory and `$2` the first signal. A non-empty `$3` keeps the directory. SIGCONT lets stopped
/// processes handle the signal, and any process left after two seconds is killed.
const GUARD: &str = r#"
read -r _ || :
signal=$2 rounds=0
while [ $rounds -lt 400 ]; do
    pids=$(find /proc/[0-9]*/cwd -maxdepth 0 \( -lname "$1" -o -lname "$1/*" \) 2>/dev/null | cut -d / -f 3)
    [ -n "$pids" ] || break
    [ $rounds -lt 100 ] || signal=KILL
    case $signal$rounds in QUIT0|KILL*) kill -s $signal $pids; kill -s CONT $pids ;; esac
    rounds=$((rounds + 1))
    sleep 0.02
done
[ -n "$3" ] || rm -rf -- "$1"
"#;

/// How the guard stops the processes in a directory.
#[derive(Clone, Copy, Debug)]
pub enum CleanupSignal {
    /// SIGKILL at once.
    Kill,
    /// SIGQUIT first: PostgreSQL's immediate shutdown, which frees its shared memory.
    Quit,
}

/// A guarded temporary directory for one test or server.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    /// The write end of the guard's pipe, or `None` once closed.
    guard_pipe: Option<PipeWriter>,
    guard: Child,
}

impl Scratch {
    /// Creates an empty, world-readable directory whose name starts with `prefix`.
    pub fn new(prefix: &str, farewell: CleanupSignal) -> Self {
        let path = create_unique_dir(prefix);
        let (reader, guard_pipe) = io::pipe().expect("create a pipe");
        let signal = match farewell {
            CleanupSignal::Kill => "KILL",
            CleanupSignal::Quit => "QUIT",
        };
        let guard = Command::new("setsid")
            .args(["/bin/sh", "-c", GUARD, "cronlatch-test-guard"])
            .arg(&path)
            .args([signal, env::var(KEEP).as_deref().unwrap_or_default()])
            .stdin(reader)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .current_dir("/")
            .spawn()
            .expect("start the guard");
        Self { path, guard_pipe: Some(guard_pipe), guard }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        drop(self.guard_pipe.take());
        let status = self.guard.wait();
        assert!(status.is_ok() || std::thread::panicking(), "cannot wait for the guard of {}", self.path.display());
    }
}

/// The parent of all test directories: `cronlatch-test-UID` in `CRONLATCH_TEST_DIR` (default `/var/tmp`).
/// It is outside the clone because servers that run as another user must be able to reach it.
pub fn base() -> PathBuf {
    let uid = rustix::process::geteuid().as_raw();
    let parent = env::var("CRONLATCH_TEST_DIR").unwrap_or_else(|_| "/var/tmp".to_owned());
    // The guard compares this path with the resolved working directories in /proc.
    let parent = fs::canonicalize(&parent).unwrap_or_else(|e| panic!("CRONLATCH_TEST_DIR={parent}: {e}"));
    let base = parent.join(format!("cronlatch-test-{uid}"));
    if let Err(e) = fs::create_dir(&base) {
        assert!(e.kind() == io::ErrorKind::AlreadyExists, "can't make {}: {e}", base.display());
    }
    let found = fs::symlink_metadata(&base).expect("the directory exists");
    assert!(found.is_dir() && found.uid() == uid, "{} belongs to another user: remove it", base.display());
    make_world_readable(&base);
    base
}

/// Lets every user read and enter `folder`, whatever the umask is.
pub fn make_world_readable(folder: &Path) {
    fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).expect("the test directory is writable");
}

fn create_unique_dir(prefix: &str) -> PathBuf {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let base = base();
    loop {
        let path = base.join(format!("{prefix}-{}-{}", process::id(), NEXT.fetch_add(1, Ordering::Relaxed)));
        match fs::create_dir(&path) {
            Ok(()) => {
                make_world_readable(&path);
                return path;
            }
            // Left behind by an earlier process with the same ID whose guard was also killed.
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => {}
            Err(e) => panic!("can't make {}: {e}", path.display()),
        }
    }
}
