//! When a job is triggered: `schedule`, `every`, `at`, active periods, blackouts, clock changes and splay.

use std::time::Duration;

use cronlatch::job::start_delay;

use crate::config::fixtures::{HEAD, load_valid, manual_job, problems_of, scheduled_times, secs, unscheduled_job};

/// Invalid job keys, which start on line 5, and the expected messages.
const INVALID_KEYS: [(&str, &[&str]); 40] = [
    (
        r#"every = "0s""#,
        &[r#"5:1: jobs.a.every = "0s": The duration must be at least 1s. Use a value such as `every = "30s"`."#],
    ),
    (
        r#"every = "1500ms""#,
        &[
            r#"5:1: jobs.a.every = "1500ms": Fractional seconds are not supported. Use whole seconds, as in `every = "2s"`."#,
        ],
    ),
    ("every = 300", &[r#"5:1: jobs.a.every = 300: The duration has no unit. For seconds, use `every = "5m"`."#]),
    (
        r#"every = "*/5 * * * *""#,
        &[
            r#"5:1: jobs.a.every = "*/5 * * * *": Invalid duration: expected number at 0. Use a value such as `every = "30s"`."#,
        ],
    ),
    (
        "every = \"1m\"\noffset = \"1m\"",
        &[
            r#"6:1: jobs.a.offset = "1m": The offset must be shorter than the interval (60s). Use "0s", which is equivalent."#,
        ],
    ),
    (
        "every = \"1m\"\noffset = \"200ms\"",
        &[
            r#"6:1: jobs.a.offset = "200ms": Fractional seconds are not supported. Use whole seconds, as in `offset = "1s"`."#,
        ],
    ),
    (
        "every = \"1m\"\noffset = 3",
        &[r#"6:1: jobs.a.offset = 3: The duration has no unit. For seconds, use `offset = "3s"`."#],
    ),
    (
        "offset = \"3s\"\nschedule = []",
        &[r#"5:1: jobs.a.offset = "3s": This key has no effect without `every`. Set `every`, or remove `offset`."#],
    ),
    (
        "schedule = \"@daily\"\noffset = \"3s\"",
        &[r#"6:1: jobs.a.offset = "3s": This key has no effect without `every`. Set `every`, or remove `offset`."#],
    ),
    (
        "schedule = \"@daily\"\nevery = \"1h\"",
        &[r#"6:1: jobs.a.every = "1h": This key cannot be combined with `schedule` (line 5). Remove one of them."#],
    ),
    (
        "after = \"b\"\nat = 2030-01-01\nevery = \"1h\"",
        &[
            "6:1: jobs.a.at = 2030-01-01: This key cannot be combined with `every` (line 7). Remove one of them.",
            r#"5:1: jobs.a.after = "b": This key cannot be combined with `every` (line 7). Remove one of them."#,
        ],
    ),
    (
        "schedule = 3",
        &[
            r#"5:1: jobs.a.schedule = 3: Expected a string or a list of strings, found an integer. Use `schedule = "..."`."#,
        ],
    ),
    (
        r#"schedule = ["@daily", "0 0 30 2 *", 3]"#,
        &[
            "5:37: jobs.a.schedule[2] = 3: Expected a string, found an integer. See docs/configuration.md for the values of this key.",
        ],
    ),
    (
        "timezone = \"Europe/Berlin\"\nschedule = [\"@daily\", \"0 0 30 2 *\", \"0 0 3 1 1 * 2020\", \"60 * * * *\"]",
        &[
            r#"6:23: jobs.a.schedule[1] = "0 0 30 2 *": The expression "0 0 30 2 *" never matches: no such time exists in Europe/Berlin from 1970 to 2100. Correct the day of month, the month or the year."#,
            r#"6:57: jobs.a.schedule[3] = "60 * * * *": Invalid minute "60". The value 60 is out of range. Use 0-59."#,
        ],
    ),
    (
        r#"at = "tomorrow""#,
        &[
            r#"5:1: jobs.a.at = "tomorrow": Invalid date or time. Use a timestamp (2027-01-01T03:00:00+01:00), a local time (2027-01-01T03:00:00) or a date (2027-01-01)."#,
        ],
    ),
    (
        "at = 03:00:00",
        &["5:1: jobs.a.at = 03:00:00: Invalid date or time. Use a timestamp (2027-01-01T03:00:00+01:00), a local \
             time (2027-01-01T03:00:00) or a date (2027-01-01)."],
    ),
    (
        "at = 3",
        &[
            r#"5:1: jobs.a.at = 3: Expected a date or time, found an integer. Use a value such as `at = "2027-01-01T03:00:00+01:00"`."#,
        ],
    ),
    (
        r#"at = "2027-01-01T03:00:00.5Z""#,
        &[r#"5:1: jobs.a.at = "2027-01-01T03:00:00.5Z": Fractional seconds are not supported. Use whole seconds."#],
    ),
    (
        r#"at = "9999-01-01""#,
        &[
            r#"5:1: jobs.a.at = "9999-01-01": The year is out of range. Use a year from 1970 to 2100, or remove the key."#,
        ],
    ),
    (
        "timezone = \"Europe/Berlin\"\nat = 2027-03-28T02:30:00",
        &["6:1: jobs.a.at = 2027-03-28T02:30:00: This time does not exist in Europe/Berlin because of a clock \
             change. Include a UTC offset, as in `2027-03-28T03:00:00+02:00`."],
    ),
    (
        "timezone = \"Europe/Berlin\"\nat = \"2026-10-25T02:30\"",
        &[
            r#"6:1: jobs.a.at = "2026-10-25T02:30": This time occurs twice in Europe/Berlin because of a clock change. Use `2026-10-25T02:30:00+02:00` or `2026-10-25T02:30:00+01:00`."#,
        ],
    ),
    (
        "schedule = \"@daily\"\nblackouts = [{ schedule = \"@daily\", lasts = \"9000h\" }]",
        &[
            r#"6:37: jobs.a.blackouts[0].lasts = "9000h": The duration must be at most 366d. Use at most `lasts = "366d"`."#,
        ],
    ),
    (r#"dst_gap = "jump""#, &[r#"5:1: jobs.a.dst_gap = "jump": Unknown value. Use "run" or "skip"."#]),
    (r#"dst_fold = "last""#, &[r#"5:1: jobs.a.dst_fold = "last": Unknown value. Use "first", "second" or "both"."#]),
    (
        "every = \"1h\"\ndst_gap = \"run\"\ndst_fold = \"first\"",
        &[
            r#"6:1: jobs.a.dst_gap = "run": This key has no effect without `schedule`. Set `schedule`, or remove `dst_gap`."#,
            r#"7:1: jobs.a.dst_fold = "first": This key has no effect without `schedule`. Set `schedule`, or remove `dst_fold`."#,
        ],
    ),
    (
        "schedule = \"@daily\"\nsplay = \"500ms\"",
        &[
            r#"6:1: jobs.a.splay = "500ms": Fractional seconds are not supported. Use whole seconds, as in `splay = "1s"`."#,
        ],
    ),
    (
        "schedule = \"@daily\"\nsplay = 5",
        &[r#"6:1: jobs.a.splay = 5: The duration has no unit. For seconds, use `splay = "5s"`."#],
    ),
    (
        "schedule = []\nsplay = \"5s\"\nactive_from = \"2027-01-01\"\nactive_until = \"2028-01-01\"\nblackouts = []\ndst_gap = \"run\"",
        &[
            r#"6:1: jobs.a.splay = "5s": This key has no effect without `schedule`, `every` or `at`. Set `schedule`, `every` or `at`, or remove `splay`."#,
            r#"7:1: jobs.a.active_from = "2027-01-01": This key has no effect without `schedule`, `every` or `at`. Set `schedule`, `every` or `at`, or remove `active_from`."#,
            r#"8:1: jobs.a.active_until = "2028-01-01": This key has no effect without `schedule`, `every` or `at`. Set `schedule`, `every` or `at`, or remove `active_until`."#,
            "9:1: jobs.a.blackouts = []: This key has no effect without `schedule`, `every` or `at`. Set \
             `schedule`, `every` or `at`, or remove `blackouts`.",
            r#"10:1: jobs.a.dst_gap = "run": This key has no effect without `schedule`. Set `schedule`, or remove `dst_gap`."#,
        ],
    ),
    (
        "schedule = \"@daily\"\nactive_from = true",
        &[
            r#"6:1: jobs.a.active_from = true: Expected a date or time, found a boolean. Use a value such as `active_from = "2027-01-01T03:00:00+01:00"`."#,
        ],
    ),
    (
        "schedule = \"@daily\"\nactive_until = \"0001-01-01\"",
        &[
            r#"6:1: jobs.a.active_until = "0001-01-01": The year is out of range. Use a year from 1970 to 2100, or remove the key."#,
        ],
    ),
    (
        "schedule = \"@daily\"\ntimezone = \"Europe/Berlin\"\nactive_from = \"2027-03-28T02:00\"\nactive_until = \"2027-10-31T02:00\"",
        &[
            r#"7:1: jobs.a.active_from = "2027-03-28T02:00": This time does not exist in Europe/Berlin because of a clock change. Include a UTC offset, as in `2027-03-28T03:00:00+02:00`."#,
            r#"8:1: jobs.a.active_until = "2027-10-31T02:00": This time occurs twice in Europe/Berlin because of a clock change. Use `2027-10-31T02:00:00+02:00` or `2027-10-31T02:00:00+01:00`."#,
        ],
    ),
    (
        "schedule = \"@daily\"\nactive_until = \"2027-01-01\"\nactive_from = \"2027-01-02\"",
        &[
            r#"6:1: jobs.a.active_until = "2027-01-01": This must be later than `active_from` (line 7). Swap the two values, or remove one."#,
        ],
    ),
    (
        "schedule = \"@daily\"\nblackouts = \"2027-12-24\"",
        &[r#"6:1: jobs.a.blackouts = "2027-12-24": Expected a list of tables, found a string. SHAPE"#],
    ),
    (
        "schedule = \"@daily\"\nblackouts = [\n{ from = \"2027-12-24\" },\n{ until = 1 },\n3,\n{},\n{ schedule = \"@daily\" },\n{ lasts = \"1h\" },\n{ lasts = \"1h\", from = \"2027-12-24\" }]",
        &[
            "7:1: jobs.a.blackouts[0]: The blackout is missing `until`. SHAPE",
            "8:1: jobs.a.blackouts[1]: The blackout is missing `from`. SHAPE",
            r#"8:3: jobs.a.blackouts[1].until = 1: Expected a date or time, found an integer. Use a value such as `until = "2027-01-01T03:00:00+01:00"`."#,
            "9:1: jobs.a.blackouts[2] = 3: Expected a table, found an integer. SHAPE",
            "10:1: jobs.a.blackouts[3]: The blackout is empty. SHAPE",
            "11:1: jobs.a.blackouts[4]: The blackout is missing `lasts`. SHAPE",
            "12:1: jobs.a.blackouts[5]: The blackout is missing `schedule`. SHAPE",
            "13:1: jobs.a.blackouts[6]: A blackout takes either `from` and `until`, or `schedule` and `lasts`, but \
             not both. SHAPE",
        ],
    ),
    (
        "schedule = \"@daily\"\nblackouts = [{ form = \"2027-12-24\", until = \"2027-12-25\" }]",
        &[r#"6:16: jobs.a.blackouts[0].form: Unknown key. Did you mean `from`?"#],
    ),
    (
        "schedule = \"@daily\"\nblackouts = [{ from = \"2027-12-24\", until = \"2027-12-25\", splay = \"1m\" }]",
        &["6:59: jobs.a.blackouts[0].splay: This key is not valid in an entry of a job's `blackouts`. It belongs \
             in a job."],
    ),
    (
        "schedule = \"@daily\"\nblackouts = [{ schedule = [\"@daily\"], lasts = \"0s\" }]",
        &[
            "6:16: jobs.a.blackouts[0].schedule = [\"@daily\"]: Expected a string, found a list. Use one quoted \
             string.",
            r#"6:39: jobs.a.blackouts[0].lasts = "0s": The duration must be at least 1s. Use a value such as `lasts = "30s"`."#,
        ],
    ),
    (
        "schedule = \"@daily\"\ntimezone = \"Europe/Berlin\"\nblackouts = [\n{ schedule = \"@often\", lasts = \"1h\" },\n{ schedule = \"@daily\", lasts = \"2h\" },\n{ from = \"2027-12-25\", until = \"2027-12-24\" },\n{ from = \"2027-03-28T02:30\", until = \"2027-10-31T02:30\" }]",
        &[
            r#"8:3: jobs.a.blackouts[0].schedule = "@often": Cannot use "@often". The supported shorthands are @hourly, @daily, @midnight, @weekly, @monthly, @yearly and @annually."#,
            r#"10:24: jobs.a.blackouts[2].until = "2027-12-24": This must be later than `from`. Swap or correct the two values."#,
            r#"11:3: jobs.a.blackouts[3].from = "2027-03-28T02:30": This time does not exist in Europe/Berlin because of a clock change. Include a UTC offset, as in `2027-03-28T03:00:00+02:00`."#,
            r#"11:30: jobs.a.blackouts[3].until = "2027-10-31T02:30": This time occurs twice in Europe/Berlin because of a clock change. Use `2027-10-31T02:30:00+02:00` or `2027-10-31T02:30:00+01:00`."#,
        ],
    ),
    (
        "schedule = \"@daily\"\nblackouts = [{ schedule = \"0 0 * * *\", lasts = \"2h\" }]",
        &[
            r#"6:1: jobs.a.blackouts = [{ schedule = "0 0 * * *", lasts = "2h" }]: The blackouts cover every scheduled time. Shorten or remove a blackout."#,
        ],
    ),
    (
        "schedule = \"@daily\"\nblackouts = [{ schedule = \"* * 1-20 * *\", lasts = \"1m\" }]",
        &[
            r#"6:1: jobs.a.blackouts = [{ schedule = "* * 1-20 * *", lasts = "1m" }]: A recurring blackout starts more than 300 times in a row without a gap. Make it start less often and last longer, as in `{ schedule = "0 0 1 * *", lasts = "20d" }`."#,
        ],
    ),
];

#[test]
fn invalid_schedule_keys_are_reported_with_location_and_fix() {
    const SHAPE: &str = r#"Use list entries such as `{ from = "2027-12-24", until = "2027-12-26" }` or `{ schedule = "0 22 * * FRI", lasts = "58h" }`."#;
    for (keys, expected) in INVALID_KEYS {
        let mut messages = problems_of(&manual_job(keys));
        let mut expected: Vec<String> =
            expected.iter().map(|line| format!("cronlatch.toml:{}", line.replace("SHAPE", SHAPE))).collect();
        messages.sort();
        expected.sort();
        assert_eq!(messages, expected, "{keys}");
    }
}

#[test]
fn schedule_every_and_at_determine_the_scheduled_times() {
    let next = |keys: &str| scheduled_times(&load_valid(&manual_job(keys)).jobs[0], "2027-06-01", 2);
    assert_eq!(next("schedule = \"15 2 * * *\""), ["2027-06-01T02:15:00Z", "2027-06-02T02:15:00Z"]);
    assert_eq!(
        next("schedule = [\"15 2 * * *\", \"0 0 12 * * *\"]\ntimezone = \"Asia/Tokyo\""),
        ["2027-06-01T03:00:00Z", "2027-06-01T17:15:00Z"]
    );
    assert_eq!(next("every = \"90s\""), ["2027-06-01T00:01:30Z", "2027-06-01T00:03:00Z"]);
    assert_eq!(next("every = \"90s\"\noffset = \"10s\""), ["2027-06-01T00:00:10Z", "2027-06-01T00:01:40Z"]);
    for at in
        ["\"2027-06-03T04:00:00+02:00\"", "2027-06-03T04:00:00+02:00", "2027-06-03T04:00:00", "\"2027-06-03 04:00\""]
    {
        assert_eq!(next(&format!("at = {at}\ntimezone = \"Europe/Berlin\"")), ["2027-06-03T02:00:00Z"], "{at}");
    }
    assert_eq!(next("at = 2027-06-03\ntimezone = \"Europe/Berlin\""), ["2027-06-02T22:00:00Z"]);
    assert_eq!(next("schedule = []"), [""; 0]);
    assert_eq!(next(""), [""; 0]);
    assert_eq!(next("at = \"2020-01-01\""), [""; 0], "a past `at` must not prevent startup");
}

#[test]
fn any_trigger_key_of_a_job_replaces_any_trigger_key_in_the_defaults() {
    const TRIGGER_KEYS: [&str; 4] = ["schedule = \"@daily\"", "every = \"1m\"", "at = \"2028-01-01\"", "after = \"z\""];
    for defaults in TRIGGER_KEYS {
        for own in TRIGGER_KEYS {
            let keys = format!("{own}\n[jobs.z]\nschedule = \"@weekly\"\nshell = \"true\"\n[defaults]\n{defaults}");
            assert_eq!(
                load_valid(&unscheduled_job(&keys)).jobs[0].schedule,
                load_valid(&unscheduled_job(&without_defaults(own))).jobs[0].schedule,
                "{keys}"
            );
        }
        let inherited = format!("[jobs.z]\nschedule = \"@weekly\"\nshell = \"true\"\n[defaults]\n{defaults}");
        let (inherited, own) =
            (load_valid(&unscheduled_job(&inherited)), load_valid(&unscheduled_job(&without_defaults(defaults))));
        assert_eq!(
            (&inherited.jobs[0].schedule, &inherited.jobs[0].after),
            (&own.jobs[0].schedule, &own.jobs[0].after)
        );
    }
    let two = "[defaults]\nschedule = \"@daily\"\nevery = \"1m\"";
    assert_eq!(
        problems_of(&unscheduled_job(two)),
        [
            r#"cronlatch.toml:7:1: defaults.every = "1m": This key cannot be combined with `schedule` (line 6). Remove one of them."#
        ]
    );
}

fn without_defaults(trigger_key: &str) -> String {
    format!("{trigger_key}\n[jobs.z]\nschedule = \"@weekly\"\nshell = \"true\"")
}

#[test]
fn defaults_are_ignored_by_jobs_that_they_do_not_apply_to() {
    let defaults = "[defaults]\noffset = \"5s\"\ndst_gap = \"skip\"\ndst_fold = \"both\"\nsplay = \"10m\"\n\
                    active_from = \"2027-07-01\"\nblackouts = [{ from = \"2027-07-01\", until = \"2027-07-01\" }]\n";
    let jobs = "schedule = []\n[jobs.b]\nevery = \"1h\"\nshell = \"true\"\n[jobs.c]\nafter = \"b\"\nshell = \"true\"\n";
    let loaded = load_valid(&unscheduled_job(&format!("{jobs}{defaults}")));
    let [a, b, c] = &loaded.jobs[..] else { panic!("three jobs") };
    assert!(a.schedule.is_manual() && c.schedule.is_manual());
    assert_eq!((a.start_delay, c.start_delay), (Duration::ZERO, Duration::ZERO), "splay needs scheduled times");
    assert_eq!(scheduled_times(b, "2027-06-01", 1), ["2027-07-02T00:00:05Z"]);
    assert_eq!(b.start_delay, start_delay(&b.name, secs(600)));
    assert_ne!(b.start_delay, Duration::ZERO);

    let too_late = format!("schedule = []\n[jobs.b]\nevery = \"5s\"\nshell = \"true\"\n{defaults}");
    assert_eq!(
        problems_of(&unscheduled_job(&too_late)),
        [
            r#"cronlatch.toml:10:1: defaults.offset = "5s": The offset must be shorter than the interval (5s). Use "0s", which is equivalent."#
        ]
    );
}

#[test]
fn an_active_period_includes_its_start_and_all_of_its_end_date() {
    let next = |keys: &str| {
        let job = &load_valid(&unscheduled_job(&format!("every = \"12h\"\ntimezone = \"Europe/Berlin\"\n{keys}"))).jobs
            [0]
        .clone();
        scheduled_times(job, "2027-06-01", 9)
    };
    assert_eq!(
        next("active_from = \"2027-06-10\"\nactive_until = 2027-06-11"),
        ["2027-06-10T00:00:00Z", "2027-06-10T12:00:00Z", "2027-06-11T00:00:00Z", "2027-06-11T12:00:00Z"]
    );
    assert_eq!(
        next("active_from = \"2027-06-10T14:00\"\nactive_until = \"2027-06-11T14:00\""),
        ["2027-06-10T12:00:00Z", "2027-06-11T00:00:00Z"],
        "an end time is exclusive"
    );
    assert_eq!(next("active_until = \"2027-06-01T12:00:01Z\""), ["2027-06-01T12:00:00Z"]);
}

#[test]
fn blackouts_suppress_scheduled_times() {
    let next = |blackouts: &str| {
        let keys = format!("schedule = \"0 23 * * *\"\ntimezone = \"Europe/Berlin\"\nblackouts = {blackouts}");
        scheduled_times(&load_valid(&unscheduled_job(&keys)).jobs[0], "2027-06-03", 3)
    };
    // 3 June 2027 is a Thursday.
    assert_eq!(
        next("[{ from = \"2027-06-03\", until = \"2027-06-04\" }]"),
        ["2027-06-05T21:00:00Z", "2027-06-06T21:00:00Z", "2027-06-07T21:00:00Z"]
    );
    assert_eq!(
        next("[{ schedule = \"0 22 * * FRI\", lasts = \"48h\" }]"),
        ["2027-06-03T21:00:00Z", "2027-06-06T21:00:00Z", "2027-06-07T21:00:00Z"]
    );
    let table = format!(
        "{HEAD}[jobs.a]\nschedule = \"0 23 * * *\"\nshell = \"true\"\n\
         [[jobs.a.blackouts]]\nfrom = 2027-06-03\nuntil = 2027-06-03T23:00:01\n"
    );
    assert_eq!(scheduled_times(&load_valid(&table).jobs[0], "2027-06-03", 1), ["2027-06-04T23:00:00Z"]);
    let own = "schedule = \"@daily\"\nblackouts = []\n[defaults]\nblackouts = [{ from = \"2027-06-03\", until = \"2027-06-09\" }]";
    assert_eq!(
        scheduled_times(&load_valid(&unscheduled_job(own)).jobs[0], "2027-06-03", 1),
        ["2027-06-04T00:00:00Z"],
        "the job's list wins"
    );
}

#[test]
fn clock_changes_follow_dst_gap_and_dst_fold() {
    let next = |keys: &str| {
        let keys = format!("schedule = \"30 2 28,31 3,10 *\"\ntimezone = \"Europe/Berlin\"\n{keys}");
        scheduled_times(&load_valid(&unscheduled_job(&keys)).jobs[0], "2027-03-27", 9)[..3].to_vec()
    };
    // The gap of 2027 is on 28 March, the fold on 31 October.
    assert_eq!(next(""), ["2027-03-28T01:00:00Z", "2027-03-31T00:30:00Z", "2027-10-28T00:30:00Z"]);
    assert_eq!(next("dst_gap = \"skip\"")[0], "2027-03-31T00:30:00Z");
    let fold = |rule: &str| {
        let keys = format!("schedule = \"30 2 31 10 *\"\ntimezone = \"Europe/Berlin\"\ndst_fold = \"{rule}\"");
        scheduled_times(&load_valid(&unscheduled_job(&keys)).jobs[0], "2027-10-01", 2)
    };
    assert_eq!(fold("first")[0], "2027-10-31T00:30:00Z");
    assert_eq!(fold("second")[0], "2027-10-31T01:30:00Z");
    assert_eq!(fold("both"), ["2027-10-31T00:30:00Z", "2027-10-31T01:30:00Z"]);
}

#[test]
fn h_is_derived_from_the_job_name() {
    let more = "[jobs.b]\nschedule = \"H H * * *\"\nshell = \"true\"";
    let loaded = load_valid(&unscheduled_job(&format!("schedule = \"H H * * *\"\n{more}")));
    let again = load_valid(&unscheduled_job(&format!("schedule = \"H H * * *\"\n{more}")));
    let next = |n: usize| scheduled_times(&loaded.jobs[n], "2027-06-01", 1);
    assert_ne!(next(0), next(1));
    assert_eq!(next(0), scheduled_times(&again.jobs[0], "2027-06-01", 1));
}
