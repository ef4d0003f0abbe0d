//! The fast launcher: starts a program from a child that shares the shim's memory until `execve` (x86-64 only).
//!
//! A fork copies the page tables, makes both processes fault on the pages that they touch next, and leaves `execve` a
//! copy to tear down. That delays jobs that are due at the same time: their p99 lateness is about 1.5 times as high.
//! `CLONE_VM` avoids it, as in `posix_spawn(3)`. Unlike there, the parent keeps running, because it has a deadline to
//! enforce.
//!
//! If anything unexpected happens, the child sends [`setup::RETRY`] and exits without executing anything. The shim then
//! forks, and that child reports the error.
//!
//! # Rules for code that runs in the child
//! The child shares its parent's heap and thread-local storage, including `errno`. It must not allocate, free, panic,
//! call the C library or write to anything but its own stack. All of its code is in this file, and calls only [`arch`]
//! and rustix, which makes system calls directly. The shim blocks all signals and has no handlers, so none can run.

use std::ffi::{CStr, CString, c_char};
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, RawFd};
use std::ptr::{self, NonNull};
use std::time::Duration;

use nix::libc::{CLONE_VM, SIG_SETMASK, SYS_execve, SYS_exit_group, SYS_rt_sigprocmask};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{Mode, OFlags};
use rustix::io::{Errno, retry_on_intr};
use rustix::mm::{MapFlags, MprotectFlags, ProtFlags, mmap_anonymous, mprotect};
use rustix::net::{SendFlags, send};
use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
use rustix::time::{ClockId, clock_gettime};

use super::process::clone_args;
use crate::shim::wire::setup;

/// Whether the launcher is implemented for this architecture.
pub(in crate::shim) const IS_SUPPORTED: bool = cfg!(target_arch = "x86_64");

/// Enough for a few system calls, even in an unoptimised build.
const STACK_SIZE: usize = 128 * 1024;
const GUARD_SIZE: usize = 16 * 1024;

/// What the child executes. It is prepared in advance, because the child cannot allocate.
pub(in crate::shim) struct ExecPlan {
    /// The paths to try, in order.
    pub programs: Vec<CString>,
    pub argv: Vec<CString>,
    pub env: Vec<CString>,
    pub directory: CString,
    pub stdin: CString,
    pub umask: Mode,
    /// The `CLOCK_BOOTTIME` from which nothing is executed.
    pub deadline: Duration,
}

/// The descriptors that the child uses.
pub(in crate::shim) struct ChildFds<Fd> {
    pub stdout: Fd,
    pub stderr: Fd,
    /// The child's end of the [`setup`] socket.
    pub setup_socket: Fd,
    /// The shim's channel to the daemon. If it is readable, a control message may be pending and nothing is executed.
    pub channel: Fd,
}

/// Everything that the child reads.
struct ChildData {
    plan: ExecPlan,
    /// Null-terminated arrays of pointers into `plan`.
    argv: Vec<*const c_char>,
    env: Vec<*const c_char>,
    fds: ChildFds<RawFd>,
}

/// Starts one child at a time, and owns the memory that it uses.
///
/// There is deliberately no `Drop`. A child can outlive the launcher, for example when the shim returns an error, and
/// may still use its stack and data. Both are leaked to prevent a use-after-free.
#[derive(Default)]
pub(in crate::shim) struct Launcher {
    /// The address of the stack, which is mapped on first use.
    stack: Option<usize>,
    /// The last child and its data, until that child is known to be reaped.
    child: Option<(Pid, NonNull<ChildData>)>,
}

