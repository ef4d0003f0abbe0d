//! Finds commands whose failure does not reach the exit code of the line.
//!
//! Cron ignores exit codes and mails all output, so many lines report a failure only by printing. cronlatch would
//! record such a run as a success.

use super::options::is_listed;
use super::output::visibility;
use super::program::Program;
use super::script::{Script, Step};
use super::words::Operator;
use crate::job::Command;

/// Commands whose exit code is of no interest, or is an answer instead of a failure.
const NOT_WORK: &str = "echo printf date logger yes false wait cat hostname ps pgrep pidof mountpoint which type \
                        break continue declare exec read readonly shift shopt";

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
pub(crate) enum Cause {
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

/// A program that can fail or find a problem while the script exits with 0.
pub(crate) type Finding<'a> = (&'a Program, Cause);

/// Returns the most important finding first.
pub(crate) fn find_all(script: &Script) -> Vec<Finding<'_>> {
    let mut found = Vec::new();
    collect(script, None, &mut found);
    // These also turn healthy runs into failures.
    found.sort_by_key(|(_, cause)| !matches!(cause, Cause::Search | Cause::Inverted));
    found
}

/// Returns whether the job's output can show the failure that its exit code hides.
pub(crate) fn is_printed(script: &Script, (program, cause): Finding<'_>) -> bool {
    let steps = visibility(script);
    let is_own = |step: &Step| step.main_program().is_some_and(|own| std::ptr::eq(own, program));
    let prints_itself = steps.iter().filter(|(step, _)| is_own(step)).any(|(step, visible)| {
        if is_work(step) {
            visible.stdout || visible.stderr
        } else {
            visible.stdout && is_search(step) && !checks_output(step)
        }
    });
    let has_branch = matches!(cause, Cause::Fallback | Cause::Message | Cause::Inverted);
    let condition = steps.iter().position(|(step, _)| match cause {
        Cause::Fallback => step.operator == Operator::Or,
        _ => is_own(step),
    });
    let mut branch = steps.iter().skip(condition.unwrap_or(0) + 1);
    prints_itself || has_branch && branch.any(|(step, visible)| runs(step, PRINTERS) && visible.stdout)
}

/// Returns whether the job can have output other than the errors of its filters and setup commands.
pub(crate) fn can_print(script: &Script) -> bool {
    let mut reads_pipe = false;
    visibility(script).into_iter().any(|(step, visible)| {
        let is_filter = std::mem::replace(&mut reads_pipe, step.operator == Operator::Pipe);
        let is_silent = step.is_setup() || is_filter && runs(step, SENDERS);
        !is_silent && (visible.stdout || visible.stderr && !is_filter && !runs(step, "echo printf"))
    })
}

/// Returns advice for the filters that would turn healthy runs into failures once each exit code of a pipeline counts.
pub(crate) fn filter_advice(script: &Script) -> impl Iterator<Item = &'static str> {
    let pairs = script.with_nested().into_iter().flat_map(|script| script.steps.windows(2));
    let filters: Vec<&Step> = pairs.filter(|pair| pair[0].operator == Operator::Pipe).map(|pair| &pair[1]).collect();
    let search = filters
        .iter()
        .any(|step| is_search(step) && !checks_output(step))
        .then_some("If the search may find nothing, write it as `{ ... || true; }`.");
    let head = filters.iter().any(|step| runs(step, "head")).then_some("With `pipefail`, write the program before `head` as `{ ... || [ $? = 141 ]; }`, because `head` can end it early.");
    search.into_iter().chain(head)
}

/// `shell` is the program that runs a nested `script`. Its options apply only to that.
fn collect<'a>(script: &'a Script, shell: Option<&Program>, found: &mut Vec<Finding<'a>>) {
    let steps = &script.steps;
    let arguments = shell.map(|shell| &shell.arguments[..]);
    let options: Vec<&String> =
        steps.iter().filter_map(|step| step.builtin("set")).chain(arguments).flatten().collect();
    let checks_pipes =
        options.iter().any(|word| *word == "pipefail") || steps.iter().any(|step| step.reads_pipe_status);
    let hidden = hidden_exit_codes(steps, arguments.and_then(sets_errexit).unwrap_or(false));
    found
        .extend(hidden.into_iter().filter(|(_, cause)| !checks_pipes || !matches!(cause, Cause::Pipe | Cause::Search)));
    found.extend(final_test(steps));
    for step in steps {
        if let Some(nested) = &step.script {
            collect(nested, step.programs.last().filter(|program| Command::SHELLS.contains(&program.name())), found);
        }
    }
}

