//! Tests of the path from a recording to a transcript, with a model of the database.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::recording::Recording;
use super::uploader::OutputStore;
use super::*;
use crate::job::JobName;
use crate::run::Handover;
use crate::run::output::stderr_end::Piece;
use crate::run::output::{STDERR, STDOUT};
use crate::store::StoreError;
use crate::store::output::{Chunk, OutputState, OutputWrite};
use crate::trigger::RunId;

const LIMIT: u64 = 64 * 1024;

/// The stored output of one run.
#[derive(Default)]
struct Stored {
    state: OutputState,
    chunks: BTreeMap<Option<u64>, Chunk>,
}

impl Stored {
    fn apply(&mut self, write: &OutputWrite) {
        self.state = write.state;
        self.chunks.retain(|first_byte, _| !first_byte.is_some_and(|at| write.omit.contains(&at)));
        self.chunks.extend(write.chunks.iter().map(|chunk| (chunk.first_byte, chunk.clone())));
    }

    fn flush(&mut self, recording: &mut Recording) {
        let flush = recording.flush(16 * 1024);
        self.apply(&flush.compress(RunId::generate()));
        recording.confirm(&flush);
    }

    fn finish(&mut self, mut recording: Recording) {
        recording.end(false);
        while recording.due_at().is_some() {
            self.flush(&mut recording);
        }
        assert!(self.state.is_complete);
    }

    fn read(&self, transcript: &mut Transcript) -> String {
        let new: Vec<_> =
            self.chunks.values().filter(|chunk| chunk.end_byte > transcript.position()).cloned().collect();
        transcript.add_chunks(self.state, &new);
        transcript.take_text()
    }

    fn text(&self) -> String {
        let mut transcript = Transcript::default();
        let text = self.read(&mut transcript);
        transcript.finish();
        text + &transcript.take_text()
    }
}

fn recording(limit: u64) -> Recording {
    Recording::new(JobName::new("job").unwrap(), limit, false)
}

/// Asserts that `text` is `output` with some ranges replaced by marks of the right size. Returns the bytes shown.
#[track_caller]
fn assert_excerpt(text: &str, output: &str) -> usize {
    let (mut rest, mut shown) = (output, 0);
    for line in text.split_inclusive('\n') {
        if let Some(mark) = line.strip_prefix("[... ") {
            rest = &rest[mark.split(' ').next().unwrap().parse().unwrap()..];
        } else {
            rest = rest.strip_prefix(line).unwrap_or_else(|| panic!("{line:?} is out of place"));
            shown += line.len();
        }
    }
    assert_eq!(rest, "");
    shown
}

