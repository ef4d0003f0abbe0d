//! Prints measurements as table rows and checks them against their bounds.

use std::time::Duration;

/// How many times each operation is measured.
pub const ROUNDS: usize = 9;

/// The rows that exceeded their bound.
#[derive(Default)]
pub struct Figures(Vec<String>);

impl Figures {
    /// Measures repeatedly. The median must be within the bound.
    pub fn usually(&mut self, what: &str, bound: Duration, measure: impl FnMut() -> Duration) {
        let times = times(measure);
        self.record(what, &times, times[ROUNDS / 2], bound);
    }

    /// Measures repeatedly. Every sample must be within the bound, except for one in a debug build, which runs
    /// alongside other tests.
    pub fn always(&mut self, what: &str, bound: Duration, measure: impl FnMut() -> Duration) {
        let times = times(measure);
        let judged = if cfg!(debug_assertions) { ROUNDS - 2 } else { ROUNDS - 1 };
        self.record(what, &times, times[judged], bound);
    }

    /// Panics with every measurement that exceeded its bound.
    #[track_caller]
    pub fn judge(self) {
        assert!(self.0.is_empty(), "{:#?}", self.0);
    }

    fn record(&mut self, what: &str, times: &[Duration], judged: Duration, bound: Duration) {
        let ms = |time: Duration| time.as_secs_f64() * 1e3;
        let verdict = if judged <= bound { "within" } else { "BEYOND" };
        let (median, worst) = (ms(times[ROUNDS / 2]), ms(times[ROUNDS - 1]));
        let line = format!("| {what} | {median:.1} ms, at worst {worst:.1} ms | {} ms | {verdict} |", ms(bound));
        println!("{line}");
        if judged > bound {
            self.0.push(line);
        }
    }
}

fn times(mut measure: impl FnMut() -> Duration) -> Vec<Duration> {
    let mut times: Vec<_> = (0..ROUNDS).map(|_| measure()).collect();
    times.sort_unstable();
    times
}
