//! Tests of `cronlatch next`.

use std::fmt::Write;
use std::path::Path;
use std::time::Duration;

use chrono::{TimeDelta, Utc};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;

use crate::cli::run_cli;
use crate::support::cpu;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;

const HEAD: &str = "[database]\nurl = \"sqlite:///tmp/never-made.db\"\n";

/// Runs `next` without a configuration file.
fn next(arguments: &[&str]) -> CommandOutput {
    run_cli(Path::new("/no/such/file"), &[&["next"], arguments].concat())
}

/// Runs `next` with a configuration of `HEAD` followed by `jobs`.
fn next_for(jobs: &str, arguments: &[&str]) -> CommandOutput {
    let fleet = Fleet::new();
    fleet.configure("a", &format!("{HEAD}{jobs}"));
    run_cli(&fleet.config_path("a"), &[&["next"], arguments].concat())
}

/// Returns the scheduled times in JSON output.
fn times(output: &CommandOutput) -> Vec<String> {
    output.objects().iter().map(|object| object["at"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn next_shows_a_shared_zone_in_the_header_and_accepts_a_date() {
    let next = |arguments: &[&str]| next(&[&["-n", "1"], arguments].concat());
    let berlin = ["--expr", "30 4 * * *", "--timezone", "Europe/Berlin", "--from", "2026-12-02"];
    let output = next(&berlin).stdout;
    assert!(output.starts_with("AT (Europe/Berlin)"), "{output}");
    assert!(output.lines().nth(1).unwrap().starts_with("Wed 2026-12-02 04:30:00 +01:00  "), "{output}");
    let output = next(&[&berlin[..], &["--utc"]].concat()).stdout;
    assert!(output.starts_with("AT (UTC)") && output.contains("2026-12-02 03:30:00Z"), "{output}");
    assert_eq!(next(&["--expr", "30 4 * * *", "--from", "24h"]).code, 0);

    let jobs = "[jobs.a]\nschedule = \"1 1 1 1 *\"\nshell = \"true\"\n\
                [jobs.b]\nschedule = \"1 1 1 1 *\"\nshell = \"true\"\ntimezone = \"Asia/Tokyo\"\n";
    let output = next_for(jobs, &["-n", "2"]).stdout;
    assert!(output.starts_with("JOB  AT   "), "{output}");
}

#[test]
fn several_expressions_form_one_schedule() {
    let several = ["--expr", "0 9 * * MON-FRI", "--expr", "0 12 * * SAT", "--expr", "0 9 * * FRI"];
    let output = next(&[&several[..], &["--json", "-n", "3", "--from", "2026-12-03T09:00:00Z"]].concat());
    assert_eq!(times(&output), ["2026-12-04T09:00:00Z", "2026-12-05T12:00:00Z", "2026-12-07T09:00:00Z"]);
    assert!(output.objects()[0]["job"].is_null(), "{output:?}");
    let one_bad = next(&["--expr", "@daily", "--expr", "61 * * * *"]);
    assert_eq!(one_bad.code, 64);
    assert!(one_bad.stderr.contains("61 is out of range"), "{one_bad:?}");
}

#[test]
fn h_uses_the_name_option() {
    let output = next(&["--expr", "H H * * *"]);
    assert_eq!(output.code, 64);
    assert!(output.stderr.ends_with("pass the job name with `--name NAME`.\n"), "{output:?}");
    let named = |name: &str| {
        let output = next(&["--expr", "H H * * *", "--name", name, "--json", "-n", "1", "--from", "2026-12-03"]);
        (times(&output), output.objects()[0]["job"].clone())
    };
    assert_ne!(named("backup").0, named("report").0);
    assert_eq!(named("backup").1, "backup");
    let from_file = next_for(
        "[jobs.backup]\nschedule = \"H H * * *\"\nshell = \"true\"\n",
        &["--json", "-n", "1", "--from", "2026-12-03"],
    );
    assert_eq!(times(&from_file), named("backup").0);
    assert_eq!(next(&["--name", "backup"]).code, 64, "`--name` requires `--expr`");
    assert!(next(&["--expr", "@daily", "--name", "a\nb"]).stderr.contains("control characters"));
}

#[test]
fn from_is_interpreted_in_the_selected_zone() {
    let first = |arguments: &[&str]| {
        let output = next(&[&["--expr", "* * * * * *", "--json", "-n", "1"], arguments].concat());
        times(&output)[0].clone()
    };
    const TOKYO: [&str; 2] = ["--timezone", "Asia/Tokyo"];
    assert_eq!(first(&["--from", "2026-12-02"]), "2026-12-02T00:00:01Z");
    assert_eq!(first(&[&TOKYO[..], &["--from", "2026-12-02"]].concat()), "2026-12-01T15:00:01Z");
    assert_eq!(first(&[&TOKYO[..], &["--from", "2026-12-02T09:30"]].concat()), "2026-12-02T00:30:01Z");
    assert_eq!(first(&[&TOKYO[..], &["--from", "2026-12-02 09:30:00Z"]].concat()), "2026-12-02T09:30:01Z");

    let skipped = next(&["--expr", "@daily", "--timezone", "Europe/Berlin", "--from", "2027-03-28T02:30"]);
    assert_eq!(skipped.code, 64);
    assert_eq!(
        skipped.stderr,
        "cronlatch: invalid `--from` value \"2027-03-28T02:30\": This time does not exist in Europe/Berlin because \
         of a clock change. Include a UTC offset, as in `2027-03-28T03:00:00+02:00`.\n"
    );
    for (arguments, expected) in [
        (["--from", "noon"], "\"noon\" is not a valid time; use a timestamp (2026-12-02T08:00:00Z), a local time"),
        (["--timezone", "CET"], "is an abbreviation"),
        (["-n", "0"], "1..=10000"),
        (["-n", "10001"], "1..=10000"),
    ] {
        let refused = next(&[&["--expr", "@daily"], &arguments[..]].concat());
        assert!(refused.code == 64 && refused.stderr.contains(expected), "{refused:?}");
    }
}

#[test]
fn jobs_are_shown_in_their_own_zone_or_the_requested_one() {
    let jobs = "[jobs.berlin]\nschedule = \"0 12 * * *\"\ntimezone = \"Europe/Berlin\"\nshell = \"true\"\n\
                [jobs.tokyo]\nschedule = \"0 12 * * *\"\ntimezone = \"Asia/Tokyo\"\nshell = \"true\"\n";
    let output = next_for(jobs, &["-n", "2", "--from", "2026-12-02"]).stdout;
    let rows: Vec<&str> = output.lines().collect();
    assert!(rows[0].starts_with("JOB     AT  "), "{output}");
    assert!(rows[1].starts_with("tokyo   Wed 2026-12-02 12:00:00 +09:00  "), "{output}");
    assert!(rows[2].starts_with("berlin  Wed 2026-12-02 12:00:00 +01:00  "), "{output}");
    let output = next_for(jobs, &["-n", "2", "--from", "2026-12-02", "--timezone", "America/New_York"]).stdout;
    let rows: Vec<&str> = output.lines().collect();
    assert!(rows[0].starts_with("JOB     AT (America/New_York)"), "{output}");
    assert!(rows[1].starts_with("berlin  Wed 2026-12-02 06:00:00 -05:00  "), "{output}");
    assert!(rows[2].starts_with("tokyo   Wed 2026-12-02 22:00:00 -05:00  "), "{output}");
}

#[test]
fn a_splayed_job_shows_its_scheduled_time_and_start_time() {
    let jobs = "[jobs.a]\nschedule = \"15 2 * * *\"\nsplay = \"10m\"\nshell = \"true\"\n\
                [jobs.b]\nschedule = \"20 2 * * *\"\nshell = \"true\"\n";
    let from = ["-n", "2", "--from", "2026-12-02"];
    let output = next_for(jobs, &from).stdout;
    let rows: Vec<&str> = output.lines().collect();
    assert!(
        rows[0].starts_with("JOB  AT (UTC)                        STARTS                          DUE"),
        "{output}"
    );
    assert!(rows[1].starts_with("a    Wed 2026-12-02 02:15:00 +00:00  Wed 2026-12-02 02:19:07 +00:00  "), "{output}");
    assert!(rows[2].starts_with("b    Wed 2026-12-02 02:20:00 +00:00  Wed 2026-12-02 02:20:00 +00:00  "), "{output}");
    let objects = next_for(jobs, &[&from[..], &["--json"]].concat()).objects();
    assert_eq!(
        (&objects[0]["at"], &objects[0]["starts_at"]),
        (&"2026-12-02T02:15:00Z".into(), &"2026-12-02T02:19:07Z".into())
    );
    assert_eq!(objects[0]["local"], "Wed 2026-12-02 02:15:00 +00:00");
    assert!(objects[1].get("starts_at").is_none(), "{objects:?}");
    assert!(!next_for(jobs, &["b", "-n", "1"]).stdout.contains("STARTS"));
}

#[test]
fn the_table_includes_a_run_that_is_waiting_for_its_splay() {
    let due = (Utc::now() - TimeDelta::seconds(5)).format("%Y-%m-%d %H:%M:%S");
    let jobs = format!("[jobs.a]\nat = \"{due}\"\nsplay = \"10m\"\nshell = \"true\"\n");
    let output = next_for(&jobs, &[]).stdout;
    assert!(output.contains(&due.to_string()) && output.contains("  in "), "{output}");
    assert_eq!(times(&next_for(&jobs, &["--json"])), [""; 0]);
}

#[test]
fn a_job_without_a_schedule_explains_when_it_runs() {
    let jobs = "[jobs.load]\nafter = [\"archive\", \"clean\"]\nshell = \"true\"\n\
                [jobs.archive]\nat = \"2020-01-01\"\nshell = \"true\"\n\
                [jobs.extract]\nschedule = []\nshell = \"true\"\n\
                [jobs.clean]\nat = \"2020-01-01\"\nshell = \"true\"\n\
                [jobs.off]\nschedule = \"@daily\"\nenabled = false\nshell = \"true\"\n";
    let run = |arguments: &[&str]| {
        let output = next_for(jobs, arguments);
        (output.code, output.stdout)
    };
    assert_eq!(
        run(&["load"]),
        (0, "Job load has no schedule of its own. It runs after archive and clean.\n".to_owned())
    );
    assert_eq!(
        run(&["extract"]),
        (0, "Job extract has no schedule of its own. It runs only when triggered manually.\n".to_owned())
    );
    assert_eq!(run(&["clean"]), (0, "No runs are scheduled.\n".to_owned()));
    assert_eq!(run(&[]), (0, "No runs are scheduled.\n".to_owned()));
    for job in ["load", "extract", "clean"] {
        assert_eq!(run(&[job, "--json"]), (0, "[]\n".to_owned()), "{job}");
    }
    let off = next_for(jobs, &["off"]);
    assert!(off.code == 64 && off.stderr.contains("no enabled job named \"off\""), "{off:?}");
}

/// Returns the CPU time of all child processes that have been waited for.
fn cpu_time_of_children() -> Duration {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).unwrap();
    Duration::from_micros((usage.user_time() + usage.system_time()).num_microseconds().cast_unsigned())
}

#[test]
fn extreme_inputs_finish_quickly() {
    let timed = |what: &str, ask: &dyn Fn() -> CommandOutput| {
        let before = cpu_time_of_children();
        let output = ask();
        cpu::assert_within(what, cpu_time_of_children() - before, Duration::from_secs(20));
        output
    };
    for (from, code) in [
        ("0000-01-01", 64),
        ("0000-01-01T00:00:00Z", 0),
        ("9999-12-31", 64),
        ("9999-12-31T23:59:59Z", 0),
        ("9998-12-31T23:59:59", 0),
        ("2100-12-31", 0),
    ] {
        for expression in ["* * * * * *", "0 0 29 2 *", "0 0 1 1 *", "0 0 0 31 12 * 2100", "0 0 L * FRI#5"] {
            let output = timed(from, &|| next(&["--expr", expression, "--from", from, "-n", "100"]));
            assert_eq!(output.code, code, "{from} {expression}: {output:?}");
        }
    }
    assert_eq!(timed("many", &|| next(&["--expr", "* * * * * *", "-n", "10000"])).stdout.lines().count(), 10_001);

    let mut many = String::new();
    for n in 0..1_000 {
        writeln!(many, "[jobs.j{n}]\nschedule = \"{} * * * *\"\nshell = \"true\"", n % 60).unwrap();
    }
    assert_eq!(timed("many jobs", &|| next_for(&many, &["-n", "10000", "--json"])).objects().len(), 10_000);

    let hidden = "[jobs.a]\nschedule = \"* * * * * *\"\nshell = \"true\"\nactive_from = \"2027-01-01\"\n\
                  blackouts = [{ schedule = \"0 0 * * *\", lasts = \"86399s\" }, { schedule = \"59 23 * * *\", lasts = \"1m\" }]\n";
    let output = timed("all is blacked out", &|| next_for(hidden, &[]));
    assert!(output.code == 78 && output.stderr.contains("The blackouts cover every scheduled time"), "{output:?}");
}
