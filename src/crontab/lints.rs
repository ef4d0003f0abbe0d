//! Detects likely mistakes in a crontab, and lines that behave differently in cronlatch than in cron.

use std::path::Path;

use super::entry::RawEntry;
use super::note::{Note, NoteKind};
use super::percent::CommandParts;
use super::source::{Format, Source};
use super::times::{TimeSpec, When};
use super::variable::Variable;
use super::{extra_fields, toml_text, user_column};
use crate::job::schedule::quartz_weekday_warning;
use crate::shell::program::Program;
use crate::shell::script::Script;
use crate::shell::words;

const MAIL_VARIABLES: [&str; 4] = ["MAILTO", "MAILFROM", "CONTENT_TYPE", "CONTENT_TRANSFER_ENCODING"];

/// Programs that maintain the host on which they run.
const HOST_LOCAL_PROGRAMS: &str = "acme.sh aide apt apt-get certbot certbot-auto checkarray chef-client debian-sa1 \
    dehydrated dnf e2scrub_all e2scrub_all_cron freshclam fstrim journalctl letsencrypt logrotate mandb ntpdate puppet \
    reboot rkhunter sa1 sa2 service sessionclean shutdown smartctl systemctl systemd-tmpfiles tmpreaper tmpwatch \
    unattended-upgrade updatedb yum zpool";

/// Returns whether a variable belongs in the job's `env`. Variables that only configure cron are omitted unless
/// `command` mentions them.
pub(super) fn is_exported(variable: &Variable, command: &str) -> bool {
    let configures_cron = variable.name == "CRON_TZ" || MAIL_VARIABLES.contains(&variable.name.as_str());
    let is_forbidden =
        variable.name.is_empty() || variable.name.starts_with("CRONLATCH_") || variable.name == "LOGNAME";
    let is_empty_shell = variable.name == "SHELL" && variable.value.is_empty();
    !is_forbidden && !is_empty_shell && (!configures_cron || command.contains(&variable.name))
}

pub(super) fn check_variable(line: usize, variable: &Variable) -> Option<Note> {
    let value = variable.value.as_str();
    let is_relative = !Path::new(value).is_absolute();
    let (kind, problem, remedy) = match variable.name.as_str() {
        name if MAIL_VARIABLES.contains(&name) => check_mail_variable(name, value),
        "TZ" => {
            let problem = "`TZ` sets the time zone that commands see, not when they run. It was copied to `env`.";
            (
                NoteKind::Suspicious,
                problem.to_owned(),
                "To schedule the jobs below in that zone, change their `timezone`.",
            )
        }
        "RANDOM_DELAY" => {
            let problem =
                format!("With `RANDOM_DELAY`, cronie delays each job by up to {value} minutes. cronlatch does not.");
            (NoteKind::Differs, problem, "Set `splay` on the jobs to spread their start times.")
        }
        "LOGNAME" => (NoteKind::Skipped, "Cron ignores `LOGNAME` in a crontab.".to_owned(), "It was omitted."),
        "SHELL" if is_relative => {
            let problem =
                format!("`SHELL={value:?}` is not an absolute path, so cron could not start the commands below.");
            (NoteKind::Differs, problem, "Use the full path of the shell.")
        }
        "HOME" if is_relative => {
            let problem =
                format!("`HOME={value:?}` is not an absolute path, so it is not used as the working directory.");
            (NoteKind::Differs, problem, "Set `directory` to an absolute path on the jobs below.")
        }
        "" => (NoteKind::Skipped, "The variable has no name.".to_owned(), "It was omitted."),
        name if name.starts_with("CRONLATCH_") => {
            let problem = format!("Variable {name} uses the reserved prefix `CRONLATCH_`.");
            (NoteKind::Skipped, problem, "Rename it in the crontab and in the commands.")
        }
        _ => return None,
    };
    Some(Note::new(line, kind, problem, remedy))
}

fn check_mail_variable(name: &str, value: &str) -> (NoteKind, String, &'static str) {
    match (name, value) {
        ("MAILTO", "") => {
            let problem = "With `MAILTO=\"\"`, cron discarded job output. \
                           cronlatch logs the output and stores its last part with the run.";
            (NoteKind::Differs, problem.to_owned(), "To discard it, set `output = \"discard\"`.")
        }
        ("MAILTO", address) => {
            let problem =
                format!("Output is not mailed to {address}. cronlatch logs it and stores its last part with the run.");
            let remedy = "View it with `cronlatch runs show JOB`. \
                          To mail failures, use the `on_failure` line suggested in each job's comment. \
                          To also mail the output of successful runs, as cron did, add `alert_on_output = true`.";
            (NoteKind::Differs, problem, remedy)
        }
        _ => (NoteKind::Skipped, format!("`{name}` configures cron's mail, and cronlatch sends no mail."), ""),
    }
}

