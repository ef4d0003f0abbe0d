//! The queries on watches, for both databases.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use uuid::Uuid;

use super::{
    Availability, Definition, DrainedTimes, Due, ExcusesByJob, FormerRule, Progress, ProgressByTime, StartedRun,
    StartedRuns, Subject, Watch, availability, excuses, lock_key, statements as sql, subjects,
};
use crate::store::backend::{Backend, Column, List};
use crate::store::rows::{Row, column};
use crate::store::{Cancel, NotifiedState, Store, StoreError};
use crate::trigger::{Reason, ReasonCode, RunId};

const CHECK: &str = "check for late jobs";
const REGISTER: &str = "register the checks for late jobs";

/// Stands for null in a list of times.
const NO_TIME: DateTime<Utc> = DateTime::UNIX_EPOCH;

/// Every method is safe to repeat, and sends nothing for an empty list.
impl Store {
    /// Returns the definitions for which [`Self::register_watches`] would write something. For many jobs, this one read
    /// is much cheaper than sending them all.
    pub(crate) async fn unregistered(&self, mut definitions: Vec<Definition>) -> Result<Vec<Definition>, StoreError> {
        if definitions.is_empty() {
            return Ok(definitions);
        }
        let targets = Vec::from_iter(BTreeSet::from_iter(definitions.iter().map(|it| it.subject.target.as_str())));
        let query = self.read(REGISTER, sql::REGISTERED).unprepared().bind(targets);
        let rows = query.stream(|row| Ok((Subject::read(row)?, (column(row, "lock_key")?, column(row, "rule")?))));
        let registered: HashMap<Subject, (String, String)> = rows.await?.into_iter().collect();
        definitions.retain(|it| {
            registered.get(&it.subject).is_none_or(|(lock, rule)| *lock != it.lock || *rule != to_json(&it.rule))
        });
        Ok(definitions)
    }

    /// Creates or edits watches. This daemon loaded the definitions `known_for` ago. A new watch starts now.
    pub(crate) async fn register_watches(
        &self,
        definitions: &[Definition],
        known_for: Duration,
    ) -> Result<(), StoreError> {
        if definitions.is_empty() {
            return Ok(());
        }
        let rules = Vec::from_iter(definitions.iter().map(|it| to_json(&it.rule)));
        let [job, target] = key_columns(definitions.iter().map(|it| &it.subject));
        let table = [
            job,
            target,
            ("lock_key", List::Texts(definitions.iter().map(|it| it.lock.as_str()).collect())),
            ("rule", List::Texts(rules.iter().map(String::as_str).collect())),
        ];
        self.write(REGISTER, sql::REGISTER).unprepared().bind(known_for).bind(table).execute().await
    }

    /// Deletes the watches of forgotten hosts, and those without an active watermark.
    pub(crate) async fn retire_watches(&self) -> Result<(), StoreError> {
        self.write(REGISTER, sql::RETIRE).unprepared().execute().await
    }

    /// Makes the check of each watch due that was saved under a clock that was ahead.
    pub(crate) async fn recheck_future(&self) -> Result<(), StoreError> {
        self.write(CHECK, sql::RECHECK_FUTURE).unprepared().execute().await
    }

    /// Returns the watches whose check is due, or that have yet to notice a waiting retry or rerun.
    pub(crate) async fn watches_to_check(&self) -> Result<Vec<Watch>, StoreError> {
        let rows = self.read(CHECK, sql::TO_CHECK).unprepared().rows().await?;
        let (mut watches, mut seen) = (Vec::new(), HashSet::new());
        for row in &rows {
            if seen.insert(Subject::read(row)?) {
                watches.push(Watch { repeat: due(row, "repeat_at", "repeat_for")?, ..watch(row)? });
            }
        }
        Ok(watches)
    }

    /// Returns the watches that were late at their last check: that of one subject, or all.
    pub(crate) async fn late_watches(&self, subject: Option<&Subject>) -> Result<Vec<Watch>, StoreError> {
        match subject {
            Some(Subject { job, target }) => self.read(CHECK, sql::ONE_LATE).bind(job).bind(target).map(watch).await,
            None => self.read(CHECK, sql::ALL_LATE).map(watch).await,
        }
    }

