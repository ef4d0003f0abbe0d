//! Runs the configuration, schedule and import examples of the manual.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

use regex::Regex;
use tempfile::TempDir;

use super::{block, page};

/// The page and heading of the one example that is meant to be rejected.
const INVALID_EXAMPLE: (&str, &str) = ("docs/configuration.md", "## Checking a configuration");

/// A temporary stand-in for `/etc/cronlatch`.
struct ConfigDirectory(TempDir);

impl ConfigDirectory {
    /// Creates the directory with the password and token files that examples refer to.
    fn new() -> Self {
        let directory = Self(tempfile::tempdir().expect("a temporary directory"));
        fs::create_dir(directory.path().join("jobs.d")).expect("the directory is writable");
        directory.write("db-password", "hunter2\n");
        directory.write("http-token", "write 0123456789abcdef\n");
        directory
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    /// Writes a file, redirecting the paths under `/etc/cronlatch` in it to this directory.
    fn write(&self, name: &str, text: &str) {
        let file = self.path().join(name);
        fs::write(&file, text.replace("/etc/cronlatch", &self.path().to_string_lossy())).expect("the file is writable");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).expect("the file is ours");
    }

    fn run(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(crate::support::daemon::binary());
        command.args(arguments).current_dir(self.path()).output().expect("the binary runs")
    }

    fn check(&self) -> Output {
        self.run(&["check", "--config", "cronlatch.toml"])
    }
}

/// Returns standard output followed by standard error.
fn printed(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

/// Returns the paths of the README and of all pages in `docs/`.
fn all_pages() -> Vec<String> {
    let entries = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs")).expect("docs/ exists");
    let paths = entries.map(|entry| Path::new("docs").join(entry.expect("docs/ is readable").file_name()));
    let pages = paths.filter(|path| path.extension().is_some_and(|extension| extension == "md"));
    pages.map(|path| path.display().to_string()).chain(["README.md".to_owned()]).collect()
}

/// Returns the first capture group of each match.
fn captures<'a>(pattern: &str, text: &'a str) -> Vec<&'a str> {
    let pattern = Regex::new(pattern).expect("the pattern is valid");
    pattern.captures_iter(text).filter_map(|found| Some(found.get(1)?.as_str())).collect()
}

#[test]
fn check_reports_the_documented_problems_for_the_invalid_example() {
    let (path, heading) = INVALID_EXAMPLE;
    let page = page(path);
    let directory = ConfigDirectory::new();
    directory.write("cronlatch.toml", block(&page, heading, "toml"));
    let checked = directory.check();
    let session = format!("$ cronlatch check --config cronlatch.toml\n{}", printed(&checked));
    assert_eq!(session, block(&page, heading, "console"));
    assert_eq!(checked.status.code(), Some(78));
}

#[test]
fn the_tutorial_configuration_passes_check_with_the_documented_output() {
    let tutorial = page("docs/tutorial.md");
    let directory = ConfigDirectory::new();
    directory.write("cronlatch.toml", block(&tutorial, "## 3. Configure both hosts", "toml"));
    // The backup program does not exist on the test machine, which would add a warning.
    let job = block(&tutorial, "## 6. Prepare the job", "toml").replace("/usr/local/bin/backup", "/bin/sh");
    directory.write("jobs.d/backup.toml", &job);
    let checked = directory.check();
    assert!(checked.status.success(), "{}", printed(&checked));

    let session = block(&tutorial, "## 7. Switch from cron", "console").replace("/etc/cronlatch/", "");
    let documented: Vec<_> = session.trim().lines().map(str::trim).filter(|line| !line.starts_with("$ ")).collect();
    assert_eq!(String::from_utf8_lossy(&checked.stdout).lines().collect::<Vec<_>>(), documented);
}

