//! How runs wait, and how a wait ends. Pure. `docs/internals/run-rules.md` has the rules.
//!
//! The [`policy`] gives a run its deadline when it begins to wait. From then on, only [`decide`] says what becomes of
//! it, from the [`facts`] at that moment. The exceptions have a cause of their own: an operator cancels the run, a newer
//! trigger replaces it, or the job [has declined it](after_decline) and no host is left.

mod decision;
mod facts;
mod policy;

pub(crate) use decision::{
    Decision, DropCause, HoldCause, Promotion, Terms, after_decline, decide, decline_deadline, holding_blackout,
    is_held_by_blackouts,
};
pub(crate) use facts::{
    AtDeadline, Blocker, Definition, PauseSpan, QueueEntry, RemainingHosts, SwitchedOff, WaitFacts, later, next_due,
};
pub(crate) use policy::{Cause, OWED_WAIT, Wait, WaitPolicy};
