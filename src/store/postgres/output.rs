//! Implements [`StoredOutput`].

use async_trait::async_trait;

use super::PostgresStore;
use crate::store::output::StoredOutput;

#[async_trait]
impl StoredOutput for PostgresStore {}
