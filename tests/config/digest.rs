//! Job digests, which detect hosts whose configurations differ.

use std::collections::BTreeSet;

use cronlatch::job::JobName;

use crate::config::fixtures::{HEAD, job, load_valid, unscheduled_job};

#[test]
fn the_digest_depends_on_behaviour_and_not_on_formatting() {
    let digest = |keys: &str| load_valid(&job(keys)).schedule_digest();
    let plain = digest("");
    assert_eq!(plain, digest("description = \"words\"\nenabled = true\nttl = \"180s\""));
    assert_eq!(plain, load_valid(&job("").replace("0 3 * * *", " 0  3 * * * ")).schedule_digest());
    for keys in
        ["enabled = false", "ttl = \"4m\"", "env = { A = \"1\" }", "timezone = \"Asia/Tokyo\"", "timeout = \"1h\""]
    {
        assert_ne!(plain, digest(keys), "{keys}");
    }
    let loaded = load_valid(&job("[jobs.b]\nschedule = \"0 3 * * *\"\ncommand = [\"true\"]"));
    let digest_at = |n: usize| loaded.digest_of(&loaded.jobs[n].name);
    assert!(digest_at(0).is_some() && digest_at(0) != digest_at(1));
}

#[test]
fn linger_changes_the_digest_only_when_it_differs_from_the_default() {
    let digest = |keys: &str| load_valid(&job(keys)).schedule_digest();
    assert_eq!(digest("linger = \"5s\""), digest(""));
    assert_eq!(digest("linger = \"5s\"\n[defaults]\nlinger = \"0s\""), digest(""));
    assert_eq!(digest("[defaults]\nlinger = \"0s\""), digest("linger = \"0s\""));
    assert_ne!(digest("linger = \"0s\""), digest(""));
}

#[test]
fn the_digest_of_a_plain_job_is_stable_across_versions() {
    let main = format!(
        "{HEAD}[defaults]\ntimezone = \"Europe/Berlin\"\ncommand = [\"true\"]\n\
         [jobs.a]\nschedule = \"0 3 * * *\"\n\
         [jobs.b]\nschedule = [\"*/5  9-17 * * MON-FRI\", \"@daily\"]\noverlap = \"wait\"\ncatch_up_max_age = \"1h\"\n"
    );
    let loaded = load_valid(&main);
    let digests: Vec<_> =
        loaded.jobs.iter().filter_map(|job| loaded.digest_of(&job.name)).map(|digest| digest.to_string()).collect();
    assert_eq!(digests, ["8bf02036c47677ab", "a324833f24cf2b24"], "hosts of different versions compare them");
}

#[test]
fn each_scheduling_and_placement_key_changes_the_digest() {
    let digest = |keys: &str| {
        let others = "[jobs.x]\nshell = \"true\"\nevery = \"1h\"\n[jobs.y]\nshell = \"true\"\nevery = \"1h\"";
        load_valid(&unscheduled_job(&format!("{keys}\n{others}"))).digest_of(&JobName::new("a").unwrap()).unwrap()
    };
    let plain = "schedule = \"0 3 * * *\"";
    let jobs: Vec<String> = [
        "schedule = []",
        "every = \"1h\"",
        "every = \"1h\"\noffset = \"1s\"",
        "at = \"2030-01-01\"",
        "after = \"x\"",
        "after = [\"x\", \"y\"]",
    ]
    .map(str::to_owned)
    .into_iter()
    .chain(
        [
            "",
            "dst_gap = \"run\"",
            "dst_fold = \"both\"",
            "splay = \"10m\"",
            "active_from = \"2027-01-01\"",
            "active_until = \"2027-01-01\"",
            "blackouts = [{ from = \"2027-01-01\", until = \"2027-01-02\" }]",
            "blackouts = [{ schedule = \"@daily\", lasts = \"1h\" }]",
            "run_on = \"every\"",
            "run_on = \"every\"\nwhen_unreachable = \"run\"",
            "hosts = \"x\"",
            "labels = \"x\"",
            "catch_up = \"all\"",
            "catch_up = \"all\"\ncatch_up_max_runs = 3",
            "catch_up = \"all\"\ncatch_up_spacing = \"3s\"",
        ]
        .map(|keys| format!("{plain}\n{keys}")),
    )
    .collect();
    let digests: BTreeSet<String> = jobs.iter().map(|keys| digest(keys).to_string()).collect();
    assert_eq!(digests.len(), jobs.len(), "all digests are distinct");

    assert_eq!(digest("after = [\"y\", \"x\"]"), digest("after = [\"x\", \"y\"]"));
    let with = |keys: &str| digest(&format!("{plain}\n{keys}"));
    assert_eq!(
        with("hosts = [\"x\", \"y\"]\nlabels = [\"b\", \"a\"]"),
        with("hosts = [\"y\", \"x\"]\nlabels = [\"a\", \"b\"]")
    );
    let defaults = "splay = \"0s\"\nrun_on = \"one\"\nhosts = []\nlabels = []\nblackouts = []\ncatch_up = \"latest\"";
    assert_eq!(with(defaults), with(""));
}

#[test]
fn each_execution_key_changes_the_digest_unless_set_to_its_default() {
    let digest = |keys: &str| load_valid(&job(keys)).schedule_digest().to_string();
    let files = "output = \"/a/{job}\"\n";
    let on_failure = "on_failure = \"true\"\n";
    let jobs: Vec<String> = [
        "",
        "overlap = \"replace\"",
        "overlap = \"wait\"",
        "retries = 1",
        "retries = 2",
        "retries = 2\nretry_delay = \"1s\"",
        "retries = 2\nretry_max_delay = \"1m\"",
        "success_codes = [0, 1]",
        "success_codes = [1]",
        "on_lease_lost = \"continue\"",
        "user = \"a\"",
        "group = \"a\"",
        "umask = \"077\"",
        "env_file = \"/a\"",
        "stdin = \"/a\"",
        "stdin = { file = \"/a\" }",
        "nice = 1",
        "limits = { memory = \"1M\" }",
        "limits = { cpu_time = \"1048576s\" }",
        "limits = { open_files = 1048576 }",
        "limits = { processes = 1048576 }",
        "output = \"discard\"",
        "on_recovery = \"true\"",
        "ping_url = \"https://h/a\"",
        "ping_url = \"https://h/b\"",
        "alert_if_no_success = \"26h\"",
        "alert_if_no_success = \"27h\"",
    ]
    .map(str::to_owned)
    .into_iter()
    .chain(
        ["", "output_keep = { size = \"1M\" }", "output_keep = { files = 1 }", "output_keep = { age = \"1h\" }"]
            .map(|keys| format!("{files}{keys}")),
    )
    .chain(["", "failures_before_notice = 2"].map(|keys| format!("{on_failure}{keys}")))
    .collect();
    let digests: BTreeSet<String> = jobs.iter().map(|keys| digest(keys)).collect();
    assert_eq!(digests.len(), jobs.len(), "all digests are distinct");

    let defaults = "overlap = \"skip\"\nretries = 0\nsuccess_codes = [0]\non_lease_lost = \"kill\"\nuser = \"@daemon\"\n\
                    umask = \"0022\"\nstdin = \"\"\nnice = 0\nlimits = {}\noutput = \"log\"\non_failure = []\n";
    assert_eq!(digest(defaults), digest(""));
    assert_eq!(digest("[defaults]\nretry_delay = \"3s\"\nfailures_before_notice = 3\n"), digest(""));
    let kept = digest(&format!("{files}output_keep = {{ size = \"10M\", files = 5 }}"));
    assert_ne!(kept, digest(files), "only limits that are set apply within a run");
}
