//! Binds the listening socket, serves connections and shuts down gracefully.

mod mount;

use std::io;
use std::net::TcpListener as StdTcpListener;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::os::unix::net::{UnixListener as StdUnixListener, UnixStream as StdUnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::graceful::GracefulShutdown;
use hyper_util::service::TowerToHyperService;
use rustix::process::Uid;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::task::TaskTracker;
use tower::ServiceBuilder;

use self::mount::Mount;
use super::app::App;
use super::auth::{Access, Peer};
use super::middleware::allow_options;
use super::router::build_router;
use crate::config::{HttpSettings, Listen};
use crate::events;

/// Further connections wait in the kernel's listen queue.
const MAX_CONNECTIONS: usize = 512;

/// The time allowed for sending the request headers, which also limits idle time between requests.
const HEADER_TIMEOUT: Duration = Duration::from_secs(30);

/// How long active requests can continue when the daemon stops.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(2);

/// The same during an upgrade. It is short because no lease is renewed in the meantime.
const UPGRADE_GRACE: Duration = Duration::from_millis(200);

/// The delay after a failed `accept`, for example when file descriptors are exhausted.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// An error from [`Server::bind`].
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The address cannot be bound.
    #[error("cannot listen on http.listen = {address:?}: {source}{remedy}")]
    Address {
        /// The configured address.
        address: String,
        /// The operating system error.
        source: io::Error,
        /// A suggested fix that starts with a semicolon, or an empty string.
        remedy: &'static str,
    },
    /// The token file or `http.writers` is invalid.
    #[error("{0}")]
    Access(String),
}

/// A listening socket and its access policy.
#[derive(Debug)]
pub struct Server {
    listener: Listener,
    access: Arc<Access>,
    listen: String,
    /// The bound address, which differs from `listen` if that specifies port 0.
    address: String,
    file: Option<SocketFile>,
}

#[derive(Debug)]
enum Listener {
    Tcp(TcpListener),
    Unix(UnixListener),
}

/// Why the server stops serving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerStopReason {
    /// The daemon is shutting down.
    Stop,
    /// The daemon is upgrading. The socket stays open, and new connections wait for the next version.
    Depart,
}

/// A listening socket that stays open across an upgrade.
#[derive(Debug)]
pub struct HandoverSocket {
    /// The configured address.
    pub listen: String,
    /// The socket's file descriptor.
    pub socket: OwnedFd,
}

impl HandoverSocket {
    /// Closes the socket and, for a Unix socket, removes its file.
    pub fn close(self) {
        drop(self.listen.strip_prefix("unix:").map(|path| SocketFile(path.into())));
    }

    /// Returns the socket if it is for the address `listen`, and closes it otherwise.
    fn reuse_for(self, listen: &str) -> Option<Self> {
        if self.listen == listen {
            return Some(self);
        }
        self.close();
        None
    }
}

/// The path of a Unix socket, removed on drop.
#[derive(Debug)]
struct SocketFile(PathBuf);

impl Drop for SocketFile {
    fn drop(&mut self) {
        // The file may already have been removed.
        std::fs::remove_file(&self.0).ok();
    }
}

impl Server {
    /// Starts listening. Connections wait until [`Self::serve`] is called. Must be called within a tokio runtime.
    ///
    /// A socket `inherited` from the previous version is reused if it is for the configured address, and closed
    /// otherwise.
    pub fn bind(settings: &HttpSettings, inherited: Option<HandoverSocket>) -> Result<Self, BindError> {
        let listen = format_address(&settings.listen);
        let inherited = inherited.and_then(|inherited| inherited.reuse_for(&listen));
        let access = Arc::new(Access::new(settings).map_err(BindError::Access)?);
        let bound = match (&settings.listen, inherited) {
            (Listen::Tcp(_), Some(inherited)) => register_tcp(inherited.socket.into()),
            (Listen::Unix(path), Some(inherited)) => register_unix(inherited.socket.into(), path),
            // The standard library sets SO_REUSEADDR, so a restart does not have to wait for old connections.
            (Listen::Tcp(address), None) => StdTcpListener::bind(address).and_then(register_tcp),
            (Listen::Unix(path), None) => bind_unix(path).and_then(|listener| register_unix(listener, path)),
        };
        let (listener, address, file) = bound.map_err(|source| {
            let remedy = match source.kind() {
                io::ErrorKind::AddrInUse => "; choose another address, or stop the process that is using this one",
                io::ErrorKind::NotFound => "; create the directory, for example with `RuntimeDirectory=` in the unit",
                io::ErrorKind::PermissionDenied => "; choose an address that the daemon's user can bind to",
                _ => "",
            };
            BindError::Address { address: listen.clone(), source, remedy }
        })?;
        Ok(Self { listener, access, listen, address, file })
    }

