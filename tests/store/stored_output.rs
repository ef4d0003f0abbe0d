//! Writing, reading and deleting the chunks of job output.

use std::ops::Range;

use cronlatch::store::Store;
use cronlatch::trigger::RunId;

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(
    chunks_are_replaced_omitted_and_read_from_an_offset,
    a_repeated_or_late_write_changes_nothing,
    deleted_output_is_marked_as_pruned_as_long_as_its_run_exists,
);

/// Stores `chunks` of one byte each, whatever their ranges. The types are not exported, so they are inferred.
async fn write(store: &Store, run: RunId, is_complete: bool, omit: Range<u64>, chunks: &[Range<u64>]) {
    let (store, mut writes) = (&store, Vec::new());
    store.write_output(writes.as_slice()).await.unwrap();
    writes.push(Default::default());
    let write = &mut writes[0];
    (write.run, write.omit, write.state.is_complete) = (run, omit, is_complete);
    write.chunks.resize(chunks.len(), Default::default());
    for (chunk, range) in write.chunks.iter_mut().zip(chunks) {
        (chunk.first_byte, chunk.end_byte, chunk.data) = (Some(range.start), range.end, vec![0]);
        write.state.written = range.end;
    }
    store.write_output(&writes).await.unwrap();
}

async fn ranges(store: &Store, run: RunId, from: u64) -> Vec<Range<u64>> {
    let (_, chunks) = store.read_output(run, from).await.unwrap().unwrap();
    assert!(chunks.iter().all(|chunk| chunk.data == [0]));
    chunks.iter().map(|chunk| chunk.first_byte.unwrap()..chunk.end_byte).collect()
}

async fn chunks_are_replaced_omitted_and_read_from_an_offset(db: &TestDb) {
    let (store, run, other) = (db.store(), RunId::generate(), RunId::generate());
    write(&store, other, false, 0..0, &(0..70).map(|n| n..n + 1).collect::<Vec<_>>()).await;
    write(&store, run, false, 10..10, &[0..10, 10..20, 20..25]).await;
    write(&store, run, true, 10..15, &[20..30, 30..40]).await;
    assert_eq!(ranges(&store, run, 0).await, [0..10, 20..30, 30..40]);
    assert_eq!(ranges(&store, run, 25).await, [20..30, 30..40]);
    assert!(ranges(&store, run, 40).await.is_empty());
    assert_eq!(ranges(&store, other, 1).await, (1..65).map(|n| n..n + 1).collect::<Vec<_>>());
    assert_eq!(store.oldest_outputs().await.unwrap().0, 73 * 129);
    assert_eq!(store.read_output(RunId::generate(), 0).await.unwrap(), None);
}

async fn a_repeated_or_late_write_changes_nothing(db: &TestDb) {
    let (store, run) = (db.store(), RunId::generate());
    for _ in 0..2 {
        write(&store, run, false, 10..20, &[0..10, 20..30]).await;
    }
    write(&store, run, false, 10..10, &[10..20, 20..25]).await;
    assert_eq!(ranges(&store, run, 0).await, [0..10, 20..30]);
    for is_complete in [true, false] {
        write(&store, run, is_complete, 10..20, &[0..10, 20..30]).await;
    }
    let (state, _) = store.read_output(run, 0).await.unwrap().unwrap();
    assert_eq!((state.written, state.is_complete), (30, true));
}

async fn deleted_output_is_marked_as_pruned_as_long_as_its_run_exists(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let run = host.run(&host.claim("backup", db.now().await)).await.run;
    let (orphan, kept, output) = (RunId::generate(), RunId::generate(), &host.store);
    for run in [run, orphan, kept] {
        write(&host.store, run, true, 0..0, &[0..10, 10..20]).await;
    }
    assert_eq!(output.outputs_after(Some(run)).await.unwrap().len(), 2);
    output.delete_output(&[run, orphan]).await.unwrap();
    let (state, chunks) = output.read_output(run, 0).await.unwrap().unwrap();
    assert!(state.is_pruned && chunks.is_empty());
    assert_eq!(output.read_output(orphan, 0).await.unwrap(), None);
    let (total, oldest) = output.oldest_outputs().await.unwrap();
    assert_eq!((total, oldest.len(), db.count("run_output_chunks", "1 = 1").await), (2 * 129, 1, 2));
}
