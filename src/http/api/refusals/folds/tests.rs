use super::*;
use crate::lock::{FencingToken, PublicOwner};

/// Plays the background task, and keeps what it logs and writes.
struct Recorder {
    folds: Folds,
    start: Instant,
    second: u64,
    lines: Vec<RefusedRequests>,
    rows: BTreeMap<Uuid, Refusals>,
}

impl Recorder {
    fn new() -> Self {
        Self { folds: Folds::default(), start: Instant::now(), second: 0, lines: Vec::new(), rows: BTreeMap::new() }
    }

    fn now(&self) -> Instant {
        self.start + Duration::from_secs(self.second)
    }

    fn refuse(&mut self, lock: &str, owner: &str) {
        let at = DateTime::UNIX_EPOCH + Duration::from_secs(self.second);
        let holder = Holder {
            resource: Resource::new(lock).unwrap(),
            owner: PublicOwner::of("holder"),
            token: FencingToken::new(7),
            acquired_at: at,
            expires_at: at,
            held: Duration::ZERO,
            remaining: Duration::ZERO,
            run: None,
        };
        self.folds.add(HttpClient { owner: PublicOwner::of(owner), label: None }, &holder, at, self.now());
    }

    /// One round of two seconds. `meanwhile` happens while the task waits for the database.
    fn round(&mut self, is_database_up: bool, meanwhile: impl FnOnce(&mut Self)) {
        let (lines, rows) = (self.folds.unlogged(Some(self.now())), self.folds.unwritten());
        meanwhile(self);
        for line in lines {
            self.folds.mark_logged(&line, self.now());
            self.lines.push(line.refused);
        }
        for row in rows.into_iter().filter(|_| is_database_up) {
            self.folds.mark_written(&row);
            self.rows.insert(row.id, row);
        }
        self.folds.forget_quiet(self.now());
        self.second += 2;
    }

    /// Waits until all folds are forgotten, and returns the sums of the log and of the database.
    fn settle(&mut self) -> (u64, u64) {
        (0..=PERIOD.as_secs()).for_each(|_| self.round(true, |_| ()));
        assert!(self.folds.is_empty());
        (self.lines.iter().map(|line| line.count).sum(), self.rows.values().map(|row| row.count).sum())
    }
}

#[test]
fn a_client_that_polls_for_a_day_causes_a_line_and_a_row_every_ten_minutes() {
    let mut recorder = Recorder::new();
    recorder.refuse("db", "a");
    for _ in 0..43_200 {
        recorder.round(true, |recorder| recorder.refuse("db", "a"));
    }
    assert_eq!(recorder.settle(), (43_201, 43_201));
    assert_eq!(Vec::from_iter(recorder.lines.iter().take(4).map(|line| line.count)), [1, 5, 10, 20]);
    assert!(recorder.lines.len() <= 144 + 7 && (144..=145).contains(&recorder.rows.len()));
}

#[test]
fn a_count_outlasts_an_outage_of_the_database() {
    let mut recorder = Recorder::new();
    (0..128).for_each(|_| recorder.refuse("db", "a"));
    (0..PERIOD.as_secs()).for_each(|_| recorder.round(false, |_| ()));
    assert_eq!((recorder.settle(), recorder.lines.len(), recorder.rows.len()), ((128, 128), 1, 1));
}

#[test]
fn ever_new_owners_are_counted_together_under_their_lock() {
    let mut recorder = Recorder::new();
    (0..1_000).for_each(|owner| recorder.refuse("db", &owner.to_string()));
    recorder.refuse("db", "0");
    assert_eq!(recorder.settle(), (1_001, 1_001));
    let counts = Vec::from_iter(recorder.lines.iter().map(|line| (line.lock.as_str(), line.client.name(), line.count)));
    assert_eq!((&counts[..2], counts.len()), (&[("db", OTHER_CLIENTS, 995), ("db", "0", 2)][..], 6));
}

#[test]
fn memory_is_bounded_whatever_the_names() {
    let mut recorder = Recorder::new();
    for owner in 0..10 {
        (0..1_000).for_each(|lock| recorder.refuse(&lock.to_string(), &owner.to_string()));
    }
    assert_eq!(recorder.folds.0.len(), 2 * MAX_FOLDS + 1);
    assert_eq!(recorder.settle(), (10_000, 10_000));
}