    /// Serves requests until `stop` completes, then gives active requests two seconds to finish, or 200 ms during an
    /// upgrade. For an upgrade, returns the socket to pass to the next version.
    ///
    /// If the future is dropped, no more connections are accepted. Open ones continue until the runtime shuts down.
    pub async fn serve(self, app: App, stop: impl Future<Output = ServerStopReason>) -> Option<HandoverSocket> {
        events::http_listening(&self.address);
        self.access.follow_reloads(app.pages.job_sets());
        let (api, ui) = app.into_states(self.access.clone());
        let tasks = TaskTracker::new();
        let mount = Mount { router: build_router(&api, &ui, tasks.clone()), access: self.access.clone() };
        let graceful = GracefulShutdown::new();
        let reason = tokio::select! {
            never = self.accept(&mount, &graceful, &tasks) => match never {},
            never = ui.data.poller.run(&ui.store, &ui.clock, || ui.data.plan()) => match never {},
            never = ui.auth.sign_outs.run(&ui.store) => match never {},
            never = self.access.report_token_file(&ui.store, &ui.host) => match never {},
            never = api.refusals.run(&api.store) => match never {},
            reason = stop => reason,
        };
        // Event streams never end by themselves and would use up the grace period.
        ui.data.close_streams.cancel();
        let (socket, grace) = match reason {
            ServerStopReason::Stop => {
                self.close();
                (None, SHUTDOWN_GRACE)
            }
            ServerStopReason::Depart => (self.into_handover_socket(), UPGRADE_GRACE),
        };
        let done = async {
            graceful.shutdown().await;
            tasks.close();
            tasks.wait().await;
        };
        tokio::time::timeout(grace, done).await.ok();
        api.refusals.flush(&api.store, grace).await;
        socket
    }

    /// Removes the file first, because another daemon can recreate it as soon as the listener is closed.
    fn close(self) {
        drop(self.file);
        drop(self.listener);
    }

    fn into_handover_socket(self) -> Option<HandoverSocket> {
        let socket = match self.listener {
            Listener::Tcp(listener) => listener.into_std().map(OwnedFd::from),
            Listener::Unix(listener) => listener.into_std().map(OwnedFd::from),
        };
        let socket = socket.ok()?;
        // The next version still needs the socket file.
        std::mem::forget(self.file);
        Some(HandoverSocket { listen: self.listen, socket })
    }

    async fn accept(&self, mount: &Mount, graceful: &GracefulShutdown, tasks: &TaskTracker) -> ! {
        let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        loop {
            let permit = permits.clone().acquire_owned().await.expect("the semaphore is never closed");
            let accepted = match &self.listener {
                Listener::Tcp(listener) => listener.accept().await.map(|(stream, address)| {
                    stream.set_nodelay(true).ok();
                    tasks.spawn(connection_task(mount, graceful, stream, Peer::Tcp(address), permit));
                }),
                Listener::Unix(listener) => listener.accept().await.and_then(|(stream, _)| {
                    let peer = Peer::Unix(Uid::from_raw(stream.peer_cred()?.uid()));
                    tasks.spawn(connection_task(mount, graceful, stream, peer, permit));
                    Ok(())
                }),
            };
            if let Err(error) = accepted {
                tracing::debug!("Cannot accept an HTTP connection: {error}");
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
}

fn connection_task<S>(
    mount: &Mount,
    graceful: &GracefulShutdown,
    stream: S,
    peer: Peer,
    permit: OwnedSemaphorePermit,
) -> impl Future<Output = ()> + use<S>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mount = mount.clone();
    let handle = move |request: Request<Incoming>| mount.clone().handle(request.map(Body::new));
    let service = ServiceBuilder::new().map_response(allow_options).layer(Extension(peer)).service_fn(handle);
    let mut connection = http1::Builder::new();
    connection.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT);
    // Otherwise a request is dropped if the client closes right after sending it, and a release would be lost.
    connection.half_close(true);
    let connection =
        graceful.watch(connection.serve_connection(TokioIo::new(stream), TowerToHyperService::new(service)));
    async move {
        if let Err(error) = connection.await {
            tracing::debug!("An HTTP connection ended with an error: {error}");
        }
        drop(permit);
    }
}

fn format_address(listen: &Listen) -> String {
    match listen {
        Listen::Tcp(address) => address.to_string(),
        Listen::Unix(path) => format!("unix:{}", path.display()),
    }
}

type Bound = (Listener, String, Option<SocketFile>);

fn register_tcp(listener: StdTcpListener) -> io::Result<Bound> {
    listener.set_nonblocking(true)?;
    let address = format_address(&Listen::Tcp(listener.local_addr()?));
    Ok((Listener::Tcp(TcpListener::from_std(listener)?), address, None))
}

fn register_unix(listener: StdUnixListener, path: &Path) -> io::Result<Bound> {
    let file = SocketFile(path.to_owned());
    listener.set_nonblocking(true)?;
    let address = format_address(&Listen::Unix(path.to_owned()));
    Ok((Listener::Unix(UnixListener::from_std(listener)?), address, Some(file)))
}

/// Binds a socket that every user can open, because access is decided by peer credentials. A stale socket is replaced;
/// any other file is left alone.
fn bind_unix(path: &Path) -> io::Result<StdUnixListener> {
    const WORLD_WRITABLE: u32 = 0o666;
    let listener = match StdUnixListener::bind(path) {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse && is_stale_socket(path) => {
            std::fs::remove_file(path)?;
            StdUnixListener::bind(path)?
        }
        bound => bound?,
    };
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(WORLD_WRITABLE))?;
    Ok(listener)
}

fn is_stale_socket(path: &Path) -> bool {
    let is_socket = std::fs::symlink_metadata(path).is_ok_and(|file| file.file_type().is_socket());
    is_socket && StdUnixStream::connect(path).is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}
