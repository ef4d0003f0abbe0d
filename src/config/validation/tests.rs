//! The encoding of [`ExtraKeys`] in validated jobs.

use crate::config::{self, Digest, Loaded};
use crate::job::{ExtraKeys, Job, JobName, TypedJob, UndecodableJob};

const JSON_ENTRY: &str = "CRONLATCH_EXTRA_KEYS";
const PASS_ENV_ENTRY: &str = "CRONLATCH_PASS_ENV";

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

fn decode_with(entry: &str, value: &str) -> Result<ExtraKeys, UndecodableJob> {
    let mut job = load().job(&JobName::new("plain").unwrap()).unwrap().clone();
    job.env.insert(entry.to_owned(), value.to_owned());
    ExtraKeys::decode(&job)
}

/// The expected values are those of release 0.3.0.
#[test]
fn the_encoding_and_the_digests_do_not_change() {
    let any = concat!(
        r#"{"notify":["ops"],"expect_duration":{"min":null,"max":{"secs":60,"nanos":0}},"store_output":false,"#,
        r#""lock_slots":3,"inherit":["day"],"exclusive":true,"on_stop":{"Argv":["/bin/stop","now"]},"#,
        r#""group_limits":{"memory_max":536870912,"cpu_quota":50,"tasks":9},"retries_elsewhere":true,"#,
        r#""no_retry_codes":[2,7],"prefer_hosts":["web-*","db"],"is_balanced":true}"#,
    );
    let any =
        vec![("A", "1"), (JSON_ENTRY, any), ("CRONLATCH_LINGER_MS", "1500"), (PASS_ENV_ENTRY, "LANG,TZ"), ("Z", "2")];
    let every = vec![(JSON_ENTRY, r#"{"cluster_lock":true,"host_splay":{"secs":600,"nanos":0}}"#)];
    let expected =
        [("any", any, "6e86e83b93d2f688"), ("every", every, "94c2ad97d83b8c2e"), ("plain", vec![], "6fc9a7adb41fec44")];
    let loaded = load();
    for (name, env, digest) in expected {
        let job = loaded.job(&JobName::new(name).unwrap()).unwrap();
        assert_eq!(Vec::from_iter(job.env.iter().map(|(name, value)| (name.as_str(), value.as_str()))), env);
        assert_eq!(loaded.digest_of(&job.name).unwrap().to_string(), digest);
        assert_eq!(Digest::of_job(job, None).to_string(), digest);
    }
}

#[test]
fn the_encoding_of_mask_does_not_change() {
    for (value, encoded) in
        [("true", None), ("false", Some(r#"{"mask":"Off"}"#)), ("['B', 'A']", Some(r#"{"mask":{"Also":["A","B"]}}"#))]
    {
        let loaded =
            config::load_jobs("a.toml".as_ref(), format!("[jobs.a]\nevery = '1h'\nshell = 'true'\nmask = {value}"));
        assert_eq!(loaded.jobs[0].env.get(JSON_ENTRY).map(String::as_str), encoded);
    }
}

#[test]
fn every_key_survives_a_handover() {
    for job in load().typed_jobs() {
        let json = serde_json::to_string(job.encoded().as_ref()).unwrap();
        let decoded = TypedJob::decode(serde_json::from_str::<Job>(&json).unwrap()).unwrap();
        // Watches are registered from the files, so a running job does not need its tolerances.
        assert_eq!(*decoded.keys(), ExtraKeys { tolerances: Default::default(), ..job.keys().clone() });
        assert_eq!(serde_json::to_string(decoded.encoded().as_ref()).unwrap(), json);
    }
}

#[test]
fn an_error_names_the_job_and_the_entry_but_not_the_value() {
    for (entry, value, problem) in [
        (JSON_ENTRY, "", "is not a JSON object"),
        (JSON_ENTRY, "[]", "is not a JSON object"),
        (JSON_ENTRY, r#"{"exclusive":true"#, "is not valid JSON at column 17"),
        (JSON_ENTRY, r#"{"on_stop":"secret"}"#, "has an invalid value at column 19"),
        (PASS_ENV_ENTRY, "A,,B", "is not a list of variable names"),
        (PASS_ENV_ENTRY, "A=secret", "is not a list of variable names"),
        (Job::LINGER_VARIABLE, "5s", "is not a number of milliseconds"),
    ] {
        assert_eq!(
            decode_with(entry, value).unwrap_err().to_string(),
            format!("cannot decode job plain: {entry} in its `env` {problem}; leave that entry as cronlatch wrote it")
        );
    }
}

#[test]
fn a_key_of_a_later_version_is_ignored() {
    let keys = decode_with(JSON_ENTRY, r#"{"exclusive":true,"later":1}"#).unwrap();
    assert_eq!(keys, ExtraKeys { exclusive: true, ..ExtraKeys::default() });
}

#[test]
fn a_library_user_can_edit_a_loaded_job_in_place() {
    let mut loaded = load();
    std::sync::Arc::get_mut(&mut loaded.jobs[0]).expect("the job has no other owner").enabled = false;
    assert!(!loaded.into_jobs().next().unwrap().0.enabled);
}
