use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use sqlx::sqlite::{SqliteConnection, SqliteRow};

use super::decode::{column, instant, later, lock_row, malformed, raw, text, token, valid_until};
use super::gate::Turn;
use super::{SqliteStore, Statement, execute, sql};
use crate::clock::{BootInstant, Expected};
use crate::lock::{FencingToken, Owner, Resource, Ttl};
use crate::store::connections::Call;
use crate::store::{Acquire, Acquired, Grant, PreviousOwner, Released, StoreError};

/// A transaction that holds the write lock from its start. Dropping it before [`Transaction::commit`] closes the
/// connection and rolls back.
pub(super) struct Transaction<'a> {
    call: Call<'a, SqliteConnection>,
    /// Precedes every reading of the database clock in this transaction, except those in its first statement.
    pub(super) sent: BootInstant,
    /// Precedes the first statement.
    pub(super) begun: BootInstant,
    _turn: Turn<'a>,
}

impl SqliteStore {
    pub(super) async fn begin(&self, operation: &'static str) -> Result<Transaction<'_>, StoreError> {
        self.begin_on(operation, self.work.call(operation).await?).await
    }

    pub(super) async fn begin_heartbeat(
        &self,
        operation: &'static str,
        within: Duration,
    ) -> Result<Transaction<'_>, StoreError> {
        self.begin_on(operation, self.heartbeat.call_within(operation, within).await?).await
    }

    async fn begin_on<'a>(
        &'a self,
        operation: &'static str,
        call: Call<'a, SqliteConnection>,
    ) -> Result<Transaction<'a>, StoreError> {
        Ok(self.begin_with(operation, call, sqlx::query(sql::BEGIN)).await?.0)
    }

    /// Begins a transaction with `first` and returns its rows. `first` must start with `BEGIN IMMEDIATE` or be a
    /// complete transaction. Combining statements saves a round trip to the driver's thread, during which all other
    /// writers wait.
    pub(super) async fn begin_with<'a>(
        &'a self,
        operation: &'static str,
        mut call: Call<'a, SqliteConnection>,
        first: Statement<'_>,
    ) -> Result<(Transaction<'a>, Vec<SqliteRow>), StoreError> {
        let turn = match self.gate.turn(operation, call.deadline()).await {
            Ok(turn) => turn,
            Err(error) => return Err(call.failed(error)),
        };
        let begun = BootInstant::now();
        match call.run(|connection| first.fetch_all(connection)).await {
            // `sent` is read after the write lock is obtained, and before any later statement reads the clock.
            Ok(rows) => Ok((Transaction { call, sent: BootInstant::now(), begun, _turn: turn }, rows)),
            // The transaction may have begun before the failure. Dropping the call closes the connection and rolls it
            // back.
            Err(error @ StoreError::Busy { .. }) => Err(error),
            Err(error) => Err(call.failed(error)),
        }
    }
}

