//! A child in the memory of its parent, until it executes a program.
//!
//! A fork copies page tables, both sides pay again for each page that they touch next, and the program that is executed
//! has the copy torn down first: of the processor time that a shim took for a short run that was more than half
//! (`benches/spawning.rs`). A child that shares the memory costs none of it, as with `posix_spawn(3)`. Other than there
//! the parent goes on meanwhile: it has a deadline to watch.

use std::ffi::c_void;
use std::io;
use std::os::fd::BorrowedFd;
use std::ptr;

use nix::libc::{SYS_exit_group, c_long};
use rustix::mm::{MapFlags, MprotectFlags, ProtFlags, mmap_anonymous, mprotect};
use rustix::process::Pid;

/// Enough for a few system calls, also in a build that is not optimised.
const STACK: usize = 128 * 1024;
const GUARD: usize = 16 * 1024;

/// Whether there are such children on this kind of processor.
pub(super) const IS_POSSIBLE: bool = cfg!(target_arch = "x86_64");

/// What a child of this kind does.
///
/// # Safety
/// It has the memory, but not the thread of its parent: implementations must not allocate, free, panic or call anything
/// of the C library, which knows of one thread only (`errno` is the parent's, too). What they read nobody may write.
#[expect(unsafe_code, reason = "the compiler can't see what two processes do to one memory")]
pub(super) unsafe trait Sharing: Sync {
    /// What it does; its exit code, if it executes nothing.
    fn main(&self) -> i32;
}

/// A stack for one child at a time. It stays for as long as the process, for a child may outlive whoever held it.
#[derive(Debug)]
pub(super) struct Stack(*mut c_void);

impl Stack {
    pub(super) fn new() -> io::Result<Self> {
        // SAFETY: the kernel chooses the place, so nothing is there; its lower end is what an overflow meets.
        #[expect(unsafe_code, reason = "mappings have no safe form")]
        unsafe {
            let base = mmap_anonymous(
                ptr::null_mut(),
                STACK,
                ProtFlags::READ | ProtFlags::WRITE,
                MapFlags::PRIVATE | MapFlags::STACK | MapFlags::NORESERVE,
            )?;
            mprotect(base, GUARD, MprotectFlags::empty())?;
            Ok(Self(base))
        }
    }
}

/// Starts a child that shares this process's memory, in a cgroup if there is one, and runs `of`.
///
/// # Errors
/// The system gives no process, knows no such call (`clone3(2)`, Linux 5.3), or the processor is none that this is
/// written for: a fork may do.
///
/// # Safety
/// `of` must stay where it is, unchanged, and `stack` must not be given to another child, until this one has executed
/// a program or is reaped.
#[expect(unsafe_code, reason = "see above")]
pub(super) unsafe fn share<T: Sharing>(cgroup: Option<BorrowedFd<'_>>, stack: &mut Stack, of: &T) -> io::Result<Pid> {
    let pid = processor::clone(cgroup, stack.0, STACK, enter::<T>, ptr::from_ref(of).cast())?;
    Pid::from_raw(pid).ok_or_else(|| io::Error::other("the child has an invalid process ID"))
}

/// The first and last function of a child.
extern "C" fn enter<T: Sharing>(of: *const c_void) -> ! {
    // SAFETY: it is the reference that `share` was given, which its caller keeps alive and unchanged.
    #[expect(unsafe_code, reason = "it came through the kernel")]
    let of = unsafe { &*of.cast::<T>() };
    let code = of.main();
    loop {
        // SAFETY: it ends this process and touches nothing of it.
        #[expect(unsafe_code, reason = "exit(3) would run what the parent has registered for its own end")]
        unsafe {
            system_call(SYS_exit_group, [code as usize, 0, 0, 0]);
        }
    }
}

/// A system call that leaves `errno` alone, which is the parent's: its answer, or less than zero for an error.
///
/// # Safety
/// As the call itself.
#[expect(unsafe_code, reason = "see above")]
pub(super) unsafe fn system_call(number: c_long, arguments: [usize; 4]) -> isize {
    // SAFETY: the caller vouches for it.
    unsafe { processor::system_call(number, arguments) }
}

#[cfg(target_arch = "x86_64")]
mod processor {
    use std::arch::asm;
    use std::ffi::c_void;
    use std::io;
    use std::os::fd::{AsRawFd, BorrowedFd};

    use nix::libc::{CLONE_VM, SIGCHLD, SYS_clone3, c_long, clone_args};

    use crate::shim::fork::CLONE_INTO_CGROUP;

