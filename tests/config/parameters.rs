//! Parameters of manual runs: `parameters`.

use cronlatch::job::validate_parameters;

use crate::config::fixtures::{job, load_valid, problems_of};

#[test]
fn jobs_without_parameters_inherit_the_defaults() {
    let defaults = "[defaults]\nparameters = { mode = { default = \"quick\" } }\n";
    let names = |keys: &str| {
        let loaded = load_valid(&job(keys));
        loaded.jobs[0].parameters.iter().map(|parameter| parameter.variable()).collect::<Vec<_>>()
    };
    assert_eq!(names(defaults), ["CRONLATCH_PARAM_MODE"]);
    let own = "parameters = { day = { default = \"1\", pattern = '\\d+' } }\n";
    assert_eq!(names(&format!("{own}{defaults}")), ["CRONLATCH_PARAM_DAY"]);
    let loaded = load_valid(&job(own));
    let validate =
        |day: &str| validate_parameters(&loaded.jobs[0].parameters, &[("day".to_owned(), day.to_owned())].into());
    assert_eq!(validate("12"), Ok(()));
    assert!(validate("12; reboot").is_err());
}

#[test]
fn invalid_parameters_are_reported_with_a_fix() {
    let cases = [
        (
            "parameters = { Day = { default = \"1\" } }",
            "A parameter name must start with a lowercase letter and consist of at most 64 lowercase letters, \
             digits and underscores. Rename the parameter.",
        ),
        ("parameters = { day = \"1\" }", "Expected a table"),
        (
            "parameters = { day = {} }",
            "Parameter day has no default, but runs that start automatically need one. Add a default",
        ),
        ("parameters = { day = { default = \"1\", patern = \"1\" } }", "Did you mean `pattern`?"),
        ("parameters = { day = { default = \"1\", pattern = \"(\" } }", "Invalid regular expression: unclosed group."),
        ("parameters = { day = { default = \"1\", values = [\"2\"] } }", "Invalid default: \"1\" is not one of 2."),
        ("parameters = { day = { default = \"1\", values = [\"1\"], pattern = \"1\" } }", "Remove one of them."),
    ];
    for (keys, expected) in cases {
        let lines = problems_of(&job(keys));
        assert!(lines.len() == 1 && lines[0].contains(expected), "{keys}: {lines:#?}");
    }
}

#[test]
fn a_manual_job_may_require_a_parameter() {
    let text = job("parameters = { day = {} }").replace("\"0 3 * * *\"", "[]");
    assert_eq!(load_valid(&text).jobs[0].parameters[0].default, None);
}
