//! What a job may be given when it is started by hand: `parameters`.

use cronlatch::job::validate_parameters;

use crate::config::fixtures::{good, job, lines_of};

#[test]
fn parameters_of_the_defaults_are_those_of_each_job_that_has_none() {
    let defaults = "[defaults]\nparameters = { mode = { default = \"quick\" } }\n";
    let names = |keys: &str| {
        let loaded = good(&job(keys));
        loaded.jobs[0].parameters.iter().map(|parameter| parameter.variable()).collect::<Vec<_>>()
    };
    assert_eq!(names(defaults), ["CRONLATCH_PARAM_MODE"]);
    let own = "parameters = { day = { default = \"1\", pattern = '\\d+' } }\n";
    assert_eq!(names(&format!("{own}{defaults}")), ["CRONLATCH_PARAM_DAY"]);
    let loaded = good(&job(own));
    let judge =
        |day: &str| validate_parameters(&loaded.jobs[0].parameters, &[("day".to_owned(), day.to_owned())].into());
    assert_eq!(judge("12"), Ok(()));
    assert!(judge("12; reboot").is_err());
}

#[test]
fn each_fault_of_a_parameter_is_told_with_its_remedy() {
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
    for (keys, said) in cases {
        let lines = lines_of(&job(keys));
        assert!(lines.len() == 1 && lines[0].contains(said), "{keys}: {lines:#?}");
    }
}

#[test]
fn a_job_that_only_runs_by_hand_may_ask_for_a_value() {
    let text = job("parameters = { day = {} }").replace("\"0 3 * * *\"", "[]");
    assert_eq!(good(&text).jobs[0].parameters[0].default, None);
}
