//! Starts and stops the daemon's HTTP server, and passes its socket across upgrades.

use tokio::sync::oneshot;
use tokio::task::JoinSet;

use crate::cli::database::CALL_TIMEOUT;
use crate::config::{HttpSettings, Listen, Settings};
use crate::daemon::{Daemon, DaemonExit, HandoverState};
use crate::shim::InheritedState;
use crate::store::Store;
use crate::{events, http};

/// A running HTTP server.
pub(super) struct HttpTask {
    stop: oneshot::Sender<http::ServerStopReason>,
    task: JoinSet<Option<http::HandoverSocket>>,
}

impl HttpTask {
    pub(super) fn spawn(server: http::Server, store: Store, settings: &Settings, daemon: &Daemon) -> Self {
        let app = http::App {
            host: settings.daemon.host.clone(),
            timezone: settings.daemon.timezone,
            store,
            clock: daemon.clock(),
            vitals: daemon.vitals(),
            call_timeout: CALL_TIMEOUT,
            readiness: http::Readiness::default(),
            pages: http::PageData::new(daemon),
            tables: http::MetricsCache::new(daemon),
        };
        let (stop, stopped) = oneshot::channel();
        let mut task = JoinSet::new();
        task.spawn(server.serve(app, async { stopped.await.unwrap_or(http::ServerStopReason::Stop) }));
        Self { stop, task }
    }

    /// Stops the server gracefully and, on an upgrade, hands its socket over. Aborts it if the daemon failed (`None`).
    ///
    /// Call this after the daemon has stopped: clients that hold locks over HTTP do not know about the shutdown.
    pub(super) async fn shut_down(mut self, exit: Option<&mut DaemonExit>) {
        if let Some(exit) = exit {
            let end = if matches!(exit, DaemonExit::Stopped) {
                http::ServerStopReason::Stop
            } else {
                http::ServerStopReason::Depart
            };
            // This fails after a panic of the server, which the panic hook has logged.
            self.stop.send(end).ok();
            let listener = self.task.join_next().await.and_then(Result::ok).flatten();
            if let (DaemonExit::Departs(upgrade), Some(listener)) = (exit, listener) {
                upgrade.pass_listener(listener.listen, listener.socket);
            }
        }
        self.task.shutdown().await;
    }
}

/// Binds the configured address, reusing an inherited socket.
pub(super) fn bind(
    settings: &Settings,
    handover: Option<&mut InheritedState<HandoverState>>,
) -> Result<Option<http::Server>, http::BindError> {
    let inherited = handover
        .and_then(InheritedState::take_listener)
        .map(|(listen, socket)| http::HandoverSocket { listen, socket });
    let Some(settings) = &settings.http else {
        inherited.into_iter().for_each(http::HandoverSocket::close);
        return Ok(None);
    };
    http::Server::bind(settings, inherited).map(Some)
}

/// Returns to the `previous` listener after an `error`, or else to none. `settings` then differ from the files, so the next
/// reload tries again.
pub(super) fn fall_back(settings: &mut Settings, previous: &Settings, error: &http::BindError) -> Option<http::Server> {
    let server = bind(previous, None).ok().flatten();
    settings.http = previous.http.clone().filter(|_| server.is_some());
    if server.is_none() {
        events::http_not_listening(&error.to_string());
    }
    server
}

/// Tests whether the `new` listener could replace the `current` one. A port or path that is in use by that cannot be tried.
pub(super) fn check(new: &HttpSettings, current: Option<&HttpSettings>) -> Result<(), http::BindError> {
    let is_ours = current.is_some_and(|current| match (&current.listen, &new.listen) {
        (Listen::Tcp(current), Listen::Tcp(new)) => current.port() == new.port(),
        (current, new) => current == new,
    });
    if is_ours {
        http::Access::new(new).map(drop).map_err(http::BindError::Access)
    } else {
        http::Server::bind(new, None).map(drop)
    }
}
