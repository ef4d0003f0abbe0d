//! Extracts facts from log lines: cronlatch's JSON log format and the fields of its journal entries.

use std::time::Duration;

use chrono::{DateTime, Datelike, TimeDelta, Utc};
use serde_json::{Map, Value};
use uuid::Uuid;

use super::fact::{Blocker, Command, Fact, Hold, HoldEnd, LockConflict, Loss};
use super::refusals::Refusals;
use super::sharing::SharedUse;
use super::wrappers::LogParser;
use crate::lock::HTTP_USER;
use crate::trigger::RunState;

/// A parsed log line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogLine {
    /// A cronlatch event.
    Event {
        /// When it was logged, by its host's clock.
        at: DateTime<Utc>,
        /// What the event shows about locks. Empty for most events.
        facts: Vec<Fact>,
    },
    /// A valid JSON object that is not a cronlatch event.
    Foreign,
    /// Not a JSON object, or an event without a valid timestamp.
    Broken,
}

/// A cronlatch event.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) at: DateTime<Utc>,
    pub(crate) lock: Option<String>,
    pub(crate) facts: Vec<Fact>,
    pub(crate) shared_use: Option<SharedUse>,
    pub(crate) refusals: Option<Refusals>,
}

impl Event {
    /// Whether the event adds anything to a report.
    pub(crate) fn is_lock_activity(&self) -> bool {
        !self.facts.is_empty() || self.refusals.is_some()
    }
}

/// Why a line is not an event, least significant first. From `Labeled` on, an event may have been missed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Skipped {
    /// Text without any sign of cronlatch.
    Text,
    /// Another program's JSON, or an envelope around it.
    Foreign,
    /// Another program's JSON with an `event` and a timestamp.
    ForeignEvent,
    /// JSON after a `NAME: ` prefix, which may be the output of a job.
    Labeled,
    /// The message of an event, in the text format or as the journal displays it.
    TextFormat,
    /// The first line of JSON that is spread over several lines.
    Indented,
    /// Incomplete or invalid JSON.
    Damaged,
    /// An event without a valid timestamp.
    NoTimestamp,
    /// A line above the length limit.
    TooLong,
}

/// No valid name is longer. Reports repeat names many times, so longer ones are truncated.
const MAX_NAME_CHARS: usize = 255;

/// Log lines are untrusted. This limit and [`is_plausible`] keep time arithmetic from overflowing.
const MAX_DURATION: Duration = Duration::from_secs(1_000 * 366 * 86_400);

fn is_plausible(at: &DateTime<Utc>) -> bool {
    (1970..10_000).contains(&at.year())
}

/// Parses one line, without its newline. The event may be inside the wrapper of a container runtime, syslog or a log
/// shipper. Lines that such a wrapper has split are not joined, and of several events only the first is returned.
pub fn parse_log_line(line: &str) -> LogLine {
    let mut parser = LogParser::default();
    let parsed = parser.parse(line);
    match parsed.events.into_iter().chain(parser.finish().events).next() {
        Some(Event { at, facts, .. }) => LogLine::Event { at, facts },
        None if parsed.skipped == Some(Skipped::NoTimestamp) => LogLine::Broken,
        None => serde_json::from_str::<Map<String, Value>>(line).map_or(LogLine::Broken, |_| LogLine::Foreign),
    }
}

/// The groups of cronlatch's events besides `run`, `lock` and `daemon`.
const OTHER_GROUPS: [&str; 18] = [
    "clock",
    "config",
    "database",
    "fork_server",
    "hold",
    "host",
    "http",
    "job",
    "log",
    "notice",
    "offline",
    "operator",
    "orphans",
    "ping",
    "schedule",
    "state",
    "trigger",
    "tzdata",
];

