//! The warnings of `check` about jobs that collide on a lock, and about unused `[locks.NAME]` tables.

use crate::config::fixtures::{HEAD, warnings};

const DAILY: &str = "schedule = \"0 3 * * *\"";

/// Returns the warnings for jobs `a`, `b` and so on with lock `db`. Each has the given keys and starts in 2090.
fn check(tables: &str, jobs: &[&str]) -> Vec<String> {
    let job = |(name, keys): (char, &&str)| {
        let start = if keys.contains("after") || keys.contains("active") { "" } else { "active_from = \"2090-01-01\"" };
        format!("[jobs.{name}]\nlock = \"db\"\ncommand = [\"true\"]\n{keys}\n{start}\n")
    };
    warnings(&format!("{HEAD}{}{tables}", ('a'..='z').zip(jobs).map(job).collect::<String>()))
}

fn daily(keys: &str) -> String {
    format!("{DAILY}\n{keys}")
}

#[track_caller]
fn assert_warns(tables: &str, jobs: &[&str], text: &str) {
    let found = check(tables, jobs);
    assert!(matches!(found.as_slice(), [warning] if warning.contains(text)), "{jobs:?}: {found:#?}");
}

#[test]
fn a_collision_names_the_jobs_the_lock_the_time_the_frequency_and_the_fix() {
    assert_eq!(
        check("", &[DAILY, "every = \"1h\""]),
        [
            "cronlatch.toml:9:1: jobs.b.lock = \"db\": Jobs a and b share lock \"db\" and are due together at 2090-01-01 \
          03:00:00Z, so one of them will be skipped. Jobs collide on this lock about once a day. Set `overlap = \
          \"wait\"` for a and b, or give the jobs different times."
        ]
    );
}

#[test]
fn a_lock_gets_one_warning_for_all_its_collisions() {
    let later = "schedule = \"0 4 * * *\"";
    assert_warns("", &[DAILY, later, DAILY, later], "about 2 times a day. Later collisions also involve b and d.");
    assert_warns("", &[DAILY; 20], "Jobs a, b, c, d, e, f, g, h and 12 more share");
}

#[test]
fn only_jobs_that_skip_or_replace_are_at_risk() {
    let waits = daily("overlap = \"wait\"");
    assert_warns("", &[&waits, DAILY], "so b can be skipped");
    assert_warns("", &[&daily("overlap = \"replace\""), &waits], "so a can be skipped");
    assert_eq!(check("", &[&waits, &waits, "schedule = \"0 4 * * *\""]), [""; 0]);
}

#[test]
fn a_job_that_replaces_is_not_told_to_wait() {
    let replaces = daily("overlap = \"replace\"");
    let keep = "To keep `overlap = \"replace\"` for a, give the jobs different times or, if they can safely run at once, \
                give the lock more `slots`.";
    assert_warns("", &[&replaces, &daily("overlap = \"wait\"")], &format!("once a day. {keep}"));
    assert_warns("", &[&replaces, DAILY], &format!("once a day. Set `overlap = \"wait\"` for b. {keep}"));
}

#[test]
fn jobs_that_are_never_due_together_get_no_warning() {
    let others = [
        "schedule = \"1 3 * * *\"".to_owned(),
        daily("enabled = false"),
        daily("timezone = \"Asia/Tokyo\""),
        daily("splay = \"1h\""),
        daily("active_until = \"2089-12-31\""),
    ];
    for other in others {
        assert_eq!(check("", &[DAILY, &other]), [""; 0], "{other}");
    }
    assert_eq!(check("", &["schedule = \"H H * * *\""; 2]), [""; 0], "`H` differs for each job");
    assert_eq!(check("", &[DAILY, "after = [\"a\"]", "after = [\"a\"]"]), [""; 0], "downstream jobs wait");
}

#[test]
fn time_zones_and_blackouts_move_the_collision() {
    assert_warns("", &[DAILY, "schedule = \"0 12 * * *\"\ntimezone = \"Asia/Tokyo\""], "at 2090-01-01 03:00:00Z");
    let blackout = daily("blackouts = [{ from = \"2090-01-01\", until = \"2090-01-31\" }]");
    assert_warns("", &[DAILY, &blackout], "at 2090-02-01 03:00:00Z");
}

#[test]
fn per_host_locks_collide_only_on_a_common_host() {
    let on = |keys: &str| daily(&format!("run_on = \"every\"\n{keys}"));
    let (web, web_1, gpu) = (on("hosts = [\"web-*\"]"), on("hosts = [\"web-1\"]"), on("labels = [\"gpu\"]"));
    for pair in [[&web, &web_1], [&on(""), &gpu], [&on(""), &web]] {
        assert_warns("", &pair.map(String::as_str), "Jobs a and b share");
    }
    assert_eq!(check("", &[&web, &on("hosts = [\"db-*\", \"db-1\"]"), &gpu]), [""; 0]);
}

#[test]
fn a_counted_lock_needs_more_jobs_than_slots_at_one_time() {
    let table = "[locks.db]\nslots = 2\n";
    assert_eq!(check(table, &[DAILY, DAILY, "schedule = \"0 4 * * *\""]), [""; 0]);
    assert_warns(table, &[DAILY; 4], "which has 2 slots, and are due together at 2090-01-01 03:00:00Z, so 2 of them");
}

#[test]
fn an_unused_lock_table_is_reported_only_if_it_resembles_a_used_lock() {
    assert_warns("[locks.dbs]\nslots = 2\n", &[DAILY], ":8:8: locks.dbs: No job uses this lock");
    assert_eq!(check("[locks.deploy]\nslots = 2\n", &[DAILY]), [""; 0]);
    assert_eq!(check("[locks.db]\nslots = 2\n[locks.db2]\nslots = 2\n", &[DAILY]), [""; 0]);
}
