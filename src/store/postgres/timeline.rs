use std::time::Duration;

use async_trait::async_trait;
use sqlx::postgres::PgRow;

use super::decode::column;
use super::reports::{hold, lock_use};
use super::{PostgresStore, Statement, sql};
use crate::store::timeline::Reach;
use crate::store::{BriefHolds, LockCount, StoreError, Timeline, TimelineQuery, Timelines};

const OPERATION: &str = "read the lock timeline";

#[async_trait]
impl Timelines for PostgresStore {
    async fn timeline(&self, query: &TimelineQuery) -> Result<Timeline, StoreError> {
        let look = self
            .query(sql::TIMELINE_REACH)
            .bind(query.earliest())
            .bind(query.within.end)
            .bind(TimelineQuery::MOST_READ);
        let row = self.one(self.work.call(OPERATION).await?, look).await?;
        let reach = query.reach(column(&row, "reach")?);
        let asked = query.lock.as_ref().map(|lock| lock.as_str().to_owned());
        let counts = self.of(sql::TIMELINE_LOCKS, reach).bind(asked).bind(i64::from(query.most));
        let rows = self.all(self.work.call(OPERATION).await?, counts).await?;
        let known = rows.first().map(|row| count(row, "known")).transpose()?.unwrap_or_default();
        let locks = rows.iter().map(lock_count).collect::<Result<Vec<_>, _>>()?;
        let names: Vec<String> = locks.iter().map(|count| count.lock.clone()).collect();
        let told = |sql| self.of(sql, reach).bind(names.clone()).bind(reach.brief_ms);
        let brief = told(sql::TIMELINE_BRIEF).bind(reach.part_ms);
        let uses = told(sql::TIMELINE_USES).bind(TimelineQuery::MOST_TOLD);
        let holds = told(sql::TIMELINE_HOLDS).bind(TimelineQuery::MOST_TOLD);
        let timeline = Timeline {
            known,
            brief: self.each(self.work.call(OPERATION).await?, brief, brief_holds).await?,
            uses: self.each(self.work.call(OPERATION).await?, uses, lock_use).await?,
            holds: self.each(self.work.call(OPERATION).await?, holds, hold).await?,
            locks,
            cut_off: None,
        };
        Ok(timeline.cut_off(query, reach))
    }
}

impl PostgresStore {
    /// Builds a statement and binds the three parameters that the timeline queries share.
    fn of(&self, sql: &'static str, reach: Reach) -> Statement<'_> {
        self.query_anew(sql).bind(reach.earliest).bind(reach.from).bind(reach.until)
    }
}

fn count(row: &PgRow, name: &'static str) -> Result<usize, StoreError> {
    Ok(usize::try_from(column::<i64>(row, name)?).unwrap_or_default())
}

fn lock_count(row: &PgRow) -> Result<LockCount, StoreError> {
    Ok(LockCount { lock: column(row, "lock")?, held_off: count(row, "held_off")?, held: count(row, "held")? })
}

fn brief_holds(row: &PgRow) -> Result<BriefHolds, StoreError> {
    Ok(BriefHolds {
        lock: column(row, "lock")?,
        count: count(row, "count")?,
        host: column(row, "host")?,
        what: column(row, "what")?,
        run: column(row, "run")?,
        from: column(row, "begun")?,
        to: column(row, "ended")?,
        held: Duration::from_millis(u64::try_from(column::<i64>(row, "held_ms")?).unwrap_or_default()),
    })
}
