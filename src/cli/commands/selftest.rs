//! `cronlatch selftest`: runs test daemons in a sandbox of the configured database and checks the guarantees.
//!
//! The parent process creates the sandbox, starts a child process under a shim, and cleans up afterwards. The child
//! runs the daemons, so the shim stops them however the test ends.

use std::fs::{DirBuilder, remove_dir_all};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use signal_hook::consts::SIGINT;
use signal_hook_tokio::Signals;
use tokio_stream::StreamExt;
use tokio_util::sync::CancellationToken;

use crate::cli::args::parse_duration;
use crate::cli::database::{IfMissing, open_options, require_settings};
use crate::cli::foreground::{Caller, Termination, run_to_exit, run_without_lock};
use crate::cli::table::{Overflow, table, width};
use crate::cli::{Failure, internal_error, print, print_json, print_notice};
use crate::clock::{BootInstant, counted, human};
use crate::config;
use crate::job::ProcessSetup;
use crate::selftest::{Fault, Outcome, Plan, Rule, SelftestError, lease_timing, run};
use crate::shim::{Executable, Program, RunOptions, SpawnRequest, VerbatimCommand};
use crate::store::{self, OpenOptions, Sandbox};

/// How long the daemons have to stop before they are killed.
const GRACE: Duration = Duration::from_secs(5);

const MAX_VIOLATIONS_SHOWN: usize = 20;

#[derive(Args, Debug)]
#[command(after_help = "\
The test starts its own daemons on this machine. It uses a temporary PostgreSQL
schema, or a temporary SQLite file next to yours, and removes it afterwards.
Press Ctrl-C to stop early and check the results so far.

Exit codes:
  0   All guarantees held
  1   A guarantee was violated; the test data and logs are kept for inspection
  69  The database is unreachable

Examples:
  cronlatch selftest
  cronlatch selftest --chaos --for 10m --hosts 5
  cronlatch selftest --chaos --seed 42 --keep")]
pub(super) struct Selftest {
    /// Inject faults: kill and suspend processes, and disrupt database connections
    #[arg(long)]
    chaos: bool,
    /// How long to run the test. Final recovery can take another minute
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration, default_value = "1m")]
    lasts: Duration,
    /// Number of simulated hosts, from 2 to 20
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(2..=20), default_value_t = 3)]
    hosts: u8,
    /// Seed that selects the faults and their order. Reuse it to repeat a test [default: random]
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
    /// Keep the temporary schema or SQLite file, the daemon logs and the files that the test jobs wrote
    #[arg(long)]
    keep: bool,
    /// Print the result as JSON instead of tables
    #[arg(long)]
    json: bool,
    /// Internal: run the test in this directory, which the parent process created
    #[arg(long, hide = true, value_name = "DIRECTORY")]
    within: Option<PathBuf>,
}

impl Selftest {
    pub(super) fn run(&self, path: &Path) -> Result<ExitCode, Failure> {
        let loaded = config::load(path);
        let settings = require_settings(&loaded)?;
        let options = open_options(settings, Duration::from_secs(5), Duration::from_secs(1), IfMissing::Create)?;
        if let Some(directory) = &self.within {
            let password_file = settings.database.password_file.clone();
            return run_to_exit(self.run_child(directory, password_file, options));
        }
        let caller = Caller::capture()?;
        let name = format!("cronlatch_selftest_{}", std::process::id());
        let (directory, sandbox) = (std::env::temp_dir().join(&name), Sandbox::new(&options.location, &name)?);
        // The child process has a different working directory.
        let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        run_to_exit(self.run_parent(&absolute(path), &absolute(&directory), &sandbox, &caller))
    }

