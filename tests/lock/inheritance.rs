//! A command inherits its caller's directory, streams, environment and signal dispositions.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::process::Stdio;

use crate::lock::fixtures::Fixture;
use crate::support::output::CommandOutput;

#[test]
fn streams_directory_umask_and_environment_are_inherited() {
    let stage = Fixture::sqlite();
    std::fs::write(stage.file("input"), "from the caller\n").unwrap();
    let script =
        "umask 0123; exec \"$0\" lock shared -- sh -c 'cat; umask; pwd; echo \"$HOME $ODD $PATH\"; echo err >&2'";
    let mut command = std::process::Command::new("sh");
    command.args(["-c", script, crate::support::daemon::binary()]).current_dir(stage.fleet.folder());
    command.env_clear().env("CRONLATCH_CONFIG", stage.fleet.config_path("web-1")).env("HOME", "/odd");
    command.env("ODD", OsStr::from_bytes(b"a\xffb")).env("PATH", "/usr/bin:/bin");
    command.stdin(std::fs::File::open(stage.file("input")).unwrap());
    let output = command.output().unwrap();
    let expected =
        [b"from the caller\n0123\n", stage.fleet.folder().as_os_str().as_bytes(), b"\n/odd a\xffb /usr/bin:/bin\n"];
    assert_eq!(output.stdout, expected.concat(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(output.stderr, b"err\n");
}

#[test]
fn arguments_may_contain_arbitrary_bytes() {
    let stage = Fixture::sqlite();
    let mut command = stage.command(&["lock", "shared", "--", "printf", "%s|"]);
    command.arg(OsStr::from_bytes(b"\xfe\xff")).args(["", "--help", "a b"]);
    assert_eq!(command.output().unwrap().stdout, b"\xfe\xff||--help|a b|");
}

#[test]
fn the_command_ignores_exactly_the_signals_that_the_caller_ignores() {
    let stage = Fixture::sqlite();
    let print_masks = "grep -E 'Sig(Blk|Ign)' /proc/self/status";
    let script = |trap: &str| format!("{trap}exec \"$0\" lock shared -- sh -c \"{print_masks}\"");
    let run_with = |trap: &str| -> CommandOutput {
        let mut command = std::process::Command::new("sh");
        command.args(["-c", &script(trap), crate::support::daemon::binary()]).current_dir(stage.fleet.folder());
        command.env("CRONLATCH_CONFIG", stage.fleet.config_path("web-1")).stdin(Stdio::null());
        command.output().unwrap().into()
    };
    let masks = |answer: CommandOutput| -> Vec<String> {
        assert_eq!(answer.code, 0, "{answer:?}");
        answer.stdout.lines().map(|line| line.split_whitespace().nth(1).unwrap().to_owned()).collect()
    };
    assert_eq!(masks(run_with("")), ["0000000000000000", "0000000000000000"]);
    assert_eq!(masks(run_with("trap '' HUP INT; ")), ["0000000000000000", "0000000000000003"]);
}

#[test]
fn a_command_runs_in_a_deleted_working_directory() {
    let stage = Fixture::sqlite();
    let script = "mkdir gone; cd gone; rmdir ../gone; exec \"$0\" lock shared -- echo ran";
    let mut command = std::process::Command::new("sh");
    command.args(["-c", script, crate::support::daemon::binary()]).current_dir(stage.fleet.folder());
    command.env("CRONLATCH_CONFIG", stage.fleet.config_path("web-1"));
    let answer: CommandOutput = command.output().unwrap().into();
    assert_eq!((answer.code, answer.stdout.as_str()), (0, "ran\n"), "{answer:?}");
}

#[test]
fn output_is_delivered_when_the_command_closes_its_streams_early() {
    let stage = Fixture::sqlite();
    let held = stage.start(&[], "echo first; exec >&- 2>&-; echo > up; until test -e go; do sleep 0.02; done");
    stage.wait_for("up");
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(held.answer(crate::support::wait::WAIT_TIMEOUT).stdout, "first\n");
}

#[test]
fn invalid_arguments_are_refused_with_a_remedy() {
    let stage = Fixture::sqlite();
    for (arguments, part) in [
        (&["lock", " ", "--", "true"][..], "cannot be blank"),
        (&["lock", "shared", "--ttl", "0s", "--", "true"], "`--ttl`: A TTL must be at least 1ms"),
        (&["lock", "shared", "--ttl", "soon", "--", "true"], "expected a duration such as `60s`"),
        (&["lock", "shared", "--wait", "long", "--", "true"], "or `infinite`"),
        (
            &["lock", "shared", "--ttl", "10s", "--kill-grace", "1m", "--", "true"],
            "shorten `--kill-grace` or raise `--ttl`",
        ),
        (&["lock", "shared"], "COMMAND"),
    ] {
        let answer = stage.ask(arguments);
        assert_eq!(answer.code, 64, "{answer:?}");
        assert!(answer.stderr.contains(part), "{part} is missing in {answer:?}");
    }
}
