//! Environment files and passed variables.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rustix::fs::OFlags;
use rustix::process::Signal;
use serde_json::json;
use tempfile::TempDir;

use super::{run_with_memory_cap, sample};
use crate::support::cli::{command, run_cli};
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const RUN: [&str; 3] = ["run", "j", "--no-lock"];

/// A configuration whose job `j` prints its environment, with a NUL after each variable.
struct Setup {
    directory: TempDir,
    config: PathBuf,
}

impl Setup {
    fn new(defaults: &str, keys: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let setup = Self { config: directory.path().join("cronlatch.toml"), directory };
        setup.configure(defaults, keys);
        setup
    }

    fn for_path(path: &Path) -> Self {
        Self::new("", &format!("env_file = {path:?}"))
    }

    fn for_text(text: &str, keys: &str) -> Self {
        let setup = Self::new("", "");
        let path = setup.directory.path().join("job.env");
        fs::write(&path, text).unwrap();
        setup.configure("", &format!("env_file = {path:?}\n{keys}"));
        setup
    }

    fn configure(&self, defaults: &str, keys: &str) {
        let text = format!(
            "[database]\nurl = \"sqlite:///var/lib/cronlatch/cronlatch.db\"\n[defaults]\nuser = \"@daemon\"\n{defaults}\n\
             [jobs.j]\nschedule = \"0 3 * * *\"\ncommand = [\"/usr/bin/env\", \"-0\"]\n{keys}\n"
        );
        fs::write(&self.config, text).unwrap();
        fs::set_permissions(&self.config, fs::Permissions::from_mode(0o600)).unwrap();
    }

    fn run(&self, arguments: &[&str]) -> CommandOutput {
        run_cli(&self.config, arguments)
    }

    fn run_capped(&self, arguments: &[&str]) -> CommandOutput {
        run_with_memory_cap(&[arguments, &["--config", self.config.to_str().unwrap()]].concat()).into()
    }
}

/// Returns the variables that the job printed, without those that every job has.
#[track_caller]
fn own_variables(output: &CommandOutput) -> Vec<&str> {
    const COMMON: [&str; 11] = [
        "PATH",
        "SHELL",
        "LANG",
        "HOME",
        "USER",
        "LOGNAME",
        "CRONLATCH_JOB",
        "CRONLATCH_RUN_ID",
        "CRONLATCH_SCHEDULED_AT",
        "CRONLATCH_ATTEMPT",
        "CRONLATCH_HOST",
    ];
    assert_eq!(output.code, 0, "{output:?}");
    let variables = output.stdout.split_terminator('\0');
    variables.filter(|variable| !COMMON.contains(&variable.split_once('=').unwrap().0)).collect()
}

fn printed(output: &CommandOutput) -> String {
    format!("{}{}", output.stdout, output.stderr)
}

