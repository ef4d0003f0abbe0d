//! Passes an established stream to the driver, which can only connect to an address.
//!
//! The address is an abstract Unix socket with a random name. It exists only while the driver connects, and accepts one
//! connection, from this process. A task then copies bytes until the driver closes its end.

use std::io;
use std::time::Duration;

use sqlx::postgres::PgConnectOptions;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, copy, sink, split};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;
use uuid::Uuid;

/// How long the TLS close notification may take to send.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Calls `open` with options that lead to `server`.
pub(super) async fn open_through<T, F>(
    server: impl AsyncRead + AsyncWrite + Send + 'static,
    options: &PgConnectOptions,
    open: impl FnOnce(PgConnectOptions) -> F,
) -> Result<T, sqlx::Error>
where
    F: Future<Output = Result<T, sqlx::Error>>,
{
    let directory = format!("\0cronlatch-{}", Uuid::new_v4());
    // Bound until `open` returns, so that no other process can take the name and receive the password.
    let listener = UnixListener::bind(format!("{directory}/.s.PGSQL.{}", options.get_port()))?;
    tokio::select! {
        opened = open(options.clone().socket(&directory)) => opened,
        error = serve(&listener, server) => Err(error.into()),
    }
}

/// Relays the first connection from this process and closes all others. Returns only on an error.
#[expect(clippy::disallowed_methods, reason = "the driver's connection owns the task, which ends when that is dropped")]
async fn serve(listener: &UnixListener, server: impl AsyncRead + AsyncWrite + Send + 'static) -> io::Error {
    let mut server = Some(server);
    loop {
        let driver = match listener.accept().await {
            Ok((driver, _)) => driver,
            Err(error) => return error,
        };
        let is_own = driver.peer_cred().is_ok_and(|peer| peer.pid() == Some(std::process::id().cast_signed()));
        if is_own && let Some(server) = server.take() {
            tokio::spawn(relay(driver, server));
        }
    }
}

/// Copies in both directions until the driver closes its end. The driver sees any failure as the end of the stream.
async fn relay(mut driver: UnixStream, server: impl AsyncRead + AsyncWrite) {
    let (mut from_driver, mut to_driver) = driver.split();
    let (mut from_server, mut to_server) = split(server);
    let upload = async {
        if copy(&mut from_driver, &mut to_server).await.is_ok() {
            timeout(CLOSE_TIMEOUT, to_server.shutdown()).await.ok();
        } else {
            // Keep accepting writes, so that the driver goes on to read the server's last error message.
            copy(&mut from_driver, &mut sink()).await.ok();
        }
    };
    let download = async {
        if let Err(error) = copy(&mut from_server, &mut to_driver).await {
            tracing::debug!("The TLS connection to the database ended: {error}");
        }
        to_driver.shutdown().await.ok();
        std::future::pending().await
    };
    tokio::select! {
        () = upload => {}
        () = download => {}
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, duplex};

    use super::*;

    #[tokio::test]
    async fn the_relay_ends_with_the_driver_even_if_the_server_is_silent() {
        let (driver, relayed) = UnixStream::pair().unwrap();
        let (_server, stream) = duplex(64);
        drop(driver);
        assert!(timeout(Duration::from_secs(30), relay(relayed, stream)).await.is_ok());
    }

    #[tokio::test]
    async fn the_driver_reads_the_last_message_of_a_server_that_has_closed() {
        let (mut driver, relayed) = UnixStream::pair().unwrap();
        let (mut server, stream) = duplex(64);
        server.write_all(b"FATAL").await.unwrap();
        drop(server);
        let query = async move {
            driver.write_all(b"query").await.unwrap();
            let mut answer = String::new();
            driver.read_to_string(&mut answer).await.unwrap();
            answer
        };
        assert_eq!(tokio::join!(relay(relayed, stream), query).1, "FATAL");
    }
}
