//! Derives unique job names from labels and commands.

use std::collections::{BTreeMap, BTreeSet};

use crate::shell::options::is_listed;
use crate::shell::program::{self, EXTENSIONS, Program};
use crate::shell::script::Script;

#[derive(Debug, Default)]
pub(super) struct JobNames {
    taken: BTreeSet<String>,
    /// The next numeric suffix to try for each base name.
    next: BTreeMap<String, u32>,
    /// The words among the arguments of the first command with each name, separated by spaces.
    first_words: BTreeMap<String, String>,
}

/// Programs whose name says little without a subcommand.
const DISPATCHERS: &str = "artisan bun cake composer console craft deno django-admin drush flask just magento make \
    manage mix npm occ pnpm rails rake wp yarn yii";

/// The subcommands of dispatchers that are followed by the name of the task.
const RUN_VERBS: &str = "run run-script runner exec task";

/// The options of dispatchers that take no value, so that the next word can be the subcommand.
const SWITCHES: &str = "-- -s --silent -q --quiet --verbose --if-present --trace --force";

/// The number of words that are compared to tell two commands apart.
const MAX_WORDS: usize = 12;

const MAX_CHARS: usize = 60;

impl JobNames {
    /// Names a job after its `label`, or else after the program that `script` runs, with a numeric suffix if the name
    /// is taken. Names depend only on earlier calls, so appending entries to a crontab does not rename existing jobs.
    pub(super) fn assign(&mut self, label: Option<&str>, script: &Script) -> String {
        let base = label.map(sanitize).filter(|name| !name.is_empty()).unwrap_or_else(|| self.command_name(script));
        let next = self.next.entry(base.clone()).or_insert(1);
        loop {
            let name = if *next == 1 { base.clone() } else { format!("{base}-{next}") };
            *next += 1;
            if self.taken.insert(name.clone()) {
                return name;
            }
        }
    }

    /// Adds the subcommand to the program's name. If an earlier command has that name, also adds the first word in which
    /// the arguments differ.
    fn command_name(&mut self, script: &Script) -> String {
        let none = Program::default();
        let contained = script.main_program().and_then(dispatcher_in_container);
        let program = contained.as_ref().or(script.main_program()).unwrap_or(&none);
        let mut name = Some(stem(&program.path)).filter(|name| !name.is_empty()).unwrap_or_else(|| "job".to_owned());
        let words: Vec<String> = words(&program.arguments).take(MAX_WORDS).collect();
        if (program.is_module || is_listed(DISPATCHERS, &name))
            && let Some(subcommand) = subcommand(&program.arguments)
        {
            name = sanitize(&format!("{name}-{subcommand}"));
        }
        let first = self.first_words.entry(name.clone()).or_insert_with(|| words.join(" "));
        match words.iter().find(|word| !first.split(' ').any(|known| known == *word)) {
            Some(word) => sanitize(&format!("{name}-{word}")),
            None => name,
        }
    }
}

/// Finds `manage.py bill` in `docker exec app python manage.py bill`.
fn dispatcher_in_container(program: &Program) -> Option<Program> {
    let is_container_tool = is_listed("docker docker-compose kubectl podman", program.name());
    let arguments = is_container_tool.then_some(&program.arguments)?;
    Program::new(&arguments[arguments.iter().rposition(|word| is_listed(DISPATCHERS, &stem(word)))?..])
}

fn subcommand(arguments: &[String]) -> Option<String> {
    let is_switch = |word: &String| is_listed(SWITCHES, word) || word.starts_with("--no-");
    let arguments: Vec<String> = arguments.iter().filter(|word| !is_switch(word)).cloned().collect();
    let word = operands(&arguments).find(|operand| !is_listed(RUN_VERBS, operand) && is_word(operand));
    word.map(stem)
}

/// Skips the options, and each word that may be the value of one, such as a password.
fn operands(arguments: &[String]) -> impl Iterator<Item = &str> {
    let may_take_value = |word: &String| word.starts_with('-') && !word.contains('=');
    let previous = [None].into_iter().chain(arguments.iter().map(Some));
    let is_operand = move |(word, previous): &(&String, Option<&String>)| {
        !word.starts_with('-') && (!previous.is_some_and(may_take_value) || word.contains('/'))
    };
    arguments.iter().zip(previous).filter(is_operand).map(|(word, _)| word.as_str())
}

