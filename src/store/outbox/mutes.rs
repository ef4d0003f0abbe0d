//! The periods in which the problems of a job are not alerted.

use chrono::{DateTime, Utc};

use crate::job::JobName;
use crate::store::activity::{Action, Attribution, NewEntry, Object};
use crate::store::backend::{Backend, Sql};
use crate::store::rows::{Row, column};
use crate::store::{Store, StoreError};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mute {
    pub job: String,
    pub until: DateTime<Utc>,
    pub by: String,
    pub reason: Option<String>,
}

/// Every method is safe to repeat.
impl Store {
    /// Replaces the job's mute. Returns `false` if no daemon has ever registered the job.
    pub async fn mute(&self, mute: &Mute) -> Result<bool, StoreError> {
        let Mute { job, until, by, reason } = mute;
        let entry = NewEntry::new(Action::Mute, Object::Job(job), Attribution::new(by, reason.as_deref()));
        let query = self.write("mute a job", MUTE).bind(job).bind(*until).bind(by).bind(reason.as_deref());
        query.recorded_as(entry.during(None, Some(*until))).has_row().await
    }

    /// Returns whether the job was muted.
    pub(crate) async fn unmute(&self, job: &JobName, by: &Attribution) -> Result<bool, StoreError> {
        let entry = NewEntry::new(Action::Unmute, Object::Job(job.as_str()), by.clone());
        self.write("unmute a job", UNMUTE).bind(job).recorded_as(entry).has_row().await
    }

    pub(crate) async fn is_muted(&self, job: &JobName) -> Result<bool, StoreError> {
        self.read("check whether a job is muted", IS_MUTED).bind(job).has_row().await
    }

    /// Returns the mutes in effect, ordered by job.
    pub async fn mutes(&self) -> Result<Vec<Mute>, StoreError> {
        self.read("list the muted jobs", MUTES).map(mute).await
    }
}

fn mute(row: &impl Row) -> Result<Mute, StoreError> {
    Ok(Mute {
        job: column(row, "name")?,
        until: column(row, "muted_until")?,
        by: column(row, "muted_by")?,
        reason: column(row, "muted_reason")?,
    })
}

const MUTE: Sql =
    Sql::Same("UPDATE jobs SET muted_until = $2, muted_by = $3, muted_reason = $4 WHERE name = $1 RETURNING name");

/// The time stays, so that the incidents that are still open are repeated.
const UNMUTE: Sql = Sql::Same(
    "UPDATE jobs SET muted_until = cronlatch_now() WHERE name = $1 AND muted_until > cronlatch_now() RETURNING name",
);

const IS_MUTED: Sql = Sql::Same("SELECT name FROM jobs WHERE name = $1 AND muted_until > cronlatch_now()");

const MUTES: Sql = Sql::Same(
    "SELECT name, muted_until, muted_by, muted_reason FROM jobs
WHERE muted_until > (SELECT cronlatch_now()) ORDER BY name",
);
