//! Formatting of the signal that terminated a run.

use std::fmt;

/// The signal that terminated a process, displayed as in `signal 9 (SIGKILL)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TerminationSignal(pub i32);

impl TerminationSignal {
    /// For example `9 (SIGKILL)`.
    pub(crate) fn number_and_name(self) -> String {
        match nix::sys::signal::Signal::try_from(self.0) {
            Ok(signal) => format!("{} ({signal})", self.0),
            // Real-time signals have no names.
            Err(_) => self.0.to_string(),
        }
    }
}

impl fmt::Display for TerminationSignal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "signal {}", self.number_and_name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signal_has_its_number_and_its_name() {
        let texts = [9, 24, 15, 40].map(|number| TerminationSignal(number).to_string());
        assert_eq!(texts, ["signal 9 (SIGKILL)", "signal 24 (SIGXCPU)", "signal 15 (SIGTERM)", "signal 40"]);
    }
}
