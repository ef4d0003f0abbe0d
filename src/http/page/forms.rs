//! Forms that do something. Nothing is there for those who may only look. What can't be taken back is folded away: it is
//! opened, says what it does and asks why.

use maud::{Markup, html};

use super::fields::Fields;
use super::viewer::Viewer;
use crate::job::{Accepts, Job, Parameter};
use crate::store::{Holder, OpenStart, RunRow};

/// More is no reason; as `operator::reason` has it.
const LONGEST_REASON: u32 = 500;

/// What a form does: its action, and what that is about.
type Deed<'a> = (&'a str, (&'a str, &'a str));

/// A form for one action; it leads back to a page.
fn form(viewer: &Viewer, (action, (name, value)): Deed<'_>, back: &str, content: Markup) -> Markup {
    html! {
        @if viewer.may_act() {
            form .stack method="post" action={ "/actions/" (action) } {
                @if let Some(form) = viewer.form { input type="hidden" name="form" value=(form); }
                input type="hidden" name=(name) value=(value);
                input type="hidden" name="back" value=(back);
                (content)
            }
        }
    }
}

/// One that is opened first. One that was refused is open, with what was typed.
fn folded(
    viewer: &Viewer,
    name: &str,
    deed: Deed<'_>,
    back: &str,
    content: impl FnOnce(Option<&Fields>) -> Markup,
) -> Markup {
    let typed = viewer.typed(deed.0, deed.1);
    html! {
        @if viewer.may_act() {
            details.act open[typed.is_some()] { summary { (name) } (form(viewer, deed, back, content(typed))) }
        }
    }
}

fn reason(is_required: bool, typed: Option<&Fields>) -> Markup {
    let typed = typed.and_then(|typed| typed.get("reason"));
    html! {
        label {
            span { "Reason" @if !is_required { small { " optional, recorded in the history" } } }
            input type="text" name="reason" value=[typed] maxlength=(LONGEST_REASON) required[is_required];
        }
    }
}

/// Runs a job now.
pub fn trigger(viewer: &Viewer, name: &str, job: Option<&Job>, is_paused: bool, back: &str) -> Markup {
    let parameters = job.map(|job| job.parameters.as_slice()).unwrap_or_default();
    let content = |typed: Option<&Fields>| {
        html! {
            @for parameter in parameters { (self::parameter(parameter, typed)) }
            label {
                span { "Host" small { " leave empty for any eligible host" } }
                input type="text" name="host" value=[typed.and_then(|typed| typed.get("host"))] maxlength="64";
            }
            (reason(false, typed))
            @if is_paused {
                label.check {
                    input type="checkbox" name="even_if_paused" value="yes" required;
                    "Run even though the job is paused"
                }
            }
            button.main { "Run now" }
        }
    };
    folded(viewer, "Run now", ("trigger", ("job", name)), back, content)
}

fn parameter(parameter: &Parameter, typed: Option<&Fields>) -> Markup {
    let (name, default) = (format!("param.{}", parameter.name), parameter.default.as_deref());
    let value = typed.and_then(|typed| typed.get(&name)).or(default);
    html! {
        label {
            (parameter.name)
            @match &parameter.accepts {
                Accepts::Values(values) => select name=(name) {
                    @for one in values { option selected[value == Some(one)] { (one) } }
                },
                _ => input type="text" name=(name) value=[value] required[default.is_none()];,
            }
            @if let Some(description) = &parameter.description { small { (description) } }
        }
    }
}

/// Lets nothing of a job start.
pub fn pause(viewer: &Viewer, job: &str, back: &str) -> Markup {
    let content = |typed: Option<&Fields>| {
        html! {
            p.soft { "Runs in progress continue. Runs due during the pause are skipped." }
            label {
                span { "Until" small { " leave empty to pause until resumed" } }
                input type="text" name="until" value=[typed.and_then(|typed| typed.get("until"))]
                    list="times" placeholder="8h, tomorrow 08:00" autocomplete="off";
            }
            datalist #times { @for time in ["1h", "8h", "24h", "7d", "tomorrow 08:00"] { option value=(time) {} } }
            (reason(false, typed))
            button.main { "Pause" }
        }
    };
    folded(viewer, "Pause", ("pause", ("job", job)), back, content)
}

/// Ends a pause.
pub fn resume(viewer: &Viewer, job: &str, back: &str) -> Markup {
    form(viewer, ("resume", ("job", job)), back, html! { button { "Resume" } })
}

/// Stops a run.
pub fn cancel(viewer: &Viewer, run: &RunRow, back: &str) -> Markup {
    let content = |typed: Option<&Fields>| {
        html! {
            p.soft { "The run receives SIGTERM, then SIGKILL if it does not exit. It is not retried." }
            (reason(false, typed))
            button.grave { "Cancel this run" }
        }
    };
    folded(viewer, "Cancel", ("cancel", ("run", &run.run.to_string())), back, content)
}

/// Takes a trigger by hand back.
pub fn take_back(viewer: &Viewer, open: &OpenStart, back: &str) -> Markup {
    form(viewer, ("take-back", ("request", &open.request.to_string())), back, html! { button { "Cancel request" } })
}

/// Takes a lock away.
pub fn release(viewer: &Viewer, holder: &Holder, back: &str) -> Markup {
    let content = |typed: Option<&Fields>| {
        html! {
            p.soft {
                "The holder loses the lock and is given time to stop before the lock can be acquired again."
                @if holder.run.is_some() { " Its run is cancelled and is not retried." }
            }
            (reason(true, typed))
            button.grave { "Force release" }
        }
    };
    folded(viewer, "Force release", ("release", ("lock", holder.resource.as_str())), back, content)
}
