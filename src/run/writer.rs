use std::io;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::assignment::Assignment;
use super::output::FileOutput;
use super::pump::{CarriedReader, Pump};
use super::supervise::Runner;
use crate::clock::BootInstant;
use crate::events;
use crate::job::{OutputTo, ProcessSetup};
use crate::lock::FencingToken;
use crate::shim::{CarriedChild, Child, ChildEvent, Descriptors, Program, SpawnRequest};

/// How long the end of a job's files may take to be written, once the lock is free.
const LAST_BYTES: Duration = Duration::from_secs(10);

/// How long it may take to prepare itself.
const START_WITHIN: Duration = Duration::from_secs(10);

/// The process that writes a run's output to files, as the job's own user.
#[derive(Debug)]
pub(super) struct FileWriter {
    /// Whose.
    assignment: Arc<Assignment>,
    token: FencingToken,
    child: Child,
    /// Tells what it complains of while it does.
    complaints: Option<Pump>,
}

impl Runner {
    /// Starts the writer of a run, if its job writes to files. Without one its output is lost, which is said.
    pub(super) async fn start_writer(
        &self,
        assignment: &Arc<Assignment>,
        token: FencingToken,
    ) -> Option<(FileOutput, FileWriter)> {
        let OutputTo::File(file) = &assignment.job.output else { return None };
        let path = assignment.output_path(&self.host)?;
        let process = &assignment.job.process;
        let request = SpawnRequest {
            program: Program::WriteFiles(path.clone(), file.keep),
            base_env: Vec::new(),
            env: Vec::new(),
            directory: Some("/".into()),
            setup: ProcessSetup {
                user: process.user.clone(),
                group: process.group.clone(),
                umask: process.umask,
                ..ProcessSetup::default()
            },
            // It ends with its input, or with the daemon.
            deadline: BootInstant::NEVER,
            kill_grace: LAST_BYTES,
            start_within: START_WITHIN,
        };
        let within = BootInstant::now() + START_WITHIN;
        match self.spawner.spawn(&request, within.reached()).await {
            Ok(mut child) => {
                let stdin = child.take_input()?;
                let complaints = child.take_output();
                let complaints = complaints.map(|output| Pump::for_complaints(output, assignment, token));
                let writer = FileWriter { assignment: assignment.clone(), token, child, complaints };
                Some((FileOutput { path, stdin }, writer))
            }
            Err(error) => {
                events::run_output_unwritten(assignment.label(Some(token)), &error.to_string());
                None
            }
        }
    }
}

/// A writer on its way to the program that comes after this one.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct CarriedWriter {
    child: CarriedChild,
    complaints: Option<CarriedReader>,
}

impl FileWriter {
    /// Takes on the writer that the program before this one has left.
    ///
    /// # Errors
    /// A descriptor was not handed over.
    pub(super) fn again(
        runner: &Runner,
        carried: CarriedWriter,
        assignment: &Arc<Assignment>,
        token: FencingToken,
        from: &mut Descriptors,
    ) -> io::Result<Self> {
        let child = runner.spawner.adopt(&carried.child, from)?;
        let complaints = carried.complaints.map(|reader| Pump::again(reader, assignment, token, from)).transpose()?;
        Ok(Self { assignment: assignment.clone(), token, child, complaints })
    }

    /// What the next program goes on with; `None` if its shim is gone.
    ///
    /// # Errors
    /// A pipe can't be taken out of this runtime.
    pub(super) fn leave(self, to: &mut Descriptors) -> io::Result<Option<CarriedWriter>> {
        let Some(child) = self.child.leave(to) else { return Ok(None) };
        let complaints = self.complaints.map(|pump| pump.leave(to)).transpose()?.flatten();
        Ok(Some(CarriedWriter { child, complaints }))
    }

    /// Hears no complaint any more. Nothing but the log takes them, so that is soon.
    pub(super) async fn rest(&mut self) {
        if let Some(complaints) = &mut self.complaints {
            complaints.rested(true).await;
        }
    }

    /// Hears complaints again.
    pub(super) fn read_on(&mut self) {
        if let Some(complaints) = &mut self.complaints {
            complaints.read_on();
        }
    }

    /// Waits until all is written, and all that it complains of is told; call it when its input is closed.
    async fn finish(&mut self) {
        let ended = async { while !matches!(self.child.next().await, ChildEvent::Ended(_) | ChildEvent::Vanished) {} };
        let in_time = tokio::time::timeout(LAST_BYTES, ended).await.is_ok();
        if !in_time {
            events::run_output_unwritten(
                self.assignment.label(Some(self.token)),
                "timed out waiting for the last writes",
            );
            return;
        }
        if let Some(complaints) = self.complaints.take() {
            complaints.finish().await;
        }
    }
}

/// Waits, not for long, until the files of an attempt that is over are written, if it has any. Dropped with its writer,
/// what is not written by then is lost.
///
/// # Cancel safety
/// Safe: they go on being written, and can be waited for again.
pub(super) async fn finish_writing(writer: &mut Option<FileWriter>) {
    if let Some(unfinished) = writer {
        unfinished.finish().await;
        *writer = None;
    }
}
