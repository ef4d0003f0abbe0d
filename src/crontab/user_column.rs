//! Detects a user column in a crontab that is read without one, and the reverse.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use super::entry::{is_valid_user, split_options};
use crate::job::Job;
use crate::shell::{program, script};

const COMMON_USERS: [&str; 9] =
    ["root", "nobody", "www-data", "www", "apache", "postgres", "ubuntu", "debian", "ec2-user"];

/// Names of both accounts and programs.
const USERS_AND_PROGRAMS: [&str; 8] = ["daemon", "git", "mail", "man", "munin", "mysql", "nginx", "sync"];

/// Programs that are common in crontabs or take another program as an argument. They may be missing on this host.
const COMMON_PROGRAMS: [&str; 40] = [
    "cat",
    "certbot",
    "chmod",
    "chown",
    "chpst",
    "composer",
    "cp",
    "curl",
    "deno",
    "docker",
    "echo",
    "find",
    "firejail",
    "go",
    "gosu",
    "gzip",
    "killall",
    "ln",
    "logger",
    "logrotate",
    "ls",
    "lua",
    "make",
    "md5sum",
    "mv",
    "npm",
    "npx",
    "pgrep",
    "pidof",
    "pkill",
    "printf",
    "rm",
    "rsync",
    "sha256sum",
    "systemctl",
    "tar",
    "touch",
    "wget",
    "wp",
    "yarn",
];

/// Wrappers and interpreters tend to have one of these in their name, as in `cronitor`, `run-one`, `dotenv` and `lsphp`.
const WRAPPER_PARTS: [&str; 12] =
    ["batch", "cron", "env", "exec", "lock", "log-", "-log", "php", "retry", "run-", "with", "wrap"];

/// The number of directories of `PATH` to search, which bounds the work for each entry.
const MAX_DIRECTORIES: usize = 32;

/// The first characters of options and shell operators, with which no command starts.
const NOT_A_COMMAND: [char; 5] = ['-', '>', '|', '&', ';'];

pub(super) fn is_common_user(word: &str) -> bool {
    COMMON_USERS.contains(&word)
}

/// Returns the first word of `command` if it appears to be a user: a common one, or any name that is not a program
/// and is followed by one. `path` is the crontab's `PATH`.
pub(super) fn user_in_command<'a>(command: &'a str, path: Option<&str>) -> Option<&'a str> {
    let (first, rest) = command.split_once([' ', '\t'])?;
    let rest = if is_common_user(first) { split_options(rest.trim_start()).1 } else { rest.trim_start() };
    if !is_valid_user(first) || rest.is_empty() || rest.starts_with(NOT_A_COMMAND) {
        return None;
    }
    let is_program = || {
        let is_wrapper = WRAPPER_PARTS.iter().any(|part| first.contains(part));
        let directories = Job::DEFAULT_PATH.split(':').chain(path.unwrap_or_default().split(':'));
        let mut directories = directories.take(MAX_DIRECTORIES).filter(|directory| directory.starts_with('/'));
        is_wrapper || is_known_program(first) || directories.any(|it| is_executable(&Path::new(it).join(first)))
    };
    (is_common_user(first) || (starts_with_program(rest) && (USERS_AND_PROGRAMS.contains(&first) || !is_program())))
        .then_some(first)
}

/// Returns whether the user column appears to hold the first word of the command.
pub(super) fn is_command(user: &str, command: &str) -> bool {
    // These programs are also common accounts.
    let is_program = is_known_program(user) && !matches!(user, "node" | "test");
    // `>` can start a command that empties a file.
    let is_fragment = command.starts_with(NOT_A_COMMAND) && !(command.starts_with('>') && is_common_user(user));
    let is_own_account = command.split_ascii_whitespace().next() == Some(user);
    is_fragment || (is_program && !is_own_account && (program::runs_another(user) || !starts_with_program(command)))
}

