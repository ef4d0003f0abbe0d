//! Sends the alerts that concern only this host, without the database: it is unusable, or the files are invalid.
//!
//! The open incidents and the undelivered alerts are copied to the state directory, so that a restart loses neither an
//! alert nor its recovery. If that fails, as on a full disk, they are still sent from memory.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::{ClusterProblem, Incident};
use crate::alert::deliver::turn::retry_delay;
use crate::alert::deliver::webhook::post_webhook;
use crate::alert::message::ClusterAlert;
use crate::alert::message::payload_to_send;
use crate::clock::{Period, Periods, human, with_disk_timeout};
use crate::config::ReloadableSettings;
use crate::events;
use crate::fleet::HostName;
use crate::job::CLUSTER;
use crate::store::outbox::{Destination, OpenIncident};
use crate::store::{Store, StoreError};

/// Other versions read the file, so the serialized names must not change.
#[derive(Default, Serialize, Deserialize)]
struct State {
    /// For each open incident, the webhooks that were told, and what.
    open: BTreeMap<String, BTreeMap<String, String>>,
    queue: Vec<Queued>,
    /// The maintenance windows with an end, for a daemon that starts during an outage.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    windows: Vec<Period>,
    /// The webhooks for which the database has a record of the open `config_invalid`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    shared: Vec<String>,
    /// For each open incident, when each webhook last got it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    sent_at: BTreeMap<String, BTreeMap<String, DateTime<Utc>>>,
}

impl State {
    /// Compares a shared incident with the database at startup. If it was ended by `hosts forget`, files that are still
    /// invalid need a new alert. If the state file was lost, the incident still needs its recovery.
    fn reconcile(&mut self, incident: &str, recorded: &[OpenIncident]) {
        let rows = recorded.iter().filter(|row| row.name == incident && !row.is_dismissed);
        let webhooks = Vec::from_iter(rows.filter_map(|row| match &row.destination {
            Destination::Webhook(name) => Some(name.clone()),
            _ => None,
        }));
        if self.shared.is_empty() {
            for webhook in &webhooks {
                self.open.entry(incident.to_owned()).or_default().entry(webhook.clone()).or_default();
            }
            self.shared = webhooks;
        } else if webhooks.is_empty() {
            self.open.remove(incident);
        }
    }

