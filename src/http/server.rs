use std::convert::Infallible;
use std::io;
use std::net::TcpListener as StdTcpListener;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::os::unix::net::{UnixListener as StdUnixListener, UnixStream as StdUnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum::{Extension, Router};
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

use super::access::{Access, Peer};
use super::answering::allow_options;
use super::app::App;
use crate::config::{HttpSettings, Listen};
use crate::events;

/// How many connections are open at once; more wait in the system's queue.
const CONNECTIONS: usize = 512;

/// How long a connection may take to say what it wants, and rest between two requests.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);

/// How long requests may go on when the daemon stops.
const FAREWELL: Duration = Duration::from_secs(2);

/// The same when it becomes its next version: no lease is renewed meanwhile.
const SHORT_FAREWELL: Duration = Duration::from_millis(200);

/// The pause after a connection that could not be taken: no descriptor is left, for one.
const AFTER_FAILURE: Duration = Duration::from_millis(100);

/// Why nothing can be listened on.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The address.
    #[error("cannot listen on http.listen = {address:?}: {source}{remedy}")]
    Address {
        /// As the configuration has it.
        address: String,
        /// What the system says.
        source: io::Error,
        /// What to do about it, behind a semicolon.
        remedy: &'static str,
    },
    /// The tokens or the writers.
    #[error("{0}")]
    Access(String),
}

/// A socket that listens, and whom it lets in.
#[derive(Debug)]
pub struct Server {
    listener: Listener,
    access: Arc<Access>,
    /// As the configuration has it.
    listen: String,
    /// As it is, where any free port was asked for.
    address: String,
    file: Option<SocketFile>,
}

#[derive(Debug)]
enum Listener {
    Tcp(TcpListener),
    Unix(UnixListener),
}

/// Why nobody is served any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The daemon stops.
    Stop,
    /// It becomes its next version, for which whoever connects meanwhile waits.
    Depart,
}

/// A socket that goes on listening while nobody serves.
#[derive(Debug)]
pub struct LeftOpen {
    /// Where, as the configuration has it.
    pub listen: String,
    /// It.
    pub socket: OwnedFd,
}

impl LeftOpen {
    /// Closes it, and removes its name.
    pub fn close(self) {
        drop(self.listen.strip_prefix("unix:").map(|path| SocketFile(path.into())));
    }

    /// It, if that is where to listen now; else it is closed.
    fn if_at(self, listen: &str) -> Option<Self> {
        if self.listen == listen {
            return Some(self);
        }
        self.close();
        None
    }
}

/// Removed when it is dropped.
#[derive(Debug)]
struct SocketFile(PathBuf);

impl Drop for SocketFile {
    fn drop(&mut self) {
        // It may be gone already.
        std::fs::remove_file(&self.0).ok();
    }
}

