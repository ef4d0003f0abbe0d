//! Job dependencies (`after`), which are validated once all files have been read.

use std::time::Duration;

use cronlatch::config;
use cronlatch::job::JobName;

use crate::config::fixtures::{
    HEAD, VALID_CONFIG, folder, lines, load, load_valid, names, problems_of, unscheduled_job, warnings, write,
};
use crate::support::cpu;

/// Builds job tables from `(name, keys)` pairs. A job with one line of keys takes four lines.
fn jobs(jobs: &[(&str, &str)]) -> String {
    jobs.iter().map(|(name, keys)| format!("[jobs.{name}]\nshell = \"true\"\n{keys}\n\n")).collect()
}

#[test]
fn invalid_after_lists_are_reported_with_location_and_fix() {
    let cases: [(&str, &[&str]); 6] = [
        (
            "after = []",
            &[
                r#"5:1: jobs.a.after = []: The list is empty. Use `after = "JOB"`, or `schedule = []` for a job that runs only manually."#,
            ],
        ),
        (
            "after = 3",
            &[
                r#"5:1: jobs.a.after = 3: Expected a string or a list of strings, found an integer. Use `after = "..."`."#,
            ],
        ),
        (
            r#"after = [3, "b", ""]"#,
            &[
                "5:10: jobs.a.after[0] = 3: Expected a string, found an integer. Put the value in quotes.",
                r#"5:18: jobs.a.after[2] = "": A job name cannot be blank. Use a different value."#,
            ],
        ),
        (
            r#"after = ["b", "c", "b"]"#,
            &[r#"5:20: jobs.a.after[2] = "b": This job is listed twice. Remove the duplicate."#],
        ),
        (
            r#"after = ["b", "a"]"#,
            &[r#"5:15: jobs.a.after[1] = "a": Job a cannot run after itself. Remove it from `after`."#],
        ),
        (
            r#"after = ["b", "extrakt", "nothing-like-it"]"#,
            &[
                r#"5:15: jobs.a.after[1] = "extrakt": No job has this name. Did you mean "extract"?"#,
                r#"5:26: jobs.a.after[2] = "nothing-like-it": No job has this name. Define the job, or correct the name."#,
            ],
        ),
    ];
    let others = jobs(&["b", "c", "extract"].map(|name| (name, "schedule = []")));
    for (keys, expected) in cases {
        let expected: Vec<String> = expected.iter().map(|line| format!("cronlatch.toml:{line}")).collect();
        assert_eq!(problems_of(&unscheduled_job(&format!("{keys}\n{others}"))), expected, "{keys}");
    }
}

#[test]
fn after_can_name_jobs_in_any_file() {
    let later = "[jobs.load]\nafter = [\"a\", \"extract\"]\nshell = \"true\"\n";
    let first = "[jobs.extract]\nafter = \"a\"\nshell = \"true\"\n";
    let folder = folder(&[("cronlatch.toml", VALID_CONFIG), ("jobs.d/1.toml", later), ("jobs.d/2.toml", first)]);
    let loaded = load(&folder);
    assert_eq!(lines(&folder, &loaded), [""; 0]);
    let after = |n: usize| loaded.jobs[n].after.iter().map(JobName::as_str).collect::<Vec<_>>();
    assert_eq!((names(&loaded), after(0)), (vec!["a", "extract", "load"], vec![]));
    assert_eq!((after(1), after(2)), (vec!["a"], vec!["a", "extract"]));
    assert!(loaded.jobs[2].schedule.is_manual());
}

#[test]
fn a_cycle_is_reported_once_at_the_job_read_last() {
    let cycle = jobs(&[
        ("x", "after = \"z\""),
        ("y", "after = [\"a\", \"x\"]"),
        ("z", "after = \"y\""),
        ("w", "after = \"z\""),
    ]);
    assert_eq!(
        problems_of(&format!("{VALID_CONFIG}{cycle}")),
        [
            r#"cronlatch.toml:16:1: jobs.z.after = "y": These jobs form a dependency cycle: z after y after x after z. Remove one of these dependencies from `after`."#
        ]
    );
    let files = [
        ("cronlatch.toml", VALID_CONFIG.to_owned()),
        ("jobs.d/1.toml", jobs(&[("x", "after = \"y\"")])),
        ("jobs.d/2.toml", jobs(&[("y", "after = \"x\"")])),
    ];
    let folder = folder(&files.each_ref().map(|(name, text)| (*name, text.as_str())));
    let loaded = load(&folder);
    assert_eq!(
        lines(&folder, &loaded),
        [
            r#"jobs.d/2.toml:3:1: jobs.y.after = "x": These jobs form a dependency cycle: y after x after y. Remove one of these dependencies from `after`."#
        ]
    );
    assert_eq!(names(&loaded), ["a", "x"], "only the file that closes the cycle is rejected");
}

#[test]
fn a_very_long_cycle_is_reported_in_one_short_line() {
    let mut text = HEAD.to_owned();
    for n in 0..5_000 {
        text.push_str(&jobs(&[(&format!("j{n:04}"), &format!("after = \"j{:04}\"", (n + 4_999) % 5_000))]));
    }
    let messages = problems_of(&text);
    assert_eq!(messages.len(), 1);
    assert!(
        messages[0].contains(": These 5000 jobs form a dependency cycle: j4999 after j4998 after "),
        "{messages:?}"
    );
    assert!(messages[0].len() < 300, "{messages:?}");
}

#[test]
fn jobs_in_invalid_or_unreadable_files_count_as_known() {
    let main = format!("{VALID_CONFIG}{}", jobs(&[("load", "after = \"extract\"")]));
    let refused = "[jobs.extract]\nschedule = \"@daily\"\nshel = \"true\"\n";
    for (text, problem) in [
        (refused, "jobs.d/1.toml:3:1: jobs.extract.shel: Unknown key. Did you mean `shell`?"),
        (
            "[jobs.ex\n",
            "jobs.d/1.toml:1:9: Invalid TOML: unclosed table, expected `]`. Check this line and the previous one.",
        ),
    ] {
        let folder = folder(&[("cronlatch.toml", &main), ("jobs.d/1.toml", text)]);
        let loaded = load(&folder);
        assert_eq!(lines(&folder, &loaded), [problem]);
        assert_eq!(names(&loaded), ["a", "load"], "an invalid file does not affect other files");
    }
    let folder = folder(&[("cronlatch.toml", &main)]);
    write(folder.path(), "jobs.d/1.toml", b"\xff");
    assert_eq!(
        lines(&folder, &load(&folder)),
        ["jobs.d/1.toml:1:1: Invalid UTF-8 at this position. Save the file as UTF-8."]
    );
}

#[test]
fn upstream_and_downstream_jobs_need_the_same_run_on() {
    let pair = |upstream: &str, own: &str| {
        problems_of(&format!(
            "{VALID_CONFIG}{}[defaults]\nschedule = []",
            jobs(&[("extract", upstream), ("load", &format!("after = \"extract\"\n{own}"))])
        ))
    };
    const EVERY: &str = "run_on = \"every\"";
    assert_eq!(pair("", ""), [""; 0]);
    assert_eq!(pair(EVERY, EVERY), [""; 0]);
    assert_eq!(
        pair(EVERY, ""),
        [
            r#"cronlatch.toml:12:1: jobs.load.after = "extract": Job extract (line 6) runs on every host, but job load runs on one host. Give both jobs the same `run_on`."#
        ]
    );
    assert_eq!(
        pair("", EVERY),
        [
            r#"cronlatch.toml:12:1: jobs.load.after = "extract": Job extract (line 6) runs on one host, but job load runs on every host. Give both jobs the same `run_on`."#
        ]
    );
    let messages = pair("run_on = \"all\"", EVERY);
    assert_eq!(messages.len(), 1, "an invalid `run_on` is not compared: {messages:?}");
}

#[test]
fn check_warns_about_a_disabled_upstream_job() {
    let disabled = jobs(&[("extract", "enabled = false"), ("load", "after = [\"a\", \"extract\"]")]);
    let messages = warnings(&format!("{VALID_CONFIG}{disabled}"));
    let expected = r#"cronlatch.toml:12:15: jobs.load.after[1] = "extract": Job extract (line 6) is disabled, so job load never runs automatically. Enable the upstream job, or disable this job too."#;
    assert!(messages.iter().any(|line| line == expected), "{messages:?}");
    let both = disabled.replace("after = [", "enabled = false\nafter = [");
    assert!(!warnings(&format!("{VALID_CONFIG}{both}")).concat().contains("never runs"));
}

#[test]
fn a_default_after_is_validated_for_each_job() {
    let main =
        unscheduled_job("schedule = \"@daily\"\n[jobs.b]\nshell = \"true\"\n[defaults]\nafter = [\"a\", \"bb\"]");
    assert_eq!(
        problems_of(&main),
        [
            r#"cronlatch.toml:9:15: defaults.after[1] = "bb": No job has this name. Define the job, or correct the name."#
        ]
    );
    let manual = unscheduled_job("[defaults]\nafter = \"a\"");
    assert_eq!(
        problems_of(&manual),
        [r#"cronlatch.toml:6:1: defaults.after = "a": Job a cannot run after itself. Remove it from `after`."#]
    );
}

#[test]
fn thousands_of_unknown_names_are_reported_quickly() {
    let mut text = HEAD.to_owned();
    for n in 0..3_000 {
        text.push_str(&jobs(&[(&format!("job-{n}"), &format!("after = \"unknown-{n}\""))]));
    }
    let folder = folder(&[("cronlatch.toml", &text)]);
    let loaded = cpu::within(Duration::from_secs(20), || config::load(&folder.path().join("cronlatch.toml")));
    assert_eq!(loaded.problems.len(), 3_000);
    assert_eq!(load_valid(&unscheduled_job("schedule = \"@daily\"")).jobs.len(), 1);
}

fn join_problems(definitions: &[(&str, &str)]) -> Vec<String> {
    problems_of(&format!("{VALID_CONFIG}{}", jobs(definitions)))
}

#[test]
fn a_join_whose_last_common_time_has_passed_stays_valid() {
    let (x, y) = ("schedule = '@daily'\nactive_until = 2090-01-01", "schedule = ['0 0 0 2 1 * 2026', '0 1 * * *']");
    let found = warnings(&format!("{VALID_CONFIG}{}", jobs(&[("x", x), ("y", y), ("join", "after = ['x', 'y']")])));
    assert!(found.concat().contains("x and y never share a scheduled time"), "{found:?}");
}

#[test]
fn a_join_is_refused_only_if_its_upstreams_share_no_scheduled_time() {
    const NEVER: Option<&str> = Some("x and y never share a scheduled time.");
    let cron = |expression: &str, zone: &str| format!("schedule = {expression:?}\ntimezone = {zone:?}");
    let (utc, berlin) = (|text| cron(text, "UTC"), |text| cron(text, "Europe/Berlin"));
    let every = |period: &str, offset: &str| format!("every = {period:?}\noffset = {offset:?}");
    let cases = [
        (utc("0 1 * * *"), utc("0 2 * * *"), NEVER),
        (utc("0 1 * * *"), utc("0 * * * *"), None),
        (utc("*/2 * * * * *"), utc("1-59/2 * * * * *"), NEVER),
        (utc("0 0 * * MON"), utc("0 0 * * TUE"), NEVER),
        (utc("@monthly"), utc("@weekly"), None),
        (utc("0 0 29 2 *"), utc("0 0 * * MON"), None),
        (
            utc("*/2 * * * *"),
            "schedule = [\"1-59/2 * * * *\", \"0 0 0 1 1 * 2090\"]\ntimezone = \"UTC\"".to_owned(),
            None,
        ),
        (utc("H H * * *"), utc("H H * * *"), NEVER),
        (utc("H H * * *"), utc("* * * * *"), None),
        (utc("0 5 * * *"), berlin("0 5 * * *"), NEVER),
        (utc("0 4 * * *"), berlin("0 5 * * *"), None),
        (berlin("0 4 * * *"), berlin("0 5 * * *"), NEVER),
        (berlin("0 2 * * *"), berlin("0 3 * * *"), Some("x and y share a scheduled time only when the clocks change.")),
        (berlin("0 14 * * *"), cron("0 9 * * *", "America/New_York"), None),
        (every("7m", "0s"), every("14m", "1m"), NEVER),
        (every("7m", "0s"), every("11m", "1m"), None),
        (every("1h", "30m"), utc("@hourly"), NEVER),
        (every("7m", "0s"), utc("@yearly"), None),
        ("at = 2090-01-01T01:00:00Z".to_owned(), utc("0 1 * * *"), None),
        ("at = 2090-01-01T01:00:00Z".to_owned(), utc("0 1 2 * *"), NEVER),
        ("at = 2020-01-01T01:00:00Z".to_owned(), utc("0 1 * * *"), None),
        ("schedule = []".to_owned(), utc("0 1 * * *"), Some("x has no schedule")),
        (format!("{}\nenabled = false", utc("0 1 * * *")), utc("0 2 * * *"), None),
    ];
    for (x, y, expected) in cases {
        let found = join_problems(&[("x", &x), ("y", &y), ("join", "after = [\"x\", \"y\"]")]);
        assert_eq!(found.len(), usize::from(expected.is_some()), "{x} and {y}: {found:?}");
        assert!(found.concat().contains(expected.unwrap_or_default()), "{x} and {y}: {found:?}");
    }
}

#[test]
fn a_join_is_checked_against_the_schedules_at_the_start_of_its_chains() {
    let diamond = [("x", "schedule = []"), ("left", "after = \"x\""), ("join", "after = [\"left\", \"x\"]")];
    assert_eq!(join_problems(&diamond), [""; 0]);
    // Any two of these schedules share a time, but not all three.
    let found = join_problems(&[
        ("join", "after = [\"xy\", \"z\"]"),
        ("x", "schedule = \"0 4,5 * * *\""),
        ("y", "schedule = \"0 5,6 * * *\""),
        ("z", "schedule = \"0 4,6 * * *\""),
        ("xy", "after = [\"x\", \"y\"]"),
        ("later", "after = [\"join\", \"x\"]"),
    ]);
    let expected = "cronlatch.toml:8:16: jobs.join.after[1] = \"z\": Job join needs all its upstream jobs to succeed for \
                    the same scheduled time, but x, y and z never share a scheduled time. Give them a common scheduled \
                    time, or make one of them run after the other.";
    assert_eq!(found, [expected]);
}

#[test]
fn same_host_needs_one_host_to_follow() {
    const DAILY: &str = "schedule = '@daily'";
    const ON_A: &str = "schedule = '@daily'\nhosts = 'a'";
    const FOLLOWS: &str = "after = 'up'\nsame_host = true";
    const JOINS: &str = "after = ['up', 'other']\nsame_host = true";
    let problems = |list: &[(&str, &str)]| problems_of(&format!("{HEAD}{}", jobs(list)));
    for valid in [
        &[("up", DAILY), ("down", FOLLOWS)][..],
        &[("up", DAILY), ("other", FOLLOWS), ("down", JOINS)],
        &[("up", ON_A), ("other", ON_A), ("down", JOINS)],
        &[("up", ON_A), ("down", &format!("{FOLLOWS}\nhosts = 'a*'"))],
        &[("up", DAILY), ("down", "after = 'up'\n[defaults]\nsame_host = true")],
    ] {
        assert_eq!(problems(valid), [""; 0], "{valid:?}");
    }
    for (invalid, expected) in [
        (&[("up", "schedule = '@daily'\nsame_host = true")][..], "no effect without `after`"),
        (&[("up", DAILY), ("down", &format!("{FOLLOWS}\nprefer_hosts = 'a'"))], "without `same_host = false`"),
        (&[("up", DAILY), ("other", DAILY), ("down", JOINS)], "up and other may run on different hosts"),
        (&[("up", ON_A), ("down", &format!("{FOLLOWS}\nhosts = 'b*'"))], "excludes a, on which up may run"),
    ] {
        let problems = problems(invalid);
        assert!(matches!(&problems[..], [only] if only.contains(expected)), "{invalid:?}: {problems:?}");
    }
}
