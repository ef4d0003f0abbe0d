//! A failed start reports what failed and why, and executes nothing.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use cronlatch::job::Stdin;
use cronlatch::shim::{Exit, Program, SpawnError, SpawnRequest};

use crate::shim::fixtures::{Fixture, wait_for_end};

fn exec_request(stage: &Fixture, argv: &[&str]) -> SpawnRequest {
    let program = Program::Execute(argv.iter().map(|argument| (*argument).to_owned()).collect());
    SpawnRequest { program, ..stage.request("") }
}

async fn spawn_error(stage: &Fixture, request: &SpawnRequest) -> String {
    match stage.spawn(request).await {
        Err(SpawnError::Job(message) | SpawnError::NoProgram(message)) => message,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_missing_or_forbidden_program_is_reported_with_the_cause() {
    let stage = Fixture::new();
    fs::write(stage.file("plain"), "#!/bin/sh\n").unwrap();
    fs::write(stage.file("odd"), "#!/no/such/interpreter\n").unwrap();
    fs::set_permissions(stage.file("odd"), fs::Permissions::from_mode(0o755)).unwrap();
    for (program, cause) in [
        ("/no/such/program", "cannot execute \"/no/such/program\": No such file or directory (os error 2)"),
        ("no-such-program", "cannot execute \"no-such-program\" (searched PATH=\"/usr/bin:/bin\"): No such file"),
        ("./plain", "cannot execute \"./plain\": Permission denied (os error 13)"),
        ("./odd", "cannot execute \"./odd\" (the file exists, but its interpreter does not): No such file"),
        ("/tmp", "cannot execute \"/tmp\": Permission denied"),
    ] {
        let message = spawn_error(&stage, &exec_request(&stage, &[program])).await;
        assert!(message.starts_with(cause), "{message}");
    }
}

#[tokio::test]
async fn setup_failures_are_reported_with_the_cause() {
    let stage = Fixture::new();
    let mut folder = stage.request("touch happened");
    folder.directory = Some("/no/such/folder".into());
    let mut user = stage.request("touch happened");
    user.setup.user = Some("no-such-user".to_owned());
    let mut group = stage.request("touch happened");
    group.setup.group = Some("no-such-group".to_owned());
    let mut env_file = stage.request("touch happened");
    env_file.setup.env_file = Some("/no/such/env".into());
    let mut malformed_env_file = stage.request("touch happened");
    fs::write(stage.file("env"), "A=1\nodd line\n").unwrap();
    malformed_env_file.setup.env_file = Some(stage.file("env"));
    let mut stdin = stage.request("touch happened");
    stdin.setup.stdin = Stdin::File("/no/such/input".into());
    for (request, cause) in [
        (folder, "cannot change to directory \"/no/such/folder\": No such file"),
        (user, "cannot run as user \"no-such-user\": no such user on this host"),
        (group, "cannot run as group \"no-such-group\": no such group on this host"),
        (env_file, "cannot read env_file \"/no/such/env\": No such file"),
        (malformed_env_file, "cannot read env_file"),
        (stdin, "cannot open \"/no/such/input\" as standard input: No such file"),
    ] {
        let message = spawn_error(&stage, &request).await;
        assert!(message.starts_with(cause), "{message}");
    }
    assert!(!stage.file("happened").exists());
}

#[tokio::test]
async fn a_script_without_a_shebang_is_run_by_the_shell() {
    let stage = Fixture::new();
    fs::write(stage.file("script"), "echo $1 of $0\n").unwrap();
    fs::set_permissions(stage.file("script"), fs::Permissions::from_mode(0o755)).unwrap();
    let (ended, text) = stage.run(&exec_request(&stage, &["./script", "one"])).await;
    assert_eq!((ended.exit, text.as_str()), (Exit::Code(0), "one of ./script\n"));
}

#[tokio::test]
async fn a_hanging_setup_times_out_and_executes_nothing() {
    let stage = Fixture::new();
    let fifo = stage.file("fifo");
    nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::from_bits_truncate(0o600)).unwrap();
    let mut request = stage.request("touch happened");
    request.setup.env_file = Some(fifo);
    request.start_within = Duration::from_millis(200);
    let error = stage.spawn(&request).await.unwrap_err();
    assert!(matches!(error, SpawnError::Hung(_)), "{error}");
    assert_eq!(stage.population(), 0);
    assert!(!stage.file("happened").exists());
}

#[tokio::test]
async fn a_request_of_many_megabytes_is_started() {
    let stage = Fixture::new();
    let mut request = stage.request("cat | wc -c");
    request.setup.stdin = Stdin::Text("x".repeat(5_000_000));
    let (ended, text) = stage.run(&request).await;
    assert_eq!((ended.exit, text.trim()), (Exit::Code(0), "5000000"));
}

#[tokio::test]
async fn an_argument_list_that_is_too_long_is_refused() {
    let stage = Fixture::new();
    let long = "x".repeat(3_000_000);
    let message = spawn_error(&stage, &exec_request(&stage, &["/bin/true", &long])).await;
    assert!(message.contains("Argument list too long"), "{message}");
}

#[tokio::test]
async fn many_concurrent_jobs_all_start() {
    let stage = Fixture::new();
    let request = stage.request("true");
    let mut children = Vec::new();
    for _ in 0..40 {
        children.push(stage.spawn(&request).await.unwrap());
    }
    for mut child in children {
        assert_eq!(wait_for_end(&mut child).await.ended.unwrap().exit, Exit::Code(0));
    }
}
