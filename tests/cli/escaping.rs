//! Passes control characters as every argument of every command, and checks that none reaches the terminal.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::process::{Command, Stdio};

use regex::Regex;

use crate::support::cli::run_cli;
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{NEVER, Schedule};

/// Clears the screen, forges a line, and contains a C1 control and a bidirectional override. As a path, it cannot be
/// created.
const HOSTILE: &str = "/dev/null/\x1b[2J\nFORGED\r\u{9b}1m\u{202e}z";

/// Stands for the hostile argument in a command line.
const MARK: &str = "%";

fn run(fleet: &Fleet, arguments: impl IntoIterator<Item = OsString>) -> CommandOutput {
    let mut command = Command::new(binary());
    command.args(arguments).env("CRONLATCH_CONFIG", fleet.config_path("a")).current_dir(fleet.folder());
    // clap removes escape sequences unless it writes colors.
    command.env("CLICOLOR_FORCE", "1").env_remove("NO_COLOR").stdin(Stdio::null()).output().unwrap().into()
}

/// Returns command lines that have [`MARK`] in each position that takes a value, according to the help.
fn command_lines(fleet: &Fleet, command: &str) -> Vec<String> {
    let help = run_cli(&fleet.config_path("a"), &command.split(' ').chain(["--help"]).collect::<Vec<_>>()).stdout;
    let captures = |pattern: &str, text: &str| -> Vec<String> {
        Regex::new(pattern).unwrap().captures_iter(text).map(|found| found[1].to_owned()).collect()
    };
    let usage = &captures(r"Usage: .*\[OPTIONS\](.*)", &help)[0];
    let words: Vec<_> = usage.split_whitespace().filter(|word| *word != "[COMMAND]").collect();
    let with_mark_at = |mark: usize| -> String {
        let values = words.iter().enumerate().filter_map(|(at, word)| match word.trim_end_matches('.') {
            _ if at == mark => Some(MARK),
            optional if optional.starts_with('[') => None,
            "<TIME>" => Some("2026-01-01"),
            "<STATE>" | "<WIRE>" => Some("1"),
            required if required.starts_with('<') => Some("tick"),
            flag => Some(flag),
        });
        values.collect::<Vec<_>>().join(" ")
    };
    let positions = (0..words.len()).filter(|at| !words[*at].starts_with('-'));
    let mut lines: Vec<_> = positions.map(|at| format!("{command} {}", with_mark_at(at))).collect();
    let options = captures(r"(?m)^ {2,6}(?:-\w, )?(--?[\w-]+) <", &help);
    // These commands do not read the configuration, so they would run.
    let is_ignored = |option: &str| option == "--config" && ["demo", "man"].contains(&command);
    for option in options.iter().filter(|option| !is_ignored(option)) {
        lines.push(format!("{command} {option}={MARK} {}", with_mark_at(usize::MAX)));
    }
    let subcommands = help.split_once("Commands:\n").and_then(|(_, rest)| rest.split("\n\n").next());
    for name in captures(r"(?m)^  (\w+)", subcommands.unwrap_or_default()).iter().filter(|name| *name != "help") {
        lines.extend(command_lines(fleet, &format!("{command} {name}")));
    }
    lines
}

#[test]
fn no_rejected_argument_can_control_the_terminal_or_forge_a_line() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    fleet.configure("a", &Schedule::new(&fleet, &database).job("tick", NEVER, "true", &[]).on("a"));
    assert_eq!(run_cli(&fleet.config_path("a"), &["migrate"]).code, 0);

    let help = run_cli(&fleet.config_path("a"), &["--help"]).stdout;
    let listed = help.split("Options:").next().unwrap().lines().filter_map(|line| line.strip_prefix("  "));
    let commands = listed.filter_map(|line| line.split(' ').next()).chain(["man", "check-handover"]);
    let swept: Vec<_> = commands.flat_map(|command| command_lines(&fleet, command)).collect();
    assert!(swept.len() > 100, "{swept:#?}");
    let others = [
        "%",
        "help %",
        "runs --%",
        "lock --% -- true",
        "lock a --quiet=% -- true",
        "runs --state failed,%",
        "run tick --param %=1",
        "status --check --job %",
        "status --check --config %",
        "check --json --config %",
        "next --expr @daily --name %",
    ];
    let not_utf8 = ["%", "runs %", "runs --%", "check --config %", "import %", "lock a -- %"];
    let cases = swept.iter().map(String::as_str).chain(others).map(|line| (line, &b""[..]));

    let colors = Regex::new(r"\x1b\[[0-9;]*m").unwrap();
    let (mut leaks, mut escaped) = (Vec::new(), 0);
    for (line, suffix) in cases.chain(not_utf8.map(|line| (line, &b"\x9b\xff"[..]))) {
        let argument = |word: &str| {
            let suffix = if word.contains(MARK) { suffix } else { &[] };
            OsString::from_vec([word.replace(MARK, HOSTILE).as_bytes(), suffix].concat())
        };
        let output = run(&fleet, line.split_whitespace().map(argument));
        let text = colors.replace_all(&(output.stdout + &output.stderr), "").into_owned();
        let is_forged = text.lines().any(|line| line.trim_start().starts_with("FORGED"));
        if is_forged || text.contains(['\x1b', '\r', '\u{9b}', '\u{202e}']) || output.code == 101 {
            leaks.push(format!("{line}: {text:?}"));
        }
        escaped += usize::from(text.contains(r"\u{1b}[2J\nFORGED\r\u{9b}1m\u{202e}z"));
    }
    assert!(leaks.is_empty(), "{}", leaks.join("\n"));
    assert!(escaped > 60, "only {escaped} messages show the argument");
}
