//! `cronlatch import`: reads crontabs and prints the converted jobs and a report.

use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;

use chrono::{DateTime, Datelike, TimeDelta, Utc};
use clap::Args;

use crate::cli::output::print_stderr;
use crate::cli::table::{Column, Overflow, table, width_of};
use crate::cli::{Failure, escape, print, print_notice};
use crate::crontab::{self, Conversion, MAX_BYTES, Source, Span};
use crate::job::Tz;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::job::schedule::parse_zone;
use crate::job::tzdata::ZoneMismatch;
use crate::text::describe_size;

const COMPARED_DAYS: i64 = 31;

const RUN_TIME_COLUMNS: [Column<'_>; 6] = [
    ("JOB", Overflow::Keep),
    ("LINE", Overflow::Keep),
    ("OLD RUNS", Overflow::Keep),
    ("NEW RUNS", Overflow::Keep),
    ("CRON TIMES", Overflow::Wrap),
    ("CRONLATCH TIMES", Overflow::Wrap),
];

#[derive(Args, Debug)]
#[command(after_help = "\
The jobs are written to standard output as TOML. A report on standard error lists
skipped lines and compares cron's run times with cronlatch's over 31 days.

Examples:
  crontab -l | cronlatch import - --user joe > joe.toml
  cronlatch import /etc/cron.d/shop > shop.toml
  cronlatch import joe.crontab --user joe --timezone Europe/Berlin > joe.toml")]
pub(super) struct Import {
    /// Crontab files to convert, or `-` for standard input
    #[arg(value_name = "CRONTAB", required = true)]
    files: Vec<String>,
    /// Read the files as system crontabs, which have a user column (automatic for /etc/crontab and /etc/cron.d)
    #[arg(long)]
    system: bool,
    /// Run the jobs as this user. Applies to crontabs without a user column
    #[arg(long, value_name = "NAME", conflicts_with = "system", value_parser = crontab::parse_user)]
    user: Option<String>,
    /// Time zone of the jobs, such as Europe/Berlin [default: this host's time zone]
    #[arg(long, value_name = "ZONE")]
    timezone: Option<String>,
    /// Start comparing run times at this time or date [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse)]
    from: Option<TimeInput>,
    /// Print a JSON array with one object per entry instead of the TOML and the report
    #[arg(long)]
    json: bool,
}

