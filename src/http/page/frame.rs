use axum::http::StatusCode;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, REFERRER_POLICY, X_FRAME_OPTIONS,
};
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};

use super::assets::{Asset, ICON, ICON_OF_WRONG, SCRIPT, STYLE};
use super::sign_in::way_out;
use super::viewer::Viewer;
use crate::fleet::HostName;
use crate::http::app::App;
use crate::operator::verdict::Severity;

/// Nothing inline, nothing from elsewhere, in nobody's frame.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// What every page goes out with. A form of ours says where it comes from, which `no-referrer` would hide
/// (Fetch, "append a request `Origin` header"). What jobs write is kept by no browser.
const HEADERS: [(HeaderName, &str); 7] = [
    (CONTENT_TYPE, "text/html; charset=utf-8"),
    (CACHE_CONTROL, "no-store"),
    (CONTENT_SECURITY_POLICY, POLICY),
    (REFERRER_POLICY, "same-origin"),
    (X_FRAME_OPTIONS, "DENY"),
    (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
];

/// Where a page stands in the navigation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// What is going on.
    Overview,
    /// What was.
    Runs,
    /// Who held which lock when.
    Timeline,
    /// In none of them.
    Elsewhere,
}

/// The navigation, in its order.
const PLACES: [(Place, &str, &str); 3] =
    [(Place::Overview, "/", "Overview"), (Place::Runs, "/runs", "Runs"), (Place::Timeline, "/timeline", "Locks")];

/// A page before it has its content.
#[derive(Debug)]
pub struct Page<'a> {
    app: &'a App,
    viewer: &'a Viewer,
    place: Place,
    title: &'a str,
    live: Option<String>,
    severity: Option<Severity>,
}

impl<'a> Page<'a> {
    /// One for somebody; its title is its heading, too.
    pub fn new(app: &'a App, viewer: &'a Viewer, place: Place, title: &'a str) -> Self {
        Self { app, viewer, place, title, live: None, severity: None }
    }

    /// Kept right by the script as long as it is open: the path says which news it hears of, as `live` has them. Each part
    /// of it that may change is an element with an `id` and `data-part`.
    pub fn live(self, news: impl Into<String>) -> Self {
        Self { live: Some(news.into()), ..self }
    }

    /// With a sign of how things stand beside its title, and in the browser's tab.
    pub fn severity(self, severity: Severity) -> Self {
        Self { severity: Some(severity), ..self }
    }

    /// The whole of it.
    pub fn with(self, content: Markup) -> Response {
        let host = &self.app.host;
        let body = html! {
            a.skip href="#content" { "Skip to content" }
            (self.header())
            main #content tabindex="-1" data-live=[&self.live] data-now=(self.app.clock.now().timestamp_millis()) {
                @if let Some(note) = &self.viewer.note {
                    p #note class=(if note.refused.is_some() { "note refused" } else { "note" }) role="status" { (note.text.trim_end()) }
                }
                h1 #title data-part data-severity=[self.severity.map(word)] { (self.title) }
                (content)
            }
            footer.foot {
                p { "cronlatch " (env!("CARGO_PKG_VERSION")) " on " (host) }
                p #live {}
                p #news .aloud role="status" {}
            }
        };
        let icon = if self.severity > Some(Severity::Ok) { &ICON_OF_WRONG } else { &ICON };
        (bare(), document(host, self.title, &body, (icon, None)).into_string()).into_response()
    }

    fn header(&self) -> Markup {
        html! {
            header.top {
                a.name href="/" { "cronlatch" }
                nav aria-label="Main" {
                    ul {
                        @for (place, path, name) in PLACES {
                            li { a href=(path) aria-current=[(place == self.place).then_some("page")] { (name) } }
                        }
                    }
                }
                @if !self.viewer.may_act() { span.viewer title="Actions require a write token." { "Read-only" } }
                (way_out(self.viewer))
            }
        }
    }
}

/// A page without navigation, for those who may go nowhere else. It may send its reader on.
pub fn standing_alone(
    host: &HostName,
    title: &str,
    status: StatusCode,
    content: Markup,
    onwards: Option<&str>,
) -> Response {
    let body = html! {
        main #content .alone {
            p.name { "cronlatch " span.soft { "on " (host) } }
            h1 { (title) }
            (content)
        }
    };
    (status, bare(), document(host, title, &body, (&ICON, onwards)).into_string()).into_response()
}

/// The headers of all pages.
pub fn bare() -> impl axum::response::IntoResponseParts {
    HEADERS
}

/// A severity in attributes.
pub fn word(severity: Severity) -> &'static str {
    match severity {
        Severity::Ok => "ok",
        Severity::Warning => "warning",
        Severity::Unknown | Severity::Critical => "critical",
    }
}

fn document(host: &HostName, title: &str, body: &Markup, (icon, onwards): (&Asset, Option<&str>)) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                meta name="color-scheme" content="light dark";
                @if let Some(path) = onwards { meta http-equiv="refresh" content={ "0; url=" (path) }; }
                title { (title) " · " (host) " · cronlatch" }
                link rel="icon" type="image/svg+xml" href=(icon.path());
                link rel="stylesheet" href=(STYLE.path());
                script src=(SCRIPT.path()) defer {}
            }
            body { (body) }
        }
    }
}