/// Converts an object that is itself an event, without any wrapper.
pub(super) fn parse_event(object: &Map<String, Value>) -> Result<Event, Skipped> {
    let (at, prefix) = if object.contains_key("CRONLATCH_EVENT") {
        // Prefer the event's timestamp: the journal's is the time of delivery, which may be later.
        (parse_time(object.get("CRONLATCH_TIMESTAMP")).or_else(|| journal_time(object)), "CRONLATCH_")
    } else {
        // A shipper that parses the event may move its timestamp to another field.
        (["timestamp", "@timestamp", "time"].iter().find_map(|name| parse_time(object.get(*name))), "")
    };
    let fields = Fields { object, prefix };
    let event = fields.name("event").ok_or(Skipped::Foreign)?;
    // Other programs also log a field named `event`.
    let is_own = ["run.", "lock.", "daemon."].iter().any(|group| event.starts_with(group))
        || event.split_once('.').is_some_and(|(group, _)| OTHER_GROUPS.contains(&group))
            && fields.value("host").is_some()
        || !prefix.is_empty();
    match at {
        Some(at) if is_own => Ok(Event {
            at,
            lock: fields.name("lock"),
            facts: fields.facts(&event, at),
            shared_use: fields.shared_use(),
            refusals: if event == "hold.contended" { fields.refusals(at) } else { None },
        }),
        None if is_own => Err(Skipped::NoTimestamp),
        Some(_) => Err(Skipped::ForeignEvent),
        None => Err(Skipped::Foreign),
    }
}

/// Returns whether `name` has the form `group.event`.
pub(super) fn is_event_name(name: &str) -> bool {
    let is_word = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    name.split_once('.').is_some_and(|(group, event)| is_word(group) && is_word(event))
}

fn parse_time(value: Option<&Value>) -> Option<DateTime<Utc>> {
    // Unlike `parse_from_rfc3339`, this accepts an offset without a colon, which shippers may write.
    value?.as_str()?.parse().ok().filter(is_plausible)
}

/// Returns the journal's timestamp, which is a string of microseconds since the Unix epoch.
fn journal_time(object: &Map<String, Value>) -> Option<DateTime<Utc>> {
    let names = ["_SOURCE_REALTIME_TIMESTAMP", "__REALTIME_TIMESTAMP"];
    let micros = names.iter().find_map(|name| object.get(*name)?.as_str()?.parse().ok())?;
    DateTime::from_timestamp_micros(micros).filter(is_plausible)
}

const HTTP_CLIENT: &str = "HTTP client ";

/// Converts the `holder_job` of a holder that is not a run to the form in which the database records it.
fn command(name: &str) -> Option<Command> {
    let (user, program) = match name.strip_prefix(HTTP_CLIENT) {
        Some(client) => (HTTP_USER, client),
        None => name.split_once(": cronlatch ").map(|(user, rest)| (user, rest.trim_prefix("lock -- ")))?,
    };
    Some(Command { user: user.to_owned(), program: program.to_owned(), pid: None })
}

/// Returns the run, command or HTTP client with this name.
fn party(run: Option<String>, name: Option<String>) -> Blocker {
    let command = name.as_deref().filter(|_| run.is_none()).and_then(command);
    Blocker { run, job: name.filter(|_| command.is_none()), command, ..Blocker::default() }
}

struct Fields<'a> {
    object: &'a Map<String, Value>,
    prefix: &'static str,
}

