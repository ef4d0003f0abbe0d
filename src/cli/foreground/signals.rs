//! Receives this process's signals and forwards them to the command.
//!
//! Signals from `kill(1)` are forwarded. Signals from the terminal are not, because the command is in the same process
//! group and has already received them. Ctrl-Z suspends this process and therefore the lease renewals: there is no
//! other way to return the terminal to the shell, and a suspended command must not hold a lock forever.
//!
//! A signal that a program sends to the whole process group looks like one for this process alone, so the command gets
//! it twice.

use std::time::Duration;
use std::{fs, io};

use nix::sys::signal::{SigSet, Signal, raise};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::cli::print_notice;
use crate::clock::human;
use crate::shim::STOP_REQUESTED;
use crate::store::Store;

/// The signals that are forwarded, unless the caller ignores them.
const FORWARDED: [Signal; 7] = [
    Signal::SIGINT,
    Signal::SIGTERM,
    Signal::SIGHUP,
    Signal::SIGQUIT,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
    Signal::SIGWINCH,
];

const QUEUE_CAPACITY: usize = 64;

/// How long a database write in progress may delay suspension.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// The `si_code` of a signal from the kernel, such as from a terminal driver. See `sigaction(2)`.
const SI_KERNEL: i32 = 0x80;

#[derive(Clone, Copy, Debug)]
pub(super) struct ReceivedSignal {
    pub(super) number: i32,
    /// Whether the terminal's whole foreground process group received it.
    pub(super) from_terminal: bool,
}

/// Returns the signals that the caller set to be ignored, as `nohup(1)` and shells without job control do. The command
/// inherits them. Call this before anything changes them. SIGPIPE is excluded because the Rust runtime ignores it.
pub(super) fn ignored() -> Vec<i32> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    let mask = mask.unwrap_or_default();
    let is_set = |signal: &Signal| mask & 1 << (*signal as i32 - 1) != 0 && *signal != Signal::SIGPIPE;
    Signal::iterator().filter(is_set).map(|signal| signal as i32).collect()
}

/// Blocks the handled signals in this thread and in the threads that it starts later.
pub(super) fn block(ignored: &[i32]) -> io::Result<SigSet> {
    let mut blocked: SigSet = FORWARDED.into_iter().chain([Signal::SIGTSTP]).collect();
    ignored.iter().filter_map(|number| Signal::try_from(*number).ok()).for_each(|signal| blocked.remove(signal));
    blocked.thread_block()?;
    Ok(blocked)
}

/// What a lock holder needs to suspend safely on Ctrl-Z.
pub(super) struct SuspendLimit {
    /// The longest suspension that the lease survives.
    pub(super) within: Duration,
    /// Shared with other processes, so this one should not be suspended in the middle of a write.
    pub(super) store: Store,
}

/// Starts a thread that reads the blocked signals until the process exits. `limit` is `None` if no lock is held. Must
/// be called within a runtime.
pub(super) fn spawn_reader(
    blocked: &SigSet,
    limit: Option<SuspendLimit>,
) -> io::Result<mpsc::Receiver<ReceivedSignal>> {
    let signal_fd = SignalFd::with_flags(blocked, SfdFlags::SFD_CLOEXEC)?;
    let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
    let runtime = Handle::current();
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
        while let Ok(Some(info)) = signal_fd.read_signal() {
            let number = i32::try_from(info.ssi_signo).unwrap_or_default();
            let signal = ReceivedSignal { number, from_terminal: info.ssi_code == SI_KERNEL };
            if number == Signal::SIGTSTP as i32 {
                suspend(&runtime, limit.as_ref());
            } else if sender.blocking_send(signal).is_err() {
                return;
            }
        }
    })?;
    Ok(receiver)
}

/// Handles Ctrl-Z. Returns when the process is continued.
fn suspend(runtime: &Handle, limit: Option<&SuspendLimit>) {
    let Some(SuspendLimit { within, store }) = limit else { return raise_sigtstp() };
    let within = human(*within);
    print_notice(&format!(
        "suspended; resume within {within}, or the command will be terminated and the lock will expire"
    ));
    // If the write takes too long, suspend anyway, because the user is waiting.
    let _write_guard = runtime.block_on(async { timeout(WRITE_TIMEOUT, store.between_writes()).await });
    raise_sigtstp();
}

fn raise_sigtstp() {
    let mut set = SigSet::empty();
    set.add(Signal::SIGTSTP);
    // These calls cannot fail for a valid signal.
    set.thread_unblock().and_then(|()| raise(Signal::SIGTSTP)).and_then(|()| set.thread_block()).ok();
}

/// Returns whether the signal asks the process to terminate.
pub(super) fn is_termination(number: i32) -> bool {
    let terminating = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT];
    terminating.iter().any(|signal| *signal as i32 == number)
}

/// Returns the exit code that a shell reports for a process killed by the signal.
pub(super) fn exit_code_for(number: i32) -> u8 {
    u8::try_from(128 + number).unwrap_or(u8::MAX)
}

/// Forwards signals forever and records the last termination signal in `stop_signal`. If the command shares the
/// terminal, it has already received the terminal's signals, so the shim is only notified of the stop request.
pub(super) async fn forward_signals(
    signals: &mut mpsc::Receiver<ReceivedSignal>,
    sender: &mpsc::Sender<i32>,
    has_terminal: bool,
    stop_signal: &mut Option<i32>,
) -> ! {
    while let Some(signal) = signals.recv().await {
        if is_termination(signal.number) {
            *stop_signal = Some(signal.number);
        }
        if !(signal.from_terminal && has_terminal) {
            // A full queue drops signals, much as the kernel merges repeated signals while they are blocked.
            sender.try_send(signal.number).ok();
        } else if is_termination(signal.number) {
            sender.try_send(STOP_REQUESTED).ok();
        }
    }
    std::future::pending().await
}
