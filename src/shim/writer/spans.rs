//! Records which parts of an output file belong to which run, in extended attributes of the file.
//!
//! The attributes leave the content unchanged and move with the file when it is rotated. File systems limit their size,
//! or lack them, so a part may be unattributed. Readers must treat such a part as missing.

use std::fs::File;
use std::io::{self, Seek};

use rustix::fs::{XattrFlags, fgetxattr, flistxattr, fremovexattr, fsetxattr};
use rustix::io::Errno;

/// Followed by the run ID, so the names sort by time.
const PREFIX: &str = "user.cronlatch.";

/// ext4 has about 4 KiB for all attributes of a file, and needs some of it for access control.
const MAX_RUNS: usize = 24;

/// A run needs several spans if another one writes to the file at the same time.
const MAX_SPANS: usize = 32;

/// Consecutive bytes of a run's output in one file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    /// The offset in the run's output.
    pub offset: u64,
    /// The offset in the file.
    pub start: u64,
    pub len: u64,
}

impl Span {
    fn end(&self) -> u64 {
        self.start.saturating_add(self.len)
    }
}

/// Returns the parts of `file` that `run` is known to have written, in order.
pub(crate) fn spans_of(file: &File, run: &str) -> Vec<Span> {
    let mut value = [0; 4_096];
    let size = fgetxattr(file, format!("{PREFIX}{run}").as_str(), &mut value[..]).unwrap_or(0);
    let spans: Vec<[u64; 3]> = serde_json::from_slice(&value[..size]).unwrap_or_default();
    spans.into_iter().map(|[offset, start, len]| Span { offset, start, len }).collect()
}

/// Records that the last write to `file` appended the `len` bytes at `offset` of the output of `run`.
pub(super) fn record(mut file: &File, run: &str, offset: u64, len: u64) -> io::Result<()> {
    let new = Span { offset, start: file.stream_position()?.saturating_sub(len), len };
    let mut spans = spans_of(file, run);
    match spans.last_mut() {
        Some(last) if last.end() == new.start && last.offset.saturating_add(last.len) == offset => last.len += len,
        _ => {
            // After a truncation, as by logrotate's `copytruncate`, earlier spans would name other runs' bytes.
            let is_stale = |span: &Span| {
                (span.start < new.end() && new.start < span.end())
                    || file.metadata().is_ok_and(|metadata| span.end() > metadata.len())
            };
            for (age, other) in other_runs(file, run).iter().rev().enumerate() {
                if age + 1 >= MAX_RUNS || spans_of(file, other).iter().any(is_stale) {
                    forget(file, other);
                }
            }
            spans.retain(|span| !is_stale(span));
            spans.push(new);
        }
    }
    let kept = spans.iter().skip(spans.len().saturating_sub(MAX_SPANS));
    let value = serde_json::to_vec(&kept.map(|span| [span.offset, span.start, span.len]).collect::<Vec<_>>())?;
    let set = || fsetxattr(file, format!("{PREFIX}{run}").as_str(), &value, XattrFlags::empty());
    if set() == Err(Errno::NOSPC) {
        for oldest in other_runs(file, run) {
            forget(file, &oldest);
            if set() != Err(Errno::NOSPC) {
                break;
            }
        }
    }
    Ok(())
}

/// Returns the other runs that have spans, oldest first.
fn other_runs(file: &File, run: &str) -> Vec<String> {
    let mut names = [0_u8; 8_192];
    let size = flistxattr(file, &mut names[..]).unwrap_or(0);
    let runs =
        names[..size].split(|byte| *byte == 0).filter_map(|name| str::from_utf8(name).ok()?.strip_prefix(PREFIX));
    let mut runs: Vec<String> = runs.filter(|other| *other != run).map(str::to_owned).collect();
    runs.sort();
    runs
}

fn forget(file: &File, run: &str) {
    // Another writer may have removed it already.
    fremovexattr(file, format!("{PREFIX}{run}").as_str()).ok();
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn appending() -> (tempfile::NamedTempFile, File) {
        let path = tempfile::NamedTempFile::new().unwrap();
        let file = File::options().append(true).open(&path).unwrap();
        (path, file)
    }

    fn write(mut file: &File, run: &str, offset: u64, text: &str) {
        file.write_all(text.as_bytes()).unwrap();
        record(file, run, offset, text.len() as u64).unwrap();
    }

    #[test]
    fn interleaved_runs_are_told_apart_and_a_truncation_forgets_them() {
        let (_path, file) = appending();
        write(&file, "a", 0, "a1\n");
        write(&file, "a", 3, "a2\n");
        write(&file, "b", 0, "b1\n");
        write(&file, "a", 6, "a3\n");
        assert_eq!(spans_of(&file, "a"), [Span { offset: 0, start: 0, len: 6 }, Span { offset: 6, start: 9, len: 3 }]);
        assert_eq!(spans_of(&file, "b"), [Span { offset: 0, start: 6, len: 3 }]);
        file.set_len(0).unwrap();
        write(&file, "a", 9, "a4\n");
        assert_eq!((spans_of(&file, "a"), spans_of(&file, "b")), (vec![Span { offset: 9, start: 0, len: 3 }], vec![]));
    }

    #[test]
    fn only_the_latest_runs_are_remembered() {
        let (_path, file) = appending();
        (100..200).for_each(|run| write(&file, &run.to_string(), 0, "line\n"));
        assert_eq!(other_runs(&file, ""), (200 - MAX_RUNS..200).map(|run| run.to_string()).collect::<Vec<_>>());
    }
}
