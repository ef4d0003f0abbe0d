//! The valid keys of each table, and suggestions for unknown keys.

use std::sync::LazyLock;

use super::{Section, foreign_names};
use crate::config::job_keys::output::RawOutputKeep;
use crate::config::job_keys::process::RawLimits;
use crate::config::raw_job::RawJob;
use crate::text::spelling::{are_opposites, most_similar, overlap};

#[derive(Debug)]
pub struct Keys {
    /// Completes the sentence "It belongs ...".
    pub context: &'static str,
    pub known: &'static [&'static str],
}

pub static MAIN_FILE: Keys = Keys {
    context: "at the top level of the main configuration file",
    known: &["database", "daemon", "lock", "locks", "history", "output", "log", "http", "notify", "defaults", "jobs"],
};

pub static JOB_FILE: Keys = Keys { context: "at the top level of a file in jobs.d", known: &["jobs"] };

pub static DATABASE: Keys = Keys {
    context: "in [database]",
    known: &["url", "schema", "password_file", "pooler", "direct_url", "migrate", "max_connections", "cluster"],
};

pub static DAEMON: Keys = Keys {
    context: "in [daemon]",
    known: &[
        "host",
        "labels",
        "timezone",
        "max_running_jobs",
        "drain",
        "state_dir",
        "ping_url",
        "ping_interval",
        "watch",
        "notify",
        "alert_after",
        "ignore_problems",
        "ephemeral",
    ],
};

pub static LOCK: Keys = Keys { context: "in [lock]", known: &["ttl", "heartbeat", "kill_grace"] };

pub static LOCKS: Keys = Keys { context: "in a [locks.NAME] table", known: &["slots"] };

pub static HISTORY: Keys = Keys { context: "in [history]", known: &["keep", "keep_runs"] };

pub static OUTPUT: Keys = Keys { context: "in [output]", known: &["store", "max_per_run", "max_total", "keep"] };

pub static LOG: Keys = Keys { context: "in [log]", known: &["format", "level"] };

pub static HTTP: Keys =
    Keys { context: "in [http]", known: &["listen", "public_url", "token_file", "writers", "max_connections"] };

pub static NOTIFY: Keys = Keys {
    context: "in a [notify.NAME] table",
    known: &["url", "url_file", "headers", "headers_file", "events", "body", "bodies", "remind_every"],
};

/// The keys of a job and of `[defaults]`.
pub static JOB: LazyLock<Keys> = LazyLock::new(|| Keys::read_by(RawJob::read, "in a job"));

pub static BLACKOUT: Keys =
    Keys { context: "in an entry of a job's `blackouts`", known: &["from", "until", "schedule", "lasts"] };

pub static EXPECT_DURATION: Keys = Keys { context: "in a job's `expect_duration`", known: &["min", "max"] };

pub static LIMITS: LazyLock<Keys> = LazyLock::new(|| Keys::read_by(RawLimits::read, "in a job's `limits`"));

pub static OUTPUT_KEEP: LazyLock<Keys> =
    LazyLock::new(|| Keys::read_by(RawOutputKeep::read, "in a job's `output_keep`"));

pub static PARAMETER: Keys = Keys {
    context: "in an entry of a job's `parameters`",
    known: &["description", "default", "values", "pattern", "inherit"],
};

pub static STDIN: Keys = Keys { context: "in a job's `stdin`", known: &["file"] };

/// Every kind of table, with its path as written in the documentation.
pub static ALL: LazyLock<Vec<(&str, &Keys)>> = LazyLock::new(|| {
    vec![
        ("", &MAIN_FILE),
        ("database", &DATABASE),
        ("daemon", &DAEMON),
        ("lock", &LOCK),
        ("locks.NAME", &LOCKS),
        ("history", &HISTORY),
        ("output", &OUTPUT),
        ("log", &LOG),
        ("http", &HTTP),
        ("notify.NAME", &NOTIFY),
        ("jobs.NAME", &JOB),
        ("jobs.NAME.blackouts", &BLACKOUT),
        ("jobs.NAME.expect_duration", &EXPECT_DURATION),
        ("jobs.NAME.limits", &LIMITS),
        ("jobs.NAME.output_keep", &OUTPUT_KEEP),
        ("jobs.NAME.parameters.NAME", &PARAMETER),
        ("jobs.NAME.stdin", &STDIN),
    ]
});

