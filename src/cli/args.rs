//! Parses argument values that several commands accept.

use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::{Arg, ArgMatches, Args, Command};

use super::Failure;
use super::process::requester;
use crate::clock;
use crate::job::Tz;
use crate::job::instant::{TimeDirection, TimeInput};
use crate::operator::parse_reason;
use crate::store::activity::Attribution;

// The option of every command that changes something and has no more to say about its reason. A doc comment here would
// become the command's description.
#[derive(Args, Debug)]
pub(super) struct ReasonOption {
    /// Reason for the action, shown by `cronlatch activity`
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: Option<String>,
}

impl ReasonOption {
    pub(super) fn attribution(&self) -> Attribution {
        Attribution { by: requester(), reason: self.reason.clone() }
    }
}

pub(super) fn parse_duration(text: &str) -> Result<Duration, String> {
    clock::parse_duration(text).map_err(|error| error.explain("expected a duration such as `60s` or `2m 30s`"))
}

/// Parses `NAME=VALUE`. The parameter is validated later, against the job's definition.
pub(super) fn parse_parameter(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Converts the value of a time option, such as `--since 2h`, to an absolute time. `zone` applies if it has no offset.
pub(super) fn resolve_time(
    flag: &str,
    value: Option<&TimeInput>,
    zone: Tz,
    now: DateTime<Utc>,
    side: TimeDirection,
) -> Result<Option<DateTime<Utc>>, Failure> {
    let time = value.map(|value| value.at(zone, now, side)).transpose();
    time.map_err(|error| Failure::usage(format!("invalid `{flag}` value {error}")))
}

fn takes_time(argument: &Arg) -> bool {
    argument.get_value_names().is_some_and(|names| names.iter().any(|name| name == "TIME"))
}

/// Lets every option with a `TIME` take a value such as `-1h`. A positional argument would also take the options that
/// follow it, so it needs `--` for such a value.
pub(super) fn allow_negative_times(command: Command) -> Command {
    let allow = |argument: Arg| match takes_time(&argument) && !argument.is_positional() {
        true => argument.allow_hyphen_values(true),
        false => argument,
    };
    command.mut_args(allow).mut_subcommands(allow_negative_times)
}

/// Returns the arguments of the innermost subcommand.
pub(super) fn selected_arguments(matches: &ArgMatches) -> &ArgMatches {
    matches.subcommand().map_or(matches, |(_, inner)| selected_arguments(inner))
}
