//! Parses and validates the settings and `[defaults]` in the main file.

use std::path::PathBuf;
use std::time::Duration;

use chrono_tz::Tz;
use rustix::system::uname;

use super::database_url::redact;
use super::document::{DAEMON, DATABASE, Field, HISTORY, HTTP, InvalidValue, JOB, LOCK, LOG, Section, Value};
use super::duration::{DAY, MINUTE};
use super::job_keys::notifications::read_ping_url;
use super::job_keys::timing::RawTiming;
use super::problem::Problem;
use super::raw_job::RawJob;
use super::schedule_keys::{ScheduleCache, read_zone};
use super::settings::{
    DaemonSettings, DatabaseSettings, Drain, HistorySettings, LogFormat, LogLevel, LogSettings, Migrate, Settings,
};
use super::validation::Inherited;
use super::{DatabaseUrl, http};
use crate::fleet::{ClusterName, HostName, Label};
use crate::lock::LeaseTiming;

/// Claims, heartbeats and other queries each need a connection that the others cannot starve.
const MIN_CONNECTIONS: u32 = 3;
/// The fourth connection listens for operator requests.
const DEFAULT_CONNECTIONS: u32 = 4;
const MAX_CONNECTIONS: u32 = 1000;
const DEFAULT_MAX_RUNNING_JOBS: u32 = 64;
const DEFAULT_DRAIN: Duration = Duration::from_secs(30);
/// More frequent health pings would only add load.
const MIN_PING_INTERVAL: Duration = Duration::from_secs(1);
const DEFAULT_KEEP_DAYS: u32 = 90;
const DEFAULT_KEEP_RUNS: u32 = 10_000;

#[derive(Debug)]
pub struct MainFile {
    /// `None` if any of the settings is invalid.
    pub settings: Option<Settings>,
    pub inherited: Inherited,
    /// This field and `token_file` keep their locations so that `check` can report problems with the files.
    pub password_file: Field<PathBuf>,
    pub token_file: Field<PathBuf>,
    pub watch: bool,
}

impl MainFile {
    pub fn read(top: &mut Section<'_>) -> Self {
        let (database, password_file) = top.section("database", &DATABASE, read_database).unzip();
        let read = |section: &mut Section<'_>| (read_daemon(section), section.field("watch", Value::boolean));
        let (daemon, watch) = top.section("daemon", &DAEMON, read).unzip();
        let (daemon, zone) = daemon.unzip();
        let (lock, lock_keys) = top.section("lock", &LOCK, read_lock).unzip();
        let history = top.section("history", &HISTORY, read_history);
        let log = top.section("log", &LOG, read_log);
        let (http, token_file) = top.section("http", &HTTP, http::read).unzip();
        let settings = top.is_valid().then(|| {
            let (database, daemon, lock) = (database.flatten()?, daemon.flatten()?, lock.flatten()?);
            Some(Settings { database, daemon, lock, history: history?, log: log?, http: http? })
        });
        let lock_keys = lock_keys.unwrap_or_default();
        let defaults = top.section("defaults", &JOB, |section| read_defaults(section, &lock_keys)).unwrap_or_default();
        let timing = defaults.timing.with_defaults(&lock_keys);
        let inherited = Inherited { timing, defaults, zone: zone.unwrap_or_default(), cache: ScheduleCache::default() };
        let password_file = password_file.unwrap_or_default();
        let (token_file, watch) = (token_file.unwrap_or_default(), watch.is_some_and(|watch| watch.value_or(false)));
        Self { settings: settings.flatten(), inherited, password_file, token_file, watch }
    }
}

fn read_database(section: &mut Section<'_>) -> (Option<DatabaseSettings>, Field<PathBuf>) {
    let url = section.field("url", read_url);
    let password_file = section.field("password_file", Value::absolute_path);
    let pooler = section.field("pooler", Value::boolean);
    let direct_url = section.field("direct_url", read_direct_url);
    let migrate =
        section.field("migrate", |value| value.keyword(&[("auto", Migrate::Auto), ("manual", Migrate::Manual)]));
    let max_connections = section.field("max_connections", |value| value.integer(MIN_CONNECTIONS..=MAX_CONNECTIONS));
    let cluster = section.field("cluster", |value| value.checked(ClusterName::new));
    if url.is_absent() {
        let remedy =
            "Set `url = \"postgres://USER@HOST/DATABASE\"` in [database]. All hosts must use the same database.";
        section.push(section.location().missing_key("url", remedy));
    }
    if matches!(url.value(), Some(DatabaseUrl::Sqlite(_))) {
        let locations = [
            password_file.located().map(|key| &key.location),
            pooler.located().filter(|key| key.value).map(|key| &key.location),
            direct_url.located().map(|key| &key.location),
        ];
        for location in locations.into_iter().flatten() {
            section.push(location.problem("This key has no effect with SQLite.", "Remove it.").cross_key());
        }
    }
    let settings = url.value().map(|url| DatabaseSettings {
        url,
        password_file: password_file.value(),
        pooler: pooler.value_or(false),
        direct_url: direct_url.value(),
        migrate: migrate.value_or(Migrate::Auto),
        max_connections: max_connections.value_or(DEFAULT_CONNECTIONS),
        cluster: cluster.value(),
    });
    (settings, password_file)
}

