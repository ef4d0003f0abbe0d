//! Hashes job definitions so that hosts can detect that their configurations differ.
//!
//! Hosts of different versions compare digests, so a release that can share a database must compute the same ones.

use std::fmt::{self, Write};
use std::hash::Hasher;

use siphasher::sip::SipHasher13;

use crate::job::Job;

/// A hash of one or more job definitions, equal on all hosts with the same definitions.
///
/// It detects accidental differences and does not resist deliberate collisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Digest(u64);

/// The SipHash keys. Never change them.
const KEYS: (u64, u64) = (0x6372_6f6e_6c61_7463, 0x685f_6469_6765_7374);

impl Digest {
    /// Hashes everything that affects what a job does or when it runs, which excludes its description.
    pub fn of_job(job: &Job) -> Self {
        let mut builder = DigestBuilder::default();
        for (name, value) in job.schedule.canonical_form() {
            builder.add(name, value);
        }
        for (name, value) in job.keys() {
            // The schedule includes the time zone if its times depend on it.
            if name != "description" && name != "timezone" {
                builder.add(&name, value);
            }
        }
        builder.digest()
    }
}

/// Builds the canonical text that is hashed.
#[derive(Debug, Default)]
pub struct DigestBuilder {
    text: String,
    /// A scratch buffer, reused because a configuration has thousands of values.
    value: String,
}

impl DigestBuilder {
    /// Appends a named value. The length prefix makes the encoding unambiguous.
    pub fn add(&mut self, name: &str, value: impl fmt::Display) {
        const INFALLIBLE: &str = "writing to a String cannot fail";
        self.value.clear();
        write!(self.value, "{value}").expect(INFALLIBLE);
        self.text.push_str(name);
        write!(self.text, " {} ", self.value.len()).expect(INFALLIBLE);
        self.text.push_str(&self.value);
        self.text.push('\n');
    }

    pub fn digest(&self) -> Digest {
        let mut hasher = SipHasher13::new_with_keys(KEYS.0, KEYS.1);
        hasher.write(self.text.as_bytes());
        Digest(hasher.finish())
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_are_stable_across_versions() {
        let mut builder = DigestBuilder::default();
        assert_eq!(builder.digest().to_string(), crate::fleet::NO_JOBS_DIGEST);
        builder.add("command", "/usr/bin/true");
        assert_eq!(builder.digest().to_string(), "42e3822a80c6ed0b");
    }

    #[test]
    fn value_boundaries_affect_the_digest() {
        let of = |values: [&str; 2]| {
            let mut builder = DigestBuilder::default();
            values.iter().for_each(|value| builder.add("argument", value));
            builder.digest()
        };
        assert_ne!(of(["ab", "c"]), of(["a", "bc"]));
    }
}
