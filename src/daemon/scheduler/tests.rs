use super::*;
use crate::daemon::test_support::{at_ms, context, job, job_set, ms_of, named_job, set_clock, sleep_until};
use crate::fleet::HostPattern;
use crate::job::{Job, Placement, RunOn, WhenUnreachable};
use crate::run::StopLevel;

const EVERY_SECOND: &str = "* * * * * *";
const EVERY_TEN_SECONDS: &str = "*/10 * * * * *";

struct Fixture {
    ctx: Arc<Context>,
    jobs: watch::Sender<Arc<JobSet>>,
    scheduler: Scheduler,
    ticks: AtomicUsize,
}

impl Fixture {
    fn new(jobs: impl IntoIterator<Item = Job>) -> Self {
        let (ctx, jobs) = (context(), watch::Sender::new(job_set(jobs)));
        Self { scheduler: Scheduler::new(ctx.clone(), jobs.subscribe()), ctx, jobs, ticks: AtomicUsize::new(0) }
    }

    /// Runs the scheduler during `script`. Returns each trigger's scheduled time and dispatch time, in milliseconds.
    async fn run(&self, script: impl Future<Output = ()>) -> Vec<(i64, i64)> {
        let dispatched = Mutex::new(Vec::new());
        let dispatch = |due: Vec<DueTrigger>| {
            dispatched.lock().extend(due.iter().map(|due| (ms_of(due.scheduled_at), ms_of(self.ctx.clock.now()))));
        };
        let on_tick = || _ = self.ticks.fetch_add(1, Ordering::Relaxed);
        let script = async {
            script.await;
            self.ctx.set_stop_level(StopLevel::Draining);
        };
        tokio::join!(self.scheduler.run(at_ms(0), PreciseTimer::default(), on_tick, dispatch), script);
        dispatched.into_inner()
    }

    async fn until(&self, ms: i64) {
        sleep_until(&self.ctx, ms).await;
    }

    fn needs_catch_up(&self) -> bool {
        !self.ctx.wakeups.catch_up.outstanding().is_empty()
    }
}

fn scheduled_seconds(dispatched: &[(i64, i64)]) -> Vec<i64> {
    dispatched.iter().map(|(scheduled, _)| scheduled / 1_000).collect()
}

#[tokio::test(start_paused = true)]
async fn each_trigger_is_dispatched_100_ms_early_until_the_daemon_stops() {
    let fixture = Fixture::new([job(EVERY_TEN_SECONDS)]);
    assert_eq!(fixture.run(fixture.until(25_000)).await, [(10_000, 9_900), (20_000, 19_900)]);
    assert_eq!((fixture.scheduler.queued(), fixture.needs_catch_up()), (1, false));
}

#[tokio::test(start_paused = true)]
async fn a_large_batch_is_dispatched_earlier() {
    let fixture = Fixture::new((0..300).map(|n| named_job(&format!("job-{n}"), EVERY_TEN_SECONDS)));
    assert_eq!(fixture.run(fixture.until(15_000)).await, [(10_000, 9_700); 300]);
}

#[tokio::test(start_paused = true)]
async fn a_splayed_trigger_keeps_its_scheduled_time_and_is_dispatched_later() {
    let fixture = Fixture::new([Job { start_delay: Duration::from_secs(3), ..job(EVERY_TEN_SECONDS) }]);
    assert_eq!(fixture.run(fixture.until(15_000)).await, [(0, 2_900), (10_000, 12_900)]);
}

#[tokio::test(start_paused = true)]
async fn disabled_jobs_and_jobs_of_other_hosts_are_not_scheduled_but_the_loop_keeps_ticking() {
    let placement = Placement { hosts: vec![HostPattern::new("b").unwrap()], ..Placement::default() };
    let fixture =
        Fixture::new([Job { enabled: false, ..job(EVERY_SECOND) }, Job { placement, ..named_job("b", EVERY_SECOND) }]);
    assert_eq!(fixture.run(fixture.until(9_500)).await, []);
    assert_eq!(fixture.ticks.load(Ordering::Relaxed), 10);
}

