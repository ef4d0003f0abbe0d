//! Removes job output, commands and parameters, for HTTP clients that may not see them.

use serde_json::Value;

use super::health::HealthInputs;
use super::held_locks::HeldLock;
use super::history::Entry;
use super::run_details::RunContext;
use crate::store::queues::{Waiter, Waiting};
use crate::store::{Attempt, CommandHolder, HeldBy, RunRow, Timeline};

/// Replaces the program of a command that holds or awaits a lock.
const HIDDEN_COMMAND: &str = "(hidden)";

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
        redact_reason(&mut self.reason);
        self.output_tail = None;
    }
}

impl Redact for Entry {
    fn redact(&mut self) {
        if let Self::Run(run) = self {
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
        self.started_by.iter_mut().for_each(|request| request.particulars.parameters.clear());
    }
}

impl Redact for Timeline {
    fn redact(&mut self) {
        for run in &mut self.uses {
            redact_reason(&mut run.reason);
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

fn redact_reason(reason: &mut Option<String>) {
    if let Some(public) = reason.as_deref().and_then(public_reason) {
        *reason = Some(public.to_owned());
    }
}

/// Returns the replacement for a run's reason, if it needs one. The reason for a failed start quotes the job's program,
/// directory or other settings.
fn public_reason(reason: &str) -> Option<&'static str> {
    reason.starts_with("cannot ").then_some("cannot start the job")
}

/// Sets the private fields to null at any depth. They are found by name, so that a field that is added to a shared
/// object is covered too.
pub(crate) fn redact_json(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(redact_json),
        Value::Object(fields) => {
            // Other objects have a reason that an operator gave.
            let is_run = fields.contains_key("attempt") || fields.contains_key("run");
            for (name, field) in fields {
                if matches!(name.as_str(), "output_tail" | "parameters" | "error") || name.ends_with("command") {
                    *field = Value::Null;
                } else if is_run && name == "reason" {
                    if let Some(reason) = field.as_str().and_then(public_reason) {
                        *field = reason.into();
                    }
                } else {
                    redact_json(field);
                }
            }
        }
        _ => {}
    }
}

/// Removes what the messages about problems would quote.
pub(crate) fn redact_health(inputs: &mut HealthInputs) {
    inputs.outcomes.redact();
    inputs.displaced.iter_mut().filter_map(|run| run.held.as_mut()).for_each(|held| held.holding = None);
    for error in inputs.undelivered.iter_mut().filter_map(|queue| queue.error.as_mut()) {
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
}
