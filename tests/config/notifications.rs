//! Notifications: `on_failure`, `on_recovery`, `failures_before_notice`, `ping_url`.

use cronlatch::job::{Command, JobNotifications};

use crate::config::fixtures::{job, load_valid, problems_of, secs, warnings};

#[track_caller]
fn notifications(keys: &str) -> Option<JobNotifications> {
    load_valid(&job(keys)).jobs[0].notices.as_deref().cloned()
}

#[test]
fn notification_commands_take_argv_or_shell_and_defaults_can_be_cleared() {
    assert_eq!(notifications(""), None);
    let parsed =
        notifications("on_failure = [\"tell\", \"-x\"]\non_recovery = \"tell | cat\"\nfailures_before_notice = 3")
            .unwrap();
    assert_eq!(parsed.on_failure, Some(Command::Argv(vec!["tell".to_owned(), "-x".to_owned()])));
    assert_eq!(parsed.on_recovery, Some(Command::Shell("tell | cat".to_owned())));
    assert_eq!((parsed.failures_before_notice, parsed.ping_url), (3, None));
    let defaults = "[defaults]\non_failure = \"tell\"\nfailures_before_notice = 2\n";
    assert_eq!(notifications(defaults).unwrap().failures_before_notice, 2);
    assert_eq!(notifications(&format!("on_failure = []\n{defaults}")), None);
}

#[test]
fn a_ping_url_is_normalized_so_that_a_path_can_be_appended() {
    let url = |url: &str| {
        let parsed = notifications(&format!("ping_url = \"{url}\"")).unwrap();
        parsed.ping_url.unwrap().as_secret().to_owned()
    };
    assert_eq!(url("https://hc-ping.com/0f3e7a4e"), "https://hc-ping.com/0f3e7a4e");
    assert_eq!(url("http://[::1]:8000/ping/a/"), "http://[::1]:8000/ping/a");
    assert_eq!(url("https://ping.example.org"), "https://ping.example.org");
    assert_eq!(url("https://h/key/slug/?create=1&a=/"), "https://h/key/slug?create=1&a=/");
    assert_eq!(url("https://h/api/push/a?status=up&msg=OK&ping="), "https://h/api/push/a?status=up&msg=OK&ping=");
    assert_eq!(url("https://h/a?"), "https://h/a");
}

#[test]
fn a_ping_url_is_never_shown() {
    for url in [
        "\"hunter2\"",
        "\"ftp://h/hunter2\"",
        "\"https://h/hunter2#a\"",
        "\"https://u:hunter2@h/x\"",
        "\"https:///hunter2:x\"",
        "\"https://h:hunter2/x\"",
        "[\"https://h/hunter2\"]",
    ] {
        let messages = problems_of(&job(&format!("ping_url = {url}")));
        assert_eq!(messages.len(), 1, "{messages:?}");
        assert!(messages[0].starts_with("cronlatch.toml:6:1: jobs.a.ping_url: "), "{messages:?}");
        assert!(!messages[0].contains("hunter2"), "{messages:?}");
    }
    let loaded = load_valid(&job("ping_url = \"https://h/hunter2\""));
    assert!(!format!("{loaded:?}").contains("hunter2"));
}

#[test]
fn alert_if_no_success_is_inherited_and_needs_no_notification_command() {
    let alert = |text: &str| load_valid(&job(text)).jobs[0].alert_if_no_success;
    assert_eq!(alert(""), None);
    assert_eq!(alert("alert_if_no_success = \"26h\""), Some(secs(26 * 3_600)));
    let defaults = "[defaults]\nalert_if_no_success = \"2d\"\n";
    assert_eq!(alert(defaults), Some(secs(2 * 86_400)));
    assert_eq!(alert(&format!("alert_if_no_success = \"never\"\n{defaults}")), None);
    assert_eq!(notifications("alert_if_no_success = \"26h\""), None);
}

