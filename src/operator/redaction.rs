//! Removes job output, commands and parameters, for HTTP clients that may not see them.

use serde_json::{Map, Value};

use super::health::HealthInputs;
use super::held_locks::HeldLock;
use super::history::Entry;
use super::history::line::Line;
use super::run_details::RunContext;
use crate::store::queues::{Waiter, Waiting};
use crate::store::{Attempt, CommandHolder, HeldBy, RunRow, Timeline};
use crate::trigger::reason::Summary;
use crate::trigger::{Reason, ReasonCode, RunState};

/// Replaces the program of a command that holds or awaits a lock.
const HIDDEN_COMMAND: &str = "(hidden)";

/// Replaces the error message in a run's reason.
const NOT_STARTED: &str = "cannot start the job";

/// How much of the database's records a client may see.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Visibility {
    #[default]
    Full,
    Redacted,
}

impl Visibility {
    pub(crate) fn apply<T: Redact>(self, mut value: T) -> T {
        if self == Self::Redacted {
            value.redact();
        }
        value
    }
}

/// Records that can quote a command. They are redacted before any text is derived from them.
pub(crate) trait Redact {
    fn redact(&mut self);
}

impl<T: Redact> Redact for Vec<T> {
    fn redact(&mut self) {
        self.iter_mut().for_each(T::redact);
    }
}

impl<T: Redact> Redact for Option<T> {
    fn redact(&mut self) {
        self.iter_mut().for_each(T::redact);
    }
}

impl Redact for RunRow {
    fn redact(&mut self) {
        redact_reason(self.state, &mut self.reason);
        self.output_tail = None;
    }
}

impl Redact for Line {
    fn redact(&mut self) {
        self.blocker.redact();
        if let Entry::Run(run) = &mut self.entry {
            run.redact();
        }
    }
}

impl Redact for CommandHolder {
    fn redact(&mut self) {
        HIDDEN_COMMAND.clone_into(&mut self.command);
    }
}

impl Redact for HeldBy {
    fn redact(&mut self) {
        self.holding.redact();
    }
}

impl Redact for HeldLock {
    fn redact(&mut self) {
        self.holding.redact();
    }
}

impl Redact for Waiter {
    fn redact(&mut self) {
        if let Waiting::Command(command) = &mut self.who {
            command.redact();
        }
    }
}

impl Redact for Attempt {
    fn redact(&mut self) {
        self.row.redact();
        self.held.redact();
    }
}

impl Redact for RunContext {
    fn redact(&mut self) {
        self.blocker.redact();
        self.held.redact();
        self.started_by.iter_mut().for_each(|request| request.manual.parameters.clear());
    }
}

impl Redact for Timeline {
    fn redact(&mut self) {
        for run in &mut self.uses {
            redact_reason(run.state, &mut run.reason);
            run.held.redact();
        }
        self.holds.iter_mut().for_each(|hold| hold.holding.redact());
        for what in self.brief.iter_mut().filter(|brief| brief.run.is_none()).filter_map(|brief| brief.what.as_mut()) {
            if let Some((user, _)) = what.split_once(": ") {
                *what = format!("{user}: {HIDDEN_COMMAND}");
            }
        }
    }
}

fn redact_reason(state: RunState, reason: &mut Option<String>) {
    if let Some(reason) = reason.as_mut().filter(|_| !quotes_operators(state)) {
        hide_error_message(reason);
    }
}

/// Returns whether a run in this state has as its reason a code or the words of an operator who stopped it. In any
/// other state, the reason may be the error of a failed start, which stays with a requeued run until it ends.
fn quotes_operators(state: RunState) -> bool {
    matches!(state, RunState::Cancelled | RunState::Lost)
}

/// Replaces everything but a code, such as `lock_held`. An error can quote the job's program, directory or other
/// settings, and its wording depends on the release that recorded it.
fn hide_error_message(reason: &mut String) {
    let parsed = Reason::parse(reason);
    if !parsed.has_only_codes() {
        *reason = match parsed.summary {
            Summary::Panicked(_) => Summary::Panicked(None).to_string(),
            Summary::Code(code @ (ReasonCode::BackgroundKilled | ReasonCode::CommandFailed)) => code.to_string(),
            _ => NOT_STARTED.to_owned(),
        };
    }
}

