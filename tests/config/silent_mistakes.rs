//! Mistakes with which jobs would look healthy or protected although they are not.

use super::fixtures::{HEAD, folder, job, load_valid, problems_of, unscheduled_job, warnings};

#[track_caller]
fn assert_refused(main: &str, text: &str) {
    let found = problems_of(main);
    assert!(matches!(&found[..], [one] if one.contains(text) && !one.contains("hunter2")), "{found:?}");
}

#[test]
fn a_key_below_the_env_header_is_told_to_move() {
    for table in ["jobs.a.env", "defaults.env"] {
        for line in ["lock = 'db'", "timeout = '1h'", "on_failure = 'page $CRONLATCH_JOB hunter2'"] {
            assert_refused(&job(&format!("[{table}]\nTIMEOUT = '5'\n{line}")), "Move the line above");
        }
        for line in ["retries = 3", "on_failure = ['page']", "enabled = false"] {
            let found = problems_of(&job(&format!("[{table}]\n{line}"))).join("\n");
            assert!(found.contains("Move the line above") && !found.contains("quotes"), "{found}");
        }
    }
    for keys in ["env = { timeout = '5' }", "env.timeout = '5'"] {
        assert_eq!(warnings(&job(keys)), [""; 0]);
    }
}

#[test]
fn a_job_that_would_never_run_is_refused() {
    assert_refused(&unscheduled_job(""), "`schedule = []` for a job that runs only on request");
    load_valid(&unscheduled_job("enabled = false"));
    load_valid(&unscheduled_job("[defaults]\nschedule = '@daily'"));
    for keys in ["schedule = '@yearly'\nactive_until = 2100-03-01", "at = 2090-01-01"] {
        assert_refused(&unscheduled_job(&format!("{keys}\nactive_from = 2100-02-01")), "so it never runs");
    }
}

#[test]
fn weekday_numbers_beside_a_question_mark_are_refused_with_both_readings() {
    let scheduled = |expression: &str| unscheduled_job(&format!("schedule = {expression:?}"));
    for (expression, numbers, here, quartz) in [
        ("0 0 9 ? * 2-6", "2-6", "TUE-SAT", "MON-FRI"),
        ("0 9 ? * 1,7", "1,7", "SUN,MON", "SAT,SUN"),
        ("0 15 10 ? * 6#3 2030", "6#3", "SAT#3", "FRI#3"),
        ("0 15 10 ? * 6L", "6L", "SATL", "FRIL"),
    ] {
        let remedy = format!("Use `{quartz}` for their meaning, or `{here}` for that of cron.");
        assert_refused(&scheduled(expression), &remedy);
        assert_refused(&job(&format!("blackouts = [{{ schedule = {expression:?}, lasts = '1h' }}]")), &remedy);
        load_valid(&scheduled(&expression.replace(numbers, quartz)));
    }
    // Quartz has no day 0, and agrees on the other fields.
    for days in ["? * 0-4", "? * 1-7", "? * *", "? * MON#2", "? * Monday-Friday", "* * 2-6", "2-6 * ?"] {
        load_valid(&scheduled(&format!("0 0 9 {days}")));
    }
}

#[test]
fn a_value_that_no_program_can_be_given_is_refused() {
    let long = "hunter2 ".repeat(1 << 20);
    for key in ["shell = '{}'", "command = ['sh', '-c', '{}']", "shell = 'true'\nenv.A = '{}'"] {
        let main = |text: &str| format!("{HEAD}[jobs.a]\nschedule = []\n{}", key.replace("{}", text));
        assert_refused(&main(&long), "at most 131008 can be passed");
        load_valid(&main(&long[..131_008]));
    }
}

#[test]
fn a_destination_in_place_of_an_alert_command_is_refused() {
    assert_refused(&job("on_failure = 'ops@example.org'"), "notify-by-mail");
    assert_refused(&job("on_failure = ['https://chat.example/hunter2']"), "This is a URL");
    for table in ["", "[defaults]"] {
        let main = job(&format!("{table}\non_recovery = ['ops']\n[notify.ops]\nurl = 'https://h'"));
        assert_refused(&main, "`ops` is the name of a webhook");
    }
}

#[test]
fn an_entry_of_mask_must_name_a_variable() {
    let files = folder(&[("job.env", "SLACK_URL=https://chat.example/abc\n")]);
    let env_file = format!("env_file = {:?}", files.path().join("job.env"));
    for source in [&env_file, "env = { SLACK_URL = 'abcdefg' }", "pass_env = ['SLACK_URL']"] {
        let found = |mask: &str| warnings(&job(&format!("{source}\n{mask}"))).join("\n");
        assert_eq!(found("mask = ['SLACK_URL']"), "");
        assert_eq!(found("[defaults]\nmask = ['OF_ANOTHER_JOB']"), "");
        assert!(found("mask = ['slack_url']").is_empty());
        assert!(found("[defaults]\nmask = ['slack_url']").is_empty());
        let unknown = found("mask = ['hunter2']");
        assert!(unknown.contains("masks nothing") && !unknown.contains("hunter2"), "{unknown}");
    }
}
