//! Job output in the database.
//!
//! The output of a run is one sequence of bytes, of which compressed chunks are stored under their offsets. The store
//! does not look into a chunk. `run/output/stored/` decides what to keep and turns chunks back into text.

mod queries;

use std::ops::Range;
use std::time::Duration;

use super::StoreError;
use crate::job::output_storage::OutputStorage;
use crate::store::Store;
use crate::trigger::RunId;

/// The most chunks that one read returns.
pub(crate) const CHUNKS_PER_READ: usize = 64;

/// The most runs that a listing returns.
const RUNS_PER_LISTING: usize = 1_000;

/// One deletion ends at these limits, because on SQLite it holds the write lock that renewals need.
const RUNS_PER_STEP: usize = 250;
const BYTES_PER_STEP: u64 = 8 << 20;

/// How long output without a run is kept. The output of an offline run can reach the database before the run does.
const ORPHAN_GRACE: Duration = Duration::from_secs(600);

/// A compressed part of a run's output.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chunk {
    /// The offset of the first byte, or `None` for the run's one chunk with the last lines of standard error.
    pub first_byte: Option<u64>,
    /// The offset after the last byte.
    pub end_byte: u64,
    /// The compressed content.
    pub data: Vec<u8>,
}

/// What is known about a run's stored output as a whole.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutputState {
    /// The number of bytes that the job had written at the last update, including those that are not stored.
    pub written: u64,
    /// Whether the job has exited and the last chunk is stored.
    pub is_complete: bool,
    /// Whether the job may have written more before offset 0.
    pub lacks_start: bool,
    /// Whether pruning has deleted chunks. Ignored in a write.
    pub is_pruned: bool,
}

/// One update of a run's stored output.
#[derive(Clone, Debug)]
pub struct OutputWrite {
    /// The run, which need not have a row yet.
    pub run: RunId,
    /// The new state.
    pub state: OutputState,
    /// The chunks that start in this range are deleted.
    pub omit: Range<u64>,
    /// Each replaces the chunk with the same first byte, if there is one.
    pub chunks: Vec<Chunk>,
}

/// The stored output of one run, as pruning sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutputUsage {
    run: RunId,
    size: u64,
    age: Duration,
    has_run: bool,
    is_active: bool,
}

/// The result of [`prune_output`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct OutputPruned {
    /// The size of the remaining output.
    pub total: u64,
    /// Whether another step should follow soon.
    pub has_more: bool,
    /// Where the next step continues to search for the output of deleted runs.
    pub after: Option<RunId>,
}

/// Performs one bounded step of pruning: by age, by total size, and of output whose run was deleted. Safe to repeat.
pub(crate) async fn prune_output(
    store: &Store,
    settings: &OutputStorage,
    after: Option<RunId>,
) -> Result<OutputPruned, StoreError> {
    let (total, oldest) = store.oldest_outputs().await?;
    let page = store.outputs_after(after).await?;
    let (runs, pruned) = plan_step(settings, total, &oldest, &page, after);
    if !runs.is_empty() {
        store.delete_output(&runs).await?;
    }
    Ok(pruned)
}

/// Chooses the runs whose output one step deletes.
fn plan_step(
    settings: &OutputStorage,
    total: u64,
    oldest: &[OutputUsage],
    page: &[OutputUsage],
    after: Option<RunId>,
) -> (Vec<RunId>, OutputPruned) {
    // Freeing a tenth of the budget leaves room, so that not every write needs another step.
    let excess = if total > settings.max_total { total - settings.max_total / 10 * 9 } else { 0 };
    let is_orphan = |usage: &&OutputUsage| !usage.has_run && usage.age > ORPHAN_GRACE;
    let orphans = page.iter().filter(is_orphan).map(|usage| (usage, true));
    let by_age = oldest.iter().map(|usage| (usage, usage.age > settings.keep && !usage.is_active));
    let (mut runs, mut freed) = (Vec::new(), 0);
    for (usage, is_expired) in orphans.chain(by_age) {
        if !(is_expired || freed < excess) || runs.contains(&usage.run) {
            continue;
        }
        if runs.len() == RUNS_PER_STEP || freed >= BYTES_PER_STEP {
            return (runs, OutputPruned { total: total.saturating_sub(freed), has_more: true, after });
        }
        runs.push(usage.run);
        freed += usage.size;
    }
    let after = page.get(RUNS_PER_LISTING - 1).map(|usage| usage.run);
    let has_more = after.is_some() && page.iter().any(|usage| is_orphan(&usage));
    (runs, OutputPruned { total: total.saturating_sub(freed), has_more, after })
}

