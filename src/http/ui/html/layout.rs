//! The document, navigation and security headers around every page.

use axum::http::StatusCode;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, LOCATION, REFERRER_POLICY, SET_COOKIE,
    X_FRAME_OPTIONS,
};
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Html, html};

use super::prose::with_local_times;
use crate::fleet::HostName;
use crate::http::ui::assets::{ALERT_ICON, Asset, ICON, SCRIPT, STYLE};
use crate::http::ui::paths::link;
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::operator::health::Severity;

/// Forbids inline and third-party content, and embedding in frames.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The referrer policy is not `no-referrer`, which would hide the origin of our own forms (Fetch standard, "append a
/// request `Origin` header"). `no-store` keeps job output out of browser caches.
const HEADERS: [(HeaderName, &str); 7] = [
    (CONTENT_TYPE, "text/html; charset=utf-8"),
    (CACHE_CONTROL, "no-store"),
    (CONTENT_SECURITY_POLICY, POLICY),
    (REFERRER_POLICY, "same-origin"),
    (X_FRAME_OPTIONS, "DENY"),
    (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
];

/// The navigation entry that a page belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NavSection {
    Overview,
    Runs,
    Timeline,
    Activity,
    Other,
}

const NAVIGATION: [(NavSection, &str, &str); 4] = [
    (NavSection::Overview, "/", "Overview"),
    (NavSection::Runs, "/runs", "Runs"),
    (NavSection::Timeline, "/timeline", "Locks"),
    (NavSection::Activity, "/activity", "Activity"),
];

/// A builder for a page with the standard header and footer.
#[derive(Debug)]
pub struct Page<'a> {
    ui: &'a UiState,
    viewer: &'a Viewer,
    section: NavSection,
    title: &'a str,
    live: Option<String>,
    severity: Option<Severity>,
}

impl<'a> Page<'a> {
    pub fn new(ui: &'a UiState, viewer: &'a Viewer, section: NavSection, title: &'a str) -> Self {
        Self { ui, viewer, section, title, live: None, severity: None }
    }

    /// Enables live updates from the event stream at `url`. Every element that can change needs an `id` and the
    /// `data-part` attribute.
    pub fn live(self, url: String) -> Self {
        Self { live: Some(url), ..self }
    }

    /// Shows a status icon next to the title and in the browser tab.
    pub fn severity(self, severity: Option<Severity>) -> Self {
        Self { severity, ..self }
    }

    pub fn render(self, content: Html) -> Response {
        let host = &self.ui.host;
        let body = html! {
            a.skip href="#content" { "Skip to content" }
            (self.header())
            main #content tabindex="-1" data-live=[&self.live] data-now=(self.ui.clock.now().timestamp_millis()) {
                @if let Some(flash) = &self.viewer.flash {
                    p #note class=(if flash.rejected.is_some() { "note refused" } else { "note" }) role="status" { (with_local_times(flash.text.trim_end(), self.ui.timezone)) }
                }
                h1 #title data-part data-severity=[self.severity.map(severity_name)] { (self.title) }
                (content)
            }
            footer.foot {
                p { "cronlatch " (env!("CARGO_PKG_VERSION")) " on " (host) }
                p #live {}
                p #news .aloud role="status" {}
            }
        };
        let icon = if self.severity > Some(Severity::Ok) { &ALERT_ICON } else { &ICON };
        // Behind a load balancer, the title must not change with the daemon that serves a live update.
        let site = self.ui.auth.access.public_url().map_or_else(|| host.to_string(), |url| url.host);
        (HEADERS, document(&site, self.title, &body, icon, None).into_string()).into_response()
    }

    fn header(&self) -> Html {
        html! {
            header.top {
                a.name href=(link("/")) { "cronlatch" }
                nav aria-label="Main" {
                    ul {
                        @for (section, path, name) in NAVIGATION {
                            li { a href=(link(path)) aria-current=[(section == self.section).then_some("page")] { (name) } }
                        }
                    }
                }
                @if !self.viewer.can_write() { span.viewer title="Actions require a write token." { "Read-only" } }
                (sign_out_button(self.viewer))
            }
        }
    }
}

/// Renders a page without navigation, for clients that may not be signed in. It can redirect to `refresh_to`.
pub fn standalone_page(
    host: &HostName,
    title: &str,
    status: StatusCode,
    content: Html,
    refresh_to: Option<&str>,
) -> Response {
    let body = html! {
        main #content .alone {
            p.name { "cronlatch " span.soft { "on " (host) } }
            h1 { (title) }
            (content)
        }
    };
    (status, HEADERS, document(host.as_str(), title, &body, &ICON, refresh_to).into_string()).into_response()
}

/// Returns the value of the `data-severity` attribute.
pub fn severity_name(severity: Severity) -> &'static str {
    match severity {
        Severity::Ok => "ok",
        Severity::Warning => "warning",
        Severity::Unknown | Severity::Critical => "critical",
    }
}

fn document(site: &str, title: &str, body: &Html, icon: &Asset, refresh_to: Option<&str>) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                meta name="color-scheme" content="light dark";
                @if let Some(path) = refresh_to { meta http-equiv="refresh" content={ "0; url=" (path) }; }
                title { (title) " · " (site) " · cronlatch" }
                link rel="icon" type="image/svg+xml" href=(icon.path());
                link rel="stylesheet" href=(STYLE.path());
                script src=(SCRIPT.path()) defer {}
            }
            body { (body) }
        }
    }
}

fn sign_out_button(viewer: &Viewer) -> Html {
    html! {
        @if let (true, Some(csrf_token)) = (viewer.is_signed_in, viewer.csrf_token) {
            form #sign-out method="post" action=(link("/sign-out")) {
                input type="hidden" name="form" value=(csrf_token);
                button.quiet { "Sign out" }
            }
        }
    }
}

/// A 303 redirect that optionally sets a cookie.
pub fn redirect(path: &str, cookie: Option<String>) -> Response {
    let mut response = (StatusCode::SEE_OTHER, HEADERS, ()).into_response();
    // Local paths and cookies are printable ASCII, so they are valid header values.
    let mut set = |name, value: &str| value.parse().map(|value| response.headers_mut().insert(name, value)).is_ok();
    let is_set = set(LOCATION, path) && cookie.is_none_or(|cookie| set(SET_COOKIE, &cookie));
    debug_assert!(is_set, "{path:?} is not a valid path");
    response
}
