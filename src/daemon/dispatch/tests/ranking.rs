//! Which host claims a trigger, and when.

use super::*;
use crate::daemon::test_support::{at_ms, host_row};
use crate::fleet::{HostName, HostPattern, InstanceId};
use crate::job::{Placement, RunOn};
use crate::store::HostDrain;
use crate::trigger::rank;

/// Returns host `a` with a peer `b` that ranks first for the job's trigger at 1000.
fn ranked_second(job: Job) -> Fixture {
    let fixture = Fixture::new([job.clone()]);
    let (trigger, own) = (fixture.ctx.host.trigger(&job, at_ms(1_000)), fixture.ctx.instance);
    let peer = std::iter::repeat_with(InstanceId::generate).find(|peer| rank(&trigger, own, &[*peer]) == 1).unwrap();
    fixture.membership.set_live(&[host_row("a", own), host_row("b", peer)]);
    fixture
}

fn drain(fixture: &Fixture, host: &str) {
    let host = HostName::new(host).unwrap();
    fixture.membership.set_drains(vec![HostDrain { host, by: String::new(), reason: None, from: at_ms(0), to: None }]);
}

#[tokio::test(start_paused = true)]
async fn the_first_host_claims_at_once_without_a_lookup() {
    let fixture = Fixture::new([job("job")]);
    fixture.dispatch("job", 100);
    assert_eq!(fixture.finish().await, ["run job@100 at 0"]);
    assert_eq!((fixture.script().lookups, fixture.slots.in_use()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn the_second_host_waits_250_ms_from_when_every_host_has_dispatched() {
    // A host with a large batch dispatches earlier. That must not let it overtake the first host.
    for dispatched_at in [200, 900] {
        let fixture = ranked_second(job("job"));
        fixture.until(dispatched_at).await;
        fixture.dispatch("job", 1_000);
        assert_eq!(fixture.finish().await, ["run job@1000 at 1150"]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_second_host_does_not_claim_what_the_first_has_claimed() {
    let fixture = ranked_second(job("job"));
    fixture.script().is_claimed = true;
    fixture.dispatch("job", 1_000);
    assert_eq!(fixture.finish().await, NOTHING);
    assert_eq!((fixture.claim_times(), fixture.needs_catch_up()), (vec![], vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_cannot_take_the_trigger_causes_no_delay() {
    let only_here = Placement { hosts: vec![HostPattern::new("a").unwrap()], ..Placement::default() };
    let every_host = Placement { run_on: RunOn::Every, ..Placement::default() };
    for (placement, drained) in [(only_here, "c"), (every_host, "c"), (Placement::default(), "b")] {
        let fixture = ranked_second(Job { placement, ..job("job") });
        drain(&fixture, drained);
        fixture.dispatch("job", 1_000);
        assert_eq!(fixture.finish().await, ["run job@1000 at 0"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_drained_host_claims_nothing() {
    let fixture = Fixture::new([job("job")]);
    drain(&fixture, "a");
    fixture.dispatch("job", 0);
    assert_eq!((fixture.finish().await, fixture.claim_times()), (vec![], vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_trigger_lost_to_an_unknown_host_makes_the_daemon_read_the_live_hosts() {
    for (winner, is_unknown) in [("b", false), ("c", true)] {
        let fixture = ranked_second(job("job"));
        let (run, state) = (crate::trigger::RunId::generate(), crate::trigger::RunState::Running);
        fixture.script().answers.push_back(Ok(Claimed::AlreadyClaimed { run, host: Some(winner.to_owned()), state }));
        fixture.dispatch("job", 1_000);
        assert_eq!(fixture.finish().await, NOTHING);
        let seen = tokio::time::timeout(Duration::from_secs(1), fixture.membership.until_stranger_is_seen());
        assert_eq!(seen.await.is_ok(), is_unknown);
    }
}
