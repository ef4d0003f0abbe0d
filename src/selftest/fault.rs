//! The kinds of faults and how each is injected.

use std::time::Duration;

use rustix::process::Signal;

use super::host::TestHost;
use super::proxy::Mode;
use crate::shim::ProcessRole;
use crate::store::Sandbox;

/// A fault that is injected on a host or the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// The daemon is killed with SIGKILL and restarted later.
    DaemonKilled,
    /// The daemon is suspended for a while, as during a virtual machine migration.
    DaemonStopped,
    /// The daemon is stopped with SIGTERM and restarted.
    DaemonRestarted,
    /// The daemon receives SIGUSR2 and re-executes itself.
    DaemonUpgraded,
    /// The fork server is killed with SIGKILL.
    ForkServerKilled,
    /// A job's shim is killed with SIGKILL.
    ShimKilled,
    /// A job's shim is suspended for a while.
    ShimStopped,
    /// A job's process is killed with SIGKILL.
    JobKilled,
    /// A job's process is suspended for a while.
    JobStopped,
    /// Existing and new database connections are reset.
    ConnectionsReset,
    /// All database traffic is silently dropped.
    NetworkCut,
    /// The database executes statements, but its responses are dropped.
    AnswersLost,
    /// Database traffic is delayed.
    NetworkSlow,
    /// The connection breaks in the middle of a statement.
    ConnectionBroken,
    /// An open transaction blocks all lock rows, or the whole SQLite file.
    RowsHeld,
    /// The database sessions of the test hosts are terminated.
    SessionsEnded,
}

/// Twice the lease TTL.
const MAX_DURATION_MS: u64 = 8_000;

impl Fault {
    /// All faults.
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

    /// Returns a description for reports and progress messages.
    pub fn describe(self) -> &'static str {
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

    /// Returns whether the fault targets the database, and therefore all hosts.
    pub(super) fn targets_database(self) -> bool {
        matches!(self, Self::RowsHeld | Self::SessionsEnded)
    }

    /// Returns whether the fault can be injected with this kind of database.
    pub(super) fn is_possible(self, sandbox: &Sandbox) -> bool {
        match self {
            Self::SessionsEnded => sandbox.has_sessions(),
            _ if self.proxy_mode(0, Duration::ZERO).is_some() => sandbox.server().is_some(),
            _ => true,
        }
    }

    /// Returns the proxy mode for a network fault, or `None` for other faults.
    fn proxy_mode(self, random: usize, duration: Duration) -> Option<Mode> {
        Some(match self {
            Self::ConnectionsReset => Mode::Reset,
            Self::NetworkCut => Mode::Stall,
            Self::AnswersLost => Mode::StallDown,
            Self::NetworkSlow => Mode::Delay(duration / 16),
            Self::ConnectionBroken => Mode::CutAfter(random % 4_096),
            _ => return None,
        })
    }

    /// Injects the fault on a host and waits until it is over. Returns `false` if there was no process to target, or if
    /// a restart had to kill the daemon.
    pub(super) async fn inject(self, host: &mut TestHost, rng: &mut fastrand::Rng) -> bool {
        let duration = Duration::from_millis(rng.u64(50..MAX_DURATION_MS));
        let mut choose = |count: usize| rng.usize(0..count);
        if let Some(mode) = self.proxy_mode(choose(usize::MAX), duration) {
            host.set_network_mode(mode);
            tokio::time::sleep(duration).await;
            host.set_network_mode(Mode::Ok);
            return true;
        }
        match self {
            Self::DaemonKilled => {
                host.kill();
                tokio::time::sleep(duration).await;
            }
            Self::DaemonStopped => {
                host.signal(Signal::STOP);
                tokio::time::sleep(duration).await;
                host.signal(Signal::CONT);
            }
            Self::DaemonRestarted => return host.stop().await,
            Self::DaemonUpgraded => host.signal(Signal::USR2),
            Self::ForkServerKilled => {
                return host.signal_process(ProcessRole::ForkServer, choose, Signal::KILL, None).await;
            }
            Self::ShimKilled => return host.signal_process(ProcessRole::Shim, choose, Signal::KILL, None).await,
            Self::ShimStopped => {
                return host.signal_process(ProcessRole::Shim, choose, Signal::STOP, Some(duration)).await;
            }
            Self::JobKilled => return host.signal_process(ProcessRole::Job, choose, Signal::KILL, None).await,
            Self::JobStopped => {
                return host.signal_process(ProcessRole::Job, choose, Signal::STOP, Some(duration)).await;
            }
            _ => return false,
        }
        true
    }

    /// Injects the fault on the database. Returns `false` if that failed.
    pub(super) async fn inject_on_database(
        self,
        sandbox: &Sandbox,
        host_suffix: &str,
        rng: &mut fastrand::Rng,
    ) -> bool {
        let duration = Duration::from_millis(rng.u64(50..MAX_DURATION_MS));
        match self {
            Self::RowsHeld => sandbox.block_locks(duration).await.is_ok(),
            Self::SessionsEnded => sandbox.end_sessions(host_suffix).await.is_ok(),
            _ => false,
        }
    }
}
