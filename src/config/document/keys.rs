/// The keys of one kind of table.
#[derive(Debug)]
pub struct Keys {
    /// Where they stand, in words that complete "It belongs ...".
    pub place: &'static str,
    /// Those of this version.
    pub known: &'static [&'static str],
}

/// The tables of the main file.
pub static MAIN_FILE: Keys = Keys {
    place: "at the top level of the main configuration file",
    known: &["database", "daemon", "lock", "history", "log", "http", "defaults", "jobs"],
};

/// The tables of a file in `jobs.d`.
pub static JOB_FILE: Keys = Keys { place: "at the top level of a file in jobs.d", known: &["jobs"] };

/// `[database]`.
pub static DATABASE: Keys = Keys {
    place: "in [database]",
    known: &["url", "password_file", "pooler", "direct_url", "migrate", "max_connections", "cluster"],
};

/// `[daemon]`.
pub static DAEMON: Keys = Keys {
    place: "in [daemon]",
    known: &["host", "labels", "timezone", "max_running_jobs", "drain", "state_dir", "ping_url", "ping_interval"],
};

/// `[lock]`.
pub static LOCK: Keys = Keys { place: "in [lock]", known: &["ttl", "heartbeat", "kill_grace"] };

/// `[history]`.
pub static HISTORY: Keys = Keys { place: "in [history]", known: &["keep", "keep_runs"] };

/// `[log]`.
pub static LOG: Keys = Keys { place: "in [log]", known: &["format", "level"] };

/// `[http]`.
pub static HTTP: Keys = Keys { place: "in [http]", known: &["listen", "token_file", "writers", "max_connections"] };

/// `[jobs.NAME]` and `[defaults]`.
pub static JOB: Keys = Keys {
    place: "in a job",
    known: &[
        "description",
        "enabled",
        "schedule",
        "every",
        "offset",
        "at",
        "after",
        "timezone",
        "dst_gap",
        "dst_fold",
        "splay",
        "active_from",
        "active_until",
        "blackouts",
        "command",
        "shell",
        "lock",
        "ttl",
        "heartbeat",
        "kill_grace",
        "linger",
        "overlap",
        "wait_for",
        "timeout",
        "retries",
        "retry_delay",
        "retry_max_delay",
        "success_codes",
        "on_lease_lost",
        "user",
        "group",
        "env",
        "env_file",
        "parameters",
        "directory",
        "umask",
        "stdin",
        "nice",
        "limits",
        "output",
        "output_keep",
        "on_failure",
        "on_recovery",
        "failures_before_notice",
        "alert_if_no_success",
        "ping_url",
        "run_on",
        "when_unreachable",
        "hosts",
        "labels",
        "on_crash",
        "max_reruns",
        "start_deadline",
        "catch_up",
        "catch_up_max_age",
        "catch_up_max_runs",
        "catch_up_spacing",
    ],
};

/// A table in the list `blackouts`.
pub static BLACKOUT: Keys =
    Keys { place: "in an entry of a job's `blackouts`", known: &["from", "until", "schedule", "lasts"] };

/// `limits` of a job.
pub static LIMITS: Keys =
    Keys { place: "in a job's `limits`", known: &["memory", "cpu_time", "open_files", "processes"] };

/// `output_keep` of a job.
pub static OUTPUT_KEEP: Keys = Keys { place: "in a job's `output_keep`", known: &["size", "files", "age"] };

/// One of the `parameters` of a job.
pub static PARAMETER: Keys =
    Keys { place: "in an entry of a job's `parameters`", known: &["description", "default", "values", "pattern"] };

/// `stdin` of a job, where it is a table.
pub static STDIN: Keys = Keys { place: "in a job's `stdin`", known: &["file"] };

/// Every kind of table, with the path that documentation gives it.
pub static ALL: &[(&str, &Keys)] = &[
    ("", &MAIN_FILE),
    ("database", &DATABASE),
    ("daemon", &DAEMON),
    ("lock", &LOCK),
    ("history", &HISTORY),
    ("log", &LOG),
    ("http", &HTTP),
    ("jobs.NAME", &JOB),
    ("jobs.NAME.blackouts", &BLACKOUT),
    ("jobs.NAME.limits", &LIMITS),
    ("jobs.NAME.output_keep", &OUTPUT_KEEP),
    ("jobs.NAME.parameters.NAME", &PARAMETER),
    ("jobs.NAME.stdin", &STDIN),
];

impl Keys {
    /// What is wrong with a key that is not known here, and the remedy.
    pub fn judge_unknown(&self, key: &str) -> (String, String) {
        const UNKNOWN: &str = "Unknown key.";
        if let Some(near) = self.nearest(key) {
            return (UNKNOWN.to_owned(), format!("Did you mean `{near}`?"));
        }
        let elsewhere = ALL.iter().map(|(_, keys)| *keys).find(|keys| keys.known.contains(&key));
        if let Some(keys) = elsewhere {
            return (format!("This key is not valid {}.", self.place), format!("It belongs {}.", keys.place));
        }
        (UNKNOWN.to_owned(), format!("Valid keys here: {}.", self.known.join(", ")))
    }

    /// The known key that somebody may have meant: at most a third of the letters differ, or one is
    /// a piece of the other (`max_age` for `catch_up_max_age`).
    pub fn nearest(&self, key: &str) -> Option<&'static str> {
        const SHORTEST_PIECE: usize = 5;
        // A key far longer than any is near to none, and would take long to compare.
        const LONGEST: usize = 64;
        let known = self.known.iter().copied().filter(|_| key.len() <= LONGEST);
        let near = known.map(|known| (strsim::osa_distance(known, key), known)).min_by_key(|(distance, _)| *distance);
        if let Some((distance, nearest)) = near
            && distance <= key.chars().count().div_ceil(3)
        {
            return Some(nearest);
        }
        let is_piece = |piece: &str, whole: &str| piece.len() >= SHORTEST_PIECE && whole.contains(piece);
        self.known.iter().copied().find(|known| is_piece(key, known) || is_piece(known, key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_key_gets_the_nearest_known_one() {
        assert_eq!(JOB.nearest("comand"), Some("command"));
        assert_eq!(JOB.nearest("time_zone"), Some("timezone"));
        assert_eq!(JOB.nearest("max_age"), Some("catch_up_max_age"));
        assert_eq!(DAEMON.nearest("max_running"), Some("max_running_jobs"));
        assert_eq!(JOB.nearest("colour"), None);
        assert_eq!(JOB.nearest("rate_limit"), None, "two letters, as in at, are no piece");
    }

    /// It would take a minute to compare it with all of them.
    #[test]
    fn a_key_as_long_as_a_file_is_near_to_none() {
        assert_eq!(JOB.nearest(&"\"".repeat(1 << 20)), None);
    }

    #[test]
    fn a_key_of_another_table_is_sent_there() {
        let (_, remedy) = LOCK.judge_unknown("timeout");
        assert_eq!(remedy, "It belongs in a job.");
    }
}
