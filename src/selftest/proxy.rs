//! A TCP proxy that injects network faults between clients and a real server.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf, split};
use tokio::net::{TcpListener, TcpStream, UnixStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::store::Server;

/// How the proxy treats traffic, on existing and new connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Forwards everything.
    Ok,
    /// Delays each chunk by this long, in both directions.
    Delay(Duration),
    /// Accepts connections but neither forwards nor closes, like a firewall that drops packets.
    Stall,
    /// Forwards requests but withholds responses, so a statement executes without the client learning of it.
    StallDown,
    /// Resets all connections immediately, including new ones.
    Reset,
    /// Forwards this many more bytes to the server, summed over all connections, then resets them. This can leave the
    /// outcome of a commit unknown.
    CutAfter(usize),
}

/// A fault-injecting proxy. Clones share their state.
#[derive(Clone, Debug)]
pub struct Proxy {
    /// Read for each new connection.
    server: Arc<watch::Sender<Server>>,
    /// Written by [`Self::set`], and by connections as they count the bytes of [`Mode::CutAfter`].
    mode: Arc<watch::Sender<Mode>>,
    open_connections: Arc<AtomicUsize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    ToServer,
    ToClient,
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

impl Proxy {
    /// Creates a proxy for `server` in [`Mode::Ok`]. Call [`Self::serve`] to run it.
    pub fn to(server: Server) -> Self {
        Self {
            server: Arc::new(watch::Sender::new(server)),
            mode: Arc::new(watch::Sender::new(Mode::Ok)),
            open_connections: Arc::default(),
        }
    }

    /// Changes the mode.
    pub fn set(&self, mode: Mode) {
        self.mode.send_replace(mode);
    }

    /// Sends new connections to another server.
    pub fn redirect(&self, server: Server) {
        self.server.send_replace(server);
    }

    /// Returns the current mode. For [`Mode::CutAfter`], this shows the remaining bytes.
    pub fn mode(&self) -> Mode {
        *self.mode.borrow()
    }

    /// Returns the number of open connections.
    pub fn connections(&self) -> usize {
        self.open_connections.load(Ordering::SeqCst)
    }

    /// Forwards connections until accepting one fails. Dropping the future resets all connections.
    pub async fn serve(&self, listener: &TcpListener) -> io::Result<()> {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                accepted = listener.accept() => drop(connections.spawn(self.clone().forward(accepted?.0))),
                Some(_) = connections.join_next() => {}
            }
        }
    }

    /// Forwards one connection. It ends with a reset unless both sides closed it.
    async fn forward(self, client: TcpStream) {
        // With zero linger, dropping the socket sends RST and discards unsent data.
        client.set_zero_linger().ok();
        client.set_nodelay(true).ok();
        if self.mode() == Mode::Reset {
            return;
        }
        let Ok(server) = self.connect().await else { return };
        self.open_connections.fetch_add(1, Ordering::SeqCst);
        let _guard = ConnectionGuard(&self.open_connections);
        let (from_client, to_client) = split(client);
        let (from_server, to_server) = split(server);
        let both = async {
            tokio::join!(
                self.pump(Direction::ToServer, from_client, to_server),
                self.pump(Direction::ToClient, from_server, to_client)
            )
        };
        tokio::select! {
            _ = both => {}
            _ = self.wait_for_mode(|mode| *mode == Mode::Reset) => {}
        }
    }

    async fn connect(&self) -> io::Result<Box<dyn Stream>> {
        let server = self.server.borrow().clone();
        Ok(match &server {
            Server::Tcp(host, port) => {
                let server = TcpStream::connect((host.as_str(), *port)).await?;
                server.set_nodelay(true)?;
                server.set_zero_linger()?;
                Box::new(server)
            }
            Server::Unix(path) => Box::new(UnixStream::connect(path).await?),
        })
    }

    /// Copies one direction and passes on its end of file.
    async fn pump(&self, direction: Direction, mut from: ReadHalf<impl AsyncRead>, mut to: WriteHalf<impl AsyncWrite>) {
        let mut buffer = vec![0; 64 * 1024];
        loop {
            let read = from.read(&mut buffer).await.unwrap_or(0);
            self.wait_until_open(direction).await;
            let passed = if direction == Direction::ToServer { self.take_budget(read) } else { read };
            if to.write_all(&buffer[..passed]).await.is_err() {
                return;
            }
            if read == 0 {
                to.shutdown().await.ok();
                return;
            }
            if passed < read {
                self.set(Mode::Reset);
            }
        }
    }

    /// Waits while the mode stalls or delays this direction.
    async fn wait_until_open(&self, direction: Direction) {
        let is_open =
            |mode: &Mode| *mode != Mode::Stall && !(*mode == Mode::StallDown && direction == Direction::ToClient);
        if let Mode::Delay(by) = self.wait_for_mode(is_open).await {
            tokio::time::sleep(by).await;
        }
    }

    async fn wait_for_mode(&self, condition: impl FnMut(&Mode) -> bool) -> Mode {
        // `self` owns the sender, so the wait cannot fail.
        self.mode.subscribe().wait_for(condition).await.map_or(Mode::Ok, |mode| *mode)
    }

    /// Returns how many of `offered` bytes may be sent to the server, and deducts them from the `CutAfter` budget.
    fn take_budget(&self, offered: usize) -> usize {
        let mut passed = offered;
        self.mode.send_if_modified(|mode| {
            let Mode::CutAfter(left) = mode else { return false };
            passed = offered.min(*left);
            *left -= passed;
            true
        });
        passed
    }
}

/// Decrements the connection count on drop, so that cancellation is covered too.
struct ConnectionGuard<'a>(&'a AtomicUsize);

impl Drop for ConnectionGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}
