//! The waiting policies, downstream jobs and schedules that daemons have registered.
//!
//! The host that ends a run may have other files than the rest of the cluster, or than it had when the run began. The
//! database therefore keeps what it needs of each definition, identified by its digest.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::fleet::HostName;
use crate::job::{Job, JobName, RunOn};
use crate::lock::Resource;
use crate::store::backend::{Backend, Dialect, List, Sql};
use crate::store::rows::{self, Row, column, millis};
use crate::store::schedules::{self, RegisteredSchedule};
use crate::store::{DownstreamJob, RunResult, Store, StoreError};
use crate::trigger::{RunId, RunState, WaitPolicy};

/// Operations on waiting policies.
impl Store {
    /// Stores the policies of jobs, each with the digest of its definition. They apply once that digest is
    /// [registered](crate::store::Store::register). Idempotent.
    ///
    /// A disabled job is not downstream of any other. It has a policy because other hosts may still run it.
    pub async fn register_policies(&self, jobs: &[(&Job, &str)]) -> Result<(), StoreError> {
        let mut entries = Vec::new();
        for &(job, digest) in jobs {
            let policy = WaitPolicy::of(job);
            let upstreams = if job.enabled { job.after.as_slice() } else { &[] };
            entries.extend(upstreams.iter().map(|upstream| (job, digest, upstream.as_str())));
            let waits_by_default = policy.lock_wait().is_none() && policy.max_backlog == 0 && job.start_delay.is_zero();
            // A backfill takes the lock and the number of crash reruns from here.
            let is_default = waits_by_default && job.max_reruns() == 0 && job.resource == job.name.own_lock();
            if upstreams.is_empty() && (!is_default || job.cluster_lock || job.same_host) {
                entries.push((job, digest, ""));
            }
        }
        let numbers = |of: fn(&Job) -> Option<i64>| List::Bigints(entries.iter().map(|(job, ..)| of(job)).collect());
        let columns = [
            ("job", List::Texts(entries.iter().map(|(job, ..)| job.name.as_str()).collect())),
            ("digest", List::Texts(entries.iter().map(|(_, digest, _)| *digest).collect())),
            ("upstream", List::Texts(entries.iter().map(|(.., upstream)| *upstream).collect())),
            ("resource", List::Texts(entries.iter().map(|(job, ..)| job.resource.as_str()).collect())),
            ("start_deadline_ms", numbers(|job| Some(millis(job.start_deadline)))),
            ("reruns_left", numbers(|job| Some(job.max_reruns().into()))),
            ("start_delay_ms", numbers(|job| Some(millis(job.start_delay)))),
            ("owed_wait_ms", numbers(|job| Some(millis(WaitPolicy::of(job).owed_wait())))),
            ("lock_wait_ms", numbers(|job| WaitPolicy::of(job).lock_wait().map(millis))),
            ("replaces", List::Booleans(entries.iter().map(|(job, ..)| WaitPolicy::of(job).replaces()).collect())),
            ("max_backlog", numbers(|job| Some(WaitPolicy::of(job).max_backlog.into()))),
            ("cluster_lock", List::Booleans(entries.iter().map(|(job, ..)| job.cluster_lock).collect())),
            ("same_host", List::Booleans(entries.iter().map(|(job, ..)| job.same_host).collect())),
        ];
        for statement in [CONFIRM, FORGET] {
            self.write("register waiting policies", statement).unprepared().execute().await?;
        }
        self.write("register waiting policies", REGISTER).unprepared().bind(columns).execute().await
    }

    /// Stores a host's own start delays, for the jobs with `splay_by_host`. The jobs must be registered. Idempotent.
    pub async fn register_host_delays(&self, host: &HostName, jobs: &[(&Job, &str)]) -> Result<(), StoreError> {
        let (mut names, mut delays) = (Vec::new(), Vec::new());
        for (job, _) in jobs.iter().filter(|(job, _)| job.placement.run_on == RunOn::Every) {
            names.push(job.name.as_str());
            delays.push(job.splay_by_host.then(|| millis(job.start_delay)));
        }
        if names.is_empty() {
            return Ok(());
        }
        let query = self.write("register start delays", HOST_DELAYS).unprepared().bind(host);
        query.bind([("job", List::Texts(names)), ("delay", List::Bigints(delays))]).execute().await
    }

    /// Returns the upstream jobs of a job if its registered definition has `same_host`. If that definition is disabled,
    /// they come from the definitions that other daemons have.
    pub async fn same_host_upstream(&self, job: &JobName) -> Result<Vec<String>, StoreError> {
        const SQL: Sql = Sql::Same(
            "SELECT DISTINCT u.upstream FROM jobs j JOIN job_policies p ON p.job = j.name AND p.digest = j.digest
JOIN job_policies u ON u.job = p.job AND u.upstream <> ''
WHERE j.name = $1 AND p.same_host
  AND (u.digest = p.digest OR p.upstream = '' AND u.digest IN (SELECT digest FROM job_definitions WHERE job = $1))",
        );
        self.read("read a job's upstream jobs", SQL).bind(job).map(|row| column(row, "upstream")).await
    }

