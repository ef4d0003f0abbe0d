//! Evidence that a grant was committed, and the result of checking that the database still has it.

use ring::digest::{SHA256, digest};

use crate::lock::{FencingToken, Owner};

/// Identifies one committed grant. The token alone does not, because a server that lost the grant can draw it again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Receipt {
    pub(crate) token: FencingToken,
    /// The first 60 bits of the owner's SHA-256, as `cronlatch_log_grant` computes them.
    pub(crate) owner_hash: i64,
}

impl Receipt {
    pub(crate) fn new(token: FencingToken, owner: &Owner) -> Self {
        let hash = digest(&SHA256, owner.reveal().as_bytes());
        let first = hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
        Self { token, owner_hash: (u64::from_be_bytes(*first) >> 4).cast_signed() }
    }
}

/// The database's answer about a set of receipts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Audit {
    /// Whether the grant of at least one receipt is missing.
    pub(crate) has_lost: bool,
    /// The committed grant with the highest token.
    pub(crate) newest: Option<Receipt>,
    /// The position of the token sequence, which includes uncommitted draws.
    pub(crate) drawn: FencingToken,
}