/// `path` is the value of `PATH`, if the crontab sets it.
pub(super) fn check_entry(
    line: usize,
    entry: &RawEntry<'_>,
    parts: &CommandParts,
    script: &Script,
    path: Option<&str>,
) -> Vec<Note> {
    let mut notes = Vec::new();
    let mut note = |kind, problem: &str, remedy: &str| notes.push(Note::new(line, kind, problem, remedy));
    if entry.is_quiet {
        let problem = "A `-` before the minute disables logging in some crons, and Debian's cron rejects it.";
        note(NoteKind::Differs, problem, "It was ignored because cronlatch logs every run.");
    }
    check_options(entry, &mut note);
    if let When::Times(spec) = &entry.when {
        check_times(spec, &mut note);
    }
    if let Some(remedy) = &entry.sixth_field_remedy {
        let (place, word) = match entry.user {
            Some(user) => ("The user column contains", user),
            None => ("The command starts with", entry.command.split_whitespace().next().unwrap_or_default()),
        };
        let problem = &format!("{place} {word:?}, which looks like a sixth time field. {}", extra_fields::AMBIGUOUS);
        note(NoteKind::Suspicious, problem, remedy);
    } else if let Some(user) = entry.user {
        if user_column::is_command(user, entry.command) {
            let problem = &format!("The user column contains {user:?}, which looks like the start of the command.");
            note(
                NoteKind::Suspicious,
                problem,
                "Add a user, or import the file without `--system` if it has no user column.",
            );
        }
    } else if let Some(first) = user_column::user_in_command(entry.command, path) {
        let problem = &format!("The command starts with {first:?}, which looks like a user name.");
        note(NoteKind::Suspicious, problem, "If the file has a user column, import it with `--system`.");
    }
    check_command(parts, script, entry.command, &mut note);
    notes
}

fn check_options(entry: &RawEntry<'_>, note: &mut impl FnMut(NoteKind, &str, &str)) {
    for (flag, effect, remedy) in [
        ('n', "makes cronie mail the output only if the command fails", "To be told of failures, set `on_failure`."),
        ('q', "disables logging in the BSD crons", "cronlatch logs every run."),
        ('s', "prevents overlapping runs in OpenBSD's cron", "cronlatch does that by default."),
    ] {
        if entry.options.contains(flag) {
            note(
                NoteKind::Differs,
                &format!("The option `-{flag}` {effect}. It was removed from the command."),
                remedy,
            );
        }
    }
    if entry.user.is_none() && entry.command.starts_with('-') {
        note(NoteKind::Suspicious, "The command starts with an option, so the shell rejects it.", "Add the program.");
    }
}

fn check_times(spec: &TimeSpec, note: &mut impl FnMut(NoteKind, &str, &str)) {
    if spec.debian.is_none() && !spec.is_supercronic {
        let problem = &format!("Debian's cron rejects {:?} and ignores the whole file.", spec.original);
        note(NoteKind::Differs, problem, &format!("It was imported as {:?}.", spec.normalized));
    } else if let Some(problem) = spec.misinterpretation() {
        let remedy = &format!("It was imported as {:?}. Remove the job if it should not run.", spec.normalized);
        note(NoteKind::Differs, &problem, remedy);
    }
    if let [_, _, _, day, _, weekday, _] | [_, _, day, _, weekday, ..] =
        spec.original.split(' ').collect::<Vec<_>>()[..]
        && let Some(warning) = quartz_weekday_warning(day, weekday)
    {
        note(NoteKind::Suspicious, &warning, "");
    }
}

/// Checks an entry of a file that was written for supercronic.
pub(super) fn check_supercronic(line: usize, entry: &RawEntry<'_>, parts: &CommandParts) -> Vec<Note> {
    let When::Times(spec) = &entry.when else { return Vec::new() };
    let mut notes = Vec::new();
    let mut note = |kind, problem: &str, remedy: &str| notes.push(Note::new(line, kind, problem, remedy));
    if spec.is_supercronic {
        let problem = "The entry was read as in supercronic, which passes its own environment to commands.";
        note(NoteKind::Differs, problem, "Add the variables that the job needs to `env` or `pass_env`.");
    } else if parts.command != entry.command || spec.differs_in_supercronic() {
        let problem =
            "The entry was read as in cron, but supercronic treats `%`, `\\` and steps in day fields differently.";
        note(NoteKind::Differs, problem, "For its meaning there, use seven time fields, with `0` first and `*` last.");
    }
    if spec.original.split(' ').count() == 6 {
        let problem = "The last of the six time fields was read as the year, as in supercronic.";
        note(NoteKind::Suspicious, problem, "If the first is meant to be the second, add `*` as a seventh field.");
    }
    notes
}

