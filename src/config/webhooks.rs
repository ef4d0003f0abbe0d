//! Parses the `[notify.NAME]` tables.

use super::document::{NOTIFY, Section};
use crate::job::webhook::Webhooks;

pub fn read(top: &mut Section<'_>) -> Webhooks {
    top.section("notify", &NOTIFY, |_| Webhooks::new()).unwrap_or_default()
}
