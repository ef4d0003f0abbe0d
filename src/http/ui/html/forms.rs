//! The forms for actions, which are hidden from read-only viewers.
//!
//! Forms for irreversible actions are collapsed. Opening one explains the effect and asks for a reason.

use chrono::{DateTime, Utc};
use maud::{Html, html};
use uuid::Uuid;

use super::linked_text::linked_text;
use crate::http::ui::fields::Fields;
use crate::http::ui::paths::link;
use crate::http::ui::viewer::Viewer;
use crate::job::{Accepts, Job, Parameter};
use crate::operator::timestamp;
use crate::store::pause_windows::PauseWindow;
use crate::store::{Holder, OpenStart, RunRow};
use crate::trigger::RunId;

/// Matches the limit in `operator::parse_reason`.
const MAX_REASON_CHARS: u32 = 500;

/// The action's name, and the name and value of the field that identifies its target.
type Action<'a> = (&'a str, (&'a str, &'a str));

/// Renders a form that returns to the path `back` after the action.
fn form(viewer: &Viewer, (action, (name, value)): Action<'_>, back: &str, content: Html) -> Html {
    html! {
        @if viewer.can_write() {
            form .stack method="post" action=(link(&format!("/actions/{action}"))) {
                @if let Some(token) = viewer.csrf_token { input type="hidden" name="form" value=(token); }
                input type="hidden" name=(name) value=(value);
                input type="hidden" name="back" value=(back);
                (content)
            }
        }
    }
}

/// Renders a form inside a `details` element. After a failed submission it is open and keeps the input.
fn collapsible_form(
    viewer: &Viewer,
    name: &str,
    action: Action<'_>,
    back: &str,
    content: impl FnOnce(Option<&Fields>) -> Html,
) -> Html {
    let submitted = viewer.rejected_fields(action.0, action.1);
    html! {
        @if viewer.can_write() {
            details.act open[submitted.is_some()] { summary { (name) } (form(viewer, action, back, content(submitted))) }
        }
    }
}

/// Makes the form request one run, however often it is submitted.
fn once_input() -> Html {
    html! { input type="hidden" name="once" value=(Uuid::now_v7()); }
}

fn reason_input(is_required: bool, submitted: Option<&Fields>) -> Html {
    let submitted = submitted.and_then(|submitted| submitted.get("reason"));
    html! {
        label {
            span { "Reason" @if !is_required { small { " optional, recorded in the history" } } }
            input type="text" name="reason" value=[submitted] maxlength=(MAX_REASON_CHARS) required[is_required];
        }
    }
}

/// The content of a form that needs no explanation.
fn button_with_reason(label: &str) -> Html {
    html! {
        .inline {
            button { (label) }
            input type="text" name="reason" maxlength=(MAX_REASON_CHARS) placeholder="Reason (optional)"
                aria-label="Reason, optional";
        }
    }
}

pub fn trigger(viewer: &Viewer, name: &str, job: Option<&Job>, is_paused: bool, back: &str) -> Html {
    let parameters = job.map_or_default(|job| job.parameters.as_slice());
    let content = |submitted: Option<&Fields>| {
        html! {
            (once_input())
            @for parameter in parameters { (parameter_input(parameter, submitted)) }
            label {
                span { "Host" small { " leave empty for any eligible host" } }
                input type="text" name="host" value=[submitted.and_then(|submitted| submitted.get("host"))] maxlength="64";
            }
            (reason_input(false, submitted))
            @if is_paused {
                label.check {
                    input type="checkbox" name="even_if_paused" value="yes" required;
                    "Run even though the job is paused"
                }
            }
            button.main { "Run now" }
        }
    };
    collapsible_form(viewer, "Run now", ("trigger", ("job", name)), back, content)
}

fn parameter_input(parameter: &Parameter, submitted: Option<&Fields>) -> Html {
    let (name, default) = (format!("param.{}", parameter.name), parameter.default.as_deref());
    let value = submitted.and_then(|submitted| submitted.get(&name)).or(default);
    html! {
        label {
            (parameter.name)
            @match &parameter.accepts {
                Accepts::Values(values) => select name=(name) {
                    @for choice in values { option selected[value == Some(choice)] { (choice) } }
                },
                _ => input type="text" name=(name) value=[value] required[default.is_none()];,
            }
            @if let Some(description) = &parameter.description { small { (linked_text(description)) } }
        }
    }
}

