//! The short way of a job's process to its program, for most jobs: all that takes memory or may fail for many reasons
//! is done by the shim before, and what is left are system calls of a child that
//! [shares the shim's memory](crate::shim::share).
//!
//! Whenever anything is not as expected the child says [`AGAIN`] and ends. Nothing is executed then, and the process is
//! started in the long way, which says what is wrong.

use std::ffi::{CStr, CString, OsStr};
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd, RawFd};
use std::os::unix::ffi::OsStrExt;
use std::ptr;

use nix::libc::{SIG_SETMASK, SYS_execve, SYS_rt_sigprocmask};
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;

use super::account::Account;
use super::{EXECUTING, NOT_EXECUTED, Streams, environment, has_something, program};
use crate::clock::BootInstant;
use crate::job::{Limits, Stdin};
use crate::shim::share::{IS_POSSIBLE, Sharing, system_call};
use crate::shim::socket;
use crate::shim::wire::{Handed, Program};

/// What such a child says when it executes nothing: the long way is to be gone.
pub(in crate::shim) const AGAIN: &[u8] = b"again";

/// A list of texts as the kernel takes it.
struct Texts {
    /// What they lead to.
    _texts: Vec<CString>,
    /// With a null at its end.
    pointers: Vec<*const u8>,
}

/// Everything that the child needs, made before there is one.
pub(in crate::shim) struct Plan {
    argv: Texts,
    env: Texts,
    /// Where the program may be, in the order of `PATH`.
    programs: Vec<CString>,
    directory: CString,
    stdin: CString,
    umask: Mode,
    deadline: BootInstant,
    stdout: RawFd,
    stderr: RawFd,
    guard: RawFd,
    channel: RawFd,
}

// SAFETY: nothing writes to it, and what its pointers lead to is its own.
#[expect(unsafe_code, reason = "of its pointers")]
unsafe impl Sync for Plan {}

impl Plan {
    /// The plan for a run; `None` if it can't be done without looking up names, reading files of its user or setting
    /// limits.
    pub(in crate::shim) fn of(handed: &Handed, streams: &Streams, guard: &OwnedFd, channel: &OwnedFd) -> Option<Self> {
        let request = &handed.request;
        let setup = &request.setup;
        let Program::Execute(argv) = &request.program else { return None };
        if !IS_POSSIBLE {
            return None;
        }
        let account = Account::own(setup.user.as_deref(), setup.group.as_deref(), &handed.daemon)?;
        let is_plain = setup.nice == 0 && setup.limits == Limits::default() && setup.env_file.is_none();
        if !is_plain || streams.stdin.is_some() {
            return None;
        }
        let stdin = match &setup.stdin {
            Stdin::Empty => c"/dev/null".to_owned(),
            Stdin::File(path) => c_string(path.as_os_str())?,
            Stdin::Text(_) => return None,
        };
        let argv = environment::c_strings(argv).ok()?;
        let env = environment::merge(request, &account).ok()?;
        Some(Self {
            programs: program::candidates(argv.first()?, &env),
            directory: c_string(request.directory.as_deref().unwrap_or(&account.home).as_os_str())?,
            argv: Texts::new(argv),
            env: Texts::new(env),
            stdin,
            umask: Mode::from_raw_mode(setup.umask.0.into()),
            deadline: request.deadline,
            stdout: streams.stdout.as_raw_fd(),
            stderr: streams.stderr.as_raw_fd(),
            guard: guard.as_raw_fd(),
            channel: channel.as_raw_fd(),
        })
    }

    fn prepare(&self) -> rustix::io::Result<()> {
        rustix::process::setsid()?;
        rustix::process::umask(self.umask);
        rustix::process::chdir(&*self.directory)?;
        let stdin = rustix::fs::open(&*self.stdin, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())?;
        rustix::stdio::dup2_stdin(&stdin)?;
        rustix::stdio::dup2_stdout(borrow(self.stdout))?;
        rustix::stdio::dup2_stderr(borrow(self.stderr))?;
        let none = 0_u64;
        // SAFETY: the kernel reads a set of its own size; no handler is there that could run.
        #[expect(unsafe_code, reason = "the C library's function would write its `errno`")]
        let answer = unsafe {
            let set = [SIG_SETMASK as usize, ptr::from_ref(&none).addr(), 0, size_of_val(&none)];
            system_call(SYS_rt_sigprocmask, set)
        };
        if answer == 0 { Ok(()) } else { Err(Errno::INVAL) }
    }

