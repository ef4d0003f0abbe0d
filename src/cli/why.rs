//! `cronlatch why JOB INSTANT`: what became of one trigger, or of those of a day, and why.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use chrono::{DateTime, TimeDelta, Utc};
use chrono_tz::Tz;
use clap::Args;
use serde_json::Value;

use super::instant::{Typed, typed};
use super::names::no_job;
use super::paragraph::paragraph;
use super::store::Opened;
use super::table::width;
use super::{Failure, print, print_json, when};
use crate::job::{Job, JobName};
use crate::operator::overdue;
use crate::operator::time_zones::load_shared_rules;
use crate::operator::why::{Evidence, Finding, Standing, local, upstream_attempts};
use crate::store::{Attempt, Silence};
use crate::trigger::RunState;

/// So many triggers of a day are explained.
const MOST: usize = 50;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch why backup 02:15                        # Today's 02:15 trigger
  cronlatch why backup yesterday                    # Every trigger of a day
  cronlatch why backup 2026-12-02T01:15:00Z --json  # One trigger, as JSON")]
pub(super) struct Why {
    /// The job name
    job: String,
    /// The scheduled time, as shown by `runs` (2026-12-02T01:15:00Z) or in the job's time zone (2026-12-02 02:15,
    /// 02:15, today 02:15, yesterday 02:15). A date alone selects every trigger of that day
    #[arg(value_name = "TIME", required = true, num_args = 1..=3)]
    instant: Vec<String>,
    /// Print a JSON array instead of text
    #[arg(long)]
    json: bool,
}

/// One trigger, and what is found out about it.
struct Explained {
    at: DateTime<Utc>,
    findings: Vec<Finding>,
}

impl Why {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let name = JobName::new(&self.job).map_err(|error| Failure::usage(error.to_string()))?;
        let instant: Typed = typed(&self.instant.join(" ")).map_err(Failure::usage)?;
        let opened = Opened::new(path)?;
        let zone = zone(opened.loaded().job(&name), &opened);
        // Before the database is asked, so that a wrong time is a usage error even if the database is down.
        instant.span(zone, Utc::now()).map_err(Failure::usage)?;
        opened.ask_known(load_shared_rules)?;
        let job = opened.loaded().job(&name).map(|job| Job {
            schedule: job.schedule.by_shared_rules().unwrap_or_else(|| job.schedule.clone()),
            ..job.clone()
        });
        let job = job.as_ref();
        let within = under_earlier_rules(job, instant.span(zone, Utc::now()).map_err(Failure::usage)?);
        let standing = opened.ask(async |store| Standing::gather(store, &name).await)?;
        let attempts = opened.ask(async |store| store.attempts(&name, &within).await)?;
        let mut attempts = by_instant(attempts);
        let mut upstream = by_instant(opened.ask(async |store| upstream_attempts(store, job, &within).await)?);
        let failed_upstream = failure_times(&upstream);
        let mut instants = instants(job, &within, &attempts, &failed_upstream);
        let are_more = instants.len() > MOST || failed_upstream.iter().any(|at| !instants.contains(at));
        instants.truncate(MOST);
        let mut all = Vec::with_capacity(instants.len());
        for at in instants {
            let attempts = attempts.remove(&at).unwrap_or_default();
            let evidence =
                opened.ask(async |store| Evidence::gather(store, &name, at, attempts, standing.clone()).await)?;
            if job.is_none() && evidence.is_empty() {
                return Err(no_job(&opened, &self.job, path));
            }
            let findings = evidence.findings_with_upstream(job, &upstream.remove(&at).unwrap_or_default());
            let findings = findings.into_iter().chain(earlier_rules_finding(job, at));
            all.push(Explained { at, findings: findings.collect() });
        }
        if let Some(newest) = all.last_mut().filter(|one| one.at <= standing.now) {
            newest.findings.extend(standing.overdue.iter().map(overdue_finding));
        }
        if self.json {
            return print_json(&all.iter().flat_map(|one| one.objects(&name)).collect::<Vec<_>>());
        }
        let text: Vec<_> =
            all.chunk_by(Explained::says_as).map(|alike| text_of(alike, &name, zone, standing.now)).collect();
        print(&text.join("\n"))?;
        if are_more {
            print(&format!("\nOnly {MOST} triggers are shown. Specify a time to see another one.\n"))
        } else {
            Ok(())
        }
    }
}

