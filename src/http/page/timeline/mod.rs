//! Who held which lock when, and what that held off: a lane a lock, a bar a hold.
//!
//! | file | does |
//! |---|---|
//! | `asked` | what the path asks for, and the paths of other times |
//! | `span` | a stretch of time: places and ticks in it, and its neighbours |
//! | `seen` | what the database knows of it |
//! | `layout` | what is drawn where; however much there is, as much as can be told apart |
//! | `who` | whose a hold is, and how hosts look |
//! | `told` | what there is to say of what is drawn |
//! | `picture`, `table` | the same facts twice: to be seen, and to be read |
//!
//! Instants are in UTC, as the commands show them.

mod asked;
mod layout;
mod picture;
mod seen;
mod span;
mod table;
mod told;
mod who;

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};

use self::asked::PATH;
pub use self::asked::Typed;
pub use self::seen::Seen;
use super::fields::Fields;
use super::live::News;
use super::overview::away;
use super::pieces::with_suggestion;
use super::{Page, Place, Viewer};
use crate::clock::counted;
use crate::daemon::Plan;
use crate::http::app::App;
use crate::lock::Resource;
use crate::operator::when::people;

const TITLE: &str = "Lock timeline";

/// The times up to now that are one click away.
const LENGTHS: [&str; 5] = ["15m", "1h", "6h", "24h", "7d"];

/// Who held which lock. As long as it ends now it goes on with the time.
pub async fn page(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Response {
    let (typed, now) = (Typed::of(&Fields::of(&uri)), app.clock.now());
    let page = Page::new(&app, &viewer, Place::Timeline, TITLE);
    let asked = match typed.read(app.timezone, now) {
        Ok(asked) => asked,
        Err(said) => {
            let content = html! { p.note.refused role="alert" { (said) } section.part { (form(&typed)) } };
            return (StatusCode::UNPROCESSABLE_ENTITY, page.with(content)).into_response();
        }
    };
    let known = app.pages.fresh().await;
    let look = known.look.as_deref();
    let page = if asked.is_live { page.live(News::All.address(look)) } else { page };
    let seen = app.pages.timelines.ask(known.number(), typed.clone(), Seen::look(&app.store, asked, now)).await;
    page.with(html! {
        (away(&known, now))
        @match seen.as_deref() {
            Some(seen) => (content(seen, &app.pages.plan())),
            None => section.part {
                p { "The lock history query failed or timed out. Try a shorter time range or a single lock." }
            },
        }
        section.part aria-label="Custom time range" { (form(&typed)) }
    })
}

fn content(seen: &Seen, plan: &Plan) -> Markup {
    html! {
        nav #times .times data-part aria-label="Time range" { (navigation(seen)) }
        section #picture .part data-part aria-label="Chart" {
            @if seen.locks.is_empty() {
                p.soft { (nothing(seen, plan)) }
            } @else {
                (picture::picture(seen))
            }
            (left_out(seen))
        }
        @if !seen.locks.is_empty() {
            section #words .part data-part { h2 { "Details" } (table::table(seen)) }
        }
    }
}

/// Why there is no picture. A name that nobody knows would look like good news.
fn nothing(seen: &Seen, plan: &Plan) -> String {
    let Some(lock) = seen.asked.lock.as_ref().map(Resource::as_str) else {
        return "No locks were held and no triggers were blocked in this time range.".to_owned();
    };
    let of_jobs = plan.names().filter_map(|name| plan.find(name)).map(|job| job.resource.as_str());
    let known: BTreeSet<&str> = seen.known_names.iter().map(String::as_str).chain(of_jobs).collect();
    if known.contains(lock) {
        return format!("Lock {lock} was not held and blocked no triggers in this time range.");
    }
    with_suggestion(&format!("No lock named {lock:?} has ever been held, and no job on this host uses it"), lock, known)
}

/// What time this is, and the ways to others. The script follows the same links by key, when the picture has the focus.
fn navigation(seen: &Seen) -> Markup {
    let (span, now, asked) = (seen.asked.span, seen.now, &seen.asked);
    let steps = [
        ("ArrowLeft", "← Earlier", Some(span.earlier())),
        ("ArrowRight", "Later →", span.later(now)),
        ("+", "Zoom in", span.closer()),
        ("-", "Zoom out", span.wider(now)),
    ];
    html! {
        ul {
            @for length in LENGTHS {
                li { a href=(asked.last(length)) aria-current=[(asked.length.as_deref() == Some(length)).then_some("true")] { (length) } }
            }
        }
        ul {
            @for (key, name, to) in steps {
                li { @if let Some(to) = to { a href=(asked.at(to, now)) data-key=(key) { (name) } } @else { span.soft { (name) } } }
            }
        }
        @if let Some(lock) = &asked.lock {
            p { "Showing only " strong { (lock) } " · " a href=(asked.of_lock(None, now)) { "Show all locks" } }
        }
        p.soft { (told::from_to(span.from, span.to)) }
    }
}

fn left_out(seen: &Seen) -> Markup {
    let rest = seen.known.saturating_sub(seen.locks.len());
    html! {
        @if let Some(cut_off) = seen.cut_off {
            p.soft {
                "This time range has too many runs. Data before " (people(cut_off)) " is incomplete. "
                "Choose a shorter range to see all of it."
            }
        }
        @if rest > 0 {
            p.soft {
                "Not shown: " (counted(rest, "more lock")) " with less contention. "
                @if let Some(more) = seen.asked.more(seen.now) { a href=(more) { "Show more" } }
            }
        }
    }
}

/// Any time, typed as in the commands.
fn form(typed: &Typed) -> Markup {
    let fields = [
        ("since", "From", &typed.since, "24h, yesterday 08:00"),
        ("until", "To", &typed.until, "now"),
        ("lock", "Lock", &typed.lock, "all"),
    ];
    html! {
        form.filter method="get" action=(PATH) {
            @for (name, label, value, example) in fields {
                label { (label) input type="text" name=(name) value=(value) placeholder=(example); }
            }
            button { "Show" }
        }
    }
}
