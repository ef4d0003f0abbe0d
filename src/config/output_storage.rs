//! Parses the `[output]` table.

use super::document::Section;
use crate::job::output_storage::OutputStorage;

pub fn read(_section: &mut Section<'_>) -> OutputStorage {
    OutputStorage::default()
}
