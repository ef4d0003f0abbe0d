//! Recognizes the programs that take a lock, and reads which lock they take, how long they wait and what they run.

use std::time::Duration;

use super::options::{Arguments, Syntax, is_listed};
use super::program::{Inner, Program, base_name, has_program_extension, runs_another};

/// Most tools can wait without a limit, but `wait_for` needs one. Owed runs have the same.
pub(crate) const LONGEST_WAIT_SECONDS: u64 = 7 * 24 * 60 * 60;

const FOREVER: WhenHeld = WhenHeld::Wait { seconds: LONGEST_WAIT_SECONDS };

/// Each row has the names of programs, the number of operands before the command, and the options that take a value.
const TOOLS: [(&str, usize, &str); 12] = [
    ("flock", 1, "w E c wait timeout conflict-exit-code command"),
    ("setlock", 1, ""),
    ("lckdo", 1, "W E"),
    ("with-lock-ex lockf", 1, "t"),
    ("dotlockfile", 1, "r i"),
    ("lockfile lockfile-create", 1, "r l s retry"),
    ("lockrun", 0, "L S R T lockfile sleep retries maxtime"),
    ("runlock", 0, "f t"),
    ("chpst", 0, "u U b e / n l L m d o p f c t"),
    ("solo", 0, "port"),
    ("run-one run-this-one run-one-until-success run-one-until-failure run-one-constantly keep-one-running", 0, ""),
    // The first operand is `lock`.
    ("consul etcdctl", 2, "n name timeout try monitor-retry http-addr token token-file datacenter ttl endpoints"),
];

/// Words that contain "lock" and have nothing to do with taking one.
const OTHER_WORDS: [&str; 7] = ["block", "clock", "deadlock", "lockdown", "lockout", "locks", "unlock"];

const LOCK_DIRECTORIES: [&str; 5] = ["/run/", "/var/run/", "/var/lock/", "/tmp/", "/var/tmp/"];

/// A lock that a program takes.
pub(crate) struct TakenLock<'a> {
    /// The name of the program.
    pub tool: &'a str,
    /// The file, key or port, if the arguments show it.
    pub name: Option<&'a str>,
    pub scope: Scope,
    pub when_held: WhenHeld,
    command: Inner<'a>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Host,
    Cluster,
    /// The program is known only by its name.
    Unknown,
}

/// What a program does if its lock is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WhenHeld {
    Skip,
    Wait { seconds: u64 },
    Replace,
    Unknown,
}

pub(crate) fn find(program: &Program) -> Option<TakenLock<'_>> {
    let tool = program.name();
    let Some(syntax) = syntax(tool) else { return site_script(tool, &program.arguments) };
    let arguments = syntax.parse(&program.arguments);
    let (name, scope) = match tool {
        "consul" | "etcdctl" if arguments.operands.first() != Some(&"lock") => return None,
        "consul" | "etcdctl" => (arguments.operands.get(1).copied(), Scope::Cluster),
        "chpst" => (Some(arguments.value("l L")?), Scope::Host),
        "lockrun" => (arguments.value("L lockfile"), Scope::Host),
        "runlock" => (arguments.value("f"), Scope::Host),
        "solo" => (Some(arguments.value("port")?), Scope::Host),
        // A number is a file descriptor.
        _ => (arguments.operands.first().copied().filter(|file| !is_number(file)), Scope::Host),
    };
    let command = match arguments.value("c command") {
        Some(line) if tool == "flock" => Inner::Script { line, shell: None },
        // These take a lock for the commands that follow them.
        _ if tool.starts_with("lockfile") => Inner::Command(&[]),
        _ => Inner::command_or_script(arguments.command),
    };
    Some(TakenLock { tool, name, scope, when_held: when_held(tool, &arguments), command })
}

/// Returns what `program` runs, if it is a lock tool.
pub(crate) fn inner(program: &Program) -> Option<Inner<'_>> {
    let without_lock = || Some(Inner::Command(syntax("chpst")?.parse(&program.arguments).command));
    find(program).map(|lock| lock.command).or_else(|| (program.name() == "chpst").then(without_lock)?)
}

/// Returns whether the program `name` has no use other than to run a command. The others are also common user names.
pub(crate) fn is_wrapper(name: &str) -> bool {
    syntax(name).is_some() && !matches!(name, "consul" | "etcdctl" | "solo")
}

fn syntax(tool: &str) -> Option<Syntax> {
    let (_, operands, with_value) = TOOLS.into_iter().find(|(names, ..)| is_listed(names, tool))?;
    Some(Syntax { operands, with_value })
}

