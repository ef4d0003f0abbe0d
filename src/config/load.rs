//! Reads the main file and the job files, and runs both stages on each job.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use chrono::{DateTime, Utc};

use super::accounts::Accounts;
use super::bash::require_bash;
use super::cross_job::{JOINS_COUNT_FROM, JobIndex};
use super::digest::Digest;
use super::document::{Budget, JOB, JOB_FILE, Keys, MAIN_FILE, Section, Source, SyntaxErrors, TableEntry, parse};
use super::loaded::{Loaded, ReloadableSettings};
use super::locate::{JOBS_DIR, list_job_files};
use super::lock_slots;
use super::main_file::MainFile;
use super::overrides::main_file_is_optional;
use super::problem::{Problem, Problems, Scope};
use super::raw_job::{JobTable, RawJob};
use super::schedule_keys::ScheduleSummary;
use super::settings::{DaemonSettings, Settings};
use super::validation::{Inherited, validate_job};
use super::warnings::{
    EnvFileChecker, JobChecker, LocalZoneChecker, check_job_values, check_main_values, check_mask, check_secret_files,
};
use super::webhooks::is_webhook_problem;
use crate::job::Job;

/// Loads the main file and the job files next to it, collecting all problems.
///
/// This does blocking I/O, which takes a few milliseconds for hundreds of files. It never fails: use
/// [`Loaded::is_usable`] to find out whether a daemon can run with the result.
pub fn load(path: &Path) -> Loaded {
    Loader::new().load(path)
}

/// Like [`load`], but also rejects jobs that this process must not or cannot start: as root, jobs without `user`;
/// otherwise, jobs of another user or group.
///
/// The latter queries the name service and waits at most two seconds if that hangs.
pub fn load_to_run(path: &Path) -> Loaded {
    Loader { purpose: Purpose::Run, ..Loader::new() }.load(path)
}

/// Like [`load`], but also validates the files that hold secrets and collects warnings, for example about programs,
/// directories and users that do not exist on this host.
///
/// The daemon skips these checks, because the paths may be on a hung file system or be created later.
pub fn check(path: &Path) -> Loaded {
    Loader { purpose: Purpose::Check, ..Loader::new() }.load(path)
}

/// Like [`check`], but examines only the text of the configuration files, so that the result is the same on any machine.
/// The database URL may be missing, because a variable can supply it.
pub(crate) fn check_contents(path: &Path) -> Loaded {
    Loader { purpose: Purpose::CheckContents, is_root: false, ..Loader::new() }.load(path)
}

/// Loads `text` as a job file, with the built-in settings and without `[defaults]`. The names in `notify` are
/// not looked up.
pub fn load_jobs(name: &Path, text: String) -> Loaded {
    Loader::new().load_jobs(name, text)
}

#[derive(Default)]
struct Loader {
    is_root: bool,
    purpose: Purpose,
    now: DateTime<Utc>,
    /// Whether any table that was read has `notify`.
    has_notify_key: bool,
    /// Whether an earlier reading found no such key, so that every webhook gets every alert.
    notifies_all: bool,
    /// In reading order, starting with the main file.
    files: Vec<LoadedFile>,
    budget: Rc<Budget>,
    syntax_problems: Problems,
    /// All problems other than syntax errors. Some may be caused by a syntax error; `finish` drops those.
    problems: Problems,
    index: JobIndex,
    /// Each job with the index of its file in `files`.
    jobs: Vec<(usize, Arc<Job>, Digest)>,
    warnings: Problems,
    /// Each summary with the index of its file in `files`.
    summaries: Vec<(usize, ScheduleSummary)>,
    checker: JobChecker,
    env_files: EnvFileChecker,
    local_zone: LocalZoneChecker,
    reloadable: ReloadableSettings,
    accounts: Accounts,
    /// This host, unless the settings are invalid.
    daemon: Option<DaemonSettings>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Purpose {
    #[default]
    Read,
    Run,
    Check,
    CheckContents,
}

impl Purpose {
    fn is_check(self) -> bool {
        matches!(self, Self::Check | Self::CheckContents)
    }
}

struct LoadedFile {
    path: PathBuf,
    scope: Scope,
    /// Whether the file has nothing but white space, as when it is being rewritten.
    is_blank: bool,
    /// `None` if the file could not be read.
    syntax_errors: Option<SyntaxErrors>,
}

impl LoadedFile {
    fn parsed_cleanly(&self) -> bool {
        self.syntax_errors.as_ref().is_some_and(SyntaxErrors::is_empty)
    }
}

impl Loader {
    fn new() -> Self {
        Self { is_root: rustix::process::geteuid().is_root(), now: Utc::now(), ..Self::default() }
    }

