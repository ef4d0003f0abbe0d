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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    /// `WORK || OTHER`
    Fallback,
    /// `WORK | OTHER`
    Pipe,
    /// `WORK | grep`
    Search,
    /// `WORK; OTHER`
    Sequence,
    /// `TEST || exit 0; WORK`
    Guard,
}

/// Returns a note if `script` can exit with 0 although one of its programs has failed.
pub(super) fn check(line: usize, script: &Script) -> Option<Note> {
    let (program, cause) = find(script)?;
    let (effect, fix) = match cause {
        Cause::Fallback => {
            ("`||` replaces", "To record the failure, remove the part after `||`, or end it with `exit 1`.")
        }
        Cause::Pipe => ("the pipe discards", "To record the failure, run the line with `bash -o pipefail -c`."),
        Cause::Search => (
            "the pipe discards",
            "Also set `success_codes = [0, 1]`, because the filter exits with 1 when it prints nothing.",
        ),
        Cause::Sequence => ("the next command replaces", "To record the failure, join the commands with `&&`."),
        Cause::Guard => (
            "`exit 0` replaces",
            "If it means that another host should do the work, use `exit 75` and set `decline_codes = [75]`.",
        ),
    };
    let problem = format!(
        "The exit code hides a failure: {effect} the exit code of `{}`, so the run can count as a success.",
        truncate(program.name())
    );
    let remedy = format!(
        "To be alerted whenever the job prints something, as with cron's mail, set `alert_on_output = true` together \
         with `notify` or `on_failure`. {fix}"
    );
    Some(Note::new(line, NoteKind::Differs, problem, remedy))
}

fn find(script: &Script) -> Option<(&Program, Cause)> {
    // A nested shell may get these options from its arguments.
    let (stops_at_errors, has_pipefail) = shell_options(script);
    script.with_nested().into_iter().find_map(|script| {
        let is_effective = |cause: Cause| match cause {
            Cause::Sequence => !stops_at_errors,
            Cause::Pipe | Cause::Search => !has_pipefail,
            Cause::Fallback | Cause::Guard => true,
        };
        let found: Vec<_> = hidden_exit_codes(&script.steps).into_iter().filter(|(_, it)| is_effective(*it)).collect();
        // A final search also turns successes into failures, so it matters most.
        found.iter().find(|(_, cause)| *cause == Cause::Search).or(found.first()).copied()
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
    let ends_with_search = matches!(steps, [.., before, last] if before.operator == Operator::Pipe && is_search(last));
    let mut found = Vec::new();
    // The latest program whose failure would still be the exit code.
    let mut pending = None;
    for (at, pair) in steps.windows(2).enumerate() {
        let (step, next) = (&pair[0], &pair[1]);
        let work = step.main_program().filter(|_| is_work(step));
        pending = work.or(pending);
        let is_handled = last_failing_exit.is_some_and(|exit| exit > at);
        let is_guard = next.builtin("exit").is_some_and(|code| code == ["0"]) && at + 2 < steps.len();
        let (program, cause) = match step.operator {
            Operator::And => continue,
            Operator::Pipe if checks_output(next) => continue,
            Operator::Pipe => (work, if ends_with_search { Cause::Search } else { Cause::Pipe }),
            Operator::Or if is_guard => (pending.take().or(step.main_program()), Cause::Guard),
            Operator::Or if !is_handled => (pending.take(), Cause::Fallback),
            Operator::Sequence if !is_handled && !next.is_alternative => (pending.take(), Cause::Sequence),
            Operator::Or | Operator::Sequence | Operator::Background => {
                pending = None;
                continue;
            }
        };
        found.extend(program.map(|program| (program, cause)));
    }
    found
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
    use super::Cause::{Fallback, Guard, Pipe, Search, Sequence};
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
            ("if ! dump; then echo failed; fi", Sequence),
            ("dump; if [ $? -ne 0 ]; then echo failed; fi", Sequence),
            ("dump || exit 0; tidy", Guard),
        ] {
            let script = parse_for_test(line);
            assert_eq!(find(&script).map(|(program, cause)| (program.name(), cause)), Some(("dump", cause)), "{line}");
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
            "a & b & wait",
        ] {
            assert!(find(&parse_for_test(line)).is_none(), "{line}");
        }
    }
}
