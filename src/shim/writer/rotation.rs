//! Renames and prunes rotated output files.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};

use crate::job::OutputRetention;

/// Files with a higher suffix, such as `log.2027` or `log.20270131`, were not created by rotation.
const MAX_SUFFIX: u32 = 999;

/// Returns how many of `bytes` to append to a file of `size` bytes, ending at a line break if possible. Zero means that
/// the file must be rotated first.
pub(super) fn writable_len(bytes: &[u8], size: u64, limit: u64) -> usize {
    let available = usize::try_from(limit.saturating_sub(size)).unwrap_or(usize::MAX);
    if bytes.len() <= available {
        return bytes.len();
    }
    match bytes[..available].iter().rposition(|byte| *byte == b'\n') {
        Some(at) => at + 1,
        // A line that is longer than a whole file continues in the next file.
        None if size == 0 => available.max(1),
        None => 0,
    }
}

/// Renames the file to `FILE.1` and its predecessors to the next higher numbers, overwriting the oldest. After an
/// error, completed renames are not undone.
pub(super) fn rotate_files(path: &Path, files: u32) -> io::Result<()> {
    if files == 0 {
        return fs::remove_file(path);
    }
    let is_unused = |number: &u32| fs::symlink_metadata(numbered(path, *number)).is_err();
    let free = (1..files).find(is_unused).unwrap_or(files);
    for number in (1..free).rev() {
        fs::rename(numbered(path, number), numbered(path, number + 1))?;
    }
    fs::rename(path, numbered(path, 1))
}

/// Removes the rotated files that exceed the count or age limit. If one cannot be removed, the others still are, and
/// the first error is returned.
pub(super) fn prune(path: &Path, keep: &OutputRetention, now: SystemTime) -> io::Result<()> {
    let (Some(directory), Some(name)) = (path.parent(), path.file_name()) else { return Ok(()) };
    let mut result = Ok(());
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let Some(number) = rotation_number(&entry.file_name(), name) else { continue };
        let is_surplus = number > keep.files || is_expired(&entry, keep, now);
        if is_surplus && let Err(error) = fs::remove_file(entry.path()) {
            // Another writer may be pruning at the same time.
            let is_gone = error.kind() == io::ErrorKind::NotFound;
            result = if is_gone { result } else { result.and(Err(error)) };
        }
    }
    result
}

fn is_expired(entry: &fs::DirEntry, keep: &OutputRetention, now: SystemTime) -> bool {
    let written = entry.metadata().and_then(|metadata| metadata.modified());
    let age = written.ok().and_then(|written| now.duration_since(written).ok());
    keep.age.zip(age).is_some_and(|(limit, age)| age > limit)
}

/// Returns `N` if `entry` is the rotated file `name.N`.
fn rotation_number(entry: &OsStr, name: &OsStr) -> Option<u32> {
    let rest = entry.as_bytes().strip_prefix(name.as_bytes())?.strip_prefix(b".")?;
    let digits = str::from_utf8(rest).ok().filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()))?;
    let number = digits.parse().ok().filter(|number| (1..=MAX_SUFFIX).contains(number))?;
    (!digits.starts_with('0')).then_some(number)
}

pub(super) fn numbered(path: &Path, number: u32) -> PathBuf {
    let mut numbered = path.as_os_str().to_owned();
    numbered.push(format!(".{number}"));
    numbered.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_lines_are_written_up_to_the_size_limit() {
        let lines = b"one\ntwo\nthree\n";
        assert_eq!(writable_len(lines, 0, 100), 14);
        assert_eq!(writable_len(lines, 86, 100), 14);
        assert_eq!(writable_len(lines, 87, 100), 8);
        assert_eq!(writable_len(lines, 93, 100), 4);
        assert_eq!(writable_len(lines, 97, 100), 0, "it is rotated first");
        assert_eq!(writable_len(lines, 500, 100), 0, "another program wrote the file");
        assert_eq!(writable_len(b"long line\n", 0, 4), 4, "the line is longer than a file");
        assert_eq!(writable_len(b"long", 0, 0), 1, "writing always makes progress");
    }

    #[test]
    fn only_a_plain_numeric_suffix_marks_a_rotated_file() {
        let number = |entry: &str| rotation_number(entry.as_ref(), "a.log".as_ref());
        assert_eq!((number("a.log.1"), number("a.log.42")), (Some(1), Some(42)));
        for other in ["a.log", "a.log.", "a.log.0", "a.log.01", "a.log.1.gz", "a.log.2027", "a.log.+1", "b.log.1"] {
            assert_eq!(number(other), None, "{other}");
        }
    }
}
