//! Bounded per-job queues. The items of one job are processed in order, and different jobs concurrently.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::task::JoinSet;

use crate::job::JobName;

/// A full queue drops its oldest item, because the newest one reflects the job's current state.
const CAPACITY: usize = 16;

pub(crate) trait QueueWorker: Clone + Send + 'static {
    type Item: Send + 'static;

    fn process(&self, item: Self::Item) -> impl Future<Output = ()> + Send;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Enqueued {
    Accepted,
    /// The item was accepted in place of the oldest one.
    DroppedOldest,
    /// The item was rejected because [`JobQueues::finish`] has been called.
    Closed,
}

type QueueMap<T> = Arc<Mutex<HashMap<JobName, VecDeque<T>>>>;

/// One queue and one task for each job that has pending items. Dropping it aborts the tasks.
#[derive(Debug)]
pub(crate) struct JobQueues<W: QueueWorker> {
    worker: W,
    /// A job has an entry for as long as its task is running.
    queues: QueueMap<W::Item>,
    /// `None` once the queues are closed.
    tasks: Mutex<Option<JoinSet<()>>>,
}

impl<W: QueueWorker> JobQueues<W> {
    pub(crate) fn new(worker: W) -> Self {
        Self { worker, queues: QueueMap::default(), tasks: Mutex::new(Some(JoinSet::new())) }
    }

    pub(crate) fn enqueue(&self, job: &JobName, item: W::Item) -> Enqueued {
        let mut tasks = self.tasks.lock();
        let Some(tasks) = tasks.as_mut() else { return Enqueued::Closed };
        // Reap finished tasks. The panic hook has already logged any panic.
        while tasks.try_join_next().is_some() {}
        let mut queues = self.queues.lock();
        let Some(queue) = queues.get_mut(job) else {
            queues.insert(job.clone(), VecDeque::from([item]));
            let consumer = Consumer { job: job.clone(), queues: self.queues.clone(), is_finished: false };
            tasks.spawn(consumer.run(self.worker.clone()));
            return Enqueued::Accepted;
        };
        queue.push_back(item);
        if queue.len() > CAPACITY {
            queue.pop_front();
            return Enqueued::DroppedOldest;
        }
        Enqueued::Accepted
    }

    /// Returns whether any item is queued or being processed.
    pub(crate) fn is_busy(&self) -> bool {
        !self.queues.lock().is_empty()
    }

    /// Closes the queues and waits until all items are processed. Dropping the future aborts the remaining tasks.
    pub(crate) async fn finish(&self) {
        let Some(mut tasks) = self.tasks.lock().take() else { return };
        while tasks.join_next().await.is_some() {}
    }
}

/// Drains the queue of one job.
struct Consumer<T> {
    job: JobName,
    queues: QueueMap<T>,
    is_finished: bool,
}

impl<T> Consumer<T> {
    async fn run<W: QueueWorker<Item = T>>(mut self, worker: W) {
        while let Some(item) = self.next() {
            worker.process(item).await;
        }
    }

    fn next(&mut self) -> Option<T> {
        let mut queues = self.queues.lock();
        let next = queues.get_mut(&self.job).and_then(VecDeque::pop_front);
        if next.is_none() {
            // Remove the entry under the same lock, so that the next item starts a new task.
            queues.remove(&self.job);
            self.is_finished = true;
        }
        next
    }
}

impl<T> Drop for Consumer<T> {
    /// Removes the queue after a panic. Otherwise it would never get a new task.
    fn drop(&mut self) {
        if !self.is_finished {
            self.queues.lock().remove(&self.job);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::{Semaphore, mpsc};

    use super::*;

    /// Processes one word per permit.
    #[derive(Clone)]
    struct TestWorker {
        allowed: Arc<Semaphore>,
        processed: mpsc::UnboundedSender<String>,
    }

    impl QueueWorker for TestWorker {
        type Item = String;

        async fn process(&self, item: String) {
            self.allowed.acquire().await.unwrap().forget();
            assert_ne!(item, "panic");
            self.processed.send(item).unwrap();
        }
    }

    fn queues() -> (JobQueues<TestWorker>, Arc<Semaphore>, mpsc::UnboundedReceiver<String>) {
        let (processed, inbox) = mpsc::unbounded_channel();
        let allowed = Arc::new(Semaphore::new(0));
        (JobQueues::new(TestWorker { allowed: allowed.clone(), processed }), allowed, inbox)
    }

    fn enqueue(queues: &JobQueues<TestWorker>, job: &str, words: &[&str]) -> Vec<Enqueued> {
        let job = JobName::new(job).unwrap();
        words.iter().map(|word| queues.enqueue(&job, (*word).to_owned())).collect()
    }

    async fn finish_and_collect(
        queues: JobQueues<TestWorker>,
        mut inbox: mpsc::UnboundedReceiver<String>,
    ) -> Vec<String> {
        queues.finish().await;
        drop(queues);
        let mut processed = Vec::new();
        while let Some(word) = inbox.recv().await {
            processed.push(word);
        }
        processed
    }

    #[tokio::test]
    async fn items_are_processed_in_order() {
        let (queues, allowed, inbox) = queues();
        enqueue(&queues, "job", &["a", "b", "c"]);
        allowed.add_permits(3);
        assert_eq!(finish_and_collect(queues, inbox).await, ["a", "b", "c"]);
    }

    #[tokio::test]
    async fn a_full_queue_drops_its_oldest_item() {
        let (queues, allowed, inbox) = queues();
        let words: Vec<String> = (0..=CAPACITY).map(|number| format!("{}{number}", ["a", "b"][number % 2])).collect();
        let answers = enqueue(&queues, "job", &words.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(answers.iter().filter(|answer| **answer == Enqueued::DroppedOldest).count(), 1);
        allowed.add_permits(CAPACITY + 1);
        assert_eq!(finish_and_collect(queues, inbox).await, words[1..]);
    }

    #[tokio::test]
    async fn a_queue_accepts_items_after_a_panic() {
        let (queues, allowed, mut inbox) = queues();
        allowed.add_permits(2);
        enqueue(&queues, "job", &["panic"]);
        while !queues.queues.lock().is_empty() {
            tokio::task::yield_now().await;
        }
        enqueue(&queues, "job", &["a"]);
        assert_eq!(inbox.recv().await.as_deref(), Some("a"));
    }

    #[tokio::test]
    async fn finish_closes_the_queues() {
        let (queues, _, _) = queues();
        queues.finish().await;
        assert_eq!(enqueue(&queues, "job", &["a"]), [Enqueued::Closed]);
    }
}
