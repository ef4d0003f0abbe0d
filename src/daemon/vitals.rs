use std::sync::{Arc, Weak};

use super::Shared;
use crate::clock::Pulse;
use crate::metrics::HostState;

/// How a daemon fares: whether the loops that must not stop go on, and what it is at. Clones are the same.
#[derive(Clone, Debug)]
pub struct Vitals {
    ticking: Pulse,
    beating: Pulse,
    renewing: Pulse,
    /// Whoever asks keeps nothing of a daemon that has ended.
    shared: Weak<Shared>,
}

impl Vitals {
    pub(super) fn of(shared: &Arc<Shared>) -> Self {
        Self {
            ticking: shared.ticking.clone(),
            beating: shared.beating.clone(),
            renewing: shared.runner.keeper.pulse().clone(),
            shared: Arc::downgrade(shared),
        }
    }

    /// Which one has stopped, if one has.
    pub fn stopped(&self) -> Option<&'static str> {
        [
            (&self.ticking, "the scheduler loop"),
            (&self.beating, "the host heartbeat"),
            (&self.renewing, "the lease renewal loop"),
        ]
        .into_iter()
        .find_map(|(pulse, what)| pulse.has_stopped().then_some(what))
    }

    /// What it is at, without asking the database; `None` once it has ended.
    pub fn state(&self) -> Option<HostState> {
        self.shared.upgrade().map(|shared| shared.state())
    }
}

impl Shared {
    fn state(&self) -> HostState {
        HostState {
            jobs: self.plan().len(),
            is_config_valid: self.files_fit.get(),
            running_jobs: self.running(),
            max_running_jobs: self.options.max_running_jobs,
            waiting_triggers: self.crowd.triggers(),
            waiting_runs: self.crowd.runs(),
            live_daemons: self.live().len(),
            is_database_up: self.health.is_reachable(),
            is_database_behind: self.tokens.is_behind(),
            clock_offset: self.clock.offset().map(|offset| offset.as_seconds_f64()),
        }
    }
}
