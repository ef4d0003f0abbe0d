//! Finds commands whose failure does not reach the exit code of the line.
//!
//! Cron ignores exit codes and mails all output, so many lines report a failure only by printing. cronlatch would
//! record such a run as a success.

use super::lints::truncate;
use super::note::{Note, NoteKind};
use super::options::is_listed;
use super::program::Program;
use super::script::{Script, Step};
use super::shell_words::Operator;

/// Commands whose exit code is of no interest, or is an answer instead of a failure.
const NOT_WORK: &str = "echo printf date logger yes false wait cat hostname ps pgrep pidof mountpoint which type";

/// Filters that exit with 1 if they print nothing.
const SEARCHES: &str = "grep egrep fgrep zgrep rg";

/// Commands other than searches whose exit code answers a question.
const TESTS: &str = "test [ [[ pgrep pidof mountpoint";

/// Commands that print a message or a file.
const PRINTERS: &str = "echo printf cat head tail";

/// Commands that deliver a message themselves.
const SENDERS: &str = "mail mailx sendmail logger wall";

/// Bounds the steps that are read after a condition, so that a long line takes linear time.
const MAX_LOOKAHEAD: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    /// `WORK || echo` or `TEST || echo`
    Fallback,
    /// `WORK | OTHER`
    Pipe,
    /// `WORK | grep`
    Search,
    /// `WORK; OTHER`
    Sequence,
    /// `TEST || exit 0; WORK`, `TEST && exit 0; WORK`, `if PROGRAM; then WORK; fi` or `PROGRAM || WORK`
    Guard,
    /// `if TEST; then echo; fi`
    Message,
    /// `TEST && echo`, or a final `grep`
    Inverted,
    /// `WORK & wait`
    Wait,
}

/// Returns a note if `script` can exit with 0 although one of its programs has failed or found a problem.
pub(super) fn check(line: usize, script: &Script) -> Option<Note> {
    let (program, cause) = find(script)?;
    let name = truncate(program.name());
    let hides = |effect: &str| {
        format!("The exit code hides a failure: {effect} the exit code of `{name}`, so the run can count as a success.")
    };
    let problem = match cause {
        Cause::Fallback => hides("`||` replaces"),
        Cause::Pipe | Cause::Search => hides("the pipe discards"),
        Cause::Sequence => hides("the next command replaces"),
        Cause::Guard => hides("the condition discards"),
        Cause::Wait => hides("`wait` without a process ID discards"),
        Cause::Message => format!("The exit code hides a failure: the line only prints the result of `{name}`."),
        Cause::Inverted => {
            format!("The exit code can be inverted: the run succeeds if `{name}` finds something, and fails otherwise.")
        }
    };
    let remedy = format!(
        "To be alerted whenever the job prints something, as with cron's mail, set `alert_on_output = true` together \
         with `notify` or `on_failure`. {}",
        fix(cause)
    );
    Some(Note::new(line, NoteKind::Differs, problem, remedy))
}

fn fix(cause: Cause) -> &'static str {
    match cause {
        Cause::Fallback => "To record the failure, remove the part after `||`, or end it with `exit 1`.",
        Cause::Pipe => "To record the failure, run the line with `bash -o pipefail -c`.",
        Cause::Search => "Also set `success_codes = [0, 1]`, because the filter exits with 1 when it prints nothing.",
        Cause::Sequence => "To record the failure, join the commands with `&&`.",
        Cause::Guard => {
            "If the condition tests whether this host should do the work, use `exit 99` where the work is skipped, and \
             set `decline_codes = [99]`. If it detects a failure, end that branch with `exit 1`."
        }
        Cause::Message => "To record a failure, make the line run `exit 1` when it finds a problem.",
        Cause::Inverted => "If a run without output is healthy, also set `success_codes = [0, 1]`.",
        Cause::Wait => "To record the failure, make each command a job of its own, or `wait` for each process ID.",
    }
}

