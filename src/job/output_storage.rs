//! The `[output]` table: how much job output the database keeps.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct OutputStorage {}

impl OutputStorage {
    /// Returns a text that changes with any setting.
    pub(crate) fn canonical_text(&self) -> String {
        String::new()
    }
}
