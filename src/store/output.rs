//! Job output in the database.

use async_trait::async_trait;

/// The trait is `pub` only because [`Runs::stored_output`](super::Runs::stored_output) mentions it. It is not exported.
#[async_trait]
pub trait StoredOutput: Send + Sync {}
