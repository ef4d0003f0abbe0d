//! `cronlatch migrate --from`. `compat/copying.rs` compares every table of a copy with its source.

use std::fs;
use std::process::Stdio;

use chrono::Utc;

use crate::support::cli::{command, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::pgbouncer::Pgbouncer;
use crate::support::postgres::Cluster;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// One host with a migrated SQLite database, and an empty PostgreSQL database.
struct Move {
    fleet: Fleet,
    schedule: Schedule,
    source: String,
    target: Database,
}

impl Move {
    fn new() -> Self {
        let fleet = Fleet::new();
        let source = Database::empty_sqlite_in(fleet.folder());
        let schedule = Schedule::new(&fleet, &source).job("tick", NEVER, "true", &[]).job("idle", NEVER, "true", &[]);
        let new = Self { fleet, schedule, source: source.url().to_owned(), target: Database::empty_postgres() };
        new.configure(&new.source, "");
        new.succeed(&["migrate"]);
        new
    }

    /// `keys` are further lines of `[database]`.
    fn configure(&self, url: &str, keys: &str) {
        let text = self.schedule.clone().url(url).on("a");
        self.fleet.configure("a", &text.replace("[daemon]", &format!("{keys}\n[daemon]")));
    }

    fn start_on(&mut self, url: &str) {
        self.configure(url, "");
        self.fleet.launch("a");
    }

    /// The connection is closed afterwards, because an open one would block the copy.
    fn change_source(&self, script: &str) {
        Database::at(self.source.clone()).execute(script);
    }

    fn run(&self, arguments: &[&str]) -> CommandOutput {
        run_cli(&self.fleet.config_path("a"), arguments)
    }

    #[track_caller]
    fn succeed(&self, arguments: &[&str]) -> CommandOutput {
        let output = self.run(arguments);
        assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
        output
    }

    #[track_caller]
    fn assert_refused(&self, source: &str, code: i32, part: &str) {
        let output = self.run(&["migrate", "--from", source]);
        assert!(output.code == code && output.stderr.contains(part), "{part}: {output:?}");
        assert!(!output.stderr.contains("hunter2"), "{output:?}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_continues_on_the_copy_and_halts_on_the_source() {
    let mut it = Move::new();
    let (source, target) = (it.source.clone(), it.target.url().to_owned());
    it.start_on(&source);
    it.fleet.wait_until_up();
    it.succeed(&["trigger", "tick", "--wait"]);
    it.succeed(&["pause", "idle"]);
    it.configure(&target, "");
    it.assert_refused(&source, 78, "a daemon or another process has it open");
    assert!(it.target.query("SELECT tablename::text FROM pg_tables WHERE schemaname = 'public'").is_empty());
    // The row that a crashed daemon leaves in `hosts` does not prevent the copy.
    it.fleet["a"].kill9();
    let copied = it.succeed(&["migrate", "--from", &source]);
    assert!(copied.stderr.contains("runs: 1 of 1\n"), "{copied:?}");
    assert!(copied.stdout.contains("Fencing tokens continue after 1."), "{copied:?}");
    it.assert_refused(&source, 78, "the database is not empty");

    it.start_on(&target);
    it.fleet.wait_until_up();
    it.succeed(&["trigger", "tick", "--wait"]);
    assert_eq!(it.target.runs().iter().map(|run| run.token).collect::<Vec<_>>(), [Some(1), Some(2)]);
    assert_eq!(it.run(&["trigger", "idle"]).code, 1, "the job is still paused");
    for event in ["database.behind", "database.changed"] {
        assert!(it.fleet["a"].log().events(event).is_empty(), "{event}");
    }

    it.start_on(&source);
    it.fleet["a"].wait_for_event("database.behind", |event| event["highest_token"] == 2);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_on_a_different_database_names_the_command_once() {
    let mut it = Move::new();
    let (source, target) = (it.source.clone(), it.target.url().to_owned());
    let mut warnings_on = |url: &str| {
        it.start_on(url);
        it.fleet.wait_until_up();
        it.fleet["a"].log().events("database.changed")
    };
    assert!(warnings_on(&source).is_empty());
    let warnings = warnings_on(&target);
    let [warning] = &warnings[..] else { panic!("{warnings:?}") };
    assert!(warning["message"].as_str().unwrap().contains(&format!("migrate --from {source}`")), "{warning}");
    assert!(warning["previous"].as_str().unwrap().ends_with("/cronlatch.db"), "{warning}");
    assert!(warnings_on(&target).is_empty());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_interrupted_copy_can_be_repeated_and_queues_no_alerts() {
    let it = Move::new();
    let now = Utc::now().format("'%Y-%m-%dT%H:%M:%S%.3fZ'");
    it.change_source(&format!(
        "INSERT INTO jobs (name, digest) VALUES ('tick', 'd');
         INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at)
         VALUES ('tick', 'missed', 'too_old', {now}, {now}, 1, {now});
         INSERT INTO subscriptions VALUES ('tick', 'd', 0);
         UPDATE fencing_tokens SET last = 5000000000"
    ));
    it.configure(it.target.url(), "");
    it.succeed(&["migrate"]);
    // `doctor` leaves a lock behind, which does not count as use.
    it.run(&["doctor"]);
    assert_eq!(it.target.rows("distributed_locks").len(), 1);

    // Stops the copy after it has written all rows and advanced the sequences.
    it.target.execute(
        "CREATE FUNCTION stall() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
             IF current_query() LIKE '%ENABLE TRIGGER%' THEN PERFORM pg_sleep(600); END IF; END $$;
         CREATE EVENT TRIGGER stall ON ddl_command_start EXECUTE FUNCTION stall()",
    );
    let arguments = ["migrate", "--from", &it.source];
    let mut copy = command(&it.fleet.config_path("a"), &arguments).stderr(Stdio::null()).spawn().unwrap();
    let stalled = "FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'";
    eventually("the copy stalls", WAIT_TIMEOUT, || !it.target.query(&format!("SELECT pid::text {stalled}")).is_empty());
    copy.kill().unwrap();
    copy.wait().unwrap();
    it.target.execute(&format!("SELECT pg_terminate_backend(pid) {stalled}; DROP EVENT TRIGGER stall"));
    assert!(it.target.rows("jobs").is_empty());

    assert!(it.succeed(&arguments).stdout.contains("Fencing tokens continue after 5000000000."));
    assert_eq!(it.target.query("SELECT nextval('fencing_tokens')::text"), ["5000000001"]);
    assert_eq!((it.target.rows("trigger_ranges").len(), it.target.rows("notifications").len()), (1, 0));
    it.target.execute(&format!(
        "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at)
         VALUES ('tick', 'missed', 'too_old', {now}, {now}, 1, {now})"
    ));
    assert_eq!(it.target.rows("notifications").len(), 1, "the triggers work again");
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn any_text_and_the_cluster_name_arrive_in_a_schema_behind_a_pooler() {
    let it = Move::new();
    // The long values span several batches.
    it.change_source(
        r#"UPDATE cronlatch_schema SET cluster = 'production';
           INSERT INTO jobs (name, digest, paused_reason) VALUES
               ('a', '', NULL), ('b', hex(zeroblob(600000)), ''), ('c', hex(zeroblob(600000)), '\N'),
               ('d', '', 'é, "x"' || char(13, 10) || '\.' || char(10)), ('e', '', 'a' || char(0) || 'b')"#,
    );
    let pooler = Pgbouncer::before(Cluster::shared(), 2);
    let keys = format!("pooler = true\nschema = \"Cron\"\ndirect_url = {:?}", it.target.url());
    it.configure(&pooler.url(it.target.url(), Cluster::shared()), &keys);
    it.succeed(&["migrate", "--from", &it.source]);
    assert_eq!(
        it.target
            .query(r#"SELECT length(digest) || coalesce(':' || paused_reason, '') FROM "Cron".jobs ORDER BY name"#),
        ["0", "1200000:", "1200000:\\N", "0:é, \"x\"\r\n\\.\n", "0:a\\u{0}b"]
    );
    assert_eq!(it.target.query(r#"SELECT cluster FROM "Cron".cronlatch_schema"#), ["production"]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_unsuitable_source_or_target_is_refused_with_the_fix() {
    let it = Move::new();
    it.assert_refused(&it.source, 78, "set `database.url` to the new database");
    it.configure(it.target.url(), "cluster = \"staging\"");
    it.assert_refused("postgres://u:hunter2@127.0.0.1/d", 64, "must be a SQLite URL");
    let other = it.fleet.folder().join("other.db");
    let other_url = format!("sqlite://{}", other.display());
    it.assert_refused(&other_url, 69, "other.db does not exist; correct `--from`");
    fs::write(&other, "").unwrap();
    it.assert_refused(&other_url, 78, "it is not a cronlatch database");
    it.change_source("UPDATE cronlatch_schema SET cluster = 'production'");
    it.assert_refused(&it.source, 78, "it belongs to cluster \"production\"");
    it.change_source("UPDATE cronlatch_schema SET cluster = NULL, version = version + 1");
    it.assert_refused(&it.source, 78, "a newer version of cronlatch");
}