/// Sets the private fields to null at any depth. They are found by name, so that a field that is added to a shared
/// object is covered too.
pub(crate) fn redact_json(value: &mut Value) {
    redact_field("", value);
}

fn redact_field(name: &str, value: &mut Value) {
    match value {
        _ if matches!(name, "output_tail" | "parameters" | "error") || name.ends_with("command") => {
            *value = Value::Null
        }
        Value::String(reason) if name == "reason" => hide_error_message(reason),
        Value::Array(items) => items.iter_mut().for_each(|item| redact_field(name, item)),
        Value::Object(fields) => {
            let keeps_reason = has_operators_reason(name, fields);
            for (name, field) in fields.iter_mut().filter(|(name, _)| !(keeps_reason && *name == "reason")) {
                redact_field(name, field);
            }
        }
        _ => {}
    }
}

/// Returns whether the object is a pause, a drain, an entry of the activity log, or a run whose state
/// [`quotes_operators`]. `parent` is the name of the field that contains it.
fn has_operators_reason(parent: &str, fields: &Map<String, Value>) -> bool {
    let text = |name| fields.get(name).and_then(Value::as_str);
    let state = text("state").or(text("became")).and_then(RunState::from_column);
    let is_action = matches!(text("kind"), Some("pause" | "drain")) || fields.contains_key("author");
    is_action || parent == "lost_runs" || state.is_some_and(quotes_operators)
}

/// Removes what the messages about problems would quote.
pub(crate) fn redact_health(inputs: &mut HealthInputs) {
    inputs.outcomes.redact();
    inputs.missed.redact();
    inputs.displaced.redact();
    inputs.displaced.iter_mut().filter_map(|run| run.held.as_mut()).for_each(|held| held.holding = None);
    let cleanups = inputs.cleanups.iter_mut().map(|owed| &mut owed.error);
    let claims = inputs.troubles.iter_mut().map(|(_, trouble)| &mut trouble.claim_error);
    for error in inputs.undelivered.iter_mut().map(|queue| &mut queue.error).chain(cleanups).chain(claims).flatten() {
        "the error is shown only to clients with a token".clone_into(error);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn private_fields_are_removed_at_any_depth_and_operators_reasons_stay() {
        let mut value = json!([
            {"holder": {"command": "deploy", "pid": 7}, "triggers": [{"run": "1", "holder_command": "deploy"}]},
            {"attempt": 1, "reason": "cannot execute /opt/x", "output_tail": "text", "parameters": {"day": "1"}},
            {"kind": "pause", "reason": "cannot reach the disk"},
        ]);
        redact_json(&mut value);
        let expected = json!([
            {"holder": {"command": null, "pid": 7}, "triggers": [{"run": "1", "holder_command": null}]},
            {"attempt": 1, "reason": "cannot start the job", "output_tail": null, "parameters": null},
            {"kind": "pause", "reason": "cannot reach the disk"},
        ]);
        assert_eq!(value, expected);
    }

    #[test]
    fn a_reason_in_json_stays_only_if_it_is_a_code_or_from_an_operator() {
        const WORDS: &str = "cancelled by anna: cannot read /srv";
        for (mut value, expected) in [
            (json!({"state": "failed", "reason": "timeout"}), "timeout"),
            (json!({"state": "failed", "reason": "/opt/x"}), NOT_STARTED),
            (
                json!({"state": "failed", "reason": "the daemon panicked, which is a bug: /opt/x"}),
                "the daemon panicked",
            ),
            (json!({"became": "failed", "reason": WORDS}), NOT_STARTED),
            (json!({"kind": "a new kind of object", "reason": WORDS}), NOT_STARTED),
            (json!({"state": "cancelled", "reason": WORDS}), WORDS),
            (json!({"became": "cancelled", "reason": WORDS}), WORDS),
            (json!({"kind": "drain", "reason": WORDS}), WORDS),
        ] {
            redact_json(&mut value);
            assert_eq!(value["reason"], expected, "{value}");
        }
    }
}
