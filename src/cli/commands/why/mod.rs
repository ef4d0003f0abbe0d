//! `cronlatch why`: explains one trigger of a job, the triggers of a day, or the latest one that went wrong.

mod explanation;
mod summary;

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

use chrono::{DateTime, TimeDelta, Utc};
use clap::Args;

use self::explanation::{Explanation, current_findings, dead_host_findings, findings_text, paragraph};
use crate::cli::lookup::unknown_job;
use crate::cli::{Database, Failure, print, print_json, timestamp};
use crate::job::instant::parse;
use crate::job::{Job, JobName, Tz};
use crate::operator::definition_change::DefinitionChange;
use crate::operator::downtime::Uptime;
use crate::operator::failure_streaks;
use crate::operator::full_hosts::SlotWait;
use crate::operator::history::chain::Graph;
use crate::operator::time_zones::load_shared_rules;
use crate::operator::why::{Finding, JobContext, Outcome, Period, Subject, WaitEvidence, local, read_schedules};

/// Up to this many triggers, the text explains each one instead of only the exceptions.
const MAX_IN_TEXT: usize = 5;

/// The same for JSON, which also keeps the first triggers of a longer day.
const MAX_IN_JSON: usize = 50;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch why backup                              # The latest trigger that went wrong
  cronlatch why backup 02:15                        # Today's 02:15 trigger
  cronlatch why backup yesterday                    # A summary of a day, and its exceptions
  cronlatch why backup 2026-12-02T01:15:00Z --json  # One trigger, as JSON")]
pub(super) struct Why {
    /// The job name
    job: String,
    /// The scheduled time, as shown by `runs` (2026-12-02T01:15:00Z) or in the job's time zone (2026-12-02 02:15,
    /// 02:15, today 02:15, yesterday 02:15). A date alone selects every trigger of that day. The default is the latest
    /// trigger that went wrong
    #[arg(value_name = "TIME", num_args = 1..)]
    instant: Vec<String>,
    /// Print a JSON array instead of text
    #[arg(long)]
    json: bool,
}

impl Why {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let name = JobName::new(&self.job).map_err(|error| Failure::usage(error.to_string()))?;
        let time = (!self.instant.is_empty()).then(|| parse(&self.instant.join(" ")));
        let time = time.transpose().map_err(Failure::usage)?;
        let db = Database::open(path)?;
        let zone = db.config().job(&name).map_or_else(|| db.timezone(), |job| job.schedule.zone());
        let span = || time.as_ref().map(|time| time.span(zone, Utc::now())).transpose().map_err(Failure::usage);
        // Checked before any query, so that an invalid time is a usage error even if the database is down.
        span()?;
        db.query_checked(load_shared_rules)?;
        let job = db.config().job(&name).map(|job| match job.schedule.with_cluster_rules() {
            Some(schedule) => job.with_schedule(schedule),
            None => job.clone(),
        });
        let mut graph = db.query(Graph::read)?;
        db.config().jobs.iter().for_each(|job| graph.add_unregistered(job));
        let context = db.query(async |store| JobContext::gather(store, &name).await)?;
        let (uptime, schedules) =
            (db.query(Uptime::read)?, db.query(async |store| read_schedules(store, &name).await)?);
        let slot_waits = db.query(async |store| SlotWait::read(store, job.as_ref()).await)?;
        let ended_pauses = db.query(async |store| store.ended_pauses_of(&name).await)?;
        let subject =
            Subject { name: &name, job: job.as_ref(), context, graph, uptime, ended_pauses, slot_waits, schedules };
        let range = span()?.map(|range| as_scheduled(subject.job, range));
        let (since, period) = db.query(async |store| match &range {
            Some(range) => Ok((range.start, subject.survey(store, range).await?)),
            None => subject.search(store).await,
        })?;
        if subject.job.is_none() && subject.context.job.is_none() && period.len() == 0 {
            return Err(unknown_job(&db, &self.job, path));
        }
        let mut current = db.query(async |store| current_findings(store, &subject, since).await)?;
        let until = range.as_ref().map_or(subject.context.now, |range| range.end.min(subject.context.now));
        let change = db.query(async |store| DefinitionChange::as_of(store, name.as_str(), until).await)?;
        current.extend(change.map(|change| Finding::new("definition_changed", change.sentence())));
        // For the history of an earlier release, the JSON must stay what that release printed.
        if !self.json {
            let streaks = db.query(async |store| failure_streaks::of_job(store, &name, subject.context.now).await)?;
            let sentences = streaks.iter().map(|streak| format!("Job {name} {}.", failure_streaks::describe(streak)));
            current.extend(sentences.map(|sentence| Finding::new("failing", sentence)));
        }
        let answer = Answer { db: &db, subject, zone, current, is_json: self.json };
        match range {
            Some(range) => answer.print_period(&period, &range),
            None => answer.print_latest(&period, since),
        }
    }
}

struct Answer<'a> {
    db: &'a Database,
    subject: Subject<'a>,
    zone: Tz,
    /// The findings about the job's current state, which follow those about its triggers.
    current: Vec<Finding>,
    is_json: bool,
}

