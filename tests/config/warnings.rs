//! The warnings and job summaries of `config::check`.

use cronlatch::config;

use crate::config::fixtures::{HEAD, folder, unscheduled_job, warnings};

#[test]
fn schedule_warnings_include_location_and_fix() {
    let cases: [(&str, &[&str]); 11] = [
        ("schedule = []", &[]),
        (
            "at = \"2020-01-01\"",
            &[
                r#"5:1: jobs.a.at = "2020-01-01": The job has no future scheduled times, so it no longer runs automatically. Use a later date, or remove the job."#,
            ],
        ),
        (
            r#"schedule = "0 0 3 1 1 * 2020""#,
            &[
                r#"5:1: jobs.a.schedule = "0 0 3 1 1 * 2020": The job has no future scheduled times, so it no longer runs automatically. Use a later date, or remove the job."#,
            ],
        ),
        (
            r#"schedule = ["@daily", "0 0 3 1 1 * 2020"]"#,
            &[r#"5:23: jobs.a.schedule[1] = "0 0 3 1 1 * 2020": This expression matches no future time. Remove it."#],
        ),
        (
            "every = \"1m\"\nactive_until = \"2020-01-01\"",
            &[
                r#"6:1: jobs.a.active_until = "2020-01-01": The job has no future scheduled times, so it no longer runs automatically. Use a later date, or remove the job."#,
            ],
        ),
        (
            "every = \"7h\"",
            &[
                r#"5:1: jobs.a.every = "7h": An interval of 7h does not divide a day evenly, so the job runs at different times each day. Use a divisor of 24h, or use `schedule`."#,
            ],
        ),
        ("every = \"7m\"", &[]),
        ("every = \"48h\"", &[]),
        (
            "every = \"1h\"\nsplay = \"2h\"",
            &[
                r#"6:1: jobs.a.splay = "2h": This is longer than the shortest interval between triggers (1h), so a run may not start until the next one is due. Decrease it."#,
            ],
        ),
        (
            "every = \"1h\"\ncatch_up = \"all\"\ncatch_up_max_age = \"10m\"",
            &[
                r#"7:1: jobs.a.catch_up_max_age = "10m": This is shorter than the interval between triggers (1h), so at most one missed trigger is caught up. Increase it to at least "1h"."#,
            ],
        ),
        ("every = \"1h\"\ncatch_up_max_age = \"10m\"\nsplay = \"1h\"", &[]),
    ];
    for (keys, expected) in cases {
        let expected: Vec<String> = expected.iter().map(|line| format!("cronlatch.toml:{line}")).collect();
        assert_eq!(warnings(&unscheduled_job(keys)), expected, "{keys}");
    }
}

#[test]
fn expression_warnings_point_at_the_list_item() {
    let messages = warnings(&unscheduled_job("schedule = [\"@daily\", \"*/7 * * * *\", \"0 0 31 * *\"]"));
    assert_eq!(messages.len(), 2, "{messages:?}");
    assert!(
        messages[0].starts_with("cronlatch.toml:5:23: jobs.a.schedule[1] = \"*/7 * * * *\": The minute step `*/7` "),
        "{messages:?}"
    );
    assert!(messages[1].starts_with("cronlatch.toml:5:38: jobs.a.schedule[2] = \"0 0 31 * *\": "), "{messages:?}");
}

#[test]
fn hosts_and_labels_that_exclude_this_host_cause_no_warning() {
    assert_eq!(
        warnings(&unscheduled_job("schedule = \"@daily\"\nhosts = \"no-such-host\"\nlabels = \"no-such-label\"")),
        [""; 0]
    );
}

#[test]
fn a_warning_about_a_default_is_reported_once_at_its_location() {
    let main = unscheduled_job("[jobs.b]\nshell = \"true\"\n[defaults]\nevery = \"7h\"");
    let messages = warnings(&main);
    assert_eq!(messages.len(), 1, "{messages:?}");
    assert!(messages[0].starts_with("cronlatch.toml:8:1: defaults.every"), "{messages:?}");
}

#[test]
fn check_summarizes_each_job_with_its_location() {
    let main = format!(
        "{HEAD}[jobs.a]\nschedule = \"15 2 * * MON-FRI\"\ntimezone = \"Europe/Berlin\"\nshell = \"true\"\nsplay = \"10m\"\n\
         [jobs.b]\nafter = [\"a\", \"c\", \"d\"]\nshell = \"true\"\nhosts = [\"web-*\", \"db-1\"]\nlabels = \"gpu\"\n\
         [jobs.c]\nshell = \"true\"\nrun_on = \"one\"\nenabled = false\n\
         [jobs.d]\nshell = \"true\"\n[defaults]\nat = \"2090-01-01T03:00:00+01:00\"\n"
    );
    let files = [
        ("cronlatch.toml", main.as_str()),
        ("jobs.d/bad.toml", "[jobs.y]\nshell = \"true\"\n[jobs.z]\nschedule = 3\n"),
    ];
    let folder = folder(&files);
    let checked = config::check(&folder.path().join("cronlatch.toml"));
    let summaries: Vec<(&str, &str, usize, &str)> = checked
        .words
        .iter()
        .map(|summary| {
            (summary.job.as_str(), summary.key.as_str(), summary.position.unwrap().line, summary.words.as_str())
        })
        .collect();
    assert_eq!(
        summaries,
        [
            (
                "a",
                "jobs.a.schedule",
                4,
                "at 02:15 on Monday to Friday, Europe/Berlin + up to 10m splay: starts 4m 07s later"
            ),
            ("b", "jobs.b.after", 9, "after a, c and d; on one host matching web-*, db-1 with label gpu"),
            ("c", "defaults.at", 20, "once, at 2090-01-01 02:00 +00:00; disabled"),
            ("d", "defaults.at", 20, "once, at 2090-01-01 02:00 +00:00"),
        ],
        "jobs in an invalid file are not summarized"
    );
    assert_eq!(checked.words[0].value.as_deref(), Some("\"15 2 * * MON-FRI\""));
    assert_eq!(checked.words[0].file, folder.path().join("cronlatch.toml"));
}
