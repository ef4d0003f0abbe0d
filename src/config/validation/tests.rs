//! The serialized form of validated jobs, and their digests.

use crate::config::{self, Digest, Loaded};
use crate::job::Job;

/// Sets every key. No single job can, because some keys need `run_on = "every"` and others exclude it.
const CONFIG: &str = r#"
[database]
url = "sqlite:///cronlatch.db"
[notify.ops]
url = "https://example.com/hook"
[locks.pool]
slots = 3

[jobs.plain]
schedule = "0 * * * *"
shell = "true"
splay = "10m"
parameters.day.default = "1"
linger = "5s"
pass_env = []

[jobs.any]
after = ["plain"]
shell = "true"
env = { A = "1", Z = "2" }
pass_env = ["TZ", "LANG"]
linger = "1500ms"
notify = ["ops"]
expect_duration = { max = "1m" }
store_output = false
lock = "pool"
lock_mode = "exclusive"
parameters.day.inherit = true
on_stop = ["/bin/stop", "now"]
limits = { memory_max = "512M", cpu_quota = "50%", tasks = 9 }
retries = 1
retry_on = "other_host"
no_retry_codes = [7, 2]
prefer_hosts = ["web-*", "db"]
balance = "fewest_runs"

[jobs.every]
schedule = "0 * * * *"
shell = "true"
run_on = "every"
lock_scope = "cluster"
overlap = "wait"
on_crash = "rerun"
catch_up = "all"
output = "/var/log/job.log"
on_failure = "true"
splay = "10m"
splay_by_host = true
"#;

fn load() -> Loaded {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cronlatch.toml");
    std::fs::write(&path, CONFIG).unwrap();
    let loaded = config::load(&path);
    assert!(loaded.problems.is_empty(), "{:?}", loaded.problems);
    loaded
}

fn digest_of(keys: &str) -> Digest {
    let loaded = config::load_jobs("a.toml".as_ref(), format!("[jobs.a]\nevery = '1h'\nshell = 'true'\n{keys}"));
    Digest::of_job(&loaded.jobs[0])
}

/// Hosts of releases that share a database compare them.
#[test]
fn the_digests_do_not_change() {
    let digests = Vec::from_iter(load().jobs.iter().map(|job| Digest::of_job(job).to_string()));
    assert_eq!(digests, ["eb886cf3da01a0fe", "86747682d514429c", "629137d8e580b70d"]);
}

#[test]
fn the_digest_ignores_what_has_no_effect() {
    assert_eq!(digest_of(""), digest_of("description = 'text'\ntimezone = 'Asia/Tokyo'\nlinger = '5s'"));
    assert_eq!(digest_of("hosts = ['a', 'b']"), digest_of("hosts = ['b', 'a']"));
    assert_eq!(
        digest_of("parameters.a.default = '1'"),
        digest_of("parameters.a = { default = '1', description = 'x' }")
    );
    assert_ne!(digest_of(""), digest_of("store_output = false"));
}

#[test]
fn every_key_survives_a_handover() {
    for job in load().jobs {
        let json = serde_json::to_string(&*job).unwrap();
        let decoded: Job = serde_json::from_str(&json).unwrap();
        assert_eq!(format!("{:?}", decoded.with_schedule(job.schedule.clone())), format!("{job:?}"));
    }
}
