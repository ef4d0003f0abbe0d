//! What has changed, and what runs write, for whoever goes on watching (server-sent events). A page is read again when it
//! hears of a change; what runs write is in the event itself.

use std::collections::HashMap;
use std::convert::Infallible;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::{Request, State};
use axum::response::Sse;
use axum::response::sse::{Event, KeepAlive};
use serde_json::json;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior, interval};
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::task::TaskTracker;
use uuid::Uuid;

use super::admission::Admission;
use super::fields::Fields;
use super::look::{Look, Seen, Watching};
use super::overview::ending;
use super::pieces::address;
use crate::http::access::{Peer, peer};
use crate::http::app::App;
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::trigger::{RunId, RunState};

/// How many go on watching at once. More have pages that stand still.
const MOST: usize = 64;

/// How often what runs write is looked at: in memory, not in the tables.
const OUTPUT_EVERY: Duration = Duration::from_millis(500);

/// After so long a page is read again though nothing has changed: some of it says how long ago something was.
const AGAIN_AFTER: Duration = Duration::from_secs(30);

/// Of so many runs somebody is shown what they write.
const OUTPUTS: usize = 30;

/// What somebody wants to hear of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum News {
    /// All that is going on.
    All,
    /// One job.
    Job(JobName),
    /// One run.
    Run(RunId),
}

impl News {
    fn of(fields: &Fields) -> Self {
        let run = fields.parsed::<Uuid>("run").map(|run| Self::Run(RunId::from_uuid(run)));
        let job = || fields.get("job").and_then(|job| JobName::new(job).ok()).map(Self::Job);
        run.or_else(job).unwrap_or(Self::All)
    }

    /// Where a page that was made of a look hears them: of all that has changed since.
    pub fn address(&self, look: Option<&Look>) -> String {
        let state = look.map(|look| self.state(look).to_string());
        let run = if let Self::Run(run) = self { Some(run.to_string()) } else { None };
        let job = if let Self::Job(job) = self { Some(job.as_str()) } else { None };
        address("/live", &[("job", job), ("run", run.as_deref()), ("since", state.as_deref())])
    }

    /// Another number for another state of what they are about; how far a lock or a host is in its beat is none.
    fn state(&self, look: &Look) -> u64 {
        let mut hasher = DefaultHasher::new();
        let situation = &look.situation;
        let is_meant = |job: &str, run: Option<RunId>| match self {
            Self::All => true,
            Self::Job(name) => job == name.as_str(),
            Self::Run(wanted) => run == Some(*wanted),
        };
        let runs = situation.open.iter().chain(&look.held_off).chain(&look.jobs.outcomes);
        for run in runs.filter(|run| is_meant(&run.job, Some(run.run))) {
            (run.run, run.state, &run.host, run.started_at).hash(&mut hasher);
        }
        for paused in situation.paused.iter().filter(|paused| is_meant(&paused.job, None)) {
            (&paused.job, paused.from, paused.until, &paused.reason).hash(&mut hasher);
        }
        for silence in situation.overdue().filter(|silence| is_meant(&silence.job, None)) {
            (&silence.job, silence.since).hash(&mut hasher);
        }
        if *self == Self::All {
            situation.asked.iter().for_each(|open| open.request.hash(&mut hasher));
            situation.drains.iter().for_each(|drain| (&drain.host, drain.from).hash(&mut hasher));
            situation.disagreements.iter().for_each(|found| found.job.hash(&mut hasher));
            situation.roll.live.iter().for_each(|host| (host.instance, host.draining).hash(&mut hasher));
            situation.roll.gone.iter().for_each(|host| host.instance.hash(&mut hasher));
            look.locks.iter().for_each(|held| held.row.holder.token.get().hash(&mut hasher));
            look.jobs.names.len().hash(&mut hasher);
        }
        hasher.finish()
    }
}

/// Those who go on watching.
#[derive(Debug)]
pub struct Viewers {
    room: Arc<Semaphore>,
    tasks: TaskTracker,
    /// Written when the door closes; read by all of them.
    closing: watch::Sender<bool>,
}

impl Default for Viewers {
    fn default() -> Self {
        Self { room: Arc::new(Semaphore::new(MOST)), tasks: TaskTracker::new(), closing: watch::Sender::new(false) }
    }
}

impl Viewers {
    /// Ends all of it.
    pub fn close(&self) {
        self.closing.send_replace(true);
    }
}