    /// Comes back only if it can't.
    fn execute(&self) {
        for program in &self.programs {
            match self.try_one(program) {
                Errno::NOENT | Errno::NOTDIR | Errno::NODEV | Errno::STALE | Errno::TIMEDOUT | Errno::ACCESS => {}
                _ => return,
            }
        }
    }

    fn try_one(&self, program: &CStr) -> Errno {
        // SAFETY: both lists end with a null, and their texts live as long as the plan.
        #[expect(unsafe_code, reason = "the kernel takes pointers")]
        unsafe {
            let lists = [self.argv.pointers.as_ptr().addr(), self.env.pointers.as_ptr().addr()];
            let answer = system_call(SYS_execve, [program.as_ptr().addr(), lists[0], lists[1], 0]);
            Errno::from_raw_os_error(i32::try_from(-answer).unwrap_or_default())
        }
    }
}

// SAFETY: nothing but system calls by rustix, which makes them itself, on values that are there; an error is answered by
// saying so.
#[expect(unsafe_code, reason = "it promises what the compiler can't check")]
unsafe impl Sharing for Plan {
    fn main(&self) -> i32 {
        let guard = borrow(self.guard);
        if self.prepare().is_ok()
            && !has_something(borrow(self.channel))
            && !self.deadline.has_passed()
            && socket::send(guard, EXECUTING, &[]).is_ok()
        {
            self.execute();
        }
        // A guard that is gone has killed us, or will.
        drop(socket::send(guard, AGAIN, &[]));
        NOT_EXECUTED
    }
}

impl Texts {
    fn new(texts: Vec<CString>) -> Self {
        let pointers = texts.iter().map(|text| text.as_ptr().cast()).chain([ptr::null()]).collect();
        Self { _texts: texts, pointers }
    }
}

fn c_string(text: &OsStr) -> Option<CString> {
    CString::new(text.as_bytes()).ok()
}

fn borrow(descriptor: RawFd) -> BorrowedFd<'static> {
    // SAFETY: the child has all descriptors that its parent had when it was made, and closes none.
    #[expect(unsafe_code, reason = "its descriptors are another process's values")]
    unsafe {
        BorrowedFd::borrow_raw(descriptor)
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::time::Duration;

    use super::*;
    use crate::job::ProcessSetup;
    use crate::shim::passwd::User;
    use crate::shim::wire::SpawnRequest;

    fn is_planned(change: impl FnOnce(&mut SpawnRequest)) -> bool {
        let mut request = SpawnRequest {
            program: Program::Execute(vec!["true".to_owned()]),
            base_env: Vec::new(),
            env: Vec::new(),
            directory: None,
            setup: ProcessSetup::default(),
            deadline: BootInstant::NEVER,
            kill_grace: Duration::ZERO,
            start_within: Duration::ZERO,
        };
        change(&mut request);
        let handed = Handed {
            request,
            daemon: User { name: "daemons-own".to_owned(), home: "/".into() },
            keeps: false,
            private_pipes: false,
        };
        let (guard, channel) = socket::pair().unwrap();
        let streams = Streams { stdin: None, stdout: guard.try_clone().unwrap(), stderr: guard.try_clone().unwrap() };
        Plan::of(&handed, &streams, &guard, &channel).is_some()
    }

    #[test]
    #[cfg(target_arch = "x86_64")]
    fn what_could_hang_or_has_to_be_prepared_goes_the_long_way() {
        assert!(is_planned(|_| {}));
        assert!(is_planned(|request| request.setup.user = Some("daemons-own".to_owned())));
        assert!(is_planned(|request| request.setup.stdin = Stdin::File("/etc/passwd".into())));
        let long: [fn(&mut SpawnRequest); 8] = [
            |request| request.setup.user = Some("another".to_owned()),
            |request| request.setup.group = Some("daemons-own".to_owned()),
            |request| request.setup.nice = 1,
            |request| request.setup.limits.processes = Some(1),
            |request| request.setup.env_file = Some("/etc/environment".into()),
            |request| request.setup.stdin = Stdin::Text("a".to_owned()),
            |request| request.directory = Some(PathBuf::from("a\0b")),
            |request| request.program = Program::Execute(vec!["a\0b".to_owned()]),
        ];
        for (index, change) in long.into_iter().enumerate() {
            assert!(!is_planned(change), "{index}");
        }
    }
}