#[test]
fn the_samples_reach_the_job_and_cause_no_warning() {
    for (name, expected) in [
        ("env-escapes.env", &["PRICE=5$", r#"JSON={"k":1}"#, r"SLASH=a\b"][..]),
        ("env-continued.env", &["OPTS=--fast   --size=5"]),
        ("env-two-lines.env", &["KEY=abcd\nZGVmZw=="]),
        ("env-bom.env", &["FIRST=1", "SECOND=2"]),
        ("env-comment.env", &["MODE=full"]),
        ("env-space-after.env", &["MODE=full"]),
        ("env-spaces.env", &["MODE=full"]),
        ("env-multi-line.env", &["TEXT=one\ntwo"]),
        ("env-latin1.env", &["SIZE=1"]),
    ] {
        let setup = Setup::for_path(&sample(name));
        assert_eq!(own_variables(&setup.run(&RUN)), expected, "{name}");
        let checked = setup.run(&["check"]);
        assert!(checked.stdout.contains("1 job, no problems\n"), "{name}: {checked:?}");
    }
}

#[test]
fn no_part_of_a_secret_is_printed() {
    for (text, code) in [
        ("KEY=\"hunter\nhunter==\"\n", 0),
        ("KEY=\"hunter\nhunter==\n", 0),
        ("KEY=hunter\nhunter==\n", 0),
        ("KEY=hunter$hunter # hunter\\\nhunter=\n", 0),
        ("KEY=\"hunter\nhunter\n", 78),
        ("KEY=hunter\nhunter hunter=\n", 78),
    ] {
        let setup = Setup::for_text(text, "");
        let outputs = [&["check"][..], &["env", "j"], &["env", "j", "--json"]].map(|arguments| setup.run(arguments));
        assert!(outputs.iter().all(|output| !printed(output).contains("hunter")), "{outputs:?}");
        assert_eq!((outputs[0].code, outputs[1].stdout.contains("\nKEY=********\n")), (code, code == 0), "{outputs:?}");
    }
    let setup = Setup::for_text("KEY=\"a\nB\u{1b}=1\n", "");
    assert!(setup.run(&["env", "j"]).stderr.contains("1 variable omitted"));
    assert!(setup.run(&["env", "j", "--reveal"]).stdout.starts_with("B\\u{1b}=1\n"));
}

#[test]
fn warnings_and_errors_name_the_file_and_line() {
    let ambiguous = Setup::for_text("A=1\nB=full # or quick\n", "");
    assert_eq!(own_variables(&ambiguous.run(&RUN)), ["A=1", "B=full # or quick"]);
    for output in [ambiguous.run(&["check"]), ambiguous.run(&["env", "j"])] {
        assert!(output.code == 0 && printed(&output).contains("job.env\", line 2: The # and"), "{output:?}");
    }
    let malformed = Setup::for_text("A=1\nodd\n", "");
    for output in [malformed.run(&["check"]), malformed.run(&["env", "j"]), malformed.run(&RUN)] {
        assert!(output.code != 0 && printed(&output).contains("job.env\", line 2: Expected NAME=VALUE"), "{output:?}");
    }
    let disabled = Setup::for_text("odd\n", "enabled = false").run(&["check"]);
    assert!(disabled.code == 0 && disabled.stdout.contains("line 1: Expected NAME=VALUE"), "{disabled:?}");
}

#[test]
fn check_leaves_pipes_devices_and_missing_files_alone() {
    let directory = tempfile::tempdir().unwrap();
    let fifo = directory.path().join("fifo");
    nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
    for path in [fifo.as_path(), Path::new("/dev/null"), Path::new("/dev/zero"), Path::new("/no/such/file")] {
        assert_eq!(Setup::for_path(path).run(&["check"]).code, 0, "{path:?}");
    }
    let mut options = File::options();
    let mut pipe =
        options.read(true).write(true).custom_flags(OFlags::NONBLOCK.bits().cast_signed()).open(&fifo).unwrap();
    pipe.write_all(b"odd\n").unwrap();
    assert_eq!(Setup::for_path(&fifo).run(&["check"]).code, 0);
    assert_eq!(pipe.read(&mut [0; 8]).unwrap(), 4, "the data is still there");
}

#[test]
fn a_pipe_or_an_empty_device_can_be_the_file() {
    assert!(own_variables(&Setup::for_path(Path::new("/dev/null")).run(&RUN)).is_empty());
    let setup = Setup::for_path(Path::new("/dev/stdin"));
    let mut env = command(&setup.config, &["env", "j", "--reveal"]);
    let mut child = env.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(b"A = $B\n").unwrap();
    let output = CommandOutput::from(child.wait_with_output().unwrap());
    assert!(output.stdout.starts_with("A=$B\n") && output.stderr.contains("line 1: Variables"), "{output:?}");
}

#[test]
fn an_oversized_file_is_refused_under_a_memory_cap() {
    let huge = Setup::for_text("", "");
    File::create(huge.directory.path().join("job.env")).unwrap().set_len(2 << 30).unwrap();
    let endless = Setup::for_path(Path::new("/dev/zero"));
    for (setup, arguments) in
        [(&huge, &["check"][..]), (&huge, &["env", "j"]), (&endless, &["env", "j"]), (&endless, &RUN)]
    {
        let output = setup.run_capped(arguments);
        assert!(output.code != 0 && printed(&output).contains("is larger than 16 MiB"), "{output:?}");
    }
}

#[test]
fn env_accepts_100_000_lines() {
    let text: String = (1..=100_000).map(|number| format!("V{number}=x\n")).collect();
    let output = Setup::for_text(&text, "").run_capped(&["env", "j"]);
    assert_eq!((output.code, output.stdout.matches("=********\n").count()), (0, 100_000), "{}", output.stderr);
}

#[test]
fn exceeding_a_kernel_limit_is_explained() {
    let value = "x".repeat(100_000);
    let many: String = (0..64).map(|number| format!("V{number}={value}\n")).collect();
    for (text, at_check, at_start) in [
        (format!("\nA={}", value.repeat(21)), "on line 2 takes 2100003 bytes", "variable takes 2100003 bytes"),
        (many, "The variables take 6400822 bytes", "the arguments and environment take 640"),
    ] {
        let setup = Setup::for_text(&text, "");
        let (checked, run) = (setup.run(&["check"]), setup.run(&RUN));
        assert!(checked.code == 78 && checked.stdout.contains(at_check), "{checked:?}");
        assert!(run.code == 126 && run.stderr.contains(at_start), "{run:?}");
    }
}

#[test]
fn pass_env_overrides_the_file_but_not_env() {
    let keys = r#"pass_env = ["A", "B", "UNSET", "EMPTY", "LATIN", "CRONLATCH_CONFIG"]
                  env = { B = "job" }"#;
    let setup = Setup::for_text("A=file\nUNSET=file\n", keys);
    let run = |arguments: &[&str]| {
        let mut command = command(&setup.config, arguments);
        command.envs([
            ("A", "hunter"),
            ("B", "hunter"),
            ("EMPTY", ""),
            ("OTHER", "1"),
            ("CRONLATCH_CONFIG", "/hunter"),
        ]);
        CommandOutput::from(command.env("LATIN", OsStr::from_bytes(b"hunter\xf6")).output().unwrap())
    };
    let (ran, listed, objects) = (run(&RUN), run(&["env", "j"]), run(&["env", "j", "--json"]).objects());
    assert_eq!(own_variables(&ran), ["UNSET=file", "A=hunter", "CRONLATCH_CONFIG=/hunter", "EMPTY=", "B=job"]);
    for notice in ["skips UNSET, which is not set", "skips LATIN, which is not valid UTF-8"] {
        assert!(ran.stderr.contains(notice) && listed.stderr.contains(notice), "{ran:?} {listed:?}");
    }
    assert!(listed.stderr.contains("took A, CRONLATCH_CONFIG, EMPTY from the calling environment"), "{listed:?}");
    assert!(!printed(&listed).contains("hunter"), "{listed:?}");
    assert_eq!(
        objects[0],
        json!({"name": "A", "value": null, "masked": true, "masked_in_output": false, "source": "pass_env"})
    );
    assert_eq!(
        objects[1],
        json!({"name": "B", "value": "job", "masked": false, "masked_in_output": false, "source": "env"})
    );
}

#[test]
fn invalid_names_are_rejected_without_being_shown() {
    for (value, message) in [
        (r#"["A=hunter"]"#, "without a value"),
        (r#""A=hunter""#, "Expected a list"),
        (r#"["$A"]"#, "without `$`"),
        (r#"["AWS_*"]"#, "Wildcards"),
        (r#"["A,B"]"#, "one name in each entry"),
        (r#"[""]"#, "is empty"),
        (r#"["CRONLATCH_FENCING_TOKEN"]"#, "are reserved"),
    ] {
        let output = Setup::new("", &format!("pass_env = {value}")).run(&["check"]);
        assert!(output.code == 78 && output.stdout.contains(message), "{output:?}");
        assert!(!printed(&output).contains("hunter"), "{output:?}");
    }
}

#[test]
fn the_digest_depends_on_the_set_of_names() {
    let digest = |defaults: &str, keys: &str| {
        let loaded = cronlatch::config::load(&Setup::new(defaults, keys).config);
        cronlatch::config::Digest::of_job(&loaded.jobs[0])
    };
    let both = r#"pass_env = ["A", "B"]"#;
    assert_eq!(digest(both, "pass_env = []"), digest("", ""));
    assert_eq!(digest(both, ""), digest("", r#"pass_env = ["B", "A", "B"]"#));
    assert_ne!(digest("", both), digest("", r#"pass_env = ["A"]"#));
    assert_ne!(digest("", both), digest("", ""));
}

#[track_caller]
fn wait_for_content(path: &Path, expected: &str) {
    eventually(format!("{path:?} contains {expected:?}"), WAIT_TIMEOUT, || {
        fs::read_to_string(path).is_ok_and(|text| text.contains(expected))
    });
}

#[test]
fn a_daemon_passes_variables_across_a_reload_and_an_upgrade_without_storing_them() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let configure = |names: &str| {
        let script = "echo $CRONLATCH_ATTEMPT:$ONE:$TWO: >> seen; until test -e go; do sleep 0.05; done; false";
        let keys = [names, "retries = 1", "retry_delay = \"1s\"", "on_failure = \"echo notified:$TWO >> seen\""];
        fleet.configure("a", &Schedule::new(&fleet, &database).log_all().job("job", NEVER, script, &keys).on("a"));
    };
    configure(r#"pass_env = ["ONE"]"#);
    fleet.install("a", Path::new(binary()));
    let daemon = fleet.start_installed("a", &[("ONE", "hunter1"), ("TWO", "hunter2")]);
    configure(r#"pass_env = ["TWO", "UNSET"]"#);
    daemon.signal(Signal::HUP);
    daemon.wait_for_event("daemon.reloaded", |_| true);
    fleet.trigger("a", "job");
    let seen = fleet.folder().join("seen");
    wait_for_content(&seen, "1::hunter2:\n");
    assert_eq!(daemon.wait_for_event("run.variable_skipped", |_| true)["variable"], "UNSET");

    // The retry and the notification use the definition in the handover state.
    fleet.install("a", Path::new(binary()));
    daemon.signal(Signal::USR2);
    assert_eq!(daemon.wait_for_event("daemon.upgraded", |_| true)["runs"], 1);
    fs::write(fleet.folder().join("go"), "").unwrap();
    wait_for_content(&seen, "1::hunter2:\n2::hunter2:\nnotified:hunter2\n");
    let stored =
        json!([daemon.log().lines(), database.rows("runs"), database.rows("job_definitions"), database.rows("hosts")]);
    assert!(!stored.to_string().contains("hunter"), "{stored}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_offline_run_gets_the_passed_variables() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let keys = ["run_on = \"every\"", "when_unreachable = \"run\"", "pass_env = [\"ONE\"]"];
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url()));
    let schedule = schedule.job("job", EVERY_SECOND, "echo $ONE:$CRONLATCH_FENCING_TOKEN >> seen", &keys);
    fleet.configure("a", &schedule.on("a"));
    fleet.launch_with("a", &[("ONE", "hunter")]);
    database.wait_for_run("job", "ends", |run| run.state == "succeeded");
    proxy.set(Mode::Reset);
    // Offline runs have negative tokens.
    wait_for_content(&fleet.folder().join("seen"), "hunter:-");
}
