//! `contention --from-log` with wrapped, compressed, useless and oversized log files.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::process::Command;

use flate2::Compression;
use flate2::read::GzEncoder;
use serde_json::json;
use tempfile::TempDir;

use super::{run_with_memory_cap, sample};
use crate::support::daemon::binary;
use crate::support::output::CommandOutput;

/// A directory with `a.log`, the log of an idle host, and `b.log`, which has one hold of 4 s.
struct Logs(TempDir);

impl Logs {
    fn new() -> Self {
        let logs = Self(TempDir::new().unwrap());
        logs.write("a.log", fs::read(sample("log-a.jsonl")).unwrap());
        logs.write("b.log", hold());
        logs
    }

    fn write(&self, name: &str, contents: impl AsRef<[u8]>) -> String {
        let path = self.0.path().join(name);
        fs::write(&path, contents).unwrap();
        path.to_str().unwrap().to_owned()
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(binary());
        command.current_dir(self.0.path()).args(["contention", "--config", "none.toml", "--from-log"]).args(arguments);
        command
    }

    fn run(&self, arguments: &[&str]) -> CommandOutput {
        self.command(arguments).output().unwrap().into()
    }

    fn run_with_stdin(&self, name: &str, arguments: &[&str]) -> CommandOutput {
        self.command(arguments).stdin(File::open(self.0.path().join(name)).unwrap()).output().unwrap().into()
    }
}

fn hold() -> String {
    fs::read_to_string(sample("log-b.jsonl")).unwrap()
}

fn gzip(bytes: impl AsRef<[u8]>) -> Vec<u8> {
    let mut compressed = Vec::new();
    GzEncoder::new(bytes.as_ref(), Compression::default()).read_to_end(&mut compressed).unwrap();
    compressed
}

/// Asserts that the report has the hold, and that standard error has one line for each warning, starting with it.
#[track_caller]
fn assert_hold(result: &CommandOutput, warnings: &[&str]) {
    assert_eq!(result.code, 0, "{result:?}");
    let report = &result.objects()[0];
    assert_eq!((&report["grants"], &report["held_total_ms"]), (&json!(1), &json!(4_000)), "{result:?}");
    assert_eq!(result.stderr.lines().count(), warnings.len(), "{result:?}");
    for (line, warning) in result.stderr.lines().zip(warnings) {
        assert!(line.starts_with(&format!("cronlatch: {warning}")), "{warning}: {result:?}");
    }
}

#[test]
fn wrapped_compressed_and_reencoded_logs_give_the_same_report() {
    let logs = Logs::new();
    let clean = logs.run(&["a.log", "b.log", "--json"]);
    assert_hold(&clean, &[]);
    let [docker, kubectl, syslog] =
        ["log-b-docker.jsonl", "log-b-kubectl.log", "log-b-syslog.log"].map(|name| fs::read(sample(name)).unwrap());
    let windows = format!("\u{feff}{}", hold().replace('\n', "\r\n"));
    let files = [
        [gzip(&docker[..100]), gzip(&docker[100..])].concat(),
        docker,
        kubectl,
        [b"-- Boot 0a1b --\nJan  1 03:00:00 b sshd[1]: Gr\xf6\xdfe\n", &syslog[..]].concat(),
        [b"{\"message\":\"\xff\",", &hold().as_bytes()[1..]].concat(),
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.into_bytes(),
    ];
    for file in files {
        logs.write("c", &file);
        for result in [logs.run(&["a.log", "c", "--json"]), logs.run_with_stdin("c", &["a.log", "-", "--json"])] {
            assert_eq!((&*result.stderr, &result.stdout), ("", &clean.stdout), "{}", file.escape_ascii());
        }
    }
}

#[test]
fn a_truncated_gzip_file_is_used_with_a_warning() {
    let (logs, file) = (Logs::new(), gzip(hold()));
    logs.write("c.gz", &file[..file.len() - 6]);
    assert_hold(&logs.run(&["c.gz", "--json"]), &["c.gz: the gzip data is truncated; using the 2 lines read"]);
}

#[test]
fn a_file_in_another_format_is_named_with_a_way_to_read_it() {
    let logs = Logs::new();
    logs.write("it's\x1b.1", b"\x28\xb5\x2f\xfd");
    assert_hold(&logs.run(&["b.log", "it's\x1b.1", "--json"]), &[r"it's\u{1b}.1: no cronlatch events found: "]);
    let refused = logs.run(&["it's\x1b.1"]);
    assert_eq!((refused.code, &*refused.stdout), (64, ""), "{refused:?}");
    assert!(refused.stderr.contains("compressed"), "{refused:?}");
}

