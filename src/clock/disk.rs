//! A time limit for file I/O, so that a disk that hangs does not stop the daemon.

use std::io;
use std::time::Duration;

const DISK_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs blocking file I/O on another thread. After a timeout, the operation continues in the background.
pub(crate) async fn with_disk_timeout<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    match tokio::time::timeout(DISK_TIMEOUT, tokio::task::spawn_blocking(work)).await {
        Ok(joined) => joined.map_err(io::Error::other)?,
        Err(_) => Err(io::ErrorKind::TimedOut.into()),
    }
}
