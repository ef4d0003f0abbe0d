//! Measures the commands that read the history, including their process startup.

use std::time::Duration;

use crate::support::database::Database;
use crate::{report, rows};

/// Returns the IDs of the newest run and an old one.
pub fn measure(database: &Database, ask: impl Fn(&[&str]) -> Duration) -> (String, String) {
    let one = |sql: &str| database.query(sql).remove(0);
    let newest = one("SELECT CAST(id AS text) FROM runs ORDER BY id DESC LIMIT 1");
    let middle = one("SELECT CAST(id AS text) FROM runs WHERE job = 'often-0' ORDER BY scheduled_at LIMIT 1 OFFSET 50");
    let at = match rows::kind(database) {
        "PostgreSQL" => "to_char(scheduled_at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"')",
        _ => "scheduled_at",
    };
    let at = one(&format!("SELECT {at} FROM runs WHERE id = '{middle}'"));
    let end = &middle[middle.len() - 12..];
    let commands: &[&[&str]] = &[
        &["runs"],
        &["runs", "--before", &middle],
        &["runs", "often-0"],
        &["runs", "often-0", "--before", &middle],
        &["runs", "often-0", "--state", "failed"],
        &["runs", "often-0", "--state", "cancelled"],
        &["runs", "daily-0", "--state", "skipped"],
        &["runs", "daily-0", "--state", "cancelled"],
        &["runs", "daily-0", "--since", "80d", "--state", "lost"],
        &["runs", "--state", "failed"],
        &["runs", "--state", "lost"],
        &["runs", "--state", "failed,lost", "--before", &middle],
        &["runs", "--state", "running"],
        &["runs", "--since", "1m"],
        &["runs", "--since", "80d"],
        &["runs", "--since", "80d", "--before", &middle],
        &["runs", "show", &newest],
        &["runs", "show", &middle[..13]],
        &["runs", "show", end],
        &["runs", "show", "often-0"],
        &["locks"],
        &["hosts"],
        &["why", "often-0", &at],
        &["contention", "--since", "1h"],
        &["forecast", "--for", "1m"],
        &["logs", &newest],
        &["runs", "--state", "succeeded"],
        &["runs", "--host", "web-1"],
        &["runs", "--host", "retired"],
        &["runs", "--host", "web-1", "--state", "cancelled"],
        &["runs", "--host", "web-1", "--before", &middle],
        &["runs", "often-0", "--host", "retired"],
        &["runs", "daily-0", "--host", "web-1"],
        &["runs", "--until", "80d"],
        &["runs", "--since", "80d", "--until", "40d", "--state", "failed,lost"],
    ];
    for arguments in commands {
        report(database, &format!("`{}`", arguments.join(" ")), || ask(arguments));
    }
    (newest, middle)
}