impl Transaction<'_> {
    pub(super) async fn all(&mut self, query: Statement<'_>) -> Result<Vec<SqliteRow>, StoreError> {
        self.call.run(|connection| query.fetch_all(connection)).await
    }

    pub(super) async fn optional(&mut self, query: Statement<'_>) -> Result<Option<SqliteRow>, StoreError> {
        self.call.run(|connection| query.fetch_optional(connection)).await
    }

    pub(super) async fn one(&mut self, query: Statement<'_>) -> Result<SqliteRow, StoreError> {
        self.call.run(|connection| query.fetch_one(connection)).await
    }

    /// Ends a transaction that its first statement has already committed.
    pub(super) fn committed(self) {
        self.call.done();
    }

    pub(super) async fn commit(mut self) -> Result<(), StoreError> {
        execute(&mut self.call, sql::COMMIT).await?;
        self.call.done();
        Ok(())
    }

    /// Runs a statement that ends with `COMMIT` and returns its rows.
    pub(super) async fn commit_with(mut self, query: Statement<'_>) -> Result<Vec<SqliteRow>, StoreError> {
        let rows = self.all(query).await?;
        self.call.done();
        Ok(rows)
    }

    /// Grants a lock, or returns the reason why it cannot be granted.
    pub(super) async fn grant(
        &mut self,
        resource: &Resource,
        owner: &Owner,
        ttl: Ttl,
        expected_now: Option<Expected>,
    ) -> Result<Acquired, StoreError> {
        match self.look_at(resource, owner, expected_now).await? {
            Found::Free(free) => {
                let written = self.all(free.taking(sql::ACQUIRE, resource, owner, ttl)).await?;
                free.granted(self.sent, ttl, &written)
            }
            Found::Taken(answer) => Ok(answer),
        }
    }

    /// Like `grant`, and commits.
    pub(super) async fn grant_and_commit(mut self, acquire: &Acquire) -> Result<Acquired, StoreError> {
        let Acquire { resource, owner, ttl, expected_now } = acquire;
        match self.look_at(resource, owner, *expected_now).await? {
            Found::Free(free) => {
                let sent = self.sent;
                let written = self.commit_with(free.taking(sql::ACQUIRE_AND_COMMIT, resource, owner, *ttl)).await?;
                free.granted(sent, *ttl, &written)
            }
            Found::Taken(answer) => {
                self.commit().await?;
                Ok(answer)
            }
        }
    }

    async fn look_at(
        &mut self,
        resource: &Resource,
        owner: &Owner,
        expected_now: Option<Expected>,
    ) -> Result<Found, StoreError> {
        let look = sqlx::query(sql::ACQUIRE_LOOK).bind(resource.as_str());
        let mut taken_from = None;
        let (now, kept) = match self.optional(look).await? {
            None => (self.now().await?, None),
            Some(row) => {
                let now = instant(&row, "now")?;
                let found = lock_row(&row)?;
                let own = column::<&str>(&row, "owner")? == owner.reveal();
                let live = found.holder.expires_at > now;
                if live && !own {
                    return Ok(Found::Taken(Acquired::Held(found.holder)));
                }
                if !live && found.released_at.is_none() {
                    let off = expected_now.map_or(TimeDelta::zero(), |expected| now - expected.at(BootInstant::now()));
                    if off.abs() > TimeDelta::seconds(1) {
                        let off_ms = off.num_milliseconds();
                        return Ok(Found::Taken(Acquired::ClockStepped { off_ms }));
                    }
                    taken_from = Some(PreviousOwner {
                        owner: found.holder.owner,
                        token: found.holder.token,
                        acquired_at: found.holder.acquired_at,
                        expired_at: found.holder.expires_at,
                    });
                }
                (now, live.then_some(found.holder.token))
            }
        };
        Ok(Found::Free(Free { now, kept, taken_from }))
    }

    /// Releases a lock if this owner holds it, and returns the token of the released grant.
    pub(super) async fn free(
        &mut self,
        resource: &Resource,
        owner: &Owner,
        asked: Option<FencingToken>,
    ) -> Result<Option<FencingToken>, StoreError> {
        let query = sqlx::query(sql::RELEASE).bind(resource.as_str()).bind(owner.reveal()).bind(raw(asked));
        self.optional(query).await?.map(|row| token(&row, "token")).transpose()
    }

    /// Why nothing was freed.
    pub(super) async fn not_freed(&mut self, resource: &Resource) -> Result<Released, StoreError> {
        let found = self.optional(sqlx::query(sql::LOCK).bind(resource.as_str())).await?;
        Ok(match found.as_ref().map(lock_row).transpose()? {
            Some(row) => Released::Forbidden(row.holder),
            None => Released::NotFound,
        })
    }

    pub(super) async fn now(&mut self) -> Result<DateTime<Utc>, StoreError> {
        instant(&self.one(sqlx::query(sql::NOW)).await?, "now")
    }

    pub(super) async fn draw_token(&mut self) -> Result<FencingToken, StoreError> {
        token(&self.one(sqlx::query(sql::DRAW_TOKEN)).await?, "last")
    }
}

/// Whether a requested lock can be granted.
enum Found {
    Free(Free),
    Taken(Acquired),
}

struct Free {
    now: DateTime<Utc>,
    /// The current token, if the requesting owner already holds the lock.
    kept: Option<FencingToken>,
    taken_from: Option<PreviousOwner>,
}

impl Free {
    /// Binds the parameters of `ACQUIRE` or `ACQUIRE_AND_COMMIT`.
    fn taking<'q>(&self, sql: &'static str, resource: &'q Resource, owner: &'q Owner, ttl: Ttl) -> Statement<'q> {
        sqlx::query(sql)
            .bind(resource.as_str())
            .bind(owner.reveal())
            .bind(raw(self.kept))
            .bind(text(self.now))
            .bind(text(later(self.now, ttl.get())))
    }

    fn granted(self, sent: BootInstant, ttl: Ttl, written: &[SqliteRow]) -> Result<Acquired, StoreError> {
        let row = written.first().ok_or_else(|| malformed("the query returned no rows"))?;
        let expires_at = later(self.now, ttl.get());
        Ok(Acquired::Granted(Grant {
            token: token(row, "token")?,
            acquired_at: self.now,
            expires_at,
            valid_until: valid_until(sent, self.now, expires_at),
            taken_from: self.taken_from,
        }))
    }
}
