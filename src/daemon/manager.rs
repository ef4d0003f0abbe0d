use std::env;
use std::ffi::OsString;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

/// How long a word may take that the manager has no room for. Nobody waits longer for it.
const PATIENCE: Duration = Duration::from_millis(100);

/// The longest status; the manager cuts nothing itself.
const LONGEST_STATUS: usize = 256;

/// The service manager that has started this daemon, if it wants to hear from it (`sd_notify(3)`).
///
/// Its variables stay in the environment of this process; the fork server, and so each job, is started with
/// none of it.
#[derive(Debug)]
pub struct Manager {
    /// `None` if nobody listens.
    way: Option<(UnixDatagram, SocketAddr)>,
    /// Within which time it wants a sign of life, else it takes the daemon for stuck.
    watchdog: Option<Duration>,
    /// Written and read by whoever says something.
    said: Mutex<Said>,
}

#[derive(Debug, Default)]
struct Said {
    status: String,
    fed_at: Option<Instant>,
}

impl Manager {
    /// The manager that the environment names; one that hears nothing if it names none.
    pub fn from_environment() -> Self {
        Self::of(|name| env::var_os(name), std::process::id())
    }

    fn of(variable: impl Fn(&str) -> Option<OsString>, own_pid: u32) -> Self {
        let way = variable("NOTIFY_SOCKET").and_then(|address| match way_to(&address) {
            Ok(way) => Some(way),
            Err(error) => {
                tracing::debug!("Cannot use the service manager's notification socket {address:?}: {error}");
                None
            }
        });
        let number = |name| variable(name)?.to_str()?.parse::<u64>().ok();
        // It may be meant for whoever started us.
        let is_ours = variable("WATCHDOG_PID").is_none() || number("WATCHDOG_PID") == Some(own_pid.into());
        let watchdog = number("WATCHDOG_USEC").filter(|interval| is_ours && *interval > 0).map(Duration::from_micros);
        Self { way, watchdog, said: Mutex::default() }
    }

    /// The daemon has started, or has read its schedule again.
    pub fn ready(&self) {
        self.say("READY=1");
    }

    /// The schedule is read again; [`Manager::ready`] tells the end of it.
    pub fn reloading(&self) {
        // By which the manager tells this reload from an earlier one (systemd 253).
        let now = clock_gettime(ClockId::Monotonic);
        self.say(&format!("RELOADING=1\nMONOTONIC_USEC={}", now.tv_sec * 1_000_000 + now.tv_nsec / 1_000));
    }

    /// The daemon ends.
    pub(super) fn stopping(&self) {
        self.say("STOPPING=1");
    }

    /// It is about to end for so long still: the manager kills nothing before.
    pub(super) fn extend(&self, by: Duration) {
        self.say(&format!("EXTEND_TIMEOUT_USEC={}", by.as_micros()));
    }

    /// What the daemon is at, in one line, for `systemctl status`. Said when it changes.
    pub(super) fn status(&self, line: &str) {
        let line: String = line.chars().map(|c| if c.is_control() { ' ' } else { c }).take(LONGEST_STATUS).collect();
        let mut said = self.said();
        if said.status != line {
            self.say(&format!("STATUS={line}"));
            said.status = line;
        }
    }

    /// A sign of life, said a few times in the interval of the watchdog, however often there is one.
    pub(super) fn feed(&self) {
        let Some(interval) = self.watchdog else { return };
        let mut said = self.said();
        if said.fed_at.is_none_or(|at| at.elapsed() >= interval / 4) {
            said.fed_at = Some(Instant::now());
            self.say("WATCHDOG=1");
        }
    }

    /// A manager that is away or takes nothing changes nothing: it will act by its own timeouts.
    fn say(&self, words: &str) {
        let Some((socket, address)) = &self.way else { return };
        if let Err(error) = socket.send_to_addr(words.as_bytes(), address) {
            tracing::debug!("Cannot send {words:?} to the service manager: {error}");
        }
    }

    fn said(&self) -> MutexGuard<'_, Said> {
        self.said.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A path, or a name that no file system has, which begins with `@`.
fn way_to(address: &OsString) -> io::Result<(UnixDatagram, SocketAddr)> {
    let address = match address.as_bytes() {
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        [b'/', ..] => SocketAddr::from_pathname(address)?,
        _ => return Err(io::Error::other("NOTIFY_SOCKET is neither an absolute path nor an abstract socket name")),
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(PATIENCE))?;
    Ok((socket, address))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manager(variables: &[(&str, &str)]) -> Manager {
        let find = |name: &str| variables.iter().find(|(known, _)| *known == name);
        Manager::of(|name| find(name).map(|(_, value)| value.into()), 7)
    }

    fn heard(socket: &UnixDatagram) -> Vec<String> {
        socket.set_nonblocking(true).unwrap();
        let mut bytes = [0; 1024];
        let next = || socket.recv(&mut bytes).ok().map(|length| String::from_utf8_lossy(&bytes[..length]).into_owned());
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn it_is_told_at_a_path_and_under_an_abstract_name() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("notify");
        let name = format!("cronlatch-test-{}", std::process::id());
        let at_path = UnixDatagram::bind(&path).unwrap();
        let abstractly = SocketAddr::from_abstract_name(&name).unwrap();
        let abstractly = UnixDatagram::bind_addr(&abstractly).unwrap();
        for (socket, address) in [(at_path, path.display().to_string()), (abstractly, format!("@{name}"))] {
            let manager = manager(&[("NOTIFY_SOCKET", &address)]);
            manager.ready();
            manager.status("one\ntwo");
            manager.status("one\ntwo");
            manager.extend(Duration::from_millis(1_500));
            manager.feed();
            assert_eq!(heard(&socket), ["READY=1", "STATUS=one two", "EXTEND_TIMEOUT_USEC=1500000"], "{address}");
        }
    }

    #[test]
    fn the_watchdog_is_fed_only_if_it_is_ours_and_not_at_each_sign_of_life() {
        let name = format!("cronlatch-test-watchdog-{}", std::process::id());
        let socket = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        let fed = |more: &[(&str, &str)]| {
            let manager = manager(&[&[("NOTIFY_SOCKET", format!("@{name}").as_str())], more].concat());
            (0..10).for_each(|_| manager.feed());
            heard(&socket).len()
        };
        assert_eq!(fed(&[]), 0);
        assert_eq!(fed(&[("WATCHDOG_USEC", "60000000")]), 1);
        assert_eq!(fed(&[("WATCHDOG_USEC", "60000000"), ("WATCHDOG_PID", "7")]), 1);
        assert_eq!(fed(&[("WATCHDOG_USEC", "60000000"), ("WATCHDOG_PID", "8")]), 0);
        assert_eq!(fed(&[("WATCHDOG_USEC", "0")]), 0);
        assert_eq!(fed(&[("WATCHDOG_USEC", "1")]), 10);
    }

    #[test]
    fn a_manager_that_is_away_or_takes_nothing_holds_nobody_up() {
        manager(&[]).ready();
        manager(&[("NOTIFY_SOCKET", "relative")]).ready();
        manager(&[("NOTIFY_SOCKET", "/nonexistent/notify")]).ready();
        let name = format!("cronlatch-test-full-{}", std::process::id());
        let _full = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        let manager = manager(&[("NOTIFY_SOCKET", &format!("@{name}"))]);
        let began = Instant::now();
        while began.elapsed() < PATIENCE {
            manager.ready();
        }
        assert!(began.elapsed() < 20 * PATIENCE, "{:?}", began.elapsed());
    }
}
