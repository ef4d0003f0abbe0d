//! An append-only file in which test jobs record what actually ran, in which order and under which lock.
//!
//! Each entry is one line, written with one `write` to a file opened with `O_APPEND`. Line order is therefore event
//! order, more precisely than any clock could show. A run records its start, heartbeats while it or its children are
//! alive, and its end; a killed run just stops writing. Two runs overlapped if the earlier holder of a lock writes a
//! line after the later holder has started.
//!
//! Linux writes a file one page at a time, so a reader may find the newest entry truncated at a page boundary, and it
//! stays truncated if its writer is killed at that moment. Each entry therefore starts with a line break and ends with a
//! tab. An entry truncated at a page boundary is ignored; any other malformed line is an error. The line break is a
//! carriage return, because bash ends a `write` at each newline.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

/// The shell functions that jobs source. `mark WORD` appends an entry without starting a process. `@LEDGER@` and
/// `@WORDS@` are replaced by the paths of the ledger and of this script. `LC_ALL=C` halves the CPU time
/// that `sleep` uses.
const SCRIPT: &str = r#"
mark() {
    read -r up idle </proc/uptime
    printf '\r%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t' "$1" "$CRONLATCH_LOCK" "$CRONLATCH_FENCING_TOKEN" \
        "$CRONLATCH_JOB" "$CRONLATCH_SCHEDULED_AT" "$CRONLATCH_ATTEMPT" "$CRONLATCH_RUN_ID" "$CRONLATCH_HOST" \
        "$up" "$$" "${CRONLATCH_LOCK_SLOT-}" >>'@LEDGER@'
}
beats() { n=0; while [ $n -lt "$1" ]; do LC_ALL=C sleep 0.02; mark beat; n=$((n + 1)); done; }
endure() { trap 'mark term' TERM; trap '' HUP INT; while :; do mark beat; LC_ALL=C sleep 0.02; done; }
offspring() { setsid /bin/sh -c ". '@WORDS@'; endure" & }
"#;

/// The smallest page size on Linux. All others are multiples of it.
const PAGE_SIZE: usize = 4096;

/// A ledger file and the shell script that jobs use to write to it.
#[derive(Clone, Debug)]
pub struct Ledger {
    path: PathBuf,
    script: PathBuf,
}

/// The kind of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// The job started.
    Start,
    /// The job, or one of its children, is alive.
    Beat,
    /// The job received SIGTERM.
    Term,
    /// The job completed.
    End,
}

/// One line of the ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The kind of entry.
    pub mark: Mark,
    /// `CRONLATCH_LOCK`.
    pub lock: String,
    /// `CRONLATCH_FENCING_TOKEN`.
    pub token: i64,
    /// `CRONLATCH_JOB`.
    pub job: String,
    /// `CRONLATCH_SCHEDULED_AT`.
    pub scheduled_at: String,
    /// `CRONLATCH_ATTEMPT`.
    pub attempt: String,
    /// `CRONLATCH_RUN_ID`.
    pub run: String,
    /// `CRONLATCH_HOST`.
    pub host: String,
    /// The time since boot, including suspend, with a resolution of 10 ms.
    pub at: Duration,
    /// The process that wrote it.
    pub pid: i32,
}

/// The entries of a ledger, in order.
#[derive(Clone, Debug, Default)]
pub struct Entries {
    entries: Vec<Entry>,
    /// The `CRONLATCH_LOCK_SLOT` of each run that had one.
    slots: HashMap<String, u32>,
}

impl Ledger {
    /// Creates an empty ledger in `folder` that every user can append to.
    pub fn new(folder: &Path) -> io::Result<Self> {
        let ledger = Self { path: folder.join("ledger"), script: folder.join("ledger.sh") };
        fs::write(&ledger.path, "")?;
        fs::set_permissions(&ledger.path, fs::Permissions::from_mode(0o666))?;
        let script = SCRIPT.replace("@LEDGER@", &ledger.path.to_string_lossy());
        fs::write(&ledger.script, script.replace("@WORDS@", &ledger.script.to_string_lossy()))?;
        Ok(ledger)
    }