impl Explained {
    fn objects(&self, name: &JobName) -> Vec<Value> {
        self.findings.iter().map(|finding| finding.object(name, self.at)).collect()
    }

    /// Whether the same is found out about another.
    fn says_as(&self, other: &Self) -> bool {
        let sentences = |one: &Self| one.findings.iter().map(|finding| finding.sentence.clone()).collect::<Vec<_>>();
        sentences(self) == sentences(other)
    }
}

/// What is found out about one trigger, or about several in a row alike. Not about none.
fn text_of(alike: &[Explained], name: &JobName, zone: Tz, now: DateTime<Utc>) -> String {
    let at = |one: &Explained| format!("{} ({})", local(one.at, zone), when::relative(one.at, now));
    let head = match alike {
        [first, .., last] => format!("{name}, {} triggers from {} to {}", alike.len(), at(first), at(last)),
        one => format!("{name} at {}", one.iter().map(at).collect::<String>()),
    };
    let lines = alike.iter().take(1).flat_map(|one| &one.findings);
    let lines = lines.map(|finding| paragraph(&(None, finding.sentence.clone()), width()));
    format!("{}{}", paragraph(&(None, head), width()), lines.collect::<String>())
}

/// How the job stands now: told once, behind its newest trigger.
fn overdue_finding(silence: &Silence) -> Finding {
    Finding::new("overdue", overdue::sentence(silence))
        .with("target", silence.target.as_str())
        .with("last_success_at", silence.last_success.map(when::json))
}

/// If a single time names no trigger because earlier time zone rules set that trigger elsewhere, the time that they set.
fn under_earlier_rules(job: Option<&Job>, asked: Range<DateTime<Utc>>) -> Range<DateTime<Utc>> {
    let second = TimeDelta::seconds(1);
    let job = job.filter(|job| asked.end - asked.start == second && !job.schedule.has_trigger_at(asked.start));
    job.and_then(|job| job.schedule.trigger_under_earlier_rules(asked.start)).map_or(asked, |at| at..at + second)
}

fn earlier_rules_finding(job: Option<&Job>, at: DateTime<Utc>) -> Option<Finding> {
    let version = job?.schedule.earlier_rules_at(at)?.to_string();
    let sentence =
        format!("The scheduled time was set by the time zone rules of tzdata {version}, which have since changed.");
    Some(Finding::new("earlier_rules", sentence).with("tzdata", version))
}

fn by_instant(attempts: Vec<Attempt>) -> BTreeMap<DateTime<Utc>, Vec<Attempt>> {
    let mut by_instant: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for attempt in attempts {
        by_instant.entry(attempt.row.scheduled_at).or_default().push(attempt);
    }
    by_instant
}

/// The scheduled times at which an attempt ended without success.
fn failure_times(attempts: &BTreeMap<DateTime<Utc>, Vec<Attempt>>) -> Vec<DateTime<Utc>> {
    let has_failed = |attempt: &Attempt| attempt.row.state.is_final() && attempt.row.state != RunState::Succeeded;
    attempts.iter().filter(|(_, attempts)| attempts.iter().any(has_failed)).map(|(at, _)| *at).collect()
}

/// The times to explain: those of the schedule, those of the job's attempts, and those at which an upstream job did not
/// succeed. If there are none, the requested time. May return more than `MOST`, but is then incomplete.
fn instants(
    job: Option<&Job>,
    within: &Range<DateTime<Utc>>,
    attempts: &BTreeMap<DateTime<Utc>, Vec<Attempt>>,
    failed_upstream: &[DateTime<Utc>],
) -> Vec<DateTime<Utc>> {
    let first = within.start - TimeDelta::milliseconds(1);
    let next = |after: DateTime<Utc>| job?.schedule.next_after(after).filter(|at| *at < within.end);
    let scheduled = std::iter::successors(next(first), |at| next(*at)).take(MOST + 1);
    let mut all: BTreeSet<_> = scheduled.chain(attempts.keys().copied()).collect();
    // An upstream job may run far more often than this one, and must not push its runs off the list.
    let others: Vec<_> = failed_upstream.iter().filter(|at| !all.contains(at)).copied().collect();
    all.extend(others.into_iter().take(MOST.saturating_sub(all.len())));
    if all.is_empty() { vec![within.start] } else { all.into_iter().collect() }
}

/// The job's time zone; of a job that is in no file any more, the daemon's.
fn zone(job: Option<&Job>, opened: &Opened) -> Tz {
    job.map_or_else(|| opened.timezone(), |job| job.schedule.zone())
}
