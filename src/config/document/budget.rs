//! Limits the size of a whole configuration, so that loading it fits in 1 GB.
//!
//! File size alone does not bound memory. The parser needs 30 times the size of an ordinary file, but 500 times that of
//! `a.b.c.d = 1`, and every job gets its own copy of `[defaults]`. Memory is therefore estimated before it is allocated:
//! from the tokens before a file is parsed, and from the parsed tables before its jobs are built. The estimates depend
//! only on the text, so all hosts agree. The constants follow the data layouts of the `toml` crate and of `Job`.

use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use regex::RegexBuilder;
use toml::de::{DeTable, DeValue};

use super::lexer::{Token, tokens};
use crate::job::Pattern;

/// Far more than any configuration needs. Keeps a file named by mistake, such as a log, from being read.
pub const MAX_FILE_BYTES: u64 = 16 << 20;
pub const MAX_TOTAL_BYTES: u64 = 128 << 20;
pub const MAX_MEMORY: usize = 850 << 20;
/// The most values in a list, or entries in a table such as `env`.
pub const MAX_ENTRIES: usize = 100_000;

/// A token or a parser event.
const TOKEN: usize = 24;
/// One node of a B-tree, which holds `KEYS_PER_NODE` keys, and the table's entry in its parent.
const TABLE: usize = 1_280;
const KEYS_PER_NODE: usize = 11;
const FURTHER_KEY: usize = 200;
/// A list starts with a capacity of four values, and doubles it.
const LIST: usize = 240;
const FURTHER_VALUE: usize = 112;
/// The parser inserts events for missing tokens, which the estimate leaves room for up to this many tokens.
const MAX_TOKENS: usize = 9_000_000;
/// No text costs more, so a small file needs no estimate.
const MAX_COST_PER_BYTE: usize = 750;

/// A `Job`, its entry in the index and its summary, without the contents of their strings and tables.
const JOB: usize = 1_900;
const KEPT_STRING: usize = 64;
const KEPT_TABLE: usize = 640;
/// A parsed cron expression.
const EXPRESSION: usize = 1_200;
/// A schedule that is not shared with an earlier job, and its entries in the cache.
const SCHEDULE: usize = 1_800;
/// A name in `after`, with its location.
const UPSTREAM: usize = 400;
/// The paths and the bookkeeping of a file.
const FILE: usize = 800;
/// One use of a compiled regular expression.
const PATTERN_USE: usize = 2_500;

/// What the files read so far have used.
#[derive(Debug, Default)]
pub struct Budget {
    bytes_read: Cell<u64>,
    /// The memory that stays allocated until loading ends.
    kept: Cell<usize>,
    /// The memory that each job needs for its copy of `[defaults]`.
    defaults: Cell<usize>,
    /// A hash of each distinct `schedule` and `timezone`.
    schedules: RefCell<HashSet<u64>>,
    /// A compiled pattern can take megabytes, so each is compiled and counted once.
    patterns: RefCell<HashMap<String, Pattern>>,
}

impl Budget {
    /// Counts a file that is about to be read. Returns `false`, and counts nothing, if it exceeds the total size.
    pub fn admit_file(&self, bytes: u64) -> bool {
        let total = self.bytes_read.get() + bytes;
        if total <= MAX_TOTAL_BYTES {
            self.bytes_read.set(total);
        }
        total <= MAX_TOTAL_BYTES
    }

    /// Checks that `text` can be parsed. The error is the offset at which the memory would run out.
    pub fn admit_text(&self, text: &str) -> Result<(), usize> {
        let available = self.available().saturating_sub(2 * text.len());
        if text.len().saturating_mul(MAX_COST_PER_BYTE) > available
            && let Some(at) = parser_exceeds(text, available)
        {
            return Err(at);
        }
        self.keep(FILE + text.len());
        Ok(())
    }

