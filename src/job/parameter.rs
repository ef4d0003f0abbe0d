use std::collections::BTreeMap;

use regex::Regex;
use serde::{Deserialize, Serialize};

/// More is no parameter but a file.
const LONGEST_VALUE: usize = 4_096;

/// What a job may be given when it is started by hand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parameter {
    /// Its name: small letters, digits and `_`, a letter first.
    pub name: String,
    /// What it is for, in the job's author's words.
    pub description: Option<String>,
    /// What it is unless somebody says otherwise; `None` if somebody has to.
    pub default: Option<String>,
    /// What it may be.
    pub accepts: Accepts,
}

/// What the value of a parameter may be: always one line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Accepts {
    /// Anything.
    Anything,
    /// One of these.
    Values(Vec<String>),
    /// What this matches as a whole.
    Pattern(Pattern),
}

/// A regular expression that a value has to match as a whole.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Pattern {
    typed: String,
    whole: Regex,
}

impl Pattern {
    /// Reads one.
    ///
    /// # Errors
    /// A sentence that says what is wrong with it.
    pub fn new(typed: String) -> Result<Self, String> {
        let last_line = |error: regex::Error| error.to_string().lines().last().unwrap_or_default().to_owned();
        // Alone first: what it closes must not be our group.
        Regex::new(&typed).map_err(last_line)?;
        let whole = Regex::new(&format!("^(?:{typed})$")).map_err(last_line)?;
        Ok(Self { typed, whole })
    }

    /// As it was typed.
    pub fn as_str(&self) -> &str {
        &self.typed
    }
}

impl TryFrom<String> for Pattern {
    type Error = String;

    fn try_from(typed: String) -> Result<Self, String> {
        Self::new(typed)
    }
}

impl From<Pattern> for String {
    fn from(pattern: Pattern) -> Self {
        pattern.typed
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.typed == other.typed
    }
}

impl Eq for Pattern {}

impl Parameter {
    /// The variable by which a job sees it.
    pub fn variable(&self) -> String {
        format!("CRONLATCH_PARAM_{}", self.name.to_uppercase())
    }

    /// Whether it may have this value.
    ///
    /// # Errors
    /// A sentence that says what it may be.
    pub fn judge(&self, value: &str) -> Result<(), String> {
        if value.len() > LONGEST_VALUE || value.chars().any(char::is_control) {
            return Err(format!(
                "the value must be a single line of at most {LONGEST_VALUE} bytes without control characters"
            ));
        }
        match &self.accepts {
            Accepts::Anything => Ok(()),
            Accepts::Values(values) if values.iter().any(|known| known == value) => Ok(()),
            Accepts::Values(values) => Err(format!("{value:?} is not one of {}", values.join(", "))),
            Accepts::Pattern(pattern) if pattern.whole.is_match(value) => Ok(()),
            Accepts::Pattern(pattern) => Err(format!("{value:?} does not match the pattern `{}`", pattern.typed)),
        }
    }
}

/// Whether a job that declares these parameters may be given these values.
///
/// # Errors
/// A sentence that names the first that may not, or that is missing.
pub fn judge_parameters(declared: &[Parameter], given: &BTreeMap<String, String>) -> Result<(), String> {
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
        parameter.judge(value).map_err(|wrong| format!("invalid value for parameter {name}: {wrong}"))?;
    }
    let is_missing = |parameter: &&Parameter| parameter.default.is_none() && !given.contains_key(&parameter.name);
    match declared.iter().find(is_missing) {
        Some(missing) => Err(format!("parameter {} is required because it has no default", missing.name)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parameter(name: &str, default: Option<&str>, accepts: Accepts) -> Parameter {
        Parameter { name: name.to_owned(), description: None, default: default.map(str::to_owned), accepts }
    }

    #[test]
    fn a_pattern_is_matched_as_a_whole_and_can_not_break_out() {
        let day = parameter("day", None, Accepts::Pattern(Pattern::new("a|[0-9]{4}".to_owned()).unwrap()));
        assert!(day.judge("a").is_ok() && day.judge("2026").is_ok());
        for wrong in ["aa", "20266", "2026\n", "", "2026;x"] {
            assert!(day.judge(wrong).is_err(), "{wrong:?}");
        }
        assert!(Pattern::new("a)|(b".to_owned()).is_err());
    }

    #[test]
    fn what_is_not_declared_or_is_missing_is_named() {
        let modes = || Accepts::Values(vec!["full".to_owned(), "quick".to_owned()]);
        let declared = [parameter("mode", Some("quick"), modes()), parameter("day", None, Accepts::Anything)];
        let judge = |given: &[(&str, &str)]| {
            let given = given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            judge_parameters(&declared, &given)
        };
        assert_eq!(judge(&[("day", "$(reboot)")]), Ok(()));
        for (given, said) in [
            (&[("dya", "1")][..], "unknown parameter \"dya\"; valid parameters: mode, day"),
            (&[], "day is required because it has no default"),
            (&[("day", "1"), ("mode", "slow")], "mode: \"slow\" is not one of full, quick"),
            (&[("day", "1\0")], "day: the value must be a single line"),
        ] {
            assert!(judge(given).is_err_and(|wrong| wrong.contains(said)), "{given:?}: {:?}", judge(given));
        }
    }
}
