//! Finds the main program of a shell command line, skipping setup commands, wrappers and interpreters.

use super::shell_words;
use crate::job::Command;

/// A program that runs another command, such as `nice` or `sudo`.
struct Wrapper {
    names: &'static [&'static str],
    /// The number of operands before the wrapped command.
    operands: usize,
    /// The options that take a separate argument.
    with_value: &'static [&'static str],
}

const WRAPPERS: [Wrapper; 12] = [
    Wrapper {
        names: &["nohup", "setsid", "exec", "builtin", "chronic", "cronic", "time", "xvfb-run", "busybox", "command"],
        operands: 0,
        with_value: &["-n", "-s"],
    },
    Wrapper { names: &["nice"], operands: 0, with_value: &["-n"] },
    Wrapper { names: &["ionice"], operands: 0, with_value: &["-c", "-n"] },
    Wrapper { names: &["chrt", "taskset", "lckdo"], operands: 1, with_value: &["-T", "-P", "-D"] },
    Wrapper { names: &["timeout"], operands: 1, with_value: &["-s", "-k"] },
    Wrapper { names: &["flock"], operands: 1, with_value: &["-w", "-E"] },
    Wrapper { names: &["setlock"], operands: 1, with_value: &[] },
    Wrapper { names: &["stdbuf"], operands: 0, with_value: &["-i", "-o", "-e"] },
    Wrapper { names: &["env"], operands: 0, with_value: &["-u", "-C"] },
    Wrapper { names: &["sudo", "doas", "runuser"], operands: 0, with_value: &["-u", "-g", "-h", "-p", "-C", "-U"] },
    Wrapper { names: &["su"], operands: 1, with_value: &["-s", "-g", "-G"] },
    Wrapper { names: &["systemd-cat", "systemd-inhibit"], operands: 0, with_value: &["-t", "-p"] },
];

/// Wrappers that accept a shell command line after `-c`.
const SHELL_LINE_WRAPPERS: [&str; 3] = ["flock", "su", "runuser"];

/// Tools that run the command that follows the given subcommand.
const LAUNCHERS: [(&str, &str); 4] = [("bundle", "exec"), ("poetry", "run"), ("pipenv", "run"), ("uv", "run")];

/// Script interpreters and their options that take a separate argument.
const INTERPRETERS: [(&str, &[&str]); 9] = [
    ("python", &["-W", "-X", "-Q"]),
    ("pypy", &["-W", "-X"]),
    ("perl", &["-I"]),
    ("ruby", &["-I", "-r"]),
    ("php", &["-c", "-d"]),
    ("node", &["-r"]),
    ("nodejs", &["-r"]),
    ("rscript", &[]),
    ("tclsh", &[]),
];

/// Commands that usually only prepare for the main program.
const SETUP_COMMANDS: [&str; 18] = [
    "cd", "test", "[", "[[", "sleep", "export", ".", "source", "umask", "ulimit", "set", "unset", "true", ":", "exit",
    "pushd", "mkdir", "trap",
];
const KEYWORDS: [&str; 13] =
    ["{", "}", "!", "if", "then", "else", "elif", "fi", "do", "done", "while", "until", "time"];

/// Bounds the recursion. Real commands are not nested this deeply.
const MAX_DEPTH: u32 = 8;

/// A program that a command line runs.
#[derive(Debug, Default)]
pub(super) struct Program {
    pub path: String,
    pub arguments: Vec<String>,
}

impl Program {
    fn new(words: &[String]) -> Option<Self> {
        words.split_first().map(|(path, arguments)| Self { path: path.clone(), arguments: arguments.to_vec() })
    }
}

/// Returns the main program, or `None` if `line` contains no command.
pub(super) fn find(line: &str) -> Option<Program> {
    find_in_line(line, MAX_DEPTH)
}

/// Returns the main program of each command in `line`.
pub(super) fn find_all(line: &str) -> Vec<Program> {
    shell_words::split(line).commands.iter().filter_map(|words| find_in_command(words, MAX_DEPTH)).collect()
}

/// Returns whether `name` is a wrapper, shell or interpreter, whose arguments name another program.
pub(super) fn runs_another(name: &str) -> bool {
    WRAPPERS.iter().any(|wrapper| wrapper.names.contains(&name))
        || LAUNCHERS.iter().any(|(launcher, _)| *launcher == name)
        || Command::SHELLS.contains(&name)
        || interpreter(name).is_some()
        || matches!(name, "java" | "run-parts")
}