impl Launcher {
    /// Starts a child that carries out `plan`.
    ///
    /// # Errors
    /// Fails if the previous child has not been reaped, no process can be created, the kernel lacks `clone3(2)` (Linux
    /// 5.3) or the architecture is not supported. A fork may still succeed.
    pub fn spawn(
        &mut self,
        plan: ExecPlan,
        fds: &ChildFds<BorrowedFd<'_>>,
        cgroup: Option<BorrowedFd<'_>>,
    ) -> io::Result<Pid> {
        self.free_if_reaped();
        if self.child.is_some() {
            return Err(Errno::BUSY.into());
        }
        let stack = match self.stack {
            Some(stack) => stack,
            None => *self.stack.insert(map_stack()?),
        };
        let mut args = clone_args(cgroup);
        args.flags |= u64::from(CLONE_VM.cast_unsigned());
        (args.stack, args.stack_size) = (stack as u64, STACK_SIZE as u64);

        let pointers = |strings: &[CString]| strings.iter().map(|text| text.as_ptr()).chain([ptr::null()]).collect();
        let [stdout, stderr, setup_socket, channel] =
            [fds.stdout, fds.stderr, fds.setup_socket, fds.channel].map(|fd| fd.as_raw_fd());
        let fds = ChildFds { stdout, stderr, setup_socket, channel };
        let data = Box::new(ChildData { argv: pointers(&plan.argv), env: pointers(&plan.env), plan, fds });
        let data = NonNull::from(Box::leak(data));
        // The first use of the clock looks up the vDSO and stores the result, which the child must not do.
        std::hint::black_box(clock_gettime(ClockId::Boottime));

        // SAFETY: no other child uses the stack, as checked above, and it is never unmapped. `data` is neither changed
        // nor freed until the child has been reaped. `child_main` follows the rules in the module documentation.
        let result = unsafe { arch::clone3(&args, child_main, data.as_ptr()) } as i32;
        let Some(pid) = Pid::from_raw(result.max(0)) else {
            // SAFETY: the pointer came from a `Box`, and no child was created.
            drop(unsafe { Box::from_raw(data.as_ptr()) });
            return Err(io::Error::from_raw_os_error(-result));
        };
        self.child = Some((pid, data));
        Ok(pid)
    }

    /// Frees the data of the last child if the kernel confirms that the child has been reaped.
    pub fn free_if_reaped(&mut self) {
        let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        let is_reaped = |pid| matches!(waitid(WaitId::Pid(pid), peek), Err(Errno::CHILD));
        if let Some((_, data)) = self.child.take_if(|(pid, _)| is_reaped(*pid)) {
            // SAFETY: the pointer came from a `Box`, and its only other user no longer exists.
            drop(unsafe { Box::from_raw(data.as_ptr()) });
        }
    }
}

/// Maps a stack with a guard area at its lower end, and returns its address.
fn map_stack() -> io::Result<usize> {
    let flags = MapFlags::PRIVATE | MapFlags::STACK | MapFlags::NORESERVE;
    // SAFETY: the kernel chooses an unused address, and the guard area lies inside the new mapping.
    unsafe {
        let base = mmap_anonymous(ptr::null_mut(), STACK_SIZE, ProtFlags::READ | ProtFlags::WRITE, flags)?;
        mprotect(base, GUARD_SIZE, MprotectFlags::empty())?;
        Ok(base.expose_provenance())
    }
}

/// The entry point of the child.
///
/// # Safety
/// Must run in a new child of [`Launcher::spawn`], with the data that was prepared for it.
unsafe extern "C" fn child_main(data: *const ChildData) -> ! {
    // SAFETY: the launcher keeps the data alive and unchanged.
    let data = unsafe { &*data };
    let ChildFds { stdout, stderr, setup_socket, channel } = data.fds;
    // SAFETY: these were open during `spawn`. The child has its own copy of the descriptor table and closes none of
    // them.
    let [stdout, stderr, setup_socket, channel] =
        [stdout, stderr, setup_socket, channel].map(|fd| unsafe { BorrowedFd::borrow_raw(fd) });
    let notify = |message| retry_on_intr(|| send(setup_socket, message, SendFlags::NOSIGNAL)).is_ok();
    if data.set_up(stdout, stderr).is_ok()
        && poll(&mut [PollFd::new(&channel, PollFlags::IN)], Some(&Timespec::default())) == Ok(0)
        && Duration::try_from(clock_gettime(ClockId::Boottime)).is_ok_and(|now| now < data.plan.deadline)
        && notify(setup::EXECUTING)
    {
        for program in &data.plan.programs {
            match data.execute(program) {
                Errno::NOENT | Errno::NOTDIR | Errno::NODEV | Errno::STALE | Errno::TIMEDOUT | Errno::ACCESS => {}
                _ => break,
            }
        }
    }
    // If this fails, the shim is gone and this process is about to be killed.
    notify(setup::RETRY);
    loop {
        // SAFETY: the call touches no memory. `exit(3)` would run the parent's exit handlers.
        unsafe { arch::syscall(SYS_exit_group, [setup::NOT_EXECUTED as usize, 0, 0, 0]) };
    }
}

