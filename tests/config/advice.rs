//! Follows the advice of error messages, and checks that the result is accepted and means what was written.

use regex::Regex;

use super::fixtures::{HEAD, job, problems_of, unscheduled_job, warnings};

/// Each key with the text that surrounds it, where `%` stands for the setting.
const DURATION_KEYS: [(&str, &str); 23] = [
    ("timeout", "%"),
    ("wait_for", "overlap = 'wait'\n%"),
    ("start_deadline", "%"),
    ("linger", "%"),
    ("splay", "%"),
    ("ttl", "%"),
    ("heartbeat", "%"),
    ("kill_grace", "%"),
    ("retry_delay", "retries = 1\n%"),
    ("retry_max_delay", "retries = 1\n%"),
    ("catch_up_max_age", "%"),
    ("catch_up_spacing", "catch_up = 'all'\n%"),
    ("alert_if_no_success", "%"),
    ("min", "expect_duration = { % }"),
    ("max", "expect_duration = { % }"),
    ("cpu_time", "limits = { % }"),
    ("age", "output = '/tmp/{job}'\noutput_keep = { % }"),
    ("lasts", "blackouts = [{ schedule = '0 0 0 1 1 * 2030', % }]"),
    ("every", "[jobs.b]\nshell = 'true'\n%"),
    ("drain", "[daemon]\n%"),
    ("alert_after", "[daemon]\n%"),
    ("keep", "[history]\n%"),
    ("keep", "[output]\n%"),
];

const SIZE_KEYS: [(&str, &str); 5] = [
    ("memory", "limits = { % }"),
    ("memory_max", "limits = { % }"),
    ("size", "output = '/tmp/{job}'\noutput_keep = { % }"),
    ("max_per_run", "[output]\n%"),
    ("max_total", "[output]\n%"),
];

/// Tries each of the values, which are separated by `|`, for each key, and then every setting that the error suggests.
fn follow_advice(keys: &[(&str, &str)], values: &str) {
    let suggestion = Regex::new(r#"`(\w+ = "[^"]*")`"#).unwrap();
    for (key, context) in keys {
        let problems_with = |setting: &str| problems_of(&job(&context.replace('%', setting)));
        for value in values.split('|') {
            let Some(problem) = problems_with(&format!("{key} = {value}")).pop() else { continue };
            let mut fixes: Vec<_> = suggestion.captures_iter(&problem).map(|found| found[1].to_owned()).collect();
            fixes.extend(problem.contains("remove the key").then(String::new));
            let needs_other_key =
                ["Raise `ttl`", "systemd-run", "to a file", "with a `schedule`"].iter().any(|it| problem.contains(it));
            assert!(needs_other_key || !fixes.is_empty(), "{problem}");
            for fix in fixes.iter().filter(|_| !needs_other_key) {
                assert_eq!(problems_with(fix), Vec::<String>::new(), "{problem}");
            }
        }
    }
}

#[test]
fn suggested_durations_are_accepted() {
    let numbers = "0|-1|30|0.5|1_000|0x10|1e3|inf|99999999|false|[]|'30'|'0s'|'1ms'|'1500ms'|'400d'|'200years'";
    follow_advice(&DURATION_KEYS, numbers);
    follow_advice(&DURATION_KEYS, "'PT5M'|'P1M'|'pt0.5s'|'5M'|'1H30M'|'5 Min'|'01:30:00'|'1,5h'|'never'|''");
}

#[test]
fn suggested_sizes_are_accepted() {
    follow_advice(&SIZE_KEYS, "0|-1|512|1073741824|1.5|'1K'|'2GB'|'10mb'|'1.5G'|'0.1M'|'1,5G'|'9999999T'|'max'|true");
}

#[test]
fn advice_keeps_the_meaning() {
    for (keys, advice) in [
        ("timeout = 'PT5M'", r#"ISO 8601 durations are not supported. Use `timeout = "5m"`."#),
        ("timeout = 'P1DT12H'", r#"Use `timeout = "1d 12h"`."#),
        ("timeout = '2 Hours'", r#"Use `timeout = "2h"`."#),
        ("timeout = 0", "For no limit, remove the key, and do not set it in [defaults]."),
        ("start_deadline = 'never'", r#"For practically no limit, use `start_deadline = "100years"`."#),
        ("[history]\nkeep = 90", r#"For days, use `keep = "90d"`."#),
        ("[history]\nkeep = '6M'", r#"For minutes, use `keep = "6m"`. For months of 30 days, use `keep = "180d"`."#),
        ("ttl = 60", "Raise `ttl` to 1m 55s or more, or shorten `heartbeat` or `kill_grace`."),
        ("limits = { memory = '2GB' }", r#"Use `memory = "2G"`."#),
        ("limits = { memory = '1.5g' }", r#"Use `memory = "1536M"`."#),
        ("limits = { memory = 1073741824 }", r#"Use `memory = "1G"`."#),
        ("lock = false", "for the values of this key."),
        ("disabled = true", "Use `enabled = false`."),
        ("disabled = false", "Use `enabled = true`."),
        ("suspend = true", "Use `enabled = false`."),
        ("not_enabled = true", "Use `enabled = false`."),
        ("dont_store_output = true", "Use `store_output = false`."),
        ("[daemon]\nnowatch = true", "Use `watch = false`."),
        ("active = false", "Did you mean `enabled`?"),
        ("notfy = 'x'", "Did you mean `notify`?"),
        ("no_retry_code = [1]", "Did you mean `no_retry_codes`?"),
    ] {
        let problems = problems_of(&job(keys));
        assert!(matches!(&problems[..], [problem] if problem.ends_with(advice)), "{problems:?}");
    }
}

#[test]
fn the_opposite_of_a_name_is_not_suggested() {
    let keys = "disabled exclude_hosts retry_codes retry_min_delay on_start no_catch_up inactive_from unlock";
    let mut configs: Vec<_> = keys.split(' ').map(|key| job(&format!("{key} = 'yes'"))).collect();
    configs.push(job("").replace(HEAD, &format!("{HEAD}min_connections = 3\n")));
    configs.push(job("[notify.a]\nurl = 'https://example.org'\nevents = ['!failure']"));
    for config in configs {
        let problems = problems_of(&config);
        assert!(matches!(&problems[..], [problem] if !problem.contains("Did you mean")), "{problems:?}");
    }
}

#[test]
fn durations_in_advice_are_not_rounded() {
    assert!(warnings(&unscheduled_job("every = '3 hour 10 sec'"))[0].contains("An interval of 3h 10s does not"));
    let keys = |ttl: &str| job(&format!("ttl = '{ttl}'\non_stop = 'true'\non_stop_timeout = '2h'"));
    let problem = problems_of(&keys("3m")).remove(0);
    let ttl = Regex::new("Raise `ttl` to (.*) or more").unwrap().captures(&problem).unwrap();
    assert_eq!(problems_of(&keys(&ttl[1])), Vec::<String>::new(), "{problem}");
}
