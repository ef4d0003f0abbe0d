//! The fuzzing loop and its time and memory limits for each input.

use std::collections::HashSet;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::FileExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use allocation_counter::{AllocationInfo, measure};
use fastrand::Rng;

use crate::cpu;
use crate::mutation::mutated;

fn is_long() -> bool {
    std::env::var_os("CRONLATCH_TEST_LONG").is_some()
}

/// Returns the limit on the CPU time of one input, before [`cpu`] scales it. A long run is optimized, which makes the
/// reference work several times faster and the scaled limit lower.
fn cpu_limit() -> Duration {
    Duration::from_millis(if is_long() { 1_500 } else { 1_000 })
}

/// The limit on peak heap usage for one input.
const MAX_HEAP_BYTES: u64 = 64 * 1024 * 1024;

/// An input that runs for this long counts as a hang and aborts the process.
const HANG_TIMEOUT: Duration = Duration::from_secs(120);

/// Limits on the corpus of inputs that produced new output. Only short inputs are kept because they run faster.
const MAX_CORPUS_SIZE: usize = 4_000;
const MAX_CORPUS_INPUT_LEN: usize = 2_048;

/// CI divides the number of inputs by this factor.
const CI_DIVISOR: u64 = 400;

/// A fuzz target and the material from which its inputs are generated.
pub struct FuzzTarget {
    pub name: &'static str,
    /// The number of inputs in a long run.
    pub inputs: u64,
    /// Valid inputs that form the initial corpus.
    pub seeds: Vec<Vec<u8>>,
    /// Tokens that the parser recognizes.
    pub words: Vec<&'static str>,
}

/// The highest CPU time and heap usage of any single input.
#[derive(Default)]
struct PeakUsage {
    time: Duration,
    bytes: u64,
}

impl FuzzTarget {
    /// Fuzzes `read`, which returns a description of its result. An input with a new result joins the corpus, so that
    /// later mutations reach deeper code.
    pub fn run(self, read: impl Fn(&[u8]) -> String) {
        let inputs = if is_long() { self.inputs } else { self.inputs / CI_DIVISOR };
        let seed = match std::env::var("CRONLATCH_TEST_SEED") {
            Ok(seed) => seed.parse().unwrap(),
            Err(_) if is_long() => fastrand::u64(..),
            Err(_) => 0,
        };
        let current = CurrentInput::new(self.name, seed);
        let done = AtomicU64::new(0);
        let peak = std::thread::scope(|scope| {
            let (finished_tx, finished) = std::sync::mpsc::channel::<()>();
            scope.spawn(|| watchdog(&done, finished, &current));
            let peak = self.try_all(&mut Rng::with_seed(seed), inputs, &done, &current, read);
            drop(finished_tx);
            peak
        });
        fs::remove_file(&current.path).unwrap();
        let (ms, kib) = (peak.time.as_millis(), peak.bytes / 1024);
        println!("{}: {inputs} inputs of seed {seed}; one took {ms} ms at most, and {kib} KiB", self.name);
    }

    fn try_all(
        &self,
        random: &mut Rng,
        inputs: u64,
        done: &AtomicU64,
        current: &CurrentInput,
        read: impl Fn(&[u8]) -> String,
    ) -> PeakUsage {
        let mut corpus = self.seeds.clone();
        let mut answers = HashSet::new();
        let mut peak = PeakUsage::default();
        for _ in 0..inputs {
            let input = mutated(random, &corpus, &self.words);
            current.write(&input);
            let answer = peak.measure_input(&input, current, &read);
            if input.len() <= MAX_CORPUS_INPUT_LEN && answers.insert(fingerprint(&answer)) {
                if corpus.len() < MAX_CORPUS_SIZE {
                    corpus.push(input);
                } else {
                    let at = random.usize(self.seeds.len()..MAX_CORPUS_SIZE);
                    corpus[at] = input;
                }
            }
            done.fetch_add(1, Ordering::Relaxed);
        }
        peak
    }
}

impl PeakUsage {
    fn measure_input(&mut self, input: &[u8], current: &CurrentInput, read: impl Fn(&[u8]) -> String) -> String {
        let mut answer = None;
        let (AllocationInfo { bytes_max, .. }, took) =
            cpu::measure(|| measure(|| answer = catch_unwind(AssertUnwindSafe(|| read(input))).ok()));
        let answer = answer.unwrap_or_else(|| panic!("the target panicked: {current}"));
        cpu::assert_within(current, took, cpu_limit());
        assert!(bytes_max < MAX_HEAP_BYTES, "the target allocated {bytes_max} bytes: {current}");
        self.time = self.time.max(took);
        self.bytes = self.bytes.max(bytes_max);
        answer
    }
}

/// Hashes a result, ignoring digits and quoted text because they usually echo the input.
fn fingerprint(answer: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    let unquoted = answer.split('"').step_by(2).flat_map(str::bytes);
    unquoted.filter(|byte| !byte.is_ascii_digit()).take(400).for_each(|byte| byte.hash(&mut hasher));
    hasher.finish()
}

/// A file that holds the current input, so that it survives a crash of the process.
struct CurrentInput {
    path: PathBuf,
    file: File,
    seed: u64,
}

impl CurrentInput {
    fn new(name: &str, seed: u64) -> Self {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("fuzz-{name}-{seed}"));
        Self { file: File::create(&path).unwrap(), path, seed }
    }

    fn write(&self, input: &[u8]) {
        self.file.set_len(input.len() as u64).unwrap();
        self.file.write_all_at(input, 0).unwrap();
    }
}

impl std::fmt::Display for CurrentInput {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "seed {}, the input is in {}", self.seed, self.path.display())
    }
}

/// Aborts the process if an input hangs.
#[expect(clippy::needless_pass_by_value, reason = "a receiver is its thread's own")]
fn watchdog(done: &AtomicU64, finished: std::sync::mpsc::Receiver<()>, current: &CurrentInput) {
    let mut before = u64::MAX;
    while finished.recv_timeout(HANG_TIMEOUT) == Err(std::sync::mpsc::RecvTimeoutError::Timeout) {
        let now = done.load(Ordering::Relaxed);
        if now == before {
            eprintln!("the target hangs: {current}");
            std::process::abort();
        }
        before = now;
    }
}
