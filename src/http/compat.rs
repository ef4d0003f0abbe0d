//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::HandoverSocket as LeftOpen;
pub use super::MetricsCache as Tables;
pub use super::PageData as Pages;
pub use super::ServerStopReason as End;
pub use super::validate_lock_body as refusals;

#[doc(hidden)]
#[rustfmt::skip]
impl super::Access {
    pub fn asks_for_a_token(&self) -> bool { self.has_token_file() }
    pub fn of_token(&self, token: &str) -> Option<crate::config::HttpScope> { self.token_scope(token) }
    pub fn of_peer(&self, peer: super::auth::Peer) -> Option<crate::config::HttpScope> { self.peer_scope(peer) }
}
