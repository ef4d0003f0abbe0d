//! Fuzzes the log parser and the contention report.

use cronlatch::contention::{LogLine, Tally, Window, parse_log_line};

use crate::harness::FuzzTarget;

const LINES: &str = include_str!("../data/log_lines.json");

const WORDS: [&str; 44] = [
    "timestamp",
    "event",
    "MESSAGE",
    "CRONLATCH_EVENT",
    "CRONLATCH_TOKEN",
    "__REALTIME_TIMESTAMP",
    "lock.acquired",
    "lock.taken_over",
    "lock.released",
    "lock.contended",
    "run.started",
    "run.retrying",
    "run.succeeded",
    "run.timed_out",
    "run.lost",
    "run.given_back",
    "run.skipped",
    "run.missed",
    "token",
    "holder_token",
    "held_ms",
    "remaining_ms",
    "duration_ms",
    "scheduled_at",
    "reason",
    "lock",
    "run",
    "0000-01-01T00:00:00Z",
    "9999-12-31T23:59:59.999999999+23:59",
    "-262143-01-01T00:00:00Z",
    "2026-12-17T09:21:30Z",
    "-9223372036854775",
    "8210266876799999",
    "{",
    "}\n{",
    "[",
    "log",
    "stream",
    "logtag",
    " stderr P ",
    "cronlatch[7]: ",
    "@cee:",
    "=\"",
    "\x1b[0m",
];

/// Returns each sample line, the whole sample log, and its first line inside wrappers.
fn seeds() -> Vec<Vec<u8>> {
    let first = LINES.lines().next().unwrap();
    let wrapped = [
        serde_json::json!({ "log": format!("{first}\n"), "stream": "stderr" }).to_string(),
        format!("2026-12-17T09:21:30Z stderr P {first}"),
        format!("Dec 17 09:21:30 web-1 cronlatch: {first}"),
        format!("<30>1 2026-12-17T09:21:30Z web-1 cronlatch 7 - [a@1 b=\"c\"] \u{feff}{first}"),
    ];
    LINES.lines().chain([LINES]).map(str::to_owned).chain(wrapped).map(String::into_bytes).collect()
}

#[test]
fn any_log_produces_a_report() {
    assert!(LINES.lines().all(|line| parse_log_line(line) != LogLine::Broken));
    FuzzTarget { name: "log_lines", inputs: 2_500_000, seeds: seeds(), words: WORDS.to_vec() }.run(|input| {
        let mut tally = Tally::default();
        let mut times = Vec::new();
        for line in String::from_utf8_lossy(input).lines() {
            if let LogLine::Event { at, facts } = parse_log_line(line) {
                times.push(at);
                facts.into_iter().for_each(|fact| tally.add(fact));
            }
        }
        let (Some(from), Some(to)) = (times.iter().min(), times.iter().max()) else { return String::new() };
        format!("{:?}", tally.reports(Window { from: *from, to: *to, parts: 24 }))
    });
}