fn when_held(tool: &str, arguments: &Arguments<'_>) -> WhenHeld {
    let waits_if = |condition| if condition { FOREVER } else { WhenHeld::Skip };
    let limit = |names| arguments.value(names).map(wait_at_most);
    match tool {
        "flock" | "setlock" if arguments.has("n nb nonblock nonblocking") => WhenHeld::Skip,
        "flock" => limit("w wait timeout").unwrap_or(FOREVER),
        "setlock" => FOREVER,
        "lockf" => limit("t").unwrap_or(FOREVER),
        "lckdo" => limit("W").unwrap_or(waits_if(arguments.has("w"))),
        "with-lock-ex" => limit("t").unwrap_or(waits_if(arguments.has("w"))),
        "lockrun" => waits_if(arguments.has("W wait")),
        "runlock" => limit("t").unwrap_or(WhenHeld::Wait { seconds: 5 }),
        "chpst" => waits_if(arguments.has("l")),
        "consul" | "etcdctl" => limit("timeout try").filter(|limit| *limit != WhenHeld::Skip).unwrap_or(FOREVER),
        "dotlockfile" => dotlockfile_wait(arguments),
        "lockfile" | "lockfile-create" if arguments.value("r retry") == Some("0") => WhenHeld::Skip,
        "lockfile" | "lockfile-create" => WhenHeld::Unknown,
        "run-this-one" => WhenHeld::Replace,
        _ => WhenHeld::Skip,
    }
}

/// By default, dotlockfile(1) retries five times, and its delay grows from 5 to 60 seconds in steps of 5.
fn dotlockfile_wait(arguments: &Arguments<'_>) -> WhenHeld {
    const STEPS: u64 = 12;
    let Ok(retries) = arguments.value("r").unwrap_or("5").parse::<u32>().map(u64::from) else { return FOREVER };
    WhenHeld::after(match arguments.value("i").and_then(whole_seconds) {
        Some(interval) => retries * interval,
        None => (1..=retries.min(STEPS)).map(|step| 5 * step).sum::<u64>() + 60 * retries.saturating_sub(STEPS),
    })
}

/// Reads a number of seconds or a duration with a unit. Anything else, such as a variable, gives the longest wait.
fn wait_at_most(text: &str) -> WhenHeld {
    let seconds = whole_seconds(text).or_else(|| humantime::parse_duration(text).ok().map(round_up));
    seconds.map_or(FOREVER, WhenHeld::after)
}

/// Reads a number of seconds, and rounds it up.
pub(crate) fn whole_seconds(text: &str) -> Option<u64> {
    Duration::try_from_secs_f64(text.parse().ok()?).ok().map(round_up)
}

fn round_up(wait: Duration) -> u64 {
    wait.as_secs().saturating_add(u64::from(wait.subsec_nanos() > 0)).min(LONGEST_WAIT_SECONDS)
}

impl WhenHeld {
    /// Gives up after `seconds`.
    pub(crate) fn after(seconds: u64) -> Self {
        if seconds == 0 { Self::Skip } else { Self::Wait { seconds: seconds.min(LONGEST_WAIT_SECONDS) } }
    }

    /// Returns the TOML settings with the same effect. By default, a job is skipped if its lock is held.
    pub(crate) fn settings(self) -> Vec<String> {
        let wait_for = |limit: &str| vec!["overlap = \"wait\"".to_owned(), format!("wait_for = \"{limit}\"")];
        match self {
            Self::Skip | Self::Unknown => Vec::new(),
            Self::Wait { seconds: LONGEST_WAIT_SECONDS } => wait_for("7d"),
            Self::Wait { seconds } => wait_for(&format!("{seconds}s")),
            Self::Replace => vec!["overlap = \"replace\"".to_owned()],
        }
    }
}

/// Recognizes a script such as `with-lockfile [OPTION]... [LOCK] COMMAND` by its name and by a command among its
/// arguments.
fn site_script<'a>(tool: &'a str, words: &'a [String]) -> Option<TakenLock<'a>> {
    if !says_lock(tool) {
        return None;
    }
    let start = match words.iter().position(|word| word == "--") {
        Some(at) => at + 1,
        None => find_command(tool, words)?,
    };
    let (own, command) = words.split_at(start);
    let values = || own.iter().map(|word| word.rsplit('=').next().unwrap_or(word)).filter(|word| is_operand(word));
    let name = values().find(|word| is_lock_file(word)).or_else(|| values().next_back());
    let command = Inner::command_or_script(command);
    Some(TakenLock { tool, name, scope: Scope::Unknown, when_held: WhenHeld::Unknown, command })
}

