//! Points out the unit `M`, which durations read as months but people often type for minutes.

/// Returns a warning if a duration or relative time has the unit `M`.
pub(crate) fn months_warning(text: &str) -> Option<String> {
    let is_unit = |(at, _): (usize, &str)| {
        text[..at].trim_end().ends_with(|c: char| c.is_ascii_digit())
            && !text[at + 1..].starts_with(char::is_alphabetic)
    };
    text.match_indices('M').any(is_unit).then(|| format!("In {text:?}, `M` means months. The unit for minutes is `m`."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_unit_m_is_pointed_out() {
        for text in ["5M", "5 M", "1h5M", "5M30s", "in 5M", "5M ago"] {
            assert!(months_warning(text).is_some_and(|it| it.contains("months") && it.contains("`m`")), "{text}");
        }
        for text in ["5m", "5months", "Monday 08:00", "2 Mar 2027", "08:00 PM", "08:00 MET", "M", ""] {
            assert_eq!(months_warning(text), None, "{text}");
        }
    }
}