impl Answer<'_> {
    fn print_latest(mut self, period: &Period, since: DateTime<Utc>) -> Result<(), Failure> {
        let Subject { name, job, context, .. } = &self.subject;
        let waits = self.db.query(async |store| WaitEvidence::read(store, name, *job, &context.hosts).await)?;
        self.current.extend(waits.findings_apart_from(period.latest_gone_wrong()));
        self.current.extend(self.subject.current_downtimes());
        self.current
            .extend(self.db.query(async |store| dead_host_findings(store, name, period.latest_gone_wrong()).await)?);
        let Some(at) = period.latest_gone_wrong() else {
            let findings = vec![summary::on_time_finding(&self.subject, period, since)];
            let answer = Explanation { at: since, findings: [findings, self.current].concat() };
            return match self.is_json {
                true => print_json(&answer.to_json(self.subject.name)),
                false => print(&findings_text(&answer.findings)),
            };
        };
        if self.is_json && period.was_on_schedule() {
            // Programs read this finding, which a failure does not contradict.
            let name = self.subject.name;
            let findings =
                [vec![summary::on_time_finding(&self.subject, period, since)], self.current.clone()].concat();
            let mut objects = Explanation { at: since, findings }.to_json(name);
            objects.extend(self.explain(&[at])?.iter().flat_map(|one| one.to_json(name)));
            return print_json(&objects);
        }
        self.print_triggers("The latest trigger that went wrong:\n", &[at], None)
    }

    fn print_period(mut self, period: &Period, range: &Range<DateTime<Utc>>) -> Result<(), Failure> {
        let mut triggers = Vec::from_iter(period.outcomes());
        if triggers.len() <= 1 {
            return self.print_triggers("", &[triggers.first().map_or(range.start, |(at, _)| *at)], None);
        }
        let overview = summary::overview(&self.subject, period, range);
        if triggers.len() <= if self.is_json { MAX_IN_JSON } else { MAX_IN_TEXT } {
            let times = Vec::from_iter(triggers.iter().map(|(at, _)| *at));
            return self.print_triggers(&format!("{}\n", paragraph(overview)), &times, None);
        }
        let exceptions = period.exceptions();
        let mut times = BTreeSet::from_iter(exceptions.iter().map(|exception| exception.latest));
        if self.is_json {
            // An upstream job may run far more often than this one, and must not push its runs off the list.
            triggers.sort_by_key(|(_, outcome)| *outcome == Outcome::Blocked);
            times.extend(triggers.iter().take(MAX_IN_JSON).map(|(at, _)| *at));
            let findings = vec![summary::finding(overview, period, &exceptions)];
            return self.print_triggers("", &Vec::from_iter(times), Some(Explanation { at: range.start, findings }));
        }
        let explanations = self.explain(&Vec::from_iter(times))?;
        let mut sections = vec![paragraph(overview)];
        for exception in &exceptions {
            let explanation = explanations.iter().find(|one| one.at == exception.latest);
            sections.extend(explanation.map(|one| summary::exception_text(exception, &one.findings)));
        }
        if range.contains(&self.subject.context.now) {
            self.current.extend(self.subject.current_downtimes());
        }
        let current = self.current_apart_from(&explanations);
        sections.extend((!current.is_empty()).then(|| findings_text(&current)));
        print(&sections.join("\n"))
    }

    /// Explains each trigger. The text begins with `heading`, and the JSON ends with `summary`.
    fn print_triggers(
        &self,
        heading: &str,
        times: &[DateTime<Utc>],
        summary: Option<Explanation>,
    ) -> Result<(), Failure> {
        let mut all = self.explain(times)?;
        let current = self.current_apart_from(&all);
        if let Some(newest) = all.last_mut() {
            newest.findings.extend(current);
        }
        if self.is_json {
            return print_json(&Vec::from_iter(
                all.iter().chain(&summary).flat_map(|one| one.to_json(self.subject.name)),
            ));
        }
        let groups = Vec::from_iter(all.chunk_by(Explanation::has_same_findings).map(|group| self.group_text(group)));
        print(&format!("{heading}{}", groups.join("\n")))
    }

    fn explain(&self, times: &[DateTime<Utc>]) -> Result<Vec<Explanation>, Failure> {
        self.db.query(async |store| Explanation::read(store, &self.subject, times).await)
    }

    fn current_apart_from(&self, explanations: &[Explanation]) -> Vec<Finding> {
        let shown = BTreeSet::from_iter(explanations.iter().flat_map(|one| &one.findings).map(|it| &it.sentence));
        self.current.iter().filter(|finding| !shown.contains(&finding.sentence)).cloned().collect()
    }

    /// Formats consecutive triggers that have the same findings. `group` must not be empty.
    fn group_text(&self, group: &[Explanation]) -> String {
        let (name, now) = (self.subject.name, self.subject.context.now);
        let at = |one: &Explanation| format!("{} ({})", local(one.at, self.zone), timestamp::relative(one.at, now));
        let head = match group {
            [first, .., last] => format!("{name}, {} triggers from {} to {}", group.len(), at(first), at(last)),
            one => format!("{name} at {}", one.iter().map(at).collect::<String>()),
        };
        paragraph(head) + &findings_text(&group[0].findings)
    }
}

/// If `range` is a single time without a trigger, returns the trigger that `splay` delays to it, or that earlier time
/// zone rules put at another time.
fn as_scheduled(job: Option<&Job>, range: Range<DateTime<Utc>>) -> Range<DateTime<Utc>> {
    let second = TimeDelta::seconds(1);
    let job = job.filter(|job| range.end - range.start == second && !job.schedule.has_trigger_at(range.start));
    let trigger =
        |job: &Job| job.trigger_starting_in(&range).or_else(|| job.schedule.trigger_under_earlier_rules(range.start));
    job.and_then(trigger).map_or(range, |at| at..at + second)
}