fn find(script: &Script) -> Option<(&Program, Cause)> {
    // A nested shell may get these options from its arguments.
    let (stops_at_errors, has_pipefail) = shell_options(script);
    script.with_nested().into_iter().find_map(|script| {
        let is_effective = |cause: Cause| match cause {
            Cause::Sequence => !stops_at_errors,
            Cause::Pipe | Cause::Search => !has_pipefail,
            Cause::Fallback | Cause::Guard | Cause::Message | Cause::Inverted | Cause::Wait => true,
        };
        let mut found = hidden_exit_codes(&script.steps);
        found.extend(final_test(&script.steps));
        found.retain(|(_, cause)| is_effective(*cause));
        // These also turn healthy runs into failures, so they matter most.
        let fails_when_healthy = found.iter().find(|(_, cause)| matches!(cause, Cause::Search | Cause::Inverted));
        fails_when_healthy.or(found.first()).copied()
    })
}

/// Returns whether the line sets `-e` and whether it sets `-o pipefail`.
fn shell_options(script: &Script) -> (bool, bool) {
    let shells = script.programs().filter(|it| it.path == "set" || crate::job::Command::SHELLS.contains(&it.name()));
    let words: Vec<&String> = shells.flat_map(|program| &program.arguments).collect();
    let is_errexit =
        |word: &&String| *word == "errexit" || (word.starts_with('-') && !word.starts_with("--") && word.contains('e'));
    (words.iter().any(is_errexit), words.iter().any(|word| *word == "pipefail"))
}

fn hidden_exit_codes(steps: &[Step]) -> Vec<(&Program, Cause)> {
    let last_failing_exit = steps.iter().rposition(can_exit_with_failure);
    let last_bare_wait = steps.iter().rposition(|step| step.builtin("wait").is_some_and(|ids| ids.is_empty()));
    let ends_with_search = matches!(steps, [.., before, last] if before.operator == Operator::Pipe && is_search(last));
    let mut found = Vec::new();
    // The latest program whose failure would still be the exit code.
    let mut pending = None;
    for (at, pair) in steps.windows(2).enumerate() {
        let (step, next) = (&pair[0], &pair[1]);
        let rest = &steps[at + 1..steps.len().min(at + 1 + MAX_LOOKAHEAD)];
        let work = step.main_program().filter(|_| is_work(step));
        pending = work.or(pending.filter(|_| !step.has_keyword("if elif while until")));
        let is_handled = last_failing_exit.is_some_and(|exit| exit > at);
        let is_condition = step.operator == Operator::Or || next.has_keyword("then");
        let (program, cause) = match step.operator {
            Operator::Pipe if checks_output(next) => continue,
            Operator::Pipe => (work, if ends_with_search { Cause::Search } else { Cause::Pipe }),
            Operator::Background => (pending.take().filter(|_| last_bare_wait > Some(at)), Cause::Wait),
            _ if is_guard(step, rest) => (pending.take().or(tested_program(step)), Cause::Guard),
            Operator::And => continue,
            _ if is_handled || next.has_keyword("else elif do") => {
                pending = None;
                continue;
            }
            _ if is_condition => condition(step, pending.take(), branch(rest)),
            _ if reads_exit_code(next) && !has_work(rest) => (pending.take(), Cause::Message),
            Operator::Or | Operator::Sequence => (pending.take(), Cause::Sequence),
        };
        found.extend(program.map(|program| (program, cause)));
    }
    found
}

/// Judges the `step` before `||` or `then`. Unlike `work`, a mere test matters only if the `branch` just reports it.
fn condition<'a>(step: &'a Step, work: Option<&'a Program>, branch: &[Step]) -> (Option<&'a Program>, Cause) {
    if has_work(branch) {
        return (work, Cause::Guard);
    }
    let program = work.or(tested_program(step).filter(|_| branch.iter().any(reports)));
    (program, if step.operator == Operator::Or { Cause::Fallback } else { Cause::Message })
}

/// Returns whether the result of `step` decides if an `exit 0` skips the end of the line.
fn is_guard(step: &Step, rest: &[Step]) -> bool {
    let follows_success = step.operator == Operator::And || rest.first().is_some_and(|next| next.has_keyword("then"));
    if !follows_success && step.operator != Operator::Or {
        return false;
    }
    let exits =
        |step: &Step| step.builtin("exit").is_some_and(|code| code == ["0"] || (code.is_empty() && follows_success));
    let Some(exit) = branch(rest).iter().position(exits) else { return false };
    let (before, skipped) = (&rest[..exit], &rest[exit + 1..]);
    let only_fails = !has_work(skipped) && skipped.iter().any(can_exit_with_failure);
    !has_work(before) && !skipped.is_empty() && !only_fails
}

