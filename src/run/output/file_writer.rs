//! Manages the process that writes a run's output file as the job's user.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe;

use super::{LiveOutputs, Masker, OutputSource, Pump, ReaderSnapshot};
use crate::clock::BootInstant;
use crate::events;
use crate::fleet::HostName;
use crate::job::{OutputTo, ProcessSetup};
use crate::shim::{
    Child, ChildEvent, ChildSnapshot, Descriptors, Program, RunOptions, SpawnRequest, Spawner, WRITER_RUN_VARIABLE,
};

const START_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the writer may take for the remaining output after the job has ended.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// A running writer process. Dropping it kills the process, and unwritten output is lost.
#[derive(Debug)]
pub(in crate::run) struct FileWriter {
    source: OutputSource,
    child: Child,
    /// Logs the writer's own error messages as they occur, and the output that it could not write.
    errors: Option<Pump>,
}

/// The standard input of a [`FileWriter`], and the path that it writes to.
#[derive(Debug)]
pub(in crate::run) struct FileOutput {
    pub(super) path: PathBuf,
    pub(super) stdin: pipe::Sender,
}

/// The handover state of a [`FileWriter`].
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::run) struct WriterSnapshot {
    child: ChildSnapshot,
    errors: Option<ReaderSnapshot>,
}

impl FileWriter {
    /// Starts a writer if the job's output goes to a file. A failure is logged.
    pub(in crate::run) async fn start(
        spawner: &Spawner,
        host: &HostName,
        source: OutputSource,
    ) -> Option<(FileOutput, Self)> {
        let job = &source.assignment.job;
        let OutputTo::File(file) = &job.output else { return None };
        let path = source.assignment.output_path(host)?;
        let (user, group) = (job.process.user.clone(), job.process.group.clone());
        let request = SpawnRequest {
            program: Program::WriteFiles(path.clone(), file.keep),
            base_env: Vec::new(),
            env: vec![(WRITER_RUN_VARIABLE.to_owned(), source.assignment.run.to_string())],
            directory: Some("/".into()),
            setup: ProcessSetup { user, group, umask: job.process.umask, ..ProcessSetup::default() },
            // The writer exits when its input is closed or the daemon exits.
            deadline: BootInstant::NEVER,
            kill_grace: FLUSH_TIMEOUT,
            start_within: START_TIMEOUT,
            options: RunOptions::default(),
        };
        let spawned = spawner.spawn(&request, (BootInstant::now() + START_TIMEOUT).reached()).await;
        let mut child =
            spawned.inspect_err(|error| events::run_output_unwritten(source.label(), &error.to_string())).ok()?;
        let stdin = child.take_input()?;
        Some((FileOutput { path, stdin }, Self { source, child, errors: None }))
    }

    /// Starts reading what the writer returns, once `job` has started. It is stored unless the job's own `pump` stores
    /// everything.
    pub(in crate::run) fn watch(&mut self, job: &Child, pump: &Pump, outputs: &LiveOutputs) {
        let assignment = &self.source.assignment;
        let masker = Masker::new(Some(&assignment.job), job);
        let recorder = if pump.recorder().is_some() { None } else { outputs.recordings.start(assignment, true) };
        self.errors =
            self.child.take_output().map(|output| Pump::of_writer(output, self.source.clone(), masker, recorder));
    }

    pub(in crate::run) fn restore(
        spawner: &Spawner,
        snapshot: WriterSnapshot,
        source: OutputSource,
        outputs: &LiveOutputs,
        from: &mut Descriptors,
    ) -> io::Result<Self> {
        let child = spawner.adopt(&snapshot.child, from)?;
        let errors = snapshot
            .errors
            .map(|reader| Pump::restore(reader, source.clone(), outputs, Masker::default(), from))
            .transpose()?;
        Ok(Self { source, child, errors })
    }

    /// Returns `None` if the writer's shim is gone.
    pub(in crate::run) fn into_snapshot(self, to: &mut Descriptors) -> io::Result<Option<WriterSnapshot>> {
        let Some(child) = self.child.into_snapshot(to) else { return Ok(None) };
        let errors = self.errors.map(|pump| pump.into_snapshot(to)).transpose()?.flatten();
        Ok(Some(WriterSnapshot { child, errors }))
    }

    /// Pauses reading the writer's error messages. This is quick, because they only go to the log.
    pub(in crate::run) async fn pause(&mut self) {
        if let Some(errors) = &mut self.errors {
            errors.pause().await;
        }
    }

    pub(in crate::run) fn resume(&mut self) {
        if let Some(errors) = &mut self.errors {
            errors.resume();
        }
    }
}

/// Waits for a limited time until the writer, if there is one, has exited and its errors are logged, then drops it. Its
/// input must already be closed. Cancel safe: the writer continues and can be awaited again.
pub(in crate::run) async fn finish_writing(writer: &mut Option<FileWriter>) {
    let Some(FileWriter { source, child, errors }) = writer else { return };
    let exited = async { while !matches!(child.next().await, ChildEvent::Ended(_) | ChildEvent::Vanished) {} };
    let recorder = errors.as_ref().and_then(Pump::recorder);
    if tokio::time::timeout(FLUSH_TIMEOUT, exited).await.is_err() {
        events::run_output_unwritten(source.label(), "timed out waiting for the last writes");
    } else if let Some(errors) = errors.take() {
        errors.finish().await;
    }
    if let Some(recorder) = recorder {
        recorder.end(false);
    }
    *writer = None;
}
