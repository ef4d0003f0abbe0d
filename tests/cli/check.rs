//! Tests of `cronlatch check`.

use serde_json::Value;

use crate::cli::run_cli;
use crate::support::fleet::Fleet;

#[test]
fn check_escapes_direction_controls_and_keeps_its_json_valid() {
    let fleet = Fleet::new();
    let job = "[jobs.\"a\u{202e}b\"]\nschedule = \"@daily\"\nshell = \"true\"\nuser = \"root\"\n";
    fleet.configure("a", &format!("[database]\nurl = \"sqlite:///tmp/never-made.db\"\n{job}"));
    let config = fleet.config_path("a");
    assert!(run_cli(&config, &["check"]).stdout.starts_with("a\\u{202e}b: "));
    assert_eq!(run_cli(&config, &["check", "--json"]).objects()[0]["job"], "a\u{202e}b");
}

#[test]
fn check_json_gives_the_location_of_each_problem_and_warning() {
    let fleet = Fleet::new();
    let head = "[database]\nurl = \"sqlite:///tmp/never-made.db\"\n[jobs.a]\nschedule = \"@daily\"\n";
    fleet.configure("a", &format!("{head}command = [\"/no/such/program\"]\nuser = \"root\"\n"));
    let config = fleet.config_path("a");
    let output = run_cli(&config, &["check"]);
    assert_eq!(output.code, 0, "{output:?}");
    assert!(output.stdout.starts_with(&format!("warning: {}:5:1: jobs.a.command", config.display())), "{output:?}");
    assert!(output.stdout.contains(": 1 job, no problems, 1 warning\n"), "{output:?}");
    let output = run_cli(&config, &["check", "--json"]);
    assert_eq!((output.code, output.objects().len(), &output.objects()[0]["severity"]), (0, 2, &"warning".into()));

    fleet.configure("a", &format!("{head}command = [\"true\"]\noverlap = \"always\"\n"));
    let output = run_cli(&config, &["check", "--json"]);
    assert_eq!((output.code, output.stderr.as_str()), (78, "cronlatch: found 1 problem in the configuration\n"));
    let problem = &output.objects()[0];
    let expected = [
        ("severity", "error".into()),
        ("file", config.to_str().unwrap().into()),
        ("line", 6.into()),
        ("column", 1.into()),
        ("key", "jobs.a.overlap".into()),
        ("value", "\"always\"".into()),
        ("wrong", "Unknown value.".into()),
        ("remedy", "Use \"skip\", \"wait\" or \"replace\".".into()),
    ];
    for (name, value) in expected {
        let value: Value = value;
        assert_eq!(problem[name], value, "{name}");
    }
    assert!(problem["problem"].as_str().unwrap().ends_with("Use \"skip\", \"wait\" or \"replace\"."));
}

const JOBS: &str = "[database]\nurl = \"sqlite:///tmp/never-made.db\"\n\
                    [jobs.load]\nafter = \"extract\"\nshell = \"true\"\nrun_on = \"every\"\n\
                    [jobs.extract]\nschedule = \"15 2 * * MON-FRI\"\nshell = \"true\"\nrun_on = \"every\"\n";

#[test]
fn check_describes_each_job_between_the_warnings_and_the_summary() {
    let fleet = Fleet::new();
    fleet.configure(
        "a",
        &format!(
            "{JOBS}[jobs.x]\nshell = \"true\"\nschedule = []\nlimits.memory = \"1G\"\n[defaults]\nuser = \"root\"\n"
        ),
    );
    let config = fleet.config_path("a");
    let output = run_cli(&config, &["check"]);
    let lines: Vec<&str> = output.stdout.lines().collect();
    assert!(lines[0].starts_with(&format!("warning: {}:14:1: jobs.x.limits", config.display())), "{output:?}");
    assert_eq!(
        lines[1..4],
        [
            "extract: at 02:15 on Monday to Friday, UTC; on every host",
            "load: after extract; on every host",
            "x: only when triggered manually",
        ]
    );
    assert_eq!(lines[4], format!("{}: 3 jobs, no problems, 1 warning", config.display()));
}

#[test]
fn with_problems_check_describes_jobs_only_in_json() {
    let fleet = Fleet::new();
    fleet.configure("a", &format!("{JOBS}[defaults]\nuser = \"root\"\n"));
    let config = fleet.config_path("a");
    let bad = config.with_file_name("jobs.d").join("bad.toml");
    std::fs::create_dir_all(bad.parent().unwrap()).unwrap();
    std::fs::write(&bad, "[jobs.bad]\nschedule = \"@daily\"\nsplay = 3\nshell = \"true\"\n").unwrap();
    let output = run_cli(&config, &["check"]);
    assert_eq!((output.code, output.stdout.lines().count()), (78, 1), "{output:?}");

    let output = run_cli(&config, &["check", "--json"]);
    assert_eq!(output.code, 78);
    let objects = output.objects();
    let severities: Vec<&Value> = objects.iter().map(|object| &object["severity"]).collect();
    assert_eq!(severities, ["error", "info", "info"]);
    let expected: [(&str, Value); 8] = [
        ("severity", "info".into()),
        ("file", config.to_str().unwrap().into()),
        ("line", 8.into()),
        ("column", 1.into()),
        ("key", "jobs.extract.schedule".into()),
        ("value", "\"15 2 * * MON-FRI\"".into()),
        ("job", "extract".into()),
        ("words", "at 02:15 on Monday to Friday, UTC; on every host".into()),
    ];
    let info = objects[1].as_object().unwrap();
    assert_eq!(info.len(), expected.len(), "{info:?}");
    for (name, value) in expected {
        assert_eq!(info[name], value, "{name}");
    }
}

#[test]
fn the_outage_tolerance_is_that_of_the_most_sensitive_job() {
    let fleet = Fleet::new();
    let job = |name: &str, ttl: &str, more: &str| {
        format!(
            "[jobs.{name}]\nschedule = \"@daily\"\nshell = \"true\"\nttl = \"{ttl}\"\nheartbeat = \"3s\"\nkill_grace = \"1s\"\n{more}\n"
        )
    };
    let jobs = [
        job("roomy", "1h", ""),
        job("tight", "24s", ""),
        job("off", "12s", "enabled = false"),
        job("unstoppable", "12s", "on_lease_lost = \"continue\""),
    ];
    fleet.configure("a", &format!("[database]\nurl = \"sqlite:///tmp/never-made.db\"\n{}", jobs.concat()));
    let output = run_cli(&fleet.config_path("a"), &["check"]);
    assert!(output.stdout.ends_with("survive a database outage of up to 17s (limited by tight).\n"), "{output:?}");
}
