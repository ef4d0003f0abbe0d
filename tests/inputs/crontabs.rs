//! Cron expressions and crontabs.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use super::{run_with_memory_cap, sample};
use crate::support::output::CommandOutput;

const OPTIONS: [&str; 6] = ["--user", "root", "--timezone", "UTC", "--from", "2027-01-01"];

fn run(arguments: &[&str]) -> CommandOutput {
    run_with_memory_cap(arguments).into()
}

/// Returns the exit code and everything that `check` prints.
fn check(path: &Path) -> (i32, String) {
    let output = run(&["check", "--config", path.to_str().unwrap()]);
    (output.code, output.stdout + &output.stderr)
}

fn import(path: &Path) -> CommandOutput {
    run(&[&["import", path.to_str().unwrap()][..], &OPTIONS].concat())
}

/// Imports `bytes` from standard input.
fn import_bytes(bytes: impl AsRef<[u8]>) -> CommandOutput {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, bytes).unwrap();
    import_stdin(file.path())
}

fn import_stdin(path: &Path) -> CommandOutput {
    let mut command = Command::new("sh");
    command.args(["-c", r#"ulimit -v 1000000 && exec "$0" import - "$@""#, crate::support::daemon::binary()]);
    command.args(OPTIONS).stdin(File::open(path).unwrap()).output().unwrap().into()
}

#[test]
fn check_accepts_full_names_and_translates_other_dialects() {
    for (name, code, part) in [
        ("day-name.toml", 0, "Monday to Friday"),
        ("quartz-weekday.toml", 78, "Use `MON-FRI` for their meaning, or `TUE-SAT` for that of cron"),
        ("aws-six-fields.toml", 78, "Use `0 7 * * *`."),
        ("at-every.toml", 78, "Use `every = \"90m\"` instead of `schedule`."),
    ] {
        let (actual, printed) = check(&sample(name));
        assert!(actual == code && printed.contains(part), "{name}: {actual}: {printed}");
    }
}

#[test]
fn blackouts_and_next_accept_full_names_and_give_the_same_advice() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cronlatch.toml");
    let job = fs::read_to_string(sample("day-name.toml")).unwrap();
    for (expression, is_valid) in [("0 7 * December-december fridayL", true), ("0 7 ? * 2-6 *", false)] {
        fs::write(&path, format!("{job}blackouts = [{{ schedule = \"{expression}\", lasts = \"1h\" }}]\n")).unwrap();
        let next = run(&["next", "--expr", "@yearly", "--expr", expression]);
        for (code, printed) in [check(&path), (next.code, next.stderr)] {
            assert_eq!((code == 0, printed.contains("Use `0 7 * * MON-FRI`.")), (is_valid, !is_valid), "{printed}");
        }
    }
}

#[test]
fn import_points_out_a_user_column_and_a_sixth_field() {
    for (name, part) in [
        ("user-column.crontab", ":1: The command starts with \"shop\", which looks like a user name."),
        (
            "six-fields-day.crontab",
            "six fields are ambiguous. If the first is the second, add a year: `0 5 2 * * MON-FRI *`.",
        ),
    ] {
        let output = import(&sample(name));
        assert!(output.code == 0 && output.stderr.contains(part), "{output:?}");
    }
}

#[test]
fn seven_fields_are_imported_with_equal_run_times() {
    let output = import(&sample("seconds.crontab"));
    assert!(output.stdout.contains("schedule = \"*/10 * * * * * *\"\n"), "{output:?}");
    assert!(output.stdout.contains("shell = \"/usr/local/bin/poll\"\n"), "{output:?}");
    assert!(output.stderr.contains("267840    267840    Fri Jan 01 00:00:10, "), "{output:?}");
    assert!(output.code == 0 && output.stderr.contains("All run times are the same"), "{output:?}");
}

#[test]
fn only_lines_with_extra_fields_follow_the_rules_of_supercronic() {
    let output = import_bytes("0 3 * * * cat%x\n30 0 4 L * * * date +%F\n0 5 * * * * a\n0 6 * * Monday 2027 b\nA=1\n");
    let jobs = toml::from_str::<toml::Table>(&output.stdout).unwrap()["jobs"].clone();
    let job = |name: &str| ["schedule", "shell"].map(|key| jobs[name][key].as_str().unwrap());
    let expected =
        [["0 3 * * *", "cat"], ["30 0 4 L * * *", "date +%F"], ["0 5 * * *", "a"], ["0 0 6 * * Monday 2027", "b"]];
    assert_eq!(["cat", "date", "a", "b"].map(job), expected);
    for part in [
        "-:1: The entry was read as in cron, but supercronic",
        "-:3: The last of the six time fields was read as the year",
        "-:5: Supercronic also applies this variable",
        "All run times are the same",
    ] {
        assert!(output.code == 0 && output.stderr.contains(part), "{part}: {output:?}");
    }
}

#[test]
fn every_encoding_gives_the_same_jobs() {
    let clean = "# Größe\nA=é\n0 3 * * Monday-Friday tidy ü\n";
    let expected = import_bytes(clean);
    assert!(expected.code == 0 && expected.stdout.contains("shell = \"tidy ü\""), "{expected:?}");
    let windows = format!("\u{feff}{}", clean.replace('\n', "\r\n"));
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [windows.into_bytes(), utf16, clean.replace('\n', "\r").into_bytes()] {
        let output = import_bytes(bytes);
        assert_eq!((output.code, &output.stdout), (0, &expected.stdout), "{output:?}");
    }
    let latin1 = import(&sample("latin1-comment.crontab"));
    assert!(latin1.code == 0 && latin1.stdout.contains("[jobs.tidy]"), "{latin1:?}");
}

#[test]
fn input_above_a_limit_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let (large, half) = (directory.path().join("large"), directory.path().join("half"));
    File::create(&large).unwrap().set_len(2 << 30).unwrap();
    File::create(&half).unwrap().set_len(9 << 20).unwrap();
    let half = half.to_str().unwrap();
    let repeated = format!("A={}\n{}", "x".repeat(100_000), "@daily a\n".repeat(3_000));
    for (output, part) in [
        (import(&large), "16 MiB limit"),
        (import(Path::new("/dev/zero")), "16 MiB limit"),
        (import_stdin(Path::new("/dev/zero")), "16 MiB limit"),
        (run(&["import", half, half, "--timezone", "UTC"]), "16 MiB limit"),
        (import_bytes("x\n".repeat(250_001)), "at line 250001, the input exceeds the limit of 250000 entries"),
        (import_bytes(repeated), "exceed the limit of 256 MiB"),
    ] {
        assert!(output.code == 74 && output.stdout.is_empty() && output.stderr.contains(part), "{output:?}");
    }
    let output = import_bytes(format!("@daily {}\n@daily b\n", "a;".repeat(70_000)));
    assert!(output.code == 78 && output.stderr.contains("-:1: The line is longer than 128 KiB"), "{output:?}");
}

#[test]
fn jobs_keep_their_own_run_times_when_the_output_is_validated_in_pieces() {
    let lines: String = (1..=9).map(|days| format!("0 3 1-{days} * * job\n")).collect();
    let output = import_bytes(format!("A={}\n{lines}", "x".repeat(70_000)));
    let rows = output.stderr.lines().filter(|line| line.starts_with("job"));
    let counts: Vec<usize> = rows.map(|row| row.split_whitespace().nth(3).unwrap().parse().unwrap()).collect();
    assert_eq!((output.code, counts), (0, (1..=9).collect()));
}
