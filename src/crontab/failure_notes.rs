//! Words the note for a line whose exit code hides a failure.

use super::lints::truncate;
use super::note::{Note, NoteKind};
use crate::shell::hidden_failure::{Cause, filter_advice, find_all, is_printed};
use crate::shell::script::Script;

const ALERT_ON_OUTPUT: &str = "To be alerted whenever the job prints something, as with cron's mail, set \
                               `alert_on_output = true` together with `notify` or `on_failure`.";

/// Returns the note, if the line needs one, and whether the job's output can show the failure.
pub(super) fn check(line: usize, script: &Script) -> Option<(Note, bool)> {
    let findings = find_all(script);
    let (program, cause) = *findings.first()?;
    let is_printed = is_printed(script, (program, cause));
    let mut sentences = Vec::new();
    if is_printed {
        sentences.push(ALERT_ON_OUTPUT);
        if matches!(cause, Cause::Search | Cause::Inverted) {
            sentences
                .push("Unless you change the line, also set `success_codes = [0, 1]`, because it exits with 1 without output.");
        }
    }
    // A failure can be hidden twice, as in `dump | gzip; tidy`. The last `grep` of a search needs no advice of its own.
    for (_, other) in findings.iter().filter(|(_, other)| (cause, *other) != (Cause::Search, Cause::Inverted)) {
        if !sentences.contains(&fix(*other)) {
            sentences.push(fix(*other));
        }
    }
    if sentences.contains(&fix(Cause::Pipe)) {
        sentences.extend(filter_advice(script));
    }
    let problem = problem(&truncate(program.name()), cause);
    Some((Note::new(line, NoteKind::Differs, problem, sentences.join(" ")), is_printed))
}

fn problem(name: &str, cause: Cause) -> String {
    let hides = |effect: &str| {
        format!("The exit code hides a failure: {effect} the exit code of `{name}`, so the run can count as a success.")
    };
    match cause {
        Cause::Fallback => hides("`||` replaces"),
        Cause::Pipe | Cause::Search => hides("the pipe discards"),
        Cause::Sequence => hides("the next command replaces"),
        Cause::Guard => hides("the condition discards"),
        Cause::Wait => hides("`wait` without a process ID discards"),
        Cause::Message => format!("The exit code hides a failure: the line only prints the result of `{name}`."),
        Cause::Inverted => {
            format!("The exit code can be inverted: the run succeeds if `{name}` finds something, and fails otherwise.")
        }
    }
}

fn fix(cause: Cause) -> &'static str {
    match cause {
        Cause::Fallback => "To record the failure, write the part after `||` as `{ ...; exit 1; }`.",
        Cause::Pipe | Cause::Search => {
            "To record a failure in the pipeline, let `bash -o pipefail` run it, as in \
             `command = [\"/bin/bash\", \"-o\", \"pipefail\", \"-c\", \"...\"]`."
        }
        Cause::Sequence => "To record the failure, join the commands with `&&`.",
        Cause::Guard => {
            "If the condition tests whether this host should do the work, use `exit 99` where the work is skipped, and \
             set `decline_codes = [99]`. If it detects a failure, end that branch with `exit 1`."
        }
        Cause::Message => "To record a failure, make the line run `exit 1` when it finds a problem.",
        Cause::Inverted => "To record a finding as a failure, write the line as `if ...; then exit 1; fi`.",
        Cause::Wait => "To record the failure, make each command a job of its own.",
    }
}