    /// Creates the sandbox, runs the child process, and removes the sandbox unless it is to be kept.
    async fn run_parent(
        &self,
        path: &Path,
        directory: &Path,
        sandbox: &Sandbox,
        caller: &Caller,
    ) -> Result<Termination, Failure> {
        DirBuilder::new().mode(0o700).create(directory).map_err(|error| {
            let directory = directory.display();
            Failure::host(format!("cannot create {directory}: {error}; set `TMPDIR` to a writable directory"))
        })?;
        if let Err(error) = sandbox.create().await {
            // The directory is still empty. Removing the sandbox is not attempted, because the database just failed.
            remove_dir_all(directory).ok();
            return Err(error.into());
        }
        let result = self.spawn_child(path, directory, caller).await;
        if self.keep || matches!(result, Ok(Termination::Code(1))) {
            let (directory, sandbox) = (directory.display(), sandbox.describe());
            print_notice(&format!("kept {directory} and {sandbox} for inspection; remove them when you are done"));
            return result;
        }
        if let Err(error) = sandbox.remove().await {
            print_notice(&format!("cannot remove {}: {error}", sandbox.describe()));
        }
        if let Err(error) = remove_dir_all(directory) {
            print_notice(&format!("cannot remove {}: {error}", directory.display()));
        }
        result
    }

    async fn spawn_child(&self, path: &Path, directory: &Path, caller: &Caller) -> Result<Termination, Failure> {
        const START_ERROR: &str = "cannot start the self-test process";
        let seed = self.seed.unwrap_or_else(|| fastrand::u64(0..1_000_000));
        let mut argv = vec!["/proc/self/exe".into(), "selftest".into(), "--config".into(), path.as_os_str().to_owned()];
        argv.extend(["--within".into(), directory.as_os_str().to_owned()]);
        argv.extend(["--for".into(), format!("{}ms", self.lasts.as_millis()).into()]);
        argv.extend([format!("--hosts={}", self.hosts).into(), format!("--seed={seed}").into()]);
        let flags = [("--chaos", self.chaos), ("--json", self.json)];
        argv.extend(flags.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag.into()));
        let request = SpawnRequest {
            program: Program::AsCalled(Box::new(VerbatimCommand::with_own_environment(argv))),
            base_env: Vec::new(),
            env: Vec::new(),
            directory: Some(directory.to_owned()),
            setup: ProcessSetup::default(),
            deadline: BootInstant::NEVER,
            kill_grace: GRACE,
            start_within: GRACE,
            options: RunOptions::default(),
        };
        let executable = Executable::own().map_err(internal_error(START_ERROR))?;
        // Events are dropped: leftover processes are daemons that did not stop, which the child has reported.
        run_without_lock(&request, None, caller, executable, START_ERROR, drop).await
    }

    /// Runs the test itself and prints the result.
    async fn run_child(
        &self,
        directory: &Path,
        password_file: Option<PathBuf>,
        options: OpenOptions,
    ) -> Result<Termination, Failure> {
        let name = directory.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let sandbox = Sandbox::new(&options.location, name)?;
        let store = store::open(&OpenOptions { location: sandbox.location(), cluster: None, ..options })?;
        let seed = self.seed.unwrap_or_default();
        let (hosts, chaos, lasts) = (usize::from(self.hosts), self.chaos, self.lasts);
        let plan = Plan { folder: directory.to_owned(), hosts, chaos, lasts, seed, password_file };
        let stop_early = CancellationToken::new();
        let result = tokio::select! {
            result = run(&plan, &sandbox, &store, &stop_early, print_notice) => result,
            interrupted = handle_interrupts(&stop_early) => return interrupted,
        };
        let outcome = result.map_err(|unfinished| match unfinished {
            SelftestError::Store(error) => error.into(),
            SelftestError::Io(error) => Failure::host(error.to_string()),
            SelftestError::NotUp(_) => Failure::unavailable(unfinished.to_string()),
        })?;
        if self.json {
            print_json(&[to_json(&plan, &outcome)])?;
        } else {
            print(&to_text(&plan, &sandbox, &outcome))?;
        }
        Ok(Termination::Code(u8::from(!outcome.verdict.violations.is_empty())))
    }
}

