//! The start and stop times of daemons that have left.

use chrono::TimeDelta;

use super::database::{TestDb, text};
use super::fixtures::*;
use super::pruning::{day, keep};

on_both_databases!(only_a_deleted_daemon_is_recorded, pruning_keeps_the_last_stop_before_the_history);

async fn only_a_deleted_daemon_is_recorded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let [started, seen, stopped] = [0, 10, 15].map(|seconds| noon() + TimeDelta::seconds(seconds));
    for at in [started, seen] {
        db.freeze_clock(at).await;
        host.beat().await;
    }
    assert_eq!(db.count("former_daemons", "name <> ''").await, 0);
    db.freeze_clock(stopped).await;
    host.store.leave(host.instance).await.unwrap();
    let [started, seen, stopped] = [started, seen, stopped].map(text);
    let expected =
        format!("name = 'web-1' AND started_at = '{started}' AND seen_at = '{seen}' AND removed_at = '{stopped}'");
    assert_eq!(db.count("former_daemons", &expected).await, 1);
}

async fn pruning_keeps_the_last_stop_before_the_history(db: &TestDb) {
    for (name, stopped) in [("a", 0), ("b", 1), ("c", 8)] {
        let host = Host::new(db, name);
        db.freeze_clock(day(stopped)).await;
        host.beat().await;
        host.store.leave(host.instance).await.unwrap();
    }
    db.freeze_clock(day(10)).await;
    db.store().prune_all(&keep(5)).await.unwrap();
    assert_eq!(db.sql("SELECT name FROM former_daemons ORDER BY name").await, ["b", "c"]);
    db.store().prune_all(&keep(36_500)).await.unwrap();
    assert_eq!(db.count("former_daemons", "1 = 1").await, 2);
}
