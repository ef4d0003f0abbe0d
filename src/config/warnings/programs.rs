//! What well-known programs do with their arguments. Shell syntax is a mistake only where no program interprets it.

use crate::job::Command;

/// Run a script that follows an option such as `-c`.
const INTERPRETERS: [&str; 27] = [
    "python",
    "perl",
    "ruby",
    "php",
    "node",
    "deno",
    "bun",
    "lua",
    "Rscript",
    "pwsh",
    "powershell",
    "rails",
    "wp",
    "drush",
    "flock",
    "script",
    "sg",
    "env",
    "nix-shell",
    "npx",
    "expect",
    "lftp",
    "emacs",
    "psql",
    "mysql",
    "mariadb",
    "mongosh",
];

/// Pass the remaining arguments to a shell, or parse them in a language of their own.
const EVALUATORS: [&str; 20] = [
    "ssh",
    "autossh",
    "su",
    "runuser",
    "watch",
    "parallel",
    "pssh",
    "pdsh",
    "clush",
    "tmux",
    "screen",
    "ansible",
    "systemd-run",
    "envsubst",
    "make",
    "expr",
    "test",
    "[",
    "tr",
    "execlineb",
];

/// Take a script or a pattern as an operand.
const FILTERS: [&str; 16] = [
    "awk", "gawk", "mawk", "nawk", "sed", "grep", "egrep", "fgrep", "zgrep", "rg", "jq", "yq", "pgrep", "pkill",
    "sqlite", "mongo",
];

/// Start the program that a later argument names.
const WRAPPERS: [&str; 12] =
    ["sudo", "doas", "env", "nice", "ionice", "timeout", "flock", "nohup", "chronic", "setsid", "time", "chrt"];

/// Take file names and never expand wildcards in them.
const FILE_TOOLS: [&str; 20] = [
    "rm", "rmdir", "cp", "mv", "ln", "ls", "cat", "du", "chmod", "chown", "chgrp", "touch", "truncate", "gzip", "bzip",
    "xz", "zstd", "rsync", "scp", "shred",
];

/// Exist only inside a shell.
const BUILTINS: [&str; 8] = ["cd", "source", ".", "export", "exec", "eval", "set", "ulimit"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    Shell,
    Interpreter,
    Evaluator,
    Filter,
    FileTool,
    Builtin,
    Other,
}

impl Program {
    pub fn of(word: &str) -> Self {
        let kinds: [(&[&str], Self); 5] = [
            (&Command::SHELLS, Self::Shell),
            (&INTERPRETERS, Self::Interpreter),
            (&EVALUATORS, Self::Evaluator),
            (&FILTERS, Self::Filter),
            (&FILE_TOOLS, Self::FileTool),
        ];
        let name = name_of(word);
        let fallback = if BUILTINS.contains(&word) { Self::Builtin } else { Self::Other };
        kinds.into_iter().find(|(names, _)| names.contains(&name)).map_or(fallback, |(_, kind)| kind)
    }

    pub fn interprets_text(self) -> bool {
        matches!(self, Self::Shell | Self::Interpreter | Self::Evaluator | Self::Filter)
    }
}

pub fn is_wrapper(word: &str) -> bool {
    WRAPPERS.contains(&name_of(word))
}

/// Removes the directory and the version, so that `/usr/bin/python3.12` becomes `python`.
pub fn name_of(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or(word).trim_end_matches(|c: char| c.is_ascii_digit() || c == '.')
}

/// Returns whether an interpreter takes the next argument as a script, as after `-c`, `-euc`, `-ne` or `eval`.
pub fn introduces_script(word: &str) -> bool {
    let is_short = word.len() <= 6 && word.starts_with('-') && !word.starts_with("--");
    (is_short && word.contains(['c', 'e', 'E', 'r', 'p', 'S'])) || matches!(word, "eval" | "runner" | "--run")
}

/// Returns whether the name of an option or variable suggests that its value is a command, a template or a pattern.
pub fn names_code(name: &str) -> bool {
    const ENDINGS: [&str; 18] = [
        "command",
        "cmd",
        "exec",
        "execute",
        "hook",
        "eval",
        "query",
        "sql",
        "format",
        "template",
        "pattern",
        "regex",
        "regexp",
        "expression",
        "filter",
        "transform",
        "prompt",
        "rsync-path",
    ];
    let name = name.to_ascii_lowercase();
    ENDINGS.iter().any(|ending| name.ends_with(ending))
}
