//! The minimum of a value over a sliding window.

use parking_lot::Mutex;

/// The window is longer than a scrape interval, so that every scraper sees a brief dip.
const MINUTES: u64 = 5;

/// One bucket for each full minute, plus one for the current minute.
const BUCKETS: usize = 6;

/// A ring of `(minute, minimum)` pairs. Minutes may have any origin, but must not decrease.
#[derive(Debug, Default)]
pub(super) struct WindowMin(Mutex<[Option<(u64, f64)>; BUCKETS]>);

impl WindowMin {
    pub(super) fn observe(&self, minute: u64, value: f64) {
        let bucket = &mut self.0.lock()[usize::try_from(minute).unwrap_or_default() % BUCKETS];
        let previous = bucket.filter(|(at, _)| *at == minute).map_or(f64::INFINITY, |(_, min)| min);
        *bucket = Some((minute, previous.min(value)));
    }

    /// Returns the minimum of `minute` and the five minutes before it, or `None` if nothing was observed.
    pub(super) fn min(&self, minute: u64) -> Option<f64> {
        self.0.lock().iter().flatten().filter(|(at, _)| at + MINUTES >= minute).map(|(_, min)| *min).reduce(f64::min)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_minimum_expires_after_five_minutes() {
        let window = WindowMin::default();
        assert_eq!(window.min(0), None);
        for (minute, value) in [(0, 9.0), (0, 2.0), (0, 5.0), (1, 7.0), (4, 8.0)] {
            window.observe(minute, value);
        }
        assert_eq!([4, 5, 6, 7, 9].map(|minute| window.min(minute)), [2.0, 2.0, 7.0, 8.0, 8.0].map(Some));
        window.observe(6, 9.0);
        assert_eq!((window.min(6), window.min(11), window.min(12)), (Some(7.0), Some(9.0), None));
    }
}
