//! Generates new inputs by mutating a corpus.

use std::ops::Range;

use fastrand::Rng;

/// The maximum input length in bytes. Each parser has its own limit, which may be lower or higher.
pub const MAX_INPUT_LEN: usize = 64 * 1024;

/// Tokens that often break parsers of any format.
const EDGE_CASES: [&str; 40] = [
    "0",
    "-1",
    "1e309",
    "4294967296",
    "9223372036854775807",
    "-9223372036854775808",
    "18446744073709551616",
    "99999999999999999999999999999999999999",
    "0.1",
    "NaN",
    "\0",
    "\r",
    "\n",
    "\r\n",
    "\t",
    " ",
    "\\",
    "\\u0000",
    "\\ud800",
    "\u{feff}",
    "\u{202e}",
    "\u{1f980}",
    "e\u{301}",
    "ß",
    "İ",
    "\"",
    "'",
    "\"\"\"",
    "%",
    "%00",
    "$",
    "#",
    ",",
    ":",
    "/",
    "..",
    "{",
    "[",
    "null",
    "true",
];

/// Picks an input from the corpus and applies 1 to 16 mutations. `words` are tokens that the parser recognizes.
pub fn mutated(random: &mut Rng, corpus: &[Vec<u8>], words: &[&str]) -> Vec<u8> {
    let mut bytes = choose(random, corpus).clone();
    for _ in 0..1 << random.u32(..5) {
        mutate_once(random, &mut bytes, corpus, words);
    }
    bytes.truncate(MAX_INPUT_LEN);
    bytes
}

fn mutate_once(random: &mut Rng, bytes: &mut Vec<u8>, corpus: &[Vec<u8>], words: &[&str]) {
    let at = random.usize(..=bytes.len());
    match random.u8(..16) {
        0 => drop(bytes.splice(at..at, [random.u8(..)])),
        1 if at < bytes.len() => bytes[at] ^= 1 << random.u8(..8),
        2 => drop(bytes.drain(random_range(random, bytes))),
        3 => repeat_range(random, bytes),
        4 | 5 => {
            let other = choose(random, corpus);
            let part = other[random_range(random, other)].to_vec();
            bytes.splice(random_range(random, bytes), part);
        }
        6 => drop(bytes.splice(at..at, word(random, words).bytes())),
        7 => move_line(random, bytes),
        // Replace a whole word or number, so that the surrounding syntax stays intact.
        _ => drop(bytes.splice(word_at(bytes, at), word(random, words).bytes())),
    }
}

fn choose<'a, T>(random: &mut Rng, items: &'a [T]) -> &'a T {
    &items[random.usize(..items.len())]
}

fn word<'a>(random: &mut Rng, words: &[&'a str]) -> &'a str {
    let from = if random.u8(..4) == 0 { &EDGE_CASES } else { words };
    from[random.usize(..from.len())]
}

/// Returns a random range, biased towards short ones.
fn random_range(random: &mut Rng, bytes: &[u8]) -> Range<usize> {
    let from = random.usize(..=bytes.len());
    let longest = (bytes.len() - from) >> random.u32(..8);
    from..from + random.usize(..=longest)
}

/// Repeats a random range a few times or, rarely, often enough to produce deep nesting or a long input.
fn repeat_range(random: &mut Rng, bytes: &mut Vec<u8>) {
    let part = bytes[random_range(random, bytes)].to_vec();
    let times = if random.u8(..32) == 0 { MAX_INPUT_LEN / (part.len() + 1) } else { random.usize(1..4) };
    let at = random.usize(..=bytes.len());
    bytes.splice(at..at, part.repeat(times));
}

/// Moves a random line to a random position.
fn move_line(random: &mut Rng, bytes: &mut Vec<u8>) {
    let mut lines: Vec<_> = bytes.split_inclusive(|byte| *byte == b'\n').collect();
    if lines.len() > 1 {
        let line = lines.remove(random.usize(..lines.len()));
        lines.insert(random.usize(..=lines.len()), line);
        *bytes = lines.concat();
    }
}

fn word_at(bytes: &[u8], at: usize) -> Range<usize> {
    let is_word_byte = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_';
    let from = bytes[..at].iter().rposition(|byte| !is_word_byte(byte)).map_or(0, |before| before + 1);
    let to = bytes[at..].iter().position(|byte| !is_word_byte(byte)).map_or(bytes.len(), |length| at + length);
    from..to
}
