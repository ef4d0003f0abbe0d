//! Diagnostics about a crontab or one of its lines.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NoteKind {
    /// The line cannot be parsed. The command exits with an error.
    Invalid,
    /// The line is valid but was not imported.
    Skipped,
    /// The job does not behave exactly as it did in cron.
    Differs,
    /// The job behaves as it did in cron, but that may not be what the author intended.
    Suspicious,
}

/// A diagnostic about one line, or about the whole file if `line` is `None`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Note {
    pub line: Option<usize>,
    pub kind: NoteKind,
    pub problem: String,
    /// How the importer handled the problem, or what the user should do. May be empty.
    pub remedy: String,
}

impl Note {
    pub(super) fn new(
        line: impl Into<Option<usize>>,
        kind: NoteKind,
        problem: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self { line: line.into(), kind, problem: problem.into(), remedy: remedy.into() }
    }

    pub(super) fn text(&self) -> String {
        if self.remedy.is_empty() { self.problem.clone() } else { format!("{} {}", self.problem, self.remedy) }
    }
}

impl NoteKind {
    /// Returns the name used in JSON output.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Invalid => "unreadable",
            Self::Skipped => "not_carried_over",
            Self::Differs => "differs",
            Self::Suspicious => "doubtful",
        }
    }

    pub(super) fn report_heading(self) -> &'static str {
        match self {
            Self::Invalid => "Invalid lines",
            Self::Skipped => "Not imported",
            Self::Differs => "Differences from cron",
            Self::Suspicious => "Possible mistakes in the crontab (imported unchanged)",
        }
    }
}