fn is_known_program(name: &str) -> bool {
    COMMON_PROGRAMS.contains(&name) || program::runs_another(name) || script::is_shell_word(name)
}

/// Returns whether `text` starts like a command rather than like the arguments of one.
fn starts_with_program(text: &str) -> bool {
    let mut words = text.trim_start_matches(['(', '{', ' ']).split_ascii_whitespace();
    match (words.next().unwrap_or_default(), words.next().unwrap_or_default()) {
        (path, _) if path.starts_with(['/', '~', '$']) || path.starts_with("./") => {
            let (directory, name) = path.rsplit_once('/').unwrap_or_default();
            let is_in_bin = matches!(program::base_name(directory), "bin" | "sbin" | "libexec") && !name.is_empty();
            let is_script = [".sh", ".py", ".pl", ".php", ".rb"].iter().any(|extension| name.ends_with(extension));
            is_in_bin || is_script || is_executable(Path::new(path))
        }
        ("cd" | "find", argument) => argument.starts_with(['/', '~', '$']),
        ("test" | "[" | "command", option) => matches!(option, "-x" | "-e" | "-f" | "-d" | "-v" | "!"),
        ("curl" | "wget" | "rsync" | "mysqldump" | "pg_dump", argument) => !argument.is_empty(),
        // These are also subcommands, as in `kubectl exec`.
        ("exec" | "env" | "time", _) => false,
        (name, argument) => !argument.is_empty() && program::runs_another(name),
    }
}

fn is_executable(path: &Path) -> bool {
    path.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_a_user_before_the_command() {
        for command in [
            "root poll",
            "shop /usr/local/bin/tidy",
            "shop\t/srv/shop/tidy.sh --all",
            "shop cd /srv && make",
            "shop ./tidy.sh",
            "shop rsync -a /a /b",
            "blog /usr/local/bin/tidy",
            "runner /usr/local/bin/tidy",
            "mysql mysqldump shop",
            "shop php artisan schedule:run",
            "shop [ -x /opt/x ] && /opt/x",
            "shop flock -n /run/x x",
            "mysql /usr/bin/mysqldump shop",
        ] {
            assert_eq!(user_in_command(command, None), command.split_whitespace().next(), "{command}");
            let (user, rest) = command.split_once([' ', '\t']).unwrap();
            assert!(!is_command(user, rest), "{command}");
        }
    }

    #[test]
    fn ordinary_commands_have_no_user() {
        for command in [
            "backup",
            "backup /srv/data",
            "tidy /etc/tidy.conf",
            "php /var/www/cron.php",
            "python3.11 /opt/x.py",
            "ea-php74 /x/cron.php",
            "sbatch /x/job.sh",
            "Rscript /opt/bin/x",
            "cd /usr/local/bin/app && ./x",
            "nice /usr/bin/x",
            "run-one /usr/local/bin/x",
            "cronitor /usr/local/bin/x",
            "cksum /usr/bin/x",
            "kubectl exec app -- x",
            "mysql -e 'flush logs'",
            "mysql shop < /srv/x.sql",
            "nginx -s reload",
            "LANG=C /usr/bin/x",
            "/usr/bin/env /usr/bin/x",
        ] {
            assert_eq!(user_in_command(command, None), None, "{command}");
        }
    }

    #[test]
    fn finds_a_command_in_the_user_column() {
        for line in
            ["php /var/www/cron.php", "cd /srv && make", "find /tmp -delete", "backup --full", "tidy >/dev/null"]
        {
            let (user, command) = line.split_once(' ').unwrap();
            assert!(is_command(user, command), "{line}");
        }
        for (user, command) in [
            ("node", "/srv/bin/x"),
            ("test", "x"),
            ("docker", "/usr/bin/docker ps"),
            ("root", "> /x"),
            ("certbot", "certbot renew"),
        ] {
            assert!(!is_command(user, command), "{user} {command}");
        }
    }
}
