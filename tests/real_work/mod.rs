//! Jobs whose work is done by a real PostgreSQL, Docker, Podman or sshd, and resource limits on a real cgroup v2.
//!
//! The jobs are the recipes of `docs/tasks.md`. Only the psql tests run without `--long`.

mod apparmor;
mod deployment;
mod limits;
mod recipe;
mod scenarios;
mod service;
mod vm;

use std::path::{Path, PathBuf};

use self::deployment::Manager;
use self::recipe::Recipe;
use self::scenarios::Fault;

/// Returns the path of a file in `scripts/`.
fn script(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/real_work/scripts").join(name)
}

/// Declares a test for each fault other than a killed shim.
macro_rules! fault_tests {
    ($scenario:ident, $recipe:expr, $manager:expr, $needs:literal) => {
        #[test]
        #[ignore = $needs]
        fn a_timeout_ends_the_work() {
            scenarios::$scenario($recipe, $manager, Fault::Timeout);
        }

        #[test]
        #[ignore = $needs]
        fn a_cancellation_ends_the_work() {
            scenarios::$scenario($recipe, $manager, Fault::Cancel);
        }

        #[test]
        #[ignore = $needs]
        fn a_lost_lease_ends_the_work() {
            scenarios::$scenario($recipe, $manager, Fault::LostLease);
        }

        #[test]
        #[ignore = $needs]
        fn a_killed_daemon_ends_the_work() {
            scenarios::$scenario($recipe, $manager, Fault::KillDaemon);
        }
    };
}

/// Declares the tests of a recipe that has `on_stop`. The strings are the reasons for `#[ignore]`.
macro_rules! on_stop_tests {
    ($recipe:expr, $needs:literal, $needs_under_systemd:literal) => {
        use super::*;

        fault_tests!(stop_with_on_stop, $recipe, Manager::None, $needs);

        #[test]
        #[ignore = $needs]
        fn a_restart_ends_the_work_of_a_killed_shim() {
            scenarios::stop_with_on_stop($recipe, Manager::None, Fault::KillAll);
        }

        #[test]
        #[ignore = $needs]
        fn on_stop_ends_only_its_run_is_repeatable_and_fails_if_it_cannot_tell() {
            scenarios::run_without_cronlatch($recipe);
        }

        mod under_systemd {
            use super::*;

            fault_tests!(stop_with_on_stop, $recipe, Manager::Systemd, $needs_under_systemd);

            #[test]
            #[ignore = $needs_under_systemd]
            fn a_restart_ends_the_work_of_a_killed_shim() {
                scenarios::stop_with_on_stop($recipe, Manager::Systemd, Fault::KillAll);
            }
        }
    };
}

mod psql {
    on_stop_tests!(Recipe::Psql, "needs PostgreSQL", "needs --long, root with containers, PostgreSQL and systemd");

    #[test]
    #[ignore = "needs PostgreSQL"]
    fn another_host_ends_the_work_and_the_returning_host_spares_a_later_run() {
        scenarios::take_over(Recipe::Psql);
    }

    #[test]
    #[ignore = "needs root with containers, PostgreSQL and systemd"]
    fn systemd_restarts_a_killed_daemon_which_ends_the_work_and_frees_the_lock_at_once() {
        scenarios::restart_with_long_ttl(Recipe::Psql, Fault::KillDaemon);
    }
}

mod docker_run {
    on_stop_tests!(
        Recipe::DockerRun,
        "needs --long, root with containers, PostgreSQL and Docker",
        "needs --long, root with containers, PostgreSQL, Docker and systemd"
    );

    #[test]
    #[ignore = "needs --long, root with containers, PostgreSQL, Docker and systemd"]
    fn systemd_restarts_a_killed_daemon_which_ends_the_work_and_frees_the_lock_at_once() {
        scenarios::restart_with_long_ttl(Recipe::DockerRun, Fault::KillDaemon);
    }

    #[test]
    #[ignore = "needs --long, root with containers, PostgreSQL, Docker and systemd"]
    fn systemd_restarts_a_killed_unit_which_runs_the_owed_cleanup_and_frees_the_lock_at_once() {
        scenarios::restart_with_long_ttl(Recipe::DockerRun, Fault::KillAll);
    }
}

mod docker_exec {
    on_stop_tests!(
        Recipe::DockerExec,
        "needs --long, root with containers, PostgreSQL and Docker",
        "needs --long, root with containers, PostgreSQL, Docker and systemd"
    );
}

mod podman_run {
    on_stop_tests!(
        Recipe::PodmanRun,
        "needs --long, root with containers, PostgreSQL and Podman",
        "needs --long, root with containers, PostgreSQL, Podman and systemd"
    );
}

mod ssh {
    on_stop_tests!(
        Recipe::Ssh,
        "needs --long, root with containers, PostgreSQL and OpenSSH",
        "needs --long, root with containers, PostgreSQL, OpenSSH and systemd"
    );

    #[test]
    #[ignore = "needs --long, root with containers, PostgreSQL and OpenSSH"]
    fn another_host_ends_the_work_and_the_returning_host_spares_a_later_run() {
        scenarios::take_over(Recipe::Ssh);
    }
}

/// Declares the tests of a recipe that relies on the server to notice a closed connection.
macro_rules! disconnection_tests {
    ($recipe:expr, $needs:literal, $needs_under_systemd:literal) => {
        use super::*;

        fault_tests!(stop_by_disconnecting, $recipe, Manager::None, $needs);

        #[test]
        #[ignore = $needs_under_systemd]
        fn systemd_ends_the_work_of_a_killed_shim() {
            scenarios::stop_by_disconnecting($recipe, Manager::Systemd, Fault::KillAll);
        }
    };
}

mod psql_with_connection_check {
    disconnection_tests!(
        Recipe::PsqlWithConnectionCheck,
        "needs --long and PostgreSQL",
        "needs --long, root with containers, PostgreSQL and systemd"
    );
}

mod ssh_with_terminal {
    disconnection_tests!(
        Recipe::SshWithTerminal,
        "needs --long, root with containers, PostgreSQL and OpenSSH",
        "needs --long, root with containers, PostgreSQL, OpenSSH and systemd"
    );
}
