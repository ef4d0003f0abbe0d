//! Passes a run to the next daemon version: `detach`, `into_snapshot`, then `restore` and `resume` in the new binary.

use std::io;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::clock::BootInstant;
use crate::lock::FencingToken;
use crate::run::output::Masker;
use crate::run::output::{FileWriter, OutputSource, Pump, ReaderSnapshot, WriterSnapshot};
use crate::run::supervisor::{JobProcess, RunContext};
use crate::run::{Assignment, HostLockGuard, RunHost, Runner, SupervisionOutcome};
use crate::shim::{ChildSnapshot, DescriptorNumber, Descriptors};

/// A running job that no task supervises. Its lease is not renewed and its output is not read, but its shim still
/// enforces the deadline. Dropping it kills the job.
#[derive(Debug)]
pub struct DetachedRun {
    assignment: Assignment,
    token: FencingToken,
    /// The lock is certainly held until this time.
    valid_until: BootInstant,
    held_since: BootInstant,
    start_ping_sent: bool,
    /// When the current attempt began.
    began: BootInstant,
    process: JobProcess,
    writer: Option<FileWriter>,
    host_lock: Option<HostLockGuard>,
}

/// The serialized form of a [`DetachedRun`].
#[derive(Debug, Serialize, Deserialize)]
pub struct RunSnapshot {
    assignment: Assignment,
    token: FencingToken,
    valid_until: BootInstant,
    held_since: BootInstant,
    start_ping_sent: bool,
    began: BootInstant,
    child: ChildSnapshot,
    /// `None` if there is no output left to read.
    reader: Option<ReaderSnapshot>,
    started_at: DateTime<Utc>,
    started: BootInstant,
    start_recorded: bool,
    writer: Option<WriterSnapshot>,
    host_lock: Option<DescriptorNumber>,
}

impl DetachedRun {
    /// Returns the run's assignment.
    pub fn assignment(&self) -> &Assignment {
        &self.assignment
    }

    /// Converts the run for the next version and moves its file descriptors into `to`. Returns `None` if the shim is
    /// gone, because the result could then never be reported.
    ///
    /// # Errors
    /// Fails if a descriptor cannot be deregistered from the runtime.
    pub fn into_snapshot(self, to: &mut Descriptors) -> io::Result<Option<RunSnapshot>> {
        let JobProcess { child, pump, started_at, started, start_recorded } = self.process;
        let Some(child) = child.into_snapshot(to) else { return Ok(None) };
        Ok(Some(RunSnapshot {
            assignment: self.assignment,
            token: self.token,
            valid_until: self.valid_until,
            held_since: self.held_since,
            start_ping_sent: self.start_ping_sent,
            began: self.began,
            child,
            reader: pump.map(|pump| pump.into_snapshot(to)).transpose()?.flatten(),
            started_at,
            started,
            start_recorded,
            writer: self.writer.map(|writer| writer.into_snapshot(to)).transpose()?.flatten(),
            host_lock: self.host_lock.map(|guard| to.keep(guard.0)),
        }))
    }
}

impl RunSnapshot {
    /// Returns the run's assignment, which is available even if the run cannot be restored.
    pub fn assignment(&self) -> &Assignment {
        &self.assignment
    }
}

impl Runner {
    /// Detaches a run whose output is paused. If the upgrade is aborted meanwhile, resumes the run instead.
    pub(in crate::run) async fn detach(
        &self,
        assignment: Assignment,
        context: RunContext,
        process: JobProcess,
        began: BootInstant,
    ) -> SupervisionOutcome {
        let RunContext { lease, token, held_since, start_ping_sent, mut writer, host_lock, host, .. } = context;
        if let Some(writer) = &mut writer {
            writer.pause().await;
        }
        let valid_until = lease.stop().await.deadline.valid_until(&assignment.job.timing);
        let run = DetachedRun {
            assignment,
            token,
            valid_until,
            held_since,
            start_ping_sent,
            began,
            process,
            writer,
            host_lock,
        };
        match self.handover.deposit(run) {
            None => SupervisionOutcome::LetGo,
            Some(run) => Box::pin(self.resume(host, *run)).await,
        }
    }

    /// Rebuilds a run from the snapshot and descriptors that the previous version left.
    ///
    /// # Errors
    /// Fails if a descriptor was not inherited. The shim then stops the job by itself, at the latest when `from` is
    /// dropped.
    pub fn restore(&self, run: RunSnapshot, from: &mut Descriptors) -> io::Result<DetachedRun> {
        let RunSnapshot { token, started_at, started, start_recorded, .. } = run;
        let assignment = run.assignment;
        let source = || OutputSource::new(&assignment, token);
        let child = self.spawner.adopt(&run.child, from)?;
        let masker = Masker::new(Some(&assignment.job), &child);
        let pump = run.reader.map(|reader| Pump::restore(reader, source(), &self.outputs, masker, from)).transpose()?;
        let writer = run
            .writer
            .map(|writer| FileWriter::restore(&self.spawner, writer, source(), &self.outputs, from))
            .transpose()?;
        Ok(DetachedRun {
            assignment,
            token,
            valid_until: run.valid_until,
            held_since: run.held_since,
            start_ping_sent: run.start_ping_sent,
            began: run.began,
            process: JobProcess { child, pump, started_at, started, start_recorded },
            writer,
            host_lock: run.host_lock.map(|number| from.take(number)).transpose()?.map(HostLockGuard),
        })
    }

    /// Supervises a detached run of the daemon `host` until it ends. Not cancel safe; see [`Self::supervise`].
    pub(crate) async fn resume(&self, host: Option<Arc<dyn RunHost>>, run: DetachedRun) -> SupervisionOutcome {
        let DetachedRun { assignment, token, held_since, start_ping_sent, process, mut writer, host_lock, .. } = run;
        let cancel = self.stops.register(assignment.run);
        let lease = assignment.start_renewing(&self.renewer, token, run.valid_until).await;
        if let Some(writer) = &mut writer {
            writer.resume();
        }
        // The last renewal before the run was detached may not have reached the shim.
        process.child.move_deadline(lease.watch().borrow().deadline().kill_at);
        let context = RunContext {
            lease,
            token,
            held_since,
            start_ping_sent,
            writer,
            host_lock,
            host,
            wait: None,
            is_adoption_in_doubt: false,
        };
        self.run_attempts(assignment, context, cancel, Some((process, run.began))).await
    }
}
