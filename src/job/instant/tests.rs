use super::*;

const ZONE: Tz = Tz::named("Europe/Berlin");

fn utc(text: &str) -> DateTime<Utc> {
    DateTime::parse_from_rfc3339(text).expect("an instant").to_utc()
}

/// It is already past midnight in Berlin.
fn now() -> DateTime<Utc> {
    utc("2026-12-01T23:30:00.250Z")
}

fn at(text: &str, direction: TimeDirection) -> Result<DateTime<Utc>, String> {
    parse(text)?.at(ZONE, now(), direction)
}

#[test]
fn parses_all_forms_and_rejects_invalid_input() {
    for text in ["2026-12-02T01:15:00Z", "2026-12-02 01:15:00Z", "2026-12-02 02:15", "today 02:15", "02:15", "02:15:00"]
    {
        assert_eq!(at(text, TimeDirection::Today), Ok(utc("2026-12-02T01:15:00Z")), "{text}");
    }
    assert_eq!(at("yesterday 02:15", TimeDirection::Today), Ok(utc("2026-12-01T01:15:00Z")));
    assert_eq!(at("yesterday", TimeDirection::Today), Ok(utc("2026-11-30T23:00:00Z")));
    assert_eq!(at("2026-12-02", TimeDirection::Past), Ok(utc("2026-12-01T23:00:00Z")));
    for invalid in ["noon", "25:00", "", "today 2", "tomorrow 25:00", "2026-13-02", "2026-12-02T8", "+1:15"] {
        assert!(parse(invalid).is_err_and(|error| error.contains("yesterday 08:00")), "{invalid}");
    }
    assert!(
        at("2027-03-28 02:30", TimeDirection::Today)
            .is_err_and(|error| error.contains("does not exist in Europe/Berlin"))
    );
    for far in [format!("{}d", u32::MAX), "9000y".to_owned()] {
        assert!(at(&far, TimeDirection::Past).is_err() && at(&far, TimeDirection::Future).is_err(), "{far}");
    }
}

#[test]
fn direction_resolves_ambiguous_input() {
    let cases = [
        ("02:15", "2026-12-01T01:15:00Z", "2026-12-02T01:15:00Z"),
        ("00:10", "2026-12-01T23:10:00Z", "2026-12-02T23:10:00Z"),
        ("2h", "2026-12-01T21:30:00Z", "2026-12-02T01:30:00Z"),
        ("1m 30s ago", "2026-12-01T23:28:30Z", "2026-12-01T23:28:30Z"),
        ("in 2h", "2026-12-02T01:30:00Z", "2026-12-02T01:30:00Z"),
        ("now", "2026-12-01T23:30:00Z", "2026-12-01T23:30:00Z"),
    ];
    for (text, past, future) in cases {
        assert_eq!(
            (at(text, TimeDirection::Past), at(text, TimeDirection::Future)),
            (Ok(utc(past)), Ok(utc(future))),
            "{text}"
        );
    }
}

#[test]
fn span_matches_input_precision() {
    let span = |text: &str| parse(text).and_then(|input| input.span(ZONE, now()));
    let range = |from: &str, to: &str| Ok(utc(from)..utc(to));
    assert_eq!(span("2027-03-28"), range("2027-03-27T23:00:00Z", "2027-03-28T22:00:00Z"));
    assert_eq!(span("today"), range("2026-12-01T23:00:00Z", "2026-12-02T23:00:00Z"));
    assert_eq!(span("2026-12-02 01:15:00Z"), range("2026-12-02T01:15:00Z", "2026-12-02T01:15:01Z"));
    assert_eq!(span("30s"), range("2026-12-01T23:29:30Z", "2026-12-01T23:29:31Z"));
    assert_eq!(span("2026-12-02T01:15:00.250Z"), range("2026-12-02T01:15:00.250Z", "2026-12-02T01:15:00.251Z"));
}

#[test]
fn accepts_the_output_of_other_programs() {
    for text in [
        "Dec  1 03:00:00",
        "Tue 2026-12-01 03:00:00 CET",
        "@1796090400",
        "Tue Dec  1 03:00:00 CET 2026",
        "Tue Dec  1 03:00:00 AM CET 2026",
        "Mon 30 Nov 2026 09:00:00 PM EST",
        "Tue Dec  1 06:00:00 +04 2026",
        "Tue Dec 01 03:00:00 2026 CET",
        "Tue, 01 Dec 2026 03:00:00 +0100",
        "Tue, 01 Dec 2026 02:00:00 GMT",
        "2026-12-01T03:00:00+0100",
        "2026-12-01T03:00:00,000000000+01:00",
        "2026-12-01 03:00:00+01",
        "2026-12-01 07:30:00+05:30",
        "Tue 2026-12-01 03:00:00 +01:00",
        "2026-12-01 02:00:00 UTC",
        "2026-11-30 9:00 pm America/New_York",
        "December 1, 2026 3:00",
        " Yesterday 3:00\n",
        "3:00",
        "11:00 Asia/Tokyo",
        "11:00 JST",
        "today 02:00 UTC",
        "tuesday 3:00",
    ] {
        assert_eq!(at(text, TimeDirection::Past), Ok(utc("2026-12-01T02:00:00Z")), "{text}");
    }
    for text in ["2026-12-01 03:00:00.123456+01", "Dec 01 03:00:00.123456", "@1796090400.123456"] {
        assert_eq!(at(text, TimeDirection::Past), Ok(utc("2026-12-01T02:00:00.123456Z")), "{text}");
    }
    assert_eq!(at("2026-12-01 03:00 America/Lima", TimeDirection::Past), Ok(utc("2026-12-01T08:00:00Z")));
}

