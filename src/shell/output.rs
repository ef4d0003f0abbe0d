//! Follows redirections and pipes, to find the commands whose output becomes that of the job.

use super::options::is_listed;
use super::script::{Script, Step};
use super::words::Operator;

/// Programs that print some of their input. Any other at the end of a pipe, such as `logger`, is assumed to consume it.
const FILTERS: &str = "awk cat cut egrep fgrep gawk grep head jq rg sed sort tail tee tr ts uniq";

/// Where a stream leads, in terms of the streams that the command was given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    Stdout,
    Stderr,
    Elsewhere,
}

/// The effect of a command's redirections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Streams {
    stdout: Target,
    stderr: Target,
}

/// Which streams of a command reach the job's output.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Visible {
    pub stdout: bool,
    pub stderr: bool,
}

impl Default for Streams {
    fn default() -> Self {
        Self { stdout: Target::Stdout, stderr: Target::Stderr }
    }
}

impl Streams {
    /// Applies a redirection such as `2>&1`, given in its three parts. `descriptor` may be empty.
    pub(super) fn redirect(&mut self, descriptor: &str, operator: &str, file: &str) {
        let target = match (operator, file) {
            _ if !operator.contains('>') => return,
            (">&", "1") | (_, "/dev/stdout") => self.stdout,
            (">&", "2") | (_, "/dev/stderr") => self.stderr,
            _ => Target::Elsewhere,
        };
        if matches!(descriptor, "" | "1") {
            self.stdout = target;
        }
        if descriptor == "2" || operator.starts_with('&') {
            self.stderr = target;
        }
    }

    fn within(self, outer: Visible) -> Visible {
        let is_visible = |target: Target| match target {
            Target::Stdout => outer.stdout,
            Target::Stderr => outer.stderr,
            Target::Elsewhere => false,
        };
        Visible { stdout: is_visible(self.stdout), stderr: is_visible(self.stderr) }
    }
}

/// Returns the commands in order, with nested command lines in place of their shells.
pub(crate) fn visibility(script: &Script) -> Vec<(&Step, Visible)> {
    let mut steps = Vec::new();
    add_in_reverse(script, Visible { stdout: true, stderr: true }, &mut steps);
    steps.reverse();
    steps
}

/// The start of a group is unknown, so its redirections count for all earlier commands. Those of `exec` count for all.
fn add_in_reverse<'a>(script: &'a Script, outer: Visible, steps: &mut Vec<(&'a Step, Visible)>) {
    let redirects_shell = |step: &&Step| step.builtin("exec").is_some_and(<[_]>::is_empty);
    let mut outer = script.steps.iter().filter(redirects_shell).fold(outer, |outer, step| step.streams.within(outer));
    let mut next_prints_input = false;
    for step in script.steps.iter().rev() {
        let is_piped = step.operator == Operator::Pipe;
        let mut given = Visible { stdout: if is_piped { next_prints_input } else { outer.stdout }, ..outer };
        if step.ends_group {
            given = step.group_streams.within(given);
            outer = given;
        }
        let mut visible = step.streams.within(given);
        if step.programs.iter().any(|program| program.name() == "systemd-cat") {
            visible = Visible { stdout: false, stderr: false };
        }
        next_prints_input = visible.stdout && step.main_program().is_some_and(|it| is_listed(FILTERS, it.name()));
        match &step.script {
            Some(nested) => add_in_reverse(nested, visible, steps),
            None => steps.push((step, visible)),
        }
    }
}
