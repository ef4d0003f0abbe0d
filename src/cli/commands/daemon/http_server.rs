//! Starts and stops the daemon's HTTP server, and passes its socket across upgrades.

use tokio::sync::oneshot;
use tokio::task::JoinSet;

use crate::cli::Failure;
use crate::cli::database::CALL_TIMEOUT;
use crate::config::Settings;
use crate::daemon::{Daemon, Left, State};
use crate::shim::Legacy;
use crate::store::SharedStore;
use crate::{events, http};

/// A running HTTP server.
pub(super) struct HttpTask {
    stop: oneshot::Sender<http::End>,
    task: JoinSet<Option<http::LeftOpen>>,
}

impl HttpTask {
    pub(super) fn spawn(server: http::Server, store: SharedStore, settings: &Settings, daemon: &Daemon) -> Self {
        let app = http::App {
            host: settings.daemon.host.clone(),
            timezone: settings.daemon.timezone,
            store,
            clock: daemon.clock(),
            vitals: daemon.vitals(),
            call_timeout: CALL_TIMEOUT,
            readiness: http::Readiness::default(),
            pages: http::Pages::new(daemon),
            tables: http::Tables::default(),
        };
        let (stop, stopped) = oneshot::channel();
        let mut task = JoinSet::new();
        task.spawn(server.serve(app, async { stopped.await.unwrap_or(http::End::Stop) }));
        Self { stop, task }
    }

    /// Stops the server gracefully and, on an upgrade, hands its socket over. Aborts it if the daemon failed (`None`).
    ///
    /// Call this after the daemon has stopped: clients that hold locks over HTTP do not know about the shutdown.
    pub(super) async fn shut_down(mut self, exit: Option<&mut Left>) {
        if let Some(exit) = exit {
            let end = if matches!(exit, Left::Stopped) { http::End::Stop } else { http::End::Depart };
            // This fails after a panic of the server, which the panic hook has logged.
            self.stop.send(end).ok();
            let listener = self.task.join_next().await.and_then(Result::ok).flatten();
            if let (Left::Departs(departure), Some(listener)) = (exit, listener) {
                departure.leave_door(listener.listen, listener.socket);
            }
        }
        self.task.shutdown().await;
    }
}

/// Binds the configured address, reusing an inherited socket. After an upgrade a failure is only logged, because
/// exiting would stop the inherited runs.
pub(super) fn bind(settings: &Settings, handover: Option<&mut Legacy<State>>) -> Result<Option<http::Server>, Failure> {
    let is_upgrade = handover.is_some();
    let inherited = handover.and_then(Legacy::take_door).map(|(listen, socket)| http::LeftOpen { listen, socket });
    let Some(settings) = &settings.http else {
        inherited.into_iter().for_each(http::LeftOpen::close);
        return Ok(None);
    };
    match http::Server::bind(settings, inherited) {
        Err(error) if is_upgrade => {
            events::http_not_listening(&error.to_string());
            Ok(None)
        }
        bound => Ok(Some(bound?)),
    }
}
