//! Serves the router under the path of `[http] public_url`.
//!
//! A proxy may or may not remove that prefix, so every route answers with and without it. Links always have the prefix,
//! and therefore work both through the proxy and on the daemon's own address.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::header::{CONTENT_TYPE, LOCATION};
use axum::http::{HeaderName, HeaderValue, Method};
use axum::response::Response;
use tower::ServiceExt;

use crate::http::auth::{Access, Peer};
use crate::http::prefix;

/// Tells nginx to pass each event on at once.
const ACCEL_BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

/// The last segments of the API's paths below a job.
const JOB_ACTIONS: [&str; 3] = ["/trigger", "/pause", "/resume"];

#[derive(Clone)]
pub struct Mount {
    pub router: Router,
    pub access: Arc<Access>,
}

impl Mount {
    pub async fn handle(self, mut request: Request) -> Result<Response, Infallible> {
        if let Some(peer) = request.extensions_mut().get_mut::<Peer>() {
            *peer = self.access.effective_peer(*peer);
        }
        let mut response = match self.access.public_url() {
            None => self.router.oneshot(request).await?,
            Some(url) => {
                let query = request.uri().query().map_or_default(|query| format!("?{query}"));
                let path = route_path(request.method(), request.uri().path(), &url.prefix);
                if let Ok(uri) = format!("{path}{query}").parse() {
                    *request.uri_mut() = uri;
                }
                let mut response = prefix::scope(url.prefix.clone(), self.router.oneshot(request)).await?;
                prefix_location(&mut response, &url.prefix);
                response
            }
        };
        if response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == "text/event-stream") {
            response.headers_mut().insert(ACCEL_BUFFERING, HeaderValue::from_static("no"));
        }
        Ok(response)
    }
}

/// Returns the path that the router knows for a requested path.
fn route_path(method: &Method, path: &str, prefix: &str) -> String {
    let path = prefix::strip(path, prefix).unwrap_or(path);
    // nginx sends two slashes if `proxy_pass` ends with one and `location` does not.
    let path = path.strip_prefix('/').filter(|rest| rest.starts_with('/')).unwrap_or(path);
    // When nginx removes the prefix, it also decodes the `%2F` in a job's name.
    for (jobs, actions) in [("/jobs/", &[][..]), ("/api/v1/jobs/", &JOB_ACTIONS[..])] {
        if let Some(rest) = path.strip_prefix(jobs) {
            let action_at = rest.rfind('/').filter(|at| method == Method::POST || actions.contains(&&rest[*at..]));
            let (name, action) = rest.split_at(action_at.unwrap_or(rest.len()));
            return format!("{jobs}{}{action}", name.replace('/', "%2F"));
        }
    }
    if path.is_empty() { "/" } else { path }.to_owned()
}

fn prefix_location(response: &mut Response, prefix: &str) {
    let Some(location) = response.headers_mut().get_mut(LOCATION) else { return };
    let path = location.to_str().ok().filter(|path| path.starts_with('/'));
    if let Some(prefixed) = path.and_then(|path| prefix::add(path, prefix).parse().ok()) {
        *location = prefixed;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_is_found_however_the_proxy_rewrites_its_path() {
        for (method, requested, route) in [
            (Method::GET, "/cron", "/"),
            (Method::GET, "/cron/runs", "/runs"),
            (Method::GET, "/runs", "/runs"),
            (Method::GET, "//runs", "/runs"),
            (Method::GET, "/crontab", "/crontab"),
            (Method::GET, "/jobs/a/b", "/jobs/a%2Fb"),
            (Method::POST, "/api/v1/jobs/a/b/pause", "/api/v1/jobs/a%2Fb/pause"),
            (Method::GET, "/api/v1/jobs/a/b/trigger", "/api/v1/jobs/a%2Fb/trigger"),
            (Method::GET, "/api/v1/jobs/trigger", "/api/v1/jobs/trigger"),
            (Method::GET, "/jobs/a/pause", "/jobs/a%2Fpause"),
            (Method::POST, "/cron/locks/a%2Fb/renew", "/locks/a%2Fb/renew"),
        ] {
            assert_eq!(route_path(&method, requested, "/cron"), route);
        }
    }
}