    /// Checks that the jobs of a parsed file can be built. The error is the offset of the first job that does not fit.
    pub fn admit_jobs(&self, file: &DeTable<'_>, is_main_file: bool) -> Result<(), usize> {
        if let Some(defaults) = file.get("defaults").filter(|_| is_main_file) {
            // The first call records a schedule that the jobs can share, so the second counts only one that they cannot.
            self.keep(self.schedule_cost(defaults.get_ref()));
            let copied = Cost::of("", defaults.get_ref()).kept.saturating_sub(KEPT_TABLE);
            self.defaults.set(copied + self.schedule_cost(defaults.get_ref()));
        }
        let Some(DeValue::Table(jobs)) = file.get("jobs").map(|jobs| jobs.get_ref()) else { return Ok(()) };
        let (mut peak, mut kept) = (0, 0);
        for (name, job) in jobs {
            let cost = Cost::of("", job.get_ref());
            let built = JOB + cost.kept.saturating_sub(KEPT_TABLE) + 6 * name.get_ref().len() + self.defaults.get();
            let built = built + self.schedule_cost(job.get_ref());
            // A job's table is freed when the job has been built.
            peak += built.max(cost.parsed);
            kept += built;
            if peak > self.available() {
                return Err(name.span().start);
            }
        }
        self.keep(kept);
        Ok(())
    }

    /// Jobs share equal schedules, except those that may contain `H`, which depends on the job's name.
    fn schedule_cost(&self, job: &DeValue<'_>) -> usize {
        let string = |key: &str| job.as_table()?.get(key)?.get_ref().as_str();
        let Some(schedule) = string("schedule") else { return 0 };
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one((schedule, string("timezone")));
        if schedule.contains(['H', 'h']) || self.schedules.borrow_mut().insert(hash) { SCHEDULE } else { 0 }
    }

    /// Compiles a regular expression. Returns `None` if it does not fit.
    pub fn pattern(&self, text: String) -> Option<Result<Pattern, String>> {
        let known = self.patterns.borrow().get(&text).cloned();
        if self.available() < PATTERN_USE || (known.is_none() && self.available() < 32 << 20) {
            return None;
        }
        self.keep(PATTERN_USE);
        Some(known.map_or_else(|| self.compile(text), Ok))
    }

    fn compile(&self, text: String) -> Result<Pattern, String> {
        let pattern = Pattern::new(text.clone())?;
        // The `regex` crate does not report a size, but it can enforce one. Its default limit is 10 MiB.
        let fits = |limit: &usize| RegexBuilder::new(&text).size_limit(*limit).build().is_ok();
        self.keep(2 * [8 << 10, 64 << 10, 1 << 20].into_iter().find(fits).unwrap_or(10 << 20));
        self.patterns.borrow_mut().insert(text, pattern.clone());
        Ok(pattern)
    }

    fn available(&self) -> usize {
        MAX_MEMORY.saturating_sub(self.kept.get())
    }

    fn keep(&self, bytes: usize) {
        self.kept.set(self.kept.get() + bytes);
    }
}

/// The memory of a value in the parser's output, and in the job that is built from it.
#[derive(Clone, Copy)]
struct Cost {
    parsed: usize,
    kept: usize,
}

impl Cost {
    /// The parser limits nesting, which bounds the recursion.
    fn of(key: &str, value: &DeValue<'_>) -> Self {
        let add = |sum: Self, part: Self, (parsed, kept): (usize, usize)| Self {
            parsed: sum.parsed + part.parsed + parsed,
            kept: sum.kept + part.kept + kept,
        };
        match value {
            DeValue::String(text) => Self { parsed: 0, kept: KEPT_STRING + text.len() },
            DeValue::Array(list) => {
                let each = match key {
                    "schedule" | "blackouts" => EXPRESSION,
                    "after" => UPSTREAM,
                    _ => 8,
                };
                let empty = Self { parsed: LIST, kept: 0 };
                list.iter().fold(empty, |sum, item| add(sum, Self::of("", item.get_ref()), (FURTHER_VALUE, each)))
            }
            DeValue::Table(table) => {
                let parsed = TABLE + FURTHER_KEY * table.len().saturating_sub(KEYS_PER_NODE);
                table.iter().fold(Self { parsed, kept: KEPT_TABLE }, |sum, (name, value)| {
                    // The keys of a job itself are not stored.
                    let stored = if key.is_empty() { 0 } else { KEPT_STRING + name.get_ref().len() };
                    add(sum, Self::of(name.get_ref(), value.get_ref()), (0, stored))
                })
            }
            _ => Self { parsed: 0, kept: 0 },
        }
    }
}

