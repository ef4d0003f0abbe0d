use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;
use uuid::Uuid;

use super::command::{self, Which};
use super::decision::{Decision, Verdict, decide};
use super::line::Serves;
use super::ping::{Pings, Signal};
use super::{Occasion, Outcome, object};
use crate::events::{self, SilenceLabel};
use crate::fleet::HostName;
use crate::job::{Job, Notices};
use crate::shim::Spawner;
use crate::store::{Due, EndOf, SharedStore, Silence, Standing, StoreError, Telling, Told};
use crate::trigger::Target;

/// How many commands run at once.
const AT_ONCE: usize = 8;

/// How often the database is asked while it is away, and the pause between, which is that before looking again
/// what became of another host's notice, too.
const TRIES: u32 = 5;
const PAUSE: Duration = Duration::from_secs(2);

/// For how long nobody else tells: longer than a command may take. A host that died meanwhile is waited for as long.
const LASTS: Duration = Duration::from_secs(120);

/// How long others are let tell before this host gives up.
const OTHERS_WITHIN: Duration = Duration::from_secs(180);

/// Something that waits to be judged and told.
#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) job: Arc<Job>,
    pub(super) subject: Subject,
}

/// What it is about.
#[derive(Debug)]
pub(super) enum Subject {
    /// Something of the job has ended.
    End { target: Target, occasion: Occasion },
    /// It has not succeeded for too long, or has at last.
    Silence { silence: Box<Silence>, due: Due },
}

/// Judges what has ended, and tells of it.
#[derive(Clone, Debug)]
pub(super) struct Teller {
    host: HostName,
    store: SharedStore,
    spawner: Arc<Spawner>,
    pings: Arc<Pings>,
    /// For commands alone: nothing that there is to judge waits for one that hangs.
    room: Arc<Semaphore>,
}

/// What is to be told, by this host alone.
struct Turn<'a> {
    telling: Telling,
    standing: Standing,
    verdict: Verdict,
    _room: SemaphorePermit<'a>,
}

impl Serves for Teller {
    type Item = Waiting;

    async fn serve(&self, Waiting { job, subject }: Waiting) {
        match subject {
            Subject::End { target, occasion } => self.tell_of_end(&job, &target, &occasion).await,
            Subject::Silence { silence, due } => self.tell_of_silence(&job, &silence, due).await,
        }
    }

    /// Failures are counted in the history: the newest of them says how many there were.
    fn stands_for(newer: &Waiting, last: &Waiting) -> bool {
        let (newer, last) = match (&newer.subject, &last.subject) {
            (Subject::Silence { silence: newer, .. }, Subject::Silence { silence: last, .. }) => {
                return newer.target == last.target;
            }
            (Subject::End { target, occasion }, Subject::End { target: of_last, occasion: last }) => {
                ((target, occasion), (of_last, last))
            }
            _ => return false,
        };
        let is_like = match (newer.1.outcome(), last.1.outcome()) {
            (Outcome::Success, Outcome::Success) | (Outcome::Failure, Outcome::Failure) => true,
            (Outcome::Success | Outcome::Failure | Outcome::Neither, _) => false,
        };
        is_like && newer.0 == last.0
    }
}

impl Teller {
    pub(super) fn new(host: HostName, store: SharedStore, spawner: Arc<Spawner>, pings: Arc<Pings>) -> Self {
        Self { host, store, spawner, pings, room: Arc::new(Semaphore::new(AT_ONCE)) }
    }

    async fn tell_of_end(&self, job: &Job, target: &Target, occasion: &Occasion) {
        let Some(notices) = &job.notices else { return };
        let turn = match self.turn(job, notices, &occasion.end_of(&job.name, target)).await {
            Ok(Some(turn)) => turn,
            Ok(None) => return,
            Err(error) => return events::notice_failed(&job.name, &format!("cannot read the run history: {error}")),
        };
        let which = match turn.verdict {
            Verdict::Failure { .. } => Which::OnFailure,
            Verdict::Recovery { .. } => Which::OnRecovery,
        };
        let what = object::of_end(&self.host, job, turn.verdict, turn.standing.run.as_ref(), occasion);
        let is_told = command::tell(&self.spawner, job, which, &what).await;
        let told = is_told.then(|| turn.verdict.told(&turn.standing));
        if let Err(error) = self.stop(&turn.telling, told).await {
            events::notice_failed(&job.name, &format!("cannot record its delivery, so it may be repeated: {error}"));
        }
    }