    /// Returns the path of the ledger file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the `shell` text of a job that records its start, heartbeats for about `work`, and its end.
    ///
    /// Like all the job texts here, it is one line without `"` or `\`, so it needs no escaping in a TOML string.
    pub fn job(&self, work: Duration) -> String {
        self.job_then(work, "exit 0")
    }

    /// Like [`Self::job`], but ends with the shell text `last`, for example `exit 3`.
    pub fn job_then(&self, work: Duration, last: &str) -> String {
        format!("{}; mark start; beats {}; mark end; {last}", self.prelude(), work.as_millis() / 20)
    }

    /// Returns a job that records SIGTERM but never exits, with a child in a separate session that does the same. Only
    /// killing the whole process tree ends it.
    pub fn stubborn_job(&self) -> String {
        format!("{}; mark start; offspring; endure", self.prelude())
    }

    /// Returns a job that exits immediately, leaving a child in a separate session that survives SIGTERM.
    pub(crate) fn job_that_leaves_a_child(&self) -> String {
        format!("{}; mark start; offspring; mark end", self.prelude())
    }

    /// Returns shell text that defines `mark` (`start`, `beat`, `term` or `end`), `beats COUNT`, `endure` and
    /// `offspring`.
    pub fn prelude(&self) -> String {
        format!(". '{}'", self.script.display())
    }

    /// Reads the ledger. A malformed line is an `InvalidData` error.
    pub fn read(&self) -> io::Result<Entries> {
        let invalid = |problem: String| io::Error::new(io::ErrorKind::InvalidData, problem);
        fs::read_to_string(&self.path)?.parse().map_err(invalid)
    }
}

impl Entries {
    /// Returns all entries, in order.
    pub fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    /// Returns the slot number that a run was given, if any.
    pub(super) fn slot_of(&self, run: &str) -> Option<u32> {
        self.slots.get(run).copied()
    }

    /// Returns the entries with this mark, in order.
    pub fn marked(&self, mark: Mark) -> impl Iterator<Item = &Entry> {
        self.iter().filter(move |entry| entry.mark == mark)
    }

    /// Returns the entries of one run, in order.
    pub fn of_run(&self, run: &str) -> impl Iterator<Item = &Entry> {
        self.iter().filter(move |entry| entry.run == run)
    }

    /// Describes, for each lock, the runs that were still alive after a later run had started. Empty if none
    /// overlapped.
    pub fn overlaps_per_lock(&self) -> BTreeMap<String, Vec<String>> {
        let mut newest: HashMap<&str, &Entry> = HashMap::new();
        let mut superseded: BTreeSet<(&str, &str)> = BTreeSet::new();
        let mut reported: BTreeSet<(&str, &str)> = BTreeSet::new();
        let mut overlaps: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for entry in self.iter() {
            let (lock, run) = (entry.lock.as_str(), entry.run.as_str());
            let current = newest.entry(lock).or_insert(entry);
            if superseded.contains(&(lock, run)) {
                // Report each run once, since a surviving process writes 50 heartbeats per second.
                if reported.insert((lock, run)) {
                    let text = format!(
                        "Run {} was still alive after run {} had started.",
                        entry.describe(),
                        current.describe()
                    );
                    overlaps.entry(entry.lock.clone()).or_default().push(text);
                }
            } else if current.run != entry.run {
                superseded.insert((lock, &current.run));
                *current = entry;
            }
        }
        overlaps
    }

    /// Describes each start whose fencing token is not higher than that of the previous start under the same lock.
    /// Attempts of the same trigger may share a token.
    pub fn tokens_out_of_order(&self) -> Vec<String> {
        let mut last: HashMap<&str, &Entry> = HashMap::new();
        let mut invalid = Vec::new();
        for entry in self.marked(Mark::Start) {
            if let Some(before) = last.insert(&entry.lock, entry) {
                let retried = entry.token == before.token && entry.trigger() == before.trigger();
                if entry.token <= before.token && !retried {
                    invalid.push(format!(
                        "Run {} started after run {} but does not have a higher fencing token.",
                        entry.describe(),
                        before.describe()
                    ));
                }
            }
        }
        invalid
    }

