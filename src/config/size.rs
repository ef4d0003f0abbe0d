//! Parses sizes such as `"64K"`, `"512Mi"` and `"2GiB"`.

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
    #[error("A size cannot have a fractional part or a separator. For 1.5G, write 1536M.")]
    Fraction,
    #[error("The size must be at least {}.", format_size(*.0))]
    TooSmall(u64),
    #[error("The size is too large.")]
    TooLarge,
}

const UNITS: [(char, u64); 4] = [('K', 1 << 10), ('M', 1 << 20), ('G', 1 << 30), ('T', 1 << 40)];

/// Returns the size in bytes. Units are powers of 1024, with or without `i` or `iB`.
pub fn parse(text: &str, min: u64) -> Result<u64, InvalidSize> {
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
    // Some system calls take limits and file offsets as signed integers.
    let bytes = bytes.filter(|bytes| i64::try_from(*bytes).is_ok()).ok_or(InvalidSize::TooLarge)?;
    if bytes < min { Err(InvalidSize::TooSmall(min)) } else { Ok(bytes) }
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
            assert_eq!(parse(text, 0), Err(InvalidSize::TooLarge), "{text}");
        }
        assert!(parse("8388607T", 0).is_ok());
    }
}
