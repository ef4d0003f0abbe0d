//! Run outcomes: `retries` and their delays, `success_codes`, `on_lease_lost`.

use cronlatch::job::{OnLeaseLost, Retries};

use crate::config::fixtures::{job, load_valid, problems_of, secs, warnings};

#[track_caller]
fn retries(keys: &str) -> Retries {
    load_valid(&job(keys)).jobs[0].retries
}

#[test]
fn retry_delay_never_exceeds_retry_max_delay() {
    let policy = |most, delay, longest| Retries { most, delay: secs(delay), longest_delay: secs(longest) };
    assert_eq!(retries(""), Retries::default());
    assert_eq!(retries("retries = 3"), policy(3, 10, 600));
    assert_eq!(retries("retries = 3\nretry_delay = \"20m\""), policy(3, 1_200, 1_200));
    assert_eq!(retries("retries = 3\nretry_max_delay = \"3s\""), policy(3, 3, 3));
    assert_eq!(retries("retries = 3\nretry_delay = \"0s\"\nretry_max_delay = \"1m\""), policy(3, 0, 60));
    let defaults = "[defaults]\nretry_delay = \"1m\"\nretry_max_delay = \"5m\"\n";
    assert_eq!(retries(&format!("retries = 2\nretry_delay = \"2m\"\n{defaults}")), policy(2, 120, 300));
    assert_eq!(retries(defaults), policy(0, 60, 300), "default delays are accepted without `retries`");
}

#[test]
fn invalid_outcome_keys_are_reported_with_location_and_fix() {
    let cases = [
        ("retries = -1", "6:1: jobs.a.retries = -1: The value is out of range. Use an integer from 0 to 1000."),
        (
            r#"retry_delay = "3s""#,
            r#"6:1: jobs.a.retry_delay = "3s": This key has no effect without `retries`. Set `retries`, or remove `retry_delay`."#,
        ),
        (
            "retries = 0\nretry_max_delay = \"3s\"",
            r#"7:1: jobs.a.retry_max_delay = "3s": This key has no effect without `retries`. Set `retries`, or remove `retry_max_delay`."#,
        ),
        (
            "retries = 1\nretry_delay = \"5s\"\nretry_max_delay = \"3s\"",
            r#"8:1: jobs.a.retry_max_delay = "3s": This is shorter than `retry_delay` (line 7). Increase it, or decrease `retry_delay`."#,
        ),
        (
            "retries = 1\nretry_delay = \"5s\"\n[defaults]\nretry_max_delay = \"3s\"",
            r#"7:1: jobs.a.retry_delay = "5s": This is longer than `retry_max_delay` (line 9). Decrease it, or increase `retry_max_delay`."#,
        ),
        (
            "success_codes = []",
            "6:1: jobs.a.success_codes = []: The list is empty, so no run could succeed. List at least one exit \
             code, as in `success_codes = [0]`.",
        ),
        (
            "success_codes = 3",
            "6:1: jobs.a.success_codes = 3: Expected a list of integers, found an integer. Use `success_codes = [0, \
             ...]`.",
        ),
        (
            "success_codes = [0, 256]",
            "6:21: jobs.a.success_codes[1] = 256: The value is out of range. Use an integer from 0 to 255.",
        ),
        (
            r#"on_lease_lost = "ignore""#,
            r#"6:1: jobs.a.on_lease_lost = "ignore": Unknown value. Use "kill" or "continue"."#,
        ),
    ];
    for (keys, message) in cases {
        assert_eq!(problems_of(&job(keys)), [format!("cronlatch.toml:{message}")], "{keys}");
    }
}

#[test]
fn only_the_listed_exit_codes_count_as_success() {
    let codes = |keys: &str| load_valid(&job(keys)).jobs[0].success_codes.clone();
    assert_eq!(codes("").iter().collect::<Vec<_>>(), [0]);
    let codes = codes("success_codes = [24, 0, 24]");
    assert!(codes.has(0) && codes.has(24) && !codes.has(1) && !codes.has(-1) && !codes.has(256));
}

#[test]
fn check_warns_about_on_lease_lost_continue_and_a_short_replace_wait() {
    let keys = "on_lease_lost = \"continue\"";
    assert_eq!(load_valid(&job(keys)).jobs[0].on_lease_lost, OnLeaseLost::Continue);
    assert_eq!(
        warnings(&job(keys)),
        [
            r#"cronlatch.toml:6:1: jobs.a.on_lease_lost = "continue": If the lease is lost, another host can start the job while this run continues. Use "kill", or make the job reject outdated values of `CRONLATCH_FENCING_TOKEN`."#
        ]
    );
    assert_eq!(
        warnings(&job("overlap = \"replace\"\nwait_for = \"15s\"")),
        [
            r#"cronlatch.toml:7:1: jobs.a.wait_for = "15s": The wait can end before the replaced run has stopped, which can take up to `kill_grace` (15s). Make `wait_for` longer than `kill_grace`."#
        ]
    );
    assert_eq!(warnings(&job("overlap = \"replace\"\nwait_for = \"16s\"")), [""; 0]);
}

#[test]
fn keys_about_doubtful_successes_are_checked_against_the_others() {
    for (keys, expected) in [
        ("decline_codes = [0]", "Exit code 0 cannot both"),
        ("success_codes = [0, 75]\n[defaults]\ndecline_codes = [75]", "Exit code 75 cannot both"),
        ("decline_codes = [256]", "from 0 to 255"),
        ("on_background_kill = 'error'", "\"fail\""),
        ("alert_on_output = true\non_recovery = 'true'", "no effect without `on_failure` or `notify`"),
    ] {
        let problems = problems_of(&job(keys));
        assert!(matches!(&problems[..], [only] if only.contains(expected)), "{keys}: {problems:?}");
    }
    for keys in
        ["success_codes = [1]\ndecline_codes = [0]", "[defaults]\nalert_on_output = true", "alert_on_output = false"]
    {
        assert_eq!(problems_of(&job(keys)), Vec::<String>::new(), "{keys}");
    }
}