/// A longer list of valid keys is of no help in a message.
const MAX_LISTED_KEYS: usize = 20;

/// Names that other schedulers use for the opposite of `enabled`.
const DISABLING: [&str; 7] = ["disable", "inactive", "pause", "paused", "skip", "suspend", "suspended"];

const BOOLEAN_KEYS: [&str; 7] = ["enabled", "inherit", "pooler", "splay_by_host", "store", "store_output", "watch"];

impl Keys {
    /// Returns the keys that `read` asks for, in that order. For use in a static, because the list is never freed.
    fn read_by<T>(read: fn(&mut Section<'_>) -> T, context: &'static str) -> Self {
        Self { context, known: Section::keys_read_by(read).leak() }
    }

    /// Returns a message and a remedy for an unknown key. `switch` is its value, if that is a boolean.
    pub fn explain_unknown(&self, key: &str, switch: Option<bool>) -> (String, String) {
        const UNKNOWN: &str = "Unknown key.";
        if let Some(near) = self.nearest(key) {
            let remedy = match switch.filter(|_| BOOLEAN_KEYS.contains(&near)) {
                _ if !DISABLING.contains(&key) && !are_opposites(key, near) => format!("Did you mean `{near}`?"),
                Some(switch) => format!("Use `{near} = {}`.", !switch),
                None => format!("The similar key `{near}` has the opposite meaning; see docs/configuration.md."),
            };
            return (UNKNOWN.to_owned(), remedy);
        }
        if std::ptr::eq(self, &raw const LOCK) && !ALL.iter().any(|(_, keys)| keys.known.contains(&key)) {
            let remedy =
                format!("Valid keys here: {}. For the slots of one lock, use [locks.NAME].", self.known.join(", "));
            return (UNKNOWN.to_owned(), remedy);
        }
        let elsewhere = ALL.iter().map(|(_, keys)| *keys).find(|keys| keys.known.contains(&key));
        if let Some(keys) = elsewhere {
            return (format!("This key is not valid {}.", self.context), format!("It belongs {}.", keys.context));
        }
        if self.known.len() > MAX_LISTED_KEYS {
            return (
                UNKNOWN.to_owned(),
                format!("docs/configuration.md lists the keys that are valid {}.", self.context),
            );
        }
        (UNKNOWN.to_owned(), format!("Valid keys here: {}.", self.known.join(", ")))
    }

    /// Returns the key that was probably intended: a synonym, a similar one, or else one that contains or is contained
    /// in `key` (`catch_up_max_age` for `max_age`). It may have the opposite meaning.
    pub fn nearest(&self, key: &str) -> Option<&'static str> {
        if let Some(known) = foreign_names::key(key).filter(|known| self.known.contains(known)) {
            return Some(known);
        }
        if DISABLING.contains(&key) && self.known.contains(&"enabled") {
            return Some("enabled");
        }
        const MIN_SUBSTRING: usize = 5;
        let known = || self.known.iter().copied();
        // `store_output` fits `dont_store_output` better than `output` does.
        let longest_part = || known().rev().filter(|known| key.contains(known)).max_by_key(|known| known.len());
        most_similar(key, known())
            .or_else(|| longest_part().filter(|part| part.len() >= MIN_SUBSTRING))
            .or_else(|| known().find(|known| overlap(key, known, MIN_SUBSTRING)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_the_nearest_key() {
        assert_eq!(JOB.nearest("comand"), Some("command"));
        assert_eq!(JOB.nearest("time_zone"), Some("timezone"));
        assert_eq!(JOB.nearest("max_age"), Some("catch_up_max_age"));
        assert_eq!(DAEMON.nearest("max_running"), Some("max_running_jobs"));
        assert_eq!(JOB.nearest("retry"), Some("retries"));
        assert_eq!(JOB.nearest("colour"), None);
        assert_eq!(JOB.nearest("rate_limit"), None, "`at` is too short to match as a substring");
    }

    /// Comparing it with every known key would take a minute.
    #[test]
    fn a_huge_key_gets_no_suggestion() {
        assert_eq!(JOB.nearest(&"\"".repeat(1 << 20)), None);
    }

    #[test]
    fn names_the_table_that_a_misplaced_key_belongs_in() {
        let (_, remedy) = LOCK.explain_unknown("timeout", None);
        assert_eq!(remedy, "It belongs in a job.");
    }
}
