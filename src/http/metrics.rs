use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use chrono::{DateTime, Utc};
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use super::app::App;
use super::problem::{INTERNAL_ERROR, Problem};
use crate::metrics::{self, ClusterState, JobState};
use crate::store::StoreError;

/// How long what the tables have said is good, however many ask.
const GOOD_FOR: Duration = Duration::from_secs(10);

/// How long they are waited for. Then what they said before is told.
const WITHIN: Duration = Duration::from_secs(1);

/// Get Prometheus metrics for this daemon and the cluster's jobs.
#[utoipa::path(get, path = "/metrics", tag = "metrics", responses(
    (status = 200, description = "Prometheus text format 0.0.4.", content_type = "text/plain", body = String),
))]
pub async fn metrics(State(app): State<Arc<App>>) -> Result<Response, Problem> {
    let cluster = app.tables.state(&app).await;
    let host = app.vitals.state();
    // One at a time, and on a thread that no heartbeat needs: many jobs take some milliseconds.
    let turn = app.tables.writing.lock().await;
    let text = tokio::task::spawn_blocking(move || metrics::text(host.as_ref(), cluster.as_deref())).await;
    drop(turn);
    let text = text.map_err(|_| Problem::new(StatusCode::INTERNAL_SERVER_ERROR, INTERNAL_ERROR))?;
    Ok(([(CONTENT_TYPE, metrics::CONTENT_TYPE), (CACHE_CONTROL, "no-store")], text).into_response())
}

/// What the shared tables have said last of how jobs fare, asked by one for all that read metrics.
#[derive(Debug, Default)]
pub struct Tables {
    /// Written by the one who asks.
    said: watch::Sender<Said>,
    /// Held by it.
    asking: Arc<Mutex<()>>,
    tasks: TaskTracker,
    writing: Mutex<()>,
}

#[derive(Clone, Debug, Default)]
struct Said {
    /// `None` until they have said anything.
    state: Option<Arc<ClusterState>>,
    /// When they were asked last, if they were.
    asked: Option<Instant>,
    /// Whether there was no answer then.
    is_silent: bool,
}

impl Tables {
    /// What is known by now, or in a moment, unless there was no answer the last time.
    async fn state(&self, app: &Arc<App>) -> Option<Arc<ClusterState>> {
        let mut news = self.said.subscribe();
        let said = news.borrow_and_update().clone();
        if said.asked.is_some_and(|asked| asked.elapsed() < GOOD_FOR) {
            return said.state;
        }
        if let Ok(turn) = self.asking.clone().try_lock_owned() {
            let app = app.clone();
            self.tasks.spawn(async move {
                app.tables.ask(&app).await;
                drop(turn);
            });
        }
        if !said.is_silent {
            // The sender is our own, so only the time can be over.
            tokio::time::timeout(WITHIN, news.changed()).await.map(drop).unwrap_or_default();
        }
        self.said.borrow().state.clone()
    }

    async fn ask(&self, app: &App) {
        let asked = Some(Instant::now());
        let answer = read(app).await;
        self.said.send_modify(|said| match answer {
            Ok(state) => *said = Said { state: Some(Arc::new(state)), asked, is_silent: false },
            Err(error) => {
                tracing::debug!("Cannot refresh the cluster metrics: {error}");
                (said.asked, said.is_silent) = (asked, true);
            }
        });
    }
}

async fn read(app: &App) -> Result<ClusterState, StoreError> {
    let read_at = SystemTime::now();
    let mut jobs: BTreeMap<String, JobState> = BTreeMap::new();
    let mut job = |name: String, last_success: Option<DateTime<Utc>>, is_overdue: Option<bool>| {
        let unknown = || JobState { name: name.clone(), last_success: None, is_overdue: None };
        let job = jobs.entry(name.clone()).or_insert_with(unknown);
        job.last_success = job.last_success.max(last_success.map(since_1970));
        job.is_overdue = job.is_overdue.max(is_overdue);
    };
    let former = app.store.former_jobs().await?;
    for success in app.store.last_successes(&app.host).await? {
        // One that no host has any more would have succeeded longer ago with each day.
        if former.iter().all(|name| name.as_str() != success.job) {
            job(success.job, Some(success.at), None);
        }
    }
    for silence in app.store.silences().await? {
        // Those of other hosts are told by them.
        if ["", app.host.as_str()].contains(&silence.target.as_str()) {
            let is_overdue = Some(silence.is_overdue());
            job(silence.job, silence.last_success, is_overdue);
        }
    }
    Ok(ClusterState { read_at, jobs: jobs.into_values().collect() })
}

fn since_1970(at: DateTime<Utc>) -> Duration {
    (at - DateTime::UNIX_EPOCH).to_std().unwrap_or_default()
}
