//! Floor 6: the daemon: ticks, claims, reloads, drains.
//!
//! Tasks, and what they share (`shared`):
//!
//! | task | does |
//! |---|---|
//! | `tick` | hands each trigger out when its time comes by the database's clock (`ticker` decides, `queue` keeps) |
//! | `attend` | one task a trigger: rank, look, claim (`pursuit`), run |
//! | `alone` | runs what doesn't wait for the database, and tells it later |
//! | `waiting` | takes runs that wait for a host |
//! | `recovery` | finds runs whose host is gone |
//! | `beat` | says that this daemon lives, hears who else does, reads the clock |
//! | `catch_up` | settles triggers that nobody took |
//! | `requests` | hears what somebody asks for: runs to be stopped, hosts to be drained (`drains`), triggers by hand; `listening` says when to look |
//! | `starts` | claims what somebody triggers by hand |
//! | `footing` | judges whether the tables are older than what was seen of them; `token_record` keeps that |
//! | `time_zones` | keeps the jobs on the cluster's time zone rules, and offers newer ones |
//! | `audit` | checks that the database still has the grants in `receipts` |
//! | `pinging` | says to a monitoring service that this daemon lives |
//! | `silence` | finds jobs that have not succeeded for too long |
//! | `pruning` | forgets what is older than it is kept |
//! | `stopping` | obeys the orders, drains |
//! | `upgrade` | comes to rest for the next version, to which `handover` leaves what is in memory only |
//!
//! `manager` is the service manager, and `report` what it is told.
//!
//! A database that is away is weather: every task goes on trying, `health` says so once, and
//! what was passed over is settled when it answers again.

mod alone;
mod attend;
mod audit;
mod beat;
mod begin;
mod catch_up;
mod claims;
mod crowd;
mod drains;
mod footing;
mod handover;
mod health;
mod held_off;
mod in_force;
mod listening;
mod manager;
mod outages;
mod pinging;
mod plan;
mod pruning;
mod pursuit;
mod queue;
mod receipts;
mod recovery;
mod report;
mod requests;
mod revalidate;
mod room;
mod shared;
mod silence;
mod site;
mod starts;
mod stopping;
#[cfg(test)]
mod test_job;
mod tick;
mod ticker;
mod time_zones;
mod token_record;
mod under_way;
mod upgrade;
mod vitals;
mod waiting;
mod work;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::sync::watch;
use tokio::time::Instant;

pub use catch_up::unknown_triggers;
pub use handover::{Departure, STATE_VERSION, State};
pub use manager::Manager;
pub use pinging::{FilesFit, LifeSign};
pub use plan::Plan;
pub use vitals::Vitals;

use crate::clock::{BootInstant, DatabaseClock};
use crate::events;
use crate::fleet::{HostName, InstanceId, Label};
use crate::job::JobName;
use crate::lease::Keeper;
use crate::run::Outputs;
use crate::shim::{Executable, Legacy, Spawner};
use crate::store::{SharedStore, StoreError};
use beat::Heard;
use begin::Begun;
use handover::CarriedDue;
use held_off::HeldOff;
use in_force::{CarriedDefinitions, Definitions};
use shared::{Memory, Shared};
use work::Worked;

/// How this daemon works.
#[derive(Clone, Debug)]
pub struct Options {
    /// This host's name.
    pub host: HostName,
    /// This host's labels.
    pub labels: BTreeSet<Label>,
    /// How many runs may be under way here at once.
    pub max_running_jobs: u32,
    /// How long runs may go on after the first signal; `None` for as long as they take.
    pub drain: Option<Duration>,
    /// The time between two beats.
    pub heartbeat: Duration,
    /// How long the history is kept.
    pub keep: Duration,
    /// How many runs of a job are kept.
    pub keep_runs: u32,
    /// Whether the tables are brought to this version at the start.
    pub migrate: bool,
    /// The database, fit to be shown.
    pub database: String,
    /// With which arguments the next version looks whether it can take over.
    pub check_handover: Vec<OsString>,
    /// Where the daemon keeps what it has to know when it starts again; `None` if there is no such place.
    pub state_dir: Option<PathBuf>,
    /// Where it says that it lives, if anywhere.
    pub life_sign: Option<LifeSign>,
}

/// What somebody asked a running daemon for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Stop: drain at the first time, be gone at the second.
    Stop(&'static str),
    /// Say in the log what you are at.
    State,
    /// Become the version that is on disk.
    Upgrade,
}