    /// Whoever fails to tell keeps the right until it lapses: then somebody tries again.
    async fn tell_of_silence(&self, job: &Job, silence: &Silence, due: Due) {
        let telling = Telling { job: job.name.clone(), target: silence.target.clone(), teller: Uuid::now_v7() };
        let _room = self.room.acquire().await.expect("the semaphore is never closed");
        match self.store.start_alert(&telling, silence, LASTS).await {
            Ok(true) => {}
            Ok(false) => return,
            // It is found again.
            Err(error) => {
                return tracing::debug!("Cannot start the overdue alert for job {} and will retry: {error}", job.name);
            }
        }
        if !self.say_silence(job, silence, due).await {
            return;
        }
        let told_for = (due == Due::Alert).then_some(silence.since);
        if let Err(error) = tried(|| self.store.stop_alert(&telling, told_for)).await {
            events::notice_failed(&job.name, &format!("cannot record its delivery, so it may be repeated: {error}"));
        }
    }

    /// In the log, to the monitoring service and by the job's command. False: this failed.
    async fn say_silence(&self, job: &Job, silence: &Silence, due: Due) -> bool {
        let which = match due {
            Due::Alert => Which::OnFailure,
            Due::End => Which::OnRecovery,
        };
        let label = SilenceLabel {
            job: &job.name,
            target: &silence.target,
            last_success: silence.last_success,
            quiet: silence.quiet,
            alert_after: silence.alert_after,
        };
        match due {
            Due::Alert => events::job_overdue(label),
            Due::End => events::job_recovered(label),
        }
        if due == Due::End && silence.recovery_was_told {
            return true;
        }
        // A success pings by itself.
        if let (Due::Alert, Some(url)) = (due, job.notices.as_ref().and_then(|notices| notices.ping_url.as_ref())) {
            self.pings.say(&job.name, url, Signal::Failure, &object::reason_of_silence(silence, due));
        }
        command::tell(&self.spawner, job, which, &object::of_silence(&self.host, silence, due)).await
    }

    /// Waits until this host alone may tell; `None` if there is nothing to tell, or no more.
    async fn turn(&self, job: &Job, notices: &Notices, end: &EndOf) -> Result<Option<Turn<'_>>, StoreError> {
        let telling = Telling { job: job.name.clone(), target: end.target().clone(), teller: Uuid::now_v7() };
        let until = Instant::now() + OTHERS_WITHIN;
        loop {
            let Some(standing) = tried(|| self.store.standing(end)).await? else { return Ok(None) };
            match decide(&standing, notices.failures_before_notice) {
                Decision::Nothing => return Ok(None),
                Decision::LookAgain => {}
                Decision::Tell(verdict) => {
                    let room = self.room.acquire().await.expect("the semaphore is never closed");
                    if tried(|| self.store.start_telling(&telling, standing.told, LASTS)).await? {
                        return Ok(Some(Turn { telling, standing, verdict, _room: room }));
                    }
                }
            }
            if Instant::now() >= until {
                events::notice_failed(&job.name, "timed out waiting for other hosts to finish their notifications");
                return Ok(None);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn stop(&self, telling: &Telling, told: Option<Told>) -> Result<(), StoreError> {
        // Whoever took the right meanwhile notes what he tells.
        tried(|| self.store.stop_telling(telling, told)).await.map(|_was_still_ours: bool| ())
    }
}

/// Asks again while the database is away.
async fn tried<T, F: Future<Output = Result<T, StoreError>>>(mut ask: impl FnMut() -> F) -> Result<T, StoreError> {
    let mut tries = 0;
    loop {
        tries += 1;
        match ask().await {
            Err(error) if tries < TRIES && error.is_transient() => tokio::time::sleep(PAUSE).await,
            answer => return answer,
        }
    }
}
