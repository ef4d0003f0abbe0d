//! The steps that use the JSON API.

use chrono::{TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Scenario;
use crate::compat::fixture::DOWNTIME;
use crate::compat::json::shape;
use crate::support::client::{Endpoint, Reply};
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

/// A call of the JSON API, with the response that it got.
#[derive(Default, Serialize, Deserialize)]
pub struct ApiCall {
    pub method: String,
    /// Relative to `/api/v1/`.
    pub path: String,
    /// The `Idempotency-Key` header.
    pub key: Option<String>,
    pub body: Option<Value>,
    pub status: u16,
    pub response: Value,
}

impl ApiCall {
    pub(super) fn get(path: &str) -> Self {
        Self { method: "GET".to_owned(), path: path.to_owned(), ..Self::default() }
    }

    pub(super) fn post(path: &str, key: Option<&str>, body: Value) -> Self {
        Self { method: "POST".to_owned(), key: key.map(str::to_owned), body: Some(body), ..Self::get(path) }
    }

    pub fn send(&self, endpoint: &Endpoint) -> Reply {
        let headers: Vec<_> = self.key.iter().map(|key| ("idempotency-key", key.as_str())).collect();
        endpoint.connect().ask(&self.method, &format!("/api/v1/{}", self.path), &headers, self.body.as_ref())
    }
}

impl Scenario<'_> {
    /// Requests a run, a rerun and a run that is due during the [`DOWNTIME`], each with an idempotency key.
    pub(super) fn request_runs_over_http(&mut self) {
        let body = json!({"parameters": {"day": "friday"}, "reason": "audit"});
        let request = self.repeatable_call(ApiCall::post("jobs/reports/trigger", Some("first-report"), body));
        let run = self.follow(&request);
        let body = json!({"reason": "wrong figures"});
        let request = self.repeatable_call(ApiCall::post(&format!("runs/{run}/rerun"), Some("second-report"), body));
        self.follow(&request);
        let at = Utc::now() + DOWNTIME - TimeDelta::minutes(1);
        let body = json!({"parameters": {"day": "monday"}, "at": at.to_rfc3339()});
        self.repeatable_call(ApiCall::post("jobs/postponed/trigger", Some("postponed-report"), body));

        let page = self.repeatable_call(ApiCall::get("runs?job=succeeds&state=succeeded&limit=1"));
        let cursor = page["next_cursor"].as_str().unwrap();
        self.repeatable_call(ApiCall::get(&format!("runs?job=succeeds&state=succeeded&limit=1&cursor={cursor}")));
    }

    /// Stores more output than `max_per_run` allows.
    pub(super) fn read_output_over_http(&mut self) {
        self.trigger("prints", "succeeded");
        let path = format!("runs/{}/output", self.database.runs_of("prints")[0].id);
        self.wait_for_response(&path, |response| response["finished"] == true);
        self.repeatable_call(ApiCall::get(&path));
    }

    pub(super) fn use_other_api_routes(&mut self) {
        let request = self.call(ApiCall::post("jobs/fails/trigger", None, json!({"at": "2098-01-01T00:00:00Z"})));
        let request = request.response["request"].as_str().unwrap();
        self.call(ApiCall::post(&format!("runs/{request}/cancel"), None, json!({"reason": "mistake"})));
        self.call(ApiCall::post("jobs/reports/pause", None, json!({"reason": "audit", "for": "1h"})));
        self.call(ApiCall::post("jobs/reports/resume", None, json!({})));
        self.call(ApiCall::post("jobs/ticks/trigger", None, json!({})));
        for path in "jobs/fails jobs/unknown jobs hosts status status?check=true".split(' ') {
            self.call(ApiCall::get(path));
        }
        // The queue lists only the waiters that have confirmed their place in the last three seconds.
        self.wait_for_response("locks?lock=deploy", |locks| {
            locks[0]["queue"].as_array().is_some_and(|queue| queue.len() == 2 && !queue[0]["run"].is_null())
        });
        self.call(ApiCall::get("contention?lock=shared"));
        let description = self.http().ask("GET", "/openapi.json", None).json();
        for (path, operations) in description["paths"].as_object().unwrap() {
            let methods = operations.as_object().unwrap().keys();
            self.observed.extend(methods.map(|method| format!("openapi {method} {path}")));
        }
    }

    /// Waits for the run of a request and returns its ID.
    fn follow(&mut self, request: &Value) -> String {
        let path = format!("requests/{}", request["request"].as_str().unwrap());
        self.wait_for_response(&path, |response| response["finished"] == true);
        let run = self.repeatable_call(ApiCall::get(&path))["run"]["id"].as_str().unwrap().to_owned();
        self.repeatable_call(ApiCall::get(&format!("runs/{run}")));
        run
    }

    /// Observes only the awaited response, because the earlier ones depend on timing.
    fn wait_for_response(&mut self, path: &str, is_awaited: impl Fn(&Value) -> bool) {
        let call = ApiCall::get(path);
        let probe = || Some(call.send(&self.http())).filter(|reply| is_awaited(&reply.json()));
        let reply = eventually_some(format!("the awaited response of {path}"), WAIT_TIMEOUT, probe);
        self.observe(call, &reply);
    }

    /// Makes a call that must get the same response from any later version, and returns that response.
    fn repeatable_call(&mut self, call: ApiCall) -> Value {
        let call = self.successful_call(call);
        let response = call.response.clone();
        self.repeatable_calls.push(call);
        response
    }

    pub(super) fn successful_call(&mut self, call: ApiCall) -> ApiCall {
        let call = self.call(call);
        assert_eq!(call.status / 100, 2, "{}: {}", call.path, call.response);
        call
    }

    fn call(&mut self, call: ApiCall) -> ApiCall {
        let reply = call.send(&self.http());
        self.observe(call, &reply)
    }

    /// Returns the call with its response.
    fn observe(&mut self, call: ApiCall, reply: &Reply) -> ApiCall {
        let varying = regex::Regex::new("[0-9a-f-]{36}|(cursor=).*").unwrap();
        let route = format!("route {} /api/v1/{}", call.method, varying.replace_all(&call.path, "${1}{id}"));
        self.observed.extend(shape(&format!("{route} {} ", reply.status), &reply.json()));
        ApiCall { status: reply.status, response: reply.json(), ..call }
    }
}
