//! Job parameters and the validation of their values.

use std::collections::BTreeMap;

use regex::Regex;
use serde::{Deserialize, Serialize};

use super::Job;

/// In bytes. Larger input belongs in a file.
const MAX_VALUE_BYTES: usize = 4_096;

/// A value that a manual trigger can pass to a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parameter {
    /// The name: a lowercase letter followed by lowercase letters, digits and `_`.
    pub name: String,
    /// The description from the configuration.
    pub description: Option<String>,
    /// The default value. A parameter without one is required.
    pub default: Option<String>,
    /// The allowed values.
    pub accepts: Accepts,
}

/// The allowed values of a parameter. A value is always a single line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Accepts {
    /// Any value.
    Anything,
    /// One of the listed values.
    Values(Vec<String>),
    /// Any value that the pattern matches in full.
    Pattern(Pattern),
}

/// A regular expression that must match an entire value.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Pattern {
    source: String,
    anchored: Regex,
}

impl Pattern {
    /// Compiles a pattern. The error is a message for the user.
    pub fn new(source: String) -> Result<Self, String> {
        let last_line = |error: regex::Error| error.to_string().lines().last().unwrap_or_default().to_owned();
        // Compile it unwrapped first, so that a pattern such as `a)|(b` cannot close the anchoring group.
        Regex::new(&source).map_err(last_line)?;
        let anchored = Regex::new(&format!("^(?:{source})$")).map_err(last_line)?;
        Ok(Self { source, anchored })
    }

    /// Returns the pattern as written.
    pub fn as_str(&self) -> &str {
        &self.source
    }
}

impl TryFrom<String> for Pattern {
    type Error = String;

    fn try_from(source: String) -> Result<Self, String> {
        Self::new(source)
    }
}

impl From<Pattern> for String {
    fn from(pattern: Pattern) -> Self {
        pattern.source
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.source == other.source
    }
}

impl Eq for Pattern {}

impl Parameter {
    /// Returns the name of the environment variable that passes the value to the job.
    pub fn variable(&self) -> String {
        format!("CRONLATCH_PARAM_{}", self.name.to_uppercase())
    }

    /// Checks a value. The error is a message that states what is allowed.
    pub fn validate(&self, value: &str) -> Result<(), String> {
        if value.len() > MAX_VALUE_BYTES || value.chars().any(char::is_control) {
            return Err(format!(
                "the value must be a single line of at most {MAX_VALUE_BYTES} bytes without control characters"
            ));
        }
        match &self.accepts {
            Accepts::Anything => Ok(()),
            Accepts::Values(values) if values.iter().any(|known| known == value) => Ok(()),
            Accepts::Values(values) => Err(format!("{value:?} is not one of {}", values.join(", "))),
            Accepts::Pattern(pattern) if pattern.anchored.is_match(value) => Ok(()),
            Accepts::Pattern(pattern) => Err(format!("{value:?} does not match the pattern `{}`", pattern.source)),
        }
    }
}

/// Checks the `given` values against a job's `declared` parameters. The error is a message that names the first
/// unknown, invalid or missing parameter.
pub fn validate_parameters(declared: &[Parameter], given: &BTreeMap<String, String>) -> Result<(), String> {
    for (name, value) in given {
        let Some(parameter) = declared.iter().find(|parameter| parameter.name == *name) else {
            let names: Vec<_> = declared.iter().map(|parameter| parameter.name.as_str()).collect();
            let known = if names.is_empty() {
                "the job has no parameters".to_owned()
            } else {
                format!("valid parameters: {}", names.join(", "))
            };
            return Err(format!("unknown parameter {name:?}; {known}"));
        };
        parameter.validate(value).map_err(|error| format!("invalid value for parameter {name}: {error}"))?;
    }
    let is_missing = |parameter: &&Parameter| parameter.default.is_none() && !given.contains_key(&parameter.name);
    match declared.iter().find(is_missing) {
        Some(missing) => Err(format!("parameter {} is required because it has no default", missing.name)),
        None => Ok(()),
    }
}

impl Job {
    pub(crate) fn parameter(&self, name: &str) -> Option<&Parameter> {
        self.parameters.iter().find(|parameter| parameter.name == name)
    }
}

impl Job {
    /// Like [`validate_parameters`], for a run that may have upstream runs. An inherited parameter is not required.
    pub(crate) fn validate_with_inherited(&self, given: &BTreeMap<String, String>) -> Result<(), String> {
        let is_own = |parameter: &&Parameter| given.contains_key(&parameter.name) || !self.inherits(&parameter.name);
        validate_parameters(&self.parameters.iter().filter(is_own).cloned().collect::<Vec<_>>(), given)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parameter(name: &str, default: Option<&str>, accepts: Accepts) -> Parameter {
        Parameter { name: name.to_owned(), description: None, default: default.map(str::to_owned), accepts }
    }

    #[test]
    fn pattern_is_anchored() {
        let day = parameter("day", None, Accepts::Pattern(Pattern::new("a|[0-9]{4}".to_owned()).unwrap()));
        assert!(day.validate("a").is_ok() && day.validate("2026").is_ok());
        for invalid in ["aa", "20266", "2026\n", "", "2026;x"] {
            assert!(day.validate(invalid).is_err(), "{invalid:?}");
        }
        assert!(Pattern::new("a)|(b".to_owned()).is_err());
    }

    #[test]
    fn errors_name_the_parameter() {
        let modes = || Accepts::Values(vec!["full".to_owned(), "quick".to_owned()]);
        let declared = [parameter("mode", Some("quick"), modes()), parameter("day", None, Accepts::Anything)];
        let validate = |given: &[(&str, &str)]| {
            let given = given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            validate_parameters(&declared, &given)
        };
        assert_eq!(validate(&[("day", "$(reboot)")]), Ok(()));
        for (given, expected) in [
            (&[("dya", "1")][..], "unknown parameter \"dya\"; valid parameters: mode, day"),
            (&[], "day is required because it has no default"),
            (&[("day", "1"), ("mode", "slow")], "mode: \"slow\" is not one of full, quick"),
            (&[("day", "1\0")], "day: the value must be a single line"),
        ] {
            assert!(validate(given).is_err_and(|error| error.contains(expected)), "{given:?}: {:?}", validate(given));
        }
    }
}
