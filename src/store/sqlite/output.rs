//! Implements [`StoredOutput`].

use async_trait::async_trait;

use super::SqliteStore;
use crate::store::output::StoredOutput;

#[async_trait]
impl StoredOutput for SqliteStore {}
