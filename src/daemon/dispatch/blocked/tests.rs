//! Tests of what is logged when a wait ends on another host.

use std::io;

use super::*;
use crate::daemon::test_support::at_ms;
use crate::job::JobName;
use crate::store::{HeldBy, RunRow};
use crate::trigger::TriggerKind;

fn timed_out(BlockedRun { trigger, attempt, lock, .. }: &BlockedRun, at: DateTime<Utc>) -> RunRow {
    RunRow {
        run: RunId::generate(),
        job: trigger.job.to_string(),
        scheduled_at: trigger.scheduled_at,
        target: trigger.target.clone(),
        origin: trigger.origin.clone(),
        attempt: *attempt,
        kind: TriggerKind::Schedule,
        state: RunState::Skipped,
        host: None,
        resource: lock.as_str().to_owned(),
        token: None,
        claimed_at: None,
        started_at: None,
        finished_at: Some(at),
        wait_until: Some(at),
        not_before: None,
        exit_code: None,
        signal: None,
        reason: Some(SkipReason::WaitTimedOut.as_str().to_owned()),
        blocked_by: None,
        output_tail: None,
        cpu: None,
        memory_peak_kib: None,
    }
}

/// Returns `waited_ms` for a run that times out 45 s after its creation. The last holder gets the lock after 36 s.
fn logged_wait(since: DateTime<Utc>) -> u64 {
    let trigger = Trigger::scheduled(JobName::new("report").unwrap(), at_ms(0));
    let blocked = BlockedRun { trigger, attempt: 1, lock: Resource::new("db").unwrap(), since: Some(since) };
    let last_holder = HeldBy {
        run: Some(RunId::generate()),
        job: Some("vacuum".to_owned()),
        host: Some("b".to_owned()),
        resource: None,
        since: Some(at_ms(36_000)),
        left: None,
        holding: None,
        forced_by: None,
    };
    let row = timed_out(&blocked, at_ms(45_000));
    let attempt = Attempt { row, instance: None, created_at: at_ms(0), held: Some(last_holder) };

    let log = tempfile::NamedTempFile::new().unwrap();
    let subscriber = tracing_subscriber::fmt().json().with_writer(log.reopen().unwrap()).finish();
    tracing::subscriber::with_default(subscriber, || blocked.log_end(&attempt, &HostName::new("a").unwrap()));

    let line: serde_json::Value = serde_json::from_str(&io::read_to_string(log).unwrap()).unwrap();
    assert_eq!(line["fields"]["event"], "lock.wait_ended");
    line["fields"]["waited_ms"].as_u64().unwrap()
}

#[test]
fn a_wait_counts_from_the_first_refusal_even_if_the_holder_changes() {
    assert_eq!(logged_wait(at_ms(5_000)), 40_000);
}