impl ChildData {
    fn set_up(&self, stdout: BorrowedFd<'_>, stderr: BorrowedFd<'_>) -> rustix::io::Result<()> {
        rustix::process::setsid()?;
        rustix::process::umask(self.plan.umask);
        rustix::process::chdir(&*self.plan.directory)?;
        let stdin = rustix::fs::open(&*self.plan.stdin, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())?;
        // Dropping it would call the C library. It is closed by `execve` or on exit.
        rustix::stdio::dup2_stdin(&*std::mem::ManuallyDrop::new(stdin))?;
        rustix::stdio::dup2_stdout(stdout)?;
        rustix::stdio::dup2_stderr(stderr)?;
        let empty_set = 0_u64;
        let args = [SIG_SETMASK as usize, ptr::from_ref(&empty_set).expose_provenance(), 0, size_of_val(&empty_set)];
        // SAFETY: the kernel reads a signal set of the given size. No handler is installed that could run.
        if unsafe { arch::syscall(SYS_rt_sigprocmask, args) } == 0 { Ok(()) } else { Err(Errno::INVAL) }
    }

    /// Returns only on failure.
    fn execute(&self, program: &CStr) -> Errno {
        let [argv, env] = [&self.argv, &self.env].map(|array| array.as_ptr().expose_provenance());
        // SAFETY: both arrays are null-terminated and point to C strings that live as long as `self`.
        let result = unsafe { arch::syscall(SYS_execve, [program.as_ptr().expose_provenance(), argv, env, 0]) };
        Errno::from_raw_os_error(-result as i32)
    }
}

/// System calls that leave `errno` alone. They return a negated error number on failure.
#[cfg(target_arch = "x86_64")]
mod arch {
    use std::arch::asm;

    use nix::libc::{SYS_clone3, c_long, clone_args};

    /// Creates a child that calls `entry(data)`. This needs assembly, because a child on a new stack cannot return
    /// from a function that its parent called.
    ///
    /// # Safety
    /// `args` must name a 16-byte-aligned stack that only this child uses, and `entry(data)` must be safe to call
    /// there.
    pub(super) unsafe fn clone3<T>(
        args: &clone_args,
        entry: unsafe extern "C" fn(*const T) -> !,
        data: *const T,
    ) -> isize {
        let result;
        // SAFETY: the child continues on its own stack and never leaves this block. To the parent it is a system call,
        // which clobbers `rax`, `rcx` and `r11`.
        unsafe {
            asm!(
                "syscall",
                "test rax, rax",
                "jnz 2f",
                "xor ebp, ebp",
                "mov rdi, r12",
                "call r13",
                "ud2",
                "2:",
                // The compiler must not choose these registers. It might choose `rbp`, which the child clears first.
                in("r12") data,
                in("r13") entry,
                inlateout("rax") SYS_clone3 => result,
                in("rdi") args,
                in("rsi") size_of::<clone_args>(),
                out("rcx") _,
                out("r11") _,
            );
        }
        result
    }

    /// # Safety
    /// The system call must be safe with these arguments. Pointers among them must have exposed provenance.
    pub(super) unsafe fn syscall(number: c_long, args: [usize; 4]) -> isize {
        let result;
        // SAFETY: apart from the call's own effects, this clobbers only `rax`, `rcx` and `r11`.
        unsafe {
            asm!(
                "syscall",
                inlateout("rax") number => result,
                in("rdi") args[0],
                in("rsi") args[1],
                in("rdx") args[2],
                in("r10") args[3],
                out("rcx") _,
                out("r11") _,
                options(nostack),
            );
        }
        result
    }
}

/// Stubs for other architectures, where no child is ever created.
#[cfg(not(target_arch = "x86_64"))]
mod arch {
    use nix::libc::{ENOSYS, c_long, clone_args};

    pub(super) unsafe fn clone3<T>(_: &clone_args, _: unsafe extern "C" fn(*const T) -> !, _: *const T) -> isize {
        -ENOSYS as isize
    }

    pub(super) unsafe fn syscall(_: c_long, _: [usize; 4]) -> isize {
        std::process::abort()
    }
}

#[cfg(test)]
#[cfg(target_arch = "x86_64")]
mod tests;
