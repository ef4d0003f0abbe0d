//! Runs expensive handlers on blocking threads, a few at a time, so that they cannot delay heartbeats.

use std::sync::Arc;

use axum::response::Response;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::http::problem::Problem;

#[derive(Debug)]
pub struct Workers {
    /// For responses that grow with the number of jobs or with a run's output.
    pub(super) listings: Pool,
    /// A report can take seconds and much memory.
    pub(super) reports: Pool,
}

impl Default for Workers {
    fn default() -> Self {
        Self { listings: Pool(Arc::new(Semaphore::new(2))), reports: Pool(Arc::new(Semaphore::new(1))) }
    }
}

#[derive(Debug)]
pub(super) struct Pool(Arc<Semaphore>);

impl Pool {
    /// Waits for a turn, then runs `work`, which must be cancel safe. If the request times out, `work` is dropped at its
    /// next await and keeps its turn until then.
    pub(super) async fn run(
        &self,
        work: impl Future<Output = Result<Response, Problem>> + Send + 'static,
    ) -> Result<Response, Problem> {
        let permit = self.0.clone().acquire_owned().await.map_err(|_| Problem::internal())?;
        let abandoned = CancellationToken::new();
        let _guard = abandoned.clone().drop_guard();
        let task = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            Handle::current().block_on(async {
                tokio::select! {
                    biased;
                    () = abandoned.cancelled() => Err(Problem::unavailable("The request was abandoned.")),
                    response = work => response,
                }
            })
        });
        task.await.map_err(|_| Problem::internal())?
    }
}
