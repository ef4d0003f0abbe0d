//! The errors and warnings of an environment file, and their messages.

use super::MAX_ASSIGNMENTS;

/// An error or warning. It never contains text from the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    /// The line, starting at 1.
    pub(crate) line: usize,
    pub(super) kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    // Errors
    NoAssignment,
    InvalidName,
    InvalidUtf8,
    Nul,
    BrokenQuote,
    TooManyAssignments,
    // Warnings
    UnclosedQuote,
    TextAfterQuote,
    QuotedAssignments,
    Escape,
    Backslash,
    TrailingBackslash,
    JoinedAssignment,
    Comment,
    Expansion,
    UnusualName,
    WrappedBase64,
}

impl Finding {
    /// Returns a sentence that states the cause.
    pub(crate) fn message(self) -> String {
        let message = match self.kind {
            Kind::NoAssignment => "Expected NAME=VALUE.",
            Kind::InvalidName => "The variable name is empty or contains whitespace.",
            Kind::InvalidUtf8 => "The name or value is not valid UTF-8.",
            Kind::Nul => "The name or value contains a NUL byte.",
            Kind::BrokenQuote => "The quote that starts the value is not closed, or text follows the closing quote.",
            Kind::TooManyAssignments => return format!("The file has more than {MAX_ASSIGNMENTS} assignments."),
            Kind::UnclosedQuote => "The opening quote is not closed, so the value ends with this line.",
            Kind::TextAfterQuote => "Text follows the closing quote, so the value is taken literally.",
            Kind::QuotedAssignments => "The quoted value includes the following lines, which look like assignments.",
            Kind::Escape => "A backslash sequence such as \\n is kept, as in systemd, but dotenv converts it.",
            Kind::Backslash => "A backslash outside quotes is kept, as in dotenv, but systemd removes it.",
            Kind::TrailingBackslash => "The final backslash is kept, as in dotenv, but systemd joins the next line.",
            Kind::JoinedAssignment => "The next line is joined, as in systemd, but dotenv reads it as a variable.",
            Kind::Comment => "The # and the text after it are part of the value, as in systemd, not a comment.",
            Kind::Expansion => "Variables and commands are not expanded, so the value is taken literally.",
            Kind::UnusualName => "The variable name has characters that systemd and shells do not accept.",
            Kind::WrappedBase64 => "The line sets a variable, but looks like the end of a Base64 value.",
        };
        message.to_owned()
    }

    /// Returns a sentence that states the fix.
    pub(crate) fn remedy(self) -> &'static str {
        match self.kind {
            Kind::NoAssignment | Kind::InvalidName => {
                "Start a comment with #, and put a value that has several lines in quotes."
            }
            Kind::InvalidUtf8 | Kind::Nul => "Save the file as UTF-8.",
            Kind::BrokenQuote | Kind::UnclosedQuote | Kind::TextAfterQuote => {
                "Put the whole value in double quotes, and write \\\" for a quote and \\\\ for a backslash inside it."
            }
            Kind::TooManyAssignments => "Remove the variables that the job does not need.",
            Kind::QuotedAssignments => "If they are separate variables, close the quote on this line.",
            Kind::Escape => "Write the character itself, such as a real line break, or use single quotes to keep it.",
            Kind::Backslash => "Put the value in single quotes to keep the backslash, or remove it.",
            Kind::TrailingBackslash | Kind::JoinedAssignment => {
                "Use double quotes to join the lines, or single quotes to keep the backslash."
            }
            Kind::Comment => "Move the comment to its own line, or put the value in quotes.",
            Kind::Expansion => "Write the final value, or use single quotes if the text is meant literally.",
            Kind::UnusualName => {
                "Use letters, digits and underscores, and put a value that has several lines in quotes."
            }
            Kind::WrappedBase64 => "Put a value that has several lines in quotes.",
        }
    }
}
