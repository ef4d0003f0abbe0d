//! Finds out whether the locks of jobs are held. Callers that ask at the same time share one query for just their locks.

use std::collections::HashSet;
use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::job::Job;
use crate::lock::Resource;
use crate::store::StoreError;

/// The query behind [`HeldLocks`]. It is a trait so that dispatch can be tested without a database.
#[async_trait]
pub(crate) trait LockLookup: Send + Sync {
    /// Returns those of `locks` that are held, or none if the database does not say.
    async fn held_among(&self, locks: &[&Resource]) -> Vec<Resource>;
}

#[async_trait]
impl LockLookup for Database {
    async fn held_among(&self, locks: &[&Resource]) -> Vec<Resource> {
        if !self.health.is_reachable() {
            return Vec::new();
        }
        let store = &self.store;
        let mut held = store.held_among(locks).await;
        // One name that the database's encoding cannot represent must not spoil the answers for the others.
        if held.as_ref().is_err_and(StoreError::is_untranslatable) {
            held = store.held_among(&Vec::from_iter(locks.iter().copied().filter(|it| it.as_str().is_ascii()))).await;
        }
        self.health.on_error(held).unwrap_or_default()
    }
}

/// The slots of a job's lock, and the channel for how many are held.
type Question = (Vec<Resource>, oneshot::Sender<usize>);

pub(super) struct HeldLocks {
    ctx: Arc<Context>,
    lookup: Arc<dyn LockLookup>,
    /// The questions for the next query. `None` while no task answers them.
    questions: Mutex<Option<Vec<Question>>>,
}

impl HeldLocks {
    pub(super) fn new(ctx: Arc<Context>, lookup: Arc<dyn LockLookup>) -> Arc<Self> {
        Arc::new(Self { ctx, lookup, questions: Mutex::default() })
    }

    /// Returns how many slots of the job's lock are held. The question is queued at once, and the future may be dropped.
    pub(super) fn ask(self: &Arc<Self>, job: &Job) -> impl Future<Output = usize> + Send + use<> {
        let lock = job.resource_on(&self.ctx.host.name);
        let slots = (1..=job.lock_slots()).filter_map(|number| lock.slot(number)).collect();
        let (reply, answer) = oneshot::channel();
        let mut questions = self.questions.lock();
        if questions.is_none() {
            self.ctx.tasks.spawn(self.clone().answer_all());
        }
        questions.get_or_insert_default().push((slots, reply));
        async { answer.await.unwrap_or(0) }
    }

    async fn answer_all(self: Arc<Self>) {
        while let Some(questions) = self.take_questions() {
            let locks = Vec::from_iter(questions.iter().flat_map(|(slots, _)| slots));
            let held: HashSet<_> = self.lookup.held_among(&locks).await.into_iter().collect();
            for (slots, reply) in questions {
                reply.send(slots.iter().filter(|slot| held.contains(slot)).count()).ok();
            }
        }
    }

    /// If nobody waits for an answer, the task must end, and the next question starts another.
    fn take_questions(&self) -> Option<Vec<Question>> {
        let mut queued = self.questions.lock();
        let mut questions = queued.take()?;
        questions.retain(|(_, reply)| !reply.is_closed());
        *queued = (!questions.is_empty()).then(Vec::new);
        queued.is_some().then_some(questions)
    }
}
