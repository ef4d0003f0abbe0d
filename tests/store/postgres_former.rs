//! What hosts of the third version call on PostgreSQL, on tables of this one: the same functions, with the same answers.

use std::time::Duration;

use cronlatch::store::{DatabaseFacts, JobRegistration, Location};
use cronlatch::trigger::RunId;

use super::database::{TestDb, text};
use super::fixtures::*;

on_postgres!(
    a_host_of_the_third_version_claims_tries_again_and_ends,
    a_host_of_the_third_version_takes_gives_back_recovers_and_prunes,
    what_hosts_of_the_third_version_have_read_is_carried_over_and_they_go_on,
    who_may_use_the_tables_may_use_those_that_a_migration_brings,
);

/// What one host sends for its runs of `backup`.
struct Former<'a> {
    db: &'a TestDb,
    owner: String,
    public: String,
}

impl<'a> Former<'a> {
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
        self.ask(&sql).await.strip_prefix("granted|").unwrap().to_owned()
    }

    async fn ask(&self, sql: &str) -> String {
        self.db.sql(sql).await.concat()
    }
}

async fn a_host_of_the_third_version_claims_tries_again_and_ends(db: &TestDb) {
    let former = Former::new(db).await;
    let (run, next) = (RunId::generate(), RunId::generate());
    let token = former.claim(run).await;
    let key = |run| format!("'{run}', '{}', '{}', 'job:backup', {token}", former.owner, former.public);
    let ended = format!("NULL, NULL, NULL, '{0}', NULL, NULL, NULL", text(noon()));
    let retry =
        format!("SELECT outcome, attempt FROM cronlatch_retry_v1({}, 'failed', 1, {ended}, '{next}')", key(run));
    assert_eq!(former.ask(&retry).await, "claimed|2");
    let finish = format!(
        "SELECT recorded, lock FROM cronlatch_finish_v3({}, 'succeeded', 0, {ended}, gen_random_uuid(), NULL)",
        key(next)
    );
    assert_eq!(former.ask(&finish).await, "t|released");
}

async fn a_host_of_the_third_version_takes_gives_back_recovers_and_prunes(db: &TestDb) {
    let former = Former::new(db).await;
    let run = RunId::generate();
    let token = former.claim(run).await;
    let (owner, public) = (&former.owner, &former.public);
    let give_back =
        format!("SELECT cronlatch_give_back_v2('{run}', '{owner}', '{public}', 'job:backup', {token}, 'drain')");
    assert_eq!(former.ask(&give_back).await, "t");
    let take = format!(
        "SELECT (c).outcome FROM cronlatch_take_v3('{run}', 'web-1', gen_random_uuid(), '{owner}', '{public}', \
         'job:backup', 60000, NULL, NULL) AS c"
    );
    assert_eq!(former.ask(&take).await, "granted");
    db.let_expire("job:backup").await;
    let lose = format!("SELECT id, attempt, host, reruns FROM cronlatch_lose_v2('{run}', gen_random_uuid())");
    assert_eq!(former.ask(&lose).await, format!("{run}|1|web-1|t"));
    assert_eq!(former.ask("SELECT cronlatch_prune_age_v3(1000, 1000)").await, "0");
    assert_eq!(former.ask("SELECT cronlatch_prune_count_v2('backup', 10, 1000)").await, "0");
}

/// They don't know of schedules, and must not make others forget them.
async fn what_hosts_of_the_third_version_have_read_is_carried_over_and_they_go_on(db: &TestDb) {
    let old = db.of_version(3).await;
    old.freeze_clock(noon()).await;
    let former = Host::new(&old, "web-1").instance;
    let register = async |digest: &str| {
        old.sql(format!(
            "SELECT cronlatch_register_v2('{former}', '{{backup,restore}}', '{{{digest},same}}', '{{\"\",\"\"}}', '{{t,t}}', '{{0,0}}')"
        ))
        .await;
        old.sql(format!("SELECT job, digest FROM job_definitions WHERE instance = '{former}' ORDER BY job")).await
    };
    assert_eq!(register("one").await, ["backup|one", "restore|same"]);
    let host = Host::new(&old, "web-2");
    host.store.migrate().await.unwrap();
    assert_eq!(old.sql("SELECT job, digest FROM job_definitions ORDER BY job").await, ["backup|one", "restore|same"]);
    let schedules = async || old.sql("SELECT schedule, former_schedule FROM job_progress WHERE job = 'backup'").await;
    let register_here = async |digest: &str, schedule: &str| {
        let seen = JobRegistration { schedule: Some(schedule.to_owned()), ..seen("backup", digest) };
        host.store.register(host.instance, &[seen], Duration::ZERO).await.unwrap();
    };
    register_here("one", "hourly").await;
    assert_eq!(register("one").await, ["backup|one", "restore|same"]);
    assert_eq!(schedules().await, ["hourly|"]);
    old.freeze_clock(noon() + TTL).await;
    assert_eq!(register("two").await, ["backup|two", "restore|same"]);
    let (moved, from) = (text(noon() + TTL - 10 * SECOND), "job_progress WHERE job = 'backup'");
    let settled = old.sql(format!("SELECT caught_up_through = '{moved}' FROM {from}")).await;
    assert_eq!(settled, ["t"], "they account for nothing by a former schedule");
    assert_eq!(schedules().await, ["|hourly"]);
    register_here("two", "daily").await;
    assert_eq!(schedules().await, ["daily|hourly"]);
    old.remove().await;
}

/// Somebody else has made the tables, and brings them to this version.
async fn who_may_use_the_tables_may_use_those_that_a_migration_brings(db: &TestDb) {
    let old = db.of_version(3).await;
    let role = format!("{}_user", old.as_postgres().name());
    old.sql(format!(
        "CREATE ROLE {role} LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {role}; \
         GRANT USAGE ON SEQUENCE fencing_tokens TO {role}"
    ))
    .await;
    old.store().migrate().await.unwrap();
    let url = old.as_postgres().url_as(&role);
    let place = || Location::Postgres { url: url.clone(), password: None, pooler: false, direct_url: None };
    let host = Host::with_store(old.store_with(|options| options.location = place()), "web-1");
    let DatabaseFacts::Postgres(facts) = host.store.examine().await.unwrap() else { panic!("it is PostgreSQL") };
    assert_eq!(facts.missing_rights, [""; 0]);
    host.beat().await;
    register_long_ago(&old, &host, "backup", "digest").await;
    host.register("another", "digest").await;
    host.store.pause(&job("another"), &pausing()).await.unwrap();
    host.run(&host.claim("backup", old.now().await)).await;
    drop(host);
    old.sql(format!("DROP OWNED BY {role}; DROP ROLE {role}")).await;
    old.remove().await;
}
