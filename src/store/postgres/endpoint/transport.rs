//! Connects to one address, trying TLS and plain text in the order that libpq does.

use std::io;
use std::net::SocketAddr;

use rustix::net::sockopt;
use sqlx::postgres::PgConnectOptions;
use tokio::net::TcpStream;

use super::{Session, relay, tls};
use crate::config::libpq::{ConnectionSettings, Server, TcpSettings, TlsMode};

/// One address of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Tcp(SocketAddr),
    /// The directory of a Unix socket.
    Socket(String),
}

pub(super) async fn connect<T: Session>(
    settings: &ConnectionSettings,
    server: &Server,
    target: &Target,
    options: PgConnectOptions,
) -> Result<T, sqlx::Error> {
    let options = options.port(server.port);
    let address = match target {
        // libpq ignores sslmode for Unix sockets.
        Target::Socket(directory) => return T::start(options.socket(directory)).await,
        Target::Tcp(address) => *address,
    };
    let plain = || connect_plain(address, settings.tcp, &options);
    let encrypted = || connect_encrypted(address, settings, server, &options);
    match settings.tls.mode {
        TlsMode::Disable => plain().await,
        TlsMode::Allow => match plain().await {
            Err(first) if rejects_transport(&first) => encrypted().await.transpose().unwrap_or(Err(first)),
            result => result,
        },
        TlsMode::Prefer => match encrypted().await {
            Ok(Some(session)) => Ok(session),
            Ok(None) => plain().await,
            // If the server also rejects plain text, the first error is the one to fix.
            Err(first) if rejects_transport(&first) => {
                plain().await.map_err(|second| if rejects_transport(&second) { first } else { second })
            }
            Err(error) => Err(error),
        },
        TlsMode::Require | TlsMode::VerifyCa | TlsMode::VerifyFull => encrypted().await?.ok_or_else(|| {
            let origin = &settings.tls.mode_origin;
            tls::error(format!(
                "the server does not support TLS, which {origin} requires; set `ssl = on` on the server"
            ))
        }),
    }
}

async fn connect_plain<T: Session>(
    address: SocketAddr,
    tcp: TcpSettings,
    options: &PgConnectOptions,
) -> Result<T, sqlx::Error> {
    // The driver cannot set socket options or take an IPv6 zone. Otherwise it is cheaper to let it connect.
    if tcp == TcpSettings::default() && !matches!(address, SocketAddr::V6(address) if address.scope_id() != 0) {
        // The driver reads PGHOSTADDR and PGHOST itself, so both must be replaced.
        return T::start(options.clone().host(&address.ip().to_string()).hostaddr(address.ip())).await;
    }
    relay::open_through(open_socket(address, tcp).await?, options, T::start).await
}

/// Returns `None` if the server has no TLS.
async fn connect_encrypted<T: Session>(
    address: SocketAddr,
    settings: &ConnectionSettings,
    server: &Server,
    options: &PgConnectOptions,
) -> Result<Option<T>, sqlx::Error> {
    let socket = open_socket(address, settings.tcp).await?;
    let Some(stream) = tls::negotiate(socket, &settings.tls, server).await? else { return Ok(None) };
    relay::open_through(stream, options, T::start).await.map(Some)
}

async fn open_socket(address: SocketAddr, tcp: TcpSettings) -> io::Result<TcpStream> {
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    sockopt::set_socket_keepalive(&socket, tcp.keepalives)?;
    tcp.keepalives_idle.map(|idle| sockopt::set_tcp_keepidle(&socket, idle)).transpose()?;
    tcp.keepalives_interval.map(|interval| sockopt::set_tcp_keepintvl(&socket, interval)).transpose()?;
    tcp.keepalives_count.map(|count| sockopt::set_tcp_keepcnt(&socket, count)).transpose()?;
    tcp.user_timeout_ms.map(|timeout| sockopt::set_tcp_user_timeout(&socket, timeout)).transpose()?;
    Ok(socket)
}

/// Whether the other transport may succeed: TLS failed, or `pg_hba.conf` (28000) or PgBouncer (08P01) refused this one.
fn rejects_transport(error: &sqlx::Error) -> bool {
    match error {
        sqlx::Error::Tls(_) => true,
        sqlx::Error::Database(error) => matches!(error.code().as_deref(), Some("28000" | "08P01")),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn socket_options_reach_the_socket() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let tcp = TcpSettings {
            keepalives: true,
            keepalives_idle: Some(Duration::from_secs(31)),
            keepalives_interval: Some(Duration::from_secs(7)),
            keepalives_count: Some(4),
            user_timeout_ms: Some(9_000),
        };
        let socket = open_socket(listener.local_addr().unwrap(), tcp).await.unwrap();
        let actual = TcpSettings {
            keepalives: sockopt::socket_keepalive(&socket).unwrap(),
            keepalives_idle: sockopt::tcp_keepidle(&socket).ok(),
            keepalives_interval: sockopt::tcp_keepintvl(&socket).ok(),
            keepalives_count: sockopt::tcp_keepcnt(&socket).ok(),
            user_timeout_ms: sockopt::tcp_user_timeout(&socket).ok(),
        };
        assert_eq!(actual, tcp);
    }
}
