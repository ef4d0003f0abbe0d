use std::collections::BTreeMap;

use super::document::{Field, Refused, Section, Value, all};
use crate::job::Command;

/// `command` or `shell`, not both.
pub fn read_command(section: &mut Section<'_>) -> Field<Command> {
    let command = section.field("command", read_own_argv);
    let shell = section.field("shell", read_shell);
    match (command, shell) {
        (command, Field::Absent) => command,
        (Field::Absent, shell) => shell,
        (Field::Typed(_), Field::Typed(shell)) => {
            section.push(shell.place.problem("A job cannot have both `command` and `shell`.", "Remove one of them."));
            Field::Refused
        }
        _ => Field::Refused,
    }
}

/// A line for `/bin/sh -c`.
pub fn read_shell(value: &Value<'_>) -> Result<Command, Refused> {
    let line = value.c_string()?;
    if line.trim().is_empty() {
        return Err(
            value.refuse("The shell command is empty.", format!("Use `{} = \"PROGRAM | PROGRAM\"`.", value.key))
        );
    }
    Ok(Command::Shell(line))
}

fn read_own_argv(value: &Value<'_>) -> Result<Command, Refused> {
    if value.is_string() {
        let remedy = "Use `command = [\"PROGRAM\", \"ARGUMENT\"]`, or `shell = \"...\"` for a /bin/sh command line.";
        return Err(value.refuse("Expected a list of strings, found a string.", remedy));
    }
    read_argv(value)
}

/// A program and its arguments.
pub fn read_argv(value: &Value<'_>) -> Result<Command, Refused> {
    let argv: Vec<String> = value.list_of(Value::c_string)?.into_iter().map(|argument| argument.value).collect();
    if argv.first().is_none_or(String::is_empty) {
        let remedy = format!("Use `{} = [\"/PATH/TO/PROGRAM\", \"ARGUMENT\"]`.", value.key);
        return Err(value.refuse("The program name is missing.", remedy));
    }
    Ok(Command::Argv(argv))
}

/// Values are hidden in messages: they often are passwords.
pub fn read_env(value: &Value<'_>) -> Result<BTreeMap<String, String>, Refused> {
    let variables = value.secret().table()?.into_iter().map(|(name, value)| {
        judge_variable(&name).map_err(|(wrong, remedy)| value.refuse(wrong, remedy))?;
        Ok((name, value.c_string()?))
    });
    Ok(all(variables)?.into_iter().collect())
}

fn judge_variable(name: &str) -> Result<(), (&'static str, &'static str)> {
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
