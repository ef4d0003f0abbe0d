//! Where a job runs: `run_on`, `hosts`, `labels`.

use std::collections::BTreeSet;

use cronlatch::fleet::{HostName, Label};
use cronlatch::job::{OnLeaseLost, RunOn};

use crate::config::fixtures::{HEAD, load_valid, manual_job, problems_of, unscheduled_job};

#[test]
fn invalid_placement_keys_are_reported_with_location_and_fix() {
    let cases: [(&str, &[&str]); 5] = [
        (r#"run_on = "all""#, &[r#"5:1: jobs.a.run_on = "all": Unknown value. Use "one" or "every"."#]),
        (
            r#"hosts = ["web 1", "", 3]"#,
            &[
                r#"5:10: jobs.a.hosts[0] = "web 1": This pattern can never match because host names cannot contain ' '. Use a host name, with `*` and `?` as wildcards."#,
                r#"5:19: jobs.a.hosts[1] = "": A host pattern must have 1 to 128 characters, but this one has 0. Use a value such as `hosts = ["web-*", "db-1"]`."#,
                "5:23: jobs.a.hosts[2] = 3: Expected a string, found an integer. Put the value in quotes.",
            ],
        ),
        (
            "hosts = true",
            &[
                r#"5:1: jobs.a.hosts = true: Expected a string or a list of strings, found a boolean. Use `hosts = "..."`."#,
            ],
        ),
        (
            r#"labels = ["a b"]"#,
            &[
                r#"5:11: jobs.a.labels[0] = "a b": A label cannot contain ' '. Use only letters, digits, '-', '_', '.', ':' and '='. Use a different value."#,
            ],
        ),
        (
            "labels = {}",
            &[
                r#"5:1: jobs.a.labels = {}: Expected a string or a list of strings, found a table. Use `labels = "..."`."#,
            ],
        ),
    ];
    for (keys, expected) in cases {
        let expected: Vec<String> = expected.iter().map(|line| format!("cronlatch.toml:{line}")).collect();
        assert_eq!(problems_of(&manual_job(keys)), expected, "{keys}");
    }
}

#[test]
fn placement_follows_job_keys_and_defaults() {
    let keys = "hosts = \"web-*\"\nlabels = [\"gpu\", \"eu\"]\nrun_on = \"every\"\n\
                [jobs.b]\nhosts = [\"db-1\", \"db-2\"]\nshell = \"true\"\n\
                [jobs.c]\nlabels = []\nrun_on = \"one\"\nshell = \"true\"\n\
                [defaults]\nschedule = []\nlabels = \"ssd\"\nrun_on = \"every\"\n";
    let loaded = load_valid(&unscheduled_job(keys));
    let admits = |job: usize, host: &str, labels: &[&str]| {
        let labels: BTreeSet<Label> = labels.iter().map(|label| Label::new(*label).unwrap()).collect();
        loaded.jobs[job].placement.admits(&HostName::new(host).unwrap(), &labels)
    };
    assert!(admits(0, "web-3", &["eu", "gpu"]) && !admits(0, "web-3", &["eu"]) && !admits(0, "db-1", &["eu", "gpu"]));
    assert!(admits(1, "db-2", &["ssd"]) && !admits(1, "db-2", &[]));
    assert!(loaded.jobs[2].placement.admits_all());
    let run_on: Vec<RunOn> = loaded.jobs.iter().map(|job| job.placement.run_on).collect();
    assert_eq!(run_on, [RunOn::Every, RunOn::Every, RunOn::One]);
    assert_eq!(loaded.jobs[0].resource.as_str(), "job:a", "the host name is appended at acquisition");
    assert_eq!(load_valid(&manual_job("")).jobs[0].placement, Default::default());
}

#[test]
fn a_per_host_lock_name_must_leave_space_for_the_host_name() {
    let lock = |length: usize| manual_job(&format!("run_on = \"every\"\nlock = \"{}\"", "x".repeat(length)));
    load_valid(&lock(190));
    let messages = problems_of(&lock(191));
    assert_eq!(messages.len(), 1, "{messages:?}");
    assert!(messages[0].starts_with("cronlatch.toml:6:1: jobs.a.lock = \"xxx"), "{messages:?}");
    assert!(
        messages[0].ends_with(
            "...: The lock name has 191 characters, but the limit with `run_on = \"every\"` is 190 (255 minus \"@\" \
             and 64 for the host name). Set `lock` to a shorter name."
        ),
        "{messages:?}"
    );
    load_valid(&lock(191).replace("every", "one"));

    // The default lock name is `job:NAME`.
    let named = |length: usize| {
        format!("{HEAD}[jobs.{}]\nschedule = []\nshell = \"true\"\nrun_on = \"every\"\n", "n".repeat(length))
    };
    load_valid(&named(186));
    let messages = problems_of(&named(187));
    assert_eq!(messages.len(), 1, "{messages:?}");
    assert!(
        messages[0].starts_with("cronlatch.toml:3:7: jobs.nnn") && messages[0].contains("nnn.lock: The lock name has"),
        "{messages:?}"
    );
}

#[test]
fn offline_runs_require_run_on_every_and_agreement_among_lock_sharers() {
    let offline = "when_unreachable = \"run\"\n";
    assert_eq!(
        problems_of(&manual_job(offline)),
        [
            r#"cronlatch.toml:5:1: jobs.a.when_unreachable = "run": A job that runs on one host needs the database to choose that host. Set `run_on = "every"`, or remove `when_unreachable`."#
        ]
    );
    let loaded = load_valid(&unscheduled_job(&format!(
        "run_on = \"every\"\nlock = \"disk\"\non_lease_lost = \"kill\"\n\
         [jobs.b]\nrun_on = \"every\"\nwhen_unreachable = \"wait\"\nshell = \"true\"\n\
         [jobs.c]\nshell = \"true\"\n[defaults]\nschedule = []\n{offline}"
    )));
    assert_eq!([0, 1, 2].map(|job: usize| loaded.jobs[job].may_run_offline()), [true, false, false]);
    assert_eq!(loaded.jobs[0].on_lease_lost, OnLeaseLost::Continue, "a host-local lock protects the job");

    let both = format!(
        "run_on = \"every\"\nlock = \"disk\"\n{offline}[jobs.b]\nrun_on = \"every\"\nlock = \"disk\"\nshell = \"true\""
    );
    assert_eq!(
        problems_of(&manual_job(&both)),
        [
            r#"cronlatch.toml:10:1: jobs.b.lock = "disk": Job a (line 6) uses the same lock and runs while the database is unreachable, but job b does not. Give both jobs the same `when_unreachable`, or use separate locks."#
        ]
    );
}
