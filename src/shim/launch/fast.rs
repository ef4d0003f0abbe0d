//! Decides whether a request can use the [fast launcher](crate::shim::sys::shared_vm), as most can, and prepares its
//! plan.

use std::ffi::CString;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rustix::fs::Mode;

use super::account::Account;
use super::{Streams, environment, program};
use crate::env_file::EnvFile;
use crate::job::{Limits, Stdin};
use crate::shim::sys::shared_vm::{ExecPlan, IS_SUPPORTED};
use crate::shim::wire::{Program, SpawnMessage};

/// Returns `None` if the request needs more setup than the fast launcher offers, such as a name lookup, an `env_file`
/// or resource limits.
pub(in crate::shim) fn fast_plan(spawn: &SpawnMessage, streams: &Streams) -> Option<ExecPlan> {
    let request = &spawn.request;
    let setup = &request.setup;
    let Program::Execute(argv) = &request.program else { return None };
    let is_plain = setup.nice == 0 && setup.limits == Limits::default() && setup.env_file.is_none();
    if !IS_SUPPORTED || !is_plain || streams.stdin.is_some() {
        return None;
    }
    let account = Account::of_daemon(setup.user.as_deref(), setup.group.as_deref(), &spawn.daemon_user)?;
    let c_path = |path: &Path| CString::new(path.as_os_str().as_bytes()).ok();
    let stdin = match &setup.stdin {
        Stdin::Empty => c"/dev/null".to_owned(),
        Stdin::File(path) => c_path(path)?,
        Stdin::Text(_) => return None,
    };
    let argv = environment::c_strings(argv).ok()?;
    let env = environment::build(request, &account, &EnvFile::default()).ok()?;
    Some(ExecPlan {
        programs: program::candidates(argv.first()?, &env),
        directory: c_path(request.directory.as_deref().unwrap_or(&account.home))?,
        argv,
        env,
        stdin,
        umask: Mode::from_raw_mode(setup.umask.0.into()),
        deadline: request.deadline.since_boot(),
    })
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::time::Duration;

    use super::*;
    use crate::clock::BootInstant;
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
        let spawn = SpawnMessage {
            request,
            daemon_user: User { name: "daemons-own".to_owned(), home: "/".into() },
            has_kept_descriptor: false,
            private_pipes: false,
        };
        let (stdout, stderr) = crate::shim::socket::pair().unwrap();
        fast_plan(&spawn, &Streams { stdin: None, stdout, stderr }).is_some()
    }

    #[test]
    #[cfg(target_arch = "x86_64")]
    fn requests_that_need_more_setup_get_no_plan() {
        assert!(is_planned(|_| {}));
        assert!(is_planned(|request| request.setup.user = Some("daemons-own".to_owned())));
        assert!(is_planned(|request| request.setup.stdin = Stdin::File("/etc/passwd".into())));
        let need_fork: [fn(&mut SpawnRequest); 8] = [
            |request| request.setup.user = Some("another".to_owned()),
            |request| request.setup.group = Some("daemons-own".to_owned()),
            |request| request.setup.nice = 1,
            |request| request.setup.limits.processes = Some(1),
            |request| request.setup.env_file = Some("/etc/environment".into()),
            |request| request.setup.stdin = Stdin::Text("a".to_owned()),
            |request| request.directory = Some(PathBuf::from("a\0b")),
            |request| request.program = Program::Execute(vec!["a\0b".to_owned()]),
        ];
        for (index, change) in need_fork.into_iter().enumerate() {
            assert!(!is_planned(change), "{index}");
        }
    }
}