fn check_command(parts: &CommandParts, script: &Script, original: &str, note: &mut impl FnMut(NoteKind, &str, &str)) {
    let command = &parts.command;
    if is_truncated(parts) {
        let problem = &format!("An unescaped `%` ends the command, so cron ran only `{}`.", truncate(command));
        let intended = original.replace("\\%", "%");
        let change = if truncate(&intended) == intended && script.shell == "sh" {
            format!("set `shell = {}`", toml_text::string(&intended))
        } else {
            "put the rest of the line back into it".to_owned()
        };
        let remedy = &format!("If the percent signs are part of the command, {change} and remove `stdin`.");
        note(NoteKind::Suspicious, problem, remedy);
    }
    if parts.collapsed_backslash {
        let problem = r"Debian's cron replaces `\\` with `\` in a command; other crons do not.";
        note(NoteKind::Suspicious, problem, r"The job uses `\`. Check that this is correct.");
    }
    if command.contains("/usr/sbin/anacron") {
        let problem = "This command does nothing on a host with anacron, because anacron does the work there.";
        note(NoteKind::Suspicious, problem, "Keep this line in cron, or disable anacron.");
    }
    let is_host_local = |name: &&str| HOST_LOCAL_PROGRAMS.split(' ').any(|known| known == *name);
    if let Some(name) = script.programs().map(Program::name).find(is_host_local) {
        let problem =
            &format!("`{name}` works on its own host, but cronlatch runs the job on only one host each time.");
        note(NoteKind::Differs, problem, "Set `run_on = \"every\"`, or name the host that needs it in `hosts`.");
    }
    if discards_output(command) {
        let problem = "Output that is sent to /dev/null is missing from the log, `cronlatch logs` and alerts.";
        note(NoteKind::Suspicious, problem, "If the redirection only prevented cron's mail, remove it.");
    }
    if command.contains("run-parts") {
        let problem = "The command runs a directory of programs, but cronlatch runs it on only one host each time.";
        note(NoteKind::Differs, problem, "Set `run_on = \"every\"` to run it on every host.");
    }
}

/// Ignores the redirections of tests such as `command -v tidy >/dev/null && tidy`.
fn discards_output(command: &str) -> bool {
    let redirects = |part: &str| {
        part.match_indices("/dev/null").any(|(at, _)| part[..at].trim_end_matches([' ', '\t', '&']).ends_with('>'))
    };
    let is_test = |part: &str| {
        let first = part.split_whitespace().find(|word| !matches!(*word, "if" | "!" | "{" | "("));
        first.is_some_and(|first| ["[", "cd", "command", "pgrep", "pidof", "test", "type", "which"].contains(&first))
    };
    let parts = command.split("&&").flat_map(|part| part.split([';', '|']));
    parts.filter(|part| !is_test(part)).any(redirects)
}

/// Returns whether a `%` appears to have ended the command by accident: inside quotes or `$(`, or after the `+` of a
/// `date` format.
pub(super) fn is_truncated(parts: &CommandParts) -> bool {
    parts.input.is_some() && (parts.command.ends_with('+') || words::split(&parts.command).is_unterminated)
}

pub(super) fn check_owner(source: &Source) -> Option<Note> {
    let problem = "The jobs have no `user`. Cron ran them as the crontab's owner, which the file does not name.";
    let remedy = "Import it with `--user NAME`, or set `user` on each job.";
    (source.format == Format::User && source.owner.is_none())
        .then(|| Note::new(None, NoteKind::Differs, problem, remedy))
}

