//! What a caller's signals mean to a command that runs in the caller's place.
//!
//! What `kill(1)` sends to this process is handed on. What the terminal sends, the command has got itself, for it is in the
//! same process group. One that stops this process, as Ctrl-Z does, stops the heartbeat too: there is no other way to give
//! the terminal back, and a command that is left stopped holds no lock for ever.

use std::fs;
use std::io;
use std::time::Duration;

use nix::sys::signal::{SigSet, Signal, raise};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::super::failure::say;
use crate::clock::human;
use crate::store::SharedStore;

/// What is handed on, if the caller doesn't have it ignored.
const HANDED_ON: [Signal; 7] = [
    Signal::SIGINT,
    Signal::SIGTERM,
    Signal::SIGHUP,
    Signal::SIGQUIT,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
    Signal::SIGWINCH,
];

/// How many may wait until they are handed on.
const QUEUE: usize = 64;

/// How long a write that has begun may put off a stop.
const LAST_WRITE: Duration = Duration::from_secs(1);

/// Sent by the kernel, a terminal's driver for one (`sigaction(2)`).
const SI_KERNEL: i32 = 0x80;

/// A signal that has come.
#[derive(Clone, Copy, Debug)]
pub(in crate::cli) struct Come {
    pub(super) number: i32,
    /// Whether the whole process group of the terminal has got it.
    pub(super) from_terminal: bool,
}

/// The signals that whoever called this process has it ignore (`nohup(1)`, a shell's background without job control),
/// and with it what it executes. Read before anything else changes them; what the runtime of Rust ignores itself,
/// SIGPIPE, is as good as the default.
pub(super) fn ignored() -> Vec<i32> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    let mask = mask.unwrap_or_default();
    let is_set = |signal: &Signal| mask & 1 << (*signal as i32 - 1) != 0 && *signal != Signal::SIGPIPE;
    Signal::iterator().filter(is_set).map(|signal| signal as i32).collect()
}

/// Lets the signals wait from now on, in this thread and those that it makes.
pub(super) fn block(ignored: &[i32]) -> io::Result<SigSet> {
    let mut blocked: SigSet = HANDED_ON.into_iter().chain([Signal::SIGTSTP]).collect();
    ignored.iter().filter_map(|number| Signal::try_from(*number).ok()).for_each(|signal| blocked.remove(signal));
    blocked.thread_block()?;
    Ok(blocked)
}

/// What it takes to stand still without harm, as Ctrl-Z asks for.
pub(in crate::cli) struct Pausing {
    /// Whoever holds a lock may not stand still for longer.
    pub(in crate::cli) within: Duration,
    /// Which others write, too.
    pub(in crate::cli) store: SharedStore,
}

/// Reads what waits, in a thread that ends with the process. `pausing`: `None` where standing still has no bounds. To be
/// called in a runtime.
///
/// # Errors
/// When the system gives no descriptor or no thread for it.
pub(super) fn read(blocked: &SigSet, pausing: Option<Pausing>) -> io::Result<mpsc::Receiver<Come>> {
    let waiting = SignalFd::with_flags(blocked, SfdFlags::SFD_CLOEXEC)?;
    let (to, come) = mpsc::channel(QUEUE);
    let runtime = Handle::current();
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
        while let Ok(Some(read)) = waiting.read_signal() {
            let number = i32::try_from(read.ssi_signo).unwrap_or_default();
            if number == Signal::SIGTSTP as i32 {
                stop(&runtime, pausing.as_ref());
            } else if to.blocking_send(Come { number, from_terminal: read.ssi_code == SI_KERNEL }).is_err() {
                return;
            }
        }
    })?;
    Ok(come)
}

/// Stands still, as whoever pressed Ctrl-Z expects, until it is told to go on.
fn stop(runtime: &Handle, pausing: Option<&Pausing>) {
    let Some(Pausing { within, store }) = pausing else { return stand_still() };
    let within = human(*within);
    say(&format!("suspended; resume within {within}, or the command will be terminated and the lock will expire"));
    // Should it take long, whoever pressed the keys comes first.
    let _nothing_is_half_written = runtime.block_on(async { timeout(LAST_WRITE, store.between_writes()).await });
    stand_still();
}

fn stand_still() {
    let mut stop = SigSet::empty();
    stop.add(Signal::SIGTSTP);
    // None of it can fail for a signal that exists.
    stop.thread_unblock().and_then(|()| raise(Signal::SIGTSTP)).and_then(|()| stop.thread_block()).ok();
}

/// Whether a caller who sends it wants an end.
pub(super) fn is_end(number: i32) -> bool {
    let ends = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT];
    ends.iter().any(|signal| *signal as i32 == number)
}

/// The exit code of a shell for what a signal has ended.
pub(super) fn code_of(number: i32) -> u8 {
    u8::try_from(128 + number).unwrap_or(u8::MAX)
}
