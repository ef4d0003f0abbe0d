//! Prepares the job and the locks of one case, with the same IDs and owners in both databases.

use std::cell::Cell;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::lock::Owner;
use cronlatch::store::{Claim, RunKey};
use cronlatch::trigger::{RunId, Target};
use uuid::Uuid;

use crate::store::database::{TestDb, text};
use crate::store::fixtures::*;

pub struct Stage<'a> {
    pub db: &'a TestDb,
    pub host: &'a Host,
    /// The name of the case, of its job, and of its named lock.
    pub name: &'a str,
    /// The job's own lock.
    pub lock: String,
    ids: Cell<u64>,
}

impl<'a> Stage<'a> {
    pub fn new(db: &'a TestDb, host: &'a Host, name: &'a str) -> Self {
        Self { db, host, name, lock: format!("job:{name}"), ids: Cell::new(0) }
    }

    pub fn next_id(&self) -> Uuid {
        let mut hasher = DefaultHasher::new();
        self.name.hash(&mut hasher);
        Uuid::from_u64_pair(hasher.finish(), self.ids.replace(self.ids.get() + 1))
    }

    /// An owner that differs from the others only in its secret.
    pub fn next_owner(&self) -> Owner {
        owner(&format!("{}/{}/{}", self.host.name, self.host.instance, self.next_id()))
    }

    pub fn claim_at(&self, at: DateTime<Utc>) -> Claim {
        let mut claim = self.host.claim(self.name, at);
        claim.run = RunId::from_uuid(self.next_id());
        claim.claimant.owner = self.next_owner();
        claim
    }

    /// A claim for the trigger that is due now.
    pub fn claim(&self) -> Claim {
        self.claim_at(noon())
    }

    pub fn earlier_claim(&self) -> Claim {
        self.claim_at(noon() - SECOND)
    }

    pub async fn earlier_run(&self) -> RunKey {
        self.host.run(&self.earlier_claim()).await
    }

    pub fn under_named_lock(&self, mut claim: Claim) -> Claim {
        claim.claimant.resource = resource(self.name);
        claim
    }

    /// Turns a claim into that of a job with `run_on = "every"`.
    pub fn for_host(&self, host: &str, mut claim: Claim) -> Claim {
        claim.trigger.target = Target::from_column(host);
        claim.claimant.resource = resource(&format!("{}@{host}", self.lock));
        claim
    }

    pub async fn finish(&self, run: &RunKey) {
        self.host.store.finish(run, &success(), &[]).await.unwrap();
    }

    /// Registers the job with a watermark of a week ago.
    pub async fn register(&self) {
        self.register_job(self.name, WEEK).await;
    }

    pub async fn register_job(&self, name: &str, known_for: Duration) {
        self.host.store.register(self.host.instance, &[job_registration(name, "digest")], known_for).await.unwrap();
    }

    /// Registers a job that has `catch_up = "all"`. It runs after `upstream`, unless that is empty.
    pub async fn register_policy(&self, name: &str, upstream: &str) {
        self.register_job(name, WEEK).await;
        self.sql(&format!(
            "INSERT INTO job_policies (job, digest, upstream, resource, start_deadline_ms, reruns_left, start_delay_ms,
                                       owed_wait_ms, replaces, max_backlog, seen_at)
             VALUES ('{name}', 'digest', '{upstream}', 'job:{name}', 60000, 0, 0, 60000, false, 10, $now)"
        ))
        .await;
    }

    /// Gives the job `alert_if_no_success`.
    pub async fn watch(&self) {
        self.register().await;
        self.sql("INSERT INTO silences (job, target, alert_after_ms, watched_since) VALUES ($job, '', 1, $now)").await;
    }

    /// Writes what the public interface cannot. Replaces `$job`, `$lock` and `$now` with literals.
    pub async fn sql(&self, sql: &str) {
        let values = [("$job", self.name), ("$lock", &self.lock), ("$now", &text(noon()))];
        let sql = values.iter().fold(sql.to_owned(), |sql, (name, value)| sql.replace(name, &format!("'{value}'")));
        self.db.sql(sql).await;
    }
}