    pub(super) fn clone(
        cgroup: Option<BorrowedFd<'_>>,
        stack: *mut c_void,
        size: usize,
        enter: extern "C" fn(*const c_void) -> !,
        of: *const c_void,
    ) -> io::Result<i32> {
        let positive = |number: i32| u64::try_from(number).expect("flags, signals and descriptors are positive");
        // SAFETY: all zeros are valid for it.
        #[expect(unsafe_code, reason = "a plain structure of numbers")]
        let mut args: clone_args = unsafe { std::mem::zeroed() };
        args.flags = positive(CLONE_VM) | cgroup.map_or(0, |_| CLONE_INTO_CGROUP);
        args.exit_signal = positive(SIGCHLD);
        args.stack = stack.addr() as u64;
        args.stack_size = size as u64;
        args.cgroup = cgroup.map_or(0, |cgroup| positive(cgroup.as_raw_fd()));
        let answer: i64;
        // SAFETY: the child goes on with a stack of its own, aligned as a call wants it, and never comes back; the
        // parent sees a system call, which changes `rax`, `rcx` and `r11`.
        #[expect(unsafe_code, reason = "a child with another stack can't return from a function of this one")]
        unsafe {
            asm!(
                "syscall",
                "test rax, rax",
                "jnz 2f",
                "xor ebp, ebp",
                "mov rdi, {of}",
                "call {enter}",
                "ud2",
                "2:",
                of = in(reg) of,
                enter = in(reg) enter,
                inlateout("rax") SYS_clone3 => answer,
                in("rdi") &raw const args,
                in("rsi") size_of::<clone_args>(),
                out("rcx") _,
                out("r11") _,
            );
        }
        let answer = i32::try_from(answer).map_err(io::Error::other)?;
        if answer < 0 { Err(io::Error::from_raw_os_error(-answer)) } else { Ok(answer) }
    }

    #[expect(unsafe_code, reason = "the caller vouches for it")]
    pub(super) unsafe fn system_call(number: c_long, [first, second, third, fourth]: [usize; 4]) -> isize {
        let answer;
        // SAFETY: besides what the call itself does, it changes these three registers.
        unsafe {
            asm!(
                "syscall",
                inlateout("rax") number => answer,
                in("rdi") first,
                in("rsi") second,
                in("rdx") third,
                in("r10") fourth,
                out("rcx") _,
                out("r11") _,
                options(nostack),
            );
        }
        answer
    }
}

#[cfg(not(target_arch = "x86_64"))]
mod processor {
    use std::ffi::{c_long, c_void};
    use std::io;
    use std::os::fd::BorrowedFd;

    pub(super) fn clone(
        _: Option<BorrowedFd<'_>>,
        _: *mut c_void,
        _: usize,
        _: extern "C" fn(*const c_void) -> !,
        _: *const c_void,
    ) -> io::Result<i32> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// There is no child that could call it.
    #[expect(unsafe_code, reason = "as where it is written")]
    pub(super) unsafe fn system_call(_: c_long, _: [usize; 4]) -> isize {
        std::process::abort()
    }
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use rustix::process::{WaitOptions, waitpid};

    use super::*;

    struct Count(AtomicU32);

    // SAFETY: an atomic number and a system call are all that it touches.
    #[expect(unsafe_code, reason = "it promises what the compiler can't check")]
    unsafe impl Sharing for Count {
        fn main(&self) -> i32 {
            self.0.fetch_add(1, Ordering::SeqCst);
            // SAFETY: there is no such descriptor, and nothing is written.
            #[expect(unsafe_code, reason = "system calls have no safe form")]
            let answer = unsafe { system_call(nix::libc::SYS_close, [usize::MAX, 0, 0, 0]) };
            i32::try_from(-answer).unwrap_or_default()
        }
    }

    #[test]
    fn children_on_one_stack_write_to_the_memory_of_their_parent_and_leave_its_errno_alone() {
        let (mut stack, count) = (Stack::new().unwrap(), Count(AtomicU32::new(0)));
        nix::errno::Errno::clear();
        for children in 1..=3 {
            // SAFETY: each child is reaped before the next one begins, and all before `count` goes.
            #[expect(unsafe_code, reason = "the child has this process's memory")]
            let child = unsafe { share(None, &mut stack, &count) }.unwrap();
            let (_, status) = waitpid(Some(child), WaitOptions::empty()).unwrap().unwrap();
            assert_eq!((status.exit_status(), count.0.load(Ordering::SeqCst)), (Some(9), children), "EBADF");
        }
        assert_eq!(nix::errno::Errno::last_raw(), 0);
    }
}
