//! This process's user, executable, signals and async runtimes.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use signal_hook::consts::{SIGINT, SIGQUIT, SIGTERM};
use signal_hook::flag::register_conditional_shutdown;
use tokio::runtime::{Builder, Runtime};

use super::{Failure, internal_error};
use crate::shim::kernel::check_kernel;
use crate::shim::{Executable, current_user};

/// Returns `user@host`, which the history records as the origin of a manual action.
pub(super) fn requester() -> String {
    format!("{}@{}", requesting_user(), rustix::system::uname().nodename().to_string_lossy())
}

/// Returns the user who invoked `sudo`, or else the current user.
pub(super) fn requesting_user() -> String {
    let is_name = |name: &String| !name.is_empty() && !name.chars().any(char::is_control);
    std::env::var("SUDO_USER").ok().filter(is_name).unwrap_or_else(|| current_user().name)
}

/// Opens the executable from which jobs are started. Fails if this kernel cannot supervise them.
pub(super) fn own_executable() -> Result<Executable, Failure> {
    check_kernel().map_err(|error| Failure::host(format!("cannot run jobs: {error}; {}", error.remedy())))?;
    Executable::own().map_err(internal_error("cannot open the cronlatch executable"))
}

/// The kernel discards the signals that a container's main process does not handle, so `docker stop` and Ctrl-C would not
/// end a command that waits.
pub(super) fn exit_on_signals_as_init() -> Result<(), Failure> {
    if std::process::id() == 1 {
        for signal in [SIGINT, SIGQUIT, SIGTERM] {
            register_conditional_shutdown(signal, 128 + signal, Arc::new(true.into()))
                .map_err(internal_error("cannot install signal handlers"))?;
        }
    }
    Ok(())
}

pub(super) fn current_thread_runtime() -> std::io::Result<Runtime> {
    Builder::new_current_thread().enable_all().build()
}

/// Runs `future` to completion. Erasing its type keeps the compiler from copying the runtime's scheduler for each caller.
pub(super) fn block_on<T>(runtime: &Runtime, future: impl Future<Output = T>) -> T {
    let mut output = None;
    runtime.block_on(Box::pin(async { output = Some(future.await) }) as Pin<Box<dyn Future<Output = ()>>>);
    output.expect("the future has completed")
}

/// Runs `future` on a new runtime with `workers` threads, then shuts the runtime down.
pub(super) fn block_on_workers<T>(
    workers: usize,
    future: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let runtime = Builder::new_multi_thread().worker_threads(workers).enable_all().build();
    let runtime = runtime.map_err(internal_error("cannot start the async runtime"))?;
    let result = block_on(&runtime, future);
    // Dropping the runtime would wait for blocking calls that may hang, such as a DNS lookup or SQLite I/O.
    runtime.shutdown_timeout(Duration::from_millis(200));
    result
}
