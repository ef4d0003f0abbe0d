//! Two daemons on a real Patroni cluster, through a switchover, a failover, and a failover that loses commits.
//!
//! Patroni, HAProxy and the leases have their usual timing, so each test takes a minute or two. The tests print the
//! pauses that `docs/failover.md` reports, and assert nothing about them.
#![expect(clippy::print_stdout, reason = "the figures are shown with --nocapture")]

mod cluster;

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

use serde_json::Value;

use self::cluster::{Patroni, Replication, Route};
use crate::support::cli::run_cli;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::machine::uptime;
use crate::support::receiver::{Receiver, Request};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

const HOSTS: [&str; 2] = ["a", "b"];

/// Longer than the default `ttl`, for which a job is blocked if the release of its lock was lost.
const RESUME_TIMEOUT: Duration = Duration::from_secs(240);

/// Longer than the default heartbeat, and than `alert_if_no_success` below.
const ALERT_TIMEOUT: Duration = Duration::from_secs(120);

/// The daemons, their webhook and their database. The job `tick` is due every second.
struct Deployment {
    fleet: Fleet,
    receiver: Receiver,
    patroni: Patroni,
}

impl Deployment {
    fn start(replication: Replication, route: Route) -> Self {
        let (patroni, receiver, mut fleet) = (Patroni::start(replication), Receiver::start(|_, _| 204), Fleet::new());
        let ledger = fleet.ledger();
        let until_released = format!("{}; mark start; until [ -e release ]; do sleep 0.2; done", ledger.prelude());
        // The limit is longer than a failover, so that only a halt exceeds it.
        let alerts = ["notify = ['hook']", "alert_if_no_success = '60s'"];
        let schedule = Schedule::new(&fleet, &Database::at(patroni.url(route)))
            .timing(180_000, 30_000, 15_000)
            .job("tick", EVERY_SECOND, &ledger.job(Duration::from_millis(100)), &alerts)
            .job("long", NEVER, &until_released, &[])
            .job("on-a", NEVER, &ledger.job(Duration::ZERO), &["hosts = 'a'"])
            .job("on-b", NEVER, &ledger.job(Duration::ZERO), &["hosts = 'b'"]);
        fleet.start(&HOSTS, |host| {
            let config = schedule.on(host).replacen("[daemon]\n", "[daemon]\nnotify = ['hook']\n", 1);
            format!("{config}\n[notify.hook]\nurl = {:?}\n", receiver.url)
        });
        fleet.wait_until_up();
        let deployment = Self { fleet, receiver, patroni };
        deployment.wait_for_ticks();
        deployment
    }

    #[track_caller]
    fn succeed(&self, arguments: &[&str]) -> String {
        let answer = run_cli(&self.fleet.config_path("a"), arguments);
        assert_eq!(answer.code, 0, "{answer:?}");
        answer.stdout
    }

    /// The times since boot at which a job's processes started.
    fn starts(&self, job: &str) -> Vec<Duration> {
        let entries = self.fleet.ledger().read();
        entries.marked(Mark::Start).filter(|entry| entry.job == job).map(|entry| entry.at).collect()
    }

    fn wait_for_ticks(&self) {
        let before = self.starts("tick").len();
        eventually("five more runs start", RESUME_TIMEOUT, || self.starts("tick").len() >= before + 5);
    }

    fn run_a_job_on_each_host(&self) {
        for host in HOSTS {
            self.succeed(&["trigger", &format!("on-{host}"), "--wait"]);
        }
    }

    fn alerts(&self, event: &str) -> Vec<Request> {
        self.receiver.requests().into_iter().filter(|request| request.json()["event"] == event).collect()
    }

    #[track_caller]
    fn wait_for_alert(&self, event: &str) -> Request {
        eventually_some(format!("the webhook gets {event}"), ALERT_TIMEOUT, || self.alerts(event).into_iter().next())
    }

    /// Stops the daemons and checks what the jobs recorded.
    fn assert_guarantees(&mut self) {
        self.fleet.drain_and_keep(WAIT_TIMEOUT);
        let entries = self.fleet.ledger().read();
        entries.assert_each_trigger_ran_once();
        entries.assert_locks_held();
    }

    fn longest_pause(&self) -> Duration {
        self.starts("tick").windows(2).map(|pair| pair[1].saturating_sub(pair[0])).max().unwrap()
    }
}

