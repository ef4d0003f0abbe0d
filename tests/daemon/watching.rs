//! `status --watch`, on a terminal.

use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::short;
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// A command on a terminal of its own, made by `script(1)`.
struct Terminal {
    child: Child,
    shown: Arc<Mutex<String>>,
}

impl Terminal {
    fn open(command: &str) -> Self {
        let mut script = Command::new("script");
        script.args(["--quiet", "--flush", "--return", "--command", command, "/dev/null"]);
        let mut child = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (mut output, shown) = (child.stdout.take().unwrap(), Arc::<Mutex<String>>::default());
        let written = shown.clone();
        thread::spawn(move || {
            let mut block = [0; 4_096];
            while let Ok(read @ 1..) = output.read(&mut block) {
                written.lock().unwrap().push_str(&String::from_utf8_lossy(&block[..read]));
            }
        });
        Self { child, shown }
    }

    /// Returns everything printed since the screen was last cleared.
    fn screen(&self) -> String {
        let shown = self.shown.lock().unwrap();
        shown.rsplit("\x1b[H\x1b[2J").next().unwrap_or_default().to_owned()
    }

    #[track_caller]
    fn wait_for(&self, what: &str) {
        eventually(format!("{what:?} is shown"), WAIT_TIMEOUT, || self.screen().contains(what));
    }

    fn press(&mut self, keys: &[u8]) {
        self.child.stdin.as_mut().unwrap().write_all(keys).unwrap();
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // An error means that the process has already exited.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn status_watch_keeps_refreshing_through_a_database_outage() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let piped = cronlatch(&config, &["status", "--watch"]);
    assert!(piped.code == 64 && piped.stderr.contains("terminal"), "{piped:?}");
    assert_eq!(cronlatch(&config, &["status", "--watch", "--json"]).code, 64);

    // Use `exec`, because an intermediate shell would itself be killed by Ctrl-C.
    let mut terminal = Terminal::open(&format!("exec {} status --watch --config {}", binary(), config.display()));
    terminal.wait_for("Press Ctrl-C to exit");
    terminal.wait_for("HOST");
    assert_eq!(cronlatch(&config, &["pause", "tick", "--reason", "a try"]).code, 0);
    terminal.wait_for("a try");
    let paused = cronlatch(&config, &["status", "--json"]).objects();
    let paused: Vec<_> = paused.iter().filter(|object| object["kind"] == "pause").collect();
    assert_eq!((paused.len(), &paused[0]["job"], &paused[0]["reason"]), (1, &"tick".into(), &"a try".into()));

    cluster.stop(Shutdown::Fast);
    terminal.wait_for("The database has been unreachable since ");
    terminal.wait_for("Showing the status as of ");
    terminal.wait_for("a try");
    cluster.start_again();
    terminal.wait_for("Press Ctrl-C to exit");
    terminal.press(b"\x03");
    let ended = || terminal.child.try_wait().unwrap();
    let status = eventually_some("it ends", WAIT_TIMEOUT, ended);
    assert_eq!(status.code(), Some(0), "{status}");
    eventually("the cursor is back", WAIT_TIMEOUT, || terminal.screen().contains("\x1b[?25h"));
}
