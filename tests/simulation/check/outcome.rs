//! Rules 5, 6 and 8 for `status` and `rerun`: a job's latest outcome is that of its latest scheduled time.

use super::Check;
use super::model::Model;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND};
use crate::simulation::trace::{State, clock};

pub const CHECKS: &[Check] = &[status, killed_background_work, rerun_of_latest];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Success,
    Failure,
    /// The rules allow it to count as a failure, but do not require it: an operator or a newer trigger cancelled the run,
    /// it was declared lost while its host was cut off, or it has not ended.
    Unclear,
}

/// The end of a trigger's last attempt, or a range of missed times.
#[derive(Clone, Copy, Debug)]
pub struct Outcome<'a> {
    pub time: Time,
    pub ended: Time,
    pub verdict: Verdict,
    /// Empty for a range.
    pub run: &'a str,
}

impl<'a> Model<'a> {
    /// Returns every job with each target for which it has a record.
    pub fn subjects(&self) -> Vec<(&'a str, &'a str)> {
        let rows = self.rows().map(|row| (row.job.as_str(), row.target.as_str()));
        let ranges = self.trace.ranges.iter().map(|range| (range.job.as_str(), range.target.as_str()));
        Vec::from_iter(rows.chain(ranges).collect::<std::collections::BTreeSet<_>>())
    }

    /// Returns the outcomes in the order in which they ended. Skipped, excused and withdrawn triggers have none.
    pub fn outcomes(&self, job: &str, target: &str) -> Vec<Outcome<'a>> {
        let mut outcomes = Vec::new();
        for attempts in self.triggers.iter().filter(|it| it[0].job == job && it[0].target == target) {
            let last = attempts.iter().rfind(|row| row.state == "succeeded").unwrap_or(attempts.last().unwrap());
            // A failure stands if its retry was declined everywhere, and is the outcome from then on.
            let ended = last.ended();
            let last = attempts.iter().rfind(|row| row.attempt <= last.attempt && !row.is_declined()).unwrap_or(last);
            let verdict = match last.state {
                "succeeded" => Verdict::Success,
                "failed" | "lost" if !self.was_cancelled(last) => Verdict::Failure,
                "cancelled" if last.reason == "drained" => Verdict::Failure,
                "missed" if attempts.len() == 1 && self.is_excused_miss(&last.reason) => continue,
                "missed" => Verdict::Failure,
                "skipped" => continue,
                "cancelled" if last.ended() < last.at => continue,
                _ => Verdict::Unclear,
            };
            outcomes.push(Outcome { time: self.time(last), ended, verdict, run: &last.id });
            // A loss that turned out to be wrong may have been reported meanwhile.
            let was_cut = |host: &String| !self.is_healthy(host, last.ended(), last.ended() + SECOND);
            if last.host.as_ref().is_some_and(was_cut) && self.execution(last).is_some_and(|it| it.exit_code.is_some())
            {
                outcomes.push(Outcome { verdict: Verdict::Unclear, ended: ended + 1, ..outcomes[outcomes.len() - 1] });
            }
        }
        for range in self.trace.ranges.iter().filter(|it| it.job == job && it.target == target && it.kind == "missed") {
            if !self.is_excused_miss(&range.reason) {
                outcomes.push(Outcome { time: range.to, ended: range.recorded, verdict: Verdict::Failure, run: "" });
            }
        }
        outcomes.sort_by_key(|outcome| outcome.ended);
        outcomes
    }

    /// Whether a run of the job was open or requested at this time, or had only just ended.
    fn is_in_flux(&self, job: &str, time: Time) -> bool {
        let is_recorded = |id: &str| self.rows().any(|row| row.origin == id && row.created < time);
        self.rows().any(|row| row.job == job && row.created <= time && time - SECOND <= row.ended())
            || self.trace.requests.iter().any(|it| it.job == job && it.at <= time && !is_recorded(&it.id))
    }

    /// Whether the history at this time is known and the job's health is meant to be reported.
    fn is_settled(&self, job: &str, target: &str, time: Time) -> bool {
        let is_connected = |host| {
            !self.was(host, State::Cut, time - 60 * SECOND, time)
                && !self.was(host, State::Degraded, time - 20 * SECOND, time)
        };
        let has_target = |it: &Job| {
            if target.is_empty() { !it.runs_everywhere() } else { it.runs_everywhere() && self.admits(it, target) }
        };
        self.always(job, time - 20 * SECOND, time, has_target)
            && self.hosts().all(is_connected)
            && self.hosts().any(|host| (target.is_empty() || host == target) && self.is_healthy(host, time, time))
            && !self.was(job, State::Paused, time - SECOND, time)
            && !self.was(job, State::Muted, time, time)
            && !self.is_in_flux(job, time)
    }
}