/// Replaces the primary without losing a commit. A running job must survive, and both hosts must resume unaided.
fn jobs_continue(name: &str, route: Route, fault: fn(&Patroni)) {
    let mut deployment = Deployment::start(Replication::Synchronous, route);
    deployment.fleet.trigger("a", "long");
    eventually("the long job starts", WAIT_TIMEOUT, || !deployment.starts("long").is_empty());

    let fault_at = Instant::now();
    fault(&deployment.patroni);
    deployment.patroni.wait_for_promotion();
    let promotion = fault_at.elapsed();
    deployment.wait_for_ticks();
    deployment.patroni.wait_until_the_former_primary_is_unrouted();
    deployment.run_a_job_on_each_host();

    fs::write(deployment.fleet.folder().join("release"), "").unwrap();
    let long = deployment.patroni.new_primary().wait_for_run("long", "ends", Run::is_final);
    assert_eq!(long.state, "succeeded", "{long:?}");
    deployment.assert_guarantees();
    for daemon in deployment.fleet.daemons() {
        assert_eq!(daemon.log().events("database.behind"), [] as [Value; 0]);
    }
    let pause = deployment.longest_pause();
    println!("{name}, {route:?}: promoted after {promotion:.1?}; jobs paused for {pause:.1?}");
}

fn jobs_halt_until_the_repair(route: Route) {
    let mut deployment = Deployment::start(Replication::Asynchronous, route);
    deployment.patroni.stall_replication();
    // A host that has seen no lost grant could start jobs until the other one has checked.
    deployment.run_a_job_on_each_host();
    deployment.wait_for_ticks();

    let fault_at = Instant::now();
    deployment.patroni.kill_primary();
    deployment.patroni.wait_for_promotion();
    let (promoted_at, halted_at) = (Instant::now(), uptime());
    let behind = deployment.wait_for_alert("database_behind");
    assert!(behind.json()["text"].as_str().unwrap().contains("migrate --after-restore"), "{behind:?}");
    assert_eq!(deployment.wait_for_alert("overdue").json()["job"], "tick");
    assert!(deployment.succeed(&["status"]).starts_with("BEHIND"));
    assert!(deployment.starts("tick").iter().all(|at| *at < halted_at), "a job started during the halt");
    assert!(deployment.alerts("database_restored").is_empty());

    // No job is running, so the default hold of three minutes is not needed.
    deployment.succeed(&["migrate", "--after-restore", "--hold", "0s"]);
    let (repaired_at, repaired_uptime) = (Instant::now(), uptime());
    deployment.wait_for_ticks();
    let restored = deployment.wait_for_alert("database_restored");
    assert_eq!(restored.json()["incident"], behind.json()["incident"]);
    assert_eq!(deployment.wait_for_alert("recovery").json()["job"], "tick");
    deployment.run_a_job_on_each_host();
    deployment.assert_guarantees();
    for event in ["database_behind", "database_restored"] {
        let alerts = deployment.alerts(event);
        let ids: BTreeSet<_> = alerts.iter().map(|alert| alert.json()["notification_id"].to_string()).collect();
        assert_eq!(ids.len(), 1, "the cluster sends {event} once: {alerts:#?}");
    }

    let resumed_at = deployment.starts("tick").into_iter().find(|at| *at >= halted_at).unwrap();
    println!(
        "lost commits, {route:?}: promoted after {:.1?}, and database_behind came {:.1?} later; after the repair, \
         jobs resumed in {:.1?} and database_restored came in {:.1?}; jobs paused for {:.1?}",
        promoted_at - fault_at,
        behind.received_at.saturating_duration_since(promoted_at),
        resumed_at.saturating_sub(repaired_uptime),
        restored.received_at.saturating_duration_since(repaired_at),
        deployment.longest_pause(),
    );
}

#[test]
#[ignore = "needs --long, PostgreSQL and Patroni"]
fn jobs_continue_after_a_switchover_through_haproxy() {
    jobs_continue("switchover", Route::Haproxy, Patroni::switch_over);
}

#[test]
#[ignore = "needs --long, PostgreSQL and Patroni"]
fn jobs_continue_after_the_primary_is_killed_through_haproxy() {
    jobs_continue("killed primary", Route::Haproxy, Patroni::kill_primary);
}

#[test]
#[ignore = "needs --long, PostgreSQL and Patroni"]
fn promoting_a_lagging_standby_halts_jobs_and_alerts_through_haproxy() {
    jobs_halt_until_the_repair(Route::Haproxy);
}

#[test]
#[ignore = "needs --long, PostgreSQL and Patroni"]
fn jobs_continue_after_a_switchover_with_a_host_list() {
    jobs_continue("switchover", Route::HostList, Patroni::switch_over);
}

#[test]
#[ignore = "needs --long, PostgreSQL and Patroni"]
fn jobs_continue_after_the_primary_is_killed_with_a_host_list() {
    jobs_continue("killed primary", Route::HostList, Patroni::kill_primary);
}

#[test]
#[ignore = "needs --long, PostgreSQL and Patroni"]
fn promoting_a_lagging_standby_halts_jobs_and_alerts_with_a_host_list() {
    jobs_halt_until_the_repair(Route::HostList);
}
