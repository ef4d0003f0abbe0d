//! Parses sizes such as `"64K"`, `"512Mi"` and `"2GiB"`, and suggests a valid one in place of other text.

use std::ops::RangeInclusive;

use super::duration::REMOVE_LIMIT;

/// Some system calls take limits and file offsets as signed integers.
pub const MAX: u64 = i64::MAX.unsigned_abs();

#[derive(Debug, PartialEq, thiserror::Error)]
pub enum InvalidSize {
    #[error("A size must be an integer followed by K, M, G or T.")]
    Syntax,
    #[error(
        "The unit {0} is ambiguous because it can mean powers of 1000. The units {1} and {1}iB are powers of 1024."
    )]
    Decimal(String, char),
    /// `m` means minutes elsewhere in the same file.
    #[error("The unit must be uppercase: K, M, G or T.")]
    LowercaseUnit,
    #[error("A lowercase b means bits. The unit for bytes is {0}iB.")]
    Bits(char),
    #[error("A size cannot have a fractional part or a separator.")]
    Fraction,
    #[error("The size must be at least {}.", format_size(*.0))]
    TooSmall(u64),
    #[error("The size must be at most {}.", format_size(*.0))]
    TooLarge(u64),
}

const UNITS: [(char, u64); 4] = [('K', 1 << 10), ('M', 1 << 20), ('G', 1 << 30), ('T', 1 << 40)];

/// Returns the size in bytes. Units are powers of 1024, with or without `i` or `iB`.
pub fn parse(text: &str, bounds: &RangeInclusive<u64>) -> Result<u64, InvalidSize> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    if number.is_empty() {
        return Err(InvalidSize::Syntax);
    }
    if unit.starts_with(['.', ',']) {
        return Err(InvalidSize::Fraction);
    }
    let factor = factor(unit.trim_start())?;
    let bytes = number.parse::<u64>().ok().and_then(|number| number.checked_mul(factor));
    let bytes = bytes.filter(|bytes| bytes <= bounds.end()).ok_or(InvalidSize::TooLarge(*bounds.end()))?;
    if bytes < *bounds.start() { Err(InvalidSize::TooSmall(*bounds.start())) } else { Ok(bytes) }
}

/// Returns what to write in place of `text`, which is not valid for `key`. Every suggested value is within bounds.
pub fn remedy(key: &str, text: &str, bounds: &RangeInclusive<u64>) -> String {
    let setting = |bytes| format!("`{key} = \"{}\"`", format_size(bytes));
    let means_unlimited = ["0", "-1", "false", "infinity", "max", "none", "unlimited"].contains(&text);
    match intended(text) {
        _ if means_unlimited && key.starts_with("memory") => REMOVE_LIMIT.to_owned(),
        Some(bytes) if bounds.contains(&bytes) && bytes > 1 << 10 => format!("Use {}.", setting(bytes)),
        Some(bytes) if bytes > *bounds.end() && key == "max_per_run" => {
            "To keep more, send the job's `output` to a file.".to_owned()
        }
        _ => format!("Use a value such as {}.", setting((512 << 20).min(*bounds.end()))),
    }
}

/// Reads a number with any spelling of a unit, or with none for bytes, and rounds it up to whole kibibytes.
fn intended(text: &str) -> Option<u64> {
    let text = text.trim().replace('_', "").to_ascii_uppercase();
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len()));
    let factor = match unit.trim_start().trim_end_matches('B') {
        "" => 1,
        unit => factor(unit).ok()?,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let scaled = format!("{whole}{fraction}").parse::<u64>().ok()?.checked_mul(factor)?;
    scaled.div_ceil(10_u64.checked_pow(fraction.len().try_into().ok()?)?).checked_next_multiple_of(1 << 10)
}

fn factor(unit: &str) -> Result<u64, InvalidSize> {
    let mut letters = unit.chars();
    let first = letters.next().ok_or(InvalidSize::Syntax)?;
    let known = UNITS.iter().find(|(letter, _)| *letter == first.to_ascii_uppercase());
    let (letter, factor) = *known.ok_or(InvalidSize::Syntax)?;
    match letters.as_str() {
        "" if first.is_ascii_lowercase() => Err(InvalidSize::LowercaseUnit),
        "ib" if first.is_ascii_uppercase() => Err(InvalidSize::Bits(letter)),
        "" | "i" | "iB" | "ib" | "I" | "IB" => Ok(factor),
        "B" | "b" => Err(InvalidSize::Decimal(unit.to_owned(), letter)),
        _ => Err(InvalidSize::Syntax),
    }
}

/// Formats a size with the largest unit that divides it exactly.
fn format_size(bytes: u64) -> String {
    let largest = UNITS.iter().rev().find(|(_, factor)| bytes.is_multiple_of(*factor));
    largest.map_or_else(|| format!("{bytes} bytes"), |(unit, factor)| format!("{}{unit}", bytes / factor))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, min: u64) -> Result<u64, InvalidSize> {
        super::parse(text, &(min..=MAX))
    }

    #[test]
    fn sizes_are_powers_of_1024() {
        for (text, bytes) in [("64K", 65_536), ("512M", 536_870_912), ("512MiB", 536_870_912), ("2 GiB", 2 << 30)] {
            assert_eq!(parse(text, 0), Ok(bytes), "{text}");
        }
        for text in ["512Mi", "512 Mi", "512mib", "512MIB"] {
            assert_eq!(parse(text, 0), Ok(512 << 20), "{text}");
        }
        assert_eq!(parse("7T", 0), Ok(7 << 40));
        assert_eq!((format_size(10 << 20), format_size(1_000)), ("10M".to_owned(), "1000 bytes".to_owned()));
    }

    #[test]
    fn rejects_ambiguous_sizes() {
        assert_eq!(parse("512MB", 0), Err(InvalidSize::Decimal("MB".to_owned(), 'M')));
        assert_eq!(parse("512Mb", 0), Err(InvalidSize::Decimal("Mb".to_owned(), 'M')));
        assert_eq!(parse("512Mib", 0), Err(InvalidSize::Bits('M')));
        assert_eq!(parse("1.5G", 0), Err(InvalidSize::Fraction));
        assert_eq!(parse("512m", 0), Err(InvalidSize::LowercaseUnit));
        for text in ["", "M", "512", "-1M", "512 bytes", "512X", "0x10M", "1M2"] {
            assert_eq!(parse(text, 0), Err(InvalidSize::Syntax), "{text}");
        }
    }

    #[test]
    fn enforces_bounds() {
        assert_eq!(parse("1K", 1 << 20), Err(InvalidSize::TooSmall(1 << 20)));
        for text in ["8388608T", "99999999999999999999K", "20000000T"] {
            assert_eq!(parse(text, 0), Err(InvalidSize::TooLarge(MAX)), "{text}");
        }
        assert!(parse("8388607T", 0).is_ok());
    }
}
