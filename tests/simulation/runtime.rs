//! A deterministic runtime in virtual time. It takes over the whole process, so each scenario needs its own.
//!
//! Tokio's paused clock provides the monotonic time. The time of day and random bytes also reach SQLite, `uuid`, hash
//! maps and `select!`, so this binary defines the C library functions that they call. Until [`run`] is called, these
//! pass each call on.
#![expect(unsafe_code, reason = "defines functions of the C library")]

use std::cell::RefCell;
use std::ffi::{c_int, c_uint, c_void};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{LazyLock, OnceLock};
use std::thread;
use std::time::Duration;

use nix::libc;
use parking_lot::{Mutex, MutexGuard};
use tokio::runtime::Builder;
use tokio::time::Instant;

/// Milliseconds since the Unix epoch.
pub type Time = i64;

/// Zero outside a simulation.
static NOW: AtomicI64 = AtomicI64::new(0);
static ORIGIN: OnceLock<(Instant, Time)> = OnceLock::new();
static RANDOM: Mutex<fastrand::Rng> = Mutex::new(fastrand::Rng::with_seed(0));

/// Held by the one thread that may run: the runtime's or, while that is idle, the one for blocking work.
static TURN: Mutex<()> = Mutex::new(());

thread_local! {
    static OWN_TURN: RefCell<Option<MutexGuard<'static, ()>>> = const { RefCell::new(None) };
}

pub fn now() -> Time {
    NOW.load(Ordering::Relaxed)
}

pub async fn sleep_until(time: Time) {
    tokio::time::sleep(Duration::from_millis((time - now()).try_into().unwrap_or(0))).await;
}

/// Lets time pass without running any task, as when all machines are suspended.
pub async fn jump(millis: Time) {
    NOW.fetch_add(millis, Ordering::Relaxed);
    tokio::time::advance(Duration::from_millis(millis.unsigned_abs())).await;
}

/// Runs a future with the clock at `start`. The same seed gives the same execution.
pub fn run<T: Send + 'static>(seed: u64, start: Time, future: impl Future<Output = T> + Send + 'static) -> T {
    // The driver's thread can then send all rows of a result before this one wakes, which saves context switches.
    // SAFETY: The parameter is valid for this policy.
    unsafe { libc::sched_setscheduler(0, libc::SCHED_BATCH, &libc::sched_param { sched_priority: 0 }) };
    // A new thread, because hash maps take their keys from a thread's first random bytes.
    let simulation = move || {
        RANDOM.lock().seed(seed);
        fastrand::seed(seed);
        NOW.store(start, Ordering::Relaxed);
        take_turn();
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .max_blocking_threads(1)
            .thread_keep_alive(Duration::ZERO)
            // These count iterations of the scheduler, which also happen while it waits for the other thread.
            .event_interval(u32::MAX)
            .global_queue_interval(u32::MAX)
            .on_thread_start(take_turn)
            .on_thread_stop(end_turn)
            .on_thread_park(end_turn)
            .on_thread_unpark(|| {
                take_turn();
                let (origin, start) = ORIGIN.get().unwrap();
                NOW.store(start + Time::try_from(origin.elapsed().as_millis()).unwrap(), Ordering::Relaxed);
            })
            .build()
            .unwrap();
        let output = runtime.block_on(async {
            // A timer in the past must not look expired to a runtime that drives sockets in real time.
            tokio::time::advance(Duration::from_secs(3_600)).await;
            ORIGIN.set((Instant::now(), start)).unwrap();
            runtime.spawn(future).await.unwrap()
        });
        // Stopping the daemons would only take time.
        std::mem::forget(runtime);
        output
    };
    thread::Builder::new().stack_size(64 << 20).spawn(simulation).unwrap().join().unwrap()
}

fn take_turn() {
    OWN_TURN.set(Some(TURN.lock()));
}

fn end_turn() {
    OWN_TURN.set(None);
}

fn has_turn() -> bool {
    now() != 0 && OWN_TURN.try_with(|turn| turn.try_borrow().is_ok_and(|turn| turn.is_some())).unwrap_or(false)
}

type ClockGettime = unsafe extern "C" fn(libc::clockid_t, *mut libc::timespec) -> c_int;

/// The C library's own function, which needs no system call. Those would be half of all that a simulation makes.
static REAL_CLOCK: LazyLock<ClockGettime> = LazyLock::new(|| {
    // SAFETY: The symbol has this signature. It is null in a static binary, which becomes `None`.
    let found: Option<ClockGettime> =
        unsafe { std::mem::transmute(libc::dlsym(libc::RTLD_NEXT, c"clock_gettime".as_ptr())) };
    found.unwrap_or(kernel_clock)
});

unsafe extern "C" fn kernel_clock(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    // SAFETY: The caller passes a pointer to a `timespec`.
    unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) as c_int }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    let now = now();
    // SAFETY: The caller passes a pointer to a `timespec`.
    unsafe {
        if now == 0 || clock != libc::CLOCK_REALTIME {
            return REAL_CLOCK(clock, time);
        }
        time.write(libc::timespec { tv_sec: now / 1_000, tv_nsec: now % 1_000 * 1_000_000 });
    }
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn gettimeofday(time: *mut libc::timeval, _zone: *mut c_void) -> c_int {
    let mut now = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: The caller passes a pointer to a `timeval`.
    unsafe {
        let result = clock_gettime(libc::CLOCK_REALTIME, &raw mut now);
        time.write(libc::timeval { tv_sec: now.tv_sec, tv_usec: now.tv_nsec / 1_000 });
        result
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
    // SAFETY: The caller passes a buffer of this length. It is initialized before it becomes a slice.
    unsafe {
        if length == 0 || !has_turn() {
            return libc::syscall(libc::SYS_getrandom, buffer, length, flags) as isize;
        }
        buffer.write_bytes(0, length);
        RANDOM.lock().fill(std::slice::from_raw_parts_mut(buffer.cast(), length));
    }
    length.cast_signed()
}