    /// Queues the reminders that are due, unless a webhook has undelivered alerts. Returns whether the state has changed.
    fn remind(&mut self, incident: ClusterProblem<'_>, reason: &str, settings: &ReloadableSettings) -> bool {
        let now = Utc::now();
        let since = |at: DateTime<Utc>| (now - at).to_std().unwrap_or(Duration::MAX);
        let is_outage = matches!(incident, ClusterProblem::Database(_));
        let windows = Periods::from_iter(self.windows.iter().filter(|_| is_outage).cloned());
        let as_sent_at = |at: DateTime<Utc>| Incident {
            is_lasting: true,
            since_alert: since(at),
            since_sent: since(at),
            is_excused: windows.containing(now).is_some(),
            since_mute: None,
            since_pause: windows.last_up_to(now).map(since),
        };
        let mut has_changed = false;
        for webhook in settings.alerts.notify.iter().filter_map(|name| settings.webhooks.get(name)) {
            let sent_at = self.sent_at.entry(incident.name()).or_default();
            let known = sent_at.get(&webhook.name).copied().map(as_sent_at);
            if known.is_some_and(|it| !it.needs_reminder(Some(webhook.remind_every), settings.alerts.after)) {
                continue;
            }
            has_changed = true;
            let is_repeat = sent_at.insert(webhook.name.clone(), now).is_some();
            let mut alert = incident.begins(reason);
            if is_repeat && webhook.wants(alert.event) && self.queue.iter().all(|it| it.webhook != webhook.name) {
                alert.payload["text"] = format!("Reminder: {}", alert.text).into();
                self.queue.push(Queued::new(&webhook.name, &alert));
            }
        }
        has_changed
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct Queued {
    webhook: String,
    event: String,
    payload: String,
    queued_at: DateTime<Utc>,
    #[serde(skip)]
    tries: i64,
    #[serde(skip)]
    due_at: Option<Instant>,
}

impl Queued {
    fn new(webhook: &str, alert: &ClusterAlert) -> Self {
        Self {
            webhook: webhook.to_owned(),
            event: alert.event.as_str().to_owned(),
            payload: alert.payload.to_string(),
            queued_at: Utc::now(),
            tries: 0,
            due_at: None,
        }
    }
}

pub(crate) struct LocalAlerts {
    host: HostName,
    file: Option<PathBuf>,
    state: Mutex<State>,
}

impl LocalAlerts {
    pub(crate) async fn load(host: &HostName, state_dir: Option<&Path>) -> Self {
        let file = state_dir.map(|directory| directory.join(format!("alerts-{host}.json")));
        let mut state = State::default();
        if let Some(file) = file.clone() {
            state = with_disk_timeout(|| Ok(serde_json::from_slice(&std::fs::read(file)?)?)).await.unwrap_or(state);
        }
        Self { host: host.clone(), file, state: state.into() }
    }

    /// Records why the host's files are invalid, or with `None` that they are valid.
    pub(crate) async fn set_config(&self, problem: Option<&str>, settings: &ReloadableSettings) {
        self.set(ClusterProblem::Config(self.host.as_str()), problem, settings).await;
    }

    /// Records that calls to the database have failed throughout `outage`, which ends now.
    pub(crate) async fn database_fails(&self, outage: Period, error: &str, settings: &ReloadableSettings) {
        let windows = Periods::from_iter(self.state.lock().windows.clone());
        if windows.time_outside(&outage) >= settings.alerts.after {
            let lasted = human((outage.end - outage.start).to_std().unwrap_or_default());
            let reason = format!("calls have failed for {lasted}. The last error: {error}");
            self.set(ClusterProblem::Database(self.host.as_str()), Some(&reason), settings).await;
        }
    }

    pub(crate) async fn database_works(&self, settings: &ReloadableSettings) {
        self.set(ClusterProblem::Database(self.host.as_str()), None, settings).await;
    }

    /// Cancel safe, but an alert that is being sent is repeated later.
    pub(crate) async fn deliver_due(&self, settings: &ReloadableSettings) {
        self.deliver(settings, |_| true).await;
    }

    pub(crate) fn has_undelivered(&self) -> bool {
        !self.state.lock().queue.is_empty()
    }

    /// Returns the webhooks that have refused an alert since `before` or longer.
    pub(crate) fn failing_webhooks(&self, before: DateTime<Utc>) -> BTreeSet<String> {
        let state = self.state.lock();
        state.queue.iter().filter(|it| it.tries > 0 && it.queued_at <= before).map(|it| it.webhook.clone()).collect()
    }

    pub(crate) fn is_in_window(&self, now: DateTime<Utc>) -> bool {
        self.state.lock().windows.iter().any(|window| window.contains(&now))
    }

    pub(crate) fn retry_now(&self) {
        self.state.lock().queue.iter_mut().for_each(|alert| alert.due_at = None);
    }

    /// Replaces the maintenance windows, which until then are those that the previous daemon saved.
    pub(crate) async fn set_windows(&self, windows: Vec<Period>) {
        if self.state.lock().windows != windows {
            self.state.lock().windows = windows;
            self.save().await;
        }
    }

    /// Records an open `config_invalid` in the database, so that the other hosts can end it if this one is forgotten.
    pub(crate) async fn share(&self, store: &Store, has_rejoined: bool) -> Result<(), StoreError> {
        let name = ClusterProblem::Config(self.host.as_str()).name();
        if !has_rejoined {
            let recorded = store.open_incidents().await?;
            self.state.lock().reconcile(&name, &recorded);
        }
        let shared = self.state.lock().shared.clone();
        let told = Vec::from_iter(self.state.lock().open.get(&name).into_iter().flat_map(BTreeMap::keys).cloned());
        if told != shared {
            let destinations = Vec::from_iter(told.iter().cloned().map(Destination::Webhook));
            store.share_incident(&name, &destinations).await?;
            self.state.lock().shared = told;
            self.save().await;
        }
        Ok(())
    }

    /// Tries once to report that a daemon cannot start with its files.
    pub(crate) async fn report_failed_start(&self, problem: &str, settings: &ReloadableSettings) {
        self.set_config(Some(problem), settings).await;
        // The alerts for a webhook that is now invalid must wait for the next start.
        let is_usable = |alert: &Queued| settings.webhooks.contains_key(&alert.webhook);
        while self.deliver(settings, is_usable).await {}
    }

    /// Records that a problem lasts, or with `None` that it does not.
    async fn set(&self, incident: ClusterProblem<'_>, reason: Option<&str>, settings: &ReloadableSettings) {
        let is_news = self.queue_news(incident, reason, settings);
        let has_reminded = reason.is_some_and(|reason| self.state.lock().remind(incident, reason, settings));
        if is_news || has_reminded {
            self.save().await;
        }
    }

    /// Queues a problem for the webhooks that have not had it, and a recovery for all that have. Returns whether there
    /// were any.
    fn queue_news(&self, incident: ClusterProblem<'_>, reason: Option<&str>, settings: &ReloadableSettings) -> bool {
        let State { open, queue, sent_at, .. } = &mut *self.state.lock();
        let names: Vec<String> = match reason {
            Some(reason) => {
                // Invalid files do more harm after a restart, but an outage is the same however long it lasts.
                let news = if matches!(incident, ClusterProblem::Config(_)) { reason } else { "" };
                let told = open.entry(incident.name()).or_default();
                let mut names = Vec::from_iter(settings.alerts.notify.iter().cloned());
                names.retain(|name| {
                    settings.webhooks.contains_key(name)
                        && told.insert(name.clone(), news.to_owned()).as_deref() != Some(news)
                });
                names
            }
            None => open.remove(&incident.name()).unwrap_or_default().into_keys().collect(),
        };
        if names.is_empty() {
            return false;
        }
        sent_at.remove(&incident.name());
        let alert = reason.map_or_else(|| incident.ends(), |reason| incident.begins(reason));
        let is_wanted = |name: &&String| settings.webhooks.get(*name).is_some_and(|it| it.wants(alert.event));
        queue.extend(names.iter().filter(is_wanted).map(|name| Queued::new(name, &alert)));
        true
    }

    /// Tries the first alert of each webhook, if it is due and selected. Returns whether one has left the queue.
    async fn deliver(&self, settings: &ReloadableSettings, select: impl Fn(&Queued) -> bool) -> bool {
        let (mut heads, mut seen) = (self.state.lock().queue.clone(), BTreeSet::new());
        heads.retain(|alert| {
            seen.insert(alert.webhook.clone()) && alert.due_at <= Some(Instant::now()) && select(alert)
        });
        let has_changed = join_all(heads.iter().map(|alert| self.try_once(alert, settings))).await.contains(&true);
        if has_changed {
            self.save().await;
        }
        has_changed
    }

    /// Returns whether the alert has left the queue.
    async fn try_once(&self, alert: &Queued, settings: &ReloadableSettings) -> bool {
        let payload = payload_to_send(&alert.payload, &self.host, settings, None);
        let result = match settings.webhooks.get(&alert.webhook) {
            Some(webhook) => Some(post_webhook(webhook, &payload).await),
            None => None,
        };
        let queue = &mut self.state.lock().queue;
        let places: Vec<_> = (0..queue.len()).filter(|place| queue[*place].webhook == alert.webhook).collect();
        let abandon = |reason: &str| {
            events::notice_abandoned(CLUSTER, &format!("notify.{}", alert.webhook), alert.tries + 1, reason);
        };
        match result {
            Some(Ok(_)) => events::webhook_sent(CLUSTER, &alert.webhook, &alert.event),
            Some(Err(error)) => {
                let reason = format!("webhook {}: {}", alert.webhook, error.message);
                events::delivery_failed(CLUSTER, &reason);
                let age = (Utc::now() - alert.queued_at).to_std().unwrap_or_default();
                if let Some(delay) = retry_delay(age, alert.tries, places.len() > 1, &error, fastrand::f64()) {
                    let due_at = Some(Instant::now() + delay);
                    queue[places[0]] = Queued { tries: alert.tries + 1, due_at, ..alert.clone() };
                    return false;
                }
                abandon(&reason);
            }
            None => abandon("the webhook is no longer configured"),
        }
        queue.remove(places[0]);
        true
    }

    async fn save(&self) {
        let (Some(file), Ok(json)) = (self.file.clone(), serde_json::to_vec(&*self.state.lock())) else { return };
        let saved = with_disk_timeout(move || {
            let mut new = tempfile::NamedTempFile::new_in(file.parent().unwrap_or(&file))?;
            new.write_all(&json)?;
            new.as_file().sync_data()?;
            Ok(new.persist(&file).map(drop)?)
        });
        // `state.unwritable` already reports an unusable directory.
        saved.await.unwrap_or_else(|error| tracing::debug!("Cannot save this host's alerts: {error}"));
    }
}
