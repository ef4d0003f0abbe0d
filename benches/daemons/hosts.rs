//! What it costs that many hosts are eligible for each trigger.

use std::thread;
use std::time::Duration;

use crate::compare::{Bound, figure, note, percentile};
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::WAIT_TIMEOUT;
use crate::{IS_SMOKE_TEST, server};

const HOSTS: usize = if IS_SMOKE_TEST { 3 } else { 50 };
const SECONDS: usize = if IS_SMOKE_TEST { 3 } else { 20 };

fn start(fleet: &mut Fleet, schedule: &Schedule) {
    let names: Vec<String> = (0..HOSTS).map(|host| format!("host-{host}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    fleet.start(&names[..1], |host| schedule.on(host));
    fleet.wait_until_up();
    fleet.start(&names[1..], |host| schedule.on(host));
    fleet.wait_until_up();
}

/// Measures the overhead of every host being eligible for every trigger.
pub fn claims() {
    const JOBS: usize = 20;
    let cluster = server::start();
    let mut fleet = Fleet::new();
    let database = server::database(&cluster);
    let mut schedule = Schedule::new(&fleet, &database).timing(180_000, 30_000, 15_000);
    for job in 0..JOBS {
        schedule = schedule.job(&format!("job-{job}"), EVERY_SECOND, "true", &[]);
    }
    start(&mut fleet, &schedule);
    let runs = || server::number(&database, "SELECT count(*)::text FROM runs");
    // Each host learns of the others at its heartbeat, every 30 seconds.
    thread::sleep(Duration::from_secs(if IS_SMOKE_TEST { 1 } else { 40 }));
    database.query("SELECT pg_stat_statements_reset()::text");
    let claims = || server::statements(&database, "%cronlatch_claim_%");
    let lookups = || server::statements(&database, "%SELECT i.place%");
    let (mut before, mut claims_per_trigger, mut lookups_per_trigger) =
        ((claims(), lookups(), runs()), Vec::new(), Vec::new());
    for _ in 0..SECONDS {
        thread::sleep(Duration::from_secs(1));
        let now = (claims(), lookups(), runs());
        let triggers = (now.2 - before.2).max(1.0);
        claims_per_trigger.push((now.0 - before.0) / triggers);
        lookups_per_trigger.push((now.1 - before.1) / triggers);
        before = now;
    }
    let of = format!("a trigger, {HOSTS} hosts, {JOBS} triggers a second, median");
    figure(&format!("claims {of}"), percentile(&mut claims_per_trigger, 50), "", Bound::AtMost(1.5));
    note(&format!("looks whether it is claimed {of}"), format!("{:.2}", percentile(&mut lookups_per_trigger, 50)));
    server::explain(&database);
    fleet.drain(WAIT_TIMEOUT);
    let errors = cluster.errors_in_log();
    figure(&format!("errors in the server's log, {HOSTS} hosts"), errors.len() as f64, "", Bound::AtMost(0.0));
    errors.iter().take(5).for_each(|error| eprintln!("{error}"));
}
