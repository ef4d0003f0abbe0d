//! The part of migration 47 that SQL cannot do.
//!
//! Schema 46 stores the local times of a schedule as converted by tzdata 2025b. A changed text would count as an edit and
//! end catch-up, so each gets its current form, and so does its fingerprint in `time_zone_rules`.

use crate::job::JobName;
use crate::job::schedule::Schedule;
use crate::store::StoreError;
use crate::store::rows::{Row, column};

pub(in crate::store) const VERSION: i64 = 47;

pub(in crate::store) const SCHEDULES: &str = r#"
SELECT job, schedule FROM job_progress WHERE schedule LIKE '%"local_times"%'
UNION SELECT job, former_schedule FROM job_progress WHERE former_schedule LIKE '%"local_times"%'"#;

/// A statement, and the old and new text for its parameters.
pub(in crate::store) type Replacement = (&'static str, String, String);

/// Returns the statements for the rows of [`SCHEDULES`]. A schedule that cannot be read stays as it is.
pub(in crate::store) fn replacements(rows: &[impl Row]) -> Result<Vec<Replacement>, StoreError> {
    let mut all = Vec::new();
    for row in rows {
        let job: JobName = column(row, "job")?;
        let old: &str = column(row, "schedule")?;
        let (Some(schedule), Some(fingerprint)) =
            (Schedule::from_stored(old, &job), Schedule::fingerprint_in_schema_46(old))
        else {
            continue;
        };
        let new = schedule.to_stored();
        let in_json = |text: &str| serde_json::json!(text).to_string();
        all.extend([
            ("UPDATE job_progress SET schedule = $2 WHERE schedule = $1", old.to_owned(), new.clone()),
            ("UPDATE job_progress SET former_schedule = $2 WHERE former_schedule = $1", old.to_owned(), new.clone()),
            (IN_WATCHES, in_json(old), in_json(&new)),
            (IN_ZONE_RULES, fingerprint.to_string(), format!("{fingerprint},{}", schedule.fingerprint())),
        ]);
    }
    Ok(all)
}

const IN_WATCHES: &str = "UPDATE start_watches SET rule = replace(rule, $1, $2) WHERE replace(rule, $1, $2) <> rule";

/// The old fingerprint stays, because it can also be that of a schedule without local times.
const IN_ZONE_RULES: &str = "UPDATE time_zone_rules SET schedules = replace(schedules, $1, $2)";