impl Fields<'_> {
    fn value(&self, name: &str) -> Option<&Value> {
        if self.prefix.is_empty() {
            return self.object.get(name);
        }
        match self.object.get(&format!("{}{}", self.prefix, name.to_uppercase()))? {
            // The journal exports a repeated field as an array.
            Value::Array(several) => several.first(),
            one => Some(one),
        }
    }

    fn text(&self, name: &str) -> Option<String> {
        self.value(name)?.as_str().map(str::to_owned)
    }

    fn name(&self, field: &str) -> Option<String> {
        let name = self.value(field)?.as_str()?;
        let end = name.char_indices().nth(MAX_NAME_CHARS).map_or(name.len(), |(end, _)| end);
        Some(name[..end].to_owned())
    }

    fn number(&self, name: &str) -> Option<i64> {
        let value = self.value(name)?;
        // Some shippers convert every number to floating point.
        let whole = || value.as_f64()?.to_string().parse().ok();
        value.as_i64().or_else(|| value.as_str()?.parse().ok()).or_else(whole)
    }

    fn duration(&self, name: &str) -> Option<Duration> {
        let duration = self.number(name).map(|ms| Duration::from_millis(u64::try_from(ms).unwrap_or_default()));
        duration.filter(|duration| *duration < MAX_DURATION)
    }

    fn facts(&self, event: &str, at: DateTime<Utc>) -> Vec<Fact> {
        let measured_end = || Some(HoldEnd { at, held: self.duration("held_ms") });
        let facts = match event {
            "lock.acquired" | "run.retrying" => [self.held(Some(at), None), None],
            // A run that waited only for its own backlog names no holder.
            "run.started" => {
                [self.held(Some(at), None), self.waited(at, true).filter(|_| self.holder() != Blocker::default())]
            }
            "lock.taken_over" => [self.held(Some(at), None), self.taken_over()],
            "lock.released" => [self.held(None, measured_end()), None],
            "run.succeeded" | "run.failed" | "run.timed_out" | "run.cancelled" | "run.declined" => {
                let took = TimeDelta::from_std(self.duration("duration_ms").unwrap_or_default()).unwrap_or_default();
                [self.held(Some(at - took), Some(HoldEnd { at, held: None })), self.closed(at, event)]
            }
            "run.lost" => [self.held(None, measured_end()), self.lost(at)],
            "run.given_back" => [self.requeued(), None],
            "lock.contended" => [self.conflict(at).map(Fact::HeldOff), None],
            "lock.wait_ended" => {
                let (at, state) = (parse_time(self.value("ended_at")).unwrap_or(at), self.name("state"));
                let closed = state.filter(|state| state != "claimed").map(|state| self.closed(at, &state));
                [self.waited(at, closed.is_none()), closed.flatten()]
            }
            "hold.ended" => [self.ended_hold(), self.abnormal_ending()],
            "run.skipped" | "run.missed" => [self.closed(at, event), None],
            _ => [None, None],
        };
        facts.into_iter().flatten().collect()
    }

    fn requeued(&self) -> Option<Fact> {
        Some(Fact::GivenBack { lock: self.name("lock")?, token: self.number("token")?, run: self.name("run") })
    }

    fn held(&self, from: Option<DateTime<Utc>>, end: Option<HoldEnd>) -> Option<Fact> {
        let (lock, token) = (self.name("lock")?, self.number("token")?);
        // `run.lost` may be logged by a host other than the holder.
        let host = self.name("holder_host").filter(|_| from.is_none()).or_else(|| self.name("host"));
        let (job, run) = (self.name("job"), self.name("run"));
        Some(Fact::Held(Hold { lock, token, host, job, command: None, run, from, end }))
    }

    fn ended_hold(&self) -> Option<Fact> {
        let command = self.name("user").zip(self.name("command"));
        Some(Fact::Held(Hold {
            lock: self.name("lock")?,
            token: self.number("token")?,
            host: self.name("holder"),
            job: None,
            command: command.map(|(user, program)| Command { user, program, pid: None }),
            run: None,
            from: Some(parse_time(self.value("acquired_at"))?),
            end: Some(HoldEnd { at: parse_time(self.value("ended_at"))?, held: None }),
        }))
    }

    fn abnormal_ending(&self) -> Option<Fact> {
        let lock = self.name("lock")?;
        let token = self.number("token")?;
        match self.name("ending")?.as_str() {
            "expired" => Some(Fact::Expired { lock, token }),
            "forced" => Some(Fact::TakenAway { lock, token, why: String::new() }),
            _ => None,
        }
    }

    fn taken_over(&self) -> Option<Fact> {
        let (lock, token) = (self.name("lock")?, self.number("token")?);
        Some(Fact::TakenOver { lock, token, from: self.number("holder_token")? })
    }

    fn lost(&self, at: DateTime<Utc>) -> Option<Fact> {
        Some(Fact::Lost(Loss {
            lock: self.name("lock")?,
            token: self.number("token")?,
            run: self.name("run")?,
            job: self.name("job")?,
            host: self.name("holder_host"),
            at,
            reason: self.text("reason")?,
        }))
    }

    /// Returns the wait that ended at `at`, if the event reports one.
    fn waited(&self, at: DateTime<Utc>, is_granted: bool) -> Option<Fact> {
        let conflict = self.conflict(at - self.duration("waited_ms")?)?;
        Some(Fact::HeldOff(LockConflict { granted_at: is_granted.then_some(at), ..conflict }))
    }

    fn conflict(&self, at: DateTime<Utc>) -> Option<LockConflict> {
        Some(LockConflict {
            lock: self.name("lock")?,
            run: self.name("run")?,
            job: self.name("job")?,
            scheduled_at: parse_time(self.value("scheduled_at")),
            at,
            by: self.exclusive_waiter().unwrap_or_else(|| self.holder()),
            granted_at: None,
        })
    }

    fn holder(&self) -> Blocker {
        let (run, name) = (self.name("holder_run"), self.name("holder_job"));
        let is_http_client = run.is_none() && name.as_ref().is_some_and(|name| name.starts_with(HTTP_CLIENT));
        let is_waiting_retry = run.is_some() && self.number("remaining_ms") == Some(0);
        let owner = self.name("holder").filter(|_| !is_waiting_retry);
        Blocker {
            forced_by: self.name("forced_by"),
            host: self.name("holder_host").or(owner).filter(|_| !is_http_client),
            held: self.duration("held_ms"),
            left: self.duration("remaining_ms"),
            ..party(run, name)
        }
    }

    /// Returns the waiter for all slots that kept the run from a free one. Older logs do not say whether one was free.
    fn exclusive_waiter(&self) -> Option<Blocker> {
        // The journal has only strings.
        let was_full = self.value("has_free_slot").is_some_and(|value| *value == false || *value == "false");
        let name = self.name("behind_job").filter(|_| !was_full)?;
        let waiter = party(self.name("behind_run"), Some(name));
        Some(Blocker { host: self.name("behind_host"), left: Some(Duration::ZERO), ..waiter })
    }

    /// The debug event for each single request has no `count`, and is left out because a later line counts it.
    fn refusals(&self, at: DateTime<Utc>) -> Option<Refusals> {
        let client_holder = self.name("holder_job").and_then(|name| Some(name.strip_prefix(HTTP_CLIENT)?.to_owned()));
        let last_at = parse_time(self.value("last_at")).unwrap_or(at);
        Some(Refusals {
            id: Uuid::nil(),
            lock: self.name("lock")?,
            client: self.name("label").or_else(|| self.name("owner"))?,
            count: u64::try_from(self.number("count")?).ok().filter(|count| *count > 0)?,
            first_at: parse_time(self.value("first_at")).unwrap_or(last_at),
            last_at,
            holder: client_holder.or_else(|| self.name("holder_host")).or_else(|| self.name("holder"))?,
            token: self.number("holder_token")?,
        })
    }

    fn shared_use(&self) -> Option<SharedUse> {
        let is_exclusive = self.value("lock_mode").is_some_and(|mode| mode == "exclusive");
        let host = self.value("lock_scope").filter(|scope| *scope == "cluster").and_then(|_| self.name("host"));
        let (job, run, token) = (self.name("job"), self.name("run"), self.number("token"));
        (is_exclusive || host.is_some()).then_some(SharedUse { job, run, token, is_exclusive, host })
    }

    /// Returns a fact if a run ended without a lock. Events about trigger ranges have no run and are ignored.
    fn closed(&self, at: DateTime<Utc>, event: &str) -> Option<Fact> {
        let name = event.trim_start_matches("run.");
        let state = RunState::from_column(name)?;
        let reason = self.text("reason").unwrap_or_else(|| name.to_owned());
        let run = self.name("run").filter(|_| self.number("token").is_none())?;
        Some(Fact::Closed { run, at, state, reason })
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const STARTED: &str = r#"{"timestamp":"2026-12-02T02:15:00.120Z","level":"INFO","event":"run.started",
        "host":"web-1","job":"backup","run":"r1","lock":"job:backup","token":7}"#;

    fn facts(line: &str) -> Vec<Fact> {
        match parse_log_line(line) {
            LogLine::Event { facts, .. } => facts,
            other => panic!("{other:?}: {line}"),
        }
    }

    fn at(text: &str) -> DateTime<Utc> {
        DateTime::parse_from_rfc3339(text).expect("a timestamp").to_utc()
    }

    fn hold(from: Option<&str>, end: Option<HoldEnd>) -> Fact {
        Fact::Held(Hold {
            lock: "job:backup".to_owned(),
            token: 7,
            host: Some("web-1".to_owned()),
            job: Some("backup".to_owned()),
            command: None,
            run: Some("r1".to_owned()),
            from: from.map(at),
            end,
        })
    }

    #[test]
    fn json_and_journal_formats_yield_the_same_facts() {
        let started = hold(Some("2026-12-02T02:15:00.120Z"), None);
        assert_eq!(facts(STARTED), std::slice::from_ref(&started));
        let journal = r#"{"__REALTIME_TIMESTAMP":"1796177700120000","CRONLATCH_EVENT":"run.started","MESSAGE":"x",
            "CRONLATCH_HOST":"web-1","CRONLATCH_JOB":"backup","CRONLATCH_RUN":["r1","r1"],
            "CRONLATCH_LOCK":"job:backup","CRONLATCH_TOKEN":"7"}"#;
        assert_eq!(facts(journal), std::slice::from_ref(&started));
        let late = journal.replace("1796177700120000", "1796177799000000");
        let late = late.replace("\"MESSAGE\"", "\"CRONLATCH_TIMESTAMP\":\"2026-12-02T02:15:00.120Z\",\"MESSAGE\"");
        assert_eq!(facts(&late), std::slice::from_ref(&started), "the event's own timestamp takes precedence");
        let inside = serde_json::json!({ "__REALTIME_TIMESTAMP": "1", "MESSAGE": STARTED }).to_string();
        assert_eq!(facts(&inside), [started]);
    }

    #[test]
    fn end_event_implies_the_start_of_the_hold() {
        let ended = r#"{"timestamp":"2026-12-02T02:16:00Z","event":"run.succeeded","host":"web-1","job":"backup",
            "run":"r1","lock":"job:backup","token":7,"duration_ms":59000}"#;
        let end = HoldEnd { at: at("2026-12-02T02:16:00Z"), held: None };
        assert_eq!(facts(ended), [hold(Some("2026-12-02T02:15:01Z"), Some(end))]);
    }

    #[test]
    fn lost_event_carries_the_time_held() {
        let lost = r#"{"timestamp":"2026-12-02T02:16:00Z","event":"run.lost","host":"web-2","holder_host":"web-1",
            "job":"backup","run":"r1","lock":"job:backup","token":7,"held_ms":8000,"reason":"lease_expired"}"#;
        let end = HoldEnd { at: at("2026-12-02T02:16:00Z"), held: Some(Duration::from_secs(8)) };
        assert_eq!(facts(lost)[0], hold(None, Some(end)));
    }

    #[test]
    fn contended_event_names_the_blocker_and_its_remaining_lease() {
        let contended = r#"{"timestamp":"2026-12-02T02:20:00Z","event":"lock.contended","host":"web-2","job":"report",
            "run":"r2","lock":"job:backup","scheduled_at":"2026-12-02T02:20:00Z","holder":"web-1/x",
            "holder_host":"web-1","holder_run":"r1","held_ms":300000,"remaining_ms":170000,"became":"it is skipped"}"#;
        let parsed = facts(contended);
        let [Fact::HeldOff(conflict)] = parsed.as_slice() else { panic!("{parsed:?}") };
        assert_eq!((conflict.by.run.as_deref(), conflict.by.host.as_deref()), (Some("r1"), Some("web-1")));
        assert_eq!(conflict.by.left, Some(Duration::from_secs(170)));
        let skipped = r#"{"timestamp":"2026-12-02T02:20:00Z","event":"run.skipped","run":"r2","reason":"lock_held"}"#;
        assert_matches!(facts(skipped).as_slice(), [Fact::Closed { reason, .. }] if reason == "lock_held");
    }

    #[test]
    fn out_of_range_times_and_durations_are_ignored() {
        let ended = r#"{"timestamp":"2026-12-02T02:16:00Z","event":"run.succeeded","lock":"a","token":7,
            "duration_ms":9223372036854775807}"#;
        assert!(
            matches!(facts(ended).as_slice(), [Fact::Held(Hold { from, .. })] if *from == Some(at("2026-12-02T02:16:00Z")))
        );
        let at_no_time = r#"{"__REALTIME_TIMESTAMP":"-8000000000000000000","CRONLATCH_EVENT":"lock.released"}"#;
        assert_eq!(parse_log_line(at_no_time), LogLine::Broken);
    }

    #[test]
    fn other_objects_are_foreign_and_invalid_lines_are_broken() {
        for foreign in [r#"{"MESSAGE":"Started cron."}"#, "{}", r#"{"MESSAGE":"{half"}"#, r#"{"MESSAGE":null}"#] {
            assert_eq!(parse_log_line(foreign), LogLine::Foreign, "{foreign}");
        }
        for broken in ["", "{\"event\":\"run.st", "[1]", r#"{"event":"run.started"}"#, "web-1 cronlatch: text"] {
            assert_eq!(parse_log_line(broken), LogLine::Broken, "{broken}");
        }
        let ranges = r#"{"timestamp":"2026-12-02T02:20:00Z","event":"run.missed","job":"a","count":3}"#;
        assert_eq!(facts(ranges), []);
    }
}