    /// Keeps the schedules that a registration of these jobs would overwrite. They have been loaded for `known_for`.
    /// `newly_per_host` names those that had `run_on = "one"` on this host until then.
    pub(crate) async fn keep_schedules(
        &self,
        jobs: &[(&Job, &str)],
        newly_per_host: &[&str],
        known_for: Duration,
    ) -> Result<(), StoreError> {
        let names = |run_on| {
            Vec::from_iter(
                jobs.iter().filter(|(job, _)| job.placement.run_on == run_on).map(|(job, _)| job.name.as_str()),
            )
        };
        schedules::keep(self, (names(RunOn::One), names(RunOn::Every)), newly_per_host, known_for).await
    }

    /// Returns the schedules of these jobs for each target.
    pub async fn schedules(&self, jobs: &[&str]) -> Result<Vec<RegisteredSchedule>, StoreError> {
        schedules::read(self, jobs, false).await
    }

    /// Like [`Self::schedules`], for catch-up. It returns only the targets that have times before their last two
    /// schedules to account for, or before a change of `run_on`.
    pub(crate) async fn unsettled_schedules(&self, jobs: &[&str]) -> Result<Vec<RegisteredSchedule>, StoreError> {
        schedules::read(self, jobs, true).await
    }

    /// Returns the owed runs of a job that a pause has closed since the given time, oldest first, each with the scheduled
    /// time that it counts for.
    pub async fn closed_by_pause(
        &self,
        job: &JobName,
        since: DateTime<Utc>,
    ) -> Result<Vec<(RunId, DateTime<Utc>)>, StoreError> {
        let query = self.read("list the runs that a pause closed", CLOSED_BY_PAUSE).bind(job).bind(since);
        query.map(|row| Ok((column(row, "id")?, column(row, "counts_for")?))).await
    }
}

/// Returns the downstream jobs that the cluster defines for a run that has succeeded. The host's own list, `known`, is
/// used only for dependencies that no daemon has registered, and for the IDs of the new runs.
pub(in crate::store) async fn current_downstream(
    backend: &impl Backend,
    run: RunId,
    result: &RunResult,
    known: &[DownstreamJob],
) -> Result<Vec<DownstreamJob>, StoreError> {
    if result.state != RunState::Succeeded {
        return Ok(Vec::new());
    }
    let rows = backend.read("list downstream jobs", DOWNSTREAM).unprepared().bind(run).rows().await?;
    let mut jobs: BTreeMap<JobName, DownstreamJob> = BTreeMap::new();
    let (mut digests, mut unregistered) = (BTreeMap::new(), known.to_vec());
    for row in &rows {
        let (name, digest) = (column::<JobName>(row, "job")?, row.text("digest")?);
        unregistered.retain(|it| it.job != name);
        // If hosts disagree, the first definition is used.
        if !column::<bool>(row, "is_defined")? || *digests.entry(name.clone()).or_insert(digest) != digest {
            continue;
        }
        let run = known.iter().find(|it| it.job == name).map_or_else(RunId::generate, |it| it.run);
        jobs.entry(name).or_insert(downstream_job(row, run)?).upstreams.push(column(row, "upstream")?);
    }
    Ok(jobs.into_values().chain(unregistered).collect())
}

/// Decodes a row of [`DOWNSTREAM`], without the upstream jobs.
fn downstream_job(row: &impl Row, run: RunId) -> Result<DownstreamJob, StoreError> {
    let lock: Resource = column(row, "resource")?;
    Ok(DownstreamJob {
        run,
        job: column(row, "job")?,
        upstreams: Vec::new(),
        resource: match row.text("lock_host")? {
            "" => lock,
            host => lock.on_host(&HostName::new(host).map_err(rows::malformed)?),
        },
        start_deadline: column::<Duration>(row, "start_deadline_ms")?,
        reruns_left: u32::try_from(row.bigint("reruns_left")?).map_err(rows::malformed)?,
    })
}

/// The rows for which `condition` holds, except those that another registration is writing.
fn unlocked(dialect: Dialect, condition: &str) -> String {
    let lock = dialect.pick("FOR UPDATE SKIP LOCKED", "");
    format!("(job, digest, upstream) IN (SELECT job, digest, upstream FROM job_policies p WHERE {condition} {lock})")
}

const IS_IN_USE: &str = "(p.job, p.digest) IN (SELECT job, digest FROM job_definitions)";

const CONFIRM: Sql = Sql::Composed(|dialect| {
    let condition = format!("seen_at < {} AND {IS_IN_USE}", dialect.plus("cronlatch_now()", "-1 hour"));
    format!("UPDATE job_policies SET seen_at = cronlatch_now() WHERE {}", unlocked(dialect, &condition))
});

