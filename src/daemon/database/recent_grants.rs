//! The grants that this host saw most recently, and their format in the token record.
//!
//! A failover or a restore loses a suffix of the commit order, so checking the grant that committed last would be enough.
//! Concurrent grants commit in a different order than their tokens and their answers, so several are kept.

use std::collections::VecDeque;

use crate::lock::FencingToken;
use crate::store::Receipt;

/// More than the transactions that one daemon has in flight.
const CAPACITY: usize = 64;

/// The length of an encoded receipt. It divides the sector size, so a torn write cannot mix two receipts.
pub(super) const LINE: usize = 32;

/// Oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Receipts(VecDeque<Receipt>);

impl Receipts {
    /// Adds a receipt, evicting the oldest if necessary. Returns whether it is new.
    pub(super) fn add(&mut self, receipt: Receipt) -> bool {
        if self.0.contains(&receipt) {
            return false;
        }
        if self.0.len() == CAPACITY {
            self.0.pop_front();
        }
        self.0.push_back(receipt);
        true
    }

    pub(super) fn merge(&mut self, newer: &Self) {
        for receipt in &newer.0 {
            self.add(*receipt);
        }
    }

    pub(super) fn to_vec(&self) -> Vec<Receipt> {
        self.0.iter().copied().collect()
    }

    /// One line for each receipt: 16 hexadecimal digits of the token, then 15 of the hash.
    pub(super) fn encode(&self) -> String {
        self.0.iter().map(|receipt| format!("{:016x}{:015x}\n", receipt.token.get(), receipt.owner_hash)).collect()
    }

    /// Skips lines that are not receipts, such as padding.
    pub(super) fn decode<'a>(lines: impl Iterator<Item = &'a str>) -> Self {
        let mut receipts = Self::default();
        for receipt in lines.filter_map(decode_line) {
            receipts.add(receipt);
        }
        receipts
    }
}

fn decode_line(line: &str) -> Option<Receipt> {
    let (token, hash) = line.split_at_checked(16).filter(|_| line.len() == LINE - 1)?;
    let number = |digits| i64::from_str_radix(digits, 16).ok();
    Some(Receipt { token: FencingToken::new(number(token)?), owner_hash: number(hash)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receipt(token: i64) -> Receipt {
        Receipt { token: FencingToken::new(token), owner_hash: (1 << 60) - 1 }
    }

    #[test]
    fn eviction_follows_arrival_rather_than_token_order() {
        let mut receipts = Receipts::default();
        assert!((2..200).chain([1]).all(|token| receipts.add(receipt(token))));
        assert!(!receipts.add(receipt(1)));
        let kept = receipts.to_vec();
        assert_eq!((kept.len(), &kept[CAPACITY - 2..]), (CAPACITY, &[receipt(199), receipt(1)][..]));
    }

    #[test]
    fn decoding_skips_padding_and_damaged_lines() {
        let receipts = Receipts([receipt(1), receipt(i64::MAX)].into());
        assert_eq!(receipts.encode().len(), 2 * LINE);
        let text = format!("\n\n{}00000000000000070\n{}", receipts.encode(), "\0".repeat(LINE - 1));
        assert_eq!(Receipts::decode(text.lines()), receipts);
    }
}
