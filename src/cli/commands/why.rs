//! `cronlatch why`: explains what happened to one trigger of a job, or to all triggers of a day.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use chrono::{DateTime, TimeDelta, Utc};
use chrono_tz::Tz;
use clap::Args;
use serde_json::Value;

use crate::cli::lookup::unknown_job;
use crate::cli::table::width;
use crate::cli::wrap::wrap_line;
use crate::cli::{Database, Failure, print, print_json, timestamp};
use crate::job::instant::parse;
use crate::job::{Job, JobName};
use crate::lock::split_slot;
use crate::operator::cleanups::describe_cleanup;
use crate::operator::history::chain::Graph;
use crate::operator::overdue;
use crate::operator::time_zones::load_shared_rules;
use crate::operator::why::{ChainEvidence, Evidence, Finding, JobContext, local, queue_finding};
use crate::store::cleanups::Cleanup;
use crate::store::{Attempt, Extensions, SharedStore, Silence, StoreError};

/// The most triggers that are explained at once.
const MAX_TRIGGERS: usize = 50;

/// The most failures of upstream jobs from which those triggers are chosen.
const MAX_UPSTREAM_FAILURES: u32 = 1_000;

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

/// The findings about one trigger.
struct Explanation {
    at: DateTime<Utc>,
    findings: Vec<Finding>,
}

impl Why {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let name = JobName::new(&self.job).map_err(|error| Failure::usage(error.to_string()))?;
        let time = parse(&self.instant.join(" ")).map_err(Failure::usage)?;
        let db = Database::open(path)?;
        let zone = db.config().job(&name).map_or_else(|| db.timezone(), |job| job.schedule.zone());
        // Checked before any query, so that an invalid time is a usage error even if the database is down.
        time.span(zone, Utc::now()).map_err(Failure::usage)?;
        db.query_checked(load_shared_rules)?;
        let job = db.config().job(&name).map(|job| Job {
            schedule: job.schedule.with_cluster_rules().unwrap_or_else(|| job.schedule.clone()),
            ..job.clone()
        });
        let job = job.as_ref();
        let range = under_earlier_rules(job, time.span(zone, Utc::now()).map_err(Failure::usage)?);
        let standing = db.query(async |store| JobContext::gather(store, &name).await)?;
        let attempts = db.query(async |store| store.attempts(&name, &range).await)?;
        let mut attempts = by_scheduled_time(attempts);
        let mut graph = db.query(Graph::read)?;
        db.config().jobs.iter().for_each(|job| graph.add_unregistered(job));
        let mut chain =
            db.query(async |store| ChainEvidence::gather(store, &graph, &name, &range, MAX_UPSTREAM_FAILURES).await)?;
        let mut times = times_to_explain(job, &range, &attempts, &chain.failure_times);
        let is_truncated = times.len() > MAX_TRIGGERS || chain.failure_times.iter().any(|at| !times.contains(at));
        times.truncate(MAX_TRIGGERS);
        db.query(async |store| chain.load(store, &times).await)?;
        let waiters = db.query(async |store| Extensions::of(store).queues().waiters().await)?;
        let mut all = Vec::with_capacity(times.len());
        for at in times {
            let mut attempts = attempts.remove(&at).unwrap_or_default();
            attempts.extend(chain.reruns(at));
            let evidence =
                db.query(async |store| Evidence::gather(store, &name, at, attempts, standing.clone()).await)?;
            if job.is_none() && evidence.is_empty() {
                return Err(unknown_job(&db, &self.job, path));
            }
            let places = evidence.attempts.iter().filter_map(|attempt| queue_finding(&waiters, attempt.row.run));
            let findings = evidence.findings_with_upstream(job, chain.findings(at));
            let choices = db.query(async |store| host_choices(store, &evidence.attempts).await)?;
            let findings = findings.into_iter().chain(choices).chain(places).chain(earlier_rules_finding(job, at));
            all.push(Explanation { at, findings: findings.collect() });
        }
        if let Some(newest) = all.last_mut().filter(|one| one.at <= standing.now) {
            newest.findings.extend(standing.overdue.iter().map(overdue_finding));
        }
        if let Some(newest) = all.last_mut() {
            let owed = db.query(async |store| Extensions::of(store).cleanups().owed().await)?;
            let lock = job.map(|job| job.resource.as_str());
            let blocks = |it: &Cleanup| it.job == name || Some(split_slot(it.resource.as_str()).0) == lock;
            newest.findings.extend(
                owed.iter().filter(|owed| blocks(&owed.cleanup)).map(|owed| {
                    Finding::new("on_stop", describe_cleanup(owed)).with("run", owed.cleanup.run.to_string())
                }),
            );
        }
        if self.json {
            return print_json(&all.iter().flat_map(|one| one.to_json(&name)).collect::<Vec<_>>());
        }
        let groups = all.chunk_by(Explanation::has_same_findings);
        let text: Vec<_> = groups.map(|group| group_text(group, &name, zone, standing.now)).collect();
        print(&text.join("\n"))?;
        if is_truncated {
            print(&format!("\nOnly {MAX_TRIGGERS} triggers are shown. Specify a time to see another one.\n"))?;
        }
        Ok(())
    }
}