#[tokio::test(start_paused = true)]
async fn a_reload_takes_effect_at_once_and_fires_nothing_itself() {
    let fixture = Fixture::new([job(EVERY_TEN_SECONDS)]);
    let script = async {
        fixture.until(12_500).await;
        fixture.jobs.send_replace(job_set([job(EVERY_SECOND)]));
        fixture.until(14_500).await;
        fixture.jobs.send_replace(job_set([]));
        fixture.until(30_000).await;
    };
    assert_eq!(fixture.run(script).await, [(10_000, 9_900), (13_000, 12_900), (14_000, 13_900)]);
}

#[tokio::test(start_paused = true)]
async fn a_forward_clock_step_causes_no_burst_and_requests_catch_up() {
    let fixture = Fixture::new([job(EVERY_TEN_SECONDS)]);
    let script = async {
        fixture.until(10_500).await;
        set_clock(&fixture.ctx, at_ms(3_606_500));
        fixture.until(3_615_000).await;
    };
    assert_eq!(scheduled_seconds(&fixture.run(script).await), [10, 3_610]);
    assert!(fixture.needs_catch_up());
}

async fn run_with_upgrade_until(fixture: &Fixture, resume_at: i64) -> Vec<(i64, i64)> {
    let script = async {
        fixture.until(1_500).await;
        fixture.ctx.handover.set_phase(HandoverPhase::Quiet);
        fixture.until(resume_at).await;
        assert!(fixture.scheduler.dispatched_through() < at_ms(2_000));
        fixture.ctx.handover.abort();
        fixture.until(resume_at + 100).await;
    };
    fixture.run(script).await
}

#[tokio::test(start_paused = true)]
async fn every_trigger_during_an_upgrade_is_dispatched_afterwards() {
    let fixture = Fixture::new([job(EVERY_SECOND)]);
    let dispatched = run_with_upgrade_until(&fixture, 20_500).await;
    assert_eq!(scheduled_seconds(&dispatched), Vec::from_iter(1..=20));
    assert!(dispatched[1..].iter().all(|(_, dispatched_at)| *dispatched_at == 20_500), "{dispatched:?}");
    assert!(!fixture.needs_catch_up());
}

#[tokio::test(start_paused = true)]
async fn a_long_upgrade_is_treated_as_an_outage() {
    let fixture = Fixture::new([job(EVERY_SECOND)]);
    assert_eq!(scheduled_seconds(&run_with_upgrade_until(&fixture, 60_500).await), [1, 60]);
    assert!(fixture.needs_catch_up());
}

#[tokio::test(start_paused = true)]
async fn startup_dispatches_what_became_due_but_not_what_ran_offline() {
    let placement = Placement { run_on: RunOn::Every, when_unreachable: WhenUnreachable::Run, ..Placement::default() };
    let fixture = Fixture::new([job(EVERY_SECOND), Job { placement, ..named_job("offline", EVERY_SECOND) }]);
    let (registered_at, ran_offline) = (BootInstant::now(), Mutex::new(Vec::new()));
    let describe = |due: DueTrigger| format!("{} {}", due.job.name, ms_of(due.scheduled_at));
    tokio::select! {
        never = fixture.scheduler.run_offline(|due| ran_offline.lock().push(describe(due))) => match never {},
        () = fixture.until(2_500) => {}
    }
    assert_eq!(ran_offline.into_inner(), ["offline 1000", "offline 2000"]);
    let (due, from) = fixture.scheduler.due_during_startup(registered_at);
    assert_eq!(due.into_iter().map(describe).collect::<Vec<_>>(), ["job 1000", "job 2000"]);
    assert_eq!(from, at_ms(2_000));
}
