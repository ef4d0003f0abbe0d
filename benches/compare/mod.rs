//! Prints benchmark results as table rows. Comparisons use nine alternating pairs, so that other load on the machine
//! affects both sides equally.
#![allow(dead_code, reason = "each bench compiles this module for itself and uses a part of it")]

use std::fmt::Display;

/// The number of samples per side.
pub const PAIRS: usize = 9;

/// A side of a comparison: cronlatch or the baseline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Ours,
    Bare,
}

/// The acceptable range of a result.
#[derive(Clone, Copy, Debug)]
pub enum Bound {
    AtLeast(f64),
    AtMost(f64),
}

impl Bound {
    fn allows(self, figure: f64) -> bool {
        match self {
            Self::AtLeast(least) => figure >= least,
            Self::AtMost(most) => figure <= most,
        }
    }

    /// Returns the end of the interval that is most favourable for this bound.
    fn best(self, [low, high]: [f64; 2]) -> f64 {
        match self {
            Self::AtLeast(_) => high,
            Self::AtMost(_) => low,
        }
    }
}

impl Display for Bound {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::AtLeast(least) => write!(f, "at least {least}"),
            Self::AtMost(most) => write!(f, "at most {most}"),
        }
    }
}

/// Samples both sides in pairs, alternating which runs first.
pub fn pairs(mut run: impl FnMut(Side) -> f64) -> Vec<(f64, f64)> {
    let pair = |pair: usize| {
        if pair.is_multiple_of(2) {
            let ours = run(Side::Ours);
            (ours, run(Side::Bare))
        } else {
            let bare = run(Side::Bare);
            (run(Side::Ours), bare)
        }
    };
    (0..PAIRS).map(pair).collect()
}

/// Prints a row with the median ratio and the interval that contains seven of the nine ratios.
pub fn report(what: &str, pairs: &[(f64, f64)], bound: Bound) {
    let sorted = |pick: fn(&(f64, f64)) -> f64| {
        let mut figures: Vec<f64> = pairs.iter().map(pick).collect();
        figures.sort_by(f64::total_cmp);
        figures
    };
    let [ours, bare, ratios] = [sorted(|pair| pair.0), sorted(|pair| pair.1), sorted(|pair| pair.0 / pair.1)];
    let (low, median, high) = (ratios[1], ratios[PAIRS / 2], ratios[PAIRS - 2]);
    let verdict = match (bound.allows(median), bound.allows(bound.best([low, high]))) {
        (true, _) => "within",
        (false, true) => "inconclusive",
        (false, false) => "BEYOND",
    };
    let (ours, bare) = (ours[PAIRS / 2], bare[PAIRS / 2]);
    println!("| {what} | {median:.2} ({low:.2} to {high:.2}; {ours:.1} / {bare:.1}) | {bound} | {verdict} |");
}

/// Prints a row for one result.
pub fn figure(what: &str, figure: f64, unit: &str, bound: Bound) {
    let verdict = if bound.allows(figure) { "within" } else { "BEYOND" };
    let digits = if figure.abs() < 10.0 { 2 } else { 0 };
    println!("| {what} | {figure:.digits$} {unit} | {bound} | {verdict} |");
}

/// Prints a row for a result that has no bound.
pub fn note(what: &str, figure: impl Display) {
    println!("| {what} | {figure} | | |");
}

/// Returns a percentile by the nearest-rank method.
pub fn percentile(figures: &mut [f64], percent: usize) -> f64 {
    figures.sort_by(f64::total_cmp);
    figures[(figures.len() * percent).div_ceil(100).max(1) - 1]
}
