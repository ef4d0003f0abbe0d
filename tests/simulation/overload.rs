//! Generates scenarios in which jobs fail or fall behind steadily for an hour or more, so that an unbounded queue shows.

use std::path::Path;

use fastrand::Rng;
use serde_json::json;

use super::generate::{chosen, keys};
use super::host;
use super::scenario::{Action, Files, Halt, Job, Keys, SECOND, Scenario, Step};

/// The millions of this family's seeds.
pub const FAMILY: u64 = 5;

/// `directory` is for trying whether a configuration is valid.
pub fn scenario(seed: u64, directory: &Path) -> Scenario {
    let mut random = Rng::with_seed(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let daemon = chosen([(random.u8(..4) == 0, json!({ "max_running_jobs": 1 }))]);
    let hosts = ["a", "b"][..random.usize(1..=2)].iter().map(|name| ((*name).to_owned(), daemon.clone())).collect();
    let mut all = std::iter::repeat_with(|| files(&mut random));
    let files = all.find(|files| host::load(files, &Keys::new(), directory).is_ok()).unwrap();
    // A short outage leaves a backlog, and something to backfill.
    let mut steps = vec![Step { at: 5 * SECOND, action: Action::Skip { how: Some(Halt::Stop), lasts: 200 * SECOND } }];
    let backfill = Action::Backfill { job: "j".to_owned(), since: 300 * SECOND, is_cancelled: false, host: None };
    let has_backfill = random.bool();
    steps.extend(has_backfill.then_some(Step { at: 30 * SECOND, action: backfill }));
    // A backfill holds up triggers until an hour after its last run. The queue can grow until then, and must stop there.
    let hours = if has_backfill { 4 } else { 1 };
    steps.push(Step { at: 40 * SECOND, action: Action::Wait { lasts: (hours * 3_600 + 20) * SECOND } });
    Scenario { seed, start: "2027-01-04T00:00:00Z".to_owned(), hosts, files, steps, alerts: None }
}

fn files(random: &mut Rng) -> Files {
    let mut files = Files { lock: keys(json!({ "ttl": "3m", "heartbeat": "30s" })), ..Files::default() };
    files.slots.extend(random.bool().then(|| ("db".to_owned(), 2)));
    for (name, upstream) in [("j", None), ("k", Some("j")), ("l", Some("k"))].into_iter().take(random.usize(1..=3)) {
        let job = job(upstream.filter(|_| random.bool()), random);
        files.jobs.insert(name.to_owned(), job);
    }
    files
}

fn job(upstream: Option<&str>, random: &mut Rng) -> Job {
    let mut percent = |chance| random.u8(..100) < chance;
    let retries = json!({ "_fails": 100, "retries": 3, "retry_delay": "40s", "retry_max_delay": "1m" });
    Job(chosen([
        (upstream.is_none(), json!({ "every": "60s" })),
        (upstream.is_some(), json!({ "after": [upstream] })),
        (upstream.is_none() && percent(50), json!({ "catch_up": "all", "catch_up_max_runs": 3 })),
        (true, json!({ "_is_fixed": true, "_takes": if percent(50) { 5 } else { 70 } })),
        (percent(25), json!({ "_takes": 130 })),
        (percent(50), retries),
        (percent(50), json!({ "retry_on": "other_host" })),
        (percent(50), json!({ "lock": "db" })),
        (percent(40), json!({ "overlap": "wait", "wait_for": if percent(50) { "30s" } else { "2h" } })),
    ]))
}