/// Returns the latest scheduled time among the outcomes, and the verdict of all of them for that time.
pub fn latest(outcomes: &[Outcome<'_>]) -> Option<(Time, Verdict)> {
    let time = outcomes.iter().map(|outcome| outcome.time).max()?;
    let verdicts: Vec<_> = outcomes.iter().filter(|it| it.time == time).map(|it| it.verdict).collect();
    let last = verdicts[verdicts.len() - 1];
    Some((
        time,
        if last == Verdict::Failure && verdicts.iter().any(|it| *it != last) { Verdict::Unclear } else { last },
    ))
}

fn latest_at(outcomes: &[Outcome<'_>], now: Time) -> Option<(Time, Verdict)> {
    latest(&outcomes[..outcomes.partition_point(|outcome| outcome.ended <= now)])
}

fn status(model: &Model<'_>) {
    let subjects = model.subjects();
    for (job, target) in &subjects {
        let outcomes = model.outcomes(job, target);
        let is_only_target = subjects.iter().filter(|(other, _)| other == job).count() == 1;
        for inspection in model.trace.inspections.iter().filter(|it| model.is_settled(job, target, it.time)) {
            let is_failure =
                |(kind, of): &(&str, String)| of == job && ["failed", "missed", "interrupted"].contains(kind);
            let Some((time, verdict)) = latest_at(&outcomes, inspection.time) else { continue };
            // Rule 8: a miss of an older time that is recorded only after that time is still news.
            let is_miss = |it: &Outcome<'_>| model.trace.rows.get(it.run).is_none_or(|row| row.state == "missed");
            let is_news = outcomes.iter().any(|it| is_miss(it) && (time..=inspection.time).contains(&it.ended));
            let (at, time) = (clock(inspection.time), clock(time));
            let last = outcomes.iter().rfind(|outcome| outcome.ended <= inspection.time);
            let is_repaired = last.is_some_and(|outcome| outcome.verdict == Verdict::Success);
            match (verdict, inspection.problems.iter().any(is_failure)) {
                (Verdict::Failure, false) if !inspection.problems.contains(&("upstream_failed", (*job).to_owned())) => {
                    let rule = if is_repaired { "status_cleared_by_older_time" } else { "status_hides_failure" };
                    model.report(rule, format!("status at {at} does not show that {job}@{time} {target} failed"));
                }
                (Verdict::Success, true) if is_only_target && !is_news => {
                    model.report(
                        "status_invents_failure",
                        format!("status at {at} warns although {job}@{time} succeeded"),
                    );
                }
                _ => {}
            }
        }
    }
}

/// `status` warns if the latest success of a job had its background processes killed, unless the job ignores that.
fn killed_background_work(model: &Model<'_>) {
    for (job, _) in model.subjects().into_iter().filter(|(_, target)| target.is_empty()) {
        let outcomes = model.outcomes(job, "");
        for inspection in model.trace.inspections.iter().filter(|it| model.is_settled(job, "", it.time)) {
            let ended = &outcomes[..outcomes.partition_point(|outcome| outcome.ended <= inspection.time)];
            let Some((last, definition)) = ended.last().zip(model.stable(job, 0, inspection.time)) else { continue };
            let is_failing = inspection.problems.iter().any(|(kind, of)| of == job && *kind == "missed");
            if last.verdict != Verdict::Success || latest(ended) != Some((last.time, Verdict::Success)) || is_failing {
                continue;
            }
            let was_killed = model.execution(&model.trace.rows[last.run]).is_some_and(|it| it.leaves_process);
            let is_shown = inspection.problems.contains(&("background_killed", job.to_owned()));
            if is_shown != (was_killed && definition.text("on_background_kill") != "ignore") {
                let text = format!("status at {} is wrong about the background work of {job}", clock(inspection.time));
                model.report("status_of_background_work", text);
            }
        }
    }
}

fn rerun_of_latest(model: &Model<'_>) {
    for request in model.trace.requests.iter().filter(|it| it.is_of_latest && it.host.is_none()) {
        let before = request.made - 1;
        let Some((time, Verdict::Failure)) = latest_at(&model.outcomes(&request.job, ""), before) else { continue };
        if model.is_settled(&request.job, "", before) && request.repeats < Some(time) {
            let (job, repeats) = (&request.job, clock(request.repeats.unwrap()));
            model.report("rerun_of_older_time", format!("`rerun {job}` repeated {repeats} instead of {}", clock(time)));
        }
    }
}
