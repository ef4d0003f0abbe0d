mod check;
mod time_zones;

use std::path::Path;
use std::process::ExitCode;

use chrono::{DateTime, Utc};
use clap::Args;
use serde_json::{Value, json};

use super::drained;
use super::store::Opened;
use super::table::{Column, Fit, table, width};
use super::watch::watch;
use super::{Failure, asked, overdue, print, print_json, restored, when};
use crate::fleet::{HostName, HostRow};
use crate::operator::fate::why_of_attempt;
use crate::operator::time_zones::TzdataReport;
use crate::operator::{Situation, clock};
use crate::store::{Disagreement, PausedJob, RunRow, SharedStore, StoreError};

const HOSTS: [Column<'static>; 7] = [
    ("HOST", Fit::Wraps),
    ("SEEN", Fit::Whole),
    ("UP", Fit::Whole),
    ("CLOCK", Fit::Whole),
    ("VERSION", Fit::Whole),
    ("TZDATA", Fit::Whole),
    ("LABELS", Fit::Wraps),
];

const RUNS: [Column<'static>; 7] = [
    ("JOB", Fit::Wraps),
    ("SCHEDULED", Fit::Whole),
    ("STATE", Fit::Whole),
    ("HOST", Fit::Wraps),
    ("FOR", Fit::Whole),
    ("ID", Fit::Whole),
    ("REASON", Fit::Wraps),
];

