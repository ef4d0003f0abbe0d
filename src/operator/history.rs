//! Runs as people name them, and as they are listed.

use uuid::Uuid;

use crate::job::JobName;
use crate::store::{RunFilter, RunRow, SharedStore, StoreError};
use crate::trigger::{RunId, RunIdEnd, RunState};

/// So many runs of each state are listed at most.
const MOST_RUNS: u32 = 1_000;

/// So many runs are named where a word may mean each of them.
pub const MOST_NAMED: u32 = 10;

/// The digits of an id.
const DIGITS: usize = 32;

/// Fewer digits mean no run: who types them may mean another one in a minute.
const FEWEST_DIGITS: usize = 6;

/// No restriction but a number of rows, newest first.
pub fn newest(limit: u32) -> RunFilter {
    RunFilter { job: None, state: None, since: None, before: None, id_end: None, limit }
}

/// One run by its id: the newest of those before the id that follows it.
///
/// # Errors
/// [`StoreError`].
///
/// # Cancel safety
/// Safe: it only reads.
pub async fn run_of(store: &SharedStore, run: RunId) -> Result<Option<RunRow>, StoreError> {
    let rows = store.history(&RunFilter::of_run(run)).await?;
    Ok(rows.into_iter().find(|row| row.run == run))
}

/// The newest run of a job.
///
/// # Errors
/// [`StoreError`].
///
/// # Cancel safety
/// Safe: it only reads.
pub async fn newest_of(store: &SharedStore, job: &JobName) -> Result<Option<RunRow>, StoreError> {
    Ok(store.history(&RunFilter { job: Some(job.clone()), ..newest(1) }).await?.pop())
}

/// The runs that are not over, of one job or of all: running, claimed and waiting, each with its oldest first.
///
/// # Errors
/// [`StoreError`].
///
/// # Cancel safety
/// Safe: it only reads.
pub async fn open_runs(store: &SharedStore, job: Option<&JobName>) -> Result<Vec<RunRow>, StoreError> {
    let mut open = Vec::new();
    for state in [RunState::Running, RunState::Claimed, RunState::Waiting] {
        let filter = RunFilter { job: job.cloned(), state: Some(state), ..newest(MOST_RUNS) };
        let mut runs = store.history(&filter).await?;
        runs.reverse();
        open.append(&mut runs);
    }
    Ok(open)
}

/// Which run a word means.
#[derive(Debug)]
pub enum Found {
    /// None.
    None,
    /// This one.
    One(Box<RunRow>),
    /// Each of these, and perhaps more.
    Many(Vec<RunRow>),
}

impl From<Vec<RunRow>> for Found {
    fn from(mut rows: Vec<RunRow>) -> Self {
        match (rows.pop(), rows.is_empty()) {
            (None, _) => Self::None,
            (Some(row), true) => Self::One(Box::new(row)),
            (Some(row), false) => {
                rows.push(row);
                Self::Many(rows)
            }
        }
    }
}

/// A job's name may look like a part of an id, and comes first.
///
/// # Errors
/// [`StoreError`].
///
/// # Cancel safety
/// Safe: it only reads.
pub async fn wanted(store: &SharedStore, typed: &str) -> Result<Found, StoreError> {
    if let Ok(job) = JobName::new(typed) {
        for state in [RunState::Running, RunState::Claimed] {
            let filter = RunFilter { job: Some(job.clone()), state: Some(state), ..newest(1) };
            if let Some(row) = store.history(&filter).await?.pop() {
                return Ok(Found::One(Box::new(row)));
            }
        }
        if let Some(row) = newest_of(store, &job).await? {
            return Ok(Found::One(Box::new(row)));
        }
    }
    find(store, typed).await
}

/// The run whose id is, begins or ends with what was typed, with dashes or without.
///
/// # Errors
/// [`StoreError`].
///
/// # Cancel safety
/// Safe: it only reads.
pub async fn find(store: &SharedStore, typed: &str) -> Result<Found, StoreError> {
    let Some(part) = IdPart::new(typed) else { return Ok(Found::None) };
    let (first, last) = part.range();
    let before = last.checked_add(1).map(|next| RunId::from_uuid(Uuid::from_u128(next)));
    let mut rows = store.history(&RunFilter { before, ..newest(MOST_NAMED) }).await?;
    rows.retain(|row| row.run.as_uuid().as_u128() >= first);
    if part.0.len() < DIGITS {
        let by_end = store.history(&RunFilter { id_end: RunIdEnd::new(&part.0), ..newest(MOST_NAMED) }).await?;
        let known: Vec<_> = rows.iter().map(|row| row.run).collect();
        rows.extend(by_end.into_iter().filter(|row| !known.contains(&row.run)));
    }
    Ok(rows.into())
}

/// Whether an id is, begins or ends with what was typed.
pub fn is_part_of(typed: &str, id: Uuid) -> bool {
    let whole = id.simple().to_string();
    IdPart::new(typed).is_some_and(|part| {
        let digits = part.0.to_ascii_lowercase();
        whole.starts_with(&digits) || whole.ends_with(&digits)
    })
}

/// Hexadecimal digits with which an id may begin or end.
struct IdPart(String);

impl IdPart {
    fn new(typed: &str) -> Option<Self> {
        let digits: String = typed.chars().filter(|c| *c != '-').collect();
        let is_part = (FEWEST_DIGITS..=DIGITS).contains(&digits.len()) && digits.chars().all(|c| c.is_ascii_hexdigit());
        is_part.then_some(Self(digits))
    }

    /// The first and the last id that begin so.
    fn range(&self) -> (u128, u128) {
        let digits = &self.0;
        let bound = |fill: &str| {
            let whole = format!("{digits}{}", fill.repeat(DIGITS - digits.len()));
            u128::from_str_radix(&whole, 16).expect("32 hexadecimal digits fit in a u128")
        };
        (bound("0"), bound("f"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_beginning_of_an_id_is_a_range_of_ids() {
        let whole = "019a2b3c-4d5e-7f80-8123-456789abcdef";
        let id = Uuid::parse_str(whole).expect("an id").as_u128();
        let range = |typed| IdPart::new(typed).map(|part| part.range());
        assert_eq!(range(whole), Some((id, id)));
        let (first, last) = range("019a2b3c-4D").expect("hexadecimal digits");
        assert!(first <= id && id <= last && last - first == u128::MAX >> 40);
        assert_eq!(range("ffffff"), Some((0xff_ffff << 104, u128::MAX)));
        for odd in ["", "-", "019a2", "0-1-9-a-2", "backup", "019a2b3c-4d5e-7f80-8123-456789abcdef0"] {
            assert_eq!(range(odd), None, "{odd:?}");
        }
    }
}