#[test]
fn head_tail_and_standard_error_are_kept_within_the_limit_for_readers_and_followers() {
    for (lines, flush_every) in
        [(10, 1), (8_191, 50), (8_192, 50), (40_000, 7_000), (40_000, 900), (40_000, usize::MAX)]
    {
        let (mut recording, mut stored, mut output) = (recording(LIMIT), Stored::default(), String::new());
        let (mut follower, mut followed) = (Transcript::default(), String::new());
        for n in 1..=lines {
            let line = format!("{n:07}\n");
            recording.push(STDOUT, line.as_bytes());
            output += &line;
            if n == lines / 2 {
                recording.push(STDERR, b"FATAL\n");
                output += "FATAL\n";
            }
            if n % flush_every == 0 {
                stored.flush(&mut recording);
                followed += &stored.read(&mut follower);
            }
            assert!(recording.unstored() as u64 <= LIMIT + LIMIT / 32);
        }
        stored.finish(recording);
        followed += &stored.read(&mut follower);
        assert_excerpt(&followed, &output);
        let text = stored.text();
        let shown = assert_excerpt(&text, &output) as u64;
        assert!(text.starts_with("0000001\n") && text.ends_with(&format!("{lines:07}\n")));
        assert!(text.contains("\nFATAL\n") && followed.contains("\nFATAL\n"));
        assert_eq!(text == output, output.len() as u64 <= LIMIT, "{lines}");
        assert!(text == output || (LIMIT * 3 / 4..=LIMIT).contains(&shown), "{shown}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_unterminated_line_is_stored_after_a_silence_and_a_split_character_stays_whole() {
    let (mut recording, mut stored, mut follower) = (recording(LIMIT), Stored::default(), Transcript::default());
    let mut followed = Vec::new();
    let pieces: [(_, &[u8]); 4] =
        [(STDOUT, b"caf\xc3"), (STDOUT, b"\xa9\r"), (STDOUT, b"\n\0\xff\x1b[2J"), (STDERR, b"error")];
    for (stream, bytes) in pieces {
        recording.push(stream, bytes);
        tokio::time::sleep_until(recording.due_at().unwrap()).await;
        stored.flush(&mut recording);
        followed.push(stored.read(&mut follower));
        assert_eq!(recording.due_at(), None);
    }
    assert_eq!(followed, ["caf", "é", "\n\\u{0}\u{fffd}\\u{1b}[2J", "\nerror"]);
    assert_eq!(stored.chunks.len(), 1, "slow output does not add a row for each write");
}

#[test]
fn a_huge_line_is_cut_and_survives_a_handover() {
    let (mut recording, mut stored) = (recording(LIMIT), Stored::default());
    (0..100).for_each(|_| recording.push(STDERR, &[b'x'; 10_000]));
    recording.push(STDERR, b" end");
    stored.flush(&mut recording);
    stored.finish(serde_json::from_str(&serde_json::to_string(&recording).unwrap()).unwrap());
    let text = stored.text();
    let [head, mark, tail] = text.lines().collect::<Vec<_>>()[..] else { panic!("{text}") };
    assert_eq!(mark, format!("[... {} bytes omitted ...]", 1_000_004 - head.len() - tail.len()));
    assert!(tail.ends_with("x end"));
}

#[test]
fn a_damaged_or_oversized_chunk_becomes_a_gap() {
    let chunk = |offset: u64, bytes: Vec<u8>| {
        let piece = Piece { offset, bytes };
        Chunk { first_byte: Some(offset), end_byte: piece.end(), data: chunk::encode(&[piece]) }
    };
    let mut chunks = [chunk(0, b"one\n".to_vec()), chunk(4, vec![0; 200_000]), chunk(200_004, b"two\n".to_vec())];
    chunks[0].data.pop();
    let mut transcript = Transcript::default();
    transcript.add_chunks(OutputState::default(), &chunks);
    assert_eq!(transcript.take_text(), "[... 4 bytes omitted ...]\n[... 200000 bytes omitted ...]\ntwo\n");
}

/// Applies every write, but reports a timeout until `answers_from`.
struct Database {
    runs: Mutex<BTreeMap<RunId, Stored>>,
    writes: Mutex<usize>,
    answers_from: Instant,
}

impl OutputStore for Database {
    async fn write_output(&self, writes: &[OutputWrite]) -> Result<(), StoreError> {
        *self.writes.lock() += 1;
        writes.iter().for_each(|write| self.runs.lock().entry(write.run).or_default().apply(write));
        let timeout = StoreError::TimedOut { operation: "store job output", after: Duration::ZERO };
        if Instant::now() < self.answers_from { Err(timeout) } else { Ok(()) }
    }
}

/// Runs an uploader during `scenario` and for a minute after it, with an outage at the start.
async fn upload(outage: Duration, scenario: impl AsyncFnOnce(&Arc<Recordings>)) -> Database {
    let database = Database { runs: Mutex::default(), writes: Mutex::default(), answers_from: Instant::now() + outage };
    let (recordings, handover) = (Arc::<Recordings>::default(), Handover::default());
    tokio::select! {
        never = recordings.upload(&database, &handover) => match never {},
        () = async { scenario(&recordings).await; sleep(Duration::from_secs(60)).await } => {}
    }
    database
}

#[tokio::test(start_paused = true)]
async fn a_silent_run_and_a_short_run_with_short_output_cost_no_write() {
    let database = upload(Duration::ZERO, async |recordings| {
        let [silent, short] = [(); 2].map(|()| recordings.insert(RunId::generate(), recording(LIMIT)));
        sleep(Duration::from_secs(10)).await;
        short.push(STDOUT, b"done\n");
        sleep(Duration::from_millis(100)).await;
        short.end(true);
        silent.end(false);
    });
    assert_eq!(*database.await.writes.lock(), 0);
}

#[tokio::test(start_paused = true)]
async fn runs_share_writes_and_unanswered_writes_are_repeated() {
    for (outage, most_writes) in [(0, 3), (10, 20)] {
        let database = upload(Duration::from_secs(outage), async |recordings| {
            let recorders = [(); 40].map(|()| recordings.insert(RunId::generate(), recording(LIMIT)));
            recorders.iter().for_each(|recorder| recorder.push(STDOUT, b"one\n"));
            sleep(Duration::from_secs(3)).await;
            recorders.iter().for_each(|recorder| recorder.push(STDOUT, b"two\n"));
            recorders.into_iter().for_each(|recorder| recorder.end(true));
        });
        let database = database.await;
        let runs = database.runs.lock();
        assert!(runs.len() == 40 && runs.values().all(|run| run.state.is_complete && run.text() == "one\ntwo\n"));
        assert!(*database.writes.lock() <= most_writes);
    }
}

#[test]
fn the_oldest_finished_runs_are_given_up_if_too_much_output_waits() {
    let recordings = Arc::<Recordings>::default();
    let runs = [(); 40].map(|()| RunId::generate());
    for run in runs {
        let recorder = recordings.insert(run, recording(1 << 20));
        recorder.push(STDOUT, &b"1234567\n".repeat(1 << 17));
        recorder.end(false);
    }
    assert_eq!(recordings.take_snapshot().runs(), runs[8..]);
}
