//! A restarted daemon ends its predecessor's runs as soon as it has proof that their processes are gone, and only then.

use super::Check;
use super::model::Model;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::SECOND;
use crate::simulation::trace::{Row, State, clock};

pub const CHECKS: &[Check] = &[only_after_the_processes, promptly];

/// From the restart or the proof, whichever comes later.
const WITHIN: Time = 5 * SECOND;

fn only_after_the_processes(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.reason == "daemon_restarted") {
        let Some(execution) = model.execution(row) else { continue };
        let in_shim = model.stops(&row.id).filter(|stop| !stop.is_owed).map(|stop| stop.process.end);
        if in_shim.chain([execution.end]).any(|end| end > row.ended()) {
            model.report("released_too_early", format!("{} still had processes", row.name()));
        }
        if !model.trace.unattended.contains(&row.id)
            && !model.trace.proofs.iter().any(|proof| {
                proof.host == execution.host && (proof.life.start..=proof.life.end).contains(&execution.start)
            })
        {
            model.report("released_without_proof", format!("{} was ended by a successor", row.name()));
        }
    }
}

fn promptly(model: &Model<'_>) {
    for proof in &model.trace.proofs {
        let host = proof.host.as_str();
        let mut daemons = model.trace.periods.iter().filter(|it| it.of == host && matches!(it.state, State::Loaded(_)));
        let Some(restart) = daemons.find(|it| it.from > proof.life.end).map(|it| it.from) else { continue };
        let from = restart.max(proof.written);
        let faults = [State::Down, State::Cut, State::Degraded, State::Stopping, State::Upgrading, State::Suspended];
        if from + WITHIN > model.now || faults.iter().any(|state| model.was(host, *state, restart + 1, from + WITHIN)) {
            continue;
        }
        let is_left = |row: &&Row| {
            row.host.as_deref() == Some(host)
                && row.claimed.is_some_and(|claimed| proof.life.contains(&claimed))
                && row.ended() > from + WITHIN
                && model.always(&row.job, row.created, from, |job| !job.may_run_offline())
        };
        for row in model.rows().filter(is_left) {
            model.report("released_too_late", format!("{} could have been ended at {}", row.name(), clock(from)));
        }
    }
}
