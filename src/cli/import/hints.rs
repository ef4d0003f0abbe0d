//! What people trip over: lines that cron takes otherwise than they were meant, and commands whose
//! surroundings are others under cronlatch.

use std::path::Path;

use super::crontab::{Crontab, Entry};
use super::document;
use super::entry::{self, When, looks_like_a_field};
use super::note::{Kind, Note};
use super::percent::Parts;
use super::source::{Form, Source};
use super::variable::Variable;
use super::words;

/// Users that a system crontab names, and that are no programs.
const USERS: [&str; 9] = ["root", "daemon", "nobody", "www-data", "apache", "nginx", "postgres", "mysql", "ubuntu"];

/// What is cron's own business and goes no further.
const FOR_MAIL: [&str; 4] = ["MAILTO", "MAILFROM", "CONTENT_TYPE", "CONTENT_TRANSFER_ENCODING"];

/// Whether a variable goes into the environment of the jobs.
pub(super) fn is_carried_over(variable: &Variable, command: &str) -> bool {
    let is_crons_own = variable.name == "CRON_TZ" || FOR_MAIL.contains(&variable.name.as_str());
    let is_refused = variable.name.is_empty() || variable.name.starts_with("CRONLATCH_") || variable.name == "LOGNAME";
    let is_empty_shell = variable.name == "SHELL" && variable.value.is_empty();
    !is_refused && !is_empty_shell && (!is_crons_own || command.contains(&variable.name))
}

/// What is to be said of a variable.
pub(super) fn of_variable(line: usize, variable: &Variable) -> Option<Note> {
    let value = variable.value.as_str();
    let is_relative = !Path::new(value).is_absolute();
    let (kind, what, remedy) = match variable.name.as_str() {
        name if FOR_MAIL.contains(&name) => of_mail(name, value),
        "TZ" => {
            let what = "`TZ` sets the time zone that commands see, not when they run. It was copied to `env`.";
            (Kind::Doubtful, what.to_owned(), "To schedule the jobs below in that zone, change their `timezone`.")
        }
        "RANDOM_DELAY" => {
            let what =
                format!("With `RANDOM_DELAY`, cronie delays each job by up to {value} minutes. cronlatch does not.");
            (Kind::Differs, what, "Set `splay` on the jobs to spread their start times.")
        }
        "LOGNAME" => (Kind::Dropped, "Cron ignores `LOGNAME` in a crontab.".to_owned(), "It was omitted."),
        "SHELL" if is_relative => {
            let what =
                format!("`SHELL={value:?}` is not an absolute path, so cron could not start the commands below.");
            (Kind::Differs, what, "Use the full path of the shell.")
        }
        "HOME" if is_relative => {
            let what = format!("`HOME={value:?}` is not an absolute path, so it is not used as the working directory.");
            (Kind::Differs, what, "Set `directory` to an absolute path on the jobs below.")
        }
        "" => (Kind::Dropped, "The variable has no name.".to_owned(), "It was omitted."),
        name if name.starts_with("CRONLATCH_") => {
            let what = format!("Variable {name} uses the reserved prefix `CRONLATCH_`.");
            (Kind::Dropped, what, "Rename it in the crontab and in the commands.")
        }
        _ => return None,
    };
    Some(Note::new(line, kind, what, remedy))
}

fn of_mail(name: &str, value: &str) -> (Kind, String, &'static str) {
    match (name, value) {
        ("MAILTO", "") => {
            let what = "With `MAILTO=\"\"`, cron discarded job output. \
                        cronlatch logs the output and stores its last part with the run.";
            (Kind::Differs, what.to_owned(), "To discard a command's output, append `>/dev/null` to it.")
        }
        ("MAILTO", address) => {
            let what =
                format!("Output is not mailed to {address}. cronlatch logs it and stores its last part with the run.");
            let remedy = "View it with `cronlatch runs show JOB`. \
                          To mail failures, use the `on_failure` line suggested in each job's comment.";
            (Kind::Differs, what, remedy)
        }
        _ => (Kind::Dropped, format!("`{name}` configures cron's mail, and cronlatch sends no mail."), ""),
    }
}