impl Explanation {
    fn to_json(&self, name: &JobName) -> Vec<Value> {
        self.findings.iter().map(|finding| finding.object(name, self.at)).collect()
    }

    fn has_same_findings(&self, other: &Self) -> bool {
        let sentences = |one: &Self| one.findings.iter().flat_map(Finding::lines).collect::<Vec<_>>();
        sentences(self) == sentences(other)
    }
}

/// Formats consecutive triggers that have the same findings. `group` must not be empty.
fn group_text(group: &[Explanation], name: &JobName, zone: Tz, now: DateTime<Utc>) -> String {
    let at = |one: &Explanation| format!("{} ({})", local(one.at, zone), timestamp::relative(one.at, now));
    let head = match group {
        [first, .., last] => format!("{name}, {} triggers from {} to {}", group.len(), at(first), at(last)),
        one => format!("{name} at {}", one.iter().map(at).collect::<String>()),
    };
    let lines = group.iter().take(1).flat_map(|one| &one.findings);
    // Only the message is wrapped, so that a command can be copied.
    let lines = lines.flat_map(|finding| finding.lines().into_iter().enumerate());
    let lines = lines.map(|(index, line)| wrap_line(&(None, line), width().filter(|_| index == 0)));
    format!("{}{}", wrap_line(&(None, head), width()), lines.collect::<String>())
}

/// Returns the reasons that hosts have recorded for taking the attempts.
async fn host_choices(store: &SharedStore, attempts: &[Attempt]) -> Result<Vec<Finding>, StoreError> {
    let mut findings = Vec::new();
    for row in attempts.iter().map(|attempt| &attempt.row).filter(|row| row.host.is_some()) {
        let choice = Extensions::of(store).cleanups().notes(row.run).await?.host_choice;
        findings.extend(choice.map(|choice| Finding::new("host_choice", choice).with("run", row.run.to_string())));
    }
    Ok(findings)
}

/// Describes the job's current overdue state. It is shown once, after the newest trigger.
fn overdue_finding(overdue_job: &Silence) -> Finding {
    Finding::new("overdue", overdue::sentence(overdue_job))
        .with("target", overdue_job.target.as_str())
        .with("last_success_at", overdue_job.last_success.map(timestamp::json))
}

/// If `range` is a single time without a trigger, and earlier time zone rules put that trigger at another time, returns
/// that time instead.
fn under_earlier_rules(job: Option<&Job>, range: Range<DateTime<Utc>>) -> Range<DateTime<Utc>> {
    let second = TimeDelta::seconds(1);
    let job = job.filter(|job| range.end - range.start == second && !job.schedule.has_trigger_at(range.start));
    job.and_then(|job| job.schedule.trigger_under_earlier_rules(range.start)).map_or(range, |at| at..at + second)
}

fn earlier_rules_finding(job: Option<&Job>, at: DateTime<Utc>) -> Option<Finding> {
    let version = job?.schedule.earlier_rules_at(at)?.to_string();
    let sentence =
        format!("The scheduled time was set by the time zone rules of tzdata {version}, which have since changed.");
    Some(Finding::new("earlier_rules", sentence).with("tzdata", version))
}

fn by_scheduled_time(attempts: Vec<Attempt>) -> BTreeMap<DateTime<Utc>, Vec<Attempt>> {
    let mut by_scheduled_time: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for attempt in attempts {
        by_scheduled_time.entry(attempt.row.scheduled_at).or_default().push(attempt);
    }
    by_scheduled_time
}

/// Returns the times to explain: those of the schedule, of the job's attempts, and of upstream failures. If there are
/// none, returns the requested time. A result longer than `MAX_TRIGGERS` is incomplete.
fn times_to_explain(
    job: Option<&Job>,
    range: &Range<DateTime<Utc>>,
    attempts: &BTreeMap<DateTime<Utc>, Vec<Attempt>>,
    failed_upstream: &[DateTime<Utc>],
) -> Vec<DateTime<Utc>> {
    let first = range.start - TimeDelta::milliseconds(1);
    let next = |after: DateTime<Utc>| job?.schedule.next_after(after).filter(|at| *at < range.end);
    let scheduled = std::iter::successors(next(first), |at| next(*at)).take(MAX_TRIGGERS + 1);
    let mut all: BTreeSet<_> = scheduled.chain(attempts.keys().copied()).collect();
    // An upstream job may run far more often than this one, and must not push its runs off the list.
    let others: Vec<_> = failed_upstream.iter().filter(|at| !all.contains(at)).copied().collect();
    all.extend(others.into_iter().take(MAX_TRIGGERS.saturating_sub(all.len())));
    if all.is_empty() { vec![range.start] } else { all.into_iter().collect() }
}