/// Returns the offset at which the parser would have allocated more than `available` bytes.
fn parser_exceeds(text: &str, available: usize) -> Option<usize> {
    let mut tree = TreeEstimate { text: text.as_bytes(), ..TreeEstimate::default() };
    // The parser's list of tokens starts with this capacity and doubles.
    let mut capacity = (text.len() / 7 * 2).max(4);
    let mut count = 0;
    for (token, range) in tokens(text) {
        count += 1;
        if count > capacity {
            capacity *= 2;
        }
        tree.add(token, range.start);
        if count > MAX_TOKENS || (capacity + count) * TOKEN + tree.bytes > available {
            return Some(range.start);
        }
    }
    None
}

/// Adds up the tables and lists that the parser will create.
#[derive(Default)]
struct TreeEstimate<'a> {
    text: &'a [u8],
    bytes: usize,
    /// The offset of the current header, key or list element.
    start: Option<usize>,
    /// The offsets of the previous header, and of the previous key of the current table.
    previous_header: Option<usize>,
    previous_key: Option<usize>,
    in_header: bool,
    /// The number of open lists and inline tables.
    depth: usize,
    /// The keys since the last header, and the commas since the last `[`.
    keys: usize,
    commas: usize,
}

impl TreeEstimate<'_> {
    fn add(&mut self, token: Token, at: usize) {
        match token {
            Token::Whitespace | Token::Comment | Token::Eof => {}
            Token::Newline => {
                if std::mem::take(&mut self.in_header) {
                    (self.previous_header, self.previous_key, self.keys) = (self.start, None, 0);
                }
                self.start = None;
            }
            Token::Atom | Token::BasicString | Token::LiteralString | Token::MlBasicString | Token::MlLiteralString => {
                self.start = self.start.or(Some(at))
            }
            Token::LeftSquareBracket if self.depth == 0 && self.start.is_none() => {
                (self.start, self.in_header) = (Some(at), true);
                self.bytes += TABLE;
            }
            Token::LeftSquareBracket => {
                (self.depth, self.commas) = (self.depth + 1, 0);
                self.bytes += LIST;
            }
            Token::LeftCurlyBracket => {
                (self.depth, self.start, self.previous_key) = (self.depth + 1, None, None);
                self.bytes += TABLE;
            }
            Token::Dot => self.bytes += if self.repeats_prefix(at) { 0 } else { TABLE },
            Token::Equals => {
                (self.previous_key, self.keys) = (self.start, self.keys + 1);
                self.bytes += if self.keys > KEYS_PER_NODE { FURTHER_KEY } else { 0 };
            }
            Token::Comma => {
                (self.start, self.commas) = (None, self.commas + 1);
                self.bytes += if self.commas > 3 { FURTHER_VALUE } else { 0 };
            }
            Token::RightSquareBracket | Token::RightCurlyBracket => self.depth = self.depth.saturating_sub(1),
        }
    }

    /// Returns whether the dot at `at` follows the name of a table that the previous header or key already created.
    fn repeats_prefix(&self, at: usize) -> bool {
        const MAX_PREFIX: usize = 256;
        let previous = if self.in_header { self.previous_header } else { self.previous_key };
        let (Some(start), Some(previous)) = (self.start, previous) else { return false };
        let rest = (at - start <= MAX_PREFIX).then(|| self.text[previous..].strip_prefix(&self.text[start..at]));
        matches!(rest.flatten(), Some([b'.' | b']', ..]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_available(bytes: usize) -> Budget {
        Budget { kept: Cell::new(MAX_MEMORY - bytes), ..Budget::default() }
    }

    fn repeat(count: usize, line: impl Fn(usize) -> String) -> String {
        (0..count).map(line).collect()
    }

    /// Each test has a thousandth of the memory, so a hundred jobs stand for 100,000.
    const SCALED: usize = MAX_MEMORY / 1000;

    #[test]
    fn a_full_file_of_ordinary_jobs_fits() {
        for keys in [
            "shell = \"true\"\n",
            "command = [\"/bin/job\", \"--number\", \"1\"]\ntimeout = \"1h\"\n\n",
            "shell = \"/usr/local/bin/job\"\nenv.A = \"1\"\nenv.B = \"2\"\nenv.C = \"3\"\n",
        ] {
            let job = |n: usize| format!("[jobs.job-{n:06}]\nschedule = \"0 3 * * *\"\n{keys}");
            let text = repeat((16 << 20) / 1000 / job(0).len(), job);
            let budget = with_available(SCALED);
            assert_eq!(budget.admit_text(&text), Ok(()), "{keys}");
            assert_eq!(budget.admit_jobs(&DeTable::parse(&text).unwrap().into_inner(), true), Ok(()), "{keys}");
        }
    }

    #[test]
    fn the_parsers_memory_is_released_between_files() {
        let text = "[jobs.a]\nschedule = \"0 3 * * *\"\ncommand = [\"/bin/job\", \"--full\"]\nuser = \"app\"\n\
                    timeout = \"1h\"\nenv = { A = \"1\", B = \"2\" }\nlimits = { memory = \"1G\" }\n";
        let (budget, table) = (with_available(SCALED), DeTable::parse(text).unwrap().into_inner());
        let fits = |_: &usize| budget.admit_text(text).and_then(|()| budget.admit_jobs(&table, false)).is_ok();
        let files = (0..1000).take_while(fits).count();
        assert!((100..400).contains(&files), "{files}");
    }

    #[test]
    fn dense_text_is_refused_before_parsing() {
        for text in [
            format!("a = [{}]", "0,".repeat(7000)),
            format!("a = [{}]", "[0],".repeat(3000)),
            format!("a = [{}]", "{a=0},".repeat(1000)),
            repeat(200, |n| format!("k{n}.a.b.c.d = 1\n")),
            repeat(1000, |n| format!("[k{n}]\na=1\n")),
            "=\n".repeat(8000),
        ] {
            assert!(with_available(SCALED).admit_text(&text).is_err(), "{}", &text[..20]);
        }
    }

    #[test]
    fn defaults_count_once_for_each_job() {
        let admit = |jobs: usize| {
            let jobs = repeat(jobs, |n| format!("[jobs.j{n}]\n"));
            let text = format!("[defaults]\nstdin = \"{}\"\n{jobs}", "x".repeat(100_000));
            with_available(SCALED).admit_jobs(&DeTable::parse(&text).unwrap().into_inner(), true)
        };
        assert!(admit(5).is_ok() && admit(10).is_err());
    }

    #[test]
    fn only_distinct_schedules_are_counted() {
        let admit = |schedule: fn(usize) -> String| {
            let text = repeat(300, |n| format!("[jobs.j{n}]\nschedule = \"{} * * *\"\n", schedule(n)));
            with_available(SCALED).admit_jobs(&DeTable::parse(&text).unwrap().into_inner(), true)
        };
        assert!(admit(|_| "0 3".to_owned()).is_ok());
        assert!(admit(|n| format!("{} {}", n % 60, n / 60)).is_err() && admit(|_| "H 3".to_owned()).is_err());
    }

    #[test]
    fn a_repeated_pattern_is_counted_once() {
        let budget = with_available((32 << 20) + 1);
        assert!((0..100).all(|_| budget.pattern("a+".to_owned()).is_some_and(|pattern| pattern.is_ok())));
        assert!(budget.pattern("b+".to_owned()).is_none());
    }

    #[test]
    fn a_refused_file_leaves_room_for_smaller_ones() {
        let budget = Budget::default();
        assert!(budget.admit_file(MAX_TOTAL_BYTES - 10) && !budget.admit_file(11) && budget.admit_file(10));
    }
}
