//! A repeated call is not answered without the synchronous standby, which may lack the commit of the first call.

use chrono::{SubsecRound, Utc};
use cronlatch::store::{self, Location, OpenOptions, StoreError};
use cronlatch::trigger::RunId;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all, select_all};
use uuid::Uuid;

use super::fixtures::*;
use super::holding::command_holder;
use crate::support::postgres::Cluster;
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};

fn connect(cluster: &Cluster) -> Host {
    let location = Location::Postgres { url: cluster.url("postgres"), password: None, pooler: false, direct_url: None };
    let options = OpenOptions {
        location,
        create: true,
        max_connections: 3,
        listens: false,
        call_timeout: WAIT_TIMEOUT,
        heartbeat_timeout: WAIT_TIMEOUT,
        cluster: None,
        application: "cronlatch-test".to_owned(),
    };
    Host::with_store(store::open(&options).unwrap(), "a")
}

fn named<'a, T>(
    name: &'a str,
    call: impl Future<Output = Result<T, StoreError>> + Send + 'a,
) -> BoxFuture<'a, &'a str> {
    call.map(move |result| result.map(|_| name).unwrap()).boxed()
}

async fn require_standby(cluster: &Cluster, name: &str) {
    cluster.psql("postgres", &format!("ALTER SYSTEM SET synchronous_standby_names = '{name}'")).await;
    cluster.psql("postgres", "SELECT pg_reload_conf()").await;
    let is_applied = async || cluster.psql("postgres", "SHOW synchronous_standby_names").await.trim() == name;
    eventually_async("the setting applies", WAIT_TIMEOUT, is_applied).await;
    // The checkpointer publishes the setting to the sessions.
    cluster.psql("postgres", "CHECKPOINT").await;
}

#[tokio::test]
#[ignore = "needs PostgreSQL"]
async fn every_repeated_call_waits_for_the_standby() {
    let cluster = Cluster::start();
    let host = connect(&cluster);
    host.store.migrate().await.unwrap();
    let now = Utc::now().trunc_subsecs(0);
    let [claimed, taken, retried, requeued, finished, adopted, recorded] =
        ["a", "b", "c", "d", "e", "f", "g"].map(|job| host.claim(job, now));
    host.store.requeue(&host.run(&taken).await, "no_room").await.unwrap();
    host.store.finish(&host.run(&recorded).await, &success(), &[]).await.unwrap();
    let retried = host.run(&retried).await;
    let requeued = host.run(&requeued).await;
    let finished = host.run(&finished).await;
    let renewals = [renewal("renewed", "a", acquire(&host.store, "renewed", "a").await.token)];
    let next = RunId::generate();
    let request = Uuid::now_v7();
    let columns = "id, kind, job, made_by, made_at, receipt";
    cluster
        .psql(
            "postgres",
            &format!("INSERT INTO requests ({columns}) VALUES ('{request}', 'start', 'a', '', now(), '')"),
        )
        .await;
    // Each call has its own store, so that none shares the commit of another.
    let store = || connect(&cluster).store;
    let calls = || {
        [
            named("claim", async { store().claim_single(&claimed).await }),
            named("take", async { store().take_single(taken.run, &taken.claimant).await }),
            named("retry", async { store().retry(&retried, &failure(), next, PAUSE).await }),
            named("give_back", async { store().requeue(&requeued, "no_room").await }),
            named("finish", async { store().finish(&finished, &success(), &[]).await }),
            named("adopt", async { store().adopt(&adopted, now).await }),
            named("adopt after the result", async { store().adopt(&recorded, now).await }),
            named("acquire", async { store().acquire(&attempt("acquired", "a")).await }),
            named("hold", async { store().hold(&attempt("held", "a"), &command_holder()).await }),
            named("stored_start", async { store().stored_start(request).await }),
            named("renew", async { store().renew(&renewals, WAIT_TIMEOUT).await }),
        ]
    };
    let count = join_all(calls()).await.len().to_string();

    require_standby(&cluster, "absent").await;
    let mut repeated = calls();
    let waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name <> ''";
    let all_wait = async || cluster.psql("postgres", waiting).await.trim() == count;
    tokio::select! {
        (name, ..) = select_all(&mut repeated) => panic!("{name} was answered without the standby"),
        () = eventually_async("all calls wait", WAIT_TIMEOUT, all_wait) => {}
    }
    require_standby(&cluster, "").await;
    join_all(repeated).await;
}
