//! The `sd_notify(3)` protocol. It is implemented here because a send must time out rather than block the daemon.

use std::ffi::OsString;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::{Duration, Instant};
use std::{env, io};

use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};

const SEND_TIMEOUT: Duration = Duration::from_millis(100);

/// systemd does not truncate the status itself.
const MAX_STATUS_CHARS: usize = 256;

/// Sends state changes to the service manager that started the daemon.
///
/// The manager's variables stay in this process's environment. The fork server, and therefore each job, starts without them.
#[derive(Debug)]
pub struct SystemdNotifier {
    socket: Option<(UnixDatagram, SocketAddr)>,
    watchdog_interval: Option<Duration>,
    status: Mutex<String>,
    fed_at: Mutex<Option<Instant>>,
}

impl SystemdNotifier {
    /// Uses `NOTIFY_SOCKET`. If that is not set, all notifications are discarded.
    pub fn from_environment() -> Self {
        Self::from_variables(|name| env::var_os(name), std::process::id())
    }

    fn from_variables(variable: impl Fn(&str) -> Option<OsString>, own_pid: u32) -> Self {
        let socket = variable("NOTIFY_SOCKET").and_then(|address| {
            let log =
                |error| tracing::debug!("Cannot use the service manager's notification socket {address:?}: {error}");
            open_socket(&address).map_err(log).ok()
        });
        let number = |name| variable(name)?.to_str()?.parse::<u64>().ok();
        // The watchdog may be meant for a parent process.
        let is_ours = variable("WATCHDOG_PID").is_none() || number("WATCHDOG_PID") == Some(own_pid.into());
        let watchdog_interval = number("WATCHDOG_USEC").filter(|usec| is_ours && *usec > 0).map(Duration::from_micros);
        Self { socket, watchdog_interval, status: Mutex::default(), fed_at: Mutex::default() }
    }

    /// Reports that startup or a reload is complete.
    pub fn ready(&self) {
        self.send("READY=1");
    }

    /// Reports that a reload has begun. [`Self::ready`] ends it.
    pub fn reloading(&self) {
        // systemd 253 uses the time to distinguish this reload from an earlier one.
        let now = clock_gettime(ClockId::Monotonic);
        self.send(&format!("RELOADING=1\nMONOTONIC_USEC={}", now.tv_sec * 1_000_000 + now.tv_nsec / 1_000));
    }

    pub(crate) fn stopping(&self) {
        self.send("STOPPING=1");
    }

    /// Asks systemd not to time out the current start or stop for this long.
    pub(crate) fn extend_timeout(&self, by: Duration) {
        self.send(&format!("EXTEND_TIMEOUT_USEC={}", by.as_micros()));
    }

    /// Sets the line that `systemctl status` shows, if it has changed.
    pub(crate) fn status(&self, line: &str) {
        let line: String = line.chars().map(|c| if c.is_control() { ' ' } else { c }).take(MAX_STATUS_CHARS).collect();
        let mut status = self.status.lock();
        if *status != line {
            self.send(&format!("STATUS={line}"));
            *status = line;
        }
    }

    /// Sends a keep-alive, at most four times per watchdog interval.
    pub(crate) fn feed_watchdog(&self) {
        let Some(interval) = self.watchdog_interval else { return };
        let mut fed_at = self.fed_at.lock();
        if fed_at.is_none_or(|at| at.elapsed() >= interval / 4) {
            *fed_at = Some(Instant::now());
            self.send("WATCHDOG=1");
        }
    }

    /// A failure needs no handling: systemd acts on its own timeouts.
    fn send(&self, message: &str) {
        let Some((socket, address)) = &self.socket else { return };
        if let Err(error) = socket.send_to_addr(message.as_bytes(), address) {
            tracing::debug!("Cannot send {message:?} to the service manager: {error}");
        }
    }
}

fn open_socket(address: &OsString) -> io::Result<(UnixDatagram, SocketAddr)> {
    let address = match address.as_bytes() {
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        [b'/', ..] => SocketAddr::from_pathname(address)?,
        _ => return Err(io::Error::other("NOTIFY_SOCKET is neither an absolute path nor an abstract socket name")),
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    Ok((socket, address))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notifier(variables: &[(&str, &str)]) -> SystemdNotifier {
        let find = |name: &str| variables.iter().find(|(known, _)| *known == name);
        SystemdNotifier::from_variables(|name| find(name).map(|(_, value)| value.into()), 7)
    }

    fn received(socket: &UnixDatagram) -> Vec<String> {
        socket.set_nonblocking(true).unwrap();
        let mut bytes = [0; 1024];
        let next = || socket.recv(&mut bytes).ok().map(|length| String::from_utf8_lossy(&bytes[..length]).into_owned());
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn messages_reach_path_and_abstract_sockets() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("notify");
        let name = format!("cronlatch-test-{}", std::process::id());
        let at_path = UnixDatagram::bind(&path).unwrap();
        let by_name = SocketAddr::from_abstract_name(&name).unwrap();
        let by_name = UnixDatagram::bind_addr(&by_name).unwrap();
        for (socket, address) in [(at_path, path.display().to_string()), (by_name, format!("@{name}"))] {
            let notifier = notifier(&[("NOTIFY_SOCKET", &address)]);
            notifier.ready();
            notifier.status("one\ntwo");
            notifier.status("one\ntwo");
            notifier.extend_timeout(Duration::from_millis(1_500));
            notifier.feed_watchdog();
            assert_eq!(received(&socket), ["READY=1", "STATUS=one two", "EXTEND_TIMEOUT_USEC=1500000"], "{address}");
        }
    }

    #[test]
    fn the_watchdog_is_fed_only_if_it_is_ours_and_is_rate_limited() {
        let name = format!("cronlatch-test-watchdog-{}", std::process::id());
        let socket = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        let fed = |more: &[(&str, &str)]| {
            let notifier = notifier(&[&[("NOTIFY_SOCKET", format!("@{name}").as_str())], more].concat());
            (0..10).for_each(|_| notifier.feed_watchdog());
            received(&socket).len()
        };
        assert_eq!(fed(&[]), 0);
        assert_eq!(fed(&[("WATCHDOG_USEC", "60000000")]), 1);
        assert_eq!(fed(&[("WATCHDOG_USEC", "60000000"), ("WATCHDOG_PID", "7")]), 1);
        assert_eq!(fed(&[("WATCHDOG_USEC", "60000000"), ("WATCHDOG_PID", "8")]), 0);
        assert_eq!(fed(&[("WATCHDOG_USEC", "0")]), 0);
        assert_eq!(fed(&[("WATCHDOG_USEC", "1")]), 10);
    }

    #[test]
    fn a_missing_or_full_socket_does_not_block() {
        notifier(&[]).ready();
        notifier(&[("NOTIFY_SOCKET", "relative")]).ready();
        notifier(&[("NOTIFY_SOCKET", "/nonexistent/notify")]).ready();
        let name = format!("cronlatch-test-full-{}", std::process::id());
        let _full = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        let notifier = notifier(&[("NOTIFY_SOCKET", &format!("@{name}"))]);
        let began = Instant::now();
        while began.elapsed() < SEND_TIMEOUT {
            notifier.ready();
        }
        assert!(began.elapsed() < 20 * SEND_TIMEOUT, "{:?}", began.elapsed());
    }
}
