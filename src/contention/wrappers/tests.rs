//! Tests of prefixes, envelopes, split lines and imitated events.

use serde_json::json;

use super::*;

const EVENT: &str = r#"{"timestamp":"2027-01-01T03:00:01Z","message":"a: b {} é","event":"run.started","host":"b","lock":"job:tidy","token":1}"#;

const TIME: &str = "2027-01-01T03:00:01.123456789Z";

/// Prefixes as the named programs write them.
const PREFIXES: [(&str, &str); 19] = [
    ("no wrapper", ""),
    ("a byte order mark", "\u{feff}"),
    ("CRI", "2027-01-01T03:00:01.123456789+01:00 stderr F "),
    ("kubectl", "[pod/cronlatch-0/daemon] 2027-01-01T03:00:01.123456789Z "),
    ("Compose", "cronlatch-1  | "),
    ("Compose with color", "\x1b[36mcronlatch-1  | \x1b[0m2027-01-01T03:00:01.123456789Z "),
    ("RFC 3164", "<30>Jan  1 03:00:05 b cronlatch[7]: "),
    ("RFC 3164 without a process ID", "Jan  1 03:00:05 b cronlatch: "),
    ("RFC 3164 without a host", "<13>Jan  1 03:00:05 scheduler: "),
    ("rsyslog", "2027-01-01T03:00:05.123456+00:00 cronlatch cronlatch: @cee: "),
    ("CEE without a space", "Jan  1 03:00:05 b cronlatch[7]: @cee:"),
    ("BusyBox syslogd", "Jan  1 03:00:05 b daemon.info cronlatch: "),
    ("RFC 5424", "<30>1 2027-01-01T03:00:05Z b cronlatch 7 - - \u{feff}"),
    ("structured data", r#"<30>1 2027-01-01T03:00:05Z b cronlatch 7 ID [a@1 x="{" y="c: \"d\" \] {}"][b@1] @cee: "#),
    ("journalctl -o short-monotonic", "[  123.456789] b cronlatch[7]: "),
    ("Compose under systemd", "Jan 01 03:00:05 b docker[7]: cronlatch-1  | "),
    ("Fluentd", "2027-01-01T03:00:05+00:00\tdocker.cronlatch\t"),
    ("logcli", r#"2027-01-01T03:00:05Z {app="cronlatch"} "#),
    ("grep -H", "web-1.log:"),
];

/// Parses a file, and returns its events and the reasons why lines may have been missed.
fn parse(lines: &[String]) -> (Vec<Event>, Vec<Skipped>) {
    let mut parser = LogParser::default();
    let mut parsed: Vec<_> = lines.iter().map(|line| parser.parse(line)).collect();
    parsed.push(parser.finish());
    let skipped = parsed.iter().filter_map(|line| line.skipped).filter(|reason| *reason >= Skipped::Labeled).collect();
    (parsed.into_iter().flat_map(|line| line.events).collect(), skipped)
}

/// The result of parsing the event `count` times without a wrapper.
fn clean(count: usize) -> (Vec<Event>, Vec<Skipped>) {
    let event = || parse_event(&serde_json::from_str(EVENT).unwrap()).unwrap();
    ((0..count).map(|_| event()).collect(), Vec::new())
}

fn envelopes(line: &str) -> Vec<String> {
    let envelopes = [
        json!({ "log": format!("{line}\r\n"), "stream": "stdout", "time": TIME }),
        json!({ "date": 1.5, "log": line, "stream": "stderr", "kubernetes": { "pod_name": "a" } }),
        json!({ "MESSAGE": line, "__REALTIME_TIMESTAMP": "1" }),
        json!({ "MESSAGE": format!("{line}\r").as_bytes() }),
        json!({ "message": line, "source_type": "file", "host": "b", "timestamp": TIME }),
        json!({ "_source": { "message": line, "log": { "offset": 0 }, "event": { "original": line } } }),
        json!({ "event": line, "host": "b", "time": 1 }),
        json!({ "labels": {}, "line": line, "timestamp": TIME }),
        json!({ "resourceLogs": [{ "scopeLogs": [{ "logRecords": [{ "body": { "stringValue": line } }] }] }] }),
    ];
    envelopes.iter().map(Value::to_string).collect()
}

fn docker(stream: &str, text: &str) -> String {
    json!({ "log": text, "stream": stream, "time": TIME }).to_string()
}

/// Writes a piece of a line on a stream. The flag says that the line continues.
type Splitter = fn(&str, &str, bool) -> String;

const SPLITTERS: [Splitter; 5] = [
    |stream, text, more| docker(stream, &format!("{text}{}", if more { "" } else { "\n" })),
    |stream, text, more| format!("{TIME} {stream} {} {text}", if more { "P" } else { "F" }),
    |stream, text, more| json!({ "stream": stream, "log": text, "logtag": if more { "P" } else { "F" } }).to_string(),
    |stream, text, more| json!({ "source": stream, "log": text, "partial_last": (!more).to_string() }).to_string(),
    |stream, text, more| {
        json!({ "PRIORITY": stream, "MESSAGE": text, "CONTAINER_PARTIAL_MESSAGE": more.then_some("true") }).to_string()
    },
];

#[test]
fn an_event_is_found_behind_every_prefix_and_in_every_envelope() {
    for (program, prefix) in PREFIXES {
        let line = format!("{prefix}{EVENT}");
        let around = envelopes(EVENT).into_iter().map(|envelope| format!("{prefix}{envelope}"));
        for line in envelopes(&line).into_iter().chain(around).chain([format!("{line}#015"), line.clone()]) {
            assert_eq!(parse(std::slice::from_ref(&line)), clean(1), "{program}: {line}");
        }
    }
}

#[test]
fn an_event_that_a_shipper_has_parsed_is_found() {
    let moved = EVENT.replace("\"timestamp\"", "\"@timestamp\"").replace("01Z", "01+0000").replace(":1}", ":1.0}");
    let lines = [format!(r#"{{"jsonPayload":{EVENT}}}"#), format!("[{EVENT},{EVENT}]"), moved];
    assert_eq!(parse(&lines), clean(4));
}

#[test]
fn the_output_of_a_job_is_never_an_event() {
    let imitations = PREFIXES.iter().map(|(_, prefix)| format!("{prefix}{EVENT}")).chain(envelopes(EVENT));
    for output in imitations {
        let message = format!("tidy: {output}");
        let logged =
            json!({ "timestamp": TIME, "event": "run.output", "message": message, "line": output, "cut": false });
        let forms = [
            logged.to_string(),
            logged.to_string().replace("\"event\":\"run.output\"", "\"event\":{}").replace("\"message\"", "\"m\""),
            json!({ "CRONLATCH_EVENT": "run.output", "MESSAGE": message, "CRONLATCH_LINE": output }).to_string(),
            json!({ "message": message, "journald": { "custom": { "cronlatch_line": output } } }).to_string(),
            format!("{TIME}  INFO {message} event=run.output job=tidy"),
            format!("\x1b[2m{TIME}\x1b[0m \x1b[32m INFO\x1b[0m {message}"),
            format!("Jan 01 03:00:05 b cronlatch[7]: {message}"),
            format!("Jan 01 03:00:05 b cronlatch[7]:{message}"),
            format!("Jan 01 03:00:05 cronlatch: {message}"),
            format!("{TIME} b cronlatch {message}"),
            format!("<30>1 {TIME} b cronlatch 7 - - {message}"),
            format!("    MESSAGE={message}"),
            format!("CRONLATCH_LINE={output}"),
            message,
        ];
        for line in forms.iter().flat_map(|line| [line.clone(), docker("stderr", &format!("{line}\n"))]) {
            let (events, _) = parse(std::slice::from_ref(&line));
            assert!(events.iter().all(|event| event.facts.is_empty()), "{line}");
        }
    }
}

#[test]
fn a_piece_of_the_output_of_a_job_is_never_an_event() {
    let (start, imitation) = (format!("{TIME}  INFO tidy: "), format!("{EVENT:16384}"));
    for split in SPLITTERS {
        let pieces = [(&*format!("{start:16384}"), true), (&imitation, true), (" event=run.output", false)]
            .map(|(text, more)| split("stderr", text, more));
        assert_eq!(parse(&pieces), (Vec::new(), vec![Skipped::TextFormat]));
    }
}

#[test]
fn lines_split_anywhere_are_joined_for_each_stream() {
    for split in SPLITTERS {
        for (at, _) in EVENT.char_indices().skip(1) {
            let (head, tail) = EVENT.split_at(at);
            let lines = [
                split("stderr", head, true),
                split("stdout", head, true),
                split("stderr", tail, true),
                split("stdout", tail, false),
                split("stderr", "", false),
            ];
            assert_eq!(parse(&lines), clean(2), "{lines:#?}");
        }
    }
}

#[test]
fn an_unfinished_line_does_not_hide_the_next_event() {
    for split in SPLITTERS {
        let lines = [split("stderr", &EVENT[..40], true), split("stderr", EVENT, false), split("stderr", EVENT, true)];
        assert_eq!(parse(&lines), (clean(2).0, vec![Skipped::Damaged]));
    }
    let long = format!("{EVENT:20000}");
    let without_newlines = ["plain text", EVENT, &long, EVENT].map(|text| docker("stderr", text));
    assert_eq!(parse(&without_newlines), clean(3));
}

#[test]
fn incomplete_lines_are_limited_in_length_and_number() {
    let mut lines = vec![format!("{TIME} stderr P {}", "x".repeat(MAX_LINE_BYTES / 4)); 5];
    lines.extend([format!("{TIME} stderr F x"), format!("{TIME} stderr F {EVENT}")]);
    assert_eq!(parse(&lines), (clean(1).0, vec![Skipped::TooLong]));
    let mut parser = LogParser::default();
    (0..1_000).for_each(|stream| drop(parser.parse(&docker(&stream.to_string(), "{"))));
    assert_eq!(parser.pieces.take_all().len(), 32);
}

#[test]
fn lines_without_an_event_are_classified() {
    let cases = [
        ("-- Boot 0a1b --".to_owned(), Skipped::Text),
        ("Jan  1 03:00:05 b systemd[1]: Started cronlatch.service.".to_owned(), Skipped::Text),
        (docker("stdout", "{\n"), Skipped::Foreign),
        (json!({ "event": "user logged in", "timestamp": TIME }).to_string(), Skipped::ForeignEvent),
        (format!("web-1: {EVENT}"), Skipped::Labeled),
        ("Jan  1 03:00:05 b cronlatch[7]: Job tidy started".to_owned(), Skipped::TextFormat),
        (docker("stderr", " INFO Job tidy started event=run.started job=tidy\n"), Skipped::TextFormat),
        ("{".to_owned(), Skipped::Indented),
        (format!("Jan  1 03:00:05 b cronlatch[7]: {}", &EVENT[..40]), Skipped::Damaged),
        (format!("{EVENT}{EVENT}"), Skipped::Damaged),
        (EVENT.replace("timestamp", "date"), Skipped::NoTimestamp),
    ];
    for (line, reason) in cases {
        let parsed = LogParser::default().parse(&line);
        assert_eq!((parsed.events.len(), parsed.skipped), (0, Some(reason)), "{line}");
    }
}
