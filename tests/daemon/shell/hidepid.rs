//! With `hidepid=2`, `/proc` hides a non-dumpable process even from its parent. An unprivileged daemon without a
//! cgroup must still stop it.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::support::cli::run_cli;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::{copy_program, write_script};
use crate::support::schedule::{NEVER, Schedule};

/// Each job runs `./worker`, which records TERM in a file named after the job. `./hidden-sh` is a shell whose file
/// cannot be read, which makes its process non-dumpable.
const JOBS: [(&str, &str); 6] = [
    ("main", "exec ./hidden-sh worker"),
    ("child", "setsid -w ./hidden-sh worker; touch next"),
    ("grandchild", "exec ./hidden-sh -c 'trap : TERM; ./hidden-sh worker; true'"),
    ("visible-below-hidden", "exec ./hidden-sh -c 'trap : TERM; setsid -w sh worker; true'"),
    ("session-below-hidden", "exec ./hidden-sh -c 'setsid -w ./hidden-sh worker; touch next'"),
    ("deeper-session", "trap : TERM; ./hidden-sh -c 'setsid -w ./hidden-sh worker; touch next'; ./await-worker"),
];

fn start_with_hidepid(fleet: &Fleet) -> Daemon {
    let script = "mount -t proc -o hidepid=2 proc /proc && \
                  exec setpriv --reuid=nobody --regid=nogroup --clear-groups \"$0\" daemon --config \"$1\"";
    let mut command = Command::new("unshare");
    command.args(["--mount", "--pid", "--kill-child", "sh", "-c", script]);
    command.args([fleet.program("a"), fleet.config_path("a")]).current_dir(fleet.folder());
    let daemon = Daemon::from_command("a", &command);
    daemon.wait_for_event("daemon.started", |_| true);
    daemon
}

#[test]
#[ignore = "needs root with namespaces"]
fn hidden_processes_get_term_and_kill() {
    let fleet = Fleet::new();
    let file = |name: &str| fleet.folder().join(name);
    fs::set_permissions(fleet.folder(), fs::Permissions::from_mode(0o777)).unwrap();
    copy_program(Path::new("/bin/sh"), &file("hidden-sh"));
    fs::set_permissions(file("hidden-sh"), fs::Permissions::from_mode(0o711)).unwrap();
    write_script(&file("worker"), "trap 'touch $CRONLATCH_JOB.term; exit' TERM; sleep 600 & wait");
    write_script(&file("await-worker"), "until test -e $CRONLATCH_JOB.term; do sleep 0.05; done");
    let database = Database::empty_sqlite_in(fleet.folder());
    let stubborn = "trap '' TERM; exec ./hidden-sh -c 'ls /proc/$$ || touch is-hidden; \
                    setsid -w ./hidden-sh -c \"sleep 600; touch next\"; touch next'";
    let schedule = Schedule::new(&fleet, &database).job("stubborn", NEVER, stubborn, &["timeout = \"6s\""]);
    let keys = ["timeout = \"6s\"", "ttl = \"3m\"", "kill_grace = \"1m\""];
    let schedule = JOBS.iter().fold(schedule, |schedule, (job, script)| schedule.job(job, NEVER, script, &keys));
    fleet.configure("a", &schedule.on("a"));
    fleet.install("a", binary().as_ref());
    let daemon = start_with_hidepid(&fleet);

    std::thread::scope(|scope| {
        for job in JOBS.iter().map(|(job, _)| *job).chain(["stubborn"]) {
            let config = fleet.config_path("a");
            scope.spawn(move || assert_eq!(run_cli(&config, &["trigger", job]).code, 0));
        }
    });
    for (job, _) in JOBS {
        daemon.wait_for_event("run.timed_out", |event| event["job"] == job);
        assert!(file(&format!("{job}.term")).exists(), "{job} got no TERM");
    }
    assert_eq!(daemon.wait_for_event("run.timed_out", |event| event["job"] == "stubborn")["signal"], 9);
    assert!(file("is-hidden").exists() && !file("next").exists());
}
