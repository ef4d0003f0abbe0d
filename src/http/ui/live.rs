//! Live updates through server-sent events. A `changed` event makes the browser fetch its page again. Output changes
//! too often for that, so `output` events carry the text itself, which replaces or extends what the page shows.
//!
//! A stream needs nothing from the daemon that rendered the page or served the previous stream: its first `output` event
//! for a run replaces the text.

use std::collections::HashMap;
use std::convert::Infallible;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::response::Sse;
use axum::response::sse::{Event, KeepAlive};
use tokio::sync::{OwnedSemaphorePermit, mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior, interval};
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use uuid::Uuid;

use super::data::output::{MAX_OUTPUT_TEXT, read_stored_output};
use super::data::snapshot::{Snapshot, SnapshotState, Subscription};
use super::fields::Fields;
use super::html::output::{output_event, preview};
use super::paths::with_query;
use super::state::UiState;
use crate::http::auth::{Peer, request_peer};
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::run::{StyledText, Styler, Transcript};
use crate::store::queues::Waiting;
use crate::trigger::{RunId, RunState};

/// How often to check for new output.
const OUTPUT_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Pages are reloaded at least this often, because some of their text depends on the current time.
const RELOAD_INTERVAL: Duration = Duration::from_secs(30);

/// The maximum number of runs whose output one stream carries.
const MAX_OUTPUT_RUNS: usize = 30;

/// Stored output is extended while the page has this much. Less is sent whole, and more starts again from the database.
const APPEND_BETWEEN: std::ops::Range<usize> = 16 << 10..2 * MAX_OUTPUT_TEXT;

/// How long stored output is still polled when its run is no longer active.
const LATE_OUTPUT_WAIT: Duration = Duration::from_secs(30);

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
            (run.run, run.state, &run.host, run.started_at, snapshot.orphans.includes(run)).hash(&mut hasher);
        }
        for waiter in &snapshot.waiters {
            if let Waiting::Run { run, job, .. } = &waiter.who
                && is_covered(job, Some(*run))
            {
                (run, waiter.position, snapshot.waiters.len()).hash(&mut hasher);
            }
        }
        for paused in situation.paused.iter().filter(|paused| is_covered(&paused.job, None)) {
            (&paused.job, paused.from, paused.until, &paused.reason).hash(&mut hasher);
        }
        for mute in snapshot.jobs.mutes.iter().filter(|mute| is_covered(&mute.job, None)) {
            (&mute.job, mute.until).hash(&mut hasher);
        }
        let windows = snapshot.jobs.pause_windows.iter();
        windows
            .filter(|it| it.job.as_deref().is_none_or(|job| is_covered(job, None)))
            .for_each(|it| it.hash(&mut hasher));
        for problem in &snapshot.problems {
            if is_covered(problem.job.as_deref().unwrap_or_default(), problem.run) {
                problem.title.hash(&mut hasher);
            }
        }
        if let Self::Run(run) = self {
            snapshot.reruns.iter().filter(|rerun| rerun.repeats(*run)).for_each(|rerun| rerun.run.hash(&mut hasher));
        }
        if *self == Self::All {
            situation.asked.iter().for_each(|open| open.request.hash(&mut hasher));
            situation.drains.iter().for_each(|drain| (&drain.host, drain.from).hash(&mut hasher));
            situation.disagreements.iter().for_each(|found| found.job.hash(&mut hasher));
            situation.hosts.live.iter().for_each(|host| (host.instance, host.draining).hash(&mut hasher));
            situation.hosts.gone.iter().for_each(|host| host.instance.hash(&mut hasher));
            snapshot.jobs.absent.iter().for_each(|host| host.name.hash(&mut hasher));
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
        stored: StoredOutput {
            poll_until: fields.get("stored").map(|_| Instant::now() + LATE_OUTPUT_WAIT),
            ..StoredOutput::default()
        },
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
    stored: StoredOutput,
    /// Has a capacity of one, so a slow client receives fewer events instead of a backlog.
    events: mpsc::Sender<Event>,
    _guards: (OwnedSemaphorePermit, Subscription),
}

/// The stored output that a run's page has received.
#[derive(Default)]
struct StoredOutput {
    transcript: Transcript,
    styler: Styler,
    /// The length of the text.
    size: usize,
    /// `None` if no more output is expected.
    poll_until: Option<Instant>,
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
                self.send_stored_output(&ui, current.snapshot.as_deref()).await?;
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
        // The fingerprint lets the script notice that another daemon answered its request with an older snapshot.
        self.events.send(Event::default().event("changed").data(fingerprint?.to_string())).await.ok()
    }

    /// Sends the new stored output of the page's run, on whichever host it is.
    async fn send_stored_output(&mut self, ui: &UiState, snapshot: Option<&Snapshot>) -> Option<()> {
        let (stored, now) = (&mut self.stored, Instant::now());
        let (&Topic::Run(run), Some(until)) = (&self.topic, stored.poll_until) else { return Some(()) };
        let is_open = snapshot.is_none_or(|snapshot| snapshot.situation.open.iter().any(|open| open.run == run));
        stored.poll_until =
            if is_open { Some(now + LATE_OUTPUT_WAIT) } else { Some(until).filter(|until| now < *until) };
        let append = APPEND_BETWEEN.contains(&stored.size);
        let mut next = if append { stored.transcript.clone() } else { Transcript::unescaped() };
        let Some(text) = read_stored_output(&ui.store, run, &mut next).await else { return Some(()) };
        let is_complete = |transcript: &Transcript| transcript.state().map(|state| state.is_complete);
        if is_complete(&next) != is_complete(&stored.transcript) {
            // The page's notes about the output have changed.
            self.fingerprint = None;
            stored.poll_until.take_if(|_| is_complete(&next) == Some(true));
        }
        let has_grown = next.position() > stored.transcript.position();
        stored.transcript = next;
        if !has_grown {
            return Some(());
        }
        stored.size = text.len() + if append { stored.size } else { 0 };
        if !append {
            stored.styler = Styler::default();
        }
        let mut data = output_event(run, &stored.styler.push(&text));
        data["append"] = append.into();
        self.events.send(Event::default().event("output").data(data.to_string())).await.ok()
    }

    /// Sends the tail of this host's runs that have written more. The overview receives only the last few lines of each.
    async fn send_output(&mut self, ui: &UiState, snapshot: Option<&Snapshot>) -> Option<()> {
        let runs: Vec<RunId> = match &self.topic {
            Topic::Run(_) if self.stored.size > 0 => Vec::new(),
            Topic::Run(run) => vec![*run],
            Topic::All => snapshot.map_or_default(active_runs),
            Topic::Job(_) => Vec::new(),
        };
        for run in runs {
            let Some(written) = ui.data.outputs.written(run) else { continue };
            if self.written.insert(run, written) == Some(written) {
                continue;
            }
            let lines = ui.data.outputs.unescaped_lines(run).unwrap_or_default();
            let text = if matches!(self.topic, Topic::Run(_)) { StyledText::of(&lines) } else { preview(&lines) };
            let data = output_event(run, &text).to_string();
            self.events.send(Event::default().event("output").data(data)).await.ok()?;
        }
        Some(())
    }
}

fn active_runs(snapshot: &Snapshot) -> Vec<RunId> {
    let running = snapshot.situation.open.iter().filter(|run| run.state != RunState::Waiting);
    running.take(MAX_OUTPUT_RUNS).map(|run| run.run).collect()
}