/// Shortens `text` for use in a message.
pub(super) fn truncate(text: &str) -> String {
    const MAX_CHARS: usize = 200;
    match text.char_indices().nth(MAX_CHARS) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{entry, percent};
    use super::*;

    fn lint(line: &str, format: Format) -> String {
        let entry = entry::parse(line, format, false).unwrap_or_else(|error| panic!("{line}: {error}"));
        let parts = percent::split(entry.command);
        let notes = check_entry(1, &entry, &parts, &crate::shell::script::parse_for_test(&parts.command), None);
        notes.iter().map(Note::text).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn reports_common_mistakes() {
        for (line, part) in [
            ("*/5 * * * * root /usr/bin/x", "starts with \"root\""),
            ("0 0 3 * * 1 /usr/bin/x", "starts with \"1\""),
            ("0 4 * * * tar czf b-$(date +%F).tgz x", "set `shell = \"tar czf b-$(date +%F).tgz x\""),
            ("0 4 * * * date +%F > x", "cron ran only `date +`."),
            (r"0 5 * * * echo a\\b", r"replaces `\\` with `\`"),
            ("@daily cd / && run-parts /etc/cron.daily", "on only one host each time"),
            ("@daily test -x /usr/sbin/anacron || run-parts /etc/cron.daily", "anacron does the work there"),
            ("@daily -n tidy", "`-n` makes cronie mail"),
            ("@daily root -n /usr/bin/x", "starts with \"root\""),
            ("@daily -x tidy", "starts with an option"),
            ("@daily nice /usr/sbin/logrotate /etc/logrotate.conf", "`logrotate` works on its own host"),
            ("@daily prepare && sh -c 'sleep 9; certbot -q renew'", "`certbot` works on its own host"),
            ("@daily tidy > /dev/null 2>&1", "sent to /dev/null"),
            ("@daily cd /x && (a; b) &>/dev/null", "sent to /dev/null"),
            ("@daily tidy 2>>/dev/null | logger", "sent to /dev/null"),
            ("5/15 * * * * x", "imported as \"5-59/15 * * * *\""),
            ("@Daily x", "Debian's cron rejects \"@Daily\""),
            ("0 22-2 * * * x", "imported as \"0 22-23,0-2 * * *\""),
            ("-0 5 * * * x", "disables logging"),
            ("0 5 ? * 2-6 x", "Use `MON-FRI` for their meaning"),
            ("0 0 5 ? * 2-6 * x", "Use `MON-FRI` for their meaning"),
        ] {
            let text = lint(line, Format::User);
            assert!(text.contains(part), "{line}: {text}");
        }
    }

    #[test]
    fn ordinary_entries_have_no_notes() {
        for line in [
            "15 2 * * 1-5 /usr/local/bin/backup",
            "0 5 * * * mail joe%Hello",
            r"0 4 * * * date +\%F",
            "@daily a && b",
            "@daily command -v a >/dev/null && a </dev/null",
            "@daily echo certbot",
        ] {
            assert_eq!(lint(line, Format::User), "", "{line}");
        }
        assert_eq!(lint("*/5 * * * * root /usr/bin/x", Format::System), "");
        assert!(lint("*/5 * * * * php /srv/x.php", Format::System).contains("without `--system`"));
    }

    #[test]
    fn cron_settings_are_not_exported() {
        let variable = |name: &str, value: &str| Variable { name: name.to_owned(), value: value.to_owned() };
        for (name, value, exported) in [
            ("A", "1", true),
            ("TZ", "Asia/Tokyo", true),
            ("SHELL", "/bin/bash", true),
            ("SHELL", "", false),
            ("MAILTO", "joe", false),
            ("CRON_TZ", "Asia/Tokyo", false),
            ("LOGNAME", "joe", false),
            ("CRONLATCH_JOB", "x", false),
            ("", "x", false),
        ] {
            assert_eq!(is_exported(&variable(name, value), "/bin/x"), exported, "{name}={value}");
        }
        assert!(is_exported(&variable("MAILTO", "joe"), "mail \"$MAILTO\""), "the command refers to it");
    }

    #[test]
    fn explains_special_variables() {
        for (name, value, part) in [
            ("MAILTO", "joe", "not mailed to joe"),
            ("MAILTO", "", "output = \"discard\""),
            ("MAILFROM", "joe", "sends no mail"),
            ("TZ", "Asia/Tokyo", "not when they run"),
            ("RANDOM_DELAY", "45", "up to 45 minutes"),
            ("SHELL", "bash", "the full path"),
            ("HOME", "data", "not an absolute path"),
            ("LOGNAME", "joe", "omitted"),
            ("CRONLATCH_JOB", "x", "Rename it"),
        ] {
            let note = check_variable(1, &Variable { name: name.to_owned(), value: value.to_owned() });
            let text = note.map_or_default(|note| note.text());
            assert!(text.contains(part), "{name}={value}: {text}");
        }
        assert_eq!(check_variable(1, &Variable { name: "PATH".to_owned(), value: "/bin".to_owned() }), None);
    }
}
