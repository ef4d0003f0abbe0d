//! The structure of a command line: its commands, the wrappers around each, and nested shell command lines.
//!
//! This is accurate enough for job names and notes. It follows no loops or conditions and reads no script files.

use super::lock_tools;
use super::options::is_listed;
use super::output::Streams;
use super::program::{self, Inner, Program};
use super::words::{self, Operator, SimpleCommand};

/// Bounds the recursion. Real commands are not nested this deeply.
const MAX_DEPTH: u32 = 8;

/// These two limits bound the text that variables add to one line.
const MAX_EXPANSIONS: u32 = 8;
const MAX_EXPANDED_BYTES: usize = 256;

/// Commands that usually only prepare for the main program.
const SETUP_COMMANDS: &str =
    "cd test [ [[ sleep export . source umask ulimit set unset true : exit pushd mkdir trap for case";
const KEYWORDS: &str = "{ } ! if then else elif fi do done while until time";

/// A shell command line.
#[derive(Debug, Default)]
pub(crate) struct Script {
    /// The name of the shell, without a directory. Empty if it is unknown.
    pub shell: String,
    pub steps: Vec<Step>,
    pub has_bash_redirection: bool,
}

/// A simple command of a [`Script`].
#[derive(Debug)]
pub(crate) struct Step {
    /// The outermost wrapper first. Empty if the command only assigns variables.
    pub programs: Vec<Program>,
    /// The command line that the last program passes to a shell.
    pub script: Option<Script>,
    /// The command line in `NAME=$(...)`, if the command only assigns variables. It determines the exit code.
    pub captured: Option<Script>,
    /// The shell keywords before the command, such as `if` and `!`.
    keywords: Vec<String>,
    /// Whether standard output goes to a file.
    pub writes_file: bool,
    /// Whether the command is the last before `)`, `}`, `fi` or `done`.
    pub ends_group: bool,
    /// The operator after the command.
    pub operator: Operator,
    pub streams: Streams,
    /// The redirections of the group that the command ends.
    pub group_streams: Streams,
    /// Whether a word contains `$?`.
    pub reads_status: bool,
    /// Whether a word contains `PIPESTATUS`, which bash sets.
    pub reads_pipe_status: bool,
}

impl Script {
    /// Parses a line that `shell` runs. `variable` looks up the environment.
    pub(crate) fn parse<'a>(line: &str, shell: &'a str, variable: &'a dyn Fn(&str) -> Option<&'a str>) -> Self {
        Reader { shell, variable, expansions: 0 }.script(line, shell, MAX_DEPTH)
    }

    /// Returns the program that does the work: the first under a lock, or else the first that is not a setup command.
    pub(crate) fn main_program(&self) -> Option<&Program> {
        let work = || self.steps.iter().filter(|step| !step.is_setup());
        let is_locked = |step: &&Step| step.programs.iter().any(|program| lock_tools::find(program).is_some());
        let first = || self.steps.iter().find(|step| !step.programs.is_empty());
        work().find(is_locked).or_else(|| work().next()).or_else(first)?.main_program()
    }

    /// Returns this command line and all that are nested in it.
    pub(crate) fn with_nested(&self) -> Vec<&Self> {
        let nested = self.steps.iter().filter_map(|step| step.script.as_ref());
        [self].into_iter().chain(nested.flat_map(Self::with_nested)).collect()
    }

    /// Returns every program, including wrappers and those of nested command lines.
    pub(crate) fn programs(&self) -> impl Iterator<Item = &Program> {
        self.with_nested().into_iter().flat_map(|script| &script.steps).flat_map(|step| &step.programs)
    }
}

impl Step {
    pub(crate) fn main_program(&self) -> Option<&Program> {
        self.script.as_ref().and_then(Script::main_program).or(self.programs.last())
    }

    /// Returns the arguments if the command is the shell's own `name`.
    pub(crate) fn builtin(&self, name: &str) -> Option<&[String]> {
        self.programs.first().filter(|program| program.path == name).map(|program| &program.arguments[..])
    }

    /// Returns whether the command starts with one of the `keywords`, which are separated by spaces.
    pub(crate) fn has_keyword(&self, keywords: &str) -> bool {
        self.keywords.iter().any(|keyword| is_listed(keywords, keyword))
    }

    pub(crate) fn is_setup(&self) -> bool {
        let Some(program) = self.main_program() else { return true };
        let is_lookup = self.builtin("command").and_then(<[_]>::first).is_some_and(|option| option.starts_with("-v"));
        // Some crontabs spread load with `perl -e 'sleep int(rand(3600))'`.
        let sleeps = program.arguments.iter().any(|word| word.starts_with("sleep "));
        let only_locks = lock_tools::find(program).is_some();
        is_lookup || sleeps || only_locks || is_listed(SETUP_COMMANDS, program.name())
    }
}

/// Returns whether `name` is a shell keyword or a setup command such as `cd`.
pub(crate) fn is_shell_word(name: &str) -> bool {
    is_listed(KEYWORDS, name) || is_listed(SETUP_COMMANDS, name)
}

