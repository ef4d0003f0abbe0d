//! Sends claims.

use sqlx::postgres::{PgConnection, PgRow};

use super::batches::Batched;
use super::decode::claimed;
use super::{PostgresStore, Statement, Timing, sql};
use crate::clock::BootInstant;
use crate::lock::Resource;
use crate::store::pool::Call;
use crate::store::rows::{self, Row, column, millis};
use crate::store::{Claim, Claimed, StoreError, WhenHeld};

impl PostgresStore {
    /// See [`Store::claim`](crate::store::Store::claim).
    pub(super) async fn send_claim(&self, claim: &Claim, slots: u32) -> Result<(Claimed, Resource), StoreError> {
        let (row, sent) = match self.batched(&self.batches.claims, (claim.clone(), slots)).await? {
            Batched::Settled(row, sent) => (row, sent),
            Batched::Alone(call) => self.claim_alone(call, claim, slots).await?,
        };
        Ok(match claimed(&row, sent)? {
            granted @ Claimed::Granted(_) => (granted, column(&row, "resource")?),
            refused => (refused, claim.claimant.resource.clone()),
        })
    }

    async fn claim_alone(
        &self,
        call: Call<PgConnection>,
        claim: &Claim,
        slots: u32,
    ) -> Result<(PgRow, BootInstant), StoreError> {
        let mut timing = Timing::new(claim.claimant.expected_now, &call);
        let (call, mut rows) = self.run_first(call, self.claim_query(claim, slots, timing)).await?;
        let row = rows::first(&rows)?;
        if row.text("outcome")? == "too_late" {
            // The reply arrived before the deadline, so this host's estimate of the database clock was wrong.
            timing = timing.corrected(column(row, "read_at")?, &call);
            rows = self.run_last(call, self.claim_query(claim, slots, timing)).await?;
        } else {
            call.done();
        }
        Ok((rows.pop().ok_or_else(rows::missing)?, timing.sent))
    }

    fn claim_query<'q>(&'q self, claim: &'q Claim, slots: u32, timing: Timing) -> Statement<'q> {
        let claimant = &claim.claimant;
        let (when_held, wait) = when_held(claim);
        self.query(sql::CLAIM)
            .bind(claim.run.as_uuid())
            .bind(claim.trigger.job.as_str())
            .bind(claim.trigger.scheduled_at)
            .bind(claim.trigger.target.as_str())
            .bind(claim.trigger.origin.as_str())
            .bind(saturating_i32(claim.attempt))
            .bind(claim.kind.as_str())
            .bind(claimant.host.as_str())
            .bind(claimant.instance.as_uuid())
            .bind(claimant.owner.reveal())
            .bind(claimant.owner.public().as_str().to_owned())
            .bind(claimant.resource.as_str())
            .bind(claimant.ttl.as_millis())
            .bind(timing.expected_now)
            .bind(timing.give_up_at)
            .bind(when_held)
            .bind(wait)
            .bind(millis(claim.start_deadline))
            .bind(saturating_i32(claim.reruns_left))
            .bind(saturating_i32(slots))
    }
}

pub(super) fn when_held(claim: &Claim) -> (&'static str, Option<i64>) {
    match claim.when_held {
        WhenHeld::Skip => ("skip", None),
        WhenHeld::Wait(wait) => ("wait", Some(millis(wait))),
        WhenHeld::Replace(wait) => ("replace", Some(millis(wait))),
    }
}

pub(super) fn saturating_i32(number: u32) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}
