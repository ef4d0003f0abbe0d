//! Compatibility on PostgreSQL: the functions that version 3 hosts call return the same results on the current schema.

use std::time::Duration;

use cronlatch::store::{DatabaseFacts, JobRegistration, Location};
use cronlatch::trigger::RunId;

use super::database::{TestDb, text};
use super::fixtures::*;

on_postgres!(
    a_version_3_host_can_claim_retry_and_finish,
    a_version_3_host_can_take_requeue_recover_and_prune,
    version_3_registrations_survive_the_migration_and_keep_working,
    a_migration_extends_existing_privileges_to_new_tables,
);

/// Sends the SQL that a version 3 host sends for its runs of `backup`.
struct Version3Host<'a> {
    db: &'a TestDb,
    owner: String,
    public: String,
}

impl<'a> Version3Host<'a> {
    async fn new(db: &'a TestDb) -> Self {
        db.freeze_clock(noon()).await;
        let owner = Host::new(db, "web-1").claimant("job:backup").owner;
        Self { db, owner: owner.reveal().to_owned(), public: owner.public().as_str().to_owned() }
    }

    async fn claim(&self, run: RunId) -> String {
        let (at, owner, public) = (text(noon()), &self.owner, &self.public);
        let sql = format!(
            "SELECT (c).outcome, ((c).lock).token FROM cronlatch_claim_v3('{run}', 'backup', '{at}', '', 'schedule', 1, \
             'schedule', 'web-1', gen_random_uuid(), '{owner}', '{public}', 'job:backup', 60000, NULL, NULL, 'replace', \
             60000, 60000, 1) AS c"
        );
        self.query(&sql).await.strip_prefix("granted|").unwrap().to_owned()
    }

    async fn query(&self, sql: &str) -> String {
        self.db.sql(sql).await.concat()
    }
}

async fn a_version_3_host_can_claim_retry_and_finish(db: &TestDb) {
    let old_host = Version3Host::new(db).await;
    let (run, next) = (RunId::generate(), RunId::generate());
    let token = old_host.claim(run).await;
    let key = |run| format!("'{run}', '{}', '{}', 'job:backup', {token}", old_host.owner, old_host.public);
    let ended = format!("NULL, NULL, NULL, '{0}', NULL, NULL, NULL", text(noon()));
    let retry =
        format!("SELECT outcome, attempt FROM cronlatch_retry_v1({}, 'failed', 1, {ended}, '{next}')", key(run));
    assert_eq!(old_host.query(&retry).await, "claimed|2");
    let finish = format!(
        "SELECT recorded, lock FROM cronlatch_finish_v3({}, 'succeeded', 0, {ended}, gen_random_uuid(), NULL)",
        key(next)
    );
    assert_eq!(old_host.query(&finish).await, "t|released");
}

async fn a_version_3_host_can_take_requeue_recover_and_prune(db: &TestDb) {
    let old_host = Version3Host::new(db).await;
    let run = RunId::generate();
    let token = old_host.claim(run).await;
    let (owner, public) = (&old_host.owner, &old_host.public);
    let give_back =
        format!("SELECT cronlatch_give_back_v2('{run}', '{owner}', '{public}', 'job:backup', {token}, 'drain')");
    assert_eq!(old_host.query(&give_back).await, "t");
    let take = format!(
        "SELECT (c).outcome FROM cronlatch_take_v3('{run}', 'web-1', gen_random_uuid(), '{owner}', '{public}', \
         'job:backup', 60000, NULL, NULL) AS c"
    );
    assert_eq!(old_host.query(&take).await, "granted");
    db.let_expire("job:backup").await;
    let lose = format!("SELECT id, attempt, host, reruns FROM cronlatch_lose_v2('{run}', gen_random_uuid())");
    assert_eq!(old_host.query(&lose).await, format!("{run}|1|web-1|t"));
    assert_eq!(old_host.query("SELECT cronlatch_prune_age_v3(1000, 1000)").await, "0");
    assert_eq!(old_host.query("SELECT cronlatch_prune_count_v2('backup', 10, 1000)").await, "0");
}

/// Version 3 hosts do not record schedules, and must not erase those that newer hosts recorded.
async fn version_3_registrations_survive_the_migration_and_keep_working(db: &TestDb) {
    let old = db.of_version(3).await;
    old.freeze_clock(noon()).await;
    let old_host = Host::new(&old, "web-1").instance;
    let register = async |digest: &str| {
        old.sql(format!(
            "SELECT cronlatch_register_v2('{old_host}', '{{backup,restore}}', '{{{digest},same}}', '{{\"\",\"\"}}', '{{t,t}}', '{{0,0}}')"
        ))
        .await;
        old.sql(format!("SELECT job, digest FROM job_definitions WHERE instance = '{old_host}' ORDER BY job")).await
    };
    assert_eq!(register("one").await, ["backup|one", "restore|same"]);
    let host = Host::new(&old, "web-2");
    host.store.migrate().await.unwrap();
    assert_eq!(old.sql("SELECT job, digest FROM job_definitions ORDER BY job").await, ["backup|one", "restore|same"]);
    let schedules = async || old.sql("SELECT schedule, former_schedule FROM job_progress WHERE job = 'backup'").await;
    let register_here = async |digest: &str, schedule: &str| {
        let seen = JobRegistration { schedule: Some(schedule.to_owned()), ..job_registration("backup", digest) };
        host.store.register(host.instance, &[seen], Duration::ZERO).await.unwrap();
    };
    register_here("one", "hourly").await;
    assert_eq!(register("one").await, ["backup|one", "restore|same"]);
    assert_eq!(schedules().await, ["hourly|"]);
    old.freeze_clock(noon() + TTL).await;
    assert_eq!(register("two").await, ["backup|two", "restore|same"]);
    let (moved, from) = (text(noon() + TTL - 10 * SECOND), "job_progress WHERE job = 'backup'");
    let settled = old.sql(format!("SELECT caught_up_through = '{moved}' FROM {from}")).await;
    assert_eq!(settled, ["t"], "version 3 hosts do not catch up by a former schedule");
    assert_eq!(schedules().await, ["|hourly"]);
    register_here("two", "daily").await;
    assert_eq!(schedules().await, ["daily|hourly"]);
    old.remove().await;
}

/// A different role owns the tables and runs the migration.
async fn a_migration_extends_existing_privileges_to_new_tables(db: &TestDb) {
    let old = db.of_version(3).await;
    let role = format!("{}_user", old.as_postgres().name());
    old.sql(format!(
        "CREATE ROLE {role} LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {role}; \
         GRANT USAGE ON SEQUENCE fencing_tokens TO {role}"
    ))
    .await;
    old.store().migrate().await.unwrap();
    let url = old.as_postgres().url_as(&role);
    let location = || Location::Postgres { url: url.clone(), password: None, pooler: false, direct_url: None };
    let host = Host::with_store(old.store_with(|options| options.location = location()), "web-1");
    let DatabaseFacts::Postgres(facts) = host.store.examine().await.unwrap() else { panic!("expected PostgreSQL") };
    assert_eq!(facts.missing_rights, [""; 0]);
    host.beat().await;
    register_long_ago(&old, &host, "backup", "digest").await;
    host.register("another", "digest").await;
    host.store.pause(&job("another"), &pause_request()).await.unwrap();
    host.run(&host.claim("backup", old.now().await)).await;
    drop(host);
    old.sql(format!("DROP OWNED BY {role}; DROP ROLE {role}")).await;
    old.remove().await;
}
