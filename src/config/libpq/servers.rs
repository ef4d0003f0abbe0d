//! The servers that a URL lists, and the kind of server that it accepts.

use std::net::IpAddr;
use std::path::Path;

use super::Diagnostic;
use super::parameters::{Parameter, Parameters};

const DEFAULT_PORT: u16 = 5432;

/// Where Debian's and the upstream builds of PostgreSQL put their sockets.
const DEFAULT_SOCKET_DIRECTORIES: [&str; 2] = ["/var/run/postgresql", "/tmp"];

/// The size of `sun_path`, without the final NUL.
const MAX_SOCKET_PATH: usize = 107;

/// One entry of the `host`, `hostaddr` and `port` lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Server {
    /// A host name, an IP address or a socket directory.
    pub(crate) host: Option<String>,
    /// Replaces the lookup of `host`, which still names the server in its certificate and in `.pgpass`.
    pub(crate) hostaddr: Option<IpAddr>,
    pub(crate) port: u16,
}

/// Where to reach a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    /// A host name or an IP address.
    Tcp(String),
    /// The directory of a Unix socket. An abstract one starts with NUL.
    Socket(String),
}

impl Server {
    /// Without a host, this looks for the socket on each call, because the server may start after the daemon.
    pub(crate) fn address(&self) -> Address {
        match (self.hostaddr, &self.host) {
            (Some(address), _) => Address::Tcp(address.to_string()),
            (None, Some(host)) if host.starts_with('/') => Address::Socket(host.clone()),
            (None, Some(host)) if host.starts_with('@') => Address::Socket(host.replacen('@', "\0", 1)),
            (None, Some(host)) => Address::Tcp(host.clone()),
            (None, None) => DEFAULT_SOCKET_DIRECTORIES
                .into_iter()
                .find(|directory| Path::new(&self.socket_path(directory)).exists())
                .map_or_else(|| Address::Tcp("localhost".to_owned()), |found| Address::Socket(found.to_owned())),
        }
    }

    pub(crate) fn socket_path(&self, directory: &str) -> String {
        format!("{directory}/.s.PGSQL.{}", self.port)
    }

    /// Names the server in a message.
    pub(crate) fn describe(&self) -> String {
        let (Address::Tcp(place) | Address::Socket(place)) = self.address();
        format!("{} port {}", place.replace('\0', "@"), self.port)
    }
}

pub(super) fn resolve(parameters: &Parameters<'_>) -> Result<Vec<Server>, Diagnostic> {
    let host = parameters.non_empty("host");
    // Unlike in libpq, the URL's host is preferred to PGHOSTADDR.
    let uses_hostaddr = parameters.is_in_url("hostaddr") || !parameters.is_in_url("host");
    let hosts = list(host, parse_host, "use a host name, an IP address or an absolute socket directory")?;
    let addresses = parameters.non_empty("hostaddr").filter(|_| uses_hostaddr);
    let addresses = list(addresses, |text| text.parse().ok(), "use an IP address; a name belongs in `host`")?;
    let parse_port = |text: &str| text.trim().parse().ok().filter(|port: &u16| *port != 0);
    let ports = list(parameters.non_empty("port"), parse_port, "use a number from 1 to 65535")?;

    let count = hosts.len().max(addresses.len()).max(1);
    let setting = parameters.setting;
    if [hosts.len(), addresses.len()].iter().any(|length| ![0, count].contains(length)) {
        let message = format!("the `host` and `hostaddr` lists of `{setting}` differ in length");
        return Err(Diagnostic::new(message, "give one address for each host"));
    }
    if ![0, 1, count].contains(&ports.len()) {
        let message = format!("the `host` and `port` lists of `{setting}` differ in length");
        return Err(Diagnostic::new(message, "give one port, or one for each host"));
    }
    let server = |index: usize| Server {
        host: hosts.get(index).cloned().flatten(),
        hostaddr: addresses.get(index).copied().flatten(),
        port: ports.get(index).or(ports.first()).copied().flatten().unwrap_or(DEFAULT_PORT),
    };
    let servers: Vec<_> = (0..count).map(server).collect();
    let is_too_long = |server: &Server| matches!(server.address(), Address::Socket(directory) if server.socket_path(&directory).len() > MAX_SOCKET_PATH);
    if servers.iter().any(is_too_long) {
        let message = format!("the socket path in `{setting}` is longer than {MAX_SOCKET_PATH} bytes");
        return Err(Diagnostic::new(message, "use a shorter directory"));
    }
    Ok(servers)
}

/// Parses a comma-separated list. An empty entry selects the default.
fn list<T>(
    given: Option<Parameter>,
    parse: impl Fn(&str) -> Option<T>,
    remedy: &str,
) -> Result<Vec<Option<T>>, Diagnostic> {
    let Some(given) = given else { return Ok(Vec::new()) };
    let entry = |text: &str| (!text.is_empty()).then(|| parse(text).ok_or_else(|| given.invalid(remedy))).transpose();
    given.value.split(',').map(entry).collect()
}

fn parse_host(text: &str) -> Option<String> {
    let text = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    let is_name = |name: &str| name.chars().all(|c| c.is_alphanumeric() || matches!(c, '.' | '-' | '_'));
    let (address, zone) = text.split_once('%').unwrap_or((text, ""));
    let is_valid = if text.starts_with(['/', '@']) {
        !text.contains(char::is_control)
    } else {
        is_name(text) || address.parse::<IpAddr>().is_ok() && is_name(zone)
    };
    is_valid.then(|| text.to_owned())
}

/// `target_session_attrs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionAttributes {
    /// No server is rejected. `among_several` is whether the URL lists more than one.
    Any {
        among_several: bool,
    },
    ReadWrite,
    ReadOnly,
    Primary,
    Standby,
    PreferStandby,
}

impl SessionAttributes {
    /// With several servers the default is `read-write`. libpq's `any` would leave a daemon on a standby for good.
    pub(super) fn resolve(parameters: &Parameters<'_>, servers: &[Server]) -> Result<Self, Diagnostic> {
        let among_several = servers.len() > 1;
        let choices = [
            ("any", Self::Any { among_several }),
            ("read-write", Self::ReadWrite),
            ("read-only", Self::ReadOnly),
            ("primary", Self::Primary),
            ("standby", Self::Standby),
            ("prefer-standby", Self::PreferStandby),
        ];
        let default = if among_several { Self::ReadWrite } else { Self::Any { among_several } };
        Ok(parameters.keyword("target_session_attrs", &choices)?.unwrap_or(default))
    }

    /// Returns why a server with these properties is unsuitable, if it is.
    pub(crate) fn mismatch(self, is_standby: bool, is_read_only: bool) -> Option<&'static str> {
        match self {
            Self::ReadWrite | Self::Primary if is_standby => Some("the server is a standby, and a primary is required"),
            Self::ReadWrite if is_read_only => Some("the session is read-only, and a writable one is required"),
            Self::ReadOnly if !is_read_only => Some("the session is writable, which `target_session_attrs` rules out"),
            Self::Standby | Self::PreferStandby if !is_standby => {
                Some("the server is a primary, which `target_session_attrs` rules out")
            }
            _ => None,
        }
    }

    pub(super) fn warning(self) -> Option<Diagnostic> {
        let finds_writable = matches!(self, Self::Any { among_several: false } | Self::ReadWrite | Self::Primary);
        (!finds_writable).then(|| {
            let message = "this `target_session_attrs` can select a read-only server, on which no job can run";
            Diagnostic::new(message, "use `target_session_attrs=read-write`")
        })
    }
}
