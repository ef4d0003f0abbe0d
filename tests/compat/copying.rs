//! `migrate --from` copies the SQLite database of every release into PostgreSQL.

use std::fs;

use chrono::DateTime;
use serde_json::{Value, json};

use super::build::Build;
use super::fixture::Restored;
use super::release::for_each_release;
use super::scenario::MAIN_HOST;
use super::stored_data::{assert_answers_as_recorded, assert_continues};
use crate::support::database::Database;

/// The tables that only one of the databases has. A table that is added to both is copied and compared.
const SQLITE_ONLY: [&str; 2] = ["fencing_tokens", "job_definitions"];
const POSTGRES_ONLY: [&str; 2] = ["scheduled_jobs", "schedules_read"];

/// Converts the rows of either database to one form and order.
fn comparable(rows: Vec<Value>) -> Vec<String> {
    let convert = |value: &Value| match value {
        Value::Bool(flag) => json!(u8::from(*flag)),
        Value::String(text) => match (DateTime::parse_from_rfc3339(text), text.strip_prefix("\\x")) {
            (Ok(time), _) => json!(time.to_utc()),
            (_, Some(hex)) => json!(hex.to_uppercase()),
            _ => json!(text),
        },
        other => other.clone(),
    };
    let describe = |row: &Value| {
        let mut fields: Vec<_> =
            row.as_object().unwrap().iter().map(|(name, value)| format!("{name}={}", convert(value))).collect();
        fields.sort();
        fields.join(" ")
    };
    let mut rows: Vec<_> = rows.iter().map(describe).collect();
    rows.sort();
    rows
}

/// Points the configuration at a new PostgreSQL database and copies the release's file into it.
fn move_to_postgres(restored: &mut Restored<'_>) {
    let (source, file) = (restored.database.url().to_owned(), restored.fleet.folder().join("cronlatch.db"));
    restored.database = Database::empty_postgres();
    let config = fs::read_to_string(&restored.config).unwrap().replace(&source, restored.database.url());
    restored.fleet.configure(MAIN_HOST, &config);
    let before = fs::read(&file).unwrap();
    Build::current().succeed(&restored.config, &format!("migrate --from {source}"));
    assert!(fs::read(&file).unwrap() == before, "the copy changed its source");
}

fn assert_same_rows(source: &Restored<'_>, copy: &Restored<'_>) {
    let shared = |restored: &Restored<'_>, own: [&str; 2]| {
        let mut tables = restored.tables();
        tables.retain(|table| !own.contains(&table.as_str()));
        tables.sort();
        tables
    };
    let tables = shared(source, SQLITE_ONLY);
    assert_eq!(tables, shared(copy, POSTGRES_ONLY), "a table is neither copied nor deliberately left out");
    // The copy starts the grant log, which is empty on SQLite.
    for table in tables.iter().filter(|table| *table != "grant_log") {
        let [mut copied, mut original] = [copy, source].map(|restored| restored.rows(table));
        // The row that starts these records has the time of the migration, which ran separately for the two.
        for row in copied.iter_mut().chain(&mut original).filter(|row| table == "former_daemons" && row["name"] == "") {
            *row = json!({ "name": "" });
        }
        // The copy is always logged, but the original's migration only if it changed the schema.
        if table == "activity" {
            assert_eq!(copied.extract_if(.., |row| row["action"] == "migrate").count(), 1);
            original.retain(|row| row["action"] != "migrate");
        }
        assert_eq!(comparable(copied), comparable(original), "{table}");
    }
}

#[test]
#[ignore = "needs PostgreSQL and libfaketime"]
fn the_copy_has_every_row_and_a_daemon_continues_on_it() {
    for_each_release(|release| {
        let (migrated, mut copy) = (Restored::new(release, "sqlite"), Restored::new(release, "sqlite"));
        Build::current().succeed(&migrated.config, "migrate");
        move_to_postgres(&mut copy);
        assert_same_rows(&migrated, &copy);
        assert_answers_as_recorded(&copy);
        assert_continues(&mut copy);
    });
}
