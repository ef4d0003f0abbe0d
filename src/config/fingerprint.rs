//! Hashes of the values in a configuration, for comparing the files on disk with what a daemon loaded from them.
//!
//! The daemon and the command that compares may be different versions, so the text that is hashed for a key must never
//! change. Keys can be added, because only those that both sides know are compared.

use std::collections::BTreeMap;
use std::fmt::Display;

use serde::{Deserialize, Serialize};

use super::database_url::DatabaseUrl;
use super::digest::DigestBuilder;
use super::loaded::Loaded;
use super::overrides::{EPHEMERAL_VARIABLE, HOST_VARIABLE, URL_VARIABLE, is_overriding};
use super::settings::{Drain, Listen, LogFormat, Migrate, Settings};
use crate::job::PingUrl;

/// The keys that an environment variable overrides. Their values then say nothing about the files.
const OVERRIDES: [(&str, &str); 4] = [
    ("database.url", URL_VARIABLE),
    ("database.direct_url", URL_VARIABLE),
    ("daemon.host", HOST_VARIABLE),
    ("log.format", "CRONLATCH_LOG_FORMAT"),
];

/// A hash for each key. A weak password can be guessed from its hash, so other users must not be able to read these.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Fingerprint(BTreeMap<String, String>);

impl Fingerprint {
    /// Covers the jobs, and the settings that are loaded with them.
    pub(crate) fn of_reloadable(loaded: &Loaded) -> Self {
        let mut fingerprint = Self::default();
        fingerprint.add("jobs", [loaded.schedule_digest()]);
        let descriptions = loaded.jobs.iter().flat_map(|job| {
            std::iter::once(&job.description).chain(job.parameters.iter().map(|parameter| &parameter.description))
        });
        fingerprint.add("descriptions", descriptions.map(|text| text.as_deref().unwrap_or_default()));
        fingerprint.add("daemon.watch", [loaded.reloadable.watch]);
        fingerprint.add("daemon.notify", &loaded.reloadable.alerts.notify);
        fingerprint.add("daemon.alert_after", [loaded.reloadable.alerts.after.as_millis()]);
        fingerprint.add("daemon.ignore_problems", &loaded.reloadable.alerts.ignored);
        if !is_overriding(EPHEMERAL_VARIABLE) {
            fingerprint.add("daemon.ephemeral", [loaded.reloadable.alerts.is_ephemeral]);
        }
        fingerprint.add("http.public_url", &loaded.reloadable.public_url);
        fingerprint.add("output", [loaded.reloadable.output.canonical_text()]);
        fingerprint.add("notify", loaded.reloadable.webhooks.values().map(|webhook| webhook.canonical_text()));
        fingerprint
    }

    /// Covers the settings that only a restart applies. The password in the URL is not one of them.
    pub(crate) fn of_identity(Settings { database, daemon, .. }: &Settings) -> Self {
        let mut fingerprint = Self::default();
        fingerprint.add("database.url", [database.url.identity()]);
        fingerprint.add("database.schema", database.url.schema());
        fingerprint.add("daemon.host", [&daemon.host]);
        fingerprint.add("daemon.state_dir", daemon.state_dir.as_ref().map(|path| path.display()));
        fingerprint
    }

    /// Covers the settings that [`Self::of_reloadable`] does not.
    pub(crate) fn of_settings(settings: &Settings) -> Self {
        let mut fingerprint = Self::default();
        fingerprint.add_database(settings);
        fingerprint.add_daemon(settings);
        fingerprint.add_http(settings);
        fingerprint.add("history.keep", [settings.history.keep.as_millis()]);
        fingerprint.add("history.keep_runs", [settings.history.keep_runs]);
        fingerprint.add("log.level", [settings.log.level.as_str()]);
        let format = match settings.log.format {
            LogFormat::Auto => "auto",
            LogFormat::Text => "text",
            LogFormat::Json => "json",
            LogFormat::Journald => "journald",
        };
        fingerprint.add("log.format", [format]);
        for (key, variable) in OVERRIDES {
            if is_overriding(variable) {
                fingerprint.0.remove(key);
            }
        }
        fingerprint
    }