/// Returns whether the options of `set` or of a shell turn `-e` on or off, if they do either.
fn sets_errexit(options: &[String]) -> Option<bool> {
    let is_short = |word: &&String| word.starts_with(['-', '+']) && !word.starts_with("--") && word.contains('e');
    let long = options.windows(2).find(|pair| pair[1] == "errexit").map(|pair| &pair[0]);
    options.iter().find(is_short).or(long).map(|word| word.starts_with('-'))
}

fn hidden_exit_codes(steps: &[Step], mut stops_at_errors: bool) -> Vec<Finding<'_>> {
    let last_failing_exit = steps.iter().rposition(can_exit_with_failure);
    let last_bare_wait = steps.iter().rposition(|step| step.builtin("wait").is_some_and(|ids| ids.is_empty()));
    let ends_with_search = matches!(steps, [.., before, last] if before.operator == Operator::Pipe && is_search(last) && !checks_output(last));
    let mut found = Vec::new();
    // The latest program whose failure would still be the exit code.
    let mut pending = None;
    // `set -e` ignores the failure of a command before `&&`.
    let mut before_and = None;
    for (at, pair) in steps.windows(2).enumerate() {
        let (step, next) = (&pair[0], &pair[1]);
        let rest = &steps[at + 1..steps.len().min(at + 1 + MAX_LOOKAHEAD)];
        let work = step.main_program().filter(|_| is_work(step));
        pending = work.or(pending.filter(|_| !step.has_keyword("if elif while until")));
        let is_condition = step.operator == Operator::Or || next.has_keyword("then");
        let is_examined = is_condition || next.reads_status || next.reads_pipe_status;
        let is_tested_last = next.reads_status && steps.last().is_some_and(is_test);
        let is_handled = is_examined && last_failing_exit > Some(at) || is_tested_last || ends_in_failure(rest);
        stops_at_errors = step.builtin("set").and_then(sets_errexit).unwrap_or(stops_at_errors);
        let unchecked = before_and.take();
        let (program, cause) = match step.operator {
            Operator::Pipe if rest.iter().find(|step| step.operator != Operator::Pipe).is_some_and(checks_output) => {
                continue;
            }
            Operator::Pipe => (work, if ends_with_search { Cause::Search } else { Cause::Pipe }),
            Operator::Background => (pending.take().filter(|_| last_bare_wait > Some(at)), Cause::Wait),
            _ if is_guard(step, rest) => (pending.take().or(tested_program(step)), Cause::Guard),
            Operator::And => {
                before_and = unchecked.or(work);
                continue;
            }
            _ if is_handled || next.has_keyword("else elif do") => {
                pending = None;
                continue;
            }
            _ if is_condition => condition(step, pending.take(), branch(rest)),
            _ if reads_exit_code(next) && !has_work(rest) => (pending.take(), Cause::Message),
            _ if stops_at_errors => (pending.take().and(unchecked), Cause::Sequence),
            Operator::Or | Operator::Sequence => (pending.take(), Cause::Sequence),
        };
        found.extend(program.map(|program| (program, cause)));
    }
    found
}

/// Returns whether the steps lead to a failing `exit` whatever their results are, as those of an error handler do.
fn ends_in_failure(rest: &[Step]) -> bool {
    let last = rest.iter().find(|step| {
        can_exit_with_failure(step)
            || step.has_keyword("if")
            || !matches!(step.operator, Operator::Sequence | Operator::Pipe)
    });
    // `exit` and `exit $?` pass on the code of only the command before them.
    let keeps_code = |step: &Step| step.reads_status || step.builtin("exit").is_some_and(<[_]>::is_empty);
    last.is_some_and(|last| {
        can_exit_with_failure(last) && (!keeps_code(last) || std::ptr::eq(last, &raw const rest[0]))
    })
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
mod tests;
