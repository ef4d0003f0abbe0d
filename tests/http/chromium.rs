//! Tests the web UI in Chromium. `chromium.mjs` drives the browser and saves screenshots in `tests/output`.

use std::path::Path;
use std::process::Command;

use crate::http::fixtures::{Fixture, WRITE, tokens};
use crate::http::job_pages::insert_run;
use crate::support::client::Endpoint;
use crate::support::schedule::{EVERY_SECOND, NEVER};

/// A long job name, like those generated from script paths.
const LONG: &str = "a-job-with-the-name-of-its-script-srv-customers-0815-nightly-cleanup-of-what-is-left";

/// Runs a script if a page fails to escape it.
const HOSTILE: &str = "<img src=x onerror='window.hostile = 1'>";

#[test]
#[ignore = "needs Chromium"]
fn pages_update_live_perform_authorized_actions_and_escape_input() {
    let tools = std::env::var_os("CRONLATCH_TEST_BROWSER_TOOLS").expect("use tests/run, which installs Playwright");
    let (folder, keys) = tokens();
    let finish_file = folder.path().join("let-go");
    let report = format!("echo \"{HOSTILE}\"; until test -e {}; do sleep 0.05; done", finish_file.display());
    let paint = format!(
        r"printf '\033[32m🦀 ok\033[0m\n10%%\033[3'; until test -e {}; do sleep 0.05; done; printf '1m\r100%%'; exec sleep 600",
        finish_file.display()
    );
    let broken: Vec<_> = (0..12).map(|number| format!("broken-{number}")).collect();
    let stage = Fixture::tcp_with(&keys, |schedule| {
        let schedule = broken.iter().fold(schedule, |all, job| all.job(job, NEVER, "false", &[]));
        let schedule = schedule.job("paint", NEVER, &format!("seq 4000; {paint}"), &[]);
        let schedule = schedule.job("backup", EVERY_SECOND, "exec sleep 600", &["lock = \"shared\""]);
        let schedule = schedule.job(LONG, EVERY_SECOND, "true", &[]);
        schedule.job("sync", EVERY_SECOND, "true", &["lock = \"shared\""]).job(
            &format!("{HOSTILE:?}"),
            NEVER,
            &report,
            &[&format!("description = {HOSTILE:?}")],
        )
    });
    (0..).zip(&broken).for_each(|(number, job)| insert_run(&stage.database, number, job, "failed", Some(1)));
    let Endpoint::Tcp(address) = &stage.listener else { unreachable!("it is TCP") };
    stage.database.wait_for_run("sync", "is blocked", |run| run.reason.as_deref() == Some("lock_held"));

    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let output = Command::new("node")
        .arg(tests.join("http/chromium.mjs"))
        .env("ADDRESS", address)
        .env("TOKEN", WRITE)
        .env("TOOLS", tools)
        .env("PICTURES", tests.join("output"))
        .env("HOSTILE", HOSTILE)
        .env("LET_GO", &finish_file)
        .output()
        .unwrap();
    let printed = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&printed));

    let reported = stage.database.runs_of(HOSTILE);
    assert!(matches!(&*reported, [run] if run.state == "succeeded" && run.trigger == "manual"), "{reported:#?}");
    assert_eq!(stage.fleet["web-1"].log().events("daemon.panicked"), Vec::<serde_json::Value>::new());
}
