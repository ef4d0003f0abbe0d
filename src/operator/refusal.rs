//! The error for an operator's request that is not carried out.

use std::fmt;

/// The reason why an operator's request was not carried out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The category of the refusal.
    pub because: RefusalKind,
    /// The message, with the cause and the fix.
    pub text: String,
}

/// The category of a [`Refusal`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalKind {
    /// The request is invalid, for example because it names an unknown or ineligible host.
    Senseless,
    /// The hosts that could carry it out are down, stopping or drained.
    Unavailable,
    /// In the current state there is nothing to do, or the action is not allowed.
    Needless,
}

impl Refusal {
    /// Refuses an invalid request.
    pub fn invalid(text: impl Into<String>) -> Self {
        Self { because: RefusalKind::Senseless, text: text.into() }
    }

    /// Refuses a request that no host can carry out at present.
    pub fn unavailable(text: impl Into<String>) -> Self {
        Self { because: RefusalKind::Unavailable, text: text.into() }
    }

    /// Refuses a request that does not apply in the current state.
    pub fn not_applicable(text: impl Into<String>) -> Self {
        Self { because: RefusalKind::Needless, text: text.into() }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Where a request was made, which decides how advice names its options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Interface {
    CommandLine,
    Api,
    WebUi,
}

impl Interface {
    /// Names the option that has this field in the API.
    pub(crate) fn option(self, field: &str) -> String {
        match self {
            Self::Api => format!("`{field}`"),
            Self::CommandLine | Self::WebUi => format!("`--{}`", field.replace('_', "-")),
        }
    }
}