    fn load(mut self, path: &Path) -> Loaded {
        let mut lock_tables = BTreeMap::new();
        let main = self.read(path, Scope::Settings, &MAIN_FILE, |loader, top, jobs| {
            let main = MainFile::read(top, loader.purpose != Purpose::CheckContents, loader.notifies_all);
            loader.has_notify_key = main.has_notify_key;
            loader.daemon = main.settings.as_ref().map(|settings| settings.daemon.clone());
            loader.check_local_zone(top, &["daemon"]);
            loader.check_local_zone(top, &["defaults"]);
            if loader.purpose.is_check() {
                loader.warnings.extend(check_main_values(top));
            }
            lock_tables = lock_slots::locations(top);
            loader.add_jobs(top, jobs, &main.inherited);
            main
        });
        let Some(main) = main else {
            // Usually the path is wrong. Without `[defaults]`, the job files would only produce misleading problems.
            return self.finish(None);
        };
        if self.purpose.is_check() {
            if self.purpose == Purpose::Check {
                self.problems.extend(check_secret_files(&main));
            }
            let (errors, warnings) = main.database.check(self.purpose == Purpose::Check);
            self.problems.extend(errors);
            self.warnings.extend(warnings);
            self.warnings.extend(main.http_warning.clone());
        }
        self.reloadable = main.reloadable.clone();
        let dir = path.with_file_name(JOBS_DIR);
        let listing = list_job_files(&dir, self.is_root);
        self.problems.extend(listing.problems);
        for file in listing.files {
            let scope = Scope::JobFile(file.clone());
            self.read(&file, scope, &JOB_FILE, |loader, top, jobs| loader.add_jobs(top, jobs, &main.inherited));
        }
        if !self.has_notify_key && !self.notifies_all && !main.inherited.webhooks.valid.is_empty() {
            // The jobs were validated without their webhooks, because a later file might have had the key.
            let Self { is_root, purpose, .. } = self;
            drop(self);
            return Self { is_root, purpose, notifies_all: true, ..Self::new() }.load(path);
        }
        let all_files_parsed = self.files.iter().all(LoadedFile::parsed_cleanly);
        self.problems.extend(self.index.problems(all_files_parsed));
        let (lock_names, problems) = self.index.lock_names(&lock_tables);
        self.reloadable.lock_names = Arc::new(lock_names);
        self.problems.extend(problems);
        let jobs = || self.jobs.iter().map(|(_, job, _)| &**job);
        self.problems.extend(self.index.join_problems(jobs(), JOINS_COUNT_FROM));
        if self.purpose.is_check() {
            self.warnings.extend(self.index.warnings().chain(listing.warnings));
            self.warnings.extend(self.index.collision_warnings(jobs(), self.now));
            if self.problems.as_slice().is_empty() {
                // These joins have had their last common time.
                self.warnings.extend(self.index.join_problems(jobs(), self.now));
            }
            if all_files_parsed {
                self.warnings.extend(self.index.unused_lock_warnings(&lock_tables));
            }
            self.check_webhooks(&main.inherited, all_files_parsed);
        }
        if self.purpose != Purpose::Read || !main_file_is_optional(path) {
            self.require_a_job(path, &dir, main.listens);
        }
        self.finish(main.settings)
    }

    fn load_jobs(mut self, name: &Path, text: String) -> Loaded {
        let scope = Scope::JobFile(name.to_owned());
        let source = Source::from_text(name, scope.clone(), text, &self.budget);
        self.files.push(LoadedFile { path: name.to_owned(), scope, is_blank: false, syntax_errors: None });
        self.read_source(&source, &JOB_FILE, |loader, top, jobs| loader.add_jobs(top, jobs, &Inherited::default()));
        self.problems.extend(self.index.problems(true));
        self.finish(None)
    }

