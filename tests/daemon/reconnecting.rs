//! A running daemon follows a promotion among the hosts of its URL, and a rotated password.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use chrono::Utc;
use tokio::runtime::Runtime;

use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const SESSIONS: &str = "FROM pg_stat_activity WHERE application_name LIKE 'cronlatch%'";

#[track_caller]
fn wait_for_new_success(database: &Database) {
    let since = Utc::now();
    database.wait_for_run("tick", "succeeds", |run| run.scheduled_at > since && run.state == "succeeded");
}

/// Promotes the synchronous standby after `fail` has made the primary unusable. A job runs throughout.
fn follow_promotion<T>(standby_first: bool, fail: impl FnOnce(&mut Cluster) -> T) {
    let (runtime, mut primary, mut fleet) = (Runtime::new().unwrap(), Cluster::start(), Fleet::new());
    let old = Database::postgres_in(&primary);
    let standby = runtime.block_on(primary.start_standby());
    let [old_host, new_host] = [&primary, &standby].map(|cluster| format!("127.0.0.1:{}", cluster.port()));
    let new = Database::at(old.url().replace(&old_host, &new_host));
    let hosts = if standby_first { format!("{new_host},{old_host}") } else { format!("{old_host},{new_host}") };
    let schedule = Schedule::new(&fleet, &old)
        .url(old.url().replace(&old_host, &hosts) + "&target_session_attrs=read-write")
        .timing(60_000, 1_000, 500)
        .job("tick", EVERY_SECOND, &short(&fleet), &[])
        .job("long", NEVER, &first_run_holds(&fleet, "long"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "long");
    wait_for_beat(&fleet, "long");
    wait_for_new_success(&old);

    let _failed = fail(&mut primary);
    runtime.block_on(standby.promote());
    wait_for_new_success(&new);
    let since = Utc::now();
    eventually("the lease is renewed on the new primary", WAIT_TIMEOUT, || {
        new.lock("job:long").unwrap().renewed_at > since
    });
    finish_first_runs(&fleet);
    assert_eq!(new.wait_for_run("long", "ends", |run| run.is_final()).state, "succeeded");
    assert_eq!(fleet["a"].log().events("database.behind"), Vec::<serde_json::Value>::new());
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_follows_a_promotion_after_the_primary_crashes() {
    follow_promotion(true, |primary| primary.stop(Shutdown::Immediate));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_follows_a_promotion_while_the_first_host_hangs() {
    follow_promotion(false, Cluster::pause_all);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_that_accepts_any_server_returns_to_the_restarted_primary() {
    let (mut primary, mut fleet) = (Cluster::start(), Fleet::new());
    let database = Database::postgres_in(&primary);
    let standby = primary.start_asynchronous_standby();
    let [first, second] = [&primary, &standby].map(|cluster| format!("127.0.0.1:{}", cluster.port()));
    let url = database.url().replace(&first, &format!("{first},{second}")) + "&target_session_attrs=any";
    let schedule = Schedule::new(&fleet, &database).url(url).job("tick", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    wait_for_new_success(&database);
    primary.stop(Shutdown::Fast);
    eventually("the daemon tries to write on the standby", WAIT_TIMEOUT, || {
        standby.log().contains("read-only transaction")
    });
    primary.start_again();
    wait_for_new_success(&database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_rotated_password_is_reported_and_then_read_from_the_file() {
    let (mut cluster, mut fleet) = (Cluster::start(), Fleet::new());
    let database = Database::postgres_in(&cluster);
    let set_password = |password: &str| format!("SET password_encryption = md5; ALTER USER app PASSWORD '{password}'");
    database.execute(&format!("CREATE USER app SUPERUSER; {}", set_password("hunter2-old")));
    fs::write(cluster.folder().join("data/pg_hba.conf"), "host all app all md5\nhost all all all trust\n").unwrap();
    cluster.restart(Shutdown::Fast);
    let file = fleet.folder().join("password");
    fs::write(&file, "\u{feff}hunter2-old\r\n").unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
    let schedule = Schedule::new(&fleet, &database).url(database.url().replacen("postgres@", "app@", 1));
    let schedule = schedule.job("tick", EVERY_SECOND, "true", &[]);
    let key = format!("[database]\npassword_file = {file:?}\n");
    fleet.start(&["a"], |host| schedule.on(host).replace("[database]\n", &key));
    wait_for_new_success(&database);
    let disconnect = || database.query(&format!("SELECT pg_terminate_backend(pid)::text {SESSIONS}"));

    // A file that is being rewritten does not interrupt the daemon.
    fs::write(&file, "").unwrap();
    disconnect();
    wait_for_new_success(&database);

    fs::write(&file, "hunter2-old\n").unwrap();
    database.execute(&set_password("hunter2-new"));
    disconnect();
    let advice = format!("password authentication failed for user \"app\"; correct the password in {}", file.display());
    fleet["a"]
        .wait_for_event("database.authentication_failed", |event| event["reason"].as_str().unwrap().contains(&advice));

    fs::write(&file, "hunter2-new\n").unwrap();
    wait_for_new_success(&database);
    assert!(fleet["a"].log().lines().iter().all(|line| !line.to_string().contains("hunter2")));
}