/// Converts an offset or size for a `bigint` column.
pub(super) fn bigint(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

impl Default for OutputWrite {
    /// Lets `tests/store` build a write without naming the type.
    fn default() -> Self {
        Self { run: RunId::from_uuid(uuid::Uuid::nil()), state: OutputState::default(), omit: 0..0, chunks: Vec::new() }
    }
}

impl OutputWrite {
    /// Returns the most that the write adds to the budget. The overhead of a chunk must match the statements.
    pub(crate) fn size(&self) -> u64 {
        self.chunks.iter().map(|chunk| chunk.data.len() as u64 + 128).sum()
    }
}

impl Chunk {
    pub(super) fn first_byte_column(&self) -> i64 {
        self.first_byte.map_or(-1, bigint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);
    const SETTINGS: OutputStorage = OutputStorage { store: true, max_per_run: 100, max_total: 1_000, keep: HOUR };

    fn usages(count: usize, size: u64, age: Duration) -> Vec<OutputUsage> {
        (0..count).map(|_| OutputUsage { run: RunId::generate(), size, age, has_run: true, is_active: false }).collect()
    }

    #[test]
    fn an_exceeded_budget_is_freed_oldest_first_down_to_nine_tenths() {
        let oldest = usages(11, 100, HOUR);
        assert_eq!(plan_step(&SETTINGS, 1_000, &oldest[..10], &[], None).0, []);
        let (runs, pruned) = plan_step(&SETTINGS, 1_100, &oldest, &[], None);
        assert_eq!((runs, pruned.total, pruned.has_more), (vec![oldest[0].run, oldest[1].run], 900, false));
    }

    #[test]
    fn expired_output_is_deleted_unless_its_run_is_active() {
        let mut oldest = [usages(2, 1, 2 * HOUR), usages(1, 1, HOUR)].concat();
        oldest[0].is_active = true;
        assert_eq!(plan_step(&SETTINGS, 3, &oldest, &[], None).0, [oldest[1].run]);
    }

    #[test]
    fn a_step_is_bounded_in_runs_and_bytes() {
        for (size, expected) in [(1, RUNS_PER_STEP), (BYTES_PER_STEP / 4, 4)] {
            let (runs, pruned) = plan_step(&SETTINGS, 500 * size, &usages(500, size, 2 * HOUR), &[], None);
            assert_eq!((runs.len(), pruned.has_more), (expected, true));
        }
    }

    #[test]
    fn the_search_for_orphans_spares_recent_output_and_continues_while_it_finds_some() {
        let mut page = usages(RUNS_PER_LISTING, 0, HOUR);
        page[0] = OutputUsage { has_run: false, age: Duration::ZERO, ..page[0] };
        let after = page.last().map(|usage| usage.run);
        assert_eq!(
            plan_step(&SETTINGS, 0, &[], &page, None),
            (vec![], OutputPruned { total: 0, has_more: false, after })
        );
        page[1].has_run = false;
        let (runs, pruned) = plan_step(&SETTINGS, 0, &[], &page, None);
        assert_eq!((runs, pruned.has_more, pruned.after), (vec![page[1].run], true, after));
        assert_eq!(plan_step(&SETTINGS, 0, &[], &page[..5], after).1, OutputPruned::default());
    }
}