/// Returns the first steps of `rest`, which depend on the condition before it. If in doubt, it returns too many.
fn branch(rest: &[Step]) -> &[Step] {
    let group_end = rest.iter().position(|step| step.ends_group);
    let end = group_end.or_else(|| rest.iter().position(|step| step.operator == Operator::Sequence));
    end.map_or(rest, |end| &rest[..=end])
}

/// Finds a test or search at the end of the line, which prints if it succeeds.
fn final_test(steps: &[Step]) -> Option<(&Program, Cause)> {
    let at = steps.iter().rposition(|step| !is_passive(step))?;
    let (test, rest) = (&steps[at], &steps[at + 1..]);
    let is_negated = steps.iter().any(|step| step.has_keyword("!"));
    let prints_matches = runs(test, SEARCHES) && !checks_output(test) && !test.writes_file && !is_negated;
    let keeps_output = rest.iter().all(|step| !runs(step, SENDERS) && !step.writes_file);
    let cause = match (test.operator, rest.first()) {
        (Operator::Sequence, None) if prints_matches => Cause::Inverted,
        (Operator::Pipe | Operator::Or, _) if prints_matches && keeps_output => Cause::Message,
        (Operator::And, Some(next)) if is_test(test) && reports(next) => {
            let ends_line = branch(rest).len() == rest.len() && rest.iter().all(|step| step.operator != Operator::Or);
            if ends_line { Cause::Inverted } else { Cause::Message }
        }
        _ => return None,
    };
    Some((test.main_program()?, cause))
}

/// Returns the program that determines the exit code of `step`, unless it only reports.
fn tested_program(step: &Step) -> Option<&Program> {
    step.main_program().filter(|_| !is_passive(step)).or_else(|| step.captured.as_ref()?.main_program())
}

/// Returns whether `step` runs one of the programs in `names`, and no nested command line.
fn runs(step: &Step, names: &str) -> bool {
    step.script.is_none() && step.main_program().is_some_and(|program| is_listed(names, program.name()))
}

fn reports(step: &Step) -> bool {
    (runs(step, PRINTERS) && !step.writes_file) || runs(step, SENDERS)
}

/// Matches commands that at most write a message.
fn is_passive(step: &Step) -> bool {
    let exits = step.builtin("exit").is_some_and(|code| code == ["0"]);
    exits || runs(step, PRINTERS) || runs(step, SENDERS) || runs(step, "true : date hostname")
}

fn is_test(step: &Step) -> bool {
    runs(step, TESTS) || runs(step, SEARCHES)
}

/// Returns whether any of the `steps` does more than to test, report or exit.
fn has_work(steps: &[Step]) -> bool {
    steps
        .iter()
        .any(|step| !step.programs.is_empty() && !is_passive(step) && !is_test(step) && !runs(step, "exit false"))
}

fn reads_exit_code(step: &Step) -> bool {
    step.main_program().is_some_and(|program| program.arguments.iter().any(|word| word == "$?"))
}

fn is_work(step: &Step) -> bool {
    !step.is_setup() && !is_search(step) && step.main_program().is_some_and(|it| !is_listed(NOT_WORK, it.name()))
}

fn is_search(step: &Step) -> bool {
    step.main_program().is_some_and(|program| is_listed(SEARCHES, program.name()))
}

/// Matches `grep -q`, which fails unless the previous command prints the expected text.
fn checks_output(step: &Step) -> bool {
    let is_quiet =
        |word: &String| word == "--quiet" || (word.starts_with('-') && !word.starts_with("--") && word.contains('q'));
    is_search(step) && step.main_program().is_some_and(|program| program.arguments.iter().any(is_quiet))
}

/// Matches `false`, `exit 1`, `exit $status` and a bare `exit`, which keeps the previous exit code.
fn can_exit_with_failure(step: &Step) -> bool {
    step.builtin("false").is_some() || step.builtin("exit").is_some_and(|code| code != ["0"])
}

#[cfg(test)]
mod tests {
    use super::super::script::parse_for_test;
    use super::Cause::{Fallback, Guard, Inverted, Message, Pipe, Search, Sequence, Wait};
    use super::*;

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
    fn a_guard_is_told_to_decline_and_to_keep_its_work() {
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
            let text = check(1, &script).unwrap().text();
            assert!(text.contains("decline_codes") && !text.contains("remove") && !text.contains("&&"), "{text}");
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
}
