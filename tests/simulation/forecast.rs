//! Compares the forecast with what the daemons then do, in scenarios without faults whose jobs have fixed durations.

use fastrand::Rng;
use serde_json::{Value, json};

use super::runtime::Time;
use super::scenario::{Action, Files, Job, Keys, SECOND, Scenario, Step};
use super::search::{Template, in_parallel};
use super::{describe, seeds_or};

/// The time in which the jobs get a history, and the time that is then predicted. No trigger is being claimed at the
/// moment between the two.
const PAST: Time = 400 * SECOND + SECOND / 2;
const FUTURE: Time = 900 * SECOND;

/// Most seeds reach a race early, after which nothing is compared. These compare many predictions and clashes.
const CI_SEEDS: &str = "6,10,13,14";

fn keys(value: Value) -> Keys {
    serde_json::from_value(value).unwrap()
}

fn job(random: &mut Rng, files: &Files) -> Job {
    let takes = random.i64(15..110);
    let mut job =
        keys(json!({ "_takes": takes, "_is_fixed": true, "expect_duration": { "max": format!("{takes}s") } }));
    let upstream = random.choice(&files.jobs).filter(|_| random.u8(..4) == 0);
    if let Some((name, Job(upstream))) = upstream {
        job.insert("after".to_owned(), json!([name]));
        job.extend(upstream.get_key_value("run_on").map(|(key, value)| (key.clone(), value.clone())));
    } else {
        let every = random.choice([100, 200, 300]).unwrap();
        job.extend(keys(json!({ "every": format!("{every}s"), "offset": format!("{}s", random.u32(..every)) })));
        job.extend(keys(match random.u8(..8) {
            0 => json!({ "run_on": "every" }),
            1 | 2 => json!({ "run_on": "every", "lock_scope": "cluster", "splay": "90s", "splay_by_host": true }),
            3 => json!({ "splay": "30s" }),
            4 => json!({ "blackouts": [{ "from": "2027-03-01T00:12:00Z", "until": "2027-03-01T00:16:00Z" }] }),
            _ => json!({}),
        }));
    }
    job.extend(keys(match random.u8(..6) {
        0 => json!({}),
        1 => json!({ "lock": "db", "lock_mode": "exclusive" }),
        _ => json!({ "lock": "db" }),
    }));
    job.extend(keys(match random.u8(..6) {
        0 | 1 => json!({ "start_deadline": "70s" }),
        2 => json!({ "overlap": "replace" }),
        3 => json!({ "overlap": "wait", "wait_for": "45s" }),
        _ => json!({ "overlap": "wait", "wait_for": "10m" }),
    }));
    Job(job)
}

fn scenario(seed: u64) -> Scenario {
    let (mut random, mut files) = (Rng::with_seed(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15)), Files::default());
    files.slots.insert("db".to_owned(), random.u32(1..=2));
    for name in &["j", "k", "l", "m"][..random.usize(2..=4)] {
        let job = job(&mut random, &files);
        files.jobs.insert((*name).to_owned(), job);
    }
    files.separate_host_locks();
    let (job, lasts) = ("j".to_owned(), 333 * SECOND);
    let action = match random.u8(..6) {
        0 => Some(Action::Pause { job, lasts, ends_by_itself: true }),
        1 => Some(Action::Trigger { job, host: None, day: None, delay: lasts, even_if_paused: false }),
        2 => Some(Action::Window { job: Some(job), delay: 100 * SECOND, lasts, cut_after: None }),
        3 => Some(Action::Window { job: None, delay: 100 * SECOND, lasts, cut_after: None }),
        4 => Some(Action::Window { job: None, delay: 0, lasts, cut_after: None }),
        _ => None,
    };
    let mut steps = Vec::from_iter(action.map(|action| Step { at: PAST - 20 * SECOND, action }));
    steps.push(Step { at: PAST, action: Action::Forecast { lasts: FUTURE } });
    let hosts = ["a", "b"].map(|host| (host.to_owned(), Keys::new())).into();
    Scenario { seed, start: "2027-03-01T00:00:00Z".to_owned(), hosts, files, steps, alerts: None }
}

#[test]
fn the_forecast_equals_what_the_daemons_do() {
    let (template, seeds) = (Template::new(), seeds_or(CI_SEEDS, "0..400"));
    let reports = in_parallel(&seeds, |seed| template.play(&scenario(*seed)));
    let failed = seeds.iter().zip(&reports).filter(|(_, report)| !report.violations.is_empty());
    let failed: String = failed.map(|(seed, it)| describe(&it.violations) + &scenario(*seed).to_text()).collect();
    assert!(failed.is_empty(), "\n{failed}");
    let [runs, clashes] = [0, 1].map(|kind| reports.iter().map(|report| report.compared[kind]).sum::<usize>());
    println!(
        "{} seeds: {runs} predicted triggers were compared, of which {clashes} waited or were skipped",
        seeds.len()
    );
    assert!(runs >= 4 * seeds.len() && clashes >= seeds.len(), "too few were compared: {runs} and {clashes}");
}
