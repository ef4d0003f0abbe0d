//! Job users and groups: what the daemon rejects, and what `check` reports for any caller.

use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use cronlatch::config;
use rustix::process::geteuid;

use crate::config::fixtures::{HEAD, folder, lines, names};

/// `nobody` and `nogroup`.
const NOBODY: u32 = 65_534;

#[test]
#[ignore = "needs root"]
fn a_root_daemon_rejects_jobs_without_a_user() {
    let job = |name: &str, user: &str| format!("[jobs.{name}]\nschedule = \"@daily\"\nshell = \"true\"\n{user}\n");
    let main = format!("{HEAD}{}{}", job("root", "user = \"root\""), job("own", "user = \"@daemon\""));
    let without_user = job("a", "user = \"no-such-user\"") + &job("careless", "");
    let folder = folder(&[("cronlatch.toml", &main), ("jobs.d/a.toml", &without_user)]);
    let path = folder.path().join("cronlatch.toml");

    let loaded = config::load_to_run(&path);
    assert_eq!(
        lines(&folder, &loaded),
        [
            r#"jobs.d/a.toml:5:7: jobs.careless.user: This key is required because the daemon runs as root. Set `user = "NAME"`, or `user = "root"` if the job needs root privileges."#
        ]
    );
    assert_eq!(names(&loaded), ["own", "root"], "only the file with that job is rejected");
    assert_eq!(config::load(&path).problems, [], "read-only commands start no jobs");
    assert_eq!(config::check(&path).problems, [], "root may run `check` on a host without a daemon");

    std::fs::write(&path, format!("{HEAD}{}", job("a", ""))).unwrap();
    assert!(!config::load_to_run(&path).is_usable());
    std::fs::write(&path, format!("{HEAD}{}[defaults]\nuser = \"root\"\n", job("b", ""))).unwrap();
    assert_eq!(names(&config::load_to_run(&path)), ["a", "b", "careless"], "a default `user` applies to all jobs");
}

#[test]
fn a_non_root_daemon_rejects_jobs_of_other_users() {
    let keys = ["", "user = \"@daemon\"", "user = \"root\"", "user = \"no-such-user\"", "group = \"root\""];
    let jobs = keys.iter().enumerate();
    let jobs: String =
        jobs.map(|(n, keys)| format!("[jobs.j{n}]\nevery = \"1h\"\nshell = \"true\"\n{keys}\n")).collect();
    let own = if geteuid().is_root() {
        "[jobs.own]\nuser = \"nobody\"\ngroup = \"nogroup\"\nevery = \"1h\"\nshell = \"true\"\n"
    } else {
        ""
    };
    let main = format!("{HEAD}{jobs}{own}");
    let folder = folder(&[("cronlatch.toml", &main)]);
    // The timeout stops a daemon that wrongly accepts the configuration.
    let mut daemon = Command::new("timeout");
    daemon.args(["--kill-after=1", "20", crate::support::daemon::binary(), "daemon", "--config", "cronlatch.toml"]);
    daemon.current_dir(folder.path()).stdin(Stdio::null());
    let mut uid = geteuid().as_raw();
    if geteuid().is_root() {
        uid = NOBODY;
        daemon.uid(uid).gid(uid);
        std::fs::set_permissions(folder.path(), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    }
    let output = daemon.output().unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(78), "{stderr}");
    let refused: Vec<&str> = stderr.lines().filter(|line| line.contains("jobs.")).collect();
    let other = format!("The daemon runs as user ID {uid}, and only root can start jobs as another user.");
    let remedy = "Remove the key, or run the daemon as root.";
    assert_eq!(refused.len(), 3, "{stderr}");
    for (message, (location, key)) in
        refused.iter().zip([("14:1", r#"jobs.j2.user = "root""#), ("18:1", r#"jobs.j3.user = "no-such-user""#)])
    {
        assert!(message.ends_with(&format!("cronlatch.toml:{location}: {key}: {other} {remedy}")), "{stderr}");
    }
    assert!(
        refused[2].contains(r#"cronlatch.toml:22:1: jobs.j4.group = "root": The daemon runs as group ID "#),
        "{stderr}"
    );
}

#[test]
fn check_warns_about_jobs_without_a_user() {
    let main = format!("{HEAD}[jobs.a]\nevery = \"1h\"\nshell = \"true\"\n");
    let checked = |main: &str| config::check(&folder(&[("cronlatch.toml", main)]).path().join("cronlatch.toml"));
    let result = checked(&main);
    assert!(result.problems.is_empty() && result.warnings.len() == 1, "{result:?}");
    assert_eq!(result.warnings[0].key.as_deref(), Some("jobs.a.user"));
    assert_eq!(result.warnings[0].wrong, "This key is not set, so a daemon running as root will reject the job.");
    for user in ["root", "@daemon"] {
        assert_eq!(checked(&format!("{main}user = \"{user}\"\n")).warnings, []);
    }
}

#[test]
fn a_user_without_a_home_directory_needs_no_directory_key() {
    let main = format!("{HEAD}[jobs.a]\nevery = \"1h\"\nshell = \"true\"\nuser = \"nobody\"\n");
    let checked = config::check(&folder(&[("cronlatch.toml", &main)]).path().join("cronlatch.toml"));
    assert_eq!((checked.problems, checked.warnings), (vec![], vec![]));
}
