//! Decides what the processes on a simulated host do, and records them in the trace.
//!
//! That depends only on the seed and the attempt, so it stays the same while a scenario is shortened. Once the faults
//! have ended, runs are short and `on_stop` succeeds, so that any backlog drains.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;

use super::cluster::Cluster;
use super::runtime::{Time, now};
use super::scenario::{SECOND, parse_time};
use super::trace::{Execution, NEVER, OnStop, State, Trace};
use crate::shim::Survivors;
use crate::shim::test_support::{Caller, OnExit, Script};
use crate::shim::{Exit, SpawnRequest};

pub const DECLINE_CODE: i32 = 75;

pub fn script(cluster: &Arc<Cluster>, host: &str, request: &SpawnRequest, caller: Caller) -> Script {
    let variable = |name: &str| request.env.iter().find(|(key, _)| key == name).map(|(_, value)| value.clone());
    let Some(run) = variable("CRONLATCH_RUN_ID").filter(|_| variable("CRONLATCH_NOTIFICATION_ID").is_none()) else {
        // An alert command, or the check before an upgrade.
        return Script {
            duration: millis(50),
            exit_code: 0,
            ignores_term: false,
            leftovers: None,
            fails_midway: false,
            on_exit: Box::new(|_, _| ()),
        };
    };
    let required = |name: &str| variable(&format!("CRONLATCH_{name}")).unwrap();
    let process = Execution {
        run,
        job: required("JOB"),
        definition: serde_json::from_str(&variable("DEFINITION").unwrap()).unwrap(),
        time: parse_time(&required("SCHEDULED_AT")),
        attempt: required("ATTEMPT").parse().unwrap(),
        host: required("HOST"),
        lock: required("LOCK"),
        token: required("FENCING_TOKEN").parse().unwrap(),
        day: variable("CRONLATCH_PARAM_DAY"),
        start: now(),
        end: NEVER,
        exit_code: None,
        had_term: false,
        leaves_process: false,
    };
    let Some(reason) = variable("CRONLATCH_STOP_REASON") else { return job(cluster, process) };
    let (named_host, host, is_owed) = (required("STOP_HOST"), host.to_owned(), caller == Caller::Daemon);
    on_stop(cluster, OnStop { process, reason, named_host, host, is_owed })
}

fn job(cluster: &Arc<Cluster>, execution: Execution) -> Script {
    let is_late = now() - execution.time > 20 * SECOND;
    let mut random = random(cluster, &execution, is_late);
    let (job, mut trace) = (&execution.definition, cluster.trace.lock());
    let longest = if now() > trace.healed { SECOND } else { job.number("_takes", 1) * SECOND };
    let takes = random.i64(longest / 3..=longest);
    let takes = if job.has("_is_fixed") && now() <= trace.healed { longest } else { takes };
    let hangs = trace.periods.iter().filter(|it| it.of == execution.job && it.state == State::Hanging);
    let duration = millis(hangs.map(|hang| hang.to - now()).fold(takes, Time::max));
    let (fails, ignores_term) = (random.i64(0..100) < job.number("_fails", 0), job.has("_ignores_term"));
    let exit_code = i32::from(fails) * if job.has("no_retry_codes") { random.i32(1..=2) } else { 1 };
    let leaves_process = random.i64(0..100) < job.number("_leaves_process", 0);
    // A guard that declines is quick, but may run for long enough that its start is recorded.
    let (duration, exit_code) = match declines(cluster, &execution) {
        true => (millis(random.choice([20, 1_500]).unwrap()), DECLINE_CODE),
        false => (duration, exit_code),
    };
    let is_in_session = !job.has("_leaves_session");
    let leftovers = leaves_process.then(|| Survivors { count: 1, names: vec!["worker".to_owned()], is_in_session });
    let fails_midway = job.has("_fails_midway") && !job.is_success(exit_code) && exit_code != DECLINE_CODE;
    let index = trace.executions.len();
    trace.executions.push(Execution { leaves_process, ..execution });
    let on_exit = record_end(cluster, move |it| &mut it.executions[index]);
    Script { duration, exit_code, ignores_term, leftovers, fails_midway, on_exit }
}

/// Each host is a standby with the chance `_declines`, and that changes every minute.
fn declines(cluster: &Cluster, process: &Execution) -> bool {
    let mut hasher = DefaultHasher::new();
    (cluster.scenario.seed, &process.host, process.start / (60 * SECOND)).hash(&mut hasher);
    Rng::with_seed(hasher.finish()).i64(0..100) < process.definition.number("_declines", 0)
}

fn on_stop(cluster: &Arc<Cluster>, stop: OnStop) -> Script {
    let mut trace = cluster.trace.lock();
    let earlier = trace.stops.iter().filter(|it| it.process.run == stop.process.run).count();
    let (mut random, job) = (random(cluster, &stop.process, earlier), &stop.process.definition);
    let fails = random.i64(0..100) < job.number("_stop_fails", 0) && now() <= trace.healed;
    let limit = job.on_stop_timeout();
    // A command that needs nearly all of its time shows whether the lease has reserved that.
    let takes = if fails && random.bool() { 2 * limit } else { random.choice([50, limit / 2, limit - 100]).unwrap() };
    let index = trace.stops.len();
    trace.stops.push(stop);
    let on_exit = record_end(cluster, move |trace| &mut trace.stops[index].process);
    Script {
        duration: millis(takes),
        exit_code: i32::from(fails),
        ignores_term: true,
        leftovers: None,
        fails_midway: false,
        on_exit,
    }
}

fn random(cluster: &Cluster, process: &Execution, more: impl Hash) -> Rng {
    let mut hasher = DefaultHasher::new();
    (cluster.scenario.seed, &process.job, process.time / SECOND, process.attempt, more).hash(&mut hasher);
    Rng::with_seed(hasher.finish())
}

fn millis(time: Time) -> Duration {
    Duration::from_millis(time.unsigned_abs())
}

fn record_end(cluster: &Arc<Cluster>, find: impl Fn(&mut Trace) -> &mut Execution + Send + Sync + 'static) -> OnExit {
    let cluster = cluster.clone();
    Box::new(move |exit, had_term| {
        let mut trace = cluster.trace.lock();
        let process = find(&mut trace);
        (process.end, process.had_term) = (now(), had_term);
        process.exit_code = if let Exit::Code(code) = exit { Some(code) } else { None };
    })
}
