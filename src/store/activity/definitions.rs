//! Records each change of a job's definition once, however many daemons load it.
//!
//! `definition_hashes` has the version of each job that the log mentioned last. A daemon replaces the version that it has
//! read, and only the one that succeeds adds the entry.

use std::collections::BTreeMap;
use std::time::Duration;

use uuid::Uuid;

use super::Action;
use crate::fleet::HostName;
use crate::job::key_hashes::{DefinitionVersion, KeyHashes};
use crate::store::backend::{Backend, Dialect, List, Sql};
use crate::store::rows::column;
use crate::store::{Store, StoreError};

/// Keeps a statement short, because SQLite renews no lease meanwhile.
const UPDATES_PER_STATEMENT: usize = 500;

const OPERATION: &str = "record changes of definition";

#[derive(Debug)]
pub struct DefinitionUpdate<'a> {
    pub job: &'a str,
    /// The recorded version, unless the job is new.
    pub former: Option<&'a DefinitionVersion>,
    /// `None` if the job was removed.
    pub current: Option<(DefinitionVersion, KeyHashes)>,
    /// `None` to add no entry.
    pub(crate) action: Option<Action>,
    pub changed_keys: Vec<String>,
}

/// A job as a live daemon has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadedDefinition {
    pub job: String,
    pub host: String,
    pub digest: String,
}

pub type RecordedHashes = BTreeMap<String, (DefinitionVersion, Option<KeyHashes>)>;

impl Store {
    /// Returns the recorded version of each job.
    pub(crate) async fn definition_versions(&self) -> Result<BTreeMap<String, DefinitionVersion>, StoreError> {
        let query = self.read(OPERATION, Sql::Same("SELECT job, version FROM definition_hashes"));
        let versions = query.map(|row| Ok((column(row, "job")?, column::<String>(row, "version")?.into()))).await?;
        Ok(versions.into_iter().collect())
    }

    /// Returns the recorded version and hashes of these jobs. The hashes are missing for a job from before the log began.
    pub(crate) async fn definition_hashes(&self, jobs: &[&str]) -> Result<RecordedHashes, StoreError> {
        let rows = self.read("read the recorded definitions", HASHES).bind(jobs).map(|row| {
            let hashes = column::<Option<String>>(row, "key_hashes")?.and_then(|text| KeyHashes::from_stored(&text));
            Ok((column(row, "job")?, (column::<String>(row, "version")?.into(), hashes)))
        });
        Ok(rows.await?.into_iter().collect())
    }

    /// Returns the definitions that live daemons have of these jobs, ordered by host.
    pub(crate) async fn loaded_definitions(&self, jobs: &[&str]) -> Result<Vec<LoadedDefinition>, StoreError> {
        let query = self.read("read the daemons' definitions", LOADED).bind(jobs);
        let loaded = query.map(|row| {
            Ok(LoadedDefinition {
                job: column(row, "job")?,
                host: column(row, "name")?,
                digest: column(row, "digest")?,
            })
        });
        loaded.await
    }

    /// Applies the updates whose former version is still the recorded one. `host` loaded them `ago`. Safe to repeat.
    pub(crate) async fn update_definitions(
        &self,
        host: &HostName,
        ago: Duration,
        updates: &[DefinitionUpdate<'_>],
    ) -> Result<(), StoreError> {
        for updates in updates.chunks(UPDATES_PER_STATEMENT) {
            let current = || updates.iter().map(|update| update.current.as_ref());
            let hashes = Vec::from_iter(current().map(|it| it.map(|(_, hashes)| hashes.to_stored())));
            let changed_keys = Vec::from_iter(updates.iter().map(|update| update.changed_keys.join(" ")));
            let columns = [
                ("entry", List::Uuids(updates.iter().map(|_| Uuid::now_v7()).collect())),
                ("job", List::Texts(updates.iter().map(|update| update.job).collect())),
                ("former", List::Texts(updates.iter().map(|it| it.former.map_or("", AsRef::as_ref)).collect())),
                ("version", List::Texts(current().map(|it| it.map_or("", |(version, _)| version.as_ref())).collect())),
                ("key_hashes", List::Texts(hashes.iter().map(|text| text.as_deref().unwrap_or_default()).collect())),
                ("action", List::Texts(updates.iter().map(|it| it.action.map_or("", Action::as_str)).collect())),
                ("changed_keys", List::Texts(changed_keys.iter().map(String::as_str).collect())),
            ];
            let query = self.write(OPERATION, UPDATE).unprepared().bind(format!("daemon@{host}"));
            query.bind(ago).bind(columns).execute().await?;
        }
        Ok(())
    }
}

const HASHES: Sql =
    Sql::Composed(|dialect| format!("SELECT * FROM definition_hashes WHERE job {}", dialect.in_list("$1")));

const LOADED: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT d.job, h.name, d.digest FROM job_definitions d JOIN hosts h ON h.instance = d.instance
WHERE d.job {} AND {} AND NOT {} ORDER BY h.name",
        dialect.in_list("$1"),
        host_is_live!(dialect, "h"),
        host_has_restarted!("h"),
    )
});

/// An empty `former` or `version` stands for no row.
const UPDATE: Sql = Sql::Composed(|dialect| {
    let texts = ["job", "former", "version", "key_hashes", "action", "changed_keys"].map(|name| (name, "text"));
    let updates = dialect.table(3, &[&[("entry", "uuid")], &texts[..]].concat());
    let at = dialect.plus_millis("(SELECT cronlatch_now())", "(0 - $2)");
    let add_entries = format!(
        "INSERT INTO activity (id, made_at, made_by, action, object_type, object, job, changed_keys)
SELECT i.entry, {at}, $1, i.action, 'job', i.job, i.job, nullif(i.changed_keys, '') FROM {updates} WHERE i.action <> ''"
    );
    let add_hashes = format!(
        "INSERT INTO definition_hashes (job, version, key_hashes) SELECT i.job, i.version, i.key_hashes FROM {updates}"
    );
    match dialect {
        Dialect::Postgres => format!(
            "WITH added AS (
    {add_hashes} WHERE i.former = '' ORDER BY i.job ON CONFLICT (job) DO NOTHING RETURNING job
), changed AS (
    UPDATE definition_hashes h SET version = i.version, key_hashes = i.key_hashes FROM {updates}
    WHERE h.job = i.job AND h.version = i.former AND i.version <> '' RETURNING h.job
), removed AS (
    DELETE FROM definition_hashes h USING {updates}
    WHERE h.job = i.job AND h.version = i.former AND i.version = '' RETURNING h.job
)
{add_entries} AND i.job IN (TABLE added UNION ALL TABLE changed UNION ALL TABLE removed)"
        ),
        Dialect::Sqlite => {
            const IS_CURRENT: &str =
                "i.former = coalesce((SELECT version FROM definition_hashes WHERE job = i.job), '')";
            format!(
                "{add_entries} AND {IS_CURRENT};
{add_hashes} WHERE i.version <> '' AND {IS_CURRENT}
ON CONFLICT (job) DO UPDATE SET version = excluded.version, key_hashes = excluded.key_hashes;
DELETE FROM definition_hashes WHERE (job, version) IN (SELECT i.job, i.former FROM {updates} WHERE i.version = '')"
            )
        }
    }
});
