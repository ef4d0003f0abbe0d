//! User, limits, environment and streams of a job.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::time::Duration;

use cronlatch::job::{Stdin, Umask};
use cronlatch::shim::Exit;

use crate::shim::fixtures::Fixture;

#[tokio::test]
#[ignore = "needs a non-root user"]
async fn without_root_a_job_cannot_run_as_another_user() {
    let stage = Fixture::new();
    let mut request = stage.request("true");
    request.setup.user = Some("nobody".to_owned());
    let error = stage.spawn(&request).await.unwrap_err().to_string();
    assert!(error.contains("the daemon must run as root to run jobs as another user"), "{error}");
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_job_has_its_users_groups_and_none_of_the_daemons() {
    // Set groups that the job must not inherit, because root may have none in a container.
    nix::unistd::setgroups(&[nix::unistd::Gid::from_raw(0), nix::unistd::Gid::from_raw(4)]).unwrap();
    let stage = Fixture::new();
    fs::set_permissions(stage.folder(), fs::Permissions::from_mode(0o777)).unwrap();
    let mut request = stage.request("id -un; id -gn; id -G; echo $HOME $USER $LOGNAME; touch made");
    request.setup.user = Some("nobody".to_owned());
    request.setup.group = Some("daemon".to_owned());
    let (_, text) = stage.run(&request).await;
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!((lines[0], lines[1]), ("nobody", "daemon"), "{text}");
    assert!(!lines[2].split(' ').any(|group| ["0", "4"].contains(&group)), "root's groups are gone: {text}");
    assert_eq!(lines[3], "/nonexistent nobody nobody");
    assert_ne!(fs::metadata(stage.file("made")).unwrap().uid(), 0);
}

#[tokio::test]
#[ignore = "needs root"]
async fn an_inaccessible_directory_is_reported() {
    let stage = Fixture::new();
    fs::create_dir(stage.file("secret")).unwrap();
    fs::set_permissions(stage.file("secret"), fs::Permissions::from_mode(0o700)).unwrap();
    let mut request = stage.request("true");
    request.setup.user = Some("nobody".to_owned());
    request.directory = Some(stage.file("secret"));
    let error = stage.spawn(&request).await.unwrap_err().to_string();
    assert!(error.contains("cannot change to directory") && error.contains("Permission denied"), "{error}");
}

#[tokio::test]
async fn umask_niceness_and_limits_are_set() {
    let stage = Fixture::new();
    let mut request = stage.request("umask; nice; ulimit -n; ulimit -t; ulimit -Ht; ulimit -v; ulimit -u");
    request.setup.umask = Umask(0o027);
    request.setup.nice = 7;
    request.setup.limits.open_files = Some(99);
    request.setup.limits.cpu_time = Some(Duration::from_secs(1_000));
    request.setup.limits.memory = Some(512 << 20);
    request.setup.limits.processes = Some(500);
    let (_, text) = stage.run(&request).await;
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines[..6], ["0027", "7", "99", "1000", "1005", "524288"], "{text}");
}

#[tokio::test]
async fn exceeding_the_cpu_time_limit_ends_the_job_with_sigxcpu() {
    let stage = Fixture::new();
    let mut request = stage.request("while :; do :; done");
    request.setup.limits.cpu_time = Some(Duration::from_secs(1));
    let (ended, _) = stage.run(&request).await;
    assert_eq!(ended.exit, Exit::Signal(24));
}

#[tokio::test]
async fn environment_variables_follow_the_documented_precedence() {
    let stage = Fixture::new();
    fs::write(stage.file("env"), "HOME=/from/file\nA='of the file'\nB=of the file\n").unwrap();
    let mut request = stage.request("echo $HOME, $A, $B, $C; env | wc -l");
    request.base_env.extend([("A", "of the base"), ("C", "of the base")].map(|(n, v)| (n.to_owned(), v.to_owned())));
    request.setup.env_file = Some(stage.file("env"));
    request.env.push(("B".to_owned(), "of the job".to_owned()));
    let (_, text) = stage.run(&request).await;
    assert_eq!(text.lines().next(), Some("/from/file, of the file, of the job, of the base"));
}

#[tokio::test]
async fn standard_input_is_empty_a_text_or_a_file() {
    let stage = Fixture::new();
    let mut request = stage.request("cat; readlink /proc/self/fd/0");
    let (_, text) = stage.run(&request).await;
    assert_eq!(text, "/dev/null\n");
    request.setup.stdin = Stdin::Text("to be read\n".to_owned());
    let (_, text) = stage.run(&request).await;
    assert!(text.starts_with("to be read\n"), "{text}");
    fs::write(stage.file("input"), "of a file\n").unwrap();
    request.setup.stdin = Stdin::File(stage.file("input"));
    let (_, text) = stage.run(&request).await;
    assert!(text.starts_with("of a file\n"), "{text}");
}

#[tokio::test]
async fn a_job_starts_with_three_streams_its_own_session_and_default_signals() {
    let stage = Fixture::new();
    let line = "ls /proc/self/fd | wc -w; grep -E 'Sig(Blk|Ign)' /proc/$$/status | cut -f 2 | sort -u; \
                test $(cut -d ' ' -f 6 /proc/$$/stat) = $$ && echo leader";
    let (_, text) = stage.run(&stage.request(line)).await;
    // The three standard streams, and the directory that `ls` reads.
    assert_eq!(text, "4\n0000000000000000\nleader\n");
}