#[test]
fn a_file_without_events_is_named_with_the_cause() {
    let logs = Logs::new();
    let cases: [(&[u8], &str, i32); 9] = [
        (b"", "it is empty", 64),
        (b"\xef\xbb\xbf\r\n \n", "it is empty", 64),
        (b"2027-01-01T03:00:01Z  INFO Job tidy started event=run.started\n", "the log is in text format", 64),
        (b"GET / 200\n", "it contains no JSON", 64),
        (br#"{"level":"info","msg":"ready"}"#, "it contains another program's JSON", 64),
        (br#"{"timestamp":"2027-01-01T03:00:01Z","event":"signed in"}"#, "it contains another program's JSON", 0),
        (b"{\n  \"event\": \"run.started\"\n}\n", "its JSON is spread over several lines", 64),
        (br#"{"event":"run.started"}"#, "its events have no valid `timestamp`", 64),
        (br#"{"timestamp":"2027-"#, "its JSON is incomplete", 64),
    ];
    for (contents, cause, code_alone) in cases {
        logs.write("c", contents);
        let warning = format!("c: no cronlatch events found: {cause}");
        assert_hold(&logs.run(&["b.log", "c", "--json"]), &[&warning]);
        let alone = logs.run(&["c"]);
        assert!(alone.code == code_alone && alone.stderr.contains(&warning), "{alone:?}");
    }
}

#[test]
fn a_file_whose_events_are_not_in_the_report_is_named_with_the_cause() {
    let logs = Logs::new();
    let run = |arguments: &[&str]| logs.run(&[&["b.log", "c"], arguments, &["--json"]].concat());
    let since = ["--since", "2020-01-01T00:00:00Z"];
    logs.write("c", hold().replace("tidy", "mail"));
    assert_hold(
        &run(&["--lock", "job:tidy"]),
        &["c: adds nothing to the report: it has no events about lock \"job:tidy\""],
    );
    let old = hold().replace("tidy", "mail").replace("2027", "2019");
    logs.write("c", &old);
    assert_hold(&run(&since), &["c: adds nothing to the report: it ends at 2019-01-01 03:00:05Z, before `--since`"]);
    let idle = r#"{"timestamp":"2027-01-01T03:00:02Z","event":"daemon.started","host":"c"}"#;
    logs.write("c", format!("{old}{idle}"));
    assert_hold(&run(&since), &["c: adds nothing to the report: its lock activity ends at 2019-01-01 03:00:05Z"]);
    logs.write("c", idle);
    assert_hold(&run(&[]), &["c: adds nothing to the report: it has no events about locks"]);
    assert!(logs.run(&["c"]).stderr.contains("c: adds nothing to the report"));

    logs.write("c", old.lines().next().unwrap());
    let still_held = run(&since);
    assert_eq!((still_held.objects().len(), &*still_held.stderr), (2, ""), "{still_held:?}");
}

#[test]
fn a_line_of_2_gib_is_skipped_within_the_memory_cap() {
    let logs = Logs::new();
    let path = logs.write("big.log", "");
    File::create(&path).unwrap().write_all_at(format!("\n{}", hold()).as_bytes(), 2 << 30).unwrap();
    let result = run_with_memory_cap(&["contention", "--json", "--from-log", &path]).into();
    assert_hold(&result, &[&format!("{path}: skipped 1 line longer than the limit of 1 MiB, first at line 1")]);
}

#[test]
fn a_gzip_file_that_expands_to_1_gib_is_skipped_within_the_memory_cap() {
    let logs = Logs::new();
    let path = logs.write("bomb.gz", [gzip(vec![0; 1 << 20]).repeat(1024), gzip(format!("\n{}", hold()))].concat());
    let result = run_with_memory_cap(&["contention", "--json", "--from-log", &path]).into();
    assert_hold(&result, &[&format!("{path}: skipped 1 line longer than the limit of 1 MiB, first at line 1")]);
}

#[test]
fn another_programs_events_cause_a_warning_even_if_they_name_a_host() {
    let logs = Logs::new();
    logs.write("app.log", r#"{"timestamp":"2027-01-01T09:00:09Z","event":"user.login","host":"web"}"#);
    let result = logs.run(&["b.log", "app.log", "--json"]);
    assert!(result.code == 0 && result.stderr.contains("app.log"), "{result:?}");
}

#[test]
fn the_end_of_a_wait_counts_for_the_selected_lock_after_the_job_changed_its_lock() {
    let logs = Logs::new();
    let line = |time: &str, event: &str, lock: &str| {
        let timestamp = format!("2027-01-01T03:00:0{time}Z");
        json!({"timestamp": timestamp, "event": event, "host": "b", "job": "tidy", "run": "r2", "lock": lock, "reason": "lock_held"})
    };
    logs.write("c.log", format!("{}\n{}\n", line("2", "lock.contended", "job:tidy"), line("3", "run.skipped", "new")));
    let selected = logs.run(&["b.log", "c.log", "--lock", "job:tidy", "--json"]).objects();
    let all = logs.run(&["b.log", "c.log", "--json"]).objects();
    assert_eq!(selected.first(), all.iter().find(|report| report["lock"] == "job:tidy"));
    assert!(selected[0].to_string().contains("\"skipped\""), "{selected:?}");
}

#[test]
fn every_documented_event_is_recognized() {
    let pages = concat!(include_str!("../../docs/events.md"), include_str!("../../docs/internals/design.md"));
    let rows = pages.lines().filter_map(|line| line.strip_prefix("| `"));
    let events: Vec<_> = rows.filter_map(|row| row.split('`').next()).filter(|name| name.contains('.')).collect();
    assert!(events.len() > 50, "{events:?}");
    let logs = Logs::new();
    let line = |event| json!({"timestamp": "2027-01-01T03:00:02Z", "event": event, "host": "b"}).to_string() + "\n";
    logs.write("all.log", events.into_iter().map(line).collect::<String>() + &hold());
    assert_hold(&logs.run(&["all.log", "--json"]), &[]);
}
