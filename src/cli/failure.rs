//! Command failures and their exit codes.

use std::fmt::Display;
use std::io::IsTerminal;
use std::process::ExitCode;

use super::output::print_stderr;
use super::{escape, print, print_notice};
use crate::config::Loaded;
use crate::daemon::DaemonError;
use crate::http::BindError;
use crate::operator::{Refusal, RefusalKind};
use crate::store::{SchemaError, StoreError};
use crate::telemetry;

/// The error message and exit code of a failed command.
#[derive(Debug)]
pub struct Failure {
    code: u8,
    message: String,
}

/// A negative result, as from `false` or `grep`. The other codes are from `sysexits.h`.
const NEGATIVE: u8 = 1;
const USAGE: u8 = 64;
const UNAVAILABLE: u8 = 69;
const SOFTWARE: u8 = 70;
const HOST: u8 = 71;
const IO: u8 = 74;
const TEMPORARY: u8 = 75;
const CONFIG: u8 = 78;

impl Failure {
    /// The arguments are invalid.
    pub fn usage(message: impl Into<String>) -> Self {
        Self { code: USAGE, message: message.into() }
    }

    /// The configuration is invalid.
    pub fn config(message: impl Into<String>) -> Self {
        Self { code: CONFIG, message: message.into() }
    }

    /// The database is unreachable or does not exist.
    pub fn unavailable(message: impl Into<String>) -> Self {
        Self { code: UNAVAILABLE, message: message.into() }
    }

    /// Another process holds the lock.
    pub fn lock_held(message: impl Into<String>) -> Self {
        Self { code: TEMPORARY, message: message.into() }
    }

    /// The operation does not apply in the current state, such as cancelling a finished run.
    pub fn nothing_to_do(message: impl Into<String>) -> Self {
        Self { code: NEGATIVE, message: message.into() }
    }

    /// The awaited run did not succeed.
    pub fn run_failed(message: impl Into<String>) -> Self {
        Self { code: NEGATIVE, message: message.into() }
    }

    /// This host does not meet a requirement.
    pub fn host(message: impl Into<String>) -> Self {
        Self { code: HOST, message: message.into() }
    }

    /// Reading or writing a file or stream failed.
    pub fn io(message: impl Into<String>) -> Self {
        Self { code: IO, message: message.into() }
    }

    /// An internal error that the user cannot have caused.
    pub fn bug(message: impl Into<String>) -> Self {
        Self { code: SOFTWARE, message: message.into() }
    }

    /// Returns whether a retry may succeed because the database was unreachable.
    pub(super) fn is_unavailable(&self) -> bool {
        self.code == UNAVAILABLE
    }

    pub(super) fn message(&self) -> &str {
        &self.message
    }

    pub(super) fn report(self) -> ExitCode {
        print_notice(&self.message);
        ExitCode::from(self.code)
    }
}

impl Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        let code = match &error {
            StoreError::Schema(SchemaError::Newer { .. } | SchemaError::OtherCluster { .. })
            | StoreError::Unusable(_) => CONFIG,
            StoreError::Malformed { .. } => SOFTWARE,
            _ => UNAVAILABLE,
        };
        Self { code, message: error.to_string() }
    }
}

impl From<DaemonError> for Failure {
    fn from(error: DaemonError) -> Self {
        match error {
            DaemonError::Store(error) => error.into(),
            DaemonError::Spawner(_) => Self::bug(error.to_string()),
        }
    }
}

impl From<BindError> for Failure {
    fn from(error: BindError) -> Self {
        Self::config(error.to_string())
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        match refusal.because {
            RefusalKind::Senseless => Self::usage(refusal.text),
            RefusalKind::Unavailable => Self::unavailable(refusal.text),
            RefusalKind::Needless => Self::nothing_to_do(refusal.text),
        }
    }
}

/// Prints a usage error, or the help or version text, which clap also returns as errors.
pub(super) fn report_clap_error(mut error: clap::Error) -> ExitCode {
    if error.use_stderr() {
        match escape::usage_error(&mut error) {
            Some(text) => print_stderr(&text),
            // There is nowhere to report a failure to write to standard error.
            None => error.print().unwrap_or_default(),
        }
        return ExitCode::from(USAGE);
    }
    let text = error.render();
    let colours = telemetry::colours_enabled(std::io::stdout().is_terminal());
    let text = if colours { text.ansi().to_string() } else { text.to_string() };
    match print(&text) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}

/// Returns a function for `map_err` that reports `{context}: {error}` as an internal error.
pub(super) fn internal_error<E: Display>(context: &'static str) -> impl Fn(E) -> Failure {
    move |error| Failure::bug(format!("{context}: {error}"))
}

/// Returns a failure that lists every problem in the configuration.
pub(super) fn invalid_config(loaded: &Loaded) -> Failure {
    Failure::config(loaded.problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))
}
