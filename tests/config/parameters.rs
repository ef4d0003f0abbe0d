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

/// Job `a` has `upstream` as its parameters. Job `down` follows it, and has `keys` on line 10.
fn chain(upstream: &str, keys: &str) -> String {
    job(&format!("parameters = {{ {upstream} }}\n[jobs.down]\nshell = \"true\"\nafter = [\"a\"]\n{keys}"))
}

#[test]
fn an_inherited_parameter_needs_no_default_and_changes_the_digest() {
    let digest = |keys| load_valid(&chain("day.default = '1'", keys)).schedule_digest().to_string();
    digest("parameters.day.inherit = true");
    assert_eq!(digest("parameters.day = { default = '1', inherit = false }"), digest("parameters.day.default = '1'"));
    assert_ne!(digest("parameters.day = { default = '1', inherit = true }"), digest("parameters.day.default = '1'"));
}

#[test]
fn inherit_in_the_defaults_applies_to_downstream_jobs() {
    let defaults = "[defaults]\nparameters.day = { default = '1', inherit = true }";
    load_valid(&job(&format!("[jobs.down]\nshell = 'true'\nafter = ['a']\n{defaults}")));
    let lines = problems_of(&chain("", defaults));
    assert!(lines.len() == 1 && lines[0].contains("jobs.down.after"), "{lines:#?}");
}

#[test]
fn inherit_is_rejected_where_it_cannot_work() {
    let inherit = "parameters.day.inherit = true";
    let other = "[jobs.b]\nshell = 'true'\nschedule = '0 3 * * *'\nparameters.day.default = '2'";
    let join = chain("day.default = '1'", &format!("{inherit}\n{other}")).replace("[\"a\"]", "['a', 'b']");
    for (text, line, expected) in [
        (job(inherit), 6, "Only a downstream job can inherit a parameter. Set `inherit` in the job that has `after`"),
        (chain("dya.default = '1'", inherit), 10, "has a parameter day. Declare it in job a, or remove `inherit`."),
        (chain("day.default = '1'", "parameters.day = { inherit = true, values = ['2'] }"), 10, "is not one of 2"),
        (join, 10, "Jobs a and b have different defaults for parameter day."),
        (chain("day = '1'", inherit), 6, "Expected a table"),
    ] {
        let lines = problems_of(&text);
        let place = format!("cronlatch.toml:{line}:");
        assert!(lines.len() == 1 && lines[0].starts_with(&place) && lines[0].contains(expected), "{text}: {lines:#?}");
    }
}
