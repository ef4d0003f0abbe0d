//! Runs scripts under the real bash. In each, `FAIL` is a program that exits with 3, and 24 is a success code.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::process::{Command, Stdio};

use super::*;
use crate::job::Command as JobCommand;
use crate::job::secrets::{MASK, Secrets};

/// Returns the failure, after checking that the script prints and exits as it does without the traps.
#[track_caller]
fn failure_of(script: &str) -> Option<ScriptFailure> {
    let script = script.replace("FAIL", "sh -c 'exit 3'");
    let watch = ScriptWatch::new(SuccessCodes::new([0, 24].into()).unwrap()).unwrap();
    let mut argv = [JobCommand::BASH, "-c", &script].map(|word| CString::new(word).unwrap()).to_vec();
    let mut env = Vec::new();
    watch.install(&mut argv, &mut env).unwrap();
    assert_eq!(watch.descriptor(&argv).is_some(), !env.is_empty());
    // Other tests start processes too, so the file is passed as standard input and moved by a first shell.
    let open = format!("exec \"$@\" {}>&0 </dev/null", watch.reports.as_raw_fd());
    let run = |argv: Vec<&OsStr>, env: Option<(&str, &str)>| {
        let directory = tempfile::tempdir().unwrap();
        let mut command = Command::new(JobCommand::BASH);
        command.args(["-c", &open, "-"]).args(argv).env_clear().env("PATH", "/usr/bin:/bin").envs(env);
        let stdin = Stdio::from(watch.reports.try_clone().unwrap());
        let output = command.current_dir(&directory).stdin(stdin).output().unwrap();
        let mut errors: Vec<String> = String::from_utf8_lossy(&output.stderr).lines().map(str::to_owned).collect();
        // The stages of a pipeline print their traces in any order.
        errors.sort();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap(), errors)
    };
    let watched = run(
        argv.iter().map(|word| OsStr::from_bytes(word.as_bytes())).collect(),
        env.first().and_then(|traps| traps.to_str().unwrap().split_once('=')),
    );
    let plain = run([JobCommand::BASH, "--posix", "-c", &script].map(OsStr::new).to_vec(), None);
    assert_eq!(watched, plain, "the traps changed what {script:?} does");
    watch.apply(&mut Exit::Code(watched.0))
}

#[track_caller]
fn assert_reported(scripts: &[&str]) {
    for script in scripts {
        assert_eq!(failure_of(script).map(|failure| failure.code), Some(3), "{script:?}");
    }
}

#[track_caller]
fn assert_not_reported(scripts: &[&str]) {
    for script in scripts {
        assert_eq!(failure_of(script), None, "{script:?}");
    }
}

#[test]
fn the_first_failure_is_reported_with_its_line() {
    for (script, line) in [
        ("FAIL | gzip >dump.gz", 1),
        ("true\n\nFAIL >dump\ngzip dump\nfalse\ntrue", 3),
        ("backup() {\nFAIL\ntrue\n}\nbackup", 2),
        ("FAIL | cat || true\nFAIL | cat", 2),
        ("true\nresult=$(FAIL)\ntrue", 2),
    ] {
        assert_eq!(failure_of(script), Some(ScriptFailure { line, code: 3 }), "{script:?}");
    }
}

#[test]
fn a_later_command_hides_no_failure() {
    assert_reported(&[
        "echo stop; FAIL; echo start",
        "FAIL; echo \"exit code $?\"",
        "FAIL; exec true",
        "FAIL; (exit 0)",
        "FAIL; false",
        "FAIL; sleep 0 &",
        "for code in 3 0; do sh -c \"exit $code\"; done",
        "set -u; FAIL; true",
        "sh -c 'exit 24'; FAIL; true",
        "FAIL; sh -c 'exit 24'",
        "trap 'echo bye' EXIT; FAIL; true",
        "trap 'echo failed' ERR; trap - ERR; true; FAIL; true",
        "FAIL >dump && gzip dump\necho done",
        "set -e\nFAIL >dump 2>&1 &&\n  gzip dump\necho done",
        "log() { [ -e missing ] && echo a; }; log; FAIL; true",
    ]);
    assert_eq!(failure_of("cd /nonexistent; true").map(|failure| failure.code), Some(1));
    assert_eq!(failure_of("no-such-program; true").map(|failure| failure.code), Some(127));
}

#[test]
fn a_pipeline_hides_no_failure() {
    assert_reported(&[
        "echo a | FAIL | cat",
        "cd / && FAIL | cat && true",
        "FAIL | cat || exit 1",
        "FAIL | cat; exit $?",
        "FAIL | cat; code=$?; exit $code",
        "FAIL | cat; exec true",
        "FAIL | while read -r line; do :; done",
        "FAIL | sh -c 'exit 24'",
        "FAIL | cat || true; FAIL | tac",
        "FAIL | cat; FAIL | cat || true",
        "if FAIL | cat; then :; fi",
        "for name in a; do FAIL | cat; done",
        "backup() { FAIL | cat; }; backup",
        "IFS=; FAIL | cat",
        "set -ex; FAIL | cat; true",
        "exec >log 2>&1; FAIL | cat",
        "clean() { echo bye; }; trap clean EXIT; FAIL | cat",
        "trap : EXIT; trap - EXIT; FAIL | cat",
        "trap '' EXIT; FAIL | cat",
        "trap 'echo failed' ERR; FAIL | cat",
        "FAIL | while read -r line; do\n  echo $line || true\ndone",
        "FAIL | cat || exit 1; exit 0",
        "set -e; FAIL | cat; exit 0",
        "FAIL | cat\nif [ $? = 0 ]; then exit 0; fi",
    ]);
}

