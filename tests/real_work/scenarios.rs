//! What each recipe is put through.

use std::time::Duration;

use chrono::TimeDelta;

use super::deployment::{Deployment, Manager, Timing};
use super::recipe::Recipe;
use super::service::Service;
use crate::support::database::Run;
use crate::support::output::CommandOutput;
use crate::support::proxy::Mode;
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// How long work must outlive its client to show that only `on_stop` ends it.
const SURVIVAL: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Timeout,
    Cancel,
    LostLease,
    /// SIGKILL to the daemon alone.
    KillDaemon,
    /// SIGKILL to the daemon, the fork server and the shim.
    KillAll,
}

impl Fault {
    fn timing(self) -> Timing {
        let short = Timing::short();
        if self == Self::Timeout { Timing { timeout: short.on_stop_timeout, ..short } } else { short }
    }

    fn inject(self, deployment: &Deployment, run: &Run) {
        match self {
            Self::Timeout => {}
            Self::Cancel => deployment.must(&["cancel", &run.id]),
            Self::LostLease => deployment.proxy.set(Mode::Stall),
            Self::KillDaemon => deployment.kill_daemon(),
            Self::KillAll => deployment.kill_all(),
        }
    }
}

/// The work is gone before the next job gets the lock. If the shim survives, it is also gone before the lock expires.
pub fn stop_with_on_stop(recipe: Recipe, manager: Manager, fault: Fault) {
    let mut deployment = Deployment::start(recipe, manager, fault.timing());
    let run = deployment.start_work();
    deployment.must(&["trigger", "next"]);
    fault.inject(&deployment, &run);
    let reasons: &[&str] = match (fault, manager) {
        (Fault::Timeout, _) => &["timeout"],
        (Fault::Cancel, _) => &["cancelled"],
        (Fault::LostLease, _) => {
            deployment.service.wait_for_work(0);
            deployment.assert_lock_is_held_by(&run);
            deployment.proxy.set(Mode::Ok);
            &["lease_lost"]
        }
        (Fault::KillDaemon, Manager::None) => {
            deployment.service.wait_for_work(0);
            deployment.assert_lock_is_held_by(&run);
            deployment.restart();
            &["daemon_lost"]
        }
        // The shim may start the command before systemd kills it.
        (Fault::KillDaemon, Manager::Systemd) => &["daemon_lost", "lost"],
        (Fault::KillAll, Manager::None) => {
            stays("the work outlives cronlatch", SURVIVAL, || deployment.service.work().len() == 1);
            deployment.restart();
            &["lost"]
        }
        (Fault::KillAll, Manager::Systemd) => &["lost"],
    };
    deployment.assert_next_finds_nothing();
    let stops = deployment.stops();
    assert!(reasons.iter().any(|reason| stops.first() == Some(&format!("{} {reason} a", run.id))), "{stops:?}");
    if matches!(fault, Fault::Timeout | Fault::Cancel) {
        assert_eq!(stops.len(), 1, "{stops:?}");
    }
    deployment.database.wait_for_run("report", "has ended", Run::is_final);
    assert_eq!(deployment.database.rows("cleanups"), [] as [serde_json::Value; 0]);
}

/// The server ends the work by itself, without a restart of the daemon.
pub fn stop_by_disconnecting(recipe: Recipe, manager: Manager, fault: Fault) {
    let deployment = Deployment::start(recipe, manager, fault.timing());
    let run = deployment.start_work();
    stays("the work continues while it is connected", 3 * SURVIVAL, || deployment.service.work().len() == 1);
    fault.inject(&deployment, &run);
    deployment.service.wait_for_work(0);
}