struct Reader<'a> {
    /// The value of `SHELL`.
    shell: &'a str,
    variable: &'a dyn Fn(&str) -> Option<&'a str>,
    expansions: u32,
}

impl Reader<'_> {
    fn script(&mut self, line: &str, shell: &str, depth: u32) -> Script {
        let line = words::split(line);
        let steps: Vec<_> = line.commands.into_iter().map(|command| self.step(command, shell, depth)).collect();
        let shell = program::base_name(shell).to_owned();
        Script { shell, steps, has_bash_redirection: line.bash_redirection.is_some() }
    }

    fn step(&mut self, command: SimpleCommand, shell: &str, depth: u32) -> Step {
        let SimpleCommand { words, operator, writes_file, ends_group, streams, group_streams, .. } = command;
        let keywords = words.iter().take_while(|word| is_listed(KEYWORDS, word)).cloned().collect();
        let mut step = Step {
            programs: Vec::new(),
            script: None,
            captured: None,
            keywords,
            writes_file,
            ends_group,
            operator,
            streams,
            group_streams,
            reads_status: words.iter().any(|word| word.contains("$?")),
            reads_pipe_status: words.iter().any(|word| word.contains("PIPESTATUS")),
        };
        self.read_command(&words, &mut step, depth);
        if depth == 0 {
            return step;
        }
        if let Some(line) = step.builtin("eval").map(|arguments| arguments.join(" ")) {
            step.script = Some(self.script(&line, shell, depth - 1));
        } else if step.programs.is_empty() {
            let line = words.last().and_then(|word| word.split_once("=$(")?.1.strip_suffix(')'));
            step.captured = line.map(|line| self.script(line, shell, depth - 1));
        }
        step
    }

    /// Adds the program in `words` to `step`, and then whatever that program runs.
    fn read_command(&mut self, words: &[String], step: &mut Step, depth: u32) {
        let words = skip_prefix(words);
        let expanded = self.expand_program(words);
        let Some(program) = Program::new(expanded.as_deref().map_or(words, skip_prefix)) else { return };
        let at = step.programs.len();
        match program.inner().filter(|_| depth > 0) {
            Some(Inner::Command(words)) => self.read_command(words, step, depth - 1),
            Some(Inner::Script { line, shell }) => {
                step.script = Some(self.script(line, shell.unwrap_or(self.shell), depth - 1));
            }
            Some(Inner::Program(inner)) => step.programs.push(inner),
            None => {}
        }
        step.programs.insert(at, program);
    }

    /// Replaces a first word such as `$PHP` with its value. Other words are not expanded, because they
    /// can become part of the job's name and a variable may hold a secret.
    fn expand_program(&mut self, words: &[String]) -> Option<Vec<String>> {
        let (first, rest) = words.split_first().filter(|_| self.expansions < MAX_EXPANSIONS)?;
        let name = first.strip_prefix('$')?.trim_matches(['{', '}']);
        let value = (self.variable)(name).filter(|value| value.len() <= MAX_EXPANDED_BYTES)?;
        self.expansions += 1;
        Some(value.split_whitespace().map(str::to_owned).chain(rest.iter().cloned()).collect())
    }
}

/// Skips leading shell keywords and variable assignments.
pub(crate) fn skip_prefix(words: &[String]) -> &[String] {
    let is_prefix = |word: &&String| is_listed(KEYWORDS, word) || is_assignment(word);
    &words[words.iter().take_while(is_prefix).count()..]
}

fn is_assignment(word: &str) -> bool {
    let name = word.split_once('=').map_or("", |(name, _)| name);
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Parses the last line of `text`, with the variables that the lines before it set.
#[cfg(test)]
pub(crate) fn parse_for_test(text: &str) -> Script {
    let (settings, line) = text.rsplit_once('\n').unwrap_or(("", text));
    let variable =
        |name: &str| settings.lines().rev().find_map(|setting| setting.strip_prefix(name)?.strip_prefix('='));
    Script::parse(line, variable("SHELL").unwrap_or("/bin/sh"), &variable)
}

#[cfg(test)]
mod tests {
    fn find(line: &str) -> Option<String> {
        super::parse_for_test(line).main_program().map(|program| program.path.clone())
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
            ("sudo -Hu joe runuser -l ann -c 'tidy -a'", "tidy"),
            ("runuser -u ann -- tidy", "tidy"),
            ("flock /run/a tar -c /srv", "tar"),
            ("python3 report.py -m 3", "report.py"),
            ("uv run --frozen report", "report"),
            ("screen -dmS nightly /opt/rebuild", "/opt/rebuild"),
            ("tmux new -d -s nightly 'cd /x && make'", "make"),
            ("./prepare && flock /run/a ./load", "./load"),
            ("(flock -n 9 && sync) 9>/a", "sync"),
            ("RUN=nice -n 5 python3\n${RUN} -u /opt/job.py", "/opt/job.py"),
            ("$UNSET /opt/job.py", "/opt/job.py"),
            ("A=$A\n$A", "$A"),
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
