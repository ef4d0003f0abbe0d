use chrono::{DateTime, Utc};

use super::decode::{later, text};
use super::runs::millis;
use super::transaction::Transaction;
use super::{Statement, sql};
use crate::store::{Acquired, Claim, StoreError, Taken};

impl Transaction<'_> {
    /// Records a run that its host started offline. Mirrors `cronlatch_adopt_v1` on PostgreSQL.
    pub(super) async fn adopt(&mut self, claim: &Claim, since: DateTime<Utc>) -> Result<Taken, StoreError> {
        if self.optional(sqlx::query(sql::ADOPT_LOOK).bind(claim.run.to_string())).await?.is_some() {
            return Ok(Taken::Gone);
        }
        let by = &claim.claimant;
        let grant = match self.grant(&by.resource, &by.owner, by.ttl, by.expected_now).await? {
            Acquired::Granted(grant) => grant,
            Acquired::Held(holder) => return Ok(Taken::Held(holder)),
            Acquired::ClockStepped { .. } => return Ok(Taken::NotNow),
        };
        let insert = of_trigger(sql::ADOPT, claim)
            .bind(claim.kind.as_str())
            .bind(text(since))
            .bind(by.host.as_str())
            .bind(by.instance.to_string())
            .bind(by.owner.public().as_str().to_owned())
            .bind(by.resource.as_str())
            .bind(grant.token.get())
            .bind(millis(claim.start_deadline))
            .bind(text(later(since, claim.start_deadline)))
            .bind(i64::from(claim.reruns_left))
            .bind(grant.taken_from.as_ref().map(|previous| previous.token.get()));
        self.all(insert).await?;
        let lock = sqlx::query(sql::ADOPT_LOCK).bind(by.resource.as_str()).bind(grant.token.get()).bind(text(since));
        self.all(lock).await?;
        self.all(of_trigger(sql::ADOPT_ALONE, claim)).await?;
        Ok(Taken::Granted(grant))
    }
}

/// Builds a statement whose first parameters are a run ID and its trigger.
fn of_trigger<'q>(sql: &'static str, claim: &'q Claim) -> Statement<'q> {
    sqlx::query(sql)
        .bind(claim.run.to_string())
        .bind(claim.trigger.job.as_str())
        .bind(text(claim.trigger.scheduled_at))
        .bind(claim.trigger.target.as_str())
        .bind(claim.trigger.origin.as_str())
}