/// What is to be said of an entry.
pub(super) fn of_entry(line: usize, form: Form, entry: &entry::Entry<'_>, parts: &Parts) -> Vec<Note> {
    let mut notes = Vec::new();
    let mut note = |kind, what: String, remedy: String| notes.push(Note::new(line, kind, what, remedy));
    if entry.is_quiet {
        let what = "A `-` before the minute disables logging in some crons, and Debian's cron rejects it.";
        note(Kind::Differs, what.to_owned(), "It was ignored because cronlatch logs every run.".to_owned());
    }
    if let When::Times(read) = &entry.when {
        if read.debian.is_none() {
            let what = format!("Debian's cron rejects {:?} and ignores the whole file.", read.typed);
            note(Kind::Differs, what, format!("It was imported as {:?}.", read.text));
        } else if read.is_misread() {
            let what = format!("The backward range in {:?} matches nothing in Debian's cron.", read.typed);
            note(
                Kind::Differs,
                what,
                format!("It was imported as {:?}. Remove the job if it should not run.", read.text),
            );
        }
    }
    let first = parts.command.split_whitespace().next().unwrap_or_default();
    if form == Form::User && USERS.contains(&first) {
        let what = format!("The command starts with {first:?}, which looks like a user name.");
        note(Kind::Doubtful, what, "If the file has a user column, import it with `--system`.".to_owned());
    }
    if looks_like_a_field(first) {
        let what =
            format!("The command starts with {first:?}, which looks like a sixth time field. A crontab has five.");
        note(Kind::Doubtful, what, "If it is a time field, remove it from the job's command.".to_owned());
    }
    of_command(parts, entry.command, &mut note);
    notes
}

fn of_command(parts: &Parts, typed: &str, note: &mut impl FnMut(Kind, String, String)) {
    let command = &parts.command;
    if is_cut_short(parts) {
        let what = format!("An unescaped `%` ends the command, so cron ran only `{}`.", shortened(command));
        let meant = document::string(&shortened(&typed.replace("\\%", "%")));
        note(
            Kind::Doubtful,
            what,
            format!("If the percent signs are part of the command, set `shell = {meant}` and remove `stdin`."),
        );
    }
    if parts.halved {
        let what = r"Debian's cron replaces `\\` with `\` in a command; other crons do not.".to_owned();
        note(Kind::Doubtful, what, r"The job uses `\`. Check that this is correct.".to_owned());
    }
    let bare = command.trim_end();
    if bare.ends_with('&') && !bare.ends_with("&&") {
        let what = "The command starts a background process, which cronlatch stops when the job ends.".to_owned();
        note(Kind::Differs, what, "Remove the trailing `&`.".to_owned());
    }
    if command.contains("/usr/sbin/anacron") {
        let what = "This command does nothing on a host with anacron, because anacron does the work there.".to_owned();
        note(Kind::Doubtful, what, "Keep this line in cron, or disable anacron.".to_owned());
    }
    if command.split([' ', '\t', ';', '&', '|', '(']).any(|word| word == "flock" || word.ends_with("/flock")) {
        let what = "`flock` excludes processes on one host only, but this job can now run on any host.".to_owned();
        note(Kind::Differs, what, "Set the same `lock` on every job that uses this lock file.".to_owned());
    }
    if command.contains("run-parts") {
        let what =
            "The command runs a directory of programs, but cronlatch runs it on only one host each time.".to_owned();
        note(Kind::Differs, what, "Set `run_on = \"every\"` to run it on every host.".to_owned());
    }
}

/// Whether a percent sign that was meant as one ended a command: a quote or `$(` is open, or a format of `date`.
pub(super) fn is_cut_short(parts: &Parts) -> bool {
    parts.input.is_some() && (parts.command.ends_with('+') || words::cut(&parts.command).is_open)
}

/// Says of a crontab without a user column whose it may be, if nobody knows.
pub(super) fn of_owner(source: &Source, crontab: &mut Crontab) {
    let is_unknown = source.form == Form::User && source.owner.is_none();
    if is_unknown && !crontab.entries.is_empty() {
        let what = "The jobs have no `user`. Cron ran them as the crontab's owner, which the file does not name.";
        let remedy = "Import it with `--user NAME`, or set `user` on each job.";
        crontab.notes.push(Note::new(None, Kind::Differs, what, remedy));
    }
}