#[test]
fn the_example_crontab_is_imported_as_documented() {
    const COMMAND: &str = "import joe.crontab --user joe --timezone Europe/Berlin --from 2027-03-10";
    let page = page("docs/migrating.md");
    let heading = "### Example";
    let directory = ConfigDirectory::new();
    directory.write("joe.crontab", block(&page, heading, "crontab"));
    let imported = directory.run(&COMMAND.split(' ').collect::<Vec<_>>());
    let session = format!("$ cronlatch {COMMAND} > crontab.toml\n{}", String::from_utf8_lossy(&imported.stderr));
    assert_eq!(session, block(&page, heading, "console"));
    let toml = String::from_utf8_lossy(&imported.stdout);
    assert!(toml.contains(&format!("\n\n{}\n", block(&page, heading, "toml"))), "{toml}");
}

#[test]
fn every_key_of_the_sample_configuration_is_in_its_section_of_the_reference() {
    let (sample, reference) = (page("config/cronlatch.toml"), page("docs/configuration.md"));
    let mut checked = BTreeSet::new();
    let mut missing = BTreeSet::new();
    for table in sample.split("\n[").skip(1) {
        let (name, body) = table.split_once(']').expect("the header ends");
        let name = if name == "defaults" || name.starts_with("jobs.") { "jobs.NAME" } else { name };
        let name = if name.starts_with("notify.") { "notify.NAME" } else { name };
        let name = if name.starts_with("locks.") { "locks.NAME" } else { name };
        let (_, section) = reference.split_once(&format!("\n## `[{name}]`\n")).expect("each table has a section");
        let section = section.split("\n## ").next().expect("split yields at least one part");
        for setting in captures(r"(?m)^(?:#|# example: )?([a-z_]+ = .*)$", body) {
            let keys = captures(r"(?:^|[{,] )([a-z_]+) = ", setting);
            // `day` and `mode` are the names of the sample's parameters.
            for key in keys.into_iter().filter(|key| !["day", "mode"].contains(key)) {
                let forms = [format!("`{key}`"), format!("`{key}."), format!(".{key}`")];
                if !forms.iter().any(|form| section.contains(form)) {
                    missing.insert((name, key));
                }
                checked.insert((name, key));
            }
        }
    }
    assert!(checked.len() > 80, "only {} keys were found in the sample", checked.len());
    assert!(missing.is_empty(), "docs/configuration.md lacks {missing:?}");
}

#[test]
fn every_example_that_defines_jobs_passes_check() {
    let invalid = page(INVALID_EXAMPLE.0);
    let invalid = block(&invalid, INVALID_EXAMPLE.1, "toml");
    let directory = ConfigDirectory::new();
    let (mut checked, mut failures) = (0, Vec::new());
    for path in all_pages() {
        let page = page(&path);
        let examples = captures(r"(?s)```toml\n(.*?)```", &page).into_iter();
        for example in examples.filter(|example| example.contains("[jobs.") && *example != invalid) {
            let database = if example.contains("[database]") { "" } else { "[database]\nurl = \"sqlite:///unused\"" };
            directory.write("cronlatch.toml", &format!("{example}\n{database}"));
            let output = directory.check();
            if !output.status.success() {
                failures.push(format!("{path}:\n{example}{}", printed(&output)));
            }
            checked += 1;
        }
    }
    assert!(checked > 10, "only {checked} examples were found");
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn every_example_expression_parses() {
    let page = page("docs/schedules.md");
    let tables = captures(r"(?m)^\| Example \|.*\n((?:\|.*\n)+)", &page).concat();
    let first_cells = captures(r"(?m)^\| (.*?) \|", &tables).concat();
    let mut expressions = captures("`(.*?)`", &first_cells);
    expressions.extend(captures(r#"schedule = "(.*?)""#, &page));
    expressions.extend(captures("--expr '(.*?)'", &page));
    assert!(expressions.len() > 30, "only {expressions:?} were found");

    // A fixed start keeps the examples that name a year from expiring.
    let mut arguments = vec!["next", "--name", "backup", "--from", "2027-01-01"];
    arguments.extend(expressions.into_iter().flat_map(|expression| ["--expr", expression]));
    let output = ConfigDirectory::new().run(&arguments);
    assert!(output.status.success(), "{}", printed(&output));
}
