//! Removes job output, commands and parameters, for HTTP clients that may not see them.

use serde_json::Value;

use super::health::HealthInputs;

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
pub(super) fn redact_health(inputs: &mut HealthInputs) {
    for run in &mut inputs.outcomes {
        if let Some(reason) = run.reason.as_deref().and_then(public_reason) {
            run.reason = Some(reason.to_owned());
        }
    }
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