    /// Returns the watches that have former rules.
    pub(crate) async fn edited_watches(&self) -> Result<Vec<Watch>, StoreError> {
        self.read(CHECK, sql::EDITED).map(watch).await
    }

    /// Returns the subjects that have lost their watch, as when a job is removed or changes `run_on`, and whose last run
    /// was active after `since`. That run belongs to one of these jobs or held one of these [locks](lock_key).
    pub(crate) async fn former_holders(
        &self,
        jobs: &[&str],
        locks: &[&str],
        since: DateTime<Utc>,
    ) -> Result<Vec<Subject>, StoreError> {
        let query = self.read(CHECK, sql::FORMER_HOLDERS).unprepared().bind(since).bind(since - TimeDelta::days(1));
        let holders = query.map(|row| Ok((Subject::read(row)?, lock_key(row.text("resource")?)))).await?;
        let is_wanted = |(subject, lock): &(Subject, String)| {
            jobs.contains(&subject.job.as_str()) || locks.contains(&lock.as_str())
        };
        Ok(holders.into_iter().filter(is_wanted).map(|(subject, _)| subject).collect())
    }

    /// Stores the results of a check, and returns the subjects whose watch had not changed since it was read.
    pub(crate) async fn save_watches(&self, watches: &[Watch]) -> Result<Vec<Subject>, StoreError> {
        if watches.is_empty() {
            return Ok(Vec::new());
        }
        let line = |former: &FormerRule| to_json(&(former.until, &former.rule, &former.lock)) + "\n";
        let lines = |watch: &Watch| watch.former_rules.iter().map(line).collect::<String>();
        let former_rules = Vec::from_iter(watches.iter().map(lines));
        let times = |time: fn(&Watch) -> Option<DateTime<Utc>>| {
            List::Times(watches.iter().map(|watch| time(watch).unwrap_or(NO_TIME)).collect())
        };
        let [job, target, revision] = revision_columns(watches);
        let table = [
            job,
            target,
            revision,
            ("former_rules", List::Texts(former_rules.iter().map(String::as_str).collect())),
            ("settled_through", times(|watch| Some(watch.settled_through))),
            ("due_at", times(|watch| Some(watch.due?.at))),
            ("due_for", times(|watch| Some(watch.due?.scheduled_at))),
            ("counted_from", times(|watch| watch.counted_from)),
            ("late_since", times(|watch| watch.late_since)),
            ("cause", List::Texts(watches.iter().map(|watch| watch.cause.as_str()).collect())),
            ("check_at", times(|watch| Some(watch.check_at))),
        ];
        self.write(CHECK, sql::SAVE).unprepared().bind(NO_TIME).bind(table).map(Subject::read).await
    }

    /// Lets the job's time count from `from`, unless it is late or this was done before for the same due time.
    pub(crate) async fn restart_count(&self, subject: &Subject, from: DateTime<Utc>) -> Result<(), StoreError> {
        self.write(CHECK, sql::RESTART_COUNT).bind(&subject.job).bind(&subject.target).bind(from).execute().await
    }

    pub(crate) async fn delete_watches(&self, watches: &[Watch]) -> Result<(), StoreError> {
        if watches.is_empty() {
            return Ok(());
        }
        self.write(CHECK, sql::DELETE).unprepared().bind(revision_columns(watches)).execute().await
    }

    /// Returns the definitions that have one of these job names or [lock keys](lock_key).
    pub async fn definitions(&self, jobs: &[&str], locks: &[&str]) -> Result<Vec<Definition>, StoreError> {
        if jobs.is_empty() && locks.is_empty() {
            return Ok(Vec::new());
        }
        self.read(CHECK, sql::DEFINITIONS).unprepared().bind(jobs).bind(locks).map(definition).await
    }

