//! Derives unique job names from labels and commands.

use std::collections::{BTreeMap, BTreeSet};

use super::program;

#[derive(Debug, Default)]
pub(super) struct JobNames {
    taken: BTreeSet<String>,
    /// The next numeric suffix to try for each base name.
    next: BTreeMap<String, u32>,
    /// The words among the arguments of the first command with each name, separated by spaces.
    first_words: BTreeMap<String, String>,
}

/// Programs whose name says little without a subcommand.
const DISPATCHERS: [&str; 19] = [
    "artisan",
    "cake",
    "composer",
    "console",
    "craft",
    "django-admin",
    "drush",
    "flask",
    "magento",
    "make",
    "manage",
    "npm",
    "occ",
    "pnpm",
    "rails",
    "rake",
    "wp",
    "yarn",
    "yii",
];

/// The number of words that are compared to tell two commands apart.
const MAX_WORDS: usize = 12;

const MAX_CHARS: usize = 60;

/// File extensions that are removed because they say nothing about the job's purpose.
const EXTENSIONS: [&str; 11] = [".sh", ".bash", ".py", ".pl", ".rb", ".php", ".js", ".jar", ".exe", ".bin", ".cron"];

impl JobNames {
    /// Names a job after its `label`, or else after the program that `line` runs, with a numeric suffix if the name is
    /// taken. Names depend only on earlier calls, so appending entries to a crontab does not rename existing jobs.
    pub(super) fn assign(&mut self, label: Option<&str>, line: &str) -> String {
        let base = label.map(sanitize).filter(|name| !name.is_empty()).unwrap_or_else(|| self.command_name(line));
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
    fn command_name(&mut self, line: &str) -> String {
        let program = program::find(line).unwrap_or_default();
        let mut name = Some(stem(&program.path)).filter(|name| !name.is_empty()).unwrap_or_else(|| "job".to_owned());
        let words: Vec<String> = words(&program.arguments).take(MAX_WORDS).collect();
        let subcommand = operands(&program.arguments).find(|operand| *operand != "run" && is_word(operand));
        if let Some(subcommand) = subcommand.filter(|_| DISPATCHERS.contains(&name.as_str())) {
            name = sanitize(&format!("{name}-{subcommand}"));
        }
        let first = self.first_words.entry(name.clone()).or_insert_with(|| words.join(" "));
        match words.iter().find(|word| !first.split(' ').any(|known| known == *word)) {
            Some(word) => sanitize(&format!("{name}-{word}")),
            None => name,
        }
    }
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
            ("docker exec app send", "docker"),
            ("docker exec app purge", "docker-purge"),
            ("curl -s https://example.org/cron/send.php", "curl"),
            ("curl -s https://example.org/cron/purge.php", "curl-purge"),
            ("curl -u secret https://example.org/3f2a91c4", "curl-2"),
            ("python3 -m http.server", "http-server"),
            ("/opt/***", "job"),
            ("# nothing", "job-2"),
        ] {
            assert_eq!(names.assign(None, line), name, "{line}");
        }
        let labels = ["Rotate keys (eu/west)", "rotate keys: EU west", "***"].map(|it| names.assign(Some(it), "x"));
        assert_eq!(labels, ["rotate-keys-eu-west", "rotate-keys-eu-west-2", "x"]);
    }

    #[test]
    fn long_names_are_truncated() {
        assert_eq!(JobNames::default().assign(None, &"x".repeat(5_000)).len(), MAX_CHARS);
    }
}
