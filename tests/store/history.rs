//! Run history: filters, ordering and pagination.

use std::cell::Cell;

use chrono::TimeDelta;
use cronlatch::operator::history::open_runs;
use cronlatch::store::{Claim, Retried, RunFilter, RunKey, Store};
use cronlatch::trigger::{RunId, RunIdSuffix, RunState};

use super::database::{TestDb, text};
use super::fixtures::*;

on_both_databases!(
    the_history_lists_the_newest_first,
    runs_are_read_by_their_ids,
    the_newest_runs_of_several_jobs_are_read_in_one_call,
    history_is_filtered_by_job_state_and_scheduled_time,
    pages_have_no_gaps_or_duplicates,
    new_runs_do_not_shift_the_next_page,
    a_run_is_found_by_its_id_suffix,
    an_id_suffix_matches_runs_of_any_age,
    an_open_run_is_listed_once_while_its_state_changes,
    open_runs_are_listed_by_state_and_then_oldest_first,
);

/// Creates nine runs of three jobs, a minute apart, and returns them oldest first. The first three fail.
async fn nine_runs(host: &Host) -> Vec<RunId> {
    let mut runs = Vec::new();
    for number in 0..9 {
        let at = noon() + TimeDelta::minutes(number);
        let name = ["backup", "restore", "prune"][usize::try_from(number % 3).unwrap()];
        let run = host.run(&host.claim(name, at)).await;
        let state = if number < 3 { RunState::Failed } else { RunState::Succeeded };
        host.store.finish(&run, &run_result(state), &[]).await.unwrap();
        runs.push(run.run);
    }
    runs
}

async fn listed(host: &Host, filter: RunFilter) -> Vec<RunId> {
    host.store.history(&filter).await.unwrap().into_iter().map(|row| row.run).collect()
}

/// Selects runs by index.
fn pick(runs: &[RunId], indexes: &[usize]) -> Vec<RunId> {
    indexes.iter().map(|index| runs[*index]).collect()
}

async fn host_an_hour_after_noon(db: &TestDb) -> Host {
    db.freeze_clock(noon() + TimeDelta::hours(1)).await;
    Host::new(db, "web-1")
}

async fn the_newest_runs_of_several_jobs_are_read_in_one_call(db: &TestDb) {
    let host = host_an_hour_after_noon(db).await;
    let runs = nine_runs(&host).await;
    let jobs = ["prune", "backup", "unknown"].map(job);
    let newest = host.store.newest_of_each(&jobs, 2).await.unwrap();
    let found: Vec<_> = newest.iter().map(|row| row.run).collect();
    assert_eq!(found, pick(&runs, &[6, 3, 8, 5]));
    assert!(newest.iter().all(|row| row.output_tail.is_none()));
    assert_eq!(host.store.newest_of_each(&[], 2).await.unwrap(), []);
}

async fn runs_are_read_by_their_ids(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let mut runs = Vec::new();
    for job in ["backup", "report", "other"] {
        runs.push(host.run(&host.claim(job, now)).await.run);
    }
    let rows = host.store.rows_of(&[runs[2], RunId::generate(), runs[0]]).await.unwrap();
    let mut found: Vec<_> = rows.into_iter().map(|row| (row.run, row.job)).collect();
    found.sort_by_key(|(run, _)| *run);
    assert_eq!(found, [(runs[0], "backup".to_owned()), (runs[2], "other".to_owned())]);
    assert_eq!(host.store.rows_of(&[]).await.unwrap(), []);
}

async fn the_history_lists_the_newest_first(db: &TestDb) {
    let host = host_an_hour_after_noon(db).await;
    let runs = nine_runs(&host).await;
    assert_eq!(listed(&host, everything()).await, pick(&runs, &[8, 7, 6, 5, 4, 3, 2, 1, 0]));
}

async fn history_is_filtered_by_job_state_and_scheduled_time(db: &TestDb) {
    let host = host_an_hour_after_noon(db).await;
    let runs = nine_runs(&host).await;
    let of_backup = RunFilter { job: Some(job("backup")), ..everything() };
    assert_eq!(listed(&host, of_backup.clone()).await, pick(&runs, &[6, 3, 0]));
    let failed = RunFilter { state: Some(RunState::Failed), ..everything() };
    assert_eq!(listed(&host, failed).await, pick(&runs, &[2, 1, 0]));
    let since = RunFilter { since: Some(noon() + TimeDelta::minutes(7)), ..everything() };
    assert_eq!(listed(&host, since).await, pick(&runs, &[8, 7]));
    let combined =
        RunFilter { state: Some(RunState::Succeeded), since: Some(noon() + TimeDelta::minutes(4)), ..of_backup };
    assert_eq!(listed(&host, combined).await, pick(&runs, &[6]));
    let unknown_job = RunFilter { job: Some(job("Backup")), ..everything() };
    assert_eq!(listed(&host, unknown_job).await, []);
}

async fn pages_have_no_gaps_or_duplicates(db: &TestDb) {
    let host = host_an_hour_after_noon(db).await;
    let runs = nine_runs(&host).await;
    let mut pages = Vec::new();
    let mut before = None;
    loop {
        let page = listed(&host, RunFilter { before, limit: 4, ..everything() }).await;
        let Some(last) = page.last() else { break };
        before = Some(*last);
        pages.push(page);
    }
    assert_eq!(pages.iter().map(Vec::len).collect::<Vec<_>>(), [4, 4, 1]);
    assert_eq!(pages.concat(), pick(&runs, &[8, 7, 6, 5, 4, 3, 2, 1, 0]));
}

