//! Reads lock activity from the hosts' logs, which works without the database.

use std::fs::File;
use std::io::{BufRead, BufReader, stdin};
use std::path::{Path, PathBuf};

use chrono::{DateTime, Utc};

use crate::cli::{Failure, print_notice};
use crate::contention::{LogLine, Tally, parse_log_line};
use crate::shim::CommandReader;

/// The events that concern locks.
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

/// The events read so far.
#[derive(Default)]
pub(super) struct LogEvents {
    pub(super) tally: Tally,
    /// The times of the first and the last event.
    pub(super) span: Option<(DateTime<Utc>, DateTime<Utc>)>,
    count: u64,
}

/// Reads log files, or standard input for `-`. Fails if none of them contains a cronlatch event.
pub(super) fn read_files(paths: &[PathBuf]) -> Result<LogEvents, Failure> {
    let mut log = LogEvents::default();
    for path in paths {
        if path.as_os_str() == "-" {
            log.read_lines("standard input", &mut stdin().lock())?;
            continue;
        }
        let name = path.display().to_string();
        let file = File::open(path).map_err(|error| Failure::usage(format!("cannot read {name}: {error}")))?;
        let mut file = BufReader::new(file);
        reject_compressed(path, &mut file)?;
        log.read_lines(&name, &mut file)?;
    }
    if log.count == 0 {
        return Err(Failure::usage(
            "no cronlatch JSON events found in these logs; set `format = \"json\"` under [log], or export the journal \
             with `journalctl -o json -u cronlatch`",
        ));
    }
    Ok(log)
}

/// Reads this host's journal: structured events if there are any, or else JSON lines logged as plain messages.
pub(super) fn read_journal(since: DateTime<Utc>) -> Result<LogEvents, Failure> {
    let matches: Vec<_> = EVENTS.iter().map(|event| format!("CRONLATCH_EVENT={event}")).collect();
    let log = run_journalctl(since, &matches)?;
    if log.count > 0 {
        return Ok(log);
    }
    run_journalctl(since, &["SYSLOG_IDENTIFIER=cronlatch".to_owned()])
}

fn run_journalctl(since: DateTime<Utc>, matches: &[String]) -> Result<LogEvents, Failure> {
    let mut arguments: Vec<_> = ["-o", "json", "--no-pager", "--quiet"].map(str::to_owned).to_vec();
    arguments.push(format!("--since=@{}", since.timestamp()));
    arguments.extend_from_slice(matches);
    let unavailable = |cause: String| {
        Failure::unavailable(format!("cannot read the journal: {cause}; use `--from-log` to read log files instead"))
    };
    let mut reader = CommandReader::start("journalctl", &arguments)
        .map_err(|error| unavailable(format!("cannot run `journalctl`: {error}")))?;
    let mut log = LogEvents::default();
    log.read_lines("the journal", reader.output())?;
    match reader.finish() {
        Ok(status) if status.success() => Ok(log),
        Ok(status) => Err(unavailable(format!("`journalctl` failed ({status})"))),
        Err(error) => Err(unavailable(format!("cannot wait for `journalctl`: {error}"))),
    }
}

/// Rejects compressed files, which rotated logs often are, with a hint on how to read them.
fn reject_compressed(path: &Path, file: &mut impl BufRead) -> Result<(), Failure> {
    const DECOMPRESSORS: [(&[u8], &str); 4] =
        [(b"\x1f\x8b", "zcat"), (b"\x28\xb5\x2f\xfd", "zstdcat"), (b"\xfd7zXZ", "xzcat"), (b"BZh", "bzcat")];
    let name = path.display();
    let header = file.fill_buf().map_err(|error| Failure::usage(format!("cannot read {name}: {error}")))?;
    match DECOMPRESSORS.iter().find(|(magic, _)| header.starts_with(magic)) {
        Some((_, decompress)) => Err(Failure::usage(format!(
            "cannot read {name}: the file is compressed; use `{decompress} {name} | cronlatch contention --from-log -`"
        ))),
        None => Ok(()),
    }
}

impl LogEvents {
    /// Reads all lines. Malformed ones are reported and skipped, because a log may end in the middle of a line.
    fn read_lines(&mut self, name: &str, input: &mut impl BufRead) -> Result<(), Failure> {
        let mut line = Vec::new();
        let (mut count, mut malformed, mut first_malformed) = (0_u64, 0_u64, 0_u64);
        loop {
            line.clear();
            let length = input.read_until(b'\n', &mut line);
            if length.map_err(|error| Failure::usage(format!("cannot read {name}: {error}")))? == 0 {
                break;
            }
            count += 1;
            let text = String::from_utf8_lossy(&line);
            let text = text.trim();
            if !text.is_empty() && !self.add_line(text) {
                malformed += 1;
                first_malformed = if first_malformed == 0 { count } else { first_malformed };
            }
        }
        if malformed > 0 {
            print_notice(&format!(
                "{name}: skipped {malformed} of {count} lines that are not valid JSON events, first at line \
                 {first_malformed}"
            ));
        }
        Ok(())
    }

    /// Returns `false` if the line is malformed.
    fn add_line(&mut self, text: &str) -> bool {
        match parse_log_line(text) {
            LogLine::Broken => return false,
            LogLine::Foreign => {}
            LogLine::Event { at, facts } => {
                self.count += 1;
                let (first, last) = self.span.unwrap_or((at, at));
                self.span = Some((first.min(at), last.max(at)));
                facts.into_iter().for_each(|fact| self.tally.add(fact));
            }
        }
        true
    }
}
