//! Collects and formats the findings about single triggers.

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;

use crate::cli::table::width;
use crate::cli::timestamp;
use crate::cli::wrap::wrap_line;
use crate::job::{Job, JobName};
use crate::lock::split_slot;
use crate::operator::cleanups::describe_cleanup;
use crate::operator::history::open_runs;
use crate::operator::orphans::Orphans;
use crate::operator::overdue;
use crate::operator::why::{ChainEvidence, Evidence, Finding, Subject, WaitEvidence, queue_finding};
use crate::store::cleanups::Cleanup;
use crate::store::{Attempt, Silence, Store, StoreError};

/// The findings about one trigger.
pub(super) struct Explanation {
    pub at: DateTime<Utc>,
    pub findings: Vec<Finding>,
}

impl Explanation {
    /// Explains the triggers at `times`, which must be in order.
    pub(super) async fn read(
        store: &Store,
        subject: &Subject<'_>,
        times: &[DateTime<Utc>],
    ) -> Result<Vec<Self>, StoreError> {
        let Subject { name, job, context, graph, uptime, slot_waits, schedules, .. } = subject;
        let (Some(first), Some(last)) = (times.first(), times.last()) else { return Ok(Vec::new()) };
        let millisecond = TimeDelta::milliseconds(1);
        let mut chain = ChainEvidence::gather(store, graph, name, &(*first..*last + millisecond), 0).await?;
        chain.load(store, times).await?;
        let waiters = store.waiters().await?;
        let waits = WaitEvidence::read(store, name, *job, &context.hosts).await?;
        let mut all = Vec::with_capacity(times.len());
        for &at in times {
            let mut attempts = store.attempts(name, &(at..at + millisecond)).await?;
            attempts.retain(|attempt| attempt.row.scheduled_at == at);
            attempts.extend(chain.reruns(at));
            let evidence = Evidence::gather(store, name, at, attempts, subject.context_at(at)).await?;
            let job_then = subject.before_edit(at);
            let orphans = Orphans::read(store, &Vec::from_iter(evidence.attempts.iter().map(|it| &it.row))).await?;
            let mut findings = evidence.explain(job_then.as_ref().or(*job), chain.findings(at), uptime, &orphans);
            for wait in slot_waits.iter().filter(|wait| wait.scheduled_at == at) {
                let finding = Finding::new("host_full", format!("It {}", wait.describe()));
                findings.push(finding.with("target", wait.target.as_str()));
            }
            if let Some(edited_at) = schedules.edited_at().filter(|edited_at| at <= *edited_at) {
                add_edit(&mut findings, edited_at, job_then.is_some());
            }
            findings.iter_mut().for_each(|finding| waits.update(finding));
            findings.extend(host_choices(store, &evidence.attempts).await?);
            findings.extend(evidence.attempts.iter().filter_map(|attempt| queue_finding(&waiters, attempt.row.run)));
            findings.extend(earlier_rules_finding(*job, at));
            all.push(Self { at, findings });
        }
        Ok(all)
    }

    pub(super) fn to_json(&self, name: &JobName) -> Vec<Value> {
        self.findings.iter().map(|finding| finding.object(name, self.at)).collect()
    }

    pub(super) fn has_same_findings(&self, other: &Self) -> bool {
        let sentences = |one: &Self| one.findings.iter().flat_map(Finding::lines).collect::<Vec<_>>();
        sentences(self) == sentences(other)
    }
}

pub(super) fn paragraph(text: String) -> String {
    wrap_line(&(None, text), width())
}

pub(super) fn findings_text(findings: &[Finding]) -> String {
    // Only the message is wrapped, so that a command can be copied.
    let lines = findings.iter().flat_map(|finding| finding.lines().into_iter().enumerate());
    lines.map(|(index, line)| wrap_line(&(None, line), width().filter(|_| index == 0))).collect()
}

/// Returns the findings about the job's current state, for an answer that begins at `since`.
pub(super) async fn current_findings(
    store: &Store,
    Subject { name, job, context, .. }: &Subject<'_>,
    since: DateTime<Utc>,
) -> Result<Vec<Finding>, StoreError> {
    let mut findings = Vec::from_iter(context.overdue.iter().filter(|_| since <= context.now).map(overdue_finding));
    let lock = job.map(|job| job.resource.as_str());
    let blocks = |it: &Cleanup| it.job == **name || Some(split_slot(it.resource.as_str()).0) == lock;
    for owed in store.owed_cleanups().await?.iter().filter(|owed| blocks(&owed.cleanup)) {
        findings.push(Finding::new("on_stop", describe_cleanup(owed)).with("run", owed.cleanup.run.to_string()));
    }
    Ok(findings)
}

/// Describes the job's runs whose daemon is dead, except those for a time that is explained anyway.
pub(super) async fn dead_host_findings(
    store: &Store,
    job: &JobName,
    explained: Option<DateTime<Utc>>,
) -> Result<Vec<Finding>, StoreError> {
    let open = open_runs(store, Some(job)).await?;
    let others = Vec::from_iter(open.iter().filter(|run| Some(run.scheduled_at) != explained));
    let orphans = Orphans::read(store, &others).await?;
    let findings = others.into_iter().filter_map(|run| {
        let sentence = format!("Run {} is on the dead host {}: {}.", run.run, run.host.as_ref()?, orphans.reason(run)?);
        Some(Finding::new("host_dead", sentence).with("run", run.run.to_string()))
    });
    Ok(findings.collect())
}

/// Returns the reasons that hosts have recorded for taking the attempts.
async fn host_choices(store: &Store, attempts: &[Attempt]) -> Result<Vec<Finding>, StoreError> {
    let mut findings = Vec::new();
    for row in attempts.iter().map(|attempt| &attempt.row).filter(|row| row.host.is_some()) {
        let choice = store.run_notes(row.run).await?.host_choice;
        findings.extend(choice.map(|choice| Finding::new("host_choice", choice).with("run", row.run.to_string())));
    }
    Ok(findings)
}

/// Corrects the findings about a time without a record that is before the last edit of the schedule.
fn add_edit(findings: &mut [Finding], edited_at: DateTime<Utc>, is_schedule_known: bool) {
    let edited_at = timestamp::display(edited_at);
    for finding in findings {
        match finding.kind {
            "not_an_instant" if is_schedule_known => {
                finding.sentence += &format!(" That is the schedule it had then; it was last edited at {edited_at}.");
            }
            "open" if !is_schedule_known => {
                let sentence =
                    format!("Nothing is due for this time. The job has had its schedule only since {edited_at}.");
                *finding = Finding::new("unknown", sentence);
            }
            _ => {}
        }
    }
}

fn overdue_finding(overdue_job: &Silence) -> Finding {
    Finding::new("overdue", overdue::sentence(overdue_job))
        .with("target", overdue_job.target.as_str())
        .with("last_success_at", overdue_job.last_success.map(timestamp::json))
}

fn earlier_rules_finding(job: Option<&Job>, at: DateTime<Utc>) -> Option<Finding> {
    let version = job?.schedule.earlier_rules_at(at)?.to_string();
    let sentence =
        format!("The scheduled time was set by the time zone rules of tzdata {version}, which have since changed.");
    Some(Finding::new("earlier_rules", sentence).with("tzdata", version))
}
