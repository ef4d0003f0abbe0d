//! The URL-encoded fields of a query string or a submitted form.

use std::str::FromStr;

use axum::extract::Request;
use axum::http::Uri;
use serde::{Deserialize, Serialize};
use url::form_urlencoded;

use crate::http::body;
use crate::http::problem::Problem;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fields(Vec<(String, String)>);

impl Fields {
    pub fn from_query(uri: &Uri) -> Self {
        Self::decode(uri.query().unwrap_or_default().as_bytes())
    }

    pub async fn from_form(request: Request) -> Result<Self, Problem> {
        Ok(Self::decode(&body::form(request).await?))
    }

    pub fn decode(encoded: &[u8]) -> Self {
        Self(form_urlencoded::parse(encoded).into_owned().collect())
    }

    /// Returns the trimmed value of a field, or `None` if it is missing or blank.
    pub fn get(&self, name: &str) -> Option<&str> {
        let (_, value) = self.0.iter().find(|(key, _)| key == name)?;
        Some(value.trim()).filter(|value| !value.is_empty())
    }

    pub fn parsed<T: FromStr>(&self, name: &str) -> Option<T> {
        self.get(name)?.parse().ok()
    }

    pub fn without(mut self, names: &[&str]) -> Self {
        self.0.retain(|(name, _)| !names.contains(&name.as_str()));
        self
    }

    /// Returns false if there are no fields.
    pub fn remove_largest(&mut self) -> bool {
        let largest = self.0.iter().enumerate().max_by_key(|(_, (name, value))| name.len() + value.len());
        largest.map(|(index, _)| index).map(|index| self.0.remove(index)).is_some()
    }

    /// Returns the fields whose names start with `prefix`, with the prefix removed.
    pub fn with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.0.iter().filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.as_str())))
    }
}
