//! Root jobs under the supplied unit, on a kernel with AppArmor.

use super::vm::Vm;
use crate::support::schedule::NEVER;

/// Podman pipes its profile to the same program when it starts the first container after a boot.
const LOAD_PROFILE: &str = "echo 'profile containers-test {}' | apparmor_parser --skip-cache --replace";

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn a_root_job_can_load_the_profile_of_a_container() {
    let mut vm = Vm::boot(&format!(
        "[database]\nurl = 'sqlite:///var/lib/cronlatch/cronlatch.db'\n\
         [jobs.load]\nschedule = {NEVER:?}\nuser = 'root'\nshell = {LOAD_PROFILE:?}\n"
    ));
    vm.must("systemctl start cronlatch");
    let run = vm.run_job("load");
    assert_eq!(run["state"], "succeeded", "{run}");
    assert_eq!(vm.must("cat /sys/kernel/security/apparmor/profiles"), "containers-test (enforce)");
}
