use std::time::Duration;

use async_trait::async_trait;
use sqlx::sqlite::SqliteRow;

use super::decode::{column, instant, optional_instant, text};
use super::reports::{hold, lock_uses};
use super::{SqliteStore, Statement, all, sql};
use crate::store::timeline::Reach;
use crate::store::{BriefHolds, LockCount, StoreError, Timeline, TimelineQuery, Timelines};

const OPERATION: &str = "read the lock timeline";

#[async_trait]
impl Timelines for SqliteStore {
    async fn timeline(&self, query: &TimelineQuery) -> Result<Timeline, StoreError> {
        let look = sqlx::query(sql::TIMELINE_REACH)
            .bind(text(query.earliest()))
            .bind(text(query.within.end))
            .bind(TimelineQuery::MOST_READ);
        let rows = all(self.work.call(OPERATION).await?, look).await?;
        let too_many = rows.first().map(|row| optional_instant(row, "reach")).transpose()?;
        let reach = query.reach(too_many.flatten());
        let asked = query.lock.as_ref().map(|lock| lock.as_str().to_owned());
        let counts = of(sql::TIMELINE_LOCKS, reach).bind(asked).bind(i64::from(query.most));
        let rows = all(self.work.call(OPERATION).await?, counts).await?;
        let known = rows.first().map(|row| count(row, "known")).transpose()?.unwrap_or_default();
        let locks = rows.iter().map(lock_count).collect::<Result<Vec<_>, _>>()?;
        let names: Vec<_> = locks.iter().map(|count| &count.lock).collect();
        let names = serde_json::json!(names).to_string();
        let told = |sql| of(sql, reach).bind(names.clone()).bind(reach.brief_ms);
        let brief = told(sql::TIMELINE_BRIEF).bind(reach.part_ms);
        let uses = told(sql::TIMELINE_USES).bind(TimelineQuery::MOST_TOLD);
        let holds = told(sql::TIMELINE_HOLDS).bind(TimelineQuery::MOST_TOLD);
        let timeline = Timeline {
            known,
            brief: all(self.work.call(OPERATION).await?, brief)
                .await?
                .iter()
                .map(brief_holds)
                .collect::<Result<_, _>>()?,
            uses: lock_uses(&all(self.work.call(OPERATION).await?, uses).await?)?,
            holds: all(self.work.call(OPERATION).await?, holds).await?.iter().map(hold).collect::<Result<_, _>>()?,
            locks,
            cut_off: None,
        };
        Ok(timeline.cut_off(query, reach))
    }
}

/// Builds a statement and binds the three parameters that the timeline queries share.
fn of(sql: &'static str, reach: Reach) -> Statement<'static> {
    sqlx::query(sql).bind(text(reach.earliest)).bind(text(reach.from)).bind(text(reach.until))
}

fn count(row: &SqliteRow, name: &'static str) -> Result<usize, StoreError> {
    Ok(usize::try_from(column::<i64>(row, name)?).unwrap_or_default())
}

fn lock_count(row: &SqliteRow) -> Result<LockCount, StoreError> {
    Ok(LockCount { lock: column(row, "lock")?, held_off: count(row, "held_off")?, held: count(row, "held")? })
}

fn brief_holds(row: &SqliteRow) -> Result<BriefHolds, StoreError> {
    Ok(BriefHolds {
        lock: column(row, "lock")?,
        count: count(row, "count")?,
        host: column(row, "host")?,
        what: column(row, "what")?,
        run: column(row, "run")?,
        from: instant(row, "begun")?,
        to: instant(row, "ended")?,
        held: Duration::from_millis(u64::try_from(column::<i64>(row, "held_ms")?).unwrap_or_default()),
    })
}
