//! Benchmarks of whole daemons: start lateness, a crash in a burst, idle cost, lock handover, long queues, manual
//! triggers, masking, and the load that many hosts put on one database.
//!
//! ```sh
//! cargo bench --bench daemons [lateness | crash | idle | handover | queues | manual | masking | hosts | scale]...
//! ```
//! Except for `crash`, `handover`, `manual` and `scale`, PostgreSQL runs without fsync, so that the results do not
//! depend on the disk.
#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]
#![allow(clippy::disallowed_methods, reason = "what is measured is a while in which the bench does nothing")]

#[path = "../compare/mod.rs"]
mod compare;
mod crash;
mod handover;
mod hosts;
mod idle;
mod lateness;
mod manual;
mod masking;
mod queues;
mod scale;
mod server;
#[path = "../../tests/support/mod.rs"]
mod support;

/// A debug build runs a minimal version of each benchmark, only to check that it works.
const IS_SMOKE_TEST: bool = cfg!(debug_assertions);

fn main() {
    let chosen: Vec<String> = std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let parts: [(&str, fn()); 9] = [
        ("lateness", lateness::measure),
        ("crash", crash::measure),
        ("idle", idle::measure),
        ("handover", handover::measure),
        ("queues", queues::measure),
        ("manual", manual::measure),
        ("masking", masking::measure),
        ("hosts", hosts::claims),
        ("scale", scale::measure),
    ];
    for (name, measure) in parts {
        if chosen.is_empty() || chosen.iter().any(|chosen| chosen == name) {
            measure();
        }
    }
}
