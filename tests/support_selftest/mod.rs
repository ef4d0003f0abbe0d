//! The support code of the tests, tested: a fault that is not injected proves nothing.

mod daemon;
mod ledger;
mod postgres;
mod proxy;
mod wait;
