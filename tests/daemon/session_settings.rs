//! A PostgreSQL session whose settings or privileges would let a job run twice, or halt the other hosts.

use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::pgbouncer::Pgbouncer;
use crate::support::postgres::Cluster;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};

const IGNORES_OPTIONS: &str = "ignore_startup_parameters = extra_float_digits, options\n";

fn with_keys(config: &str, keys: &str) -> String {
    config.replace("[database]\n", &format!("[database]\n{keys}\n"))
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn claims_are_durable_although_the_server_commits_asynchronously() {
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    let setup = Fleet::new();
    setup.configure("a", &Schedule::new(&setup, &database).job("job", NEVER, "true", &[]).on("a"));
    assert_eq!(run_cli(&setup.config_path("a"), &["migrate"]).code, 0);
    database.execute(
        "ALTER ROLE postgres SET synchronous_commit = off;
         CREATE TABLE levels (job text, level text);
         CREATE FUNCTION note_level() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
             INSERT INTO public.levels VALUES (NEW.job, current_setting('synchronous_commit')); RETURN NULL;
         END $$;
         CREATE CONSTRAINT TRIGGER note_level AFTER INSERT OR UPDATE ON runs INITIALLY DEFERRED
             FOR EACH ROW EXECUTE FUNCTION note_level()",
    );
    let pooler = Pgbouncer::before_with(&cluster, 4, IGNORES_OPTIONS);
    let pooled = pooler.url(database.url(), &cluster);
    for (job, url, keys) in [("direct", database.url(), ""), ("pooled", pooled.as_str(), "pooler = true")] {
        let mut fleet = Fleet::new();
        let schedule = Schedule::new(&fleet, &database).url(url).job(job, EVERY_SECOND, "true", &[]);
        fleet.start(&[job], |host| with_keys(&schedule.on(host), keys));
        database.wait_for_run(job, "succeeds", |run| run.state == "succeeded");
        assert_eq!(database.query(&format!("SELECT DISTINCT level FROM levels WHERE job = '{job}'")), ["on"]);
    }

    let fleet = Fleet::new();
    fleet.configure("a", &Schedule::new(&fleet, &database).url(&pooled).job("job", NEVER, "true", &[]).on("a"));
    let refused = run_cli(&fleet.config_path("a"), &["status"]);
    assert!(refused.code == 69 && refused.stderr.contains("`pooler = true`"), "{refused:?}");
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn a_session_that_a_pooler_has_left_in_another_schema_is_refused() {
    let database = Database::empty_postgres();
    let pooler = Pgbouncer::before_with(Cluster::shared(), 4, IGNORES_OPTIONS);
    let pooled = pooler.url(database.url(), Cluster::shared());
    let separator = if pooled.contains('?') { '&' } else { '?' };
    let in_url = format!("{pooled}{separator}options=-csearch_path%3Dscheduler");
    let fleet = Fleet::new();
    for (url, keys, fix) in [
        (&pooled, "schema = 'scheduler'", "`pooler = true`"),
        (&in_url, "", "`pooler = true`"),
        (&in_url, "pooler = true", "set `schema`"),
    ] {
        let schedule = Schedule::new(&fleet, &database).url(url).job("job", NEVER, "true", &[]);
        fleet.configure("a", &with_keys(&schedule.on("a"), keys));
        for command in ["migrate", "status", "doctor"] {
            let answer = run_cli(&fleet.config_path("a"), &[command]);
            let printed =
                format!("{} {}", answer.stdout, answer.stderr).split_whitespace().collect::<Vec<_>>().join(" ");
            assert!(answer.code != 0 && printed.contains("configured schema") && printed.contains(fix), "{answer:?}");
        }
    }
    assert_eq!(database.query("SELECT count(*)::text FROM pg_class WHERE relname = 'cronlatch_schema'"), ["0"]);
}

/// Only PostgreSQL 18 and later hide the sequence's position instead of raising an error.
#[test]
#[ignore = "needs PostgreSQL"]
fn a_host_without_the_grant_on_the_sequence_fails_alone() {
    let cluster = Cluster::start();
    let database = Database::postgres_in(&cluster);
    let mut fleet = Fleet::new();
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("tick", "succeeds", |run| run.state == "succeeded");
    database.execute("CREATE ROLE newcomer LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO newcomer");
    fleet.configure("b", &schedule.url(database.url().replace("postgres@", "newcomer@")).on("b"));
    fleet.launch("b");
    let names_grant = |event: &serde_json::Value| event.to_string().contains("GRANT USAGE ON SEQUENCE fencing_tokens");
    fleet["b"].wait_for_event("database.not_reached", names_grant);
    let refused_at = chrono::Utc::now();
    database.wait_for_run("tick", "still succeeds", |run| run.scheduled_at > refused_at && run.state == "succeeded");
    assert!(database.rows("restores").is_empty());
}
