//! The logs of the hosts, for when the database is gone.

use std::fs::File;
use std::io::{BufRead, BufReader, stdin};
use std::path::{Path, PathBuf};

use chrono::{DateTime, Utc};

use crate::cli::Failure;
use crate::cli::failure::say;
use crate::contention::{Line, Tally, facts_of_line};
use crate::shim::Reader;

/// The events that say something of locks.
const EVENTS: [&str; 14] = [
    "lock.acquired",
    "lock.taken_over",
    "lock.released",
    "lock.contended",
    "run.started",
    "run.retrying",
    "run.succeeded",
    "run.failed",
    "run.timed_out",
    "run.cancelled",
    "run.lost",
    "run.given_back",
    "run.skipped",
    "run.missed",
];

/// What was read of some logs.
#[derive(Default)]
pub(super) struct Read {
    pub(super) tally: Tally,
    /// The first and the last instant of an event.
    pub(super) span: Option<(DateTime<Utc>, DateTime<Utc>)>,
    /// How many lines were events.
    events: u64,
}

/// Reads files, or standard input for `-`.
///
/// # Errors
/// [`Failure`]: one can't be read, is packed, or none holds an event of cronlatch.
pub(super) fn read_files(paths: &[PathBuf]) -> Result<Read, Failure> {
    let mut read = Read::default();
    for path in paths {
        if path.as_os_str() == "-" {
            read.lines("standard input", &mut stdin().lock())?;
            continue;
        }
        let name = path.display().to_string();
        let file = File::open(path).map_err(|error| Failure::usage(format!("cannot read {name}: {error}")))?;
        let mut file = BufReader::new(file);
        refuse_packed(path, &mut file)?;
        read.lines(&name, &mut file)?;
    }
    if read.events == 0 {
        return Err(Failure::usage(
            "no cronlatch JSON events found in these logs; set `format = \"json\"` under [log], or export the journal \
             with `journalctl -o json -u cronlatch`",
        ));
    }
    Ok(read)
}

/// Reads this host's journal: the events that name themselves there, else JSON lines in its messages.
///
/// # Errors
/// [`Failure`]: there is no `journalctl`, or it failed.
pub(super) fn read_journal(since: DateTime<Utc>) -> Result<Read, Failure> {
    let named: Vec<_> = EVENTS.iter().map(|event| format!("CRONLATCH_EVENT={event}")).collect();
    let read = journal(since, &named)?;
    if read.events > 0 {
        return Ok(read);
    }
    journal(since, &["SYSLOG_IDENTIFIER=cronlatch".to_owned()])
}

fn journal(since: DateTime<Utc>, matches: &[String]) -> Result<Read, Failure> {
    let mut arguments: Vec<_> = ["-o", "json", "--no-pager", "--quiet"].map(str::to_owned).to_vec();
    arguments.push(format!("--since=@{}", since.timestamp()));
    arguments.extend_from_slice(matches);
    let unavailable = |what: String| {
        Failure::unavailable(format!("cannot read the journal: {what}; use `--from-log` to read log files instead"))
    };
    let mut reader = Reader::start("journalctl", &arguments)
        .map_err(|error| unavailable(format!("cannot run `journalctl`: {error}")))?;
    let mut read = Read::default();
    read.lines("the journal", reader.output())?;
    match reader.finish() {
        Ok(status) if status.success() => Ok(read),
        Ok(status) => Err(unavailable(format!("`journalctl` failed ({status})"))),
        Err(error) => Err(unavailable(format!("cannot wait for `journalctl`: {error}"))),
    }
}

/// Rotated logs are often packed; what is in them can't be told.
fn refuse_packed(path: &Path, file: &mut impl BufRead) -> Result<(), Failure> {
    const PACKED: [(&[u8], &str); 4] =
        [(b"\x1f\x8b", "zcat"), (b"\x28\xb5\x2f\xfd", "zstdcat"), (b"\xfd7zXZ", "xzcat"), (b"BZh", "bzcat")];
    let name = path.display();
    let begin = file.fill_buf().map_err(|error| Failure::usage(format!("cannot read {name}: {error}")))?;
    match PACKED.iter().find(|(magic, _)| begin.starts_with(magic)) {
        Some((_, unpack)) => Err(Failure::usage(format!(
            "cannot read {name}: the file is compressed; use `{unpack} {name} | cronlatch contention --from-log -`"
        ))),
        None => Ok(()),
    }
}

impl Read {
    /// Takes all lines in. What is broken is told and left out: a log may end in the middle of a line.
    fn lines(&mut self, name: &str, input: &mut impl BufRead) -> Result<(), Failure> {
        let mut line = Vec::new();
        let (mut count, mut broken, mut first_broken) = (0_u64, 0_u64, 0_u64);
        loop {
            line.clear();
            let length = input.read_until(b'\n', &mut line);
            if length.map_err(|error| Failure::usage(format!("cannot read {name}: {error}")))? == 0 {
                break;
            }
            count += 1;
            let text = String::from_utf8_lossy(&line);
            let text = text.trim();
            if !text.is_empty() && !self.line(text) {
                broken += 1;
                first_broken = if first_broken == 0 { count } else { first_broken };
            }
        }
        if broken > 0 {
            say(&format!(
                "{name}: skipped {broken} of {count} lines that are not valid JSON events, first at line {first_broken}"
            ));
        }
        Ok(())
    }

    /// False: the line is broken.
    fn line(&mut self, text: &str) -> bool {
        match facts_of_line(text) {
            Line::Broken => return false,
            Line::Foreign => {}
            Line::Event { at, facts } => {
                self.events += 1;
                let (first, last) = self.span.unwrap_or((at, at));
                self.span = Some((first.min(at), last.max(at)));
                facts.into_iter().for_each(|fact| self.tally.add(fact));
            }
        }
        true
    }
}
