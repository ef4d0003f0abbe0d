//! Compares the expressions that are suggested for calendar events with systemd's own parser.

use std::process::Command;

use chrono::NaiveDateTime;

use super::{firings, instant, utc};

/// `systemd-analyze` comes with systemd, which `tests/run` installs.
#[test]
#[ignore = "needs systemd"]
fn calendar_events_keep_the_times_that_systemd_computes() {
    for (event, expected) in [
        ("Mon..Fri *-*-* 06:30:00", "30 6 * * MON-FRI"),
        ("Saturday,Sun 8..10:05", "5 8-10 * * SAT,SUN"),
        ("*:0/15", "0/15 * * * *"),
        ("*:*:00/20", "0/20 * * * * *"),
        ("02:30", "30 2 * * *"),
        ("*-*-01 00:00", "0 0 1 * *"),
        ("2028..2040-03-05 08:05:40", "40 5 8 5 3 * 2028-2040"),
        ("Mon *-*-01..07 10:00", "0 10 * * MON#1"),
        ("*-02~03", "0 0 L-2 2 *"),
        ("Mon *-05~07/1", "0 0 * 5 MONL"),
        ("hourly", "0 * * * *"),
        ("daily", "0 0 * * *"),
        ("weekly", "0 0 * * MON"),
        ("quarterly", "0 0 1 1,4,7,10 *"),
    ] {
        for text in [event, &format!("OnCalendar={event}")] {
            let output =
                Command::new(crate::support::daemon::binary()).args(["next", "--expr", text]).output().unwrap();
            let message = String::from_utf8(output.stderr).unwrap();
            assert!(message.contains(&format!("Use `{expected}`.")), "{text}: {message}");
        }
        let arguments = ["calendar", "--iterations=8", "--base-time=2027-01-01 00:00:00 UTC", event];
        let output = Command::new("systemd-analyze").args(arguments).env("TZ", "UTC").output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        let time = |line: &str| NaiveDateTime::parse_from_str(line.split_once(": ")?.1, "%a %F %T UTC").ok();
        let theirs: Vec<_> = printed.lines().filter_map(time).map(|at| at.and_utc()).collect();
        let ours: Vec<_> = firings(&utc(expected), instant("2027-01-01T00:00:00Z")).take(8).collect();
        assert_eq!(ours, theirs, "{printed}");
    }
}
