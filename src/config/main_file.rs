//! Parses and validates the settings and `[defaults]` in the main file.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustix::system::uname;

use super::database_keys::{self, DatabaseKeys};
use super::document::{DAEMON, DATABASE, Field, HISTORY, HTTP, InvalidValue, JOB, LOCK, LOG, OUTPUT, Section, Value};
use super::duration::{DAY, MINUTE};
use super::job_keys::notifications::read_ping_url;
use super::job_keys::timing::RawTiming;
use super::overrides::{self, HOST_VARIABLE};
use super::problem::Problem;
use super::raw_job::RawJob;
use super::schedule_keys::{ScheduleCache, read_zone};
use super::settings::{DaemonSettings, Drain, HistorySettings, LogFormat, LogLevel, LogSettings, Settings};
use super::validation::Inherited;
use super::webhooks::WebhookTables;
use super::{ReloadableSettings, cluster_alerts, http, lock_slots, output_storage};
use crate::fleet::{HostName, Label};
use crate::job::Tz;
use crate::lock::LeaseTiming;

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
    /// This field and `token_file` keep their locations so that `check` can report problems with them.
    pub database: DatabaseKeys,
    pub token_file: Field<PathBuf>,
    pub http_warning: Option<Problem>,
    /// Whether `[http]` has `listen`, valid or not.
    pub listens: bool,
    /// Whether `[daemon]` or `[defaults]` has `notify`, valid or not.
    pub has_notify_key: bool,
    pub reloadable: ReloadableSettings,
}

impl MainFile {
    /// See [`database_keys::read`] for `needs_url`. With `notifies_all`, `[defaults]` names every webhook.
    pub fn read(top: &mut Section<'_>, needs_url: bool, notifies_all: bool) -> Self {
        let (database, database_keys) =
            top.section("database", &DATABASE, |section| database_keys::read(section, needs_url)).unzip();
        let read = |section: &mut Section<'_>| {
            (read_daemon(section), (section.field("watch", Value::boolean), cluster_alerts::read(section)))
        };
        let (daemon, reloadable) = top.section("daemon", &DAEMON, read).unzip();
        let (watch, (mut alerts, alert_names)) = reloadable.unwrap_or_default();
        let (daemon, zone) = daemon.unzip();
        let (lock, lock_keys) = top.section("lock", &LOCK, read_lock).unzip();
        let lock_slots = lock_slots::read(top);
        let history = top.section("history", &HISTORY, read_history);
        let output = top.section("output", &OUTPUT, output_storage::read).unwrap_or_default();
        let log = top.section("log", &LOG, read_log);
        let (http, http_keys) = top.section("http", &HTTP, http::read).unzip();
        alerts.sender = daemon.clone().flatten();
        let host = alerts.sender.as_ref().map(|daemon| daemon.host.clone());
        let settings = top.is_valid().then(|| {
            let (database, daemon, lock) = (database.flatten()?, daemon.flatten()?, lock.flatten()?);
            Some(Settings { database, daemon, lock, history: history?, log: log?, http: http? })
        });
        // A mistake in a webhook must not keep the commands from opening the database.
        let webhooks = WebhookTables::read(top);
        let lock_keys = lock_keys.unwrap_or_default();
        let mut defaults =
            top.section("defaults", &JOB, |section| read_defaults(section, &lock_keys)).unwrap_or_default();
        let misuses = webhooks.unknown_names(&alert_names).into_iter().chain(webhooks.misuses(&defaults.notices));
        misuses.for_each(|problem| top.push(problem));
        let has_notify_key = !alert_names.is_absent() || !defaults.notices.notify.is_absent();
        if let Some(all) = webhooks.all().filter(|_| notifies_all) {
            defaults.notices.notify = Field::Set(all);
        }
        if alert_names.is_absent() {
            alerts.notify = defaults.notices.webhook_names().into_iter().collect();
        }
        let timing = defaults.timing.with_defaults(&lock_keys);
        let database = database_keys.unwrap_or_default();
        let http::HttpKeys { token_file, public_url, warning: http_warning, listens } = http_keys.unwrap_or_default();
        let reloadable = ReloadableSettings {
            watch: watch.value_or(false),
            alerts,
            cluster: database.cluster.value(),
            output,
            webhooks: webhooks.valid.clone(),
            lock_slots: lock_slots.clone(),
            public_url,
            lock_names: Arc::default(),
        };
        let (zone, cache) = (zone.unwrap_or_default(), ScheduleCache::default());
        let inherited = Inherited { timing, defaults, zone, host, cache, webhooks, lock_slots };
        Self {
            settings: settings.flatten(),
            inherited,
            database,
            token_file,
            http_warning,
            listens,
            has_notify_key,
            reloadable,
        }
    }
}

fn read_daemon(section: &mut Section<'_>) -> (Option<DaemonSettings>, Field<Tz>) {
    let host = overrides::read(section, HOST_VARIABLE, |text, location| {
        HostName::new(text).map_err(|error| location.problem(error.to_string(), "Use a different value.").into())
    });
    let host = host.unwrap_or_else(|| section.field("host", |value| value.checked(HostName::new)));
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
    value.duration(Duration::ZERO).map(Drain::Within)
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