/// A definition is kept for a week after its last use, so that a run that began before its removal does not queue it.
const FORGET: Sql = Sql::Composed(|dialect| {
    let condition = format!("seen_at < {} AND NOT {IS_IN_USE}", dialect.plus("cronlatch_now()", "-7 days"));
    format!("DELETE FROM job_policies WHERE {}", unlocked(dialect, &condition))
});

/// Rows are written in key order, so that daemons that start together do not deadlock.
const REGISTER: Sql = Sql::Composed(|dialect| {
    const COLUMNS: &str = "job, digest, upstream, resource, start_deadline_ms, reruns_left, start_delay_ms,
    owed_wait_ms, lock_wait_ms, replaces, max_backlog, cluster_lock, same_host";
    #[rustfmt::skip]
    const JSON_TABLE: &str = json_table!("$1", [
        job, digest, upstream, resource, start_deadline_ms, reruns_left, start_delay_ms,
        owed_wait_ms, lock_wait_ms, replaces, max_backlog, cluster_lock, same_host,
    ]);
    let values = match dialect {
        Dialect::Postgres => format!(
            "{COLUMNS}, c.now FROM cronlatch_now() AS c (now), unnest(
    $1::text[], $2::text[], $3::text[], $4::text[], $5::bigint[], $6::bigint[], $7::bigint[],
    $8::bigint[], $9::bigint[], $10::boolean[], $11::bigint[], $12::boolean[], $13::boolean[]) AS i ({COLUMNS})"
        ),
        Dialect::Sqlite => format!("{COLUMNS}, cronlatch_now() FROM {JSON_TABLE}"),
    };
    let recently = dialect.plus("excluded.seen_at", "-1 hour");
    format!(
        "INSERT INTO job_policies ({COLUMNS}, seen_at)
SELECT DISTINCT {values} WHERE true ORDER BY 1, 2, 3
ON CONFLICT (job, digest, upstream) DO UPDATE SET seen_at = excluded.seen_at WHERE job_policies.seen_at < {recently}"
    )
});

const HOST_DELAYS: Sql = Sql::Composed(|dialect| {
    let delays = dialect.pick("unnest($2::text[], $3::bigint[]) AS i (job, delay)", json_table!("$2", [job, delay]));
    format!(
        "UPDATE job_progress AS w SET start_delay_ms = i.delay FROM {delays}
WHERE w.job = i.job AND w.target = $1 AND w.start_delay_ms IS DISTINCT FROM i.delay"
    )
});

/// Each definition that names the job of run `$1` in `after`, once for each of its upstream jobs, and whether the cluster
/// has it. The definition of a dead daemon counts while no live daemon has the job and its host has not restarted.
///
/// A per-host job is left out if the run's host knows it and is not eligible for it. That host then has no watermark.
const DOWNSTREAM: Sql = Sql::Composed(|dialect| {
    let (is_live, has_restarted) = (host_is_live!(dialect, "h"), host_has_restarted!("h"));
    let is_active = watermark_is_active!("w");
    format!(
        "WITH daemons AS (
    SELECT instance, true AS is_live FROM runs WHERE id = $1
    UNION ALL
    SELECT h.instance, {is_live} FROM hosts h WHERE NOT {has_restarted}
)
SELECT p.job, p.digest, u.upstream, p.resource, p.start_deadline_ms, p.reruns_left,
       CASE WHEN p.cluster_lock THEN '' ELSE r.target END AS lock_host, coalesce((
    SELECT is_same FROM (
        SELECT m.is_live, d.digest = p.digest AS is_same
        FROM daemons m JOIN job_definitions d ON d.instance = m.instance AND d.job = p.job) AS versions
    ORDER BY is_live DESC, is_same DESC LIMIT 1), false) AND (
    r.target = '' OR NOT EXISTS (SELECT 1 FROM job_definitions d WHERE d.job = p.job AND d.instance = r.instance)
    OR EXISTS (SELECT 1 FROM job_progress w WHERE w.job = p.job AND w.target IN ('', r.target) AND {is_active})
) AS is_defined
FROM runs r JOIN job_policies p ON p.upstream = r.job JOIN job_policies u ON u.job = p.job AND u.digest = p.digest
WHERE r.id = $1 ORDER BY p.job, p.seen_at DESC, p.digest, u.upstream"
    )
});

const CLOSED_BY_PAUSE: Sql = Sql::Composed(|dialect| {
    let request = dialect.pick("cronlatch_request_of(r.origin)", "r.origin");
    format!(
        "SELECT r.id, coalesce(q.rerun_at, r.scheduled_at) AS counts_for FROM runs r LEFT JOIN requests q ON q.id = {request}
WHERE r.job = $1 AND r.state = 'missed' AND r.reason = 'paused' AND r.owed AND r.finished_at >= $2 ORDER BY 2, 1"
    )
});
