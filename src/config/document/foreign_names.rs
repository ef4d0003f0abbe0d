//! The names that other schedulers use for keys and intervals. They are never accepted, only translated in messages.

/// Each key with its other names, in lowercase and without `_` or `-`. For these names, the most similar key is not the
/// intended one. They come from systemd, Kubernetes, Compose, supervisord, Airflow and various cron libraries.
const KEYS: [(&str, &str); 19] = [
    ("after", "dependson depends dependencies needs requires upstream"),
    ("command", "cmd args argv exec execstart entrypoint program"),
    ("directory", "cwd dir chdir workdir workingdir workingdirectory"),
    ("enabled", "active"),
    ("env", "environment envvars variables"),
    ("env_file", "environmentfile dotenv"),
    ("every", "interval frequency period"),
    ("labels", "tags nodeselector"),
    ("lock", "mutex lockfile lockname"),
    ("notify", "webhook webhooks"),
    ("on_failure", "onerror mailto email"),
    ("output", "log logfile logpath stdout stderr stdoutlogfile standardoutput"),
    ("overlap", "concurrency concurrencypolicy"),
    ("retries", "retry retrycount maxretries attempts maxattempts backofflimit"),
    ("schedule", "cron crontab oncalendar"),
    ("shell", "script run"),
    ("splay", "jitter randomdelay randomizeddelaysec"),
    ("timeout", "timelimit maxruntime runtimemaxsec activedeadlineseconds"),
    ("timezone", "tz"),
];

/// Each duration with its names. Months and years are in ISO 8601, for which the advice is a `schedule`.
const INTERVALS: [(&str, &str); 7] = [
    ("1s", "second"),
    ("1m", "minute minutely"),
    ("1h", "hour hourly"),
    ("1d", "day daily"),
    ("7d", "week weekly"),
    ("P1M", "month monthly"),
    ("P1Y", "year yearly annually"),
];

/// Returns the key that another tool calls `name`.
pub fn key(name: &str) -> Option<&'static str> {
    translate(&KEYS, name)
}

/// Returns the duration for a word such as `day` or `@hourly`.
pub fn interval(name: &str) -> Option<&'static str> {
    translate(&INTERVALS, name.trim().trim_start_matches('@'))
}

fn translate(table: &[(&'static str, &str)], name: &str) -> Option<&'static str> {
    let letters = || name.chars().filter(|c| !matches!(c, '_' | '-')).map(|c| c.to_ascii_lowercase());
    let matches = |names: &str| names.split(' ').any(|other| other.chars().eq(letters()));
    table.iter().find(|(_, names)| matches(names)).map(|(own, _)| *own)
}

#[cfg(test)]
mod tests {
    use super::super::JOB;
    use super::*;

    #[test]
    fn every_name_leads_to_its_job_key() {
        for (own, names) in KEYS {
            for name in names.split(' ') {
                assert_eq!(JOB.nearest(name), Some(own), "{name}");
            }
        }
    }
}