impl Server {
    /// Listens, inside a runtime. Whoever connects waits until [`Self::serve`]. What the version before has left is taken
    /// over if it is the socket that the settings ask for, and closed else.
    ///
    /// # Errors
    /// [`BindError`] names the place and the remedy.
    pub fn bind(settings: &HttpSettings, left: Option<LeftOpen>) -> Result<Self, BindError> {
        let listen = shown(&settings.listen);
        let left = left.and_then(|left| left.if_at(&listen));
        let access = Arc::new(Access::new(settings).map_err(BindError::Access)?);
        let bound = match (&settings.listen, left) {
            (Listen::Tcp(_), Some(left)) => serve_tcp(left.socket.into()),
            (Listen::Unix(path), Some(left)) => serve_unix(left.socket.into(), path),
            // The standard library sets SO_REUSEADDR, so that a restart needn't wait for old connections.
            (Listen::Tcp(address), None) => StdTcpListener::bind(address).and_then(serve_tcp),
            (Listen::Unix(path), None) => bind_unix(path).and_then(|listener| serve_unix(listener, path)),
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

    /// Serves until it is dropped or the `end` is there; then what is under way may end within two seconds, or a short
    /// moment if the daemon only becomes its next version. Gives what that one takes over.
    ///
    /// # Cancel safety
    /// Dropped, nobody new is served; connections go on until their runtime ends.
    pub async fn serve(self, app: App, end: impl Future<Output = End>) -> Option<LeftOpen> {
        events::http_listening(&self.address);
        let app = Arc::new(app);
        let tasks = TaskTracker::new();
        let router = app.clone().router(self.access.clone(), tasks.clone());
        let graceful = GracefulShutdown::new();
        let end = tokio::select! {
            never = self.accept(&router, &graceful, &tasks) => match never {},
            never = app.pages.look_on(&app.store, &app.clock) => match never {},
            end = end => end,
        };
        // They would never have enough.
        app.pages.close();
        let (left, farewell) = match end {
            End::Stop => {
                self.close();
                (None, FAREWELL)
            }
            End::Depart => (self.leave_open(), SHORT_FAREWELL),
        };
        let done = async {
            graceful.shutdown().await;
            tasks.close();
            tasks.wait().await;
        };
        tokio::time::timeout(farewell, done).await.ok();
        left
    }

    /// The name goes first: once nobody listens, another daemon may make the socket anew.
    fn close(self) {
        drop(self.file);
        drop(self.listener);
    }

    fn leave_open(self) -> Option<LeftOpen> {
        let socket = match self.listener {
            Listener::Tcp(listener) => listener.into_std().map(OwnedFd::from),
            Listener::Unix(listener) => listener.into_std().map(OwnedFd::from),
        };
        let socket = socket.ok()?;
        // Its name stays with it.
        std::mem::forget(self.file);
        Some(LeftOpen { listen: self.listen, socket })
    }

    async fn accept(&self, app: &Router, graceful: &GracefulShutdown, tasks: &TaskTracker) -> Infallible {
        let room = Arc::new(Semaphore::new(CONNECTIONS));
        loop {
            let place = room.clone().acquire_owned().await.expect("the semaphore is never closed");
            let failed = match &self.listener {
                Listener::Tcp(listener) => match listener.accept().await {
                    Ok((stream, from)) => {
                        stream.set_nodelay(true).ok();
                        tasks.spawn(converse(app, graceful, stream, Peer::Tcp(from), place));
                        None
                    }
                    Err(error) => Some(error),
                },
                Listener::Unix(listener) => {
                    match listener.accept().await.and_then(|(stream, _)| Ok((stream.peer_cred()?, stream))) {
                        Ok((by, stream)) => {
                            tasks.spawn(converse(app, graceful, stream, Peer::Unix(Uid::from_raw(by.uid())), place));
                            None
                        }
                        Err(error) => Some(error),
                    }
                }
            };
            if let Some(error) = failed {
                tracing::debug!("Cannot accept an HTTP connection: {error}");
                tokio::time::sleep(AFTER_FAILURE).await;
            }
        }
    }
}

/// Serves a connection to its end.
fn converse<S>(
    app: &Router,
    graceful: &GracefulShutdown,
    stream: S,
    peer: Peer,
    place: OwnedSemaphorePermit,
) -> impl Future<Output = ()> + use<S>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let service = ServiceBuilder::new().map_response(allow_options).layer(Extension(peer)).service(app.clone());
    let mut connection = http1::Builder::new();
    connection.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
    // Else a request whose sender closes right behind it is dropped before it is begun: a lock would stay.
    connection.half_close(true);
    let connection =
        graceful.watch(connection.serve_connection(TokioIo::new(stream), TowerToHyperService::new(service)));
    async move {
        if let Err(error) = connection.await {
            tracing::debug!("An HTTP connection ended with an error: {error}");
        }
        drop(place);
    }
}

fn shown(listen: &Listen) -> String {
    match listen {
        Listen::Tcp(address) => address.to_string(),
        Listen::Unix(path) => format!("unix:{}", path.display()),
    }
}

type Bound = (Listener, String, Option<SocketFile>);

fn serve_tcp(listener: StdTcpListener) -> io::Result<Bound> {
    listener.set_nonblocking(true)?;
    let address = shown(&Listen::Tcp(listener.local_addr()?));
    Ok((Listener::Tcp(TcpListener::from_std(listener)?), address, None))
}

fn serve_unix(listener: StdUnixListener, path: &Path) -> io::Result<Bound> {
    let file = SocketFile(path.to_owned());
    listener.set_nonblocking(true)?;
    let address = shown(&Listen::Unix(path.to_owned()));
    Ok((Listener::Unix(UnixListener::from_std(listener)?), address, Some(file)))
}

/// Whoever may open the socket is let in; what it may do is judged by who it is. A file that a daemon has left behind is
/// replaced, any other is not touched.
fn bind_unix(path: &Path) -> io::Result<StdUnixListener> {
    const FOR_ALL: u32 = 0o666;
    let listener = match StdUnixListener::bind(path) {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse && is_left_behind(path) => {
            std::fs::remove_file(path)?;
            StdUnixListener::bind(path)?
        }
        bound => bound?,
    };
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(FOR_ALL))?;
    Ok(listener)
}

fn is_left_behind(path: &Path) -> bool {
    let is_socket = std::fs::symlink_metadata(path).is_ok_and(|file| file.file_type().is_socket());
    is_socket && StdUnixStream::connect(path).is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}
