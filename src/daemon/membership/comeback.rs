//! Restores this host's recorded jobs after its daemon has seemed dead.
//!
//! The other hosts apply their deployments to the record of a dead host. One that was only frozen or disconnected still
//! runs its own definitions, which must be watched again.

use chrono::{DateTime, Utc};

use crate::daemon::jobs::Registrar;
use crate::fleet::HostRow;
use crate::store::StoreError;

#[derive(Default)]
pub(super) struct Comeback {
    last_heartbeat: Option<DateTime<Utc>>,
    record: Record,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Record {
    #[default]
    Own,
    Unchecked,
    Amended,
}

impl Comeback {
    /// The record is checked at the second heartbeat after a gap, because an edit can be in flight during the first.
    /// Cancel safe.
    pub(super) async fn on_heartbeat(&mut self, own: &HostRow, registrar: &Registrar) -> Result<(), StoreError> {
        // The margin covers the time that a heartbeat takes to commit.
        let longest_gap = own.stale_after * 2 / 3;
        let follows_gap = self.last_heartbeat.replace(own.seen_at).is_some_and(|last| own.seen_at > last + longest_gap);
        if self.record == Record::Unchecked {
            let is_amended = registrar.db.extensions().members().has_amended_jobs(&own.name).await?;
            self.record = if is_amended { Record::Amended } else { Record::Own };
        }
        if self.record == Record::Amended && registrar.restore_record().await? {
            self.record = Record::Own;
        } else if self.record == Record::Own && follows_gap {
            self.record = Record::Unchecked;
        }
        Ok(())
    }
}
