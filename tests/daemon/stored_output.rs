//! Job output in the database, as `cronlatch logs` and the run page show it on another host.

use std::fs;
use std::process::{Child, Stdio};

use rustix::process::Signal;

use crate::daemon::upgrade::{launch, upgrade};
use crate::http::browser::Browser;
use crate::support::cli::{command, run_cli};
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Keeps floods out of the daemon's log, which the test would have to parse.
const QUIET: [&str; 2] = ["output = \"discard\"", "store_output = true"];
const WAIT: &str = "until test -e go; do sleep 0.05; done";

/// Starts a daemon on host `b`, and configures host `a` for commands. `extra` is appended to both configurations.
fn start(fleet: &mut Fleet, schedule: &Schedule, extra: &str) {
    fleet.start(&["b"], |host| format!("{}\n{extra}", schedule.on(host)));
    fleet.configure("a", &format!("{}\n{extra}", schedule.on("a")));
    fleet.wait_until_up();
}

#[track_caller]
fn logs(fleet: &Fleet, arguments: &[&str]) -> CommandOutput {
    let shown = run_cli(&fleet.config_path("a"), &[&["logs"], arguments].concat());
    assert_eq!(shown.code, 0, "{shown:?}");
    shown
}

/// Runs a job to its end and returns its output from host `a`.
fn run(fleet: &Fleet, job: &str) -> CommandOutput {
    fleet.trigger("a", job);
    logs(fleet, &[job, "-f"])
}

/// Starts `logs -f` on host `a`, and waits until it has printed `text` to the file `followed`.
fn follow(fleet: &Fleet, job: &str, text: &str) -> Child {
    let path = fleet.folder().join("followed");
    let mut command = command(&fleet.config_path("a"), &["logs", job, "-f"]);
    let follower = command.stdout(fs::File::create(&path).unwrap()).stderr(Stdio::piped()).spawn().unwrap();
    eventually("the follower prints the output", WAIT_TIMEOUT, || fs::read_to_string(&path).unwrap() == text);
    follower
}

fn followed(fleet: &Fleet, follower: Child) -> CommandOutput {
    let ended: CommandOutput = follower.wait_with_output().unwrap().into();
    assert_eq!(ended.code, 0, "{ended:?}");
    CommandOutput { stdout: fs::read_to_string(fleet.folder().join("followed")).unwrap(), ..ended }
}

fn seq(last: u32) -> String {
    (1..=last).map(|n| format!("{n}\n")).collect()
}

fn check_output_is_read_on_another_host(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database)
        .job("whole", NEVER, "seq 150000; echo FATAL >&2; exit 1", &QUIET)
        .job("flood", NEVER, "seq 150000; echo FATAL >&2; sleep 0.1; seq 300000; exit 1", &QUIET)
        .job("silent", NEVER, "true", &[])
        .job("secret", NEVER, "seq 5000", &["output = \"discard\""])
        .job("lost", NEVER, "printf 'one\\n\\033[2J\\0two'; exec sleep 600", &[]);
    start(&mut fleet, &schedule, "");
    run(&fleet, "silent");
    assert!(run(&fleet, "secret").stderr.contains("the full output is not stored"));
    assert!(database.rows("run_outputs").is_empty());

    run(&fleet, "whole");
    let whole = logs(&fleet, &["whole"]);
    assert!(whole.stdout == seq(150_000) + "FATAL\n" && whole.stderr.is_empty(), "{}", whole.stderr);
    run(&fleet, "flood");
    let flood = logs(&fleet, &["flood"]);
    assert!(flood.stdout.starts_with("1\n2\n") && flood.stdout.ends_with("\n299999\n300000\n"));
    assert!(flood.stdout.len() <= 1 << 20 && flood.stdout.contains(" bytes omitted ...]\nFATAL\n[... "));
    let total = seq(150_000).len() + "FATAL\n".len() + seq(300_000).len();
    assert!(flood.stderr.contains(&format!("of {total} bytes are not stored")), "{}", flood.stderr);
    for job in ["whole", "flood"] {
        assert!(database.runs_of(job)[0].row["output_tail"].as_str().unwrap().contains("FATAL\n"), "{job}");
    }

    fleet.trigger("a", "lost");
    let follower = follow(&fleet, "lost", "one\n\\u{1b}[2J\\u{0}two");
    fleet["b"].kill9();
    database.execute("UPDATE distributed_locks SET expires_at = acquired_at");
    fleet.launch("a");
    let lost = followed(&fleet, follower);
    assert_eq!(lost.stdout, "one\n\\u{1b}[2J\\u{0}two\n");
    assert!(lost.stderr.contains("(lost): the end may be missing"), "{lost:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn output_is_read_on_another_host_on_postgres() {
    check_output_is_read_on_another_host(Fleet::new(), &Database::postgres());
}

#[test]
fn output_is_read_on_another_host_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_output_is_read_on_another_host(fleet, &database);
}

