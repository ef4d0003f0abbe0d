//! The top-level `--help`, which lists the commands by task. clap can only list them under one heading.

use clap::builder::Styles;
use clap::error::{ContextKind, ContextValue};
use clap::{Command, CommandFactory};

use super::Arguments;

const GROUPS: [(&str, &[&str]); 5] = [
    ("Set up", &["demo", "check", "next", "forecast", "import", "doctor", "selftest"]),
    ("Run", &["daemon", "lock", "run", "env"]),
    ("Inspect", &["status", "jobs", "runs", "logs", "why", "activity", "locks", "contention"]),
    ("Control", &["trigger", "rerun", "cancel", "pause", "resume", "mute", "unmute", "hosts", "notify"]),
    ("Maintain", &["migrate", "completions"]),
];

/// Returns the command line parser with the grouped help.
pub(super) fn parser() -> Command {
    let parser = Arguments::command();
    let heading = *Styles::default().get_header();
    let groups: String = GROUPS
        .iter()
        .map(|(title, names)| {
            let lines: String =
                names.iter().filter_map(|name| parser.find_subcommand(name)).map(command_line).collect();
            format!("{heading}{title}:{heading:#}\n{lines}\n")
        })
        .collect();
    parser.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}{heading}Options:{heading:#}\n{{options}}{{after-help}}"
    ))
}

fn command_line(command: &Command) -> String {
    let literal = *Styles::default().get_literal();
    let about = command.get_about().map_or_default(ToString::to_string);
    let aliases: String = command.get_visible_aliases().map(|alias| format!(" [alias: {alias}]")).collect();
    format!("  {literal}{:<11}{literal:#}  {about}{aliases}\n", command.get_name())
}

/// Names the right command if the unknown one is what other tools call it. clap only knows similar spellings.
pub(super) fn redirection(error: &clap::Error) -> Option<String> {
    let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand) else { return None };
    let advice = match name.as_str() {
        "list" | "ls" => "`cronlatch jobs` lists the jobs, `cronlatch hosts` the hosts and `cronlatch locks` the locks",
        "history" => "`cronlatch runs` lists past runs, and `cronlatch activity` what operators did",
        "reload" => "run `sudo systemctl reload cronlatch`, or send SIGHUP to the daemon",
        "stop" | "kill" => {
            "`cronlatch cancel JOB` stops a run, `cronlatch pause JOB` a job, and `sudo systemctl stop cronlatch` the daemon"
        }
        "validate" => "`cronlatch check` validates the configuration",
        _ => return None,
    };
    Some(format!("there is no command `{name}`; {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let parser = Arguments::command();
        let visible = parser.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<_> = visible.map(Command::get_name).collect();
        let mut grouped: Vec<_> = GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }

    #[test]
    fn the_help_fits_a_terminal_of_80_columns() {
        let help = parser().term_width(10_000).render_help().to_string();
        let (commands, _) = help.split_once("Options:").unwrap();
        assert_eq!(commands.lines().filter(|line| line.len() > 80).collect::<Vec<_>>(), [""; 0]);
    }

    #[test]
    fn the_commands_of_other_tools_lead_to_ours() {
        let advice = |name| redirection(&parser().try_get_matches_from(["cronlatch", name]).unwrap_err());
        let pairs =
            [("list", "jobs"), ("history", "runs"), ("reload", "systemctl"), ("stop", "cancel"), ("validate", "check")];
        for (typed, meant) in pairs {
            assert!(advice(typed).unwrap().contains(meant), "{typed}");
        }
        assert_eq!(advice("stauts"), None);
    }
}
