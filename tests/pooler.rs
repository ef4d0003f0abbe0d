//! The store behind a default PgBouncer in transaction mode. No host's statement may be affected by another host's
//! session state.

use std::assert_matches;

use sqlx::{Connection, PgConnection};
use std::sync::Arc;
use std::time::Duration;

use crate::support::pgbouncer::Pgbouncer;
use crate::support::postgres::Cluster;
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};
use chrono::{TimeDelta, Utc};
use cronlatch::fleet::{HostName, InstanceId};
use cronlatch::job::JobName;
use cronlatch::lock::{FencingToken, Owner, Resource, Ttl};
use cronlatch::store::{
    Claim, Claimant, Claimed, HostHeartbeat, JobRegistration, Location, OpenOptions, Recorded, Renewal, Renewed,
    RunKey, RunResult, Store, StoreError, WhenHeld, open,
};
use cronlatch::trigger::{RunId, RunState, Target, Trigger, TriggerKind};
use tokio::task::JoinSet;

const TIMEOUT: Duration = Duration::from_secs(20);
const HOSTS: usize = 4;
const TRIGGERS: u32 = 50;

fn host_behind(pooled: &str, direct: &str) -> Store {
    host_at(Location::Postgres {
        url: pooled.to_owned(),
        password: None,
        pooler: true,
        direct_url: Some(direct.to_owned()),
    })
}

fn host_at(location: Location) -> Store {
    let application = "cronlatch test".to_owned();
    open(&OpenOptions {
        location,
        create: false,
        max_connections: 4,
        listens: true,
        call_timeout: TIMEOUT,
        heartbeat_timeout: TIMEOUT,
        cluster: None,
        application,
    })
    .unwrap()
}

fn claim(host: &HostName, instance: InstanceId, number: u32) -> Claim {
    // Triggers of one job would be skipped while a slower host still runs an earlier one.
    let job = JobName::new(format!("job-{number}")).unwrap();
    let at = Utc::now() - TimeDelta::minutes(5) + TimeDelta::seconds(i64::from(number));
    let at = at - TimeDelta::nanoseconds(i64::from(at.timestamp_subsec_nanos()));
    Claim {
        run: RunId::generate(),
        trigger: Trigger::scheduled(job, at),
        attempt: 1,
        kind: TriggerKind::Schedule,
        claimant: Claimant {
            host: host.clone(),
            instance,
            owner: Owner::generate(host, instance),
            resource: Resource::new(format!("lock-{number}")).unwrap(),
            ttl: Ttl::new(Duration::from_secs(60)).unwrap(),
            expected_now: None,
        },
        when_held: WhenHeld::Skip,
        start_deadline: Duration::from_secs(60),
        reruns_left: 0,
    }
}