    /// Returns the keys that both fingerprints have, with different values.
    pub(crate) fn changed_keys(&self, other: &Self) -> Vec<String> {
        let changed = self.0.iter().filter(|(key, hash)| other.0.get(*key).is_some_and(|other| other != *hash));
        changed.map(|(key, _)| key.clone()).collect()
    }

    fn add_database(&mut self, Settings { database, .. }: &Settings) {
        let reveal = |url: &DatabaseUrl| match url {
            DatabaseUrl::Postgres(url) => url.reveal().to_owned(),
            DatabaseUrl::Sqlite(path) => path.display().to_string(),
        };
        self.add("database.url", [reveal(&database.url)]);
        self.add("database.schema", database.url.schema());
        self.add("database.direct_url", database.direct_url.as_ref().map(reveal));
        self.add("database.password_file", database.password_file.as_ref().map(|path| path.display()));
        self.add("database.pooler", [database.pooler]);
        self.add("database.migrate", [database.migrate == Migrate::Auto]);
        self.add("database.max_connections", [database.max_connections]);
        self.add("database.cluster", &database.cluster);
    }

    fn add_daemon(&mut self, Settings { daemon, .. }: &Settings) {
        let drain = match daemon.drain {
            Drain::Within(drain) => Some(drain.as_millis()),
            Drain::Infinite => None,
        };
        self.add("daemon.host", [&daemon.host]);
        self.add("daemon.labels", &daemon.labels);
        self.add("daemon.max_running_jobs", [daemon.max_running_jobs]);
        self.add("daemon.drain", drain);
        self.add("daemon.state_dir", daemon.state_dir.as_ref().map(|path| path.display()));
        self.add("daemon.ping_url", daemon.ping_url.as_ref().map(PingUrl::as_secret));
        self.add("daemon.ping_interval", [daemon.ping_interval.as_millis()]);
    }

    /// Without a listener, the other keys have no effect and are left out.
    fn add_http(&mut self, Settings { http, .. }: &Settings) {
        let listen = http.as_ref().map(|http| match &http.listen {
            Listen::Tcp(address) => address.to_string(),
            Listen::Unix(path) => path.display().to_string(),
        });
        self.add("http.listen", listen);
        let Some(http) = http else { return };
        self.add("http.token_file", http.token_file.as_ref().map(|path| path.display()));
        self.add("http.writers", &http.writers);
        self.add("http.max_connections", [http.max_connections]);
    }

    fn add(&mut self, key: &str, values: impl IntoIterator<Item: Display>) {
        let mut builder = DigestBuilder::default();
        values.into_iter().for_each(|value| builder.add(key, value));
        self.0.insert(key.to_owned(), builder.digest().to_string());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn covers_every_key_of_the_settings() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cronlatch.toml");
        std::fs::write(&path, "[database]\nurl = \"sqlite:///a.db\"\n[http]\nlisten = \"127.0.0.1:1\"\n").unwrap();
        let fingerprint = Fingerprint::of_settings(&crate::config::load(&path).settings.unwrap());
        let settings = crate::config::known_keys()
            .filter(|(table, _)| ["database", "daemon", "history", "log", "http"].contains(table));
        let mut missing: Vec<_> = settings.map(|(table, key)| format!("{table}.{key}")).collect();
        missing.retain(|key| !fingerprint.0.contains_key(key) && OVERRIDES.iter().all(|(other, _)| other != key));
        missing.sort();
        let reloaded = [
            "daemon.alert_after",
            "daemon.ephemeral",
            "daemon.ignore_problems",
            "daemon.notify",
            "daemon.timezone",
            "daemon.watch",
            "http.public_url",
        ];
        assert_eq!(missing, reloaded, "a reload applies these");
    }

    #[test]
    fn compares_only_the_keys_that_both_sides_have() {
        let (mut old, mut new) = (Fingerprint::default(), Fingerprint::default());
        old.add("same", [1]);
        old.add("changed", [1]);
        old.add("only_old", [1]);
        new.add("same", [1]);
        new.add("changed", [1, 2]);
        new.add("only_new", [1]);
        assert_eq!(old.changed_keys(&new), ["changed"]);
    }
}