    /// Reads and parses one file. Returns `None` if it is unreadable.
    fn read<T>(
        &mut self,
        path: &Path,
        scope: Scope,
        keys: &'static Keys,
        read: impl FnOnce(&mut Self, &mut Section<'_>, Option<TableEntry<'_>>) -> T,
    ) -> Option<T> {
        let (source, problems) = if main_file_is_optional(path) {
            (Some(Source::from_text(path, scope.clone(), String::new(), &self.budget)), Vec::new())
        } else {
            Source::read(path, scope.clone(), self.is_root, &self.budget)
        };
        self.problems.extend(problems);
        self.files.push(LoadedFile { path: path.to_owned(), scope, is_blank: false, syntax_errors: None });
        Some(self.read_source(&source?, keys, read))
    }

    /// Parses the last entry of `self.files`. `read` receives the `jobs` table separately from the rest of the file.
    fn read_source<T>(
        &mut self,
        source: &Rc<Source>,
        keys: &'static Keys,
        read: impl FnOnce(&mut Self, &mut Section<'_>, Option<TableEntry<'_>>) -> T,
    ) -> T {
        let (mut table, syntax_errors, syntax_problems) = parse(source);
        let jobs = table.remove_entry("jobs");
        self.syntax_problems.extend(syntax_problems);
        if let Some(file) = self.files.last_mut() {
            file.is_blank = source.text.trim().is_empty();
            file.syntax_errors = Some(syntax_errors);
        }
        let mut top = Section::top(source, &table, keys);
        let result = read(self, &mut top, jobs);
        self.problems.extend(top.finish());
        result
    }

    /// Parses and validates one job at a time, because a raw job takes more memory than a validated one.
    fn add_jobs(&mut self, top: &mut Section<'_>, jobs: Option<TableEntry<'_>>, inherited: &Inherited) {
        let Some(jobs) = jobs else { return };
        top.each_section(jobs, &JOB, |name, section| {
            if self.purpose.is_check() {
                self.warnings.extend(check_job_values(section));
            }
            self.check_local_zone(section, &[]);
            if let Some(job) = JobTable::read(name, section) {
                self.add_job(&job, inherited);
            }
        });
    }

    fn add_job(&mut self, job: &JobTable, inherited: &Inherited) {
        let keys = job.keys.with_defaults(&inherited.defaults);
        self.has_notify_key |= !job.keys.notices.notify.is_absent();
        self.problems.extend(self.index.add(job, &keys));
        self.problems.extend(inherited.webhooks.misuses(&job.keys.notices));
        if self.purpose == Purpose::Run {
            self.problems.extend(self.accounts.validate(job, &keys));
        }
        match validate_job(job, &keys, inherited, self.now) {
            Ok((validated, digest)) => {
                let file = self.files.len() - 1;
                if matches!(self.purpose, Purpose::Run | Purpose::Check) && self.may_run_here(&validated) {
                    self.problems.extend(require_bash(&keys).filter(|_| validated.enabled));
                }
                if self.purpose.is_check() {
                    self.check_job(&validated, job, &keys);
                    self.summaries.push((file, ScheduleSummary::new(&validated, &job.location, &keys.schedule)));
                }
                self.jobs.push((file, Arc::new(validated), digest));
            }
            Err(problems) => self.problems.extend(problems),
        }
    }

    /// This host's files and users say nothing about a job that only other hosts may run.
    fn may_run_here(&self, job: &Job) -> bool {
        self.daemon.as_ref().is_none_or(|daemon| job.placement.admits(&daemon.host, &daemon.labels))
    }

    fn check_job(&mut self, job: &Job, table: &JobTable, keys: &RawJob) {
        let examines_host = self.purpose == Purpose::Check && self.may_run_here(job);
        let accounts = examines_host.then_some(&mut self.accounts);
        self.warnings.extend(self.checker.check(job, table, keys, accounts, self.now));
        if examines_host {
            let (errors, warnings) = self.env_files.check(keys);
            self.problems.extend(errors);
            self.warnings.extend(warnings);
        }
        self.warnings.extend(check_mask(job, keys, self.env_files.names(keys).filter(|_| examines_host)));
    }

    /// The daemon checks this too, because its environment and mounts can differ from those of `cronlatch check`.
    fn check_local_zone(&mut self, section: &Section<'_>, table: &[&'static str]) {
        if matches!(self.purpose, Purpose::Run | Purpose::Check) {
            self.warnings.extend(self.local_zone.check(section, table, self.now));
        }
    }

