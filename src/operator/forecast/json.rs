//! The objects of `cronlatch forecast --json` and `GET /api/v1/forecast`.

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::Serialize;

use super::wording::describe_shift;
use crate::contention::forecast::{ExpectedRun, Forecast, Outcome, Stop};
use crate::job::{JobName, Tz};
use crate::operator::timestamp::json as time;

#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum ForecastJson<'a> {
    Forecast { from: String, until: String, durations: &'static str, runs: usize, waits: usize, skips: usize },
    Run(RunJson<'a>),
    SlowClash(RunJson<'a>),
    Shift { job: &'a str, by_ms: i64, blocked: &'a str, blocker: &'a str, durations: &'static str, message: String },
    Job { job: &'a str, has_history: bool, samples: usize, typical_ms: u64, slow_ms: u64 },
    Paused { job: &'a str, until: Option<String> },
    NoHost { job: &'a str },
}

#[derive(Debug, Serialize)]
pub(crate) struct RunJson<'a> {
    job: &'a str,
    host: Option<&'a str>,
    lock: &'a str,
    exclusive: bool,
    cause: &'static str,
    scheduled_at: String,
    due_at: String,
    outcome: &'static str,
    reason: Option<&'static str>,
    starts_at: Option<String>,
    ends_at: Option<String>,
    slot: Option<u32>,
    waited_ms: u64,
    blocked_by: Option<BlockerJson<'a>>,
}

#[derive(Debug, Serialize)]
struct BlockerJson<'a> {
    job: &'a str,
    host: Option<&'a str>,
    scheduled_at: String,
    until: Option<String>,
    waiting: bool,
    race: bool,
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Builds the objects one at a time, because they are much larger than the runs. `zone` is for the times in messages.
pub(crate) fn to_json(forecast: &Forecast, zone: Tz) -> impl Iterator<Item = ForecastJson<'_>> + Send {
    let Forecast { from, until, pace, runs, .. } = forecast;
    let (starts, waits, skips) = forecast.counts();
    let summary = ForecastJson::Forecast {
        from: time(*from),
        until: time(*until),
        durations: pace.as_str(),
        runs: starts,
        waits,
        skips,
    };
    let shifts = forecast.shifts.iter().map(move |shift| ForecastJson::Shift {
        job: shift.job.as_str(),
        by_ms: shift.by.num_milliseconds(),
        blocked: &shift.blocked,
        blocker: &shift.blocker,
        durations: shift.pace.as_str(),
        message: describe_shift(shift, zone),
    });
    let jobs = forecast.durations.iter().map(|(job, durations)| ForecastJson::Job {
        job: job.as_str(),
        has_history: durations.samples > 0,
        samples: durations.samples,
        typical_ms: millis(durations.typical),
        slow_ms: millis(durations.slow),
    });
    std::iter::once(summary)
        .chain(runs.iter().map(run_json).map(ForecastJson::Run))
        .chain(forecast.slow_clashes.iter().map(run_json).map(ForecastJson::SlowClash))
        .chain(shifts)
        .chain(jobs)
        .chain(forecast.paused.iter().map(paused_json))
        .chain(forecast.without_host.iter().map(|job| ForecastJson::NoHost { job: job.as_str() }))
}

fn paused_json((job, until): &(JobName, Option<DateTime<Utc>>)) -> ForecastJson<'_> {
    ForecastJson::Paused { job: job.as_str(), until: until.map(time) }
}

fn run_json(run: &ExpectedRun) -> RunJson<'_> {
    let (outcome, reason, hold) = match run.outcome {
        Outcome::Runs { from, to, slot, stop } => {
            let reason = stop.map(|stop| if stop == Stop::Replaced { "replaced" } else { "timeout" });
            (if run.is_clash() { "waits" } else { "runs" }, reason, Some((from, to, slot)))
        }
        Outcome::Dropped { state, reason, .. } => (state.as_str(), Some(reason), None),
    };
    RunJson {
        job: &run.subject.name,
        host: run.subject.host.as_deref(),
        lock: &run.lock,
        exclusive: run.is_exclusive,
        cause: run.cause,
        scheduled_at: time(run.scheduled_at),
        due_at: time(run.due_at),
        outcome,
        reason,
        starts_at: hold.map(|(from, ..)| time(from)),
        ends_at: hold.map(|(_, to, _)| time(to)),
        slot: hold.map(|(.., slot)| slot),
        waited_ms: millis(run.waited()),
        blocked_by: run.blocker.as_ref().filter(|_| run.is_clash()).map(|blocker| BlockerJson {
            job: &blocker.subject.name,
            host: blocker.subject.host.as_deref(),
            scheduled_at: time(blocker.scheduled_at),
            until: blocker.until.map(time),
            waiting: blocker.is_waiting,
            race: blocker.is_race,
        }),
    }
}
