//! What every history with `on_stop` must satisfy, and the states that some history must reach.

use stateright::Property;

use super::Cleanups;
use super::history::State;
use super::host::{Phase, Purpose, Task};

/// Returns the `on_stop` commands that are running beside the job's processes of another run.
fn intruders(state: &State) -> impl Iterator<Item = Task> {
    state.tasks_in(Phase::Stopping).filter(|stop| state.tasks_in(Phase::Running).any(|job| job.run != stop.run))
}

pub(super) fn all() -> Vec<Property<Cleanups>> {
    vec![
        Property::always("no two jobs run under one lock", |_, state: &State| {
            state.tasks_in(Phase::Running).count() <= 1
        }),
        Property::always("external work overlaps only if it is out of reach", |_, state: &State| {
            state.work.iter().flatten().filter(|work| !work.is_out_of_reach).count() <= 1
        }),
        Property::always("all external work has a row", |_, state: &State| {
            state.work.iter().zip(state.tables.rows).all(|(work, row)| work.is_none() || row.is_some())
        }),
        Property::always("only the own host's owed cleanup runs during another run", |_, state: &State| {
            intruders(state).all(|stop| stop.purpose == Purpose::OwnCleanup)
        }),
        Property::sometimes("a host cleans up during another run", |_, state: &State| {
            intruders(state).next().is_some()
        }),
        Property::sometimes("a restarted daemon releases a lock", |_, state: &State| state.has_released_early),
        Property::sometimes("a run follows another host's cleanup", |_, state: &State| {
            state.tables.rows.iter().flatten().any(|row| row.is_for_own_host)
                && state.tasks_in(Phase::Running).next().is_some()
        }),
        Property::sometimes("an owed cleanup fails", |_, state: &State| {
            state.tasks_in(Phase::Failed).any(|task| task.purpose != Purpose::Run)
        }),
        Property::sometimes("external work overlaps", |_, state: &State| state.work.iter().all(Option::is_some)),
    ]
}