/// Claims, renews and finishes each trigger as one host. Returns the number of triggers that it won.
async fn run_host(store: Store, number: usize, triggers: Arc<Vec<Trigger>>) -> usize {
    let host = HostName::new(format!("host-{number}")).unwrap();
    let instance = InstanceId::generate();
    store
        .beat(&HostHeartbeat {
            instance,
            name: host.clone(),
            version: "test".to_owned(),
            labels: vec![],
            schedule_digest: "digest".to_owned(),
            clock_offset_ms: None,
            draining: false,
            stale_after: TIMEOUT,
            highest_token: FencingToken::new(0),
        })
        .await
        .unwrap();
    let mut won = 0;
    for (at, trigger) in triggers.iter().enumerate() {
        let claim = Claim { trigger: trigger.clone(), ..claim(&host, instance, u32::try_from(at).unwrap()) };
        // Retry until there is a response, as a daemon does.
        let answer = loop {
            match store.claim(&claim, 1).await.map(|(claimed, _)| claimed) {
                Ok(answer) => break answer,
                Err(StoreError::Busy { .. }) => {}
                Err(error) => panic!("{error}"),
            }
        };
        let Claimed::Granted(grant) = answer else {
            assert_matches!(answer, Claimed::AlreadyClaimed { .. });
            continue;
        };
        won += 1;
        let key = RunKey {
            run: claim.run,
            owner: claim.claimant.owner.clone(),
            resource: claim.claimant.resource.clone(),
            token: grant.token,
        };
        let renewal = Renewal {
            resource: key.resource.clone(),
            owner: key.owner.clone(),
            token: Some(key.token),
            ttl: claim.claimant.ttl,
        };
        let renewed = store.renew(&[renewal], TIMEOUT).await.unwrap();
        assert!(matches!(renewed[..], [Renewed::Renewed { .. }]), "{renewed:?}");
        let result = RunResult {
            state: RunState::Succeeded,
            exit_code: Some(0),
            signal: None,
            reason: None,
            started_at: None,
            finished_at: Utc::now(),
            output_tail: None,
            cpu: None,
            memory_peak_kib: None,
        };
        assert_eq!(store.finish(&key, &result, &[]).await.unwrap().recorded, Recorded::Yes);
        store.lose_runs(None).await.unwrap();
    }
    won
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL and PgBouncer"]
async fn hosts_behind_a_transaction_pooler_win_each_trigger_once() {
    let cluster = Cluster::shared();
    let direct = cluster.create_database().await;
    let pooler = Pgbouncer::before(cluster, 4);
    let pooled = pooler.url(&direct, cluster);
    let first = host_behind(&pooled, &direct);
    first.migrate().await.unwrap();
    first.check_schema().await.unwrap();
    let host = HostName::new("planner").unwrap();
    let instance = InstanceId::generate();
    let triggers: Vec<_> = (0..TRIGGERS).map(|number| claim(&host, instance, number).trigger).collect();
    let mut hosts = JoinSet::new();
    let triggers = Arc::new(triggers);
    for number in 0..HOSTS {
        hosts.spawn(run_host(host_behind(&pooled, &direct), number, triggers.clone()));
    }
    let won: usize = hosts.join_all().await.into_iter().sum();
    assert_eq!(won, triggers.len());
    let seen = [JobRegistration {
        job: JobName::new("job-1").unwrap(),
        digest: "digest".to_owned(),
        target: Target::fleet(),
        serves: true,
        start_delay: Duration::ZERO,
        schedule: None,
    }];
    first.register(instance, &seen, Duration::ZERO).await.unwrap();
    assert_eq!(first.hosts().await.unwrap().len(), HOSTS);
}

/// A pooler assigns a session for one transaction, so a notification would reach whichever client has the session at
/// that time.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL and PgBouncer"]
async fn listen_is_not_used_through_a_pooler_even_if_it_is_not_configured() {
    let cluster = Cluster::shared();
    let direct = cluster.create_database().await;
    let settings = "ignore_startup_parameters = extra_float_digits, options\n";
    let unaware_of = |pooler: &Pgbouncer| {
        host_at(Location::Postgres {
            url: pooler.url(&direct, cluster),
            password: None,
            pooler: false,
            direct_url: None,
        })
    };
    let pooler = Pgbouncer::before_with(cluster, 4, settings);
    let aware = host_behind(&pooler.url(&direct, cluster), &direct);
    aware.migrate().await.unwrap();
    assert!(aware.listen().await.unwrap().is_none());
    assert!(unaware_of(&pooler).listen().await.unwrap().is_none(), "the pooler's sessions predate the connection");

    // A new pooler's first session is as new as the client connection that caused it to be opened.
    let pooler = Pgbouncer::before_with(cluster, 1, settings);
    let listener = unaware_of(&pooler).listen().await;
    assert!(!matches!(listener, Ok(Some(_))), "{listener:?}");
    let aware = host_behind(&pooler.url(&direct, cluster), &direct);
    // The driver sends the dropped listener's UNLISTEN in the background.
    let mut client = PgConnection::connect(&pooler.url(&direct, cluster)).await.unwrap();
    eventually_async("the pooled session stops listening", WAIT_TIMEOUT, async || {
        sqlx::raw_sql("SELECT pg_listening_channels()").fetch_all(&mut client).await.unwrap().is_empty()
    })
    .await;
    for _ in 0..10 {
        aware.notify_of_waiting().await.unwrap();
        aware.check_schema().await.expect("the session still serves other clients");
    }
}
