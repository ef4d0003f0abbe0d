//! Tests of the support code. Fault tests prove nothing unless their faults are really injected.

mod cpu;
mod daemon;
mod ledger;
mod postgres;
mod proxy;
mod template;
mod tools;
mod wait;