async fn new_runs_do_not_shift_the_next_page(db: &TestDb) {
    let host = host_an_hour_after_noon(db).await;
    let runs = nine_runs(&host).await;
    let first = listed(&host, RunFilter { limit: 4, ..everything() }).await;
    host.run(&host.claim("backup", noon() + TimeDelta::minutes(30))).await;
    let second = listed(&host, RunFilter { before: first.last().copied(), limit: 4, ..everything() }).await;
    assert_eq!(second, pick(&runs, &[4, 3, 2, 1]));
}

async fn a_run_is_found_by_its_id_suffix(db: &TestDb) {
    let host = host_an_hour_after_noon(db).await;
    let runs = nine_runs(&host).await;
    let whole = runs[4].as_uuid().simple().to_string();
    for digits in [whole[24..].to_owned(), whole[12..].to_uppercase(), whole.clone()] {
        let id_end = RunIdSuffix::new(&digits);
        assert_eq!(listed(&host, RunFilter { id_end, ..everything() }).await, [runs[4]], "{digits}");
    }
    let id_end = RunIdSuffix::new(&whole[..8]);
    assert_eq!(listed(&host, RunFilter { id_end, ..everything() }).await, [], "a prefix does not match");
}

async fn an_id_suffix_matches_runs_of_any_age(db: &TestDb) {
    let host = host_an_hour_after_noon(db).await;
    let mut runs = Vec::new();
    // The IDs' timestamps are years, hours and a millisecond apart.
    for (minute, timestamp) in
        (0..).zip(["00000001-0002", "0199a5c0-0001", "0199a6c0-0001", "0199a6c0-0002", "ffffffff-ffff"])
    {
        for suffix in ["0000000000ab", "0000000000ba"] {
            let run = RunId::from_uuid(format!("{timestamp}-7000-8000-{suffix}").parse().unwrap());
            let name = format!("job-{suffix}");
            host.run(&Claim { run, ..host.claim(&name, noon() + TimeDelta::minutes(minute)) }).await;
            db.sql(format!("UPDATE distributed_locks SET expires_at = '{0}', released_at = '{0}'", text(noon()))).await;
            runs.push(run);
        }
    }
    for (suffix, indexes) in [("ab", [8, 6, 4, 2, 0]), ("000ba", [9, 7, 5, 3, 1])] {
        let id_end = RunIdSuffix::new(suffix);
        assert_eq!(listed(&host, RunFilter { id_end, ..everything() }).await, pick(&runs, &indexes), "{suffix}");
    }
    let id_end = RunIdSuffix::new("2700080000000000000ab");
    assert_eq!(
        listed(&host, RunFilter { id_end, ..everything() }).await,
        pick(&runs, &[6, 0]),
        "a suffix may include part of the timestamp"
    );
}

/// Lists the open runs again and again until `change` is done, and asserts that there is one each time.
async fn listed_during<T>(reader: &Store, change: impl Future<Output = T>) -> T {
    let is_done = Cell::new(false);
    let write = async {
        let changed = change.await;
        is_done.set(true);
        changed
    };
    let read = async {
        while !is_done.get() {
            let open = open_runs(reader, None).await.unwrap();
            assert_eq!(open.len(), 1, "{open:#?}");
        }
    };
    tokio::join!(read, write).1
}

async fn an_open_run_is_listed_once_while_its_state_changes(db: &TestDb) {
    let stores = warm_stores(db, 2).await;
    let (reader, host) = (&stores[0], Host::with_store(stores[1].clone(), "web-1"));
    for round in 0..30 {
        let now = db.now().await;
        let first = host.run(&Claim { reruns_left: 1, ..host.claim(&format!("backup-{round}"), now) }).await;
        assert!(listed_during(reader, host.store.requeue(&first, "draining")).await.unwrap());
        let taken = listed_during(reader, host.take(first.run, first.resource.as_str())).await;
        assert!(listed_during(reader, host.store.start(&taken, now)).await.unwrap());
        let retry = RunId::generate();
        let retried = listed_during(reader, host.store.retry(&taken, &failure(), retry, PAUSE)).await.unwrap();
        assert_eq!(retried, Retried::Claimed { attempt: 2 });
        host.store.finish(&RunKey { run: retry, ..taken }, &success(), &[]).await.unwrap();
    }
}

async fn open_runs_are_listed_by_state_and_then_oldest_first(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let mut keys = Vec::new();
    for number in 0..7 {
        keys.push(host.run(&host.claim(&format!("job-{number}"), now)).await);
    }
    for (waiting, running) in [(0, 2), (3, 5)] {
        assert!(host.store.requeue(&keys[waiting], "draining").await.unwrap());
        assert!(host.store.start(&keys[running], now).await.unwrap());
    }
    host.store.finish(&keys[6], &success(), &[]).await.unwrap();
    let runs: Vec<_> = keys.iter().map(|key| key.run).collect();
    for (only, expected) in [(None, &[2, 5, 1, 4, 0, 3][..]), (Some(job("job-3")), &[3]), (Some(job("job-6")), &[])] {
        let open = open_runs(&host.store, only.as_ref()).await.unwrap();
        assert_eq!(open.iter().map(|row| row.run).collect::<Vec<_>>(), pick(&runs, expected));
    }
}
