//! What the tasks of a daemon share, and who writes and reads each of it.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::sync::{Notify, Semaphore, watch};
use tokio_util::task::TaskTracker;

use super::alone::KnownPauses;
use super::catch_up::Unsettled;
use super::claims::ClaimGates;
use super::crowd::Crowd;
use super::drains::KnownDrains;
use super::footing::Tokens;
use super::handover::PutBy;
use super::health::Health;
use super::held_off::HeldOff;
use super::in_force::Definitions;
use super::room::HeldLocks;
use super::site::{Peer, Site};
use super::time_zones::ZoneRules;
use super::token_record::TokenRecord;
use super::under_way::UnderWay;
use super::{FilesFit, Manager, Options, Plan};
use crate::clock::{DatabaseClock, Pulse};
use crate::events;
use crate::fleet::InstanceId;
use crate::lease::Keeper;
use crate::run::{Alone, Exhaustion, Handover, HostLocks, Notifier, Outputs, Runner, Stop, Stops};
use crate::shim::Spawner;
use crate::store::SharedStore;

/// What the tasks share.
#[derive(Debug)]
pub(super) struct Shared {
    /// This host.
    pub(super) site: Site,
    pub(super) instance: InstanceId,
    pub(super) options: Options,
    pub(super) store: SharedStore,
    pub(super) clock: Arc<DatabaseClock>,
    pub(super) runner: Runner,
    pub(super) manager: Arc<Manager>,
    /// Beaten by `beat`; read by `tick`, which feeds the watchdog.
    pub(super) beating: Pulse,
    /// Had by `beat` while one is under way; taken for good by whoever ends the daemon.
    pub(super) beat_turn: tokio::sync::Mutex<()>,
    /// Beaten by `tick`; read by `pinging`.
    pub(super) ticking: Pulse,
    pub(super) files_fit: FilesFit,
    pub(super) health: Health,
    pub(super) gates: ClaimGates,
    pub(super) tokens: Tokens,
    pub(super) unsettled: Unsettled,
    pub(super) zone_rules: ZoneRules,
    /// Written by whoever attends to triggers while the daemon comes to rest; taken by whoever goes on.
    pub(super) put_by: PutBy,
    /// Written by `tick`; read for the next version.
    pub(super) handed_out: watch::Sender<DateTime<Utc>>,
    /// Written by reloads; read by all.
    pub(super) plan: watch::Sender<Arc<Plan>>,
    /// The plan that the tables know of. Written when it is registered; read by catch-up, which would
    /// take an edited job for one that was neglected.
    pub(super) registered: watch::Sender<Arc<Plan>>,
    /// Written at the begin and by reloads; read by catch-up.
    pub(super) in_force: Mutex<Definitions>,
    /// Written by `beat`; read where ranks are computed, and by `vitals`.
    pub(super) live: watch::Sender<Vec<Peer>>,
    /// Whether a daemon of another version lives, which may not tell the others that runs wait. Written by `beat`; read by
    /// `listening`.
    pub(super) fleet_is_mixed: AtomicBool,
    /// Written by `drains`; read wherever a host is chosen.
    pub(super) drains: KnownDrains,
    pub(super) pauses: KnownPauses,
    /// Written by `tick`; read for the state in the log.
    pub(super) queued: watch::Sender<usize>,
    /// Written by the orders; read by all.
    pub(super) stop: watch::Sender<Stop>,
    /// A permit for each run.
    pub(super) room: Arc<Semaphore>,
    /// Written by whoever finds no room, and by `waiting`; read by `beat` and `vitals`.
    pub(super) crowd: Crowd,
    pub(super) under_way: UnderWay,
    pub(super) held_locks: HeldLocks,
    pub(super) held_off: HeldOff,
    /// Written by each run; read where a drain ends.
    pub(super) longest_grace: watch::Sender<Duration>,
    /// Notified when a run may have become free to take.
    pub(super) look_for_waiting: Notify,
    /// Notified when the time of a waiting run is over.
    pub(super) look_for_lost: Notify,
    /// Notified by `requests` when runs may need somebody to end them.
    pub(super) runs_are_stuck: Notify,
    /// Claims and runs.
    pub(super) tasks: TaskTracker,
}

/// What of a daemon is in memory only and outlives its version.
pub(super) struct Memory {
    pub(super) instance: InstanceId,
    pub(super) clock: DatabaseClock,
    pub(super) spawner: Spawner,
    pub(super) held_off: HeldOff,
}

impl Shared {
    pub(super) fn new(options: Options, store: SharedStore, plan: Arc<Plan>, memory: Memory) -> (Arc<Self>, Keeper) {
        let Memory { instance, clock, spawner, held_off } = memory;
        events::identify(&options.host, instance);
        events::count_jobs(plan.names());
        let keeper = Keeper::start(store.clone());
        let (clock, spawner) = (Arc::new(clock), Arc::new(spawner));
        let stop = watch::Sender::new(Stop::No);
        let runner = Runner {
            host: options.host.clone(),
            instance,
            store: store.clone(),
            keeper: keeper.handle(),
            notices: Notifier::new(options.host.clone(), store.clone(), spawner.clone()),
            spawner,
            exhaustion: Exhaustion::default(),
            stops: Stops::default(),
            outputs: Outputs::default(),
            clock: clock.clone(),
            stop: stop.subscribe(),
            handover: Handover::default(),
            host_locks: HostLocks::new(options.state_dir.as_deref()),
            alone: Alone::new(options.state_dir.as_deref()),
        };
        let tokens = Tokens::new(TokenRecord::new(options.state_dir.clone(), options.database.clone()));
        let shared = Shared {
            site: Site { host: options.host.clone(), labels: options.labels.clone() },
            instance,
            room: Arc::new(Semaphore::new(usize::try_from(options.max_running_jobs.max(1)).unwrap_or(1))),
            options,
            store,
            clock,
            runner,
            manager: Arc::new(Manager::from_environment()),
            beating: Pulse::new(),
            beat_turn: tokio::sync::Mutex::default(),
            ticking: Pulse::new(),
            files_fit: FilesFit::new(true),
            health: Health::new(),
            gates: ClaimGates::default(),
            tokens,
            unsettled: Unsettled::default(),
            zone_rules: ZoneRules::default(),
            put_by: PutBy::default(),
            handed_out: watch::Sender::new(DateTime::UNIX_EPOCH),
            plan: watch::Sender::new(plan.clone()),
            registered: watch::Sender::new(plan),
            in_force: Mutex::new(Definitions::new(DateTime::UNIX_EPOCH)),
            live: watch::Sender::new(Vec::new()),
            fleet_is_mixed: AtomicBool::new(true),
            drains: KnownDrains::default(),
            pauses: KnownPauses::default(),
            queued: watch::Sender::new(0),
            stop,
            crowd: Crowd::default(),
            under_way: UnderWay::default(),
            held_locks: HeldLocks::default(),
            held_off,
            longest_grace: watch::Sender::default(),
            look_for_waiting: Notify::new(),
            look_for_lost: Notify::new(),
            runs_are_stuck: Notify::new(),
            tasks: TaskTracker::new(),
        };
        (Arc::new(shared), keeper)
    }

    pub(super) fn in_force(&self) -> std::sync::MutexGuard<'_, Definitions> {
        self.in_force.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn plan(&self) -> Arc<Plan> {
        self.plan.borrow().clone()
    }

    /// How many runs are under way here.
    pub(super) fn running(&self) -> usize {
        let room = usize::try_from(self.options.max_running_jobs.max(1)).unwrap_or(1);
        room.saturating_sub(self.room.available_permits())
    }
}
