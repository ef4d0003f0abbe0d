//! Text that the database's encoding cannot represent.
//!
//! A database that is not UTF-8 rejects the whole statement for one such character. The result of a run must be recorded
//! whatever the job printed, so those writes are repeated with ASCII escapes.

use crate::store::StoreError;

/// SQLSTATEs `untranslatable_character` and `character_not_in_repertoire`; the second also covers NUL.
const REJECTED: [&str; 2] = ["22P05", "22021"];

/// How free text is sent.
#[derive(Clone, Copy, Debug)]
pub(super) enum Text {
    Unchanged,
    /// NUL and all characters outside ASCII are written like `\u{2713}`.
    Escaped,
}

impl Text {
    pub(super) fn encode(self, text: &str) -> String {
        let mut encoded = String::with_capacity(text.len());
        for character in text.chars() {
            match self {
                Self::Escaped if character == '\0' || !character.is_ascii() => {
                    encoded.extend(character.escape_unicode());
                }
                _ => encoded.push(character),
            }
        }
        encoded
    }
}

/// Runs `write` with unchanged text, and again with escapes if the database rejects a character.
pub(super) async fn with_fallback<T, F>(write: impl Fn(Text) -> F) -> Result<T, StoreError>
where
    F: Future<Output = Result<T, StoreError>>,
{
    match write(Text::Unchanged).await {
        Err(StoreError::Refused { source, .. }) if rejects_a_character(&source) => write(Text::Escaped).await,
        result => result,
    }
}

fn rejects_a_character(error: &sqlx::Error) -> bool {
    error.as_database_error().and_then(|error| error.code()).is_some_and(|code| REJECTED.contains(&&*code))
}
