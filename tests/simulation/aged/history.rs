//! Writes the history of a cluster that has run for a while, for the jobs in `scenario.json`.
//!
//! Rows are numbered by their age, so a longer history only adds older rows. One job has two thirds of the runs.
//! The failing jobs run often enough to reach the limits of the queries that count their failures.

use crate::simulation::runtime::Time;

pub struct History {
    pub is_postgres: bool,
    /// A whole minute.
    pub end: Time,
    pub minutes: i64,
}

/// Some runs of one job: one for each `n` that meets `only`. All other fields are SQL expressions over `n`.
struct Series {
    job: &'static str,
    /// The seconds between two runs. `n` counts these from 1 at the newest.
    every: i64,
    only: String,
    state: String,
    trigger: &'static str,
    attempt: i64,
    /// The [tag](History::id) of the upstream run or request.
    origin: Option<u32>,
}

fn minutely(job: &'static str, state: &str) -> Series {
    let (only, state) = ("true".to_owned(), state.to_owned());
    Series { job, every: 60, only, state, trigger: "schedule", attempt: 1, origin: None }
}

const BUSY_STATES: &str = "CASE n % 11 WHEN 3 THEN 'lost' WHEN 5 THEN 'missed' WHEN 7 THEN 'failed' \
                           WHEN 9 THEN 'skipped' ELSE 'succeeded' END";

/// The tags of the runs of `busy` and `extract`, which are their places in [`History::series`], and of requests.
pub const BUSY: u32 = 0;
const EXTRACT: u32 = 1;
const STARTS: u32 = 100;
const RERUNS: u32 = 101;

impl History {
    pub fn script(&self) -> String {
        let runs = self.series().into_iter().zip(0..).map(|(series, tag)| self.select_runs(&series, tag));
        let runs = Vec::from_iter(runs).join(" UNION ALL ");
        let insert_runs = format!(
            "INSERT INTO runs (id, job, scheduled_at, origin, attempt, trigger, state, reason, created_at, host, resource, \
                               token, claimed_at, started_at, finished_at, start_deadline_ms, start_by) \
             SELECT id, job, at, origin, attempt, kind, state, \
                    CASE state WHEN 'lost' THEN 'lease_expired' WHEN 'missed' THEN 'start_deadline' \
                               WHEN 'skipped' THEN 'lock_held' END, \
                    at, 'a', 'job:' || job, 1, at, at, ended, 60000, at \
             FROM ({runs}) r ORDER BY id"
        );
        [self.numbers(), insert_runs, self.jobs(), self.requests(), self.records()].join(";\n")
    }

    fn series(&self) -> Vec<Series> {
        let (oldest, recovery) = (self.minutes, self.minutes * 7 / 10);
        let every = |every: i64, series: Series| Series { every, ..series };
        let only = |only: String, series: Series| Series { only, ..series };
        let caused = |trigger, origin, series: Series| Series { trigger, origin: Some(origin), ..series };
        vec![
            every(1, minutely("busy", BUSY_STATES)),
            every(10, minutely("extract", "'succeeded'")),
            every(10, caused("after", EXTRACT, minutely("never", "'failed'"))),
            every(5, minutely("broken", &format!("CASE WHEN n = {oldest} * 12 THEN 'succeeded' ELSE 'failed' END"))),
            minutely(
                "recovered",
                &format!("CASE WHEN n > {recovery} OR n % 10 IN (3, 6) THEN 'failed' ELSE 'succeeded' END"),
            ),
            Series {
                trigger: "retry",
                attempt: 2,
                ..only(format!("n <= {recovery} AND n % 10 = 3"), minutely("recovered", "'succeeded'"))
            },
            caused(
                "after",
                EXTRACT,
                only(format!("n <= {recovery} AND n % 10 <> 6"), minutely("report", "'succeeded'")),
            ),
            caused(
                "manual",
                RERUNS,
                only(format!("n < {recovery} AND n % 10 = 5"), minutely("recovered", "'succeeded'")),
            ),
            caused("manual", STARTS, minutely("manual", "'succeeded'")),
            only("n > 100".to_owned(), minutely("removed", "CASE WHEN n % 2 = 0 THEN 'failed' ELSE 'succeeded' END")),
        ]
    }

    fn select_runs(&self, series: &Series, tag: u32) -> String {
        let Series { job, every, only, state, trigger, attempt, origin } = series;
        let age = format!("n * {every}");
        let (id, at, ended) = (self.id(&age, tag), self.at(&age), self.at(&format!("{age} - 1")));
        let origin = origin.map_or("'schedule'".to_owned(), |tag| format!("CAST({} AS text)", self.id(&age, tag)));
        format!(
            "SELECT {id} AS id, '{job}' AS job, {at} AS at, {ended} AS ended, {origin} AS origin, {attempt} AS attempt, \
             '{trigger}' AS kind, {state} AS state FROM numbers WHERE n <= {} AND {only}",
            self.minutes * 60 / every
        )
    }