/// Returns the operands, or the last parts of their paths, and then the long options, as far as they are words.
fn words(arguments: &[String]) -> impl Iterator<Item = String> {
    let options = arguments.iter().filter_map(|argument| argument.strip_prefix("--"));
    let parts = operands(arguments).chain(options).map(|word| program::base_name(word.trim_end_matches('/')));
    parts.filter(|part| is_word(part)).map(stem)
}

/// Excludes numbers, patterns and most random tokens.
fn is_word(text: &str) -> bool {
    let is_allowed = |c: char| c.is_alphanumeric() || "_-:.".contains(c);
    let digits = text.bytes().filter(u8::is_ascii_digit).count();
    text.starts_with(char::is_alphabetic) && text.chars().all(is_allowed) && digits <= 2 && text.len() <= MAX_CHARS
}

fn stem(path: &str) -> String {
    let name = program::base_name(path).to_ascii_lowercase();
    sanitize(EXTENSIONS.iter().find_map(|extension| name.strip_suffix(extension)).unwrap_or(&name))
}

/// Reduces text to lowercase letters, digits, `-` and `_`, so that it needs no quotes in a shell.
fn sanitize(text: &str) -> String {
    let mut sanitized = String::new();
    for c in text.chars().flat_map(char::to_lowercase).take(MAX_CHARS) {
        if c.is_alphanumeric() || c == '_' {
            sanitized.push(c);
        } else if !sanitized.ends_with('-') {
            sanitized.push('-');
        }
    }
    sanitized.trim_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::script::parse_for_test;

    #[test]
    fn names_are_sanitized_and_unique() {
        let mut names = JobNames::default();
        for (line, name) in [
            ("/usr/local/bin/Backup.sh --full", "backup"),
            ("/usr/local/bin/backup --incremental", "backup-incremental"),
            ("backup --full", "backup-2"),
            ("backup", "backup-3"),
            ("/opt/backup-2", "backup-2-2"),
            ("\"$SCRIPT\" x", "script"),
            ("/srv/\u{fc}bung.py", "\u{fc}bung"),
            ("python3 /srv/shop/manage.py clear_carts", "manage-clear_carts"),
            ("cd /srv && ./manage.py --settings=prod clear_carts --all", "manage-clear_carts-all"),
            ("php artisan schedule:run >>/dev/null", "artisan-schedule-run"),
            ("bundle exec rake RAILS_ENV=production db:trim", "rake-db-trim"),
            ("npm run digest", "npm-digest"),
            ("npm run --silent archive", "npm-archive"),
            ("npm -s --prefix /srv/shop run-script db:trim", "npm-db-trim"),
            ("yarn --cwd shop -s run mail", "yarn-mail"),
            ("php bin/console --no-interaction -q app:sync", "console-app-sync"),
            ("python3 -m shop.tasks --token secret expire", "shop-tasks-expire"),
            ("PYTHON=/srv/env/bin/python\n$PYTHON manage.py bill", "manage-bill"),
            ("MANAGE=python3 /srv/manage.py\ncd /srv && ${MANAGE} dun", "manage-dun"),
            ("TASK=secret\nmanage.py $TASK", "manage"),
            ("docker compose run --rm web python manage.py remind", "manage-remind"),
            ("docker exec app send", "docker"),
            ("docker exec app purge", "docker-purge"),
            ("curl -s https://example.org/cron/send.php", "curl"),
            ("curl -s https://example.org/cron/purge.php", "curl-purge"),
            ("curl -u secret https://example.org/3f2a91c4", "curl-2"),
            ("python3 -m http.server", "http-server"),
            ("/opt/***", "job"),
            ("# nothing", "job-2"),
        ] {
            assert_eq!(names.assign(None, &parse_for_test(line)), name, "{line}");
        }
        let labels = ["Rotate keys (eu/west)", "rotate keys: EU west", "***"]
            .map(|it| names.assign(Some(it), &parse_for_test("x")));
        assert_eq!(labels, ["rotate-keys-eu-west", "rotate-keys-eu-west-2", "x"]);
    }

    #[test]
    fn long_names_are_truncated() {
        assert_eq!(JobNames::default().assign(None, &parse_for_test(&"x".repeat(5_000))).len(), MAX_CHARS);
    }
}
