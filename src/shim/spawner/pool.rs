//! Keeps idle shims for reuse. Dropping one closes its channel, which makes it exit.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::channel::ShimChannel;
use super::monitor::ServerSocket;
use crate::clock::BootInstant;

/// Each idle shim uses about 100 KiB of private memory.
const MAX_IDLE_SHIMS: usize = 64;

const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, Default)]
pub(super) struct ShimPool(Arc<Mutex<Vec<IdleShim>>>);

#[derive(Debug)]
struct IdleShim {
    channel: ShimChannel,
    /// The fork server that forked the shim.
    server: ServerSocket,
    since: BootInstant,
}

impl ShimPool {
    /// Takes an idle shim of `server`. Shims of a dead fork server are dropped, because it can no longer clean up after
    /// them.
    pub(super) fn take(&self, server: &ServerSocket) -> Option<ShimChannel> {
        let mut idle = self.0.lock();
        idle.retain(|idle| Arc::ptr_eq(&idle.server, server));
        idle.pop().map(|idle| idle.channel)
    }

    pub(super) fn expire(&self) {
        let now = BootInstant::now();
        self.0.lock().retain(|idle| now.since(idle.since) < IDLE_TIMEOUT);
    }

    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }

    /// Adds a shim, or drops it if the pool is full.
    pub(super) fn put(&self, channel: ShimChannel, server: ServerSocket) {
        let mut idle = self.0.lock();
        if idle.len() < MAX_IDLE_SHIMS {
            idle.push(IdleShim { channel, server, since: BootInstant::now() });
        }
    }
}