pub fn pause(viewer: &Viewer, job: &str, back: &str) -> Html {
    let content = |submitted: Option<&Fields>| {
        html! {
            p.soft { "Runs in progress continue. Runs due during the pause are skipped." }
            label {
                span { "From" small { " leave empty to pause now" } }
                input type="text" name="from" value=[submitted.and_then(|submitted| submitted.get("from"))]
                    placeholder="22:00" autocomplete="off";
            }
            label {
                span { "Until" small { " leave empty to pause until resumed" } }
                input type="text" name="until" value=[submitted.and_then(|submitted| submitted.get("until"))]
                    list="times" placeholder="8h, tomorrow 08:00" autocomplete="off";
            }
            datalist #times { @for time in ["1h", "8h", "24h", "7d", "tomorrow 08:00"] { option value=(time) {} } }
            (reason_input(false, submitted))
            button.main { "Pause" }
        }
    };
    collapsible_form(viewer, "Pause", ("pause", ("job", job)), back, content)
}

pub fn resume(viewer: &Viewer, job: &str, back: &str) -> Html {
    form(viewer, ("resume", ("job", job)), back, button_with_reason("Resume"))
}

pub fn mute(viewer: &Viewer, job: &str, back: &str) -> Html {
    let content = |submitted: Option<&Fields>| {
        html! {
            p.soft { "The job keeps running. A problem is alerted only if it remains when the mute ends." }
            label {
                "Duration"
                input type="text" name="duration" value=[submitted.and_then(|submitted| submitted.get("duration"))]
                    placeholder="2h" autocomplete="off" required;
            }
            (reason_input(false, submitted))
            button.main { "Mute" }
        }
    };
    collapsible_form(viewer, "Mute", ("mute", ("job", job)), back, content)
}

pub fn unmute(viewer: &Viewer, job: &str, back: &str) -> Html {
    form(viewer, ("unmute", ("job", job)), back, button_with_reason("Unmute"))
}

/// Ends the maintenance window, or withdraws the planned pauses of the same job or of all jobs.
pub fn end_window(viewer: &Viewer, window: &PauseWindow, back: &str) -> Html {
    let (action, label) = if window.has_started { ("end-window", "End window") } else { ("withdraw", "Withdraw") };
    form(viewer, (action, ("job", window.job.as_deref().unwrap_or_default())), back, button_with_reason(label))
}

pub fn cancel(viewer: &Viewer, run: &RunRow, back: &str) -> Html {
    let content = |submitted: Option<&Fields>| {
        html! {
            p.soft { "The run receives SIGTERM, then SIGKILL if it does not exit. It is not retried." }
            (reason_input(false, submitted))
            button.grave { "Cancel this run" }
        }
    };
    collapsible_form(viewer, "Cancel", ("cancel", ("run", &run.run.to_string())), back, content)
}

pub fn rerun(viewer: &Viewer, run: RunId, back: &str) -> Html {
    collapsible_form(viewer, "Rerun", ("rerun", ("run", &run.to_string())), back, rerun_inputs)
}

/// Reruns a missed trigger that has no run. `host` is empty unless the job runs on every host.
pub fn rerun_time(viewer: &Viewer, (job, host): (&str, &str), at: DateTime<Utc>, back: &str) -> Html {
    let content = |submitted: Option<&Fields>| {
        html! {
            input type="hidden" name="at" value=(timestamp::json(at));
            input type="hidden" name="host" value=(host);
            (rerun_inputs(submitted))
        }
    };
    collapsible_form(viewer, "Rerun", ("rerun", ("job", job)), back, content)
}

fn rerun_inputs(submitted: Option<&Fields>) -> Html {
    html! {
        (once_input())
        p.soft {
            "The job runs again with the same scheduled time and parameters. If it succeeds, the downstream jobs "
            "that it blocked run for that time."
        }
        (reason_input(false, submitted))
        button.main { "Rerun" }
    }
}

pub fn cancel_request(viewer: &Viewer, open: &OpenStart, back: &str) -> Html {
    form(viewer, ("take-back", ("request", &open.request.to_string())), back, button_with_reason("Cancel request"))
}

pub fn release(viewer: &Viewer, holder: &Holder, back: &str) -> Html {
    let content = |submitted: Option<&Fields>| {
        html! {
            p.soft {
                "The holder loses the lock and is given time to stop before the lock can be acquired again."
                @if holder.run.is_some() { " Its run is cancelled and is not retried." }
            }
            (reason_input(true, submitted))
            button.grave { "Force release" }
        }
    };
    collapsible_form(viewer, "Force release", ("release", ("lock", holder.resource.as_str())), back, content)
}