/// Says of each entry that is there twice where the first is.
pub(super) fn duplicates(entries: &mut [Entry]) {
    for later in 1..entries.len() {
        let (before, rest) = entries.split_at_mut(later);
        let entry = &mut rest[0];
        let is_same = |first: &&Entry| {
            (&first.when, &first.user, &first.parts, first.zone) == (&entry.when, &entry.user, &entry.parts, entry.zone)
        };
        if let Some(line) = before.iter().find(is_same).map(|first| first.line) {
            let what = format!("This entry duplicates line {line}, so cron runs the command twice.");
            entry.notes.push(Note::new(entry.line, Kind::Doubtful, what, "Remove one of the two jobs."));
        }
    }
}

/// The beginning of a text.
pub(super) fn shortened(text: &str) -> String {
    const MOST_CHARS: usize = 200;
    match text.char_indices().nth(MOST_CHARS) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::percent;
    use super::*;

    fn of(line: &str, form: Form) -> String {
        let entry = entry::read(line, form).unwrap_or_else(|wrong| panic!("{line}: {wrong}"));
        let notes = of_entry(1, form, &entry, &percent::cut(entry.command));
        notes.iter().map(Note::text).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn what_people_trip_over_is_said_of_its_line() {
        for (line, part) in [
            ("*/5 * * * * root /usr/bin/x", "starts with \"root\""),
            ("0 0 3 * * 1 /usr/bin/x", "starts with \"1\""),
            ("0 4 * * * tar czf b-$(date +%F).tgz x", "set `shell = \"tar czf b-$(date +%F).tgz x\""),
            ("0 4 * * * date +%F > x", "cron ran only `date +`."),
            (r"0 5 * * * echo a\\b", r"replaces `\\` with `\`"),
            ("@hourly /opt/daemon &", "a background process"),
            ("@daily cd / && run-parts /etc/cron.daily", "on only one host each time"),
            ("@daily test -x /usr/sbin/anacron || run-parts /etc/cron.daily", "anacron does the work there"),
            ("5/15 * * * * x", "imported as \"5-59/15 * * * *\""),
            ("@Daily x", "Debian's cron rejects \"@Daily\""),
            ("0 22-2 * * * x", "imported as \"0 22-23,0-2 * * *\""),
            ("-0 5 * * * x", "disables logging"),
        ] {
            let said = of(line, Form::User);
            assert!(said.contains(part), "{line}: {said}");
        }
    }

    #[test]
    fn an_ordinary_line_has_no_notes() {
        for line in [
            "15 2 * * 1-5 /usr/local/bin/backup",
            "0 5 * * * mail joe%Hello",
            r"0 4 * * * date +\%F",
            "@daily a && b",
            "0 5 * * * a & wait",
        ] {
            assert_eq!(of(line, Form::User), "", "{line}");
        }
        assert_eq!(of("*/5 * * * * root /usr/bin/x", Form::System), "");
    }

    #[test]
    fn what_is_for_cron_alone_does_not_go_into_the_environment() {
        let variable = |name: &str, value: &str| Variable { name: name.to_owned(), value: value.to_owned() };
        for (name, value, carried) in [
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
            assert_eq!(is_carried_over(&variable(name, value), "/bin/x"), carried, "{name}={value}");
        }
        assert!(is_carried_over(&variable("MAILTO", "joe"), "mail \"$MAILTO\""), "the command asks for it");
    }

    #[test]
    fn each_variable_with_a_meaning_of_its_own_is_explained() {
        for (name, value, part) in [
            ("MAILTO", "joe", "not mailed to joe"),
            ("MAILTO", "", ">/dev/null"),
            ("MAILFROM", "joe", "sends no mail"),
            ("TZ", "Asia/Tokyo", "not when they run"),
            ("RANDOM_DELAY", "45", "up to 45 minutes"),
            ("SHELL", "bash", "the full path"),
            ("HOME", "data", "not an absolute path"),
            ("LOGNAME", "joe", "omitted"),
            ("CRONLATCH_JOB", "x", "Rename it"),
        ] {
            let note = of_variable(1, &Variable { name: name.to_owned(), value: value.to_owned() });
            let said = note.map(|note| note.text()).unwrap_or_default();
            assert!(said.contains(part), "{name}={value}: {said}");
        }
        assert_eq!(of_variable(1, &Variable { name: "PATH".to_owned(), value: "/bin".to_owned() }), None);
    }
}
