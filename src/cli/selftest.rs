//! `cronlatch selftest`: hosts of its own in tables of their own, in the database that the configuration names, and whether
//! they keep their promises there.
//!
//! The command is two processes. The first makes room in the database, and starts the second under a shim, which has the
//! daemons: so nothing of them is left, however it ends. Then it clears away.

use std::fs::{DirBuilder, remove_dir_all};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use signal_hook::consts::SIGINT;
use signal_hook_tokio::Signals;
use tokio::sync::mpsc;
use tokio_stream::StreamExt;
use tokio_util::sync::CancellationToken;

use super::failure::say;
use super::lock::{Caller, Done, duration, hand_on, in_runtime, streams_of};
use super::store::{Missing, open_options, settings};
use super::table::{Fit, table, width};
use super::{Failure, print, print_json};
use crate::clock::{BootInstant, counted, human};
use crate::config;
use crate::job::ProcessSetup;
use crate::run::run_unlocked;
use crate::selftest::{Fault, Outcome, Plan, Rule, Unfinished, lease_timing, play};
use crate::shim::{Called, Executable, Program, SpawnRequest, Spawner};
use crate::store::{self, OpenOptions, Sandbox};

/// How long the hosts may take to stop before they are killed.
const GRACE: Duration = Duration::from_secs(5);

/// How many broken promises are told.
const TOLD: usize = 20;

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
    #[arg(long = "for", value_name = "DURATION", value_parser = duration, default_value = "1m")]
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
        let settings = settings(&loaded)?;
        let options = open_options(settings, Duration::from_secs(5), Duration::from_secs(1), Missing::IsMade)?;
        if let Some(folder) = &self.within {
            let password_file = settings.database.password_file.clone();
            return in_runtime(self.play(folder, password_file, options));
        }
        let caller = Caller::take().map_err(|error| Failure::bug(format!("cannot block signals: {error}")))?;
        let name = format!("cronlatch_selftest_{}", std::process::id());
        let (folder, sandbox) = (std::env::temp_dir().join(&name), Sandbox::new(&options.location, &name)?);
        // The second process works elsewhere.
        let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        in_runtime(self.stage(&absolute(path), &absolute(&folder), &sandbox, &caller))
    }

    /// Makes room, lets the second process play, and clears away.
    async fn stage(&self, path: &Path, folder: &Path, sandbox: &Sandbox, caller: &Caller) -> Result<Done, Failure> {
        DirBuilder::new().mode(0o700).create(folder).map_err(|error| {
            Failure::host(format!("cannot create {}: {error}; set `TMPDIR` to a writable directory", folder.display()))
        })?;
        if let Err(error) = sandbox.make().await {
            // Empty by now, and nobody asks a database twice that doesn't answer.
            remove_dir_all(folder).ok();
            return Err(error.into());
        }
        let played = self.play_within(path, folder, caller).await;
        if self.keep || matches!(played, Ok(Done::Code(1))) {
            say(&format!(
                "kept {} and {} for inspection; remove them when you are done",
                folder.display(),
                sandbox.in_words()
            ));
            return played;
        }
        if let Err(error) = sandbox.remove().await {
            say(&format!("cannot remove {}: {error}", sandbox.in_words()));
        }
        if let Err(error) = remove_dir_all(folder) {
            say(&format!("cannot remove {}: {error}", folder.display()));
        }
        played
    }

    async fn play_within(&self, path: &Path, folder: &Path, caller: &Caller) -> Result<Done, Failure> {
        let cannot = |error: std::io::Error| Failure::bug(format!("cannot start the self-test process: {error}"));
        let seed = self.seed.unwrap_or_else(|| fastrand::u64(0..1_000_000));
        let mut argv = vec!["/proc/self/exe".into(), "selftest".into(), "--config".into(), path.as_os_str().to_owned()];
        argv.extend(["--within".into(), folder.as_os_str().to_owned()]);
        argv.extend(["--for".into(), format!("{}ms", self.lasts.as_millis()).into()]);
        argv.extend([format!("--hosts={}", self.hosts).into(), format!("--seed={seed}").into()]);
        let flags = [("--chaos", self.chaos), ("--json", self.json)];
        argv.extend(flags.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag.into()));
        let request = SpawnRequest {
            program: Program::AsCalled(Box::new(Called::with_own_environment(argv))),
            base_env: Vec::new(),
            env: Vec::new(),
            directory: Some(folder.to_owned()),
            setup: ProcessSetup::default(),
            deadline: BootInstant::NEVER,
            kill_grace: GRACE,
            start_within: GRACE,
        };
        let mut signals = caller.signals(None)?;
        let spawner = Spawner::start_as_reaper(Executable::own().map_err(cannot)?).map_err(cannot)?;
        let streams = streams_of(&request).map_err(cannot)?;
        let (to, mut handed_on) = mpsc::channel(64);
        let mut ended_by = None;
        let end = tokio::select! {
            // What is left behind are daemons that did not stop, which was told.
            end = run_unlocked(&spawner, &request, streams, None, &mut handed_on, drop) => end,
            () = hand_on(&mut signals, &to, false, &mut ended_by) => unreachable!("signal forwarding never returns"),
        };
        Ok(Done::of(end, ended_by))
    }

    /// The second process.
    async fn play(&self, folder: &Path, password_file: Option<PathBuf>, options: OpenOptions) -> Result<Done, Failure> {
        let name = folder.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let sandbox = Sandbox::new(&options.location, name)?;
        let store = store::open(&OpenOptions { location: sandbox.location(), cluster: None, ..options })?;
        let seed = self.seed.unwrap_or_default();
        let (hosts, chaos, lasts) = (usize::from(self.hosts), self.chaos, self.lasts);
        let plan = Plan { folder: folder.to_owned(), hosts, chaos, lasts, seed, password_file };
        let enough = CancellationToken::new();
        let played = tokio::select! {
            played = play(&plan, &sandbox, &store, &enough, say) => played,
            interrupted = interrupted(&enough) => return interrupted,
        };
        let outcome = played.map_err(|unfinished| match unfinished {
            Unfinished::Store(error) => error.into(),
            Unfinished::Io(error) => Failure::host(error.to_string()),
            Unfinished::NotUp(_) => Failure::unavailable(unfinished.to_string()),
        })?;
        if self.json {
            print_json(&[object(&plan, &outcome)])?;
        } else {
            print(&in_words(&plan, &sandbox, &outcome))?;
        }
        Ok(Done::Code(u8::from(!outcome.verdict.violations.is_empty())))
    }
}

