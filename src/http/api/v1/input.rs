//! Reads query parameters and body fields. Every error names the field and what it accepts.

use std::collections::BTreeMap;

use axum::extract::Request;
use axum::http::Uri;
use chrono::{DateTime, Utc};
use serde_json::{Map, Value};

use crate::fleet::HostName;
use crate::http::api::state::ApiState;
use crate::http::body;
use crate::http::problem::Problem;
use crate::job::instant::{self, TimeDirection, TimeInput};
use crate::operator::{did_you_mean, parse_reason};

/// The query parameters or the body fields of a request. A null field counts as absent.
#[derive(Debug)]
pub(super) struct Input {
    /// What a field is called in messages.
    noun: &'static str,
    fields: Map<String, Value>,
}

impl Input {
    /// Reads the query string. Only `state` can be repeated, which is the same as separating its values with commas.
    pub(super) fn query(uri: &Uri, known: &[&str]) -> Result<Self, Problem> {
        let mut fields = Map::new();
        for (name, value) in url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
            let value = match fields.get(&*name).and_then(Value::as_str) {
                None => value.into_owned(),
                Some(earlier) if name == "state" => format!("{earlier},{value}"),
                Some(_) => {
                    return Err(Problem::unprocessable(format!(
                        "The query parameter `{name}` is repeated. Send it once."
                    )));
                }
            };
            fields.insert(name.into_owned(), value.into());
        }
        Self::new("query parameter", fields, known)
    }

    /// Reads the optional JSON body of an action, which takes no query parameters.
    pub(super) async fn body(request: Request, known: &[&str]) -> Result<Self, Problem> {
        if let Some((name, _)) =
            url::form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes()).next()
        {
            let detail = format!("The query parameter `{name}` is unknown. An action takes its fields in a JSON body.");
            return Err(Problem::unprocessable(detail));
        }
        Self::new("body field", body::optional_json(request).await?, known)
    }

    fn new(noun: &'static str, mut fields: Map<String, Value>, known: &[&str]) -> Result<Self, Problem> {
        if let Some(name) = fields.keys().find(|name| !known.contains(&name.as_str())) {
            let fix = match known {
                [] => "Remove it; this endpoint takes none".to_owned(),
                _ => format!("Use one of {}{}", known.join(", "), did_you_mean(name, known.iter().copied())),
            };
            return Err(Problem::unprocessable(sentence(&format!("The {noun} `{name}` is unknown. {fix}"))));
        }
        fields.retain(|_, value| !value.is_null());
        Ok(Self { noun, fields })
    }

    pub(super) fn invalid(&self, name: &str, error: &str) -> Problem {
        Problem::unprocessable(sentence(&format!("The {} `{name}` is invalid: {error}", self.noun)))
    }

    pub(super) fn text<T, E: ToString>(
        &self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<Option<T>, Problem> {
        let Some(value) = self.fields.get(name) else { return Ok(None) };
        let text = value.as_str().ok_or_else(|| self.invalid(name, "expected a string"))?;
        parse(text).map(Some).map_err(|error| self.invalid(name, &error.to_string()))
    }

    pub(super) fn flag(&self, name: &str) -> Result<bool, Problem> {
        let flag = self.fields.get(name).map_or(Some(false), Value::as_bool);
        flag.ok_or_else(|| self.invalid(name, "expected true or false"))
    }

    pub(super) fn strings(&self, name: &str) -> Result<BTreeMap<String, String>, Problem> {
        let Some(value) = self.fields.get(name) else { return Ok(BTreeMap::new()) };
        let expected = r#"expected an object whose values are strings, such as {"day": "2026-12-01"}"#;
        serde_json::from_value(value.clone()).map_err(|_| self.invalid(name, expected))
    }

    /// Reads a time in any form that the CLI accepts.
    pub(super) fn time(
        &self,
        name: &str,
        api: &ApiState,
        direction: TimeDirection,
    ) -> Result<Option<DateTime<Utc>>, Problem> {
        self.text(name, |text| parse_time(text)?.at(api.timezone, api.clock.now(), direction))
    }

    /// Reads a past time as an inclusive upper bound, so a day includes its end.
    pub(super) fn last_time(&self, name: &str, api: &ApiState) -> Result<Option<DateTime<Utc>>, Problem> {
        self.text(name, |text| parse_time(text)?.last(api.timezone, api.clock.now(), TimeDirection::Past))
    }

    /// Reads the size of a page.
    pub(super) fn limit(&self) -> Result<Option<u32>, Problem> {
        const MAX_LIMIT: u32 = 1_000;
        self.text("limit", |text| {
            let limit = text.parse().ok().filter(|limit| (1..=MAX_LIMIT).contains(limit));
            limit.ok_or_else(|| format!("expected a whole number from 1 to {MAX_LIMIT}"))
        })
    }

    pub(super) fn reason(&self) -> Result<Option<String>, Problem> {
        self.text("reason", parse_reason)
    }

    pub(super) fn host(&self) -> Result<Option<HostName>, Problem> {
        self.text("host", |name| HostName::new(name))
    }

    /// Returns the fields as JSON that does not depend on their order, on white space or on explicit defaults.
    pub(super) fn canonical(&self) -> String {
        let is_default = |value: &Value| *value == false || value.as_object().is_some_and(Map::is_empty);
        let fields: BTreeMap<_, _> = self.fields.iter().filter(|(_, value)| !is_default(value)).collect();
        serde_json::json!(fields).to_string()
    }
}

fn parse_time(text: &str) -> Result<TimeInput, String> {
    let with_plus = text.rsplit_once(' ').map(|(time, offset)| format!("{time}+{offset}"));
    instant::parse(text).map_err(|error| match with_plus {
        Some(text) if instant::parse(&text).is_ok() => error + "; in a URL, write + as %2B",
        _ => error,
    })
}

/// Turns a message of the operator layer into a sentence.
pub(super) fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().map(|first| first.to_ascii_uppercase());
    let end = if text.ends_with(['.', '?']) { "" } else { "." };
    first.into_iter().chain(letters).chain(end.chars()).collect()
}
