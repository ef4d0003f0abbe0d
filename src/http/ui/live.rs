//! Live updates through server-sent events. A `changed` event makes the browser fetch its page again. Output changes
//! too often for that, so `output` events carry the text itself.

use std::collections::HashMap;
use std::convert::Infallible;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::response::Sse;
use axum::response::sse::{Event, KeepAlive};
use serde_json::json;
use tokio::sync::{OwnedSemaphorePermit, mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior, interval};
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use uuid::Uuid;

use super::data::snapshot::{Snapshot, SnapshotState, Subscription};
use super::fields::Fields;
use super::html::components::tail_lines;
use super::paths::with_query;
use super::state::UiState;
use crate::http::auth::{Peer, request_peer};
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::trigger::{RunId, RunState};

/// How often to check for new output. This reads memory, not the database.
const OUTPUT_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Pages are reloaded at least this often, because some of their text depends on the current time.
const RELOAD_INTERVAL: Duration = Duration::from_secs(30);

/// The maximum number of runs whose output one stream carries.
const MAX_OUTPUT_RUNS: usize = 30;

/// The changes that a page subscribes to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Topic {
    All,
    Job(JobName),
    Run(RunId),
}

impl Topic {
    fn from_fields(fields: &Fields) -> Self {
        let run = fields.parsed::<Uuid>("run").map(|run| Self::Run(RunId::from_uuid(run)));
        let job = || fields.get("job").and_then(|job| JobName::new(job).ok()).map(Self::Job);
        run.or_else(job).unwrap_or(Self::All)
    }

    /// Returns the URL of the stream that reports changes after `snapshot`.
    pub fn stream_url(&self, snapshot: Option<&Snapshot>) -> String {
        let fingerprint = snapshot.map(|snapshot| self.fingerprint(snapshot).to_string());
        let run = if let Self::Run(run) = self { Some(run.to_string()) } else { None };
        let job = if let Self::Job(job) = self { Some(job.as_str()) } else { None };
        with_query("/live", &[("job", job), ("run", run.as_deref()), ("since", fingerprint.as_deref())])
    }

    /// Hashes the state that the topic covers. Lease renewals and heartbeats do not change the result.
    fn fingerprint(&self, snapshot: &Snapshot) -> u64 {
        let mut hasher = DefaultHasher::new();
        let situation = &snapshot.situation;
        let is_covered = |job: &str, run: Option<RunId>| match self {
            Self::All => true,
            Self::Job(name) => job == name.as_str(),
            Self::Run(wanted) => run == Some(*wanted),
        };
        let runs = situation.open.iter().chain(&snapshot.blocked).chain(&snapshot.jobs.outcomes);
        for run in runs.filter(|run| is_covered(&run.job, Some(run.run))) {
            (run.run, run.state, &run.host, run.started_at).hash(&mut hasher);
        }
        for paused in situation.paused.iter().filter(|paused| is_covered(&paused.job, None)) {
            (&paused.job, paused.from, paused.until, &paused.reason).hash(&mut hasher);
        }
        for silence in situation.overdue().filter(|silence| is_covered(&silence.job, None)) {
            (&silence.job, silence.since).hash(&mut hasher);
        }
        if *self == Self::All {
            situation.asked.iter().for_each(|open| open.request.hash(&mut hasher));
            situation.drains.iter().for_each(|drain| (&drain.host, drain.from).hash(&mut hasher));
            situation.disagreements.iter().for_each(|found| found.job.hash(&mut hasher));
            situation.roll.live.iter().for_each(|host| (host.instance, host.draining).hash(&mut hasher));
            situation.roll.gone.iter().for_each(|host| host.instance.hash(&mut hasher));
            snapshot.locks.iter().for_each(|held| held.row.holder.token.get().hash(&mut hasher));
            snapshot.jobs.names.len().hash(&mut hasher);
        }
        hasher.finish()
    }
}