fn says_lock(tool: &str) -> bool {
    let name = tool.to_ascii_lowercase();
    let name =
        OTHER_WORDS.iter().fold(name, |name, word| if name.contains(word) { name.replace(word, "") } else { name });
    name.contains("lock") || name.contains("mutex")
}

/// Matches names such as `with-lock`, `lockexec` and `cronlock`, but not `prune-lockfiles` or `cron-lock-accounts`.
fn says_wrapper(tool: &str) -> bool {
    let stem = tool.split('.').next().unwrap_or(tool).to_ascii_lowercase();
    let rest =
        ["lockfile", "flock", "lock", "mutex"].into_iter().fold(stem.clone(), |rest, word| rest.replace(word, "-"));
    let words: Vec<&str> = rest.split(['-', '_']).filter(|word| !word.is_empty()).collect();
    let has_verb = words.iter().any(|word| is_listed("with run runwith runner exec wrap wrapper", word));
    has_verb || words == ["cron"] || is_listed("locked mutex", &stem)
}

/// Returns the position of the command in the arguments of a site script.
fn find_command(tool: &str, words: &[String]) -> Option<usize> {
    let operands: Vec<usize> = (0..words.len()).filter(|at| is_operand(&words[*at])).collect();
    let (first, is_wrapper) = (&words[*operands.first()?], says_wrapper(tool));
    let starts_with_file = if is_wrapper { tool.contains("file") || is_lock_file(first) } else { names_lock(first) };
    let candidates = operands.get(usize::from(starts_with_file)..)?;
    // Without further evidence, a path is more likely the data of an ordinary script.
    let lock = words.iter().position(|word| names_lock(word));
    let is_command = |at: usize| {
        let has_evidence = is_wrapper || lock.is_some_and(|lock| lock < at) || is_in_bin_directory(&words[at]);
        looks_like_program(&words[at]) || (has_evidence && is_bare_path(&words[at]))
    };
    if let Some(at) = candidates.iter().find(|at| is_command(**at)) {
        // A program in `PATH` is a plain word, and can have a path as an argument.
        let is_plain = |at: &usize| starts_with_file && !words[at - 1].starts_with('-') && !words[*at].contains('.');
        return candidates.first().copied().filter(is_plain).or(Some(*at));
    }
    // Only the name of the script shows that plain words are a lock and a command.
    match candidates {
        [first, ..] if starts_with_file && !is_lock_file(&words[*first]) => Some(*first),
        [_, command, ..] | [command] if is_wrapper && !is_lock_file(&words[*command]) => Some(*command),
        _ => None,
    }
}

fn looks_like_program(word: &str) -> bool {
    let name = base_name(word);
    word.contains(' ') || runs_another(name) || has_program_extension(name)
}

/// Matches a path without an extension, which can be a program, a directory or a data file.
fn is_bare_path(word: &str) -> bool {
    let name = base_name(word);
    word.contains('/') && !name.is_empty() && !name.contains('.') && !is_lock_file(word)
}

fn is_in_bin_directory(path: &str) -> bool {
    path.rsplit('/').nth(1).is_some_and(|directory| is_listed("bin sbin libexec", directory))
}

/// Matches a file that can serve as a lock, if the program is known to take one.
fn is_lock_file(word: &str) -> bool {
    has_lock_suffix(word) || LOCK_DIRECTORIES.iter().any(|directory| word.starts_with(directory))
}

/// Matches a file that is a lock whatever the program is.
fn names_lock(word: &str) -> bool {
    word.contains("/lock/") || (word.contains(['/', '.']) && has_lock_suffix(word))
}

fn has_lock_suffix(word: &str) -> bool {
    ["lock", "lockfile", ".lck", ".pid"].iter().any(|suffix| word.to_lowercase().ends_with(suffix))
}

fn is_operand(word: &str) -> bool {
    !word.starts_with('-') && !is_number(word.trim_end_matches(['s', 'm', 'h']))
}

