use super::super::script::parse_for_test;
use super::Cause::{Fallback, Guard, Inverted, Message, Pipe, Search, Sequence, Wait};
use super::*;

fn find(script: &Script) -> Option<Finding<'_>> {
    find_all(script).into_iter().next()
}

#[test]
fn finds_the_program_whose_exit_code_is_lost() {
    for (line, cause) in [
        ("dump || echo failed", Fallback),
        ("cd /srv && nice dump >log 2>&1 || true", Fallback),
        ("dump && echo ok || echo failed", Fallback),
        ("(dump) || { echo failed | mail joe; }", Fallback),
        ("set -e; dump || :", Fallback),
        ("cd /srv || exit 1; dump || exit 0", Fallback),
        ("flock /run/a -c 'dump || cat log'", Fallback),
        ("dump | grep -q ok || echo failed", Fallback),
        ("dump 2>&1 | tail -n 5", Pipe),
        ("dump | gzip >file || exit 1", Pipe),
        ("{ dump; } 2>&1 | logger -t dump", Pipe),
        ("dump | grep -v ok | head", Pipe),
        ("dump | grep -v ok || true", Pipe),
        ("dump 2>&1 | sed 1d | grep -v '^ok'", Search),
        ("dump; echo done", Sequence),
        ("date; dump; tidy", Sequence),
        ("dump; tidy; exit $?", Sequence),
        ("dump; set -e; tidy", Sequence),
        ("set -e; set +e; dump; tidy", Sequence),
        ("dump; tidy || exit 1", Sequence),
        ("set -e; dump && pack; tidy", Sequence),
        ("set -e; sh -c 'dump; tidy'", Sequence),
        ("if ! dump; then echo failed; fi; tidy", Message),
        ("dump; if [ $? -ne 0 ]; then echo failed; fi", Message),
        ("dump || echo failed; tidy", Fallback),
        ("out=$(dump 2>&1) || echo \"$out\"", Fallback),
        ("out=`dump 'a b'` || echo \"$out\"", Fallback),
        ("if ! out=\"$(dump)\"; then echo \"$out\"; fi", Message),
        ("dump & tidy & wait", Wait),
        ("for a in 1 2; do dump $a & done; wait", Wait),
    ] {
        let script = parse_for_test(line);
        assert_eq!(find(&script).map(|(program, cause)| (program.name(), cause)), Some(("dump", cause)), "{line}");
    }
}

#[test]
fn finds_guards() {
    for line in [
        "role || exit 0; dump",
        "role && exit 0; dump",
        "role && exit; dump",
        "role || { echo standby; exit 0; }; dump",
        "[ -e /etc/standby ] && exit 0; dump",
        "if role; then dump; fi",
        "if role; then echo standby; else dump; fi",
        "if ! role; then exit 0; fi; dump",
        "set -e; if role | grep -q primary; then cd /srv; dump; fi",
        "role || dump",
        "role || (cd /srv && dump)",
        "role || { echo starting; dump; }",
    ] {
        let script = parse_for_test(line);
        assert_eq!(find(&script).map(|(_, cause)| cause), Some(Guard), "{line}");
    }
}

#[test]
fn finds_tests_that_only_print() {
    for (line, name, cause) in [
        ("pgrep nginx >/dev/null || echo 'nginx is down'", "pgrep", Fallback),
        ("test -s /backup/db.sql || echo missing >&2", "test", Fallback),
        ("mountpoint -q /backup || echo 'not mounted'", "mountpoint", Fallback),
        ("grep -q ok /run/state || echo bad", "grep", Fallback),
        ("if [ ! -s db.sql ]; then echo missing; fi", "[", Message),
        ("[ -e /run/stuck ] && echo stuck || true", "[", Message),
        ("grep ERROR app.log | tail", "grep", Message),
        ("grep ERROR app.log || true", "grep", Message),
        ("health | grep -q ERROR && echo 'health failed'", "grep", Inverted),
        ("[ $(ls /q | wc -l) -gt 90 ] && echo 'queue is full'", "[", Inverted),
        ("cat app.log | grep ERROR", "grep", Inverted),
        ("grep ERROR app.log 2>/dev/null", "grep", Inverted),
    ] {
        let script = parse_for_test(line);
        assert_eq!(find(&script).map(|(program, cause)| (program.name(), cause)), Some((name, cause)), "{line}");
    }
}

#[test]
fn ignores_lines_that_keep_the_exit_code() {
    for line in [
        "dump >log 2>&1;",
        "cd /srv; sleep 9; echo start; dump && tidy && echo done",
        "test -e /run/systemd/system || dump",
        "pgrep -f dump || dump",
        "grep -q ready /run/state || dump",
        "ps ax | grep dump || dump",
        "dump | grep -q ok",
        "echo text | mail joe",
        "dump '||' \"a | b\" $(a | b) \\;",
        "dump || { echo failed; exit 1; }",
        "dump || (echo failed && false)",
        "dump; status=$?; tidy; exit $status",
        "if [ -x /opt/dump ]; then dump; else tidy; fi",
        "for a in 1 2; do dump $a; done",
        "set -e; dump; tidy",
        "dump; rc=$?; [ $rc = 0 ] || [ $rc = 24 ]",
        "dump | jq .a | grep -q ok",
        "dump; exit",
        "dump || { tidy; echo failed; exit 1; }",
        "dump | pack; exit ${PIPESTATUS[0]}",
        "bash -euo pipefail -c 'dump | gzip; tidy'",
        "a & p=$!; b && wait $p",
        "role || exit 99; dump",
        "if role; then dump; else exit 99; fi",
        "dump && exit 0; echo failed; exit 1",
        "dump && if [ -x /opt/tidy ]; then /opt/tidy; fi",
        "while more; do dump; done",
        "day=$(date +%F); dump $day",
        "pgrep nginx || { echo down; exit 1; }",
        "test -e a || true",
        "grep -q a list || echo a >> list",
        "[ -w /sys/a ] && echo 1 > /sys/a",
        "[ -x /opt/dump ] && dump && echo done",
        "grep -q ok /run/state",
        "! grep ERROR app.log",
        "grep ERROR app.log | mail joe",
        "dump > >(logger -t a)",
        "dump 2> >(logger)",
        "diff <(dump) /etc/ref",
    ] {
        assert!(find(&parse_for_test(line)).is_none(), "{line}");
    }
}