impl Import {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let zone = self.zone()?;
        if self.files.iter().filter(|name| *name == "-").count() > 1 {
            return Err(Failure::usage("cannot read standard input twice; pass `-` only once"));
        }
        let mut remaining = MAX_BYTES;
        let sources = self.files.iter().map(|name| self.read_source(name, &mut remaining)).collect::<Result<_, _>>()?;
        let conversion = convert(sources, zone, self.span(zone)?)?;
        if self.json {
            print_pieces(json_array(conversion.json_objects()).map(|piece| escape::json(&piece).into()))?;
        } else {
            print_pieces(conversion.toml())?;
            print_stderr(&conversion.report(|rows| table(&RUN_TIME_COLUMNS, rows, width_of(&io::stderr()))));
        }
        self.warn_about_local_zone(zone);
        match conversion.invalid_lines() {
            0 => Ok(()),
            1 => Err(Failure::config("cannot parse 1 crontab line")),
            lines => Err(Failure::config(format!("cannot parse {lines} crontab lines"))),
        }
    }

    /// Returns the period to compare. Schedules support only the years 1970 to 2100.
    fn span(&self, zone: Tz) -> Result<Span, Failure> {
        let now = Utc::now();
        let from = self.from.as_ref().map_or(Ok(now), |from| from.at(zone, now, TimeDirection::Future));
        let from = from.map_err(|error| Failure::usage(format!("invalid `--from` value {error}")))?;
        if !(1970..2100).contains(&from.year()) {
            return Err(Failure::usage("`--from` is out of range; use a time in the years 1970 to 2099"));
        }
        Ok(Span { from, until: from + TimeDelta::days(COMPARED_DAYS) })
    }

    /// Returns the time zone. Its name is parsed again because it must be valid as a job's `timezone`.
    fn zone(&self) -> Result<Tz, Failure> {
        let name = self.timezone.as_deref().unwrap_or("local");
        let zone = parse_zone(name).and_then(|zone| parse_zone(zone.name()));
        zone.map_err(|error| match self.timezone {
            Some(_) => Failure::usage(format!("invalid `--timezone` value: {error}")),
            None => Failure::usage(format!("cannot use this host's time zone, so `--timezone` is required: {error}")),
        })
    }

    fn warn_about_local_zone(&self, zone: Tz) {
        if self.timezone.as_deref().is_none_or(|name| name == "local")
            && let Some(mismatch) = ZoneMismatch::find(zone, Utc::now())
        {
            let (cause, name) = (mismatch.cause(), mismatch.system.map_or("ZONE", Tz::name));
            print_notice(&format!("the import used {zone}, but {cause}; to use that, pass `--timezone {name}`"));
        }
    }

    /// Reads a file, which may be a pipe, or standard input if `name` is `-`. Subtracts its size from `remaining`.
    fn read_source(&self, name: &str, remaining: &mut u64) -> Result<Source, Failure> {
        let path = Path::new(name);
        let mut source = Source::new(path, self.system);
        if let Some(user) = &self.user {
            source.set_owner(user).map_err(Failure::usage)?;
        }
        let bytes = if name == "-" {
            read_limited(io::stdin().lock(), remaining)
        } else if path.is_dir() {
            let remedy = format!("pass the files in it, as in `{}/*`", name.trim_end_matches('/'));
            return Err(Failure::usage(format!("cannot import {name}: it is a directory; {remedy}")));
        } else {
            File::open(path).and_then(|file| read_limited(file, remaining))
        };
        Ok(source.with_bytes(bytes.map_err(|error| Failure::io(format!("cannot read {name}: {error}")))?))
    }
}

fn read_limited(reader: impl Read, remaining: &mut u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.take(*remaining + 1).read_to_end(&mut bytes)?;
    *remaining = remaining.checked_sub(bytes.len() as u64).ok_or_else(|| {
        let message =
            format!("the input exceeds the {} limit for one import; import it in parts", describe_size(MAX_BYTES));
        io::Error::new(io::ErrorKind::FileTooLarge, message)
    })?;
    Ok(bytes)
}

fn convert(sources: Vec<Source>, zone: Tz, span: Span) -> Result<Conversion, Failure> {
    crontab::check_limits(&sources).map_err(Failure::io)?;
    crontab::convert(sources, zone, span).map_err(Failure::bug)
}

/// Prints the output without holding all of it in memory.
fn print_pieces(mut pieces: impl Iterator<Item = String>) -> Result<(), Failure> {
    pieces.try_for_each(|piece| print(&piece))
}

/// Formats a JSON array like the other commands, one object at a time.
fn json_array(objects: impl Iterator<Item = serde_json::Value>) -> impl Iterator<Item = String> {
    let mut objects = objects.peekable();
    let end = if objects.peek().is_some() { "\n]\n" } else { "[]\n" };
    let indented = objects
        .enumerate()
        .map(|(index, object)| format!("{}\n{object:#}", if index == 0 { '[' } else { ',' }).replace('\n', "\n  "));
    indented.chain([end.to_owned()])
}

/// Converts the crontab in `bytes` and returns the TOML and the report that `cronlatch import` would print.
///
/// `path` is not opened; it names the crontab and determines its format and owner. Run times are compared
/// within `span`.
///
/// # Errors
/// Fails if the crontab has too many lines or variables, or if the generated TOML is not a valid configuration, which
/// is a bug.
pub fn import(path: &Path, bytes: Vec<u8>, zone: Tz, span: Range<DateTime<Utc>>) -> Result<(String, String), Failure> {
    let sources = vec![Source::new(path, false).with_bytes(bytes)];
    let conversion = convert(sources, zone, Span { from: span.start, until: span.end })?;
    let report = conversion.report(|rows| table(&RUN_TIME_COLUMNS, rows, None));
    Ok((conversion.toml().collect(), report))
}