/// How a daemon ended that was not broken.
#[derive(Debug)]
pub enum Left {
    /// It has stopped.
    Stopped,
    /// It is to become its next version: see [`Departure::take_over`].
    Departs(Box<Departure>),
}

/// Why a daemon ended that was not told to.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    /// The tables can never be used by this binary.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// What every job needs can't be had or is gone: the fork server, or the heartbeat.
    #[error("cannot run jobs: {0}")]
    Spawner(std::io::Error),
}

/// A daemon that was set up, and has not begun.
#[derive(Debug)]
pub struct Daemon {
    shared: Arc<Shared>,
    /// Outlives every run: it renews until the last tree is reaped.
    keeper: Keeper,
    /// What the version before has left, until it is taken up.
    inherited: Option<Inherited>,
}

/// What a daemon takes up once the database has answered.
#[derive(Debug)]
struct Inherited {
    from: Option<String>,
    since: BootInstant,
    runs: usize,
    handed_out: DateTime<Utc>,
    put_by: Vec<CarriedDue>,
    unsettled: Vec<JobName>,
    definitions: CarriedDefinitions,
}

impl Daemon {
    /// Sets a daemon up, inside a runtime. Nothing is asked of the database yet. `executable` is what fork
    /// servers are made of.
    ///
    /// # Errors
    /// [`DaemonError::Spawner`].
    pub fn new(
        options: Options,
        store: SharedStore,
        plan: Arc<Plan>,
        executable: Executable,
    ) -> Result<Self, DaemonError> {
        let spawner = Spawner::start_as_reaper(executable).map_err(DaemonError::Spawner)?;
        let memory = Memory {
            instance: InstanceId::generate(),
            clock: DatabaseClock::new(),
            spawner,
            held_off: HeldOff::default(),
        };
        let (shared, keeper) = Shared::new(options, store, plan, memory);
        Ok(Self { shared, keeper, inherited: None })
    }

    /// The same, in a process that was a daemon already: it goes on with what that has left. Runs under way are
    /// supervised from now on, whether the database answers or not.
    ///
    /// # Errors
    /// [`DaemonError::Spawner`].
    pub fn again(
        options: Options,
        store: SharedStore,
        plan: Arc<Plan>,
        executable: Executable,
        legacy: Legacy<State>,
    ) -> Result<Self, DaemonError> {
        let Legacy { told, mut descriptors } = legacy;
        let spawner = Spawner::start_again(executable, &told.spawner, &mut descriptors);
        let memory = Memory {
            instance: told.instance,
            clock: DatabaseClock::again(told.clock),
            spawner: spawner.map_err(DaemonError::Spawner)?,
            held_off: HeldOff::again(told.held_off),
        };
        let (shared, keeper) = Shared::new(options, store, plan, memory);
        let inherited = Inherited {
            from: told.from,
            since: told.since,
            runs: shared.take_on(told.runs, descriptors),
            handed_out: told.handed_out,
            put_by: told.put_by,
            unsettled: told.unsettled,
            definitions: told.definitions,
        };
        Ok(Self { shared, keeper, inherited: Some(inherited) })
    }

    /// Whom to tell that the schedule is read again.
    pub fn manager(&self) -> Arc<Manager> {
        self.shared.manager.clone()
    }

    /// Whether it lives, for others to ask.
    pub fn vitals(&self) -> Vitals {
        Vitals::of(&self.shared)
    }

    /// The database's clock as this daemon knows it.
    pub fn clock(&self) -> Arc<DatabaseClock> {
        self.shared.clock.clone()
    }

    /// What its runs write.
    pub fn outputs(&self) -> Outputs {
        self.shared.runner.outputs.clone()
    }

    /// The schedule in use, as reloads change it.
    pub fn schedule(&self) -> watch::Receiver<Arc<Plan>> {
        self.shared.plan.subscribe()
    }

    /// To whom to say whether the schedule files are fit; until somebody does, they are.
    pub fn files_fit(&self) -> FilesFit {
        self.shared.files_fit.clone()
    }

