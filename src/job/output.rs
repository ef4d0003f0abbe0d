//! Output destinations and the expansion of output file paths.

use std::fmt::Write;
use std::hash::Hasher;
use std::path::PathBuf;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use super::{JobName, tzdata};
use crate::fleet::HostName;
use crate::job::Tz;

/// The destination of a job's output, in addition to the tail stored with the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "output")]
pub enum OutputTo {
    /// The daemon's log, line by line.
    #[default]
    Log,
    /// No other destination.
    Discard,
    /// Files, which are opened and rotated as the job's user.
    File(Box<OutputFile>),
}

/// The output files of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputFile {
    /// An absolute path that may contain [`PLACEHOLDERS`](Self::PLACEHOLDERS).
    #[serde(rename = "output.path")]
    pub pattern: String,
    /// The rotation and retention limits.
    #[serde(rename = "output_keep")]
    pub keep: OutputRetention,
}

/// The rotation and retention limits of output files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputRetention {
    /// A file that would grow beyond this many bytes is rotated.
    pub size: u64,
    /// How many rotated files are kept.
    pub files: u32,
    /// The age at which rotated files are removed, if any.
    pub age: Option<Duration>,
    /// Whether a run rotates the file after it has written to it, which can delete the run's own output.
    pub rotates_in_run: bool,
}

impl Default for OutputRetention {
    fn default() -> Self {
        Self { size: 10 * 1024 * 1024, files: 5, age: None, rotates_in_run: false }
    }
}

/// The maximum length of an escaped name in bytes. It leaves space for several names and a rotation number within the
/// file name limit of 255 bytes.
const MAX_NAME_BYTES: usize = 100;

/// The values for the placeholders of an output path.
#[derive(Clone, Copy, Debug)]
pub struct OutputPlaceholders<'a> {
    /// `{job}`.
    pub job: &'a JobName,
    /// `{host}`.
    pub host: &'a HostName,
    /// `{run}`: the run ID, which consists of letters, digits and `-`.
    pub run: &'a str,
    /// `{date}` and `{time}`: the scheduled time of the trigger, not the start of the attempt.
    pub scheduled_at: DateTime<Utc>,
    /// The time zone of `{date}` and `{time}`.
    pub zone: Tz,
}

impl OutputFile {
    /// The placeholders that a pattern may contain.
    pub(crate) const PLACEHOLDERS: [&str; 5] = ["{job}", "{host}", "{run}", "{date}", "{time}"];

    /// Returns the output path of a run. `{date}` has the form `2027-01-31` and `{time}` the form `021500`.
    ///
    /// A name cannot escape the pattern's directory: a leading dot and every character other than letters, digits and
    /// `-_.@+=,` is percent-encoded. Distinct names stay distinct, except that an escaped name longer than 100 bytes is
    /// truncated and ends in a hash.
    pub fn path(&self, names: &OutputPlaceholders<'_>) -> PathBuf {
        let at = tzdata::local_time(names.scheduled_at, names.zone);
        let values = [
            escape(names.job.as_str()),
            escape(names.host.as_str()),
            escape(names.run),
            at.format("%Y-%m-%d").to_string(),
            at.format("%H%M%S").to_string(),
        ];
        let mut path = String::new();
        let mut rest = self.pattern.as_str();
        // A single pass ensures that substituted text is not expanded again.
        while let Some(at) = rest.find('{') {
            let (before, from) = rest.split_at(at);
            path.push_str(before);
            let found = Self::PLACEHOLDERS.iter().zip(&values).find(|(name, _)| from.starts_with(**name));
            let (name, value) = found.map_or(("{", "{"), |(name, value)| (*name, value.as_str()));
            path.push_str(value);
            rest = &from[name.len()..];
        }
        path.push_str(rest);
        path.into()
    }

    /// Returns the file or directory that contains the output of all runs of `job`, on any host.
    pub fn place(&self, job: &JobName) -> OutputPlace {
        let fill = |pattern: &str| pattern.replace("{job}", &escape(job.as_str()));
        let varying = Self::PLACEHOLDERS.iter().filter(|name| **name != "{job}");
        match varying.filter_map(|name| self.pattern.find(name)).min() {
            None => OutputPlace::File(fill(&self.pattern).into()),
            Some(at) => {
                let directory = self.pattern[..at].rfind('/').unwrap_or_default();
                OutputPlace::Directory(fill(&self.pattern[..=directory]).into())
            }
        }
    }
}