/// Returns whether `name` is a shell keyword or a setup command such as `cd`.
pub(super) fn is_shell_word(name: &str) -> bool {
    KEYWORDS.contains(&name) || SETUP_COMMANDS.contains(&name)
}

fn find_in_line(line: &str, depth: u32) -> Option<Program> {
    let commands = shell_words::split(line).commands;
    let commands: Vec<&[String]> = commands.iter().map(|words| skip_prefix(words)).filter(|c| !c.is_empty()).collect();
    let main = commands.iter().find(|words| !is_setup(words)).or(commands.first())?;
    find_in_command(main, depth)
}

/// Skips leading shell keywords and variable assignments.
fn skip_prefix(words: &[String]) -> &[String] {
    let is_prefix = |word: &&String| KEYWORDS.contains(&word.as_str()) || is_assignment(word);
    &words[words.iter().take_while(is_prefix).count()..]
}

fn is_assignment(word: &str) -> bool {
    let name = word.split_once('=').map_or("", |(name, _)| name);
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

fn is_setup(words: &[String]) -> bool {
    let is_lookup = words[0] == "command" && words.get(1).is_some_and(|option| option.starts_with("-v"));
    // Some crontabs spread load with `perl -e 'sleep int(rand(3600))'`.
    let sleeps = words.iter().any(|word| word.starts_with("sleep "));
    is_lookup || sleeps || SETUP_COMMANDS.contains(&words[0].as_str())
}

fn find_in_command(words: &[String], depth: u32) -> Option<Program> {
    let words = skip_prefix(words);
    let (first, rest) = words.split_first()?;
    let name = base_name(first);
    if depth == 0 {
        return Program::new(words);
    }
    let inner = match name {
        "run-parts" => rest.iter().rfind(|word| !word.starts_with('-')).map(|directory| directory_program(directory)),
        "java" => jar_argument(rest),
        name if Command::SHELLS.contains(&name) => unwrap_shell(rest, depth),
        _ => unwrap_wrapper(name, rest, depth)
            .or_else(|| unwrap_launcher(name, rest, depth))
            .or_else(|| unwrap_interpreter(name, rest)),
    };
    inner.or_else(|| Program::new(words))
}

fn unwrap_wrapper(name: &str, rest: &[String], depth: u32) -> Option<Program> {
    let wrapper = WRAPPERS.iter().find(|wrapper| wrapper.names.contains(&name))?;
    if let (true, Some(line)) = (SHELL_LINE_WRAPPERS.contains(&name), shell_line_argument(rest)) {
        return find_in_line(line, depth - 1);
    }
    let mut rest = rest;
    let mut operands = wrapper.operands;
    while let Some((word, after)) = rest.split_first() {
        // The program follows the options and operands, as in `su - root PROGRAM` or `flock FILE PROGRAM`.
        if word.starts_with('-') {
            let takes_value = wrapper.with_value.contains(&word.as_str());
            rest = after.get(usize::from(takes_value)..).unwrap_or_default();
        } else if operands > 0 {
            operands -= 1;
            rest = after;
        } else {
            return find_in_command(rest, depth - 1);
        }
    }
    None
}

/// Returns the command line that follows an option such as `-c` or `-lc`.
fn shell_line_argument(words: &[String]) -> Option<&str> {
    let is_c = |word: &String| word.starts_with('-') && !word.starts_with("--") && word.ends_with('c');
    let at = words.iter().position(is_c)?;
    // Other options also end in `c`, so require an argument that contains a space or is the last word.
    words.get(at + 1).filter(|line| line.contains(' ') || at + 2 == words.len()).map(String::as_str)
}

fn unwrap_launcher(name: &str, rest: &[String], depth: u32) -> Option<Program> {
    let (_, subcommand) = LAUNCHERS.iter().find(|(launcher, _)| *launcher == name)?;
    (rest.first()? == subcommand).then(|| find_in_command(&rest[1..], depth - 1)).flatten()
}

/// Looks up an entry of [`INTERPRETERS`]. A version suffix, as in `python3.11`, is ignored.
fn interpreter(name: &str) -> Option<(&'static str, &'static [&'static str])> {
    let unversioned = name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    INTERPRETERS.into_iter().find(|(interpreter, _)| interpreter.eq_ignore_ascii_case(unversioned))
}

/// Returns the script or Python module that an interpreter runs.
fn unwrap_interpreter(name: &str, rest: &[String]) -> Option<Program> {
    let (unversioned, with_value) = interpreter(name)?;
    if unversioned.starts_with("py")
        && let Some(at) = rest.iter().position(|word| word == "-m")
    {
        return Program::new(&rest[at + 1..]);
    }
    script_argument(rest, with_value)
}

fn unwrap_shell(rest: &[String], depth: u32) -> Option<Program> {
    match shell_line_argument(rest) {
        Some(line) => find_in_line(line, depth - 1),
        None => script_argument(rest, &["-o"]),
    }
}

/// Returns the first operand, or `None` if the code is given inline, as with `perl -e`.
fn script_argument(words: &[String], with_value: &[&str]) -> Option<Program> {
    let mut words = words.iter();
    while let Some(word) = words.next() {
        if with_value.contains(&word.as_str()) {
            words.next();
        } else if !word.starts_with('-') {
            return Some(Program { path: word.clone(), arguments: words.cloned().collect() });
        } else if !word.starts_with("--") && word.ends_with(['c', 'e']) {
            return None;
        }
    }
    None
}

fn jar_argument(words: &[String]) -> Option<Program> {
    let at = words.iter().position(|word| word == "-jar")?;
    Program::new(&words[at + 1..])
}

/// Turns `/etc/cron.daily` into `cron-daily`, so that its suffix is not mistaken for a file extension.
fn directory_program(directory: &str) -> Program {
    Program { path: base_name(directory.trim_end_matches('/')).replace('.', "-"), arguments: Vec::new() }
}

pub(super) fn base_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

#[cfg(test)]
mod tests {
    fn find(line: &str) -> Option<String> {
        super::find(line).map(|program| program.path)
    }

    #[test]
    fn skips_setup_commands_wrappers_and_interpreters() {
        for (line, expected) in [
            ("/usr/local/bin/backup --full", "/usr/local/bin/backup"),
            ("cd /srv/app && ./bin/sync -a", "./bin/sync"),
            ("cd /srv; LANG=C /opt/x.py", "/opt/x.py"),
            ("flock -n /run/lock/x /usr/bin/report", "/usr/bin/report"),
            ("/usr/bin/flock -w 10 /tmp/l -c 'nice -n 19 /opt/clean.sh --all'", "/opt/clean.sh"),
            ("nice -n 10 ionice -c3 tar czf /b.tgz /srv", "tar"),
            ("nice -19 du", "du"),
            ("sh -c 'cd /x && make'", "make"),
            ("fish -c 'make'", "make"),
            ("bash -lc \"rake jobs:work\"", "rake"),
            ("/bin/bash /opt/run.sh arg", "/opt/run.sh"),
            ("timeout -k 5 1h rsync -a a b", "rsync"),
            ("env -i PATH=/bin A=b python3 -u /opt/job.py", "/opt/job.py"),
            ("python3.11 -m http.server 80", "http.server"),
            ("perl -I lib -w tool.pl", "tool.pl"),
            ("perl -e 'print 1'", "perl"),
            ("php -d memory_limit=1G /var/www/artisan schedule:run", "/var/www/artisan"),
            ("java -Xmx1g -jar /opt/app.jar", "/opt/app.jar"),
            ("sudo -u www-data /usr/bin/php8.2 cron.php", "cron.php"),
            ("su - postgres -c '/usr/bin/vacuumdb --all'", "/usr/bin/vacuumdb"),
            ("su postgres -c vacuum", "vacuum"),
            ("bundle exec rake x", "rake"),
            ("test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.daily; }", "cron-daily"),
            ("cd / && run-parts --report /etc/cron.hourly", "cron-hourly"),
            (
                "[ -x /usr/lib/php/sessionclean ] && if [ ! -d /run/systemd/system ]; then /usr/lib/php/sessionclean; fi",
                "/usr/lib/php/sessionclean",
            ),
            ("command -v debian-sa1 > /dev/null && debian-sa1 1 1", "debian-sa1"),
            ("sleep 30; curl -s http://x/ >/dev/null 2>&1", "curl"),
            ("perl -e 'sleep int(rand(43200))' && certbot -q renew", "certbot"),
            ("cd /srv", "cd"),
            ("(echo a; b) | mail x", "echo"),
        ] {
            assert_eq!(find(line).as_deref(), Some(expected), "{line}");
        }
        assert_eq!(find("  # nothing"), None);
        assert_eq!(find("A=b"), None);
    }

    #[test]
    fn recursion_is_bounded() {
        let deep = "nice ".repeat(10_000) + "x";
        assert_eq!(find(&deep).as_deref(), Some("nice"));
    }
}