#[test]
fn check_warns_about_an_alert_shorter_than_the_trigger_interval() {
    let job = |schedule: &str, alert: &str| {
        job(&format!("alert_if_no_success = {alert:?}")).replace("\"0 3 * * *\"", &format!("{schedule:?}"))
    };
    assert_eq!(warnings(&job("0 3 * * *", "26h")), Vec::<String>::new());
    let messages = warnings(&job("0 3 * * 1-5", "26h"));
    let expected = "Triggers can be 3d apart, so this alert fires even if every run succeeds. Make it longer than that \
         interval plus the longest run time.";
    assert!(
        messages.len() == 1 && messages[0].contains("alert_if_no_success") && messages[0].ends_with(expected),
        "{messages:?}"
    );
}

#[test]
fn the_daemon_ping_url_is_validated_and_never_shown() {
    let daemon = |keys: &str| format!("{}[daemon]\nhost = \"a\"\n{keys}\n", job(""));
    let settings = load_valid(&daemon("ping_url = \"https://h/hunter2\"")).settings.unwrap();
    assert_eq!(settings.daemon.ping_url.as_ref().unwrap().as_secret(), "https://h/hunter2");
    assert_eq!(settings.daemon.ping_interval, secs(60));
    assert!(!format!("{settings:?}").contains("hunter2"));
    let messages = problems_of(&daemon("ping_url = \"hunter2\"\nping_interval = \"0s\""));
    assert!(messages.len() == 2 && !messages.concat().contains("hunter2"), "{messages:?}");
    let messages = problems_of(&daemon("ping_interval = \"5m\""));
    assert!(messages.len() == 1 && messages[0].contains("This key has no effect without `ping_url`."), "{messages:?}");
}

#[test]
fn cluster_names_are_validated() {
    let database = |keys: &str| job("").replacen("[database]\n", &format!("[database]\n{keys}\n"), 1);
    let cluster =
        |keys: &str| load_valid(&database(keys)).settings.unwrap().database.cluster.map(|name| name.to_string());
    assert_eq!(cluster(""), None);
    assert_eq!(cluster("cluster = \"production\"").as_deref(), Some("production"));
    for invalid in ["", "a b", "a|b"] {
        let messages = problems_of(&database(&format!("cluster = {invalid:?}")));
        assert!(messages.len() == 1 && messages[0].contains("database.cluster"), "{messages:?}");
    }
}

#[test]
fn invalid_notification_keys_are_reported_with_location_and_fix() {
    let cases = [
        (
            r#"on_failure = " ""#,
            r#"jobs.a.on_failure = " ": The shell command is empty. Use `on_failure = "PROGRAM | PROGRAM"`."#,
        ),
        (
            r#"on_failure = [""]"#,
            r#"jobs.a.on_failure = [""]: The program name is missing. Use `on_failure = ["/PATH/TO/PROGRAM", "ARGUMENT"]`."#,
        ),
        (
            "on_recovery = 3",
            r#"jobs.a.on_recovery = 3: Expected a list of strings, found an integer. Use `on_recovery = ["...", "..."]`."#,
        ),
        (
            "failures_before_notice = 2",
            "jobs.a.failures_before_notice = 2: This key has no effect without `on_failure`, `on_recovery` or \
             `notify`. Set `on_failure`, `on_recovery` or `notify`, or remove `failures_before_notice`.",
        ),
        (
            "alert_if_no_success = \"0s\"",
            "jobs.a.alert_if_no_success = \"0s\": The duration must be at least 1s. For no alert, use \
             `alert_if_no_success = \"never\"`.",
        ),
        (
            "failures_before_notice = 0\non_failure = \"tell\"",
            "jobs.a.failures_before_notice = 0: The value is out of range. Use an integer from 1 to 1000.",
        ),
    ];
    for (keys, message) in cases {
        assert_eq!(problems_of(&job(keys)), [format!("cronlatch.toml:6:1: {message}")], "{keys}");
    }
}