    /// Of each subject's newest `limit` started runs, and as many that precede its oldest owed one, returns those that had
    /// not ended by the given time.
    pub(crate) async fn started_runs(
        &self,
        since: &[(Subject, DateTime<Utc>)],
        limit: u32,
    ) -> Result<StartedRuns, StoreError> {
        let mut runs = StartedRuns::new();
        if !since.is_empty() {
            let query = self.read(CHECK, sql::STARTED_RUNS).unprepared().bind(limit).bind(subjects(since));
            for row in &query.rows().await? {
                runs.entry(Subject::read(row)?).or_default().push(started_run(row)?);
            }
        }
        Ok(runs)
    }

    /// Among each subject's newest `limit` runs, finds the attempts that followed a decline after the given time.
    pub(crate) async fn attempts_after_declines(
        &self,
        since: &[(Subject, DateTime<Utc>)],
        limit: u32,
    ) -> Result<Vec<(Subject, Due)>, StoreError> {
        if since.is_empty() {
            return Ok(Vec::new());
        }
        let query = self.read(CHECK, sql::AFTER_DECLINES).unprepared().bind(limit).bind(subjects(since));
        query.map(attempt_after_decline).await
    }

    /// Leaves out the times that have no run.
    pub async fn progress_of(&self, times: &[(Subject, DateTime<Utc>)]) -> Result<ProgressByTime, StoreError> {
        if times.is_empty() {
            return Ok(ProgressByTime::new());
        }
        let rows = self.read(CHECK, sql::PROGRESS).unprepared().bind(subjects(times)).rows().await?;
        rows.iter().map(|row| Ok(((Subject::read(row)?, column(row, "at")?), progress(row)?))).collect()
    }

    pub(crate) async fn excuses(&self, since: &[(Subject, DateTime<Utc>)]) -> Result<ExcusesByJob, StoreError> {
        excuses::read(self, since).await
    }

    /// Reads the hosts, with their drains since a time.
    pub(crate) async fn availability(&self, since: DateTime<Utc>) -> Result<Availability, StoreError> {
        availability::read(self, since, false).await
    }

    /// Like [`Self::availability`], but cheaper, for a caller that only needs the drains.
    pub(crate) async fn drain_history(&self, since: DateTime<Utc>) -> Result<Availability, StoreError> {
        availability::read(self, since, true).await
    }

    /// Returns the time since `since` in which an expected drain left each subject without a host. It may leave out a
    /// subject that has none.
    pub(crate) async fn drained_times(
        &self,
        subjects: &[Subject],
        since: DateTime<Utc>,
    ) -> Result<DrainedTimes, StoreError> {
        let hosts = self.drain_history(since).await?;
        if hosts.is_empty() {
            return Ok(DrainedTimes::new());
        }
        let watches =
            self.read(CHECK, sql::SELECTED).unprepared().bind(key_columns(subjects.iter())).map(watch).await?;
        let mut times: DrainedTimes =
            watches.iter().map(|it| (it.subject.clone(), hosts.drains_across_edits(it))).collect();
        for subject in subjects {
            times.entry(subject.clone()).or_insert_with(|| hosts.expected_drains(subject));
        }
        Ok(times)
    }

    /// Returns the subjects that no open alert covers, neither their own nor a failure or overdue alert upstream. A
    /// failure covers only the day after it.
    pub(crate) async fn unreported(&self, subjects: &[Subject]) -> Result<Vec<(Subject, NotifiedState)>, StoreError> {
        if subjects.is_empty() {
            return Ok(Vec::new());
        }
        self.read(CHECK, sql::UNREPORTED)
            .unprepared()
            .bind(key_columns(subjects.iter()))
            .map(|row| {
                Ok((
                    Subject::read(row)?,
                    NotifiedState { through: column(row, "through")?, recovery_due: column(row, "recovery_due")? },
                ))
            })
            .await
    }

    /// Returns when the subject's latest successful run ended.
    pub async fn last_success(&self, subject: &Subject) -> Result<Option<DateTime<Utc>>, StoreError> {
        let query = self.read(CHECK, sql::LAST_SUCCESS).unprepared().bind(&subject.job).bind(&subject.target);
        Ok(query.optional(|row| column(row, "finished_at")).await?.flatten())
    }