fn read_url(value: &Value<'_>) -> Result<DatabaseUrl, InvalidValue> {
    // Do this before the type check: a value of any type, such as a list, can contain a password.
    let value = value.secret();
    let url = value.string()?;
    DatabaseUrl::parse(&url).map_err(|error| {
        let shown = format!("{:?}", redact(&url));
        Problem { value: Some(shown), ..value.location.problem(error.to_string(), error.remedy()) }.into()
    })
}

fn read_direct_url(value: &Value<'_>) -> Result<DatabaseUrl, InvalidValue> {
    let url = read_url(value)?;
    if url.sqlite_path().is_some() {
        let remedy = "Use a PostgreSQL URL that bypasses the connection pooler.";
        return Err(value.secret().reject("This key does not accept a SQLite URL.", remedy));
    }
    Ok(url)
}

fn read_daemon(section: &mut Section<'_>) -> (Option<DaemonSettings>, Field<Tz>) {
    let host = section.field("host", |value| value.checked(HostName::new));
    let labels = section.field("labels", |value| value.list_of(|label| label.checked(Label::new)));
    let zone = section.field("timezone", read_zone);
    let max_running_jobs = section.field("max_running_jobs", |value| value.integer(1..=100_000));
    let drain = section.field("drain", read_drain);
    let state_dir = section.field("state_dir", Value::absolute_path);
    let ping_url = section.secret_field("ping_url", read_ping_url);
    let ping_interval = section.field("ping_interval", |value| value.duration(MIN_PING_INTERVAL));
    if ping_url.is_absent()
        && let Some(problem) = ping_interval.ineffective_without("ping_interval", "`ping_url`")
    {
        section.push(problem);
    }
    let host = if host.is_absent() { system_host_name(section) } else { host.value() };
    let settings = host.map(|host| DaemonSettings {
        host,
        labels: labels.value_or(Vec::new()).into_iter().collect(),
        timezone: zone.value_or(Tz::UTC),
        max_running_jobs: max_running_jobs.value_or(DEFAULT_MAX_RUNNING_JOBS),
        drain: drain.value_or(Drain::Within(DEFAULT_DRAIN)),
        state_dir: state_dir.value(),
        ping_url: ping_url.value(),
        ping_interval: ping_interval.value_or(MINUTE),
    });
    (settings, zone)
}

/// Returns the system host name, or reports a problem if it is not a valid [`HostName`].
fn system_host_name(section: &mut Section<'_>) -> Option<HostName> {
    let name = uname().nodename().to_string_lossy().into_owned();
    let report = |error| {
        let message = format!("This key is required because the system host name {name:?} is not valid. {error}");
        section.push(section.location().absent("host").problem(message, "Set `host = \"NAME\"` in [daemon]."));
    };
    HostName::new(&name).map_err(report).ok()
}

fn read_drain(value: &Value<'_>) -> Result<Drain, InvalidValue> {
    if value.string().is_ok_and(|text| text == "infinite") {
        return Ok(Drain::Infinite);
    }
    let add_hint = |InvalidValue(mut problems): InvalidValue| {
        let remedies = problems.iter_mut().filter_map(|problem| problem.remedy.as_mut());
        remedies.for_each(|remedy| remedy.push_str(" To wait without a limit, use `drain = \"infinite\"`."));
        InvalidValue(problems)
    };
    value.duration(Duration::ZERO).map(Drain::Within).map_err(add_hint)
}

fn read_lock(section: &mut Section<'_>) -> (Option<LeaseTiming>, RawTiming) {
    let keys = RawTiming::read(section);
    (validate_timing(&keys, &RawTiming::default(), section), keys)
}

fn read_defaults(section: &mut Section<'_>, lock: &RawTiming) -> RawJob {
    let defaults = RawJob::read(section);
    if !defaults.timing.is_absent() && !lock.is_invalid() {
        validate_timing(&defaults.timing, lock, section);
    }
    defaults
}

fn validate_timing(keys: &RawTiming, defaults: &RawTiming, section: &mut Section<'_>) -> Option<LeaseTiming> {
    if keys.is_invalid() {
        return None;
    }
    keys.validate_with(defaults).map_err(|problem| section.push(*problem)).ok()
}

fn read_history(section: &mut Section<'_>) -> HistorySettings {
    HistorySettings {
        keep: section.field("keep", |value| value.duration(MINUTE)).value_or(DAY * DEFAULT_KEEP_DAYS),
        keep_runs: section.field("keep_runs", |value| value.integer(1..=u32::MAX)).value_or(DEFAULT_KEEP_RUNS),
    }
}

fn read_log(section: &mut Section<'_>) -> LogSettings {
    const FORMATS: [(&str, LogFormat); 4] = [
        ("auto", LogFormat::Auto),
        ("text", LogFormat::Text),
        ("json", LogFormat::Json),
        ("journald", LogFormat::Journald),
    ];
    let levels = LogLevel::ALL.map(|level| (level.as_str(), level));
    LogSettings {
        format: section.field("format", |value| value.keyword(&FORMATS)).value_or(LogFormat::Auto),
        level: section.field("level", |value| value.keyword(&levels)).value_or(LogLevel::Info),
    }
}