/// Streams events until the client disconnects or loses access, or the server stops.
pub async fn event_stream(
    State(ui): State<Arc<UiState>>,
    request: Request,
) -> Result<Sse<impl tokio_stream::Stream<Item = Result<Event, Infallible>>>, Problem> {
    let permit = ui.data.stream_permits.clone().try_acquire_owned();
    let permit =
        permit.map_err(|_| Problem::unavailable("Too many pages have live updates. Reload this page manually."))?;
    let peer = request_peer(&request)?;
    let fields = Fields::from_query(request.uri());
    let (subscription, latest) = ui.data.poller.subscribe();
    let (events, receiver) = mpsc::channel(1);
    let sender = EventSender {
        topic: Topic::from_fields(&fields),
        fingerprint: fields.parsed("since"),
        last_reload: Instant::now(),
        written: HashMap::new(),
        events,
        _guards: (permit, subscription),
    };
    let task = sender.run(ui.clone(), request.headers().clone(), peer, latest);
    ui.data.stream_tasks.spawn(ui.data.close_streams.clone().run_until_cancelled_owned(task));
    Ok(Sse::new(ReceiverStream::new(receiver).map(Ok)).keep_alive(KeepAlive::default()))
}

struct EventSender {
    topic: Topic,
    /// The fingerprint of the state that the client has.
    fingerprint: Option<u64>,
    /// When the last `changed` event was sent.
    last_reload: Instant,
    /// The amount of output that each run had written when it was last sent.
    written: HashMap<RunId, u64>,
    /// Has a capacity of one, so a slow client receives fewer events instead of a backlog.
    events: mpsc::Sender<Event>,
    _guards: (OwnedSemaphorePermit, Subscription),
}

impl EventSender {
    /// Returns `None` when the client disconnects or loses access.
    async fn run(
        mut self,
        ui: Arc<UiState>,
        headers: HeaderMap,
        peer: Peer,
        latest: watch::Receiver<SnapshotState>,
    ) -> Option<Infallible> {
        let mut tick = interval(OUTPUT_POLL_INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            // Authenticate again, because the token or session can be revoked.
            let viewer = ui.auth.authenticate(&headers, peer).ok()?;
            let current = latest.borrow().clone();
            self.send_changes(&current).await?;
            if viewer.sees_output {
                self.send_output(&ui, current.snapshot.as_deref()).await?;
            }
            tokio::select! {
                _ = tick.tick() => {}
                () = self.events.closed() => return None,
            }
        }
    }

    /// Tells the client to reload if the page is out of date. Returns `None` if the client has disconnected.
    async fn send_changes(&mut self, latest: &SnapshotState) -> Option<()> {
        let is_outage = u64::from(latest.outage.is_some());
        let fingerprint = latest.snapshot.as_deref().map(|snapshot| self.topic.fingerprint(snapshot) ^ is_outage);
        let is_due = self.last_reload.elapsed() > RELOAD_INTERVAL;
        if fingerprint.is_none() || (fingerprint == self.fingerprint && !is_due) {
            return Some(());
        }
        (self.fingerprint, self.last_reload) = (fingerprint, Instant::now());
        // Browsers ignore events without data (HTML standard, "interpreting an event stream").
        self.events.send(Event::default().event("changed").data("page")).await.ok()
    }

    /// Sends the output of runs that have written more. The overview receives only the last few lines of each.
    async fn send_output(&mut self, ui: &UiState, snapshot: Option<&Snapshot>) -> Option<()> {
        let runs: Vec<RunId> = match &self.topic {
            Topic::Run(run) => vec![*run],
            Topic::All => snapshot.map(active_runs).unwrap_or_default(),
            Topic::Job(_) => Vec::new(),
        };
        for run in runs {
            let Some(written) = ui.data.outputs.written(run) else { continue };
            if self.written.insert(run, written) == Some(written) {
                continue;
            }
            let lines = ui.data.outputs.last_lines(run).unwrap_or_default();
            let text = if matches!(self.topic, Topic::Run(_)) { &lines } else { tail_lines(&lines) };
            let data = json!({ "run": run.to_string(), "text": text }).to_string();
            self.events.send(Event::default().event("output").data(data)).await.ok()?;
        }
        Some(())
    }
}

fn active_runs(snapshot: &Snapshot) -> Vec<RunId> {
    let running = snapshot.situation.open.iter().filter(|run| run.state != RunState::Waiting);
    running.take(MAX_OUTPUT_RUNS).map(|run| run.run).collect()
}
