//! A TCP proxy that injects faults between a client and a real server.

use std::net::{SocketAddr, TcpListener as StdListener};
use std::ops::Deref;
use std::thread::{self, JoinHandle};

use cronlatch::selftest::proxy;
#[allow(unused_imports, reason = "not every suite names them")]
pub use cronlatch::selftest::proxy::Mode;
use cronlatch::store::Server;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

/// A running proxy; connections are reset when it is dropped.
#[derive(Debug)]
pub struct Proxy {
    address: SocketAddr,
    proxy: proxy::Proxy,
    /// Dropping this stops the thread.
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Proxy {
    /// Listens on a free port of 127.0.0.1 and forwards to `server`.
    ///
    /// The proxy has its own thread and runtime, so a blocking test does not stall it.
    pub fn to(server: SocketAddr) -> Self {
        let listener = StdListener::bind(("127.0.0.1", 0)).expect("bind a free port");
        let address = listener.local_addr().expect("the listener is bound");
        listener.set_nonblocking(true).expect("make the socket non-blocking");
        let proxy = proxy::Proxy::to(Server::Tcp(server.ip().to_string(), server.port()));
        let (stop, stopped) = oneshot::channel::<()>();
        let served = proxy.clone();
        let thread = thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("build a runtime");
            runtime.block_on(async {
                let listener = TcpListener::from_std(listener).expect("register the listener with the runtime");
                tokio::select! {
                    ended = served.serve(&listener) => panic!("the proxy can't accept: {ended:?}"),
                    _ = stopped => {}
                }
            });
        });
        Self { address, proxy, stop: Some(stop), thread: Some(thread) }
    }

    /// A proxy to a port of 127.0.0.1.
    pub fn to_port(port: u16) -> Self {
        Self::to(SocketAddr::from(([127, 0, 0, 1], port)))
    }

    /// The listening address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Rewrites the URL of a server on 127.0.0.1 to connect through the proxy.
    pub fn url(&self, url: &str) -> String {
        let (before, after) = url.split_once("127.0.0.1:").expect("the URL names 127.0.0.1 and a port");
        let rest = after.trim_start_matches(|c: char| c.is_ascii_digit());
        format!("{before}{}{rest}", self.address)
    }
}

impl Deref for Proxy {
    type Target = proxy::Proxy;

    fn deref(&self) -> &proxy::Proxy {
        &self.proxy
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        drop(self.stop.take());
        let ended = self.thread.take().map(JoinHandle::join);
        assert!(thread::panicking() || matches!(ended, Some(Ok(()))), "the proxy panicked");
    }
}