    fn numbers(&self) -> String {
        format!(
            "CREATE TEMPORARY TABLE numbers AS WITH RECURSIVE counter (n) AS (\
                 SELECT CAST(1 AS bigint) UNION ALL SELECT n + 1 FROM counter WHERE n < {}) SELECT n FROM counter",
            self.minutes * 60
        )
    }

    fn jobs(&self) -> String {
        let began = self.at(&(self.minutes * 60).to_string());
        format!(
            "INSERT INTO jobs (name, digest, last_run_at, last_success_at) \
             SELECT job, 'earlier', max(scheduled_at), max(CASE WHEN state = 'succeeded' THEN scheduled_at END) \
             FROM runs GROUP BY job; \
             INSERT INTO jobs (name, digest) VALUES ('blocked', 'earlier'); \
             INSERT INTO job_upstreams (job, upstream, since) VALUES ('blocked', 'broken', {began}), \
                 ('never', 'extract', {began}), ('report', 'extract', {began}), ('report', 'recovered', {began})"
        )
    }

    /// Only the recent reruns repair a failure. Pruning has to keep those, and looks at each of them in every round.
    fn requests(&self) -> String {
        let (at, minutes) = (self.at("n * 60"), self.minutes);
        let repeated = self.at("n * 60 + CASE WHEN n < 100 THEN 60 ELSE 120 END");
        let (start, rerun) = (self.id("n * 60", STARTS), self.id("n * 60", RERUNS));
        format!(
            "INSERT INTO requests (id, kind, job, made_by, made_at, done_at, outcome, rerun_at) \
             SELECT {start}, 'start', 'manual', 'operator', {at}, {at}, 'claimed', NULL FROM numbers WHERE n <= {minutes} \
             UNION ALL SELECT {rerun}, 'start', 'recovered', 'operator', {at}, {at}, 'claimed', {repeated} \
             FROM numbers WHERE n <= {minutes} AND n % 10 = 5"
        )
    }

    /// Ranges, holds and pauses.
    fn records(&self) -> String {
        let (at, ended, seconds) = (self.at("n"), self.at("n - 2"), self.minutes * 60);
        let every = |period: i64| format!("FROM numbers WHERE n <= {seconds} AND n % {period} = 0 ORDER BY n DESC");
        format!(
            "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
             SELECT 'busy', 'missed', 'not_running', {at}, {at}, 1, {ended} {}; \
             INSERT INTO holds (resource, owner, token, acquired_at, ended_at, ending) \
             SELECT 'deploy', 'client', -n, {at}, {ended}, 'released' {}; \
             INSERT INTO pauses (job, paused_from, paused_until, paused_by) SELECT 'busy', {at}, {ended}, 'operator' {}; \
             INSERT INTO activity (id, made_at, made_by, action, object_type, object, job) \
             SELECT {id}, {at}, 'operator', CASE n % 300 WHEN 0 THEN 'changed' ELSE 'trigger' END, 'job', 'busy', 'busy' {}",
            every(10),
            every(10),
            every(3_600),
            every(5),
            id = self.id("n", STARTS),
        )
    }

    /// The time that is `age` seconds before the end.
    fn at(&self, age: &str) -> String {
        let seconds = format!("{} - ({age})", self.end / 1_000);
        if self.is_postgres {
            format!("to_timestamp({seconds})")
        } else {
            format!("strftime('%Y-%m-%dT%H:%M:%fZ', {seconds}, 'unixepoch')")
        }
    }

    /// A UUIDv7 for that time. The tag tells the rows of one time apart.
    fn id(&self, age: &str, tag: u32) -> String {
        let millis = format!("({} - ({age}) * 1000)", self.end);
        if self.is_postgres {
            format!(
                "(lpad(to_hex({millis}), 12, '0') || '7{tag:03x}8000' || lpad(to_hex(({age}) * 256 + {tag}), 12, '0'))::uuid"
            )
        } else {
            format!(
                "printf('%08x-%04x-7{tag:03x}-8000-%012x', {millis} >> 16, {millis} & 65535, ({age}) * 256 + {tag})"
            )
        }
    }

    /// The value of [`Self::id`].
    pub fn run_id(&self, age: i64, tag: u32) -> String {
        let millis = self.end - age * 1_000;
        format!("{:08x}-{:04x}-7{tag:03x}-8000-{:012x}", millis >> 16, millis & 0xffff, age * 256 + i64::from(tag))
    }
}
