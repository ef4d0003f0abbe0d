//! What a schedule file holds that nobody else is to know is in no log, at whatever level, and in no answer.

use crate::operator::ask;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::Database;
use crate::support::wait::PATIENCE;

/// In the database's URL, in variables, in an address that is as good as a password, and in a file of variables.
const SECRET: &str = "hunter2";

#[test]
fn a_secret_is_in_no_log_and_in_no_answer_whether_the_database_is_there_or_not() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let url = proxy.url(database.url());
    let (scheme, rest) = url.split_once("://").unwrap();
    let (user, place) = rest.split_once('@').unwrap();
    let secrets = fleet.folder().join("secrets");
    std::fs::write(&secrets, format!("DB_PASSWORD={SECRET}\n")).unwrap();
    let keys = [
        &*format!("env = {{ API_TOKEN = {SECRET:?} }}"),
        &*format!("env_file = {secrets:?}"),
        &*format!("ping_url = \"http://127.0.0.1:1/{SECRET}\""),
    ];
    let schedule = Schedule::new(&fleet, &database)
        .url(format!("{scheme}://{user}:{SECRET}@{place}"))
        .job("works", EVERY_SECOND, "test $API_TOKEN = $DB_PASSWORD", &keys)
        .job("fails", EVERY_SECOND, "exit 3", &keys);
    fleet.start(&["a"], |host| schedule.on(host).replace("level = \"info\"", "level = \"trace\""));
    database.wait_for_run("works", "ends", |run| run.state == "succeeded");
    database.wait_for_run("fails", "ends", |run| run.state == "failed");
    fleet["a"].wait_for_event("ping.failed", |_| true);
    let config = fleet.config_path("a");
    let questions: [&[&str]; 14] = [
        &["status"],
        &["status", "--check"],
        &["status", "--json"],
        &["doctor"],
        &["doctor", "--json"],
        &["check"],
        &["env", "works"],
        &["runs"],
        &["runs", "show", "works"],
        &["why", "works", "today"],
        &["locks"],
        &["contention"],
        &["hosts"],
        &["trigger", "works", "--wait"],
    ];
    for mode in [Mode::Ok, Mode::Reset] {
        proxy.set(mode);
        for question in questions {
            let answer = ask(&config, question);
            assert!(!format!("{answer:?}").contains(SECRET), "{question:?}: {answer:?}");
        }
    }
    fleet["a"].wait_for_event("database.lost", |_| true);
    proxy.set(Mode::Ok);
    fleet["a"].wait_for_event("database.recovered", |_| true);
    fleet.drain_and_keep(PATIENCE);
    let lines = fleet["a"].log().lines();
    let telling = lines.iter().find(|line| line.to_string().contains(SECRET));
    assert!(telling.is_none(), "{telling:?}");
    // It says all that it can say, or this would show nothing.
    assert!(lines.iter().any(|line| line["level"] == "DEBUG"), "{lines:#?}");
}
