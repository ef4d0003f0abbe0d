//! What a daemon leaves to its next version: the same process and instance, so no row changes hands.

use std::io;
use std::os::fd::OwnedFd;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use super::held_off::CarriedHeldOff;
use super::in_force::CarriedDefinitions;
use super::queue::Due;
use super::{Plan, Shared};
use crate::clock::{BootInstant, CarriedClock};
use crate::events;
use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::run::{Carried, CarriedRun};
use crate::shim::{CarriedSpawner, Descriptors, Legacy, Number, Successor};

/// The version of [`State`], to be raised whenever an older or a newer daemon could not read it: they refuse to take
/// over from one another, and are restarted as ever.
pub const STATE_VERSION: u32 = 1;

/// What is in the memory of a daemon and in no table.
#[derive(Debug, Serialize, Deserialize)]
pub struct State {
    /// Which version has left it, and when the upgrade began; `None` if the program stays the same, for the next one
    /// could not be executed.
    pub(super) from: Option<String>,
    pub(super) since: BootInstant,
    pub(super) host: HostName,
    pub(super) instance: InstanceId,
    pub(super) clock: CarriedClock,
    /// Every trigger that was due by then was handed out or passed over.
    pub(super) handed_out: DateTime<Utc>,
    /// Triggers that were handed out and are not claimed.
    pub(super) put_by: Vec<CarriedDue>,
    /// Jobs of which some trigger may have no row.
    pub(super) unsettled: Vec<JobName>,
    pub(super) definitions: CarriedDefinitions,
    pub(super) held_off: CarriedHeldOff,
    pub(super) spawner: CarriedSpawner,
    pub(super) runs: Vec<CarriedRun>,
    /// The socket for requests, by where it listens.
    #[serde(default)]
    door: Option<(String, Number)>,
}

/// A trigger that waits, by the name of its job.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct CarriedDue {
    job: JobName,
    /// What its definition hashes to.
    digest: String,
    at: DateTime<Utc>,
}

/// A daemon that has let go of everything, and what it becomes.
#[derive(Debug)]
pub struct Departure {
    successor: Successor,
    legacy: Legacy<State>,
}

impl Departure {
    /// Leaves the socket on which requests are answered, so that whoever connects meanwhile waits.
    pub fn leave_door(&mut self, listen: String, socket: OwnedFd) {
        self.legacy.told.door = Some((listen, self.legacy.descriptors.keep(socket)));
    }

    /// What is needed to go on, if it does not come to that.
    pub fn stay(mut self) -> Legacy<State> {
        self.legacy.told.from = None;
        self.legacy
    }

    /// Executes the next version in this process. Returns only if that fails: with why, and all that is needed to go on.
    pub fn take_over(self) -> (io::Error, Legacy<State>) {
        (self.successor.take_over(&self.legacy), self.stay())
    }
}

impl Legacy<State> {
    /// The socket on which the version before has answered requests, and where it listens.
    pub fn take_door(&mut self) -> Option<(String, OwnedFd)> {
        let (listen, number) = self.told.door.take()?;
        // It was open when this program began, like all others.
        Some((listen, self.descriptors.take(number).ok()?))
    }
}

impl Shared {
    /// Writes down what the next version needs, once nothing is under way any more.
    pub(super) fn depart(&self, successor: Successor, since: BootInstant, mut spawner: LeftSpawner) -> Departure {
        let runs =
            self.runner.handover.take().into_iter().filter_map(|run| leave(run, &mut spawner.descriptors)).collect();
        let plan = self.plan();
        let state = State {
            from: Some(env!("CARGO_PKG_VERSION").to_owned()),
            since,
            host: self.site.host.clone(),
            instance: self.instance,
            clock: self.clock.carried(),
            handed_out: *self.handed_out.borrow(),
            put_by: self.put_by.take().into_iter().filter_map(|due| CarriedDue::of(&due, &plan)).collect(),
            unsettled: self.unsettled.known(),
            definitions: self.in_force().carried(&plan),
            held_off: self.held_off.carried(),
            spawner: spawner.carried,
            runs,
            door: None,
        };
        Departure { successor, legacy: Legacy { told: state, descriptors: spawner.descriptors } }
    }

    /// What of the spawner goes to the next version: written down first, for it alone may fail.
    pub(super) fn leave_spawner(&self) -> io::Result<LeftSpawner> {
        let mut descriptors = Descriptors::default();
        let carried = self.runner.spawner.leave(&mut descriptors)?;
        Ok(LeftSpawner { carried, descriptors })
    }

    /// Takes on the runs that the version before has left, and gives how many there were.
    pub(super) fn take_on(self: &std::sync::Arc<Self>, runs: Vec<CarriedRun>, mut from: Descriptors) -> usize {
        let count = runs.len();
        for run in runs {
            let (trigger, id) = (run.assignment().trigger.clone(), run.assignment().run);
            match self.runner.take_on(run, &mut from) {
                Ok(carried) => self.resume(carried),
                // Its shim ends it, and its lock runs out.
                Err(error) => tracing::error!(
                    run = %id,
                    "Cannot adopt the run of job {trigger} after the upgrade. The job will be stopped and its lock \
                     will expire. Cause: {error}"
                ),
            }
        }
        count
    }
}

/// See [`Shared::leave_spawner`].
#[derive(Debug)]
pub(super) struct LeftSpawner {
    carried: CarriedSpawner,
    descriptors: Descriptors,
}

fn leave(run: Carried, to: &mut Descriptors) -> Option<CarriedRun> {
    let assignment = run.assignment().clone();
    match run.leave(to) {
        Ok(Some(run)) => return Some(run),
        Ok(None) => tracing::error!(
            run = %assignment.run,
            "Cannot hand over the run of job {} because its shim has exited. Its lock will expire.",
            assignment.trigger
        ),
        Err(error) => tracing::error!(
            run = %assignment.run,
            "Cannot hand over the run of job {} to the new version, so it will be stopped: {error}",
            assignment.trigger
        ),
    }
    None
}

impl CarriedDue {
    fn of(due: &Due, plan: &Plan) -> Option<Self> {
        let digest = plan.digest_of(&due.job.name)?.to_owned();
        Some(Self { job: due.job.name.clone(), digest, at: due.at })
    }
}

/// The triggers that can be attended to by a plan; of the other jobs, which were edited, their names.
pub(super) fn sorted(put_by: Vec<CarriedDue>, plan: &Plan) -> (Vec<Due>, Vec<JobName>) {
    let (mut due, mut edited) = (Vec::new(), Vec::new());
    for CarriedDue { job, digest, at } in put_by {
        match plan.get(&job) {
            Some(known) if plan.digest_of(&job) == Some(&digest) => due.push(Due { job: known.clone(), at }),
            _ => edited.push(job),
        }
    }
    (due, edited)
}

/// Triggers that wait for the daemon to go on. Written by whoever attends to them.
#[derive(Debug, Default)]
pub(super) struct PutBy(std::sync::Mutex<Vec<Due>>);

impl PutBy {
    pub(super) fn add(&self, due: impl IntoIterator<Item = Due>) {
        self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner).extend(due);
    }

    pub(super) fn take(&self) -> Vec<Due> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner))
    }
}

/// Says that the daemon goes on as its next version.
pub(super) fn say_upgraded(from: &str, since: BootInstant, runs: usize) {
    events::daemon_upgraded(from, env!("CARGO_PKG_VERSION"), runs, BootInstant::now().since(since));
}