    /// Records that an operator has cancelled runs before their start. Their rows cannot show that, because a daemon
    /// that drops a run writes the same state and reason.
    pub(crate) async fn excuse_runs(&self, runs: &[RunId], cancel: &Cancel) -> Result<(), StoreError> {
        if runs.is_empty() {
            return Ok(());
        }
        let table = [
            ("request", List::Uuids(runs.iter().map(|_| Uuid::now_v7()).collect())),
            ("run", List::Uuids(runs.iter().map(|run| *run.as_uuid()).collect())),
        ];
        let query = self.write("record a cancellation", sql::EXCUSE_RUNS).unprepared();
        query.bind(&cancel.by).bind(cancel.reason.as_ref()).bind(table).execute().await
    }
}

fn key_columns<'a>(subjects: impl Iterator<Item = &'a Subject>) -> [Column<'a>; 2] {
    let (jobs, targets) = subjects.map(|subject| (subject.job.as_str(), subject.target.as_str())).unzip();
    [("job", List::Texts(jobs)), ("target", List::Texts(targets))]
}

fn revision_columns(watches: &[Watch]) -> [Column<'_>; 3] {
    let [job, target] = key_columns(watches.iter().map(|watch| &watch.subject));
    [job, target, ("revision", List::Bigints(watches.iter().map(|watch| Some(watch.revision)).collect()))]
}

fn to_json(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).expect("rules serialize to JSON")
}

/// A rule that this version cannot read is never late, and does not keep the other jobs from being checked.
fn definition(row: &impl Row) -> Result<Definition, StoreError> {
    let rule = serde_json::from_str(row.text("rule")?).unwrap_or_default();
    Ok(Definition { subject: Subject::read(row)?, lock: column(row, "lock_key")?, rule })
}

fn watch(row: &impl Row) -> Result<Watch, StoreError> {
    let Definition { subject, lock, rule } = definition(row)?;
    Ok(Watch {
        subject,
        lock,
        rule,
        former_rules: row.text("former_rules")?.lines().filter_map(|line| serde_json::from_str(line).ok()).collect(),
        settled_through: column(row, "settled_through")?,
        due: due(row, "due_at", "due_for")?,
        counted_from: column(row, "counted_from")?,
        late_since: column(row, "late_since")?,
        cause: column(row, "cause")?,
        check_at: column(row, "check_at")?,
        revision: column(row, "revision")?,
        repeat: None,
    })
}

fn due(row: &impl Row, at: &'static str, scheduled_at: &'static str) -> Result<Option<Due>, StoreError> {
    let times = column::<Option<_>>(row, at)?.zip(column(row, scheduled_at)?);
    Ok(times.map(|(at, scheduled_at)| Due { at, scheduled_at }))
}

fn attempt_after_decline(row: &impl Row) -> Result<(Subject, Due), StoreError> {
    Ok((Subject::read(row)?, Due { at: column(row, "created_at")?, scheduled_at: column(row, "scheduled_at")? }))
}

fn started_run(row: &impl Row) -> Result<StartedRun, StoreError> {
    Ok(StartedRun {
        counts_for: column(row, "counts_for")?,
        claimed_at: column(row, "claimed_at")?,
        started_at: column(row, "started_at")?,
        finished_at: column(row, "finished_at")?,
        has_succeeded: column(row, "has_succeeded")?,
        lock: lock_key(row.text("resource")?),
        has_timed_out: column::<Option<&str>>(row, "reason")?
            .is_some_and(|reason| Reason::parse(reason).begins_with(ReasonCode::Timeout)),
    })
}

fn progress(row: &impl Row) -> Result<Progress, StoreError> {
    Ok(Progress {
        last_start: column(row, "last_start")?,
        last_ended_start: column(row, "last_ended_start")?,
        first_success: column(row, "first_success")?,
        is_cancelled_by_operator: column(row, "is_cancelled")?,
    })
}
