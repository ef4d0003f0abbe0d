//! Reads a run's stored output for its page.

use std::time::Duration;

use tokio::time::timeout;

use crate::run::Transcript;
use crate::store::Store;
use crate::trigger::RunId;

/// The most stored output that a page loads at once, and how long the database may take for it.
pub const MAX_OUTPUT_TEXT: usize = 2 << 20;
pub const OUTPUT_TIMEOUT: Duration = Duration::from_secs(3);

/// Reads the stored output after the position of `transcript`. Returns `None` if the database does not answer.
pub async fn read_stored_output(store: &Store, run: RunId, transcript: &mut Transcript) -> Option<String> {
    let read = async {
        let (mut text, mut is_cut) = (String::new(), false);
        loop {
            let has_more = transcript.read(store, run).await.ok()?;
            text += &transcript.take_text();
            is_cut |= keep_end(&mut text, MAX_OUTPUT_TEXT);
            if !has_more {
                let notice = "[... download the output to see what is omitted here ...]\n";
                return Some(if is_cut { format!("{notice}{text}") } else { text });
            }
        }
    };
    timeout(OUTPUT_TIMEOUT, read).await.ok().flatten()
}

/// Shortens `text` to at most `limit` bytes, and returns whether it was longer. The rest starts with a line if one is
/// near, and otherwise with an escape sequence, rather than within one.
fn keep_end(text: &mut String, limit: usize) -> bool {
    const NEAR: usize = 1024;
    let cut = text.ceil_char_boundary(text.len().saturating_sub(limit));
    if cut > 0 {
        let find = |wanted: u8| text[cut..].bytes().take(NEAR).position(|byte| byte == wanted);
        let skipped = find(b'\n').map(|at| at + 1).or_else(|| find(0x1b)).unwrap_or(0);
        text.drain(..cut + skipped);
    }
    cut > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_leaves_no_part_of_a_sequence() {
        for (text, limit, rest) in [("\x1b[31ma\nb", 6, "b"), ("\x1b[31ma\x1b[mb", 7, "\x1b[mb"), ("éé", 3, "é")] {
            let mut text = text.to_owned();
            assert!(keep_end(&mut text, limit));
            assert_eq!(text, rest);
            assert!(!keep_end(&mut text, limit));
        }
    }
}
