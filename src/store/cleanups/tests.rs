use super::*;
use crate::store::sqlite::SqliteStore;
use crate::store::{Location, OpenOptions, Store};

async fn store_with_cleanup(directory: &tempfile::TempDir) -> (Store, Cleanup) {
    let path = directory.path().join("cronlatch.db");
    let options = OpenOptions {
        location: Location::Sqlite { path: path.clone() },
        create: true,
        max_connections: 2,
        listens: false,
        call_timeout: Duration::from_secs(60),
        heartbeat_timeout: Duration::from_secs(60),
        cluster: None,
        application: "test".to_owned(),
    };
    let store = Store::from(SqliteStore::new(&path, &options).unwrap());
    store.migrate().await.unwrap();
    let cleanup = Cleanup {
        run: RunId::generate(),
        job: JobName::new("backup").unwrap(),
        target: Target::fleet(),
        host: HostName::new("a").unwrap(),
        resource: Resource::new("job:backup").unwrap(),
        token: FencingToken::new(1),
        details: CleanupDetails {
            scheduled_at: Utc::now(),
            attempt: 1,
            manual: ManualDetails::default(),
            is_local: false,
            repetition: 0,
        },
    };
    store.expect_cleanup(&cleanup, &cleanup.resource, false, false).await.unwrap();
    (store, cleanup)
}

/// Records a failure, and returns the repetition that its alert is for.
async fn fail(store: &Store, cleanup: &Cleanup) -> u32 {
    store.fail_cleanup(cleanup, "lost", "exit code 1", Duration::ZERO).await.unwrap();
    store.owed_cleanups().await.unwrap()[0].cleanup.details.repetition
}

#[tokio::test]
async fn a_failure_that_is_recorded_while_another_host_runs_the_cleanup_starts_a_repetition() {
    let directory = tempfile::tempdir().unwrap();
    let (store, read_before_the_command) = store_with_cleanup(&directory).await;
    assert_eq!(fail(&store, &read_before_the_command).await, 0);
    store.leave_cleanup_to_own_host(&read_before_the_command).await.unwrap();
    assert_eq!(fail(&store, &read_before_the_command).await, 1);
}

#[tokio::test]
async fn a_cleanup_that_has_not_failed_starts_no_repetition() {
    let directory = tempfile::tempdir().unwrap();
    let (store, cleanup) = store_with_cleanup(&directory).await;
    store.leave_cleanup_to_own_host(&cleanup).await.unwrap();
    assert_eq!(fail(&store, &cleanup).await, 0);
}