#[test]
fn output_is_followed_across_an_upgrade_and_on_another_hosts_page() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let shell = format!("seq 5000; printf 'half '; {WAIT}; echo '<b>line'");
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, &shell, &[QUIET[0], QUIET[1], "hosts = [\"b\"]"]);
    let socket = fleet.folder().join("http.sock");
    let b = launch(&fleet, "b", &schedule.on("b"));
    fleet.start(&["a"], |host| format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display()));
    fleet.trigger("a", "job");
    let follower = follow(&fleet, "job", &(seq(5_000) + "half "));
    let (mut browser, id) = (Browser::new(&Endpoint::Unix(socket)), database.runs_of("job")[0].id.clone());
    browser.read(&format!("/runs/{id}")).has(">1\n2\n").has("5000\nhalf </pre>").has("&amp;stored=1");
    let mut events = browser.listen(&format!("/live?run={id}&stored=1"));
    events.wait_for(|name, data| name == "output" && data.contains("5000\\nhalf \"")).unwrap();
    upgrade(&fleet, &b);
    fs::write(fleet.folder().join("go"), "").unwrap();
    events.wait_for(|_, data| data.contains("\"append\":true") && data.contains("\"<b>line\\n\"")).unwrap();
    let all = followed(&fleet, follower);
    assert_eq!((all.stdout, all.stderr), (seq(5_000) + "half <b>line\n", String::new()));
    browser.read(&format!("/runs/{id}")).has("half &lt;b&gt;line\n</pre>").lacks("Note:");
}

#[test]
fn the_budget_prunes_the_oldest_output_and_a_reload_turns_storing_off() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let noise = "head -c 40000 /dev/urandom | base64";
    let jobs = ["old", "new", "off"];
    let schedule = jobs.iter().fold(Schedule::new(&fleet, &database), |all, job| all.job(job, NEVER, noise, &QUIET));
    start(&mut fleet, &schedule, "[output]\nmax_total = \"80K\"");
    let [old, new] = ["old", "new"].map(|job| run(&fleet, job));
    eventually("the older output is pruned", WAIT_TIMEOUT, || logs(&fleet, &["old"]).stderr.contains("was pruned"));
    assert!(old.stdout.len() > 50_000 && old.stdout.ends_with(&logs(&fleet, &["old"]).stdout));
    assert_eq!(logs(&fleet, &["new"]).stdout, new.stdout);

    for host in ["a", "b"] {
        fleet.configure(host, &format!("{}\n[output]\nstore = false", schedule.on(host)));
    }
    fleet["b"].signal(Signal::HUP);
    fleet["b"].wait_for_event("daemon.reloaded", |_| true);
    assert!(run(&fleet, "off").stderr.contains("showing at most the last 8 KiB"));
    assert_eq!(database.rows("run_outputs").len(), 2);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_result_does_not_wait_for_output_that_cannot_be_written_yet() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "seq 5000", &QUIET);
    start(&mut fleet, &schedule, "");
    database.execute("ALTER TABLE run_outputs ADD CONSTRAINT refuses CHECK (false)");
    assert_eq!(run_cli(&fleet.config_path("a"), &["trigger", "job", "--wait"]).code, 0);
    fleet["b"].wait_for_event("run.output_unstored", |_| true);
    database.execute("ALTER TABLE run_outputs DROP CONSTRAINT refuses");
    eventually("the output is stored", WAIT_TIMEOUT, || !database.rows("run_outputs").is_empty());
    assert_eq!(logs(&fleet, &["job"]).stdout, seq(5_000));
}

#[test]
fn only_the_runs_own_part_of_a_shared_and_rotated_file_is_printed() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let output = format!("output = \"{}/shared.log\"", fleet.folder().display());
    let keys = [output.as_str(), "output_keep = { size = \"8K\" }"];
    let schedule = Schedule::new(&fleet, &database).job("numbers", NEVER, "seq 4000", &keys);
    let schedule = schedule.job("word", NEVER, "echo $CRONLATCH_RUN_ID", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    for job in ["word", "numbers", "word"] {
        run(&fleet, job);
    }
    for word in database.runs_of("word") {
        assert_eq!(logs(&fleet, &[&word.id]).stdout, format!("{}\n", word.id));
    }
    let numbers = logs(&fleet, &["numbers"]);
    assert_eq!((numbers.stdout, numbers.stderr), (seq(4_000), String::new()));
    fs::remove_file(fleet.folder().join("shared.log.2")).unwrap();
    let rest = logs(&fleet, &["numbers"]);
    assert!(rest.stdout.starts_with("[... ") && rest.stderr.contains("cannot be found in"), "{rest:?}");
    fs::write(fleet.folder().join("shared.log"), "").unwrap();
    let word = logs(&fleet, &["word"]);
    assert_eq!(word.stdout, format!("{}\n", database.runs_of("word")[1].id));
    assert!(word.stderr.contains("has no part that is known to be from this run"), "{word:?}");
}

#[test]
fn a_file_that_lacks_output_is_reported_or_replaced_by_the_stored_output() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let output = format!("output = \"{}/{{run}}.log\"", fleet.folder().display());
    let rotated = [output.as_str(), "output_keep = { size = \"8K\", files = 1 }", "store_output = true"];
    let schedule = Schedule::new(&fleet, &database).job("rotated", NEVER, "seq 20000", &rotated);
    let schedule = schedule.job("cut", NEVER, "echo begin; echo FATAL", &[&output]);
    let schedule = schedule.job("dots", NEVER, "echo warn >&2; sleep 0.2; yes ........ | head -n 3000", &[&output]);
    fleet.start(&["a"], |host| schedule.on(host));
    run(&fleet, "rotated");
    eventually("all output is printed", WAIT_TIMEOUT, || logs(&fleet, &["rotated"]).stdout == seq(20_000));

    run(&fleet, "dots");
    run(&fleet, "cut");
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(logs(&fleet, &["dots"]).stderr, "");
    // The file as a writer that died would have left it.
    let file = fleet.folder().join(format!("{}.log", database.runs_of("cut")[0].id));
    fs::remove_file(&file).unwrap();
    fs::write(&file, "begin\n").unwrap();
    let cut = logs(&fleet, &["cut"]);
    assert!(cut.stdout == "begin\n" && cut.stderr.contains("lacks the end"), "{cut:?}");
}
