//! Formats durations and counts for messages.

use std::time::Duration;

/// Formats a duration as `999ms`, `1.2s` or `1h 01m`. The value is truncated, not rounded.
pub fn human(duration: Duration) -> String {
    let millis = duration.as_millis();
    if millis < 1_000 {
        return format!("{millis}ms");
    }
    let seconds = duration.as_secs();
    if seconds < 60 {
        let tenth = millis % 1_000 / 100;
        return if tenth == 0 { format!("{seconds}s") } else { format!("{seconds}.{tenth}s") };
    }
    let (days, hours, minutes) = (seconds / 86_400, seconds / 3_600 % 24, seconds / 60 % 60);
    let two_units = |large: u64, unit: char, small: u64, next: char| {
        if small == 0 { format!("{large}{unit}") } else { format!("{large}{unit} {small:02}{next}") }
    };
    match (days, hours) {
        (0, 0) => two_units(minutes, 'm', seconds % 60, 's'),
        (0, _) => two_units(hours, 'h', minutes, 'm'),
        _ => two_units(days, 'd', hours, 'h'),
    }
}

/// Formats a count with a noun that has a regular plural: `1 job`, `2 jobs`.
pub fn counted(number: usize, noun: &str) -> String {
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}s") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_at_most_two_units() {
        let human = |ms| human(Duration::from_millis(ms));
        assert_eq!(human(999), "999ms");
        assert_eq!(human(1_250), "1.2s");
        assert_eq!(human(6_000), "6s");
        assert_eq!(human(59_999), "59.9s");
        assert_eq!(human(60_000), "1m");
        assert_eq!(human(61_000), "1m 01s");
        assert_eq!(human(3_660_000), "1h 01m");
        assert_eq!(human(90_000_000), "1d 01h");
    }
}
