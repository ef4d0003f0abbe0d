//! Lets a daemon find that the database already has its jobs, so that it need not register each one again.
//!
//! The answer comes from the rows that a registration would write. It therefore also holds after a restore, after pruning
//! and beside daemons of other versions.

use std::collections::HashMap;

use super::backend::{Backend, List, Sql};
use super::rows::{Row, column};
use super::{JobRegistration, StoreError};
use crate::fleet::{HostName, InstanceId};
use crate::job::Job;
use crate::store::Store;

const OPERATION: &str = "register jobs";

impl Store {
    /// Records which jobs a new daemon has, and returns whether [registering](crate::store::Store::register) them would
    /// change nothing else. If not, the caller must register them.
    pub(crate) async fn adopt_registered(
        &self,
        instance: InstanceId,
        host: &HostName,
        jobs: &[JobRegistration],
    ) -> Result<bool, StoreError> {
        // This comes first. From then on, no other daemon retires a watermark because it was the last to have the job.
        if !self.write(OPERATION, RECORD_DEFINITIONS).bind(instance).bind(definitions(jobs)).has_row().await? {
            return Ok(false);
        }
        self.are_registered(host, jobs).await
    }

    /// Returns whether the definitions and watermarks are as this host's registration of the jobs would leave them.
    pub(crate) async fn are_registered(&self, host: &HostName, jobs: &[JobRegistration]) -> Result<bool, StoreError> {
        let rows = self.read(OPERATION, REGISTERED).unprepared().bind(host).rows().await?;
        let mut unconfirmed = HashMap::<_, _>::from_iter(jobs.iter().map(|it| (it.job.as_str(), (it, true))));
        for row in &rows {
            if let Some((job, is_unconfirmed)) = unconfirmed.get_mut(row.text("name")?) {
                if !is_registered(job, row)? {
                    return Ok(false);
                }
                *is_unconfirmed = false;
            }
        }
        Ok(unconfirmed.values().all(|(_, is_unconfirmed)| !is_unconfirmed))
    }

    /// Returns whether the host's own watermark of any of these jobs is retired although the given digest is registered.
    pub(crate) async fn has_retired_copy(&self, host: &HostName, jobs: &[(&Job, &str)]) -> Result<bool, StoreError> {
        let columns = [
            ("job", List::Texts(jobs.iter().map(|(job, _)| job.name.as_str()).collect())),
            ("digest", List::Texts(jobs.iter().map(|(_, digest)| *digest).collect())),
        ];
        self.read("check the registered jobs", RETIRED_COPY).unprepared().bind(host).bind(columns).has_row().await
    }

    /// Forgets that a daemon had any jobs but these, so that registering them removes none. Idempotent.
    pub async fn forget_other_jobs(&self, instance: InstanceId, jobs: &[JobRegistration]) -> Result<(), StoreError> {
        self.write(OPERATION, FORGET_OTHERS).bind(instance).bind(definitions(jobs)).execute().await
    }
}

fn definitions(jobs: &[JobRegistration]) -> [(&'static str, List<'_>); 2] {
    [
        ("job", List::Texts(jobs.iter().map(|it| it.job.as_str()).collect())),
        ("digest", List::Texts(jobs.iter().map(|it| it.digest.as_str()).collect())),
    ]
}

/// Whether a row of [`REGISTERED`] is what registering the job would leave.
fn is_registered(job: &JobRegistration, row: &impl Row) -> Result<bool, StoreError> {
    let has_its_watermark = match column::<Option<&str>>(row, "target")? {
        None => !job.has_watermark(),
        Some(target) => {
            job.has_watermark()
                && target == job.target.as_str()
                && column::<Option<&str>>(row, "schedule")? == job.schedule.as_deref()
                && column(row, "is_current")?
        }
    };
    Ok(has_its_watermark && row.text("digest")? == job.digest)
}

/// Returns a row unless the daemon has registered before, in which case it may have removed jobs. The advisory lock
/// waits for a registration that is retiring watermarks.
#[rustfmt::skip]
const RECORD_DEFINITIONS: Sql = Sql::Separate {
    postgres: "
SELECT cronlatch_read_schedule($1, $2, $3, cronlatch_now()) FROM pg_advisory_xact_lock_shared(1668246384, 0)
WHERE NOT EXISTS (SELECT FROM schedules_read WHERE instance = $1)",
    sqlite: concat!("
SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM job_definitions WHERE instance = $1);
INSERT INTO job_definitions (job, instance, digest, seen_at)
SELECT i.job, $1, i.digest, c.now FROM cronlatch_now c CROSS JOIN ", json_table!("$2", [job, digest]), "
WHERE NOT EXISTS (SELECT 1 FROM job_definitions WHERE instance = $1)"),
};

/// The remaining jobs stay defined throughout, so that an upstream run which ends meanwhile still reaches them.
#[rustfmt::skip]
const FORGET_OTHERS: Sql = Sql::Separate {
    postgres: "
SELECT cronlatch_read_schedule($1, $2, $3, cronlatch_now()) FROM pg_advisory_xact_lock_shared(1668246384, 0)
WHERE EXISTS (SELECT FROM schedules_read WHERE instance = $1)",
    sqlite: concat!("
DELETE FROM job_definitions WHERE instance = $1 AND job NOT IN (SELECT i.job FROM ", json_table!("$2", [job, digest]), ")"),
};

/// `CROSS JOIN` makes SQLite look each job up by its key.
const RETIRED_COPY: Sql = Sql::Composed(|dialect| {
    let jobs = dialect.pick("unnest($2::text[], $3::text[]) AS i (job, digest)", json_table!("$2", [job, digest]));
    format!(
        "SELECT 1 FROM {jobs} CROSS JOIN job_progress p CROSS JOIN jobs j
WHERE p.job = i.job AND p.target = $1 AND {} AND j.name = i.job AND j.digest = i.digest LIMIT 1",
        watermark_is_retired!("p"),
    )
});

/// Each job with the watermarks of the fleet and of host `$1`. A registration refreshes `seen_at` after a day.
const REGISTERED: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT j.name, j.digest, p.target, p.schedule,
       coalesce(p.digest = j.digest AND p.schedule_of = j.digest AND p.seen_at >= (SELECT {}), false) AS is_current
FROM jobs j
LEFT JOIN job_progress p ON p.job = j.name AND p.target IN ('', $1) AND ({} OR p.removed_at IS NOT NULL)",
        dialect.plus("cronlatch_now()", "-1 day"),
        watermark_is_active!("p"),
    )
});
