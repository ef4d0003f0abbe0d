//! `[database] schema` keeps the tables apart from those of an application in the same database.

use std::process::Command;

use super::{refused, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::pgbouncer::Pgbouncer;
use crate::support::postgres::Cluster;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const APPLICATION: &str = "CREATE TABLE jobs (title text); INSERT INTO jobs VALUES ('theirs'); CREATE TABLE runs ()";
const SCHEMA: &str = "schema = \"Cron-Latch\"";

fn configure(fleet: &Fleet, host: &str, schedule: &Schedule, url: &str, keys: &str) {
    fleet
        .configure(host, &schedule.clone().url(url).on(host).replace("[database]\n", &format!("[database]\n{keys}\n")));
}

fn assert_untouched(database: &Database) {
    let objects = "SELECT relname::text FROM pg_class WHERE relnamespace = 'public'::regnamespace \
                   UNION SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY 1";
    assert_eq!(database.query(objects), ["jobs", "runs"]);
    assert_eq!(database.query("SELECT title FROM jobs"), ["theirs"]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_collision_suggests_a_schema_and_the_roles_script_supports_it() {
    let (cluster, mut fleet) = (Cluster::start(), Fleet::new());
    let database = Database::postgres_in(&cluster);
    database.execute(APPLICATION);
    let schedule = Schedule::new(&fleet, &database).job("manual", NEVER, "true", &[]);
    configure(&fleet, "owner", &schedule, database.url(), "");
    let message = refused(&fleet.config_path("owner"), &["migrate"], 69);
    assert!(message.contains("`schema = \"cronlatch\"`") && message.contains("contains: jobs, runs"), "{message}");
    assert_untouched(&database);

    database.execute("CREATE ROLE owner LOGIN");
    configure(&fleet, "owner", &schedule, &database.url().replacen("postgres@", "owner@", 1), SCHEMA);
    let message = refused(&fleet.config_path("owner"), &["migrate"], 69);
    assert!(message.contains("CREATE SCHEMA NAME AUTHORIZATION ROLE"), "{message}");
    database.execute("CREATE SCHEMA \"Cron-Latch\" AUTHORIZATION owner; GRANT CREATE ON SCHEMA public TO PUBLIC");
    assert_eq!(run_cli(&fleet.config_path("owner"), &["migrate"]).code, 0);

    configure(&fleet, "stray", &schedule, database.url(), "");
    let message = refused(&fleet.config_path("stray"), &["migrate"], 69);
    assert!(message.contains("already has tables in schema \"Cron-Latch\""), "{message}");

    database.execute(include_str!("../../config/postgresql-roles.sql"));
    database.execute("CREATE ROLE web_1 LOGIN IN ROLE cronlatch_daemon");
    configure(&fleet, "a", &schedule, &database.url().replacen("postgres@", "web_1@", 1), SCHEMA);
    fleet.launch("a");
    fleet.wait_until_up();
    for arguments in [&["trigger", "manual", "--wait"][..], &["status"], &["doctor"]] {
        let output = run_cli(&fleet.config_path("a"), arguments);
        assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
    }
    assert_untouched(&database);
    let privileges = "SELECT (has_table_privilege('web_1', 'jobs', 'SELECT'), has_schema_privilege('owner', 'public', 'CREATE'))::text";
    assert_eq!(database.query(privileges), ["(f,t)"]);
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn the_schema_is_created_and_selected_behind_a_pooler() {
    let (database, mut fleet) = (Database::empty_postgres(), Fleet::new());
    database.execute(APPLICATION);
    let pooler = Pgbouncer::before_with(Cluster::shared(), 2, "ignore_startup_parameters = extra_float_digits");
    let url = pooler.url(database.url(), Cluster::shared());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    configure(&fleet, "a", &schedule, &url, &format!("{SCHEMA}\npooler = true"));
    assert!(refused(&fleet.config_path("a"), &["migrate"], 78).contains("Set `direct_url`"));

    configure(&fleet, "a", &schedule, &url, &format!("{SCHEMA}\npooler = true\ndirect_url = {:?}", database.url()));
    fleet.launch("a");
    eventually("a run succeeds", WAIT_TIMEOUT, || {
        run_cli(&fleet.config_path("a"), &["runs"]).stdout.contains("succeeded")
    });
    assert_ne!(database.query("SELECT count(*)::text FROM \"Cron-Latch\".runs"), ["0"]);
    // The application shares the pooler's sessions, so the setting must not outlive a transaction.
    assert_untouched(&Database::at(url));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_first_migration_that_is_still_running_in_another_schema_prevents_a_second_cluster() {
    let (database, fleet) = (Database::empty_postgres(), Fleet::new());
    database.execute("CREATE SCHEMA other; CREATE TABLE other.cronlatch_schema ()");
    let schedule = Schedule::new(&fleet, &database);
    configure(&fleet, "a", &schedule, database.url(), "");
    assert!(refused(&fleet.config_path("a"), &["migrate"], 69).contains("already has tables in schema other"));
    configure(&fleet, "a", &schedule, database.url(), "schema = \"public\"");
    assert_eq!(run_cli(&fleet.config_path("a"), &["migrate"]).code, 0);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_roles_script_keeps_the_privileges_of_an_application_in_the_same_schema() {
    let (cluster, fleet) = (Cluster::start(), Fleet::new());
    let database = Database::postgres_in(&cluster);
    database.execute("CREATE ROLE shop; CREATE TABLE invoices (); GRANT SELECT ON invoices TO PUBLIC; GRANT CREATE ON SCHEMA public TO PUBLIC");
    configure(&fleet, "owner", &Schedule::new(&fleet, &database), database.url(), "");
    assert_eq!(run_cli(&fleet.config_path("owner"), &["migrate"]).code, 0);
    let may_create = || {
        database.execute(include_str!("../../config/postgresql-roles.sql"));
        database.query("SELECT has_schema_privilege('shop', 'public', 'CREATE')::text")
    };
    assert_eq!(may_create(), ["true"]);
    database.execute("DROP TABLE invoices");
    assert_eq!(may_create(), ["false"]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn runs_finish_after_the_manuals_steps_for_renaming_the_schema() {
    let (database, mut fleet) = (Database::empty_postgres(), Fleet::new());
    let schedule = Schedule::new(&fleet, &database).job("manual", NEVER, "true", &[]);
    configure(&fleet, "a", &schedule, database.url(), "schema = \"cronlatch\"");
    assert_eq!(run_cli(&fleet.config_path("a"), &["migrate"]).code, 0);

    let mut blocks = include_str!("../../docs/database.md").split("```");
    let steps = blocks.find(|block| block.contains("ALTER SCHEMA")).unwrap().trim_start_matches("sql");
    let script = fleet.folder().join("rename.sql");
    std::fs::write(&script, steps.replace("'scheduler'", "'Cron-Latch'")).unwrap();
    let mut psql = Command::new(Cluster::shared().bin().join("psql"));
    let output = psql.args([database.url(), "-X", "-v", "ON_ERROR_STOP=1", "-f"]).arg(script).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let stale = "SELECT proname::text FROM pg_proc WHERE proconfig::text LIKE '%search_path=cronlatch%'";
    assert_eq!(database.query(stale), [""; 0]);

    configure(&fleet, "a", &schedule, database.url(), SCHEMA);
    fleet.launch("a");
    fleet.wait_until_up();
    assert_eq!(run_cli(&fleet.config_path("a"), &["trigger", "manual", "--wait"]).code, 0);
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(database.query("SELECT name FROM \"Cron-Latch\".former_daemons WHERE name = 'a'"), ["a"]);
}
