use std::path::Path;

use chrono::{DateTime, Utc};
use clap::Args;
use serde_json::{Value, json};

use super::names::no_run_or_job;
use super::runs::object;
use super::store::Opened;
use super::{Failure, print, print_json, when};
use crate::clock::human;
use crate::operator::fate::{took, why};
use crate::operator::history::wanted;
use crate::operator::told::{Told, blocked_by, memory, parameters, printable, who};
use crate::store::{RunRow, StartedBy};

#[derive(Args, Debug)]
pub(super) struct Show {
    /// A run ID (or at least six hex digits from its start or end), or a job name for its active run, otherwise its
    /// latest run
    #[arg(value_name = "ID")]
    run: String,
    /// Print a JSON array with one object instead of text
    #[arg(long)]
    json: bool,
}

impl Show {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let opened = Opened::new(path)?;
        let row = opened
            .ask_known(async |store| wanted(store, &self.run).await)?
            .one(&self.run, || no_run_or_job(&opened, &self.run))?;
        let Told { blocker, started_by, held } = opened.ask(async |store| Told::of(store, &row).await)?;
        if self.json {
            let mut object = object(&row);
            object["asked_by"] = started_by.as_ref().map(|asked| asked.by.as_str()).into();
            object["asked_reason"] = started_by.as_ref().and_then(|asked| asked.reason.as_deref()).into();
            let holding = held.as_ref().and_then(|held| held.holding.as_ref());
            object["holder_host"] = held.as_ref().and_then(|held| held.host.as_deref()).into();
            object["holder_user"] = holding.map(|holding| holding.user.as_str()).into();
            object["holder_command"] = holding.map(|holding| holding.command.as_str()).into();
            object["holder_pid"] = holding.and_then(|holding| holding.pid).into();
            add_particulars(&mut object, started_by.as_ref());
            return print_json(&[object]);
        }
        let held = held.as_ref().filter(|_| row.blocked_by.is_none()).map(who);
        print(&text(&row, blocker.as_ref(), held, started_by.as_ref(), Utc::now()))
    }
}

fn text(
    row: &RunRow,
    blocker: Option<&RunRow>,
    held: Option<String>,
    started_by: Option<&StartedBy>,
    now: DateTime<Utc>,
) -> String {
    let at = |at: DateTime<Utc>| format!("{} ({})", when::people(at), when::relative(at, now));
    let blocked_by = row.blocked_by.map(|run| blocked_by(run, blocker)).or(held);
    let rerun_of = started_by.and_then(|asked| asked.particulars.rerun_of);
    let fields = [
        ("id", Some(row.run.to_string())),
        ("job", Some(row.job.clone())),
        ("scheduled", Some(at(row.scheduled_at))),
        ("trigger", Some(row.kind.to_string())),
        ("requested by", started_by.map(StartedBy::in_words)),
        ("parameters", started_by.map(parameters).filter(|text| !text.is_empty())),
        ("rerun of", rerun_of.map(|of| format!("{}, scheduled for {}", of.run, at(of.scheduled_at)))),
        ("attempt", Some(row.attempt.to_string())),
        ("state", Some(row.state.to_string())),
        ("reason", why(row, now)),
        ("host", row.host.clone()),
        ("lock", Some(row.resource.clone())),
        ("token", row.token.map(|token| token.to_string())),
        ("blocked by", blocked_by),
        ("deadline", row.wait_until.map(at)),
        ("claimed", row.claimed_at.map(at)),
        ("started", row.started_at.map(at)),
        ("finished", row.finished_at.map(at)),
        ("took", took(row)),
        ("cpu time", row.cpu.map(human)),
        ("memory", row.memory_peak_kib.map(|kib| format!("{} (peak of the largest process)", memory(kib)))),
        ("exit code", row.exit_code.map(|code| code.to_string())),
        ("signal", row.signal.map(|signal| signal.to_string())),
    ];
    let line = |(name, value): (&str, Option<String>)| value.map(|value| format!("{name:<12} {value}\n"));
    let mut text: String = fields.into_iter().filter_map(line).collect();
    if let Some(output) = row.output_tail.as_deref().filter(|output| !output.is_empty()) {
        text.push_str("\nEnd of the output:\n");
        text.push_str(&printable(output));
        text.push_str(if output.ends_with('\n') { "" } else { "\n" });
    }
    text
}

/// What whoever asked for it said besides, for programs.
fn add_particulars(object: &mut Value, started_by: Option<&StartedBy>) {
    let rerun_of = started_by.and_then(|asked| asked.particulars.rerun_of);
    object["parameters"] = started_by.map(|asked| json!(asked.particulars.parameters)).unwrap_or(json!({}));
    object["rerun_of"] = rerun_of.map(|of| of.run.to_string()).into();
    object["rerun_scheduled_at"] = rerun_of.map(|of| when::json(of.scheduled_at)).into();
}
