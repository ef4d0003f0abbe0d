//! Rewrites the message of a problem to follow its title.
//!
//! `status` and alerts print a message without a title, so it begins by saying what the title says. Under a title, that
//! beginning would fill the lines that a phone shows. A message that matches no pattern is shown whole.

use std::sync::LazyLock;

use regex::Regex;

use crate::operator::health::Kind;

/// The beginning of a message about a job's last run. The groups are the host, the age and the run.
macro_rules! last_run {
    ($verb:literal, $rest:literal) => {
        concat!(r"The last run of .+?( on \S+)? (?:", $verb, r") ([^()]+ ago) \((run \w+)\)", $rest)
    };
}

/// For each kind, a pattern for the beginning of its message and the replacement. The first match applies.
const REWRITES: &[(Kind, &str, &str)] = &[
    (Kind::Failed, last_run!("failed|was lost", r": (.+?)\.( |$)"), "$4, $2$1 ($3).$5"),
    (Kind::Failed, last_run!("failed|was lost", ""), "$2$1 ($3)"),
    (Kind::Interrupted, last_run!("was stopped by a shutdown", " and was not rerun"), "$2$1 ($3), and not rerun"),
    (Kind::Interrupted, last_run!("was stopped by a shutdown", ""), "$2$1 ($3)"),
    (Kind::TooShort, last_run!("succeeded", r" after (only .+?)\.( |$)"), "took $4. It ended $2$1 ($3).$5"),
    (
        Kind::BackgroundKilled,
        last_run!("succeeded", r", but its background processes .+?; (.+?)\. If they "),
        "$4. The run succeeded $2$1 ($3). If they ",
    ),
    (Kind::TooLong, r"Run (\w+) of .+?( on \S+)? has been running (for .+?)\. ", "running $3 (run $1$2). "),
    (Kind::Missed, r"Job .+? missed its trigger at (.+?)(?: and has not run since)?: (.+?)\.( |$)", "$2 (due $1).$3"),
    (Kind::Overdue, r"Job .+? has not succeeded for ", "no success for "),
    (Kind::Late, r"Job .+? is late(?: on \S+)?: ", ""),
    (Kind::Starved, r"Job .+? skipped its last (\d+ \w+) because (.+?)\. Check ", "$2 (last $1 skipped). Check "),
    (
        Kind::Replaced,
        r"Newer triggers replaced the last (\d+ \w+) of .+? before ",
        "newer triggers replaced $1 before ",
    ),
    (Kind::UpstreamFailed, r"Job .+? depends on job .+?, whose trigger ", "the upstream trigger "),
    (Kind::NoHost, r"No live host can run job .+?\. ", ""),
    (Kind::Undelivered, r".+? has undelivered notifications\. ", ""),
    (Kind::Disagreement, r"The definition of job .+? differs between hosts\. ", ""),
    (Kind::PauseWithoutJob, r"Job .+?, but no host defines it\. ", ""),
    (Kind::OnStopFailed, r"The `on_stop` of job .+? for (run \w+ on \S+) has (failed .+?), so ", "$2 for $1, so "),
    (Kind::OnStopPending, r"The `on_stop` of job .+? for (run \w+ on \S+) has ", "for $1, it has "),
    (Kind::DeadHost, r"The daemon on \S+ stopped sending heartbeats\. It was last seen ", "last heartbeat "),
    (Kind::StoppedHost, r"The daemon on \S+ was stopped ([^,]+), so (.+?)\. Start ", "$2 (stopped $1). Start "),
    (Kind::TokenFile, r"The daemon on \S+ refused its token file, and (.+?)\. (.+)", "$2 The daemon $1."),
    (Kind::ClockSkew, r"The clock on \S+ is ", ""),
    (Kind::DuplicateHost, r"Several daemons use the host name \S+, so ", ""),
    (Kind::NoDaemon, r"No daemon is running, so ", ""),
    (Kind::AllDrained, r"Every live host is drained or stopping, so ", ""),
    (Kind::StartsHeld, r"Starts are held: ", ""),
    (Kind::InvalidConfig, r"The configuration on this host has .+?\. Run ", "on this host, run "),
    (Kind::EndlessWindow, r"A maintenance window without an end has ", "it has "),
];

/// Returns the message without what its title says, and with the cause first.
pub fn cause_first(kind: Kind, message: &str) -> String {
    static PATTERNS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
        let compile = |(_, pattern, _): &(Kind, &str, &str)| Regex::new(&format!("(?s)^{pattern}"));
        REWRITES.iter().map(|rewrite| compile(rewrite).expect("a valid pattern")).collect()
    });
    let mut rewrites = REWRITES.iter().zip(PATTERNS.iter());
    match rewrites.find(|((of, ..), pattern)| *of == kind && pattern.is_match(message)) {
        Some(((.., replacement), pattern)) => capitalize(&pattern.replace(message, *replacement)),
        None => message.to_owned(),
    }
}

/// Leaves the text alone if it begins with a name, such as a path or `start_deadline`.
fn capitalize(text: &str) -> String {
    let (mut text, word) = (text.to_owned(), text.split(' ').next().unwrap_or_default());
    if let Some(first) = text.get_mut(..1).filter(|_| word.bytes().all(|byte| byte.is_ascii_lowercase())) {
        first.make_ascii_uppercase();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_comes_first_and_no_fact_is_lost() {
        for (kind, message, expected) in [
            (
                Kind::Failed,
                "The last run of a on b on web-1 failed 3.5s ago (run 3c0a2f3f): exit code 3. The job failed twice.",
                "Exit code 3, 3.5s ago on web-1 (run 3c0a2f3f). The job failed twice.",
            ),
            (Kind::Failed, "The last run of $1 was lost 2m ago (run 3c0a2f3f).", "2m ago (run 3c0a2f3f)."),
            (
                Kind::TooShort,
                "The last run of a succeeded 1h ago (run 3c0a2f3f) after only 1.5s, but `expect_duration.min` is 1m.",
                "Took only 1.5s, but `expect_duration.min` is 1m. It ended 1h ago (run 3c0a2f3f).",
            ),
            (
                Kind::Starved,
                "Job a skipped its last 5 triggers because lock db was held by b. Check `cronlatch locks db`.",
                "Lock db was held by b (last 5 triggers skipped). Check `cronlatch locks db`.",
            ),
            (
                Kind::BackgroundKilled,
                "The last run of a succeeded 1h ago (run 3c0a2f3f), but its background processes were killed before \
                 they had finished; process names: php. If they do the job's work, they need more time.",
                "Process names: php. The run succeeded 1h ago (run 3c0a2f3f). If they do the job's work, they need more time.",
            ),
            (Kind::Late, "Job a is late on web-1: no run has started.", "No run has started."),
            (Kind::Late, "a reworded message", "a reworded message"),
        ] {
            assert_eq!(cause_first(kind, message), expected);
        }
    }
}
