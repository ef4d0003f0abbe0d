//! The job key `expect_duration`.

use crate::config::fixtures::{job, load_valid, problems_of};

#[track_caller]
fn digest(keys: &str) -> String {
    load_valid(&job(keys)).schedule_digest().to_string()
}

#[test]
fn each_bound_changes_the_job_and_its_spelling_does_not() {
    let both = digest("expect_duration = { min = \"1m\", max = \"2h\" }");
    assert_eq!(both, digest("[jobs.a.expect_duration]\nmax = \"120m\"\nmin = \"60s\""));
    let variants = ["{}", "{ min = \"1m\" }", "{ max = \"1m\" }", "{ max = \"2h\" }", "{ min = \"500ms\" }"];
    let digests = variants.map(|value| digest(&format!("expect_duration = {value}"))).into_iter().chain([both]);
    assert_eq!(digests.collect::<std::collections::BTreeSet<_>>().len(), variants.len() + 1);
}

#[test]
fn a_value_in_a_job_replaces_the_default_as_a_whole() {
    let defaults = "[defaults]\nexpect_duration = { max = \"2h\" }";
    assert_eq!(digest(defaults), digest("expect_duration = { max = \"2h\" }"));
    let own = "expect_duration = { min = \"1m\" }";
    assert_eq!(digest(&format!("{own}\n{defaults}")), digest(own));
    assert_eq!(digest(&format!("expect_duration = {{}}\n{defaults}")), digest("expect_duration = {}"));
}

#[test]
fn invalid_values_are_reported_with_location_and_fix() {
    for (value, start, message) in [
        ("\"2h\"", "6:1: jobs.a.expect_duration = ", "Expected a table, found a string. Use a value such as"),
        ("{ min = \"2h\", max = \"2h\" }", "6:1: jobs.a.expect_duration = ", "`min` must be less than `max`"),
        ("{ max = 30 }", "6:21: jobs.a.expect_duration.max = 30", "The duration has no unit."),
        ("{ max = \"500ms\" }", "6:21: jobs.a.expect_duration.max = ", "The duration must be at least 1s."),
        ("{ min = \"0s\" }", "6:21: jobs.a.expect_duration.min = ", "The duration must be at least 1ms."),
        ("{ mx = \"1h\" }", "6:21: jobs.a.expect_duration.mx", "Unknown key. Did you mean `max`?"),
    ] {
        let messages = problems_of(&job(&format!("expect_duration = {value}")));
        let [only] = &messages[..] else { panic!("{value}: {messages:?}") };
        assert!(only.starts_with(&format!("cronlatch.toml:{start}")) && only.contains(message), "{only}");
    }
}
