//! Prints one run's part of an output file and of its rotated predecessors, which other runs may share.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use crate::cli::{Failure, print, print_notice};
use crate::fleet::HostName;
use crate::job::{Job, OutputPlaceholders, OutputTo};
use crate::run::{STDOUT_OMITTED, Transcript};
use crate::shim::{Span, spans_of};
use crate::store::RunRow;

/// More than the tail in a run's row can take up when it is escaped.
const RECENT_BYTES: usize = 64 * 1024;

pub(super) struct RunFile {
    pub(super) path: PathBuf,
    run: String,
    /// Whether the path contains the run ID, so that no other run writes to the file.
    is_own: bool,
    /// Whether the last search found a part of the run.
    was_found: bool,
    transcript: Transcript,
    /// The end of the printed text.
    recent: String,
}

impl RunFile {
    /// Returns `None` unless the job writes to a file and a host has claimed the run.
    pub(super) fn of(job: &Job, row: &RunRow) -> Option<Self> {
        let OutputTo::File(file) = &job.output else { return None };
        let (host, run) = (HostName::new(row.host.as_deref()?).ok()?, row.run.to_string());
        let (scheduled_at, zone) = (row.scheduled_at, job.schedule.zone());
        let path = file.path(&OutputPlaceholders { job: &job.name, host: &host, run: &run, scheduled_at, zone });
        Some(Self {
            path,
            run,
            is_own: file.pattern.contains("{run}"),
            was_found: false,
            transcript: Transcript::default(),
            recent: String::new(),
        })
    }

    /// Prints what the run has written since the last call. Returns whether there was anything.
    pub(super) fn print_new(&mut self) -> Result<bool, Failure> {
        let (position, mut buffer) = (self.transcript.position(), vec![0; 64 * 1024]);
        let files = self.find().map_err(|error| self.unreadable(&error))?;
        self.was_found = !files.is_empty();
        for (file, spans) in files.iter().rev() {
            for span in spans {
                let mut done = self.transcript.position().saturating_sub(span.offset);
                while done < span.len {
                    let wanted = usize::try_from(span.len - done).unwrap_or(usize::MAX).min(buffer.len());
                    let read = file.read_at(&mut buffer[..wanted], span.start.saturating_add(done));
                    let size @ 1.. = read.map_err(|error| self.unreadable(&error))? else { break };
                    self.transcript.push(span.offset.saturating_add(done), &buffer[..size]);
                    self.print_text()?;
                    done += size as u64;
                }
                // What a truncation has removed becomes a gap.
                self.transcript.push(span.offset.saturating_add(span.len), &[]);
            }
        }
        Ok(self.transcript.position() > position)
    }

    fn print_text(&mut self) -> Result<(), Failure> {
        let text = self.transcript.take_text();
        self.recent += &text;
        self.recent.drain(..self.recent.floor_char_boundary(self.recent.len().saturating_sub(RECENT_BYTES)));
        print(&text)
    }

    pub(super) fn has_printed(&self) -> bool {
        self.transcript.position() > 0
    }

    /// Returns whether the run's row shows output that the file did not receive, for example because its writer died.
    pub(super) fn lacks_end_of(&self, row: &RunRow) -> bool {
        // Other characters may be escaped differently in the two.
        let end = row.output_tail.as_deref().and_then(|tail| tail.rsplit(STDOUT_OMITTED).next());
        let mut words = end.unwrap_or_default().rsplit(|c: char| !c.is_ascii_alphanumeric());
        words.find(|word| !word.is_empty()).is_some_and(|last| !self.recent.contains(last))
    }

    /// Ends the output and says what is missing from it. Returns false if nothing was printed.
    pub(super) fn finish(mut self, row: &RunRow) -> Result<bool, Failure> {
        self.transcript.finish();
        self.print_text()?;
        let (path, omitted, has_printed) = (self.path.display(), self.transcript.omitted(), self.has_printed());
        if omitted > 0 {
            print_notice(&format!(
                "{omitted} bytes of run {} cannot be found in {path} or told from those of other runs, as marked",
                self.run
            ));
        }
        if has_printed && !self.was_found {
            print_notice(&format!("the end may be missing, because {path} no longer identifies run {}", self.run));
        } else if has_printed && self.lacks_end_of(row) {
            print_notice(&format!("{path} lacks the end of the output; `cronlatch runs show {}` has it", self.run));
        } else if !has_printed && row.output_tail.is_some() {
            let problem =
                if self.path.exists() { "has no part that is known to be from this run" } else { "does not exist" };
            print_notice(&format!("{path} {problem}; showing what the database has"));
        }
        Ok(has_printed)
    }

    /// Returns the files with parts of the run, newest first, back to the one with the current position.
    fn find(&self) -> io::Result<Vec<(File, Vec<Span>)>> {
        let (mut found, mut missing) = (Vec::new(), 0);
        // A rotation only raises numbers, so this order misses no file. It leaves one number unused for a moment.
        for number in 0.. {
            let file = match File::open(self.rotated(number)) {
                Ok(file) => file,
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                Err(_) if missing == 1 => break,
                Err(_) => {
                    missing += 1;
                    continue;
                }
            };
            missing = 0;
            let (mut spans, len) = (spans_of(&file, &self.run), file.metadata()?.len());
            if self.transcript.position() == 0 && spans.iter().all(|span| span.start >= len) {
                // The file was truncated, so the database has more.
                spans.clear();
            }
            if spans.is_empty() && self.is_own && number == 0 && !self.rotated(1).exists() {
                spans.push(Span { offset: 0, start: 0, len });
            }
            let Some(first) = spans.first().copied() else { continue };
            found.push((file, spans));
            if first.offset <= self.transcript.position() {
                break;
            }
        }
        Ok(found)
    }

    fn rotated(&self, number: u32) -> PathBuf {
        let mut path = self.path.clone().into_os_string();
        if number > 0 {
            path.push(format!(".{number}"));
        }
        path.into()
    }

    fn unreadable(&self, error: &io::Error) -> Failure {
        Failure::io(format!("cannot read {}: {error}", self.path.display()))
    }
}