const PAUSED: [Column<'static>; 5] =
    [("PAUSED", Fit::Wraps), ("SINCE", Fit::Whole), ("UNTIL", Fit::Whole), ("BY", Fit::Wraps), ("REASON", Fit::Wraps)];

const DISAGREEMENTS: [Column<'static>; 3] = [("JOB", Fit::Wraps), ("VERSION", Fit::Whole), ("HOSTS", Fit::Wraps)];

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch status                       # Hosts, active runs and problems
  cronlatch status --watch               # The same, refreshed continuously
  cronlatch status --check --job backup  # Check one job from a monitoring system")]
pub(super) struct Status {
    /// Print a JSON array instead of tables
    #[arg(long)]
    json: bool,
    /// Refresh every two seconds until Ctrl-C (requires a terminal)
    #[arg(long, conflicts_with = "json")]
    watch: bool,
    /// Act as a monitoring plugin: print a summary line with performance data, list any problems, and exit with 0 (OK),
    /// 1 (WARNING), 2 (CRITICAL) or 3 (UNKNOWN)
    #[arg(long, conflicts_with_all = ["json", "watch"])]
    check: bool,
    /// With `--check`, check only this job and the hosts (repeatable)
    #[arg(long = "job", value_name = "JOB", requires = "check")]
    jobs: Vec<String>,
}

impl Status {
    pub(super) fn run(&self, path: &Path) -> Result<ExitCode, Failure> {
        if self.check {
            return Ok(check::run(path, &self.jobs));
        }
        self.show(path).map(|()| ExitCode::SUCCESS)
    }

    fn show(&self, path: &Path) -> Result<(), Failure> {
        let opened = Opened::new(path)?;
        let read = async |store: &SharedStore| -> Result<_, StoreError> {
            Ok((Situation::read(store).await?, TzdataReport::read(store, &opened.loaded().jobs).await?))
        };
        if self.watch {
            return watch(&opened, async |store| {
                read(store).await.map(|(situation, tzdata)| situation.text(&tzdata, Utc::now()))
            });
        }
        let (situation, tzdata) = opened.ask_known(read)?;
        if self.json {
            return print_json(&situation.objects(&tzdata));
        }
        print(&situation.text(&tzdata, Utc::now()))
    }
}

impl Situation {
    fn text(&self, tzdata: &TzdataReport, now: DateTime<Utc>) -> String {
        let gone = self.roll.gone.iter().map(|host| gone_cells(host, tzdata, now));
        let hosts: Vec<_> = self.roll.live.iter().map(|host| host_cells(host, tzdata, now)).chain(gone).collect();
        let asked = self.asked.iter().map(|open| asked::cells(open, now));
        let open: Vec<_> = self.open.iter().map(|run| run_cells(run, now)).chain(asked).collect();
        let disagreements: Vec<_> = self.disagreements.iter().flat_map(disagreement_cells).collect();
        let paused: Vec<_> = self.paused.iter().map(|paused| paused_cells(paused, now)).collect();
        let part = |columns: &[Column<'_>], rows: &[Vec<String>], none: &str| match rows {
            [] => none.to_owned(),
            rows => table(columns, rows, width()),
        };
        let parts = [
            if self.roll.live.is_empty() { "No daemon is running.\n".to_owned() } else { String::new() }
                + &part(&HOSTS, &hosts, ""),
            part(&RUNS, &open, "No runs are active or waiting.\n"),
            part(&PAUSED, &paused, ""),
            part(&DISAGREEMENTS, &disagreements, ""),
        ];
        let overdue: Vec<_> = self.overdue().map(|silence| overdue::cells(silence, now)).collect();
        let overdue = part(&overdue::OVERDUE, &overdue, "");
        let overdue = if overdue.is_empty() { overdue } else { format!("\n{overdue}") };
        let drained: Vec<_> = self.drains.iter().map(|drain| drained::cells(drain, now)).collect();
        let drained = part(&drained::DRAINED, &drained, "");
        let drained = if drained.is_empty() { drained } else { format!("\n{drained}") };
        let warning = "\nThe definitions of these jobs differ between hosts. \
                       Copy the same configuration to every host and reload.\n";
        let [hosts, open, paused, disagreements] = parts;
        let paused = if paused.is_empty() { paused } else { format!("\n{paused}") };
        let warning = if disagreements.is_empty() { "" } else { warning };
        let restored = restored::in_words(&self.counter, now);
        let zones = time_zones::text(tzdata);
        format!("{restored}{hosts}\n{open}{overdue}{paused}{drained}{zones}{warning}{disagreements}")
    }

    fn objects(&self, tzdata: &TzdataReport) -> Vec<Value> {
        let gone = self.roll.gone.iter().map(|host| host_object("dead_host", host, tzdata));
        let hosts = self.roll.live.iter().map(|host| host_object("host", host, tzdata)).chain(gone);
        let open = self.open.iter().map(run_object).chain(self.asked.iter().map(asked::object));
        let paused = self.paused.iter().map(paused_object);
        let drained = self.drains.iter().map(drained::object);
        hosts
            .chain(open)
            .chain(self.overdue().map(overdue::object))
            .chain(paused)
            .chain(drained)
            .chain(self.disagreements.iter().map(disagreement_object))
            .chain(restored::object(&self.counter))
            .chain(time_zones::objects(tzdata))
            .collect()
    }
}

fn host_cells(host: &HostRow, tzdata: &TzdataReport, now: DateTime<Utc>) -> Vec<String> {
    let labels: Vec<_> = host.labels.iter().map(crate::fleet::Label::as_str).collect();
    let seen = when::relative(host.seen_at.min(now), now);
    vec![
        host.name.to_string(),
        if host.draining { format!("draining, {seen}") } else { seen },
        when::ago(host.started_at.min(now), now),
        clock(host.clock_offset_ms),
        host.version.clone(),
        tzdata.version_of(host.instance).unwrap_or_default(),
        labels.join(", "),
    ]
}

/// Of one that is gone only what tells when and which it was.
fn gone_cells(host: &HostRow, tzdata: &TzdataReport, now: DateTime<Utc>) -> Vec<String> {
    let seen = when::relative(host.seen_at.min(now), now);
    let mut cells = host_cells(host, tzdata, now);
    [cells[1], cells[2], cells[3]] = [format!("DEAD, {seen}"), String::new(), String::new()];
    cells
}

/// Since when it is in the state that it is in.
fn since(run: &RunRow) -> DateTime<Utc> {
    run.started_at.or(run.claimed_at).unwrap_or(run.scheduled_at)
}

fn run_cells(run: &RunRow, now: DateTime<Utc>) -> Vec<String> {
    vec![
        run.job.clone(),
        when::people(run.scheduled_at),
        run.state.to_string(),
        run.host.clone().unwrap_or_else(|| run.target.as_str().to_owned()),
        when::ago(since(run).min(now), now),
        run.run.short(),
        why_of_attempt(run, now),
    ]
}

fn paused_cells(paused: &PausedJob, now: DateTime<Utc>) -> Vec<String> {
    vec![
        paused.job.clone(),
        when::relative(paused.from.min(now), now),
        paused.until.map_or_else(|| "indefinite".to_owned(), when::people),
        paused.by.clone().unwrap_or_default(),
        paused.reason.clone().unwrap_or_default(),
    ]
}

fn paused_object(paused: &PausedJob) -> Value {
    json!({
        "kind": "pause",
        "job": paused.job,
        "since": when::json(paused.from),
        "until": paused.until.map(when::json),
        "by": paused.by,
        "reason": paused.reason,
    })
}

fn names(hosts: &[HostName]) -> Vec<&str> {
    hosts.iter().map(HostName::as_str).collect()
}

fn disagreement_cells(found: &Disagreement) -> Vec<Vec<String>> {
    let row = |version: &str, hosts: &[HostName]| vec![found.job.clone(), version.to_owned(), names(hosts).join(", ")];
    let versions = found.versions.iter().map(|(digest, hosts)| row(digest, hosts));
    let missing = (!found.missing_on.is_empty()).then(|| row("none", &found.missing_on));
    versions.chain(missing).collect()
}

fn host_object(kind: &str, host: &HostRow, tzdata: &TzdataReport) -> Value {
    json!({
        "kind": kind,
        "host": host.name.as_str(),
        "instance": host.instance.to_string(),
        "version": host.version,
        "tzdata": tzdata.version_of(host.instance),
        "labels": host.labels.iter().map(crate::fleet::Label::as_str).collect::<Vec<_>>(),
        "schedule_digest": host.schedule_digest,
        "clock_offset_ms": host.clock_offset_ms,
        "draining": host.draining,
        "started_at": when::json(host.started_at),
        "seen_at": when::json(host.seen_at),
    })
}

fn run_object(run: &RunRow) -> Value {
    json!({
        "kind": "run",
        "id": run.run.to_string(),
        "job": run.job,
        "scheduled_at": when::json(run.scheduled_at),
        "attempt": run.attempt,
        "state": run.state.as_str(),
        "host": run.host,
        "target": run.target.as_str(),
        "lock": run.resource,
        "since": when::json(since(run)),
        "wait_until": run.wait_until.map(when::json),
        "reason": run.reason,
    })
}

fn disagreement_object(found: &Disagreement) -> Value {
    let version = |(digest, hosts): &(String, Vec<HostName>)| json!({ "digest": digest, "hosts": names(hosts) });
    json!({
        "kind": "disagreement",
        "job": found.job,
        "versions": found.versions.iter().map(version).collect::<Vec<_>>(),
        "missing_on": names(&found.missing_on),
    })
}