    fn check_webhooks(&mut self, Inherited { webhooks, defaults, .. }: &Inherited, all_files_parsed: bool) {
        self.warnings.extend(webhooks.unexpanded.iter().cloned());
        // A job that could not be loaded may use any webhook.
        if all_files_parsed && self.problems.as_slice().is_empty() {
            let used = self.jobs.iter().flat_map(|(_, job, _)| job.notify.clone());
            let used = used.chain(defaults.notices.webhook_names()).chain(self.reloadable.alerts.notify.clone());
            self.warnings.extend(webhooks.unused(used));
        }
    }

    /// A daemon that listens needs no jobs. An empty job file is more likely a failed or unfinished copy than a wish to
    /// drop the last job, so it is refused even then.
    fn require_a_job(&mut self, main: &Path, dir: &Path, listens: bool) {
        let concerns_jobs = |problem: &Problem| {
            problem.scope != Scope::Settings || problem.key.as_ref().is_some_and(|key| key.starts_with("jobs"))
        };
        if !self.index.is_empty()
            || !self.syntax_problems.as_slice().is_empty()
            || self.problems.as_slice().iter().any(concerns_jobs)
        {
            return;
        }
        let remedy = match (listens, self.files.iter().find(|file| file.is_blank)) {
            (true, None) => return,
            (true, Some(file)) => format!(
                "The file `{}` is empty. Restore its jobs, or delete it to run the daemon as a lock service.",
                file.path.display()
            ),
            (false, _) => format!(
                "Add a [jobs.NAME] table with `schedule` and `command` to this file or to `{}`. For a lock service \
                 without jobs, set `listen` in [http].",
                dir.join("NAME.toml").display()
            ),
        };
        self.problems.push(Problem::no_jobs(main.to_owned(), remedy));
    }

    fn finish(self, settings: Option<Settings>) -> Loaded {
        let Self { files, syntax_problems, problems: others, jobs, warnings, summaries, mut reloadable, .. } = self;
        let main_parsed = files.first().is_some_and(LoadedFile::parsed_cleanly);
        if !main_parsed {
            // A syntax error may have hidden some of their keys.
            reloadable.webhooks.clear();
        }
        let indexes: HashMap<&Path, usize> =
            files.iter().enumerate().map(|(index, file)| (file.path.as_path(), index)).collect();
        let index_of = |problem: &Problem| indexes.get(problem.file.as_path()).copied();
        let is_reliable = |problem: &Problem| {
            let errors = index_of(problem).and_then(|index| files[index].syntax_errors.as_ref());
            errors.is_none_or(|errors| errors.is_reliable(problem)) && (main_parsed || !problem.is_cross_key)
        };
        let sort = |found: &mut Vec<Problem>| found.sort_by_cached_key(|problem| (index_of(problem), problem.position));
        let mut problems = syntax_problems.into_vec();
        problems.extend(others.into_vec().into_iter().filter(is_reliable));
        sort(&mut problems);
        let mut warnings = warnings.into_vec();
        sort(&mut warnings);
        let rejected = rejected_files(&files, &problems);
        let jobs = jobs.into_iter().filter(|(file, ..)| !rejected[*file]).map(|(_, job, digest)| (job, digest));
        let summaries = summaries.into_iter().filter(|(file, _)| !rejected[*file]).map(|(_, summary)| summary);
        Loaded::new(
            settings.filter(|_| main_parsed),
            jobs.collect(),
            problems,
            warnings,
            summaries.collect(),
            reloadable,
        )
    }
}

/// Returns, for each file, whether a problem disables its jobs.
fn rejected_files(files: &[LoadedFile], problems: &[Problem]) -> Vec<bool> {
    let problems = problems.iter().filter(|problem| !is_webhook_problem(problem));
    let mut scopes: HashSet<&Scope> = problems.map(|problem| &problem.scope).collect();
    let own: Vec<bool> = files.iter().map(|file| scopes.contains(&file.scope)).collect();
    // The remaining scopes, such as the `jobs.d` directory, can contain several files.
    files.iter().for_each(|file| {
        scopes.remove(&file.scope);
    });
    files.iter().zip(own).map(|(file, own)| own || scopes.iter().any(|scope| scope.contains(&file.scope))).collect()
}