/// The lock of a killed daemon would last for ten minutes, but its successor frees it within five seconds.
#[expect(clippy::print_stdout, reason = "the figure is shown with --nocapture")]
pub fn restart_with_long_ttl(recipe: Recipe, fault: Fault) {
    let timing = Timing { ttl: Duration::from_secs(600), ..Timing::short() };
    let deployment = Deployment::start(recipe, Manager::Systemd, timing);
    let run = deployment.start_work();
    deployment.must(&["trigger", "next"]);
    fault.inject(&deployment, &run);

    let next = deployment.assert_next_finds_nothing();
    let stops = deployment.stops();
    // A shim that outlives the daemon may finish the command before systemd kills it. Otherwise the cleanup is owed.
    let shim_was_faster = fault == Fault::KillDaemon && stops == [format!("{} daemon_lost a", run.id)];
    assert!(shim_was_faster || stops.last() == Some(&format!("{} lost a", run.id)), "{stops:?}");
    let lost = deployment.database.runs_of("report").remove(0);
    assert_eq!((lost.state.as_str(), lost.reason.as_deref()), ("lost", Some("daemon_restarted")));
    let delay = next.started_at.unwrap() - deployment.restarted_at();
    println!("The next job started {} ms after the restart. on_stop: {stops:?}", delay.num_milliseconds());
    assert!(delay < TimeDelta::seconds(5), "the next job started {delay} after the restart");
}

/// Host `b` runs the cleanup that host `a` owes. When `a` returns, it runs it again, during a later run on `b`.
pub fn take_over(recipe: Recipe) {
    let mut deployment = Deployment::start(recipe, Manager::None, Timing::short());
    let run = deployment.start_work();
    deployment.must(&["trigger", "next"]);
    deployment.kill_all();
    deployment.fleet.launch("b");
    deployment.assert_next_finds_nothing();
    assert_eq!(deployment.stops(), [format!("{} lost b", run.id)]);

    let later = deployment.start_work();
    let work = deployment.service.work();
    deployment.restart();
    deployment.fleet["a"].wait_for_event("run.on_stop_done", |event| event["run"] == run.id);
    assert_eq!(deployment.stops(), ["b", "a"].map(|host| format!("{} lost {host}", run.id)));
    assert_eq!(deployment.service.work(), work);
    deployment.assert_lock_is_held_by(&later);
}

/// Checks what the manual promises of every `on_stop` recipe.
pub fn run_without_cronlatch(recipe: Recipe) {
    const RUNS: [&str; 2] = ["01a2b112-55d4-71db-ab16-c524445281ea", "01a2b112-55d4-71db-ab16-c524445281eb"];
    let mut service = Service::start(recipe);
    let job = service.job();
    let (shell, on_stop) = (job.shell.unwrap(), job.on_stop.unwrap());
    let stop = |service: &Service, run: &str| {
        CommandOutput::from(service.shell(&on_stop).env("CRONLATCH_RUN_ID", run).output().unwrap())
    };
    let assert_stop_leaves = |run: &str, expected: &[String]| {
        let output = stop(&service, run);
        assert_eq!((output.code, service.work().as_slice()), (0, expected), "{output:?}");
    };
    let abandon = |run: &str, count: usize| {
        let mut client = service.shell(&shell).env("CRONLATCH_RUN_ID", run).spawn().unwrap();
        let work = service.wait_for_work(count);
        client.kill().unwrap();
        client.wait().unwrap();
        work
    };

    assert_stop_leaves(RUNS[0], &[]);
    let first = abandon(RUNS[0], 1);
    abandon(RUNS[1], 2);
    stays("the work outlives its clients", SURVIVAL, || service.work().len() == 2);
    assert_stop_leaves(RUNS[1], &first);
    assert_stop_leaves(RUNS[1], &first);
    assert_stop_leaves(RUNS[0], &[]);
    if recipe == Recipe::DockerExec {
        service.stop_container();
        assert_stop_leaves(RUNS[0], &[]);
    }

    service.make_unavailable();
    eventually("on_stop fails", WAIT_TIMEOUT, || stop(&service, RUNS[0]).code != 0);
}