fn is_number(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::super::script::parse_for_test;
    use super::WhenHeld::{Replace, Skip, Unknown};
    use super::*;

    #[test]
    fn reads_the_lock_the_wait_and_the_command() {
        let wait = WhenHeld::after;
        for (line, name, when_held) in [
            ("sudo -u joe flock /run/a sync", "/run/a", FOREVER),
            ("flock -xw 90 /run/a -c 'sync -a'", "/run/a", wait(90)),
            ("flock -w $WAIT /run/a sync", "/run/a", FOREVER),
            ("(flock -n 9 && sync) 9>/run/a", "", Skip),
            ("LOCKED=flock -n /run/a\n$LOCKED sync", "/run/a", Skip),
            ("setlock /run/a sync", "/run/a", FOREVER),
            ("setlock -nx /run/a sync", "/run/a", Skip),
            ("lckdo -q /run/a sync", "/run/a", Skip),
            ("lckdo -W 30 /run/a sync", "/run/a", wait(30)),
            ("with-lock-ex -w /run/a sync", "/run/a", FOREVER),
            ("with-lock-ex -q /run/a sync", "/run/a", Skip),
            ("lockf -k -t 0 /run/a sync", "/run/a", Skip),
            ("lockf /run/a sync", "/run/a", FOREVER),
            ("lockrun --lockfile=/run/a -- sh -c 'sync -a'", "/run/a", Skip),
            ("lockrun --lockfile /run/a --wait --sleep 5 -- sync", "/run/a", FOREVER),
            ("runlock -f /run/a sync", "/run/a", wait(5)),
            ("chpst -u joe -l /run/a sync", "/run/a", FOREVER),
            ("chpst -L/run/a -n 5 sync", "/run/a", Skip),
            ("solo -port=3801 -silent sync", "3801", Skip),
            ("dotlockfile -p /run/a -P sync", "/run/a", wait(75)),
            ("dotlockfile -r 4 -i 10 /run/a sync", "/run/a", wait(40)),
            ("dotlockfile -r -1 /run/a sync", "/run/a", FOREVER),
            ("dotlockfile -r0 /run/a && sync; dotlockfile -u /run/a", "/run/a", Skip),
            ("lockfile -r 0 /run/a && sync", "/run/a", Skip),
            ("run-one sync", "", Skip),
            ("run-this-one sync", "", Replace),
            ("consul lock -timeout=2m -pass-stdin jobs/a sync", "jobs/a", wait(120)),
            ("etcdctl --endpoints db:2379 lock a sync", "a", FOREVER),
            ("run-with-lockfile -n ./a 'sync -a'", "./a", Unknown),
            ("/opt/with_lock.sh /var/lock/a sync /srv/data", "/var/lock/a", Unknown),
            ("bash /opt/locked.sh -t 60 a nice sync", "a", Unknown),
            ("pg-mutex --name=a -- sync", "a", Unknown),
            ("with-lock a sync", "a", Unknown),
            ("/opt/with-lockfile -n /run/a.lock /opt/sync", "/run/a.lock", Unknown),
            ("/opt/lockexec /opt/sync", "", Unknown),
            ("/opt/shop-lock --file=/srv/a.lock /opt/sync", "/srv/a.lock", Unknown),
            ("/opt/shop-lock a /opt/shop/bin/sync", "a", Unknown),
            ("cronlock /usr/bin/sync /srv/data", "", Unknown),
        ] {
            let script = parse_for_test(line);
            let lock = script.programs().find_map(find).unwrap_or_else(|| panic!("{line}"));
            assert_eq!((lock.name.unwrap_or_default(), lock.when_held), (name, when_held), "{line}");
            assert_eq!(script.main_program().unwrap().name(), "sync", "{line}");
        }
    }

    #[test]
    fn ignores_programs_that_take_no_lock() {
        for line in [
            "chpst -u joe ls -l /srv",
            "consul snapshot save /srv/a",
            "update-blocklist /usr/share/list",
            "sync-clock /dev/rtc",
            "purge-stale-locks /srv/app",
            "lock-accounts --days 90 /etc/users.csv",
            "lock-accounts inactive",
            "clear-lock /run/a.lock /run/b.lock",
            "unlock-and-run /opt/sync",
            "solo start",
            "/opt/lock-accounts.sh /srv/data",
            "/opt/cron-lock-accounts.sh /srv/data",
            "/opt/check_lock.sh /srv/app/db",
            "/opt/cleanup-lockers.py /srv/data",
            "/opt/prune-lockers /tmp/a /srv/data",
            "/opt/sherlock /srv/names/list",
            "/opt/remove-stale-lockfiles /var/spool/a /var/spool/b",
        ] {
            assert!(parse_for_test(line).programs().find_map(find).is_none(), "{line}");
        }
    }
}