#[test]
fn a_subshell_hides_no_failure() {
    assert_reported(&[
        "(FAIL; true)",
        "[ -e / ] && (FAIL | cat)",
        "{ FAIL; true; } | cat",
        "echo a | while read -r name; do FAIL | cat; done",
        "token=$(FAIL | cat)",
        "FAIL & true & wait",
        "FAIL & sleep 0.1 & wait $!; wait",
        "(FAIL | cat) & wait",
        "FAIL & sleep 0.1; sleep 0.1; wait",
    ]);
}

#[test]
fn a_failure_that_the_script_handles_is_not_reported() {
    assert_not_reported(&[
        "FAIL || true",
        "! FAIL; FAIL && echo a; while FAIL; do :; done",
        "if FAIL | grep -q a; then :; fi",
        "{ FAIL || true; } | cat",
        "FAIL | cat || :; echo a | cat | cat",
        "{ FAIL | cat; } || true; for name in a b; do echo $name; done",
        "true\nFAIL |\n  cat >out 2>&1 || true\ntrue",
        "FAIL \\\n  | cat \\\n  || true",
        "count=$(FAIL | wc -l) || true",
        "FAIL | while read -r line; do\n  echo $line\ndone || true\necho done",
        "FAIL | cat >&2 || true",
        "FAIL |& cat || true",
        "FAIL | { cat; } || true",
        "list() { FAIL | sort; }; list || true",
        "FAIL >dump && echo a || echo b; true",
        "if FAIL >dump && true; then :; else echo b; fi",
        "dump() { FAIL >dump && true; }\ndump || echo b",
        "FAIL >/dev/null && echo a; grep a /dev/null >found && echo b; true",
        "FAIL & a=$!; FAIL & b=$!; wait $a || :; wait $b || :; wait",
        "if [ \"$(FAIL | wc -l)\" = 0 ]; then echo none; fi",
        "FAIL; if [ $? = 3 ]; then echo a; fi",
        "FAIL; case $? in 3) ;; esac",
        "text=$(FAIL); code=$?; echo $code",
        "check() { FAIL; return $?; }; check; code=$?",
        "check() { FAIL; true; }; check || true",
        "FAIL | cat; code=${PIPESTATUS[0]}",
        "FAIL; exit 0",
        "FAIL | cat; exit 99",
        "FAIL & wait $! || true; wait",
        "trap 'echo failed' ERR; FAIL; true",
    ]);
}

#[test]
fn ordinary_results_are_no_failures() {
    assert_not_reported(&[
        "yes | head -n 1",
        "for pid in $(FAIL); do :; done",
        "sh -c 'exit 24' | cat; sh -c 'exit 24'; true",
        "count=0; ((count++)); let count=0; echo $count",
        "log() { [ -e missing ] && echo a; }\nlog\necho done",
        "echo a | while read -r name; do\n  [ $name = b ] && echo a\ndone\necho done",
        "(cd /; [ -e missing ] && echo a); echo done",
        "echo 'false; false | true; true' >profile; . ./profile; echo a",
        "trap false EXIT; true",
        "sleep 60 & kill $!; wait 2>/dev/null",
        // The exit code shows these.
        "FAIL >log 2>&1\n",
        "true; FAIL",
        "set -e; FAIL; true",
    ]);
}

#[test]
fn the_traps_are_invisible() {
    assert_not_reported(&[
        "set -eux; echo a | cat; text=$(echo b); (echo c); show() { echo d; }; show; wait",
        "echo a b; echo $_ $# $0 $LINENO",
        "set -a; name=a; env | grep -ci cronlatch || true",
        "exec 9>a 10>b 200>c; echo text >&10; cat b",
        "echo a &>out; [[ -s out ]]; cat <(echo b)",
        "exec 3> >(cat); sleep 0 & sleep 0 & kill -0 $$; exec 3>&-; wait",
        ". ./missing; echo 'not reached'",
        "readonly LC_ALL=C IFS=' ' code=1 pid=2; set -eu; FAIL | cat || true; sleep 0 & wait; echo a",
        "trap 'echo cleanup; exit 1' ERR; text=$(false; echo a); echo $text",
        "inner() { echo a; }; outer() { trap 'echo cleanup' RETURN; inner; echo b; }; outer",
        "mkfifo up; (cd . && sh -c 'echo $$ >up; exec sleep 60') & [ $(cat up) = $! ]; kill $!; wait $! 2>&-; echo $?",
    ]);
}

#[test]
fn secrets_are_masked_however_bash_prints_them() {
    for value in ["it's a \"s3cret$x", "p\u{e4}ss's-s3cret", "tab\tand\\s3cret"] {
        let mut bash = Command::new(JobCommand::BASH);
        bash.args(["-xc", ": \"-p$DB_PW\"; : $DB_PW; export -p >&2"]).env_clear().env("DB_PW", value);
        let (mut printed, mut secrets) = (bash.output().unwrap().stderr, Secrets::default());
        secrets.add(None, &[("DB_PW".to_owned(), value.to_owned())]);
        secrets.mask(&mut printed, 0, true);
        let shown = String::from_utf8_lossy(&printed);
        assert!(shown.matches(MASK).count() == 3 && !shown.contains("s3cret"), "{shown}");
    }
}
