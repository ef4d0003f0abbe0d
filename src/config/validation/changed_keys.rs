//! Tests that an edit of any job key is reported under that key's name.

use std::collections::BTreeSet;

use crate::config::{known_keys, load_jobs};
use crate::job::key_hashes::KeyHashes;

/// Each line has a key, its former value or `-`, its new value, and the keys that it needs, separated by `|`.
const EDITS: &str = r#"
description | - | "text"
enabled | - | false
schedule | "0 1 * * *" | "0 2 * * *"
every | "1h" | "2h"
offset | - | "5m" | every = "1h"
at | 2090-01-01T00:00:00Z | 2091-01-01T00:00:00Z
after | ["up"] | ["up", "other"]
timezone | - | "Asia/Tokyo"
dst_gap | - | "skip"
dst_fold | - | "first"
splay | - | "1h"
splay_by_host | - | true | splay = "1h" | run_on = "every"
active_from | - | 2090-01-01T00:00:00Z
active_until | - | 2090-01-01T00:00:00Z
blackouts | - | [{ schedule = "0 3 * * *", lasts = "1h" }]
command | ["a"] | ["b"]
shell | "a" | "b"
lock | - | "other"
lock_mode | - | "exclusive"
lock_scope | - | "cluster" | run_on = "every"
ttl | - | "10m"
heartbeat | - | "10s"
kill_grace | - | "5s"
linger | - | "1s"
on_stop | - | ["stop"]
on_stop_timeout | "5s" | "6s" | on_stop = ["stop"]
on_stop_local | - | true | on_stop = ["stop"]
overlap | - | "wait"
wait_for | - | "1h" | overlap = "wait"
timeout | - | "1h"
expect_duration | - | { max = "1h" }
success_codes | - | [0, 3]
decline_codes | - | [75]
on_background_kill | - | "fail"
alert_on_output | - | true | on_failure = "true"
retries | - | 2
retry_delay | - | "1m" | retries = 2
retry_max_delay | - | "1h" | retries = 2
retry_on | - | "other_host" | retries = 2
no_retry_codes | - | [3] | retries = 2
on_lease_lost | - | "continue"
user | - | "anna"
group | - | "staff"
directory | - | "/srv"
umask | - | "077"
env | { A = "1" } | { A = "2" }
env_file | - | "/etc/job.env"
pass_env | - | ["A"]
stdin | - | "a"
nice | - | 5
limits | - | { open_files = 100 }
parameters | - | { day = { default = "1" } }
output | - | "/var/log/job.log"
output_keep | - | { files = 2 } | output = "/var/log/job.log"
store_output | - | false
mask | - | false
notify | - | ["ops"]
on_failure | - | ["mail"]
on_recovery | - | ["mail"]
failures_before_notice | - | 3 | on_failure = ["mail"]
ping_url | - | "https://ping.example/a"
alert_if_late | - | "2h"
alert_if_no_success | - | "2d"
run_on | - | "every"
hosts | - | ["a"]
labels | - | ["gpu"]
prefer_hosts | - | ["a"]
balance | - | "fewest_runs"
same_host | - | true | after = ["up"]
when_unreachable | - | "run" | run_on = "every" | on_lease_lost = "continue"
on_crash | - | "rerun"
max_reruns | - | 5 | on_crash = "rerun"
start_deadline | - | "1h"
catch_up | - | "all"
catch_up_max_age | - | "3h"
catch_up_max_runs | - | 7 | catch_up = "all"
catch_up_spacing | - | "7s" | catch_up = "all""#;

fn hashes(lines: &[String]) -> KeyHashes {
    let has = |keys: &[&str]| lines.iter().any(|line| keys.iter().any(|key| line.starts_with(&format!("{key} ="))));
    let schedule = if has(&["schedule", "every", "at", "after"]) { "" } else { "schedule = '0 1 * * *'" };
    let command = if has(&["command", "shell"]) { "" } else { "shell = 'true'" };
    let upstream = ["up", "other"].map(|name| format!("[jobs.{name}]\nschedule = '@daily'\nshell = 'true'\n")).concat();
    let loaded =
        load_jobs("jobs.toml".as_ref(), format!("[jobs.a]\n{schedule}\n{command}\n{}\n{upstream}", lines.join("\n")));
    assert!(loaded.problems.is_empty(), "{lines:?}: {}", loaded.problems[0]);
    KeyHashes::of(&loaded.jobs[0])
}

#[test]
fn every_key_is_named_when_it_alone_changes() {
    let mut covered = BTreeSet::new();
    for edit in EDITS.lines().skip(1) {
        let fields = Vec::from_iter(edit.split(" | "));
        let [key, old, new, needed @ ..] = &fields[..] else { panic!("{edit}") };
        let with = |value: &str| {
            let own = (value != "-").then(|| format!("{key} = {value}"));
            hashes(&Vec::from_iter(needed.iter().map(ToString::to_string).chain(own)))
        };
        let stored = KeyHashes::from_stored(&with(old).to_stored()).unwrap();
        assert_eq!(with(new).changed_keys(&stored), [*key]);
        covered.insert(*key);
    }
    assert_eq!(covered, known_keys().filter(|(table, _)| *table == "jobs.NAME").map(|(_, key)| key).collect());
}
