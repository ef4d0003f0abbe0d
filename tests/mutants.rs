//! Mutation tests: each removes one protocol rule and checks that another test or the chaos self-test notices.
//!
//! | Module | Form | Checks |
//! |---|---|---|
//! | [`postgres`], [`sqlite`] | short | A case of `tests/store` fails, so the mutated SQL is executed. |
//! | [`rust`] | short | The mutated Rust code exists outside comments and tests. |
//! | [`chaos`] | long | `cronlatch selftest --chaos`, or a process test, reports the broken guarantee. |
//! | [`rules`] | long | A saved scenario of the simulator reports the broken rule for runs, or the product alerts on dropped triggers. |
//! | [`batches`] | long | The case for a guard of a batch statement fails without that guard. |
//! | [`races`] | long | The racing store test reports the invariant that a missing lock breaks. |
//!
//! The last three also have a short test, which fails if the text that a mutant edits no longer exists.
//!
//! A mutant is a copy of a built program with some bytes replaced, so the product has no hook for it. SQL mutants need
//! no build, and the Rust mutants share one.
//!
//! If a mutant survives, either its detector is too weak or the rule has a second safeguard, which the mutant must then
//! remove too. One rule has no mutant: a deadline counts from when the request was sent. Removing it has no visible
//! effect, because a response that takes longer than the margin is discarded. The model in `tests/protocol` covers it.

mod batches;
mod chaos;
mod postgres;
mod program;
mod races;
mod rules;
mod rust;
mod sql;
mod sqlite;

pub use rules::scenarios_of_postgres_mutants;

fn root() -> &'static std::path::Path {
    std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
}
