//! Handling of missed triggers: `catch_up` and its related keys.

use cronlatch::job::CatchUp;

use crate::config::fixtures::{load_valid, problems_of, secs, unscheduled_job};

#[test]
fn invalid_catch_up_keys_are_reported_with_location_and_fix() {
    const NEEDS_SCHEDULE: &str =
        "This key has no effect without `schedule`, `every` or `at`. Set `schedule`, `every` or `at`, or remove";
    const NEEDS_ALL: &str = r#"This key has no effect without `catch_up = "all"`. Set `catch_up = "all"`, or remove"#;
    let cases: [(&str, Vec<String>); 6] = [
        (
            "schedule = \"@hourly\"\ncatch_up_max_runs = 3\ncatch_up_spacing = \"1m\"",
            vec![
                format!("6:1: jobs.a.catch_up_max_runs = 3: {NEEDS_ALL} `catch_up_max_runs`."),
                format!(r#"7:1: jobs.a.catch_up_spacing = "1m": {NEEDS_ALL} `catch_up_spacing`."#),
            ],
        ),
        (
            "schedule = \"@hourly\"\ncatch_up = \"all\"\ncatch_up_max_runs = 1001\ncatch_up_spacing = \"25h\"",
            vec![
                "7:1: jobs.a.catch_up_max_runs = 1001: The value is out of range. Use an integer from 1 to 1000."
                    .to_owned(),
                r#"8:1: jobs.a.catch_up_spacing = "25h": The duration must be at most 1d. Use at most `catch_up_spacing = "1d"`."#
                    .to_owned(),
            ],
        ),
        (
            "schedule = \"@hourly\"\ncatch_up = \"none\"\ncatch_up_max_runs = 0",
            vec![
                "7:1: jobs.a.catch_up_max_runs = 0: The value is out of range. Use an integer from 1 to 1000."
                    .to_owned(),
            ],
        ),
        (
            "schedule = \"@hourly\"\ncatch_up = 1\ncatch_up_max_runs = 2",
            vec![
                r#"6:1: jobs.a.catch_up = 1: Expected a string, found an integer. Use "latest", "none" or "all"."#
                    .to_owned(),
            ],
        ),
        (
            "after = \"b\"\ncatch_up = \"all\"\ncatch_up_max_age = \"1h\"\ncatch_up_max_runs = 2\ncatch_up_spacing = \"1m\"",
            vec![
                format!(r#"6:1: jobs.a.catch_up = "all": {NEEDS_SCHEDULE} `catch_up`."#),
                format!(r#"7:1: jobs.a.catch_up_max_age = "1h": {NEEDS_SCHEDULE} `catch_up_max_age`."#),
                format!("8:1: jobs.a.catch_up_max_runs = 2: {NEEDS_SCHEDULE} `catch_up_max_runs`."),
                format!(r#"9:1: jobs.a.catch_up_spacing = "1m": {NEEDS_SCHEDULE} `catch_up_spacing`."#),
            ],
        ),
        ("catch_up = \"none\"\nschedule = []", vec![format!(r#"5:1: jobs.a.catch_up = "none": {NEEDS_SCHEDULE} `catch_up`."#)]),
    ];
    for (keys, expected) in cases {
        let expected: Vec<String> = expected.iter().map(|line| format!("cronlatch.toml:{line}")).collect();
        let main = unscheduled_job(&format!("{keys}\n[jobs.b]\nshell = \"true\"\nschedule = \"@daily\"\n"));
        assert_eq!(problems_of(&main), expected, "{keys}");
    }
}

#[test]
fn catch_up_all_accepts_max_runs_and_spacing() {
    let catch_up =
        |keys: &str| load_valid(&unscheduled_job(&format!("schedule = \"@hourly\"\n{keys}"))).jobs[0].catch_up;
    assert_eq!(catch_up(""), CatchUp::Latest);
    assert_eq!(catch_up("catch_up = \"none\""), CatchUp::None);
    assert_eq!(catch_up("catch_up = \"all\""), CatchUp::All { max_runs: 10, spacing: secs(0) });
    assert_eq!(
        catch_up("catch_up = \"all\"\ncatch_up_max_runs = 1000\ncatch_up_spacing = \"24h\""),
        CatchUp::All { max_runs: 1_000, spacing: secs(86_400) }
    );
    let defaults = "[defaults]\ncatch_up_max_runs = 3\ncatch_up_spacing = \"5s\"";
    assert_eq!(catch_up(defaults), CatchUp::Latest);
    assert_eq!(catch_up(&format!("catch_up = \"all\"\n{defaults}")), CatchUp::All { max_runs: 3, spacing: secs(5) });
}

#[test]
fn max_age_defaults_to_a_day_for_all_and_otherwise_to_half_a_period() {
    let age = |keys: &str| load_valid(&unscheduled_job(keys)).jobs[0].catch_up_max_age;
    assert_eq!(age("every = \"1h\""), secs(1_800));
    assert_eq!(age("every = \"1h\"\ncatch_up = \"none\""), secs(1_800));
    assert_eq!(
        age("every = \"1h\"\ncatch_up = \"all\""),
        secs(86_400),
        "half a period would cover at most one trigger"
    );
    assert_eq!(age("every = \"1s\""), secs(300));
    assert_eq!(age("at = \"2030-01-01\""), secs(86_400));
    assert_eq!(age("every = \"1h\"\ncatch_up = \"all\"\ncatch_up_max_age = \"3h\""), secs(10_800));
}