    /// Works until it is told to stop and all runs have ended, or can't be waited for any longer; or until its next
    /// version can take over.
    ///
    /// `orders` and `plans` come from the signals: an order to stop, a schedule that was read again.
    ///
    /// # Errors
    /// [`DaemonError::Store`] only when the tables can never be used, [`DaemonError::Spawner`] when
    /// what every job needs is gone, which is a bug.
    ///
    /// # Cancel safety
    /// Dropped, no lease is renewed any more: the jobs are ended by their deadlines, before others can have their locks.
    pub async fn run(
        mut self,
        mut orders: tokio::sync::mpsc::Receiver<Order>,
        mut plans: tokio::sync::mpsc::Receiver<Arc<Plan>>,
    ) -> Result<Left, DaemonError> {
        let shared = self.shared.clone();
        let mut said = beat::Said::default();
        let begun = tokio::select! {
            begun = shared.begin(&mut said) => begun.map_err(DaemonError::from).map(Some),
            what = self.broken() => Err(DaemonError::Spawner(std::io::Error::other(what))),
            never = shared.health.remind_on() => match never {},
            never = alone::tick_on(&shared) => match never {},
            () = shared.obey_until_stop(&mut orders) => Ok(None),
        };
        let begun = match begun {
            Ok(Some(begun)) => begun,
            Ok(None) if shared.tasks.is_empty() => {
                events::daemon_stopped(0);
                return Ok(Left::Stopped);
            }
            Err(error) if shared.tasks.is_empty() => return Err(error),
            // Of a daemon that went on as another version runs may be under way.
            Ok(None) => {
                let gone_by = shared.drain(&mut orders).await;
                return self.end(&mut orders, gone_by, Ok(Left::Stopped)).await;
            }
            Err(error) => {
                let gone_by = shared.give_up().await;
                return self.end(&mut orders, gone_by, Err(error)).await;
            }
        };
        let (from, heard) = self.take_up(begun);
        shared.tasks.spawn(waiting::take_on(shared.clone()));
        let (gone_by, outcome) = tokio::select! {
            worked = shared.work(&mut said, &mut plans, &mut orders, from, heard) => match worked {
                Worked::Stopped(gone_by) => (gone_by, Ok(Left::Stopped)),
                Worked::Departs(departure) => {
                    shared.manager.reloading();
                    return Ok(Left::Departs(departure));
                }
            },
            what = self.broken() => (shared.give_up().await, Err(DaemonError::Spawner(std::io::Error::other(what)))),
        };
        self.end(&mut orders, gone_by, outcome).await
    }

    /// From when on triggers are this daemon's, and what it has heard: of its own start, or what the version before has
    /// left.
    fn take_up(&mut self, Begun { heard, known_at }: Begun) -> (DateTime<Utc>, Heard) {
        let shared = &self.shared;
        let plan = shared.plan();
        let Some(inherited) = self.inherited.take() else {
            events::daemon_started(env!("CARGO_PKG_VERSION"), plan.len(), &shared.options.database, &plan.digest);
            let from = shared.attend_begun(known_at);
            *shared.in_force() = Definitions::new(from);
            shared.unsettled.add(plan.jobs().map(|job| job.name.clone()));
            return (from, heard);
        };
        *shared.in_force() = Definitions::again(inherited.definitions, &plan, shared.clock.now());
        let (due, edited) = handover::sorted(inherited.put_by, &plan);
        shared.unsettled.add(inherited.unsettled.into_iter().chain(edited));
        attend::attend(shared, due);
        if let Some(from) = &inherited.from {
            handover::say_upgraded(from, inherited.since, inherited.runs);
        }
        // Its own triggers may not be claimed yet, as those of another daemon.
        (inherited.handed_out, Heard { alone: false, ..heard })
    }

    /// Says goodbye.
    async fn end(
        self,
        orders: &mut tokio::sync::mpsc::Receiver<Order>,
        gone_by: Instant,
        outcome: Result<Left, DaemonError>,
    ) -> Result<Left, DaemonError> {
        let shared = self.shared;
        shared.record_the_last(gone_by).await;
        if let Err(error) = tokio::time::timeout_at(gone_by, shared.store.leave(shared.instance)).await {
            tracing::debug!("Cannot record this daemon's shutdown in the database: {error}");
        }
        shared.tell_the_last(orders, gone_by).await;
        events::last_folded_failures();
        events::daemon_stopped(shared.running());
        drop(self.keeper);
        outcome
    }

    /// Waits until something is gone that every job needs: a panic, and so a bug. Without it jobs
    /// would be claimed only to be killed.
    async fn broken(&mut self) -> &'static str {
        tokio::select! {
            () = self.keeper.gone() => "the lease renewal task has exited; this is a bug",
            () = self.shared.runner.spawner.gone() => "the task that starts fork servers has exited; this is a bug",
        }
    }
}