#[test]
fn an_abbreviation_selects_one_of_two_repeated_times() {
    assert_eq!(at("2026-10-25 02:30 CEST", TimeDirection::Past), Ok(utc("2026-10-25T00:30:00Z")));
    assert_eq!(at("2026-10-25 02:30 CET", TimeDirection::Past), Ok(utc("2026-10-25T01:30:00Z")));
    let in_zone = |text: &str, zone| parse(text)?.at(zone, now(), TimeDirection::Past);
    assert_eq!(in_zone("2026-12-01 03:00 CST", Tz::named("America/Chicago")), Ok(utc("2026-12-01T09:00:00Z")));
    assert_eq!(in_zone("2026-12-01 03:00 CET", Tz::UTC), Ok(utc("2026-12-01T02:00:00Z")));
}

#[test]
fn contradictory_and_ambiguous_input_is_an_error() {
    for (text, expected) in [
        ("Mon 2026-12-01 03:00", "2026-12-01 is a Tuesday"),
        ("Mon Dec 1 03:00", "2026-12-01 is a Tuesday"),
        ("2026-12-01 03:00 CST", "CST is ambiguous; replace it with -06:00 or "),
        ("2026-12-01 03:00 IST", "IST is ambiguous"),
        ("2026-07-01 03:00 CET", "Europe/Berlin is not on CET at that time"),
        ("2026-12-01 03:00 XYZ", "not a known time zone abbreviation"),
        ("2026-10-25 02:30 Europe/Paris", "occurs twice in Europe/Paris"),
        ("Feb 30", "no such date"),
        ("9999-12-31 23:00 -05", "out of range"),
        ("@253402207200", "out of range"),
        ("28-12-26", "not a valid time"),
        ("2026-12-01 03:00 0100", "not a valid time"),
        ("2026-12-01 03:00 CET UTC", "not a valid time"),
        ("2026-12-01 03:00 Europe/Berlim", "not a valid time"),
        ("2026-12-01 +01:00", "not a valid time"),
        ("13:00 pm", "not a valid time"),
        ("UTC", "not a valid time"),
        ("-1h ago", "not a valid time"),
    ] {
        let result = at(text, TimeDirection::Past);
        assert!(result.as_ref().is_err_and(|error| error.contains(expected)), "{text}: {result:?}");
    }
}

/// It is Wednesday, 00:30.
#[test]
fn weekdays_dates_without_a_year_and_signed_durations() {
    for (text, past, today, future) in [
        ("monday", "2026-11-30 00:00", "2026-11-30 00:00", "2026-12-07 00:00"),
        ("Wed", "2026-12-02 00:00", "2026-12-02 00:00", "2026-12-09 00:00"),
        ("wed 22:00", "2026-11-25 22:00", "2026-12-02 22:00", "2026-12-02 22:00"),
        ("fri 22:00", "2026-11-27 22:00", "2026-11-27 22:00", "2026-12-04 22:00"),
        ("Jan 5", "2026-01-05 00:00", "2027-01-05 00:00", "2027-01-05 00:00"),
        ("Apr 1", "2026-03-31 23:00", "2026-03-31 23:00", "2027-03-31 23:00"),
        ("1 Dec 03:00", "2026-12-01 03:00", "2026-12-01 03:00", "2026-12-01 03:00"),
        ("-1h", "2026-12-01 23:30", "2026-12-01 23:30", "2026-12-01 23:30"),
        ("1 hour ago", "2026-12-01 23:30", "2026-12-01 23:30", "2026-12-01 23:30"),
        ("+1h30min", "2026-12-02 02:00", "2026-12-02 02:00", "2026-12-02 02:00"),
        ("2 days left", "2026-12-04 00:30", "2026-12-04 00:30", "2026-12-04 00:30"),
    ] {
        for (direction, expected) in
            [(TimeDirection::Past, past), (TimeDirection::Today, today), (TimeDirection::Future, future)]
        {
            assert_eq!(at(text, direction), Ok(utc(&format!("{expected}:00+01:00"))), "{text} {direction:?}");
        }
    }
}

#[test]
fn only_dates_and_names_of_days_are_whole_days() {
    let day = |text: &str| parse(text).unwrap().day(ZONE, now(), TimeDirection::Past);
    for text in ["2026-12-01", "yesterday", "tue", "Dec 1"] {
        assert_eq!(day(text), Some(utc("2026-11-30T23:00:00Z")..utc("2026-12-01T23:00:00Z")), "{text}");
    }
    assert_eq!(day("2026-12-01 UTC"), Some(utc("2026-12-01T00:00:00Z")..utc("2026-12-02T00:00:00Z")));
    for text in ["2026-12-01 00:00", "tue 00:00", "1d", "now", "mon 2026-12-01"] {
        assert_eq!(day(text), None, "{text}");
    }
}

#[test]
fn an_upper_bound_includes_the_whole_day_or_second() {
    for (text, expected) in [
        ("2026-12-01", "2026-12-01T22:59:59.999999Z"),
        ("2026-12-01 03:00:00", "2026-12-01T02:00:00.999999Z"),
        ("2026-12-01 03:00:00.250", "2026-12-01T02:00:00.250Z"),
    ] {
        assert_eq!(parse(text).unwrap().last(ZONE, now(), TimeDirection::Past), Ok(utc(expected)), "{text}");
    }
}

#[test]
fn only_a_capital_m_in_a_duration_is_refused() {
    for text in ["5M", "-5M", "5M ago", "in 1h 5M"] {
        assert!(parse(text).is_err_and(|error| error.contains("months") && error.contains("`m`")), "{text}");
    }
    for text in ["5m", "5 months", "Mon", "May 5 3:00 PM", "3:00 GMT"] {
        assert!(parse(text).is_ok(), "{text}");
    }
}
