//! Triggers by hand that no host has taken yet.

use chrono::{DateTime, Utc};
use serde_json::{Value, json};

use super::store::Opened;
use super::{Failure, when};
use crate::job::JobName;
use crate::operator::history::is_part_of;
use crate::operator::stopping;
use crate::store::{Cancel, OpenStart, StartedBy};
use crate::trigger::RunId;

/// A request's name, as short as that of a run.
fn short(open: &OpenStart) -> String {
    RunId::from_uuid(open.request).short()
}

/// A row among the runs of `status`.
pub(super) fn cells(open: &OpenStart, now: DateTime<Utc>) -> Vec<String> {
    let asked = StartedBy { by: open.by.clone(), reason: open.reason.clone(), particulars: open.particulars.clone() };
    vec![
        open.job.clone(),
        when::people(open.at),
        if open.at > now { "planned" } else { "requested" }.to_owned(),
        open.host.as_ref().map(ToString::to_string).unwrap_or_default(),
        if open.at > now { when::relative(open.at, now) } else { when::ago(open.made_at.min(now), now) },
        short(open),
        format!("by {}{}", asked.in_words(), if open.at > now { "" } else { "; not claimed by a host yet" }),
    ]
}

/// The same for programs.
pub(super) fn object(open: &OpenStart) -> Value {
    json!({
        "kind": "request",
        "id": open.request.to_string(),
        "job": open.job,
        "asked_at": when::json(open.made_at),
        "start_at": when::json(open.at),
        "host": open.host.as_ref().map(|host| host.as_str()),
        "asked_by": open.by,
        "asked_reason": open.reason,
    })
}

/// The one that a word means: its job's, or by a part of its name.
///
/// # Errors
/// [`Failure`]: it may mean several, or there was no answer.
pub(super) fn find(opened: &Opened, typed: &str) -> Result<Option<OpenStart>, Failure> {
    let mut open = opened.ask(async |store| store.open_starts().await)?;
    let is_of_job = open.iter().any(|open| open.job == typed);
    open.retain(|open| if is_of_job { open.job == typed } else { is_part_of(typed, open.request) });
    match open.as_slice() {
        [] | [_] => Ok(open.pop()),
        several => {
            let line = |open: &OpenStart| {
                format!("\n  {}  {}, requested at {}", open.request, open.job, when::people(open.made_at))
            };
            let lines: String = several.iter().map(line).collect();
            Err(Failure::usage(format!("{typed:?} matches several pending requests; specify one by its ID:{lines}")))
        }
    }
}

/// Takes one back. `None`: it is taken back, and no host runs it; else the run that a host has made of it meanwhile.
///
/// # Errors
/// [`Failure`]: there was no answer.
pub(super) fn take_back(opened: &Opened, open: &OpenStart, cancel: Cancel) -> Result<Option<RunId>, Failure> {
    let name = JobName::new(open.job.as_str()).map_err(|error| Failure::usage(error.to_string()))?;
    let job = opened.loaded().job(&name);
    opened.ask(async |store| stopping::take_back(store, open, &name, job, cancel).await)
}