/// Cancels `stop_early` on the first SIGINT and returns on the second.
async fn handle_interrupts(stop_early: &CancellationToken) -> Result<Termination, Failure> {
    let signals = Signals::new([SIGINT]);
    let mut signals = signals.map_err(internal_error("cannot listen for signals"))?;
    signals.next().await;
    print_notice("stopping early and checking the results so far; press Ctrl-C again to abort");
    stop_early.cancel();
    signals.next().await;
    Ok(Termination::Interrupt)
}

fn to_text(plan: &Plan, sandbox: &Sandbox, outcome: &Outcome) -> String {
    let verdict = &outcome.verdict;
    let mut text = String::new();
    if !outcome.faults.is_empty() {
        let row = |(fault, count): (&Fault, &usize)| vec![fault.describe().to_owned(), count.to_string()];
        let rows: Vec<_> = outcome.faults.iter().map(row).collect();
        text += &table(&[("FAULT", Overflow::Wrap), ("COUNT", Overflow::Keep)], &rows, width());
        text += "\n";
    }
    let violations = |rule| verdict.violations.iter().filter(|violation| violation.rule == rule).count();
    let status = |rule| match violations(rule) {
        0 => "passed".to_owned(),
        count => format!("FAILED ({})", counted(count, "violation")),
    };
    let rows: Vec<_> = Rule::ALL.into_iter().map(|rule| vec![rule.describe().to_owned(), status(rule)]).collect();
    text += &table(&[("GUARANTEE", Overflow::Wrap), ("RESULT", Overflow::Keep)], &rows, width());
    let (location, duration) = (sandbox.describe(), human(plan.lasts));
    text +=
        &format!("\nTested {} hosts in {location} (planned duration {duration}, seed {}).\n", plan.hosts, plan.seed);
    text += &format!(
        "Checked {}: {} ran, {} blocked, {} recorded as missed because no host was available.\n",
        counted(verdict.triggers, "trigger"),
        verdict.ran,
        verdict.held_off,
        verdict.missed,
    );
    let ttl = format!("Locks expire {} after their last renewal.", human(lease_timing().ttl().get()));
    match verdict.takeovers.as_slice() {
        [] => {}
        [one] => text += &format!("A lock was taken over {} after its host died. {ttl}\n", human(*one)),
        [first, .., last] => {
            let (count, first, last) = (verdict.takeovers.len(), human(*first), human(*last));
            text += &format!("{count} locks were taken over {first} to {last} after their hosts died. {ttl}\n");
        }
    }
    for violation in verdict.violations.iter().take(MAX_VIOLATIONS_SHOWN) {
        text += &format!("\nViolated: {}\n    {}\n", violation.rule.describe(), violation.what);
    }
    if verdict.violations.len() > MAX_VIOLATIONS_SHOWN {
        text += &format!("\n... and {}.\n", counted(verdict.violations.len() - MAX_VIOLATIONS_SHOWN, "more violation"));
    }
    text
}

fn to_json(plan: &Plan, outcome: &Outcome) -> serde_json::Value {
    let verdict = &outcome.verdict;
    let faults: serde_json::Map<_, _> =
        outcome.faults.iter().map(|(fault, count)| (fault.json_id().to_owned(), json!(count))).collect();
    let violation =
        |violation: &crate::selftest::Violation| json!({"promise": violation.rule.json_id(), "what": violation.what});
    json!({
        "hosts": plan.hosts,
        "seconds": plan.lasts.as_secs_f64(),
        "seed": plan.seed,
        "faults": faults,
        "triggers": verdict.triggers,
        "ran": verdict.ran,
        "held_off": verdict.held_off,
        "missed": verdict.missed,
        "takeover_seconds": verdict.takeovers.iter().map(Duration::as_secs_f64).collect::<Vec<_>>(),
        "broken": verdict.violations.iter().map(violation).collect::<Vec<_>>(),
    })
}