    /// Returns whether [`Self::tokens_out_of_order`] finds nothing.
    pub fn tokens_rise_in_order_of_start(&self) -> bool {
        self.tokens_out_of_order().is_empty()
    }

    /// Counts the started runs by job and scheduled time.
    pub fn runs_per_trigger(&self) -> BTreeMap<(String, String), usize> {
        count(self.marked(Mark::Start).map(|entry| (entry.job.clone(), entry.scheduled_at.clone())))
    }

    /// Counts the started runs by host.
    pub fn runs_by_host(&self) -> BTreeMap<String, usize> {
        count(self.marked(Mark::Start).map(|entry| entry.host.clone()))
    }
}

impl Entry {
    fn trigger(&self) -> (&str, &str) {
        (&self.job, &self.scheduled_at)
    }

    pub(super) fn describe(&self) -> String {
        format!("{} ({} at {}, token {}, host {})", self.run, self.job, self.scheduled_at, self.token, self.host)
    }
}

impl FromStr for Entries {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut all = Self::default();
        let mut end = 0;
        for line in text.split_inclusive(['\r', '\n']) {
            end += line.len();
            let (line, end) = line.strip_suffix(['\r', '\n']).map_or((line, end), |line| (line, end - 1));
            match parse_line(line) {
                _ if line.is_empty() => {}
                Err(_) if end.is_multiple_of(PAGE_SIZE) => {}
                parsed => {
                    let (entry, slot) = parsed?;
                    all.slots.extend(slot.map(|slot| (entry.run.clone(), slot)));
                    all.entries.push(entry);
                }
            }
        }
        Ok(all)
    }
}

impl FromStr for Entry {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        parse_line(line).map(|(entry, _)| entry)
    }
}

/// Returns an entry and its slot number. That is the last field, and may be empty or missing.
fn parse_line(line: &str) -> Result<(Entry, Option<u32>), String> {
    let error = |problem: &str| format!("cannot parse ledger line {line:?}: {problem}");
    let fields: Vec<&str> = line.split('\t').collect();
    let [mark, lock, token, job, scheduled_at, attempt, run, host, up, pid, ref rest @ ..] = fields[..] else {
        return Err(error("expected at least ten fields"));
    };
    let slot = match rest {
        [""] | ["", ""] => None,
        [slot, ""] => Some(slot.parse().map_err(|_| error("invalid slot"))?),
        _ => return Err(error("expected ten or eleven tab-terminated fields")),
    };
    let up: f64 = up.parse().map_err(|_| error("invalid uptime"))?;
    let entry = Entry {
        mark: mark.parse().map_err(|()| error("unknown mark"))?,
        lock: lock.to_owned(),
        token: token.parse().map_err(|_| error("invalid fencing token"))?,
        job: job.to_owned(),
        scheduled_at: scheduled_at.to_owned(),
        attempt: attempt.to_owned(),
        run: run.to_owned(),
        host: host.to_owned(),
        at: Duration::try_from_secs_f64(up).map_err(|_| error("invalid uptime"))?,
        pid: pid.parse().map_err(|_| error("invalid process ID"))?,
    };
    Ok((entry, slot))
}

impl FromStr for Mark {
    type Err = ();

    fn from_str(word: &str) -> Result<Self, ()> {
        match word {
            "start" => Ok(Self::Start),
            "beat" => Ok(Self::Beat),
            "term" => Ok(Self::Term),
            "end" => Ok(Self::End),
            _ => Err(()),
        }
    }
}

fn count<K: Ord>(keys: impl Iterator<Item = K>) -> BTreeMap<K, usize> {
    let mut counts = BTreeMap::new();
    for key in keys {
        *counts.entry(key).or_default() += 1;
    }
    counts
}