/// Tells somebody the news until they have enough, are not let in any more, or the door closes.
pub async fn news(
    State(app): State<Arc<App>>,
    Extension(admission): Extension<Arc<Admission>>,
    request: Request,
) -> Result<Sse<impl tokio_stream::Stream<Item = Result<Event, Infallible>>>, Problem> {
    let viewers = &app.pages.viewers;
    let place = viewers.room.clone().try_acquire_owned();
    let place =
        place.map_err(|_| Problem::unavailable("Too many pages have live updates. Reload this page manually."))?;
    let peer = peer(&request)?;
    let fields = Fields::of(request.uri());
    let (watching, seen) = app.pages.looks.watch();
    let (events, news) = mpsc::channel(1);
    let teller = Teller {
        news: News::of(&fields),
        state: fields.parsed("since"),
        told: Instant::now(),
        written: HashMap::new(),
        events,
        _place: (place, watching),
    };
    let closing = viewers.closing.subscribe();
    viewers.tasks.spawn(teller.tell_on(app.clone(), admission, (request.headers().clone(), peer), seen, closing));
    Ok(Sse::new(ReceiverStream::new(news).map(Ok)).keep_alive(KeepAlive::default()))
}

/// Whoever tells one of them.
struct Teller {
    news: News,
    /// What they know of.
    state: Option<u64>,
    /// When they were told to read their page again.
    told: Instant,
    /// How much they know of what each run has written.
    written: HashMap<RunId, u64>,
    /// They are told nothing new before they have taken the last: a slow one hears less, not later.
    events: mpsc::Sender<Event>,
    _place: (OwnedSemaphorePermit, Watching),
}

impl Teller {
    async fn tell_on(
        mut self,
        app: Arc<App>,
        admission: Arc<Admission>,
        (headers, peer): (axum::http::HeaderMap, Peer),
        mut seen: watch::Receiver<Seen>,
        mut closing: watch::Receiver<bool>,
    ) {
        let mut tick = interval(OUTPUT_EVERY);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let events = self.events.clone();
        loop {
            // Whoever may look now may not in a minute.
            let Ok(viewer) = admission.viewer(&headers, peer) else { return };
            let now = seen.borrow_and_update().clone();
            let telling = async {
                self.tell_changes(&now).await?;
                if viewer.sees_output() { self.tell_output(&app, now.look.as_deref()).await } else { Some(()) }
            };
            tokio::select! {
                told = telling => if told.is_none() { return },
                _ = closing.wait_for(|closing| *closing) => return,
            }
            tokio::select! {
                _ = tick.tick() => {}
                () = events.closed() => return,
                _ = closing.wait_for(|closing| *closing) => return,
            }
        }
    }

    /// Says that the page is not right any more. `None`: nobody listens.
    async fn tell_changes(&mut self, seen: &Seen) -> Option<()> {
        let away = u64::from(seen.away.is_some());
        let state = seen.look.as_deref().map(|look| self.news.state(look) ^ away);
        let is_due = self.told.elapsed() > AGAIN_AFTER;
        if state.is_none() || (state == self.state && !is_due) {
            return Some(());
        }
        (self.state, self.told) = (state, Instant::now());
        // An event without data is none (HTML, "interpreting an event stream").
        self.events.send(Event::default().event("changed").data("page")).await.ok()
    }

    /// Says what runs have written since: of many their last few lines.
    async fn tell_output(&mut self, app: &App, look: Option<&Look>) -> Option<()> {
        let runs: Vec<RunId> = match &self.news {
            News::Run(run) => vec![*run],
            News::All => look.map(open).unwrap_or_default(),
            News::Job(_) => Vec::new(),
        };
        for run in runs {
            let Some(written) = app.pages.outputs.written(run) else { continue };
            if self.written.insert(run, written) == Some(written) {
                continue;
            }
            let lines = app.pages.outputs.last_lines(run).unwrap_or_default();
            let text = if matches!(self.news, News::Run(_)) { &lines } else { ending(&lines) };
            let data = json!({ "run": run.to_string(), "text": text }).to_string();
            self.events.send(Event::default().event("output").data(data)).await.ok()?;
        }
        Some(())
    }
}

fn open(look: &Look) -> Vec<RunId> {
    let running = look.situation.open.iter().filter(|run| run.state != RunState::Waiting);
    running.take(OUTPUTS).map(|run| run.run).collect()
}