/// The location shared by the output of all runs of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutputPlace {
    /// All runs write to this file.
    File(PathBuf),
    /// All files are in or below this directory.
    Directory(PathBuf),
}

/// Escapes a name for use in a file name.
fn escape(name: &str) -> String {
    let mut escaped = String::new();
    for (at, c) in name.char_indices() {
        if c.is_alphanumeric() || "-_@+=,".contains(c) || (c == '.' && at > 0) {
            escaped.push(c);
        } else {
            escaped.extend(c.encode_utf8(&mut [0; 4]).bytes().map(percent_encoding::percent_encode_byte));
        }
    }
    if escaped.len() > MAX_NAME_BYTES {
        let mut hasher = SipHasher13::new_with_keys(0x6f75_7470_7574_0000, 0x0000_7061_7468);
        hasher.write(name.as_bytes());
        escaped.truncate(escaped.floor_char_boundary(MAX_NAME_BYTES - 17));
        write!(escaped, "~{:016x}", hasher.finish()).expect("writing to a String cannot fail");
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path_with(pattern: &str, job: &str) -> String {
        let names = OutputPlaceholders {
            job: &JobName::new(job).unwrap(),
            host: &HostName::new("web-1.internal").unwrap(),
            run: "0192f0c1-1111-7abc-8def-000000000001",
            scheduled_at: "2027-01-31T23:15:00Z".parse().unwrap(),
            zone: Tz::named("Europe/Berlin"),
        };
        let file = OutputFile { pattern: pattern.to_owned(), keep: OutputRetention::default() };
        file.path(&names).into_os_string().into_string().unwrap()
    }

    #[test]
    fn expands_placeholders_in_local_time() {
        assert_eq!(
            path_with("/var/log/{host}/{job}-{date}T{time}.{run}.log", "backup"),
            "/var/log/web-1.internal/backup-2027-02-01T001500.0192f0c1-1111-7abc-8def-000000000001.log"
        );
        assert_eq!(path_with("/var/log/{job}{job}", "ä b"), "/var/log/ä%20bä%20b");
        assert_eq!(path_with("/a/{what}/{{date}/{", "x"), "/a/{what}/{2027-02-01/{");
    }

    #[test]
    fn location_ends_before_the_first_varying_placeholder() {
        let place = |pattern: &str| {
            let file = OutputFile { pattern: pattern.to_owned(), keep: OutputRetention::default() };
            file.place(&JobName::new("a/b").unwrap())
        };
        assert_eq!(place("/var/log/{job}.log"), OutputPlace::File("/var/log/a%2Fb.log".into()));
        for (pattern, directory) in
            [("/{date}", "/"), ("/log/{job}/x-{host}/{job}-{run}.log", "/log/a%2Fb/"), ("/log/{job}-{time}", "/log/")]
        {
            assert_eq!(place(pattern), OutputPlace::Directory(directory.into()), "{pattern}");
        }
    }

    #[test]
    fn names_cannot_escape_the_directory() {
        for (job, part) in [
            ("a/b", "a%2Fb"),
            ("../../etc/passwd", "%2E.%2F..%2Fetc%2Fpasswd"),
            ("..", "%2E."),
            (".", "%2E"),
            ("a\\b*'\"$;", "a%5Cb%2A%27%22%24%3B"),
            ("{run}%2F", "%7Brun%7D%252F"),
        ] {
            assert_eq!(path_with("/var/log/.{job}", job), format!("/var/log/.{part}"), "{job}");
            assert_eq!(path_with("/var/log/{job}", job), format!("/var/log/{part}"), "{job}");
        }
    }

    #[test]
    fn escaped_names_are_distinct_and_bounded() {
        let long = |last: &str| path_with("/{job}", &format!("{}{last}", "x/日".repeat(60)));
        assert_ne!(long("a"), long("b"));
        assert!(long("a").len() <= 1 + MAX_NAME_BYTES, "{}", long("a"));
        assert_eq!(long("a"), long("a"));
        assert_ne!(path_with("/{job}", "a/b"), path_with("/{job}", "a%2Fb"));
        let all = path_with("/{job}-{host}-{run}-{date}-{time}.log", &"j".repeat(190));
        assert!(all.len() < 250, "{all}");
    }
}
