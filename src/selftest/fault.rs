use std::time::Duration;

use rustix::process::Signal;

use super::host::Host;
use super::proxy::Mode;
use crate::shim::Part;
use crate::store::Sandbox;

/// Something that befalls a host, or the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// `kill -9` of the daemon, which is started again later.
    DaemonKilled,
    /// SIGSTOP, and CONT later: what a host looks like whose virtual machine is moved.
    DaemonStopped,
    /// TERM, and a new start.
    DaemonRestarted,
    /// USR2: it executes itself anew.
    DaemonUpgraded,
    /// `kill -9` of what makes the shims.
    ForkServerKilled,
    /// `kill -9` of what guards a job.
    ShimKilled,
    /// SIGSTOP, and CONT later.
    ShimStopped,
    /// `kill -9` of a job's own process.
    JobKilled,
    /// SIGSTOP, and CONT later.
    JobStopped,
    /// Connections to the database are reset, and new ones refused.
    ConnectionsReset,
    /// Nothing comes through any more, and nobody says so.
    NetworkCut,
    /// The database does what it is asked for, and its answers are lost.
    AnswersLost,
    /// Each packet takes longer.
    NetworkSlow,
    /// The connection breaks in the middle of a statement.
    ConnectionBroken,
    /// Somebody's open transaction holds all locks' rows, or the whole file of SQLite.
    RowsHeld,
    /// An administrator ends all sessions of the database.
    SessionsEnded,
}

/// The longest fault, in milliseconds: twice the TTL.
const LONGEST: u64 = 8_000;

impl Fault {
    /// All of them.
    pub const ALL: [Self; 16] = [
        Self::DaemonKilled,
        Self::DaemonStopped,
        Self::DaemonRestarted,
        Self::DaemonUpgraded,
        Self::ForkServerKilled,
        Self::ShimKilled,
        Self::ShimStopped,
        Self::JobKilled,
        Self::JobStopped,
        Self::ConnectionsReset,
        Self::NetworkCut,
        Self::AnswersLost,
        Self::NetworkSlow,
        Self::ConnectionBroken,
        Self::RowsHeld,
        Self::SessionsEnded,
    ];

    /// A description for reports and progress messages.
    pub fn in_words(self) -> &'static str {
        match self {
            Self::DaemonKilled => "daemon killed (SIGKILL)",
            Self::DaemonStopped => "daemon suspended (SIGSTOP)",
            Self::DaemonRestarted => "daemon restarted",
            Self::DaemonUpgraded => "daemon upgraded in place",
            Self::ForkServerKilled => "fork server killed (SIGKILL)",
            Self::ShimKilled => "job's shim killed (SIGKILL)",
            Self::ShimStopped => "job's shim suspended (SIGSTOP)",
            Self::JobKilled => "job killed (SIGKILL)",
            Self::JobStopped => "job suspended (SIGSTOP)",
            Self::ConnectionsReset => "database connections reset",
            Self::NetworkCut => "network traffic silently dropped",
            Self::AnswersLost => "database responses dropped",
            Self::NetworkSlow => "network traffic delayed",
            Self::ConnectionBroken => "connection closed during a statement",
            Self::RowsHeld => "lock table blocked by another session",
            Self::SessionsEnded => "test hosts' database sessions terminated",
        }
    }

    /// The key under `faults` in `selftest --json`. Scripts depend on these strings, so they must not be reworded.
    pub(crate) fn json_id(self) -> &'static str {
        match self {
            Self::DaemonKilled => "daemon killed (-9)",
            Self::DaemonStopped => "daemon stopped (SIGSTOP) for a while",
            Self::DaemonRestarted => "daemon restarted",
            Self::DaemonUpgraded => "daemon upgraded in place",
            Self::ForkServerKilled => "fork server killed (-9)",
            Self::ShimKilled => "a job's shim killed (-9)",
            Self::ShimStopped => "a job's shim stopped for a while",
            Self::JobKilled => "job killed (-9)",
            Self::JobStopped => "job stopped for a while",
            Self::ConnectionsReset => "connections to the database reset",
            Self::NetworkCut => "network cut without a word",
            Self::AnswersLost => "answers of the database lost",
            Self::NetworkSlow => "network slow",
            Self::ConnectionBroken => "connection broken in a statement",
            Self::RowsHeld => "rows of locks held by another session",
            Self::SessionsEnded => "all database sessions ended",
        }
    }

    /// Whether it befalls the database, and with it all hosts.
    pub(super) fn is_of_database(self) -> bool {
        matches!(self, Self::RowsHeld | Self::SessionsEnded)
    }

    /// Whether it can be brought about here.
    pub(super) fn is_possible(self, sandbox: &Sandbox) -> bool {
        match self {
            Self::SessionsEnded => sandbox.has_sessions(),
            _ if self.needs_proxy() => sandbox.server().is_some(),
            _ => true,
        }
    }

    fn needs_proxy(self) -> bool {
        self.mode(0, Duration::ZERO).is_some()
    }

    /// What the network does with it.
    fn mode(self, chance: usize, lasts: Duration) -> Option<Mode> {
        Some(match self {
            Self::ConnectionsReset => Mode::Reset,
            Self::NetworkCut => Mode::Stall,
            Self::AnswersLost => Mode::StallDown,
            Self::NetworkSlow => Mode::Delay(lasts / 16),
            Self::ConnectionBroken => Mode::CutAfter(chance % 4_096),
            _ => return None,
        })
    }

    /// Lets it befall a host, and puts that right again; `false` if there was nothing that it could befall.
    pub(super) async fn befall(self, host: &mut Host, chance: &mut fastrand::Rng) -> bool {
        let lasts = Duration::from_millis(chance.u64(50..LONGEST));
        let mut choose = |count: usize| chance.usize(0..count);
        if let Some(mode) = self.mode(choose(usize::MAX), lasts) {
            host.network(mode);
            tokio::time::sleep(lasts).await;
            host.network(Mode::Ok);
            return true;
        }
        match self {
            Self::DaemonKilled => {
                host.kill();
                tokio::time::sleep(lasts).await;
            }
            Self::DaemonStopped => {
                host.signal(Signal::STOP);
                tokio::time::sleep(lasts).await;
                host.signal(Signal::CONT);
            }
            Self::DaemonRestarted => return host.stop().await,
            Self::DaemonUpgraded => host.signal(Signal::USR2),
            Self::ForkServerKilled => return host.hit(Part::ForkServer, choose, Signal::KILL, None).await,
            Self::ShimKilled => return host.hit(Part::Shim, choose, Signal::KILL, None).await,
            Self::ShimStopped => return host.hit(Part::Shim, choose, Signal::STOP, Some(lasts)).await,
            Self::JobKilled => return host.hit(Part::Job, choose, Signal::KILL, None).await,
            Self::JobStopped => return host.hit(Part::Job, choose, Signal::STOP, Some(lasts)).await,
            _ => return false,
        }
        true
    }

    /// Lets it befall the database; `false` if that was not to be done.
    pub(super) async fn befall_database(self, sandbox: &Sandbox, hosts_end: &str, chance: &mut fastrand::Rng) -> bool {
        let lasts = Duration::from_millis(chance.u64(50..LONGEST));
        match self {
            Self::RowsHeld => sandbox.obstruct(lasts).await.is_ok(),
            Self::SessionsEnded => sandbox.end_sessions(hosts_end).await.is_ok(),
            _ => false,
        }
    }
}