/// Hears an interrupt, by which it is enough; comes back at the second.
async fn interrupted(enough: &CancellationToken) -> Result<Done, Failure> {
    let signals = Signals::new([SIGINT]);
    let mut signals = signals.map_err(|error| Failure::bug(format!("cannot listen for signals: {error}")))?;
    signals.next().await;
    say("stopping early and checking the results so far; press Ctrl-C again to abort");
    enough.cancel();
    signals.next().await;
    Ok(Done::Interrupt)
}

fn in_words(plan: &Plan, sandbox: &Sandbox, outcome: &Outcome) -> String {
    let verdict = &outcome.verdict;
    let mut text = String::new();
    if !outcome.faults.is_empty() {
        let row = |(fault, count): (&Fault, &usize)| vec![fault.in_words().to_owned(), count.to_string()];
        let rows: Vec<_> = outcome.faults.iter().map(row).collect();
        text += &table(&[("FAULT", Fit::Wraps), ("COUNT", Fit::Whole)], &rows, width());
        text += "\n";
    }
    let broken = |rule| verdict.violations.iter().filter(|violation| violation.rule == rule).count();
    let kept = |rule| match broken(rule) {
        0 => "passed".to_owned(),
        times => format!("FAILED ({})", counted(times, "violation")),
    };
    let rows: Vec<_> = Rule::ALL.into_iter().map(|rule| vec![rule.in_words().to_owned(), kept(rule)]).collect();
    text += &table(&[("GUARANTEE", Fit::Wraps), ("RESULT", Fit::Whole)], &rows, width());
    let (location, duration) = (sandbox.in_words(), human(plan.lasts));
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
    for violation in verdict.violations.iter().take(TOLD) {
        text += &format!("\nViolated: {}\n    {}\n", violation.rule.in_words(), violation.what);
    }
    if verdict.violations.len() > TOLD {
        text += &format!("\n... and {}.\n", counted(verdict.violations.len() - TOLD, "more violation"));
    }
    text
}

fn object(plan: &Plan, outcome: &Outcome) -> serde_json::Value {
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
