//! The `command`, `shell` and `env` keys.

use std::collections::BTreeMap;

use crate::config::document::{Field, InvalidValue, JOB, Section, Value, all};
use crate::job::Command;

/// Parses `command` or `shell`, which are mutually exclusive.
pub fn read_command(section: &mut Section<'_>) -> Field<Command> {
    let command = section.field("command", read_command_key);
    let shell = section.field("shell", read_shell);
    match (command, shell) {
        (command, Field::Absent) => command,
        (Field::Absent, shell) => shell,
        (Field::Set(_), Field::Set(shell)) => {
            section
                .push(shell.location.problem("A job cannot have both `command` and `shell`.", "Remove one of them."));
            Field::Invalid
        }
        _ => Field::Invalid,
    }
}

pub fn read_shell(value: &Value<'_>) -> Result<Command, InvalidValue> {
    let line = value.c_string()?;
    if line.trim().is_empty() {
        let remedy = format!("Use `{} = \"PROGRAM | PROGRAM\"`.", value.key);
        return Err(value.reject("The shell command is empty.", remedy));
    }
    refuse_address(line.split_whitespace().next().unwrap_or_default(), value)?;
    Ok(Command::Shell(line))
}

fn read_command_key(value: &Value<'_>) -> Result<Command, InvalidValue> {
    if value.is_string() {
        let remedy = "Use `command = [\"PROGRAM\", \"ARGUMENT\"]`, or `shell = \"...\"` for a shell script.";
        return Err(value.secret().reject("Expected a list of strings, found a string.", remedy));
    }
    read_argv(value)
}

pub fn read_argv(value: &Value<'_>) -> Result<Command, InvalidValue> {
    let argv = value.list_of(Value::c_string)?;
    if argv.first().is_none_or(String::is_empty) {
        let remedy = format!("Use `{} = [\"/PATH/TO/PROGRAM\", \"ARGUMENT\"]`.", value.key);
        return Err(value.reject("The program name is missing.", remedy));
    }
    refuse_address(&argv[0], value)?;
    Ok(Command::Argv(argv))
}

/// Refuses a URL or a mail address in place of the program. An alert that was sent to it would be lost.
fn refuse_address(program: &str, value: &Value<'_>) -> Result<(), InvalidValue> {
    if program.starts_with("https://") || program.starts_with("http://") {
        let remedy = "To request it, use `[\"curl\", \"-fsS\", \"URL\"]`. For a monitoring service, use `ping_url`.";
        // The URL of a webhook is a secret.
        return Err(value.secret().reject("This is a URL, but it is run as a command.", remedy));
    }
    let parts = program.trim_end_matches([',', ';']).split_once('@');
    let is_address = parts.is_some_and(|(user, domain)| !user.is_empty() && !domain.is_empty());
    if is_address && !program.contains(['/', '=', '$', ' ']) && value.key.starts_with("on_") {
        let remedy = format!(
            "To send mail, install the example script notify-by-mail and use \
             `{} = [\"/usr/local/bin/notify-by-mail\", \"ADDRESS\"]`.",
            value.key
        );
        return Err(value.reject("This is a mail address, but it is run as a command.", remedy));
    }
    Ok(())
}

/// Values often contain passwords, so messages never show them.
pub fn read_env(value: &Value<'_>) -> Result<BTreeMap<String, String>, InvalidValue> {
    let is_inline = value.is_inline_table();
    let variables = value.secret().table()?.into_iter().map(|(name, value)| {
        validate_variable_name(&name).map_err(|(message, remedy)| value.reject(message, remedy))?;
        if let Some((message, remedy)) = misplaced_key(&name).filter(|_| !is_inline && !value.location.is_dotted()) {
            return Err(value.reject(message, remedy));
        }
        Ok((name, value.c_string()?))
    });
    Ok(all(variables)?.into_iter().collect())
}

/// Returns a message and a remedy if the `name` of a variable is also a key of jobs.
fn misplaced_key(name: &str) -> Option<(String, String)> {
    JOB.known.contains(&name).then(|| {
        let message = format!(
            "`{name}` is below the header of the `env` table, so it is a variable and does not configure the job."
        );
        (
            message,
            format!(
                "Move the line above that header. If it is meant as a variable, write `env = {{ {name} = \"...\" }}`."
            ),
        )
    })
}

fn validate_variable_name(name: &str) -> Result<(), (&'static str, &'static str)> {
    match name {
        "" => Err(("The variable name is empty.", "Give the variable a name.")),
        name if name.contains(['=', '\0']) => {
            Err(("A variable name cannot contain '=' or NUL.", "Rename the variable."))
        }
        name if name.starts_with("CRONLATCH_") => {
            Err(("Names that start with `CRONLATCH_` are reserved.", "Rename the variable."))
        }
        _ => Ok(()),
    }
}
