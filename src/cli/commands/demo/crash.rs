//! Decides when the demo kills a daemon and when the takeover is complete.

use std::time::{Duration, Instant};

use serde_json::Value;

/// The job whose host is killed.
pub(super) const JOB: &str = "import";

/// How long the job runs before its host is killed. The first round of contention is over by then.
const KILL_AFTER: Duration = Duration::from_secs(4);

/// The progress of the demo's one crash.
#[derive(Debug, Default)]
pub(super) enum Crash {
    #[default]
    WaitingForJob,
    Planned {
        host: String,
        at: Instant,
    },
    Killed {
        host: String,
        at: Instant,
    },
    Over,
}

/// The job is running again on another host.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Takeover {
    pub(super) from: String,
    pub(super) to: String,
    pub(super) after: Duration,
}

impl Crash {
    /// Handles a log event of any daemon.
    pub(super) fn observe(&mut self, event: &Value, now: Instant) -> Option<Takeover> {
        let started_on = event["host"].as_str().filter(|_| event["event"] == "run.started" && event["job"] == JOB)?;
        match self {
            Self::WaitingForJob => *self = Self::Planned { host: started_on.to_owned(), at: now + KILL_AFTER },
            Self::Killed { host, at } => {
                let takeover = Takeover { from: host.clone(), to: started_on.to_owned(), after: now - *at };
                *self = Self::Over;
                return Some(takeover);
            }
            Self::Planned { .. } | Self::Over => {}
        }
        None
    }

    /// Returns the host to kill now. Returns one at most once.
    pub(super) fn take_victim(&mut self, now: Instant) -> Option<String> {
        let Self::Planned { host, at } = self else { return None };
        let host = (*at <= now).then(|| host.clone())?;
        *self = Self::Killed { host: host.clone(), at: now };
        Some(host)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_host_of_the_first_run_is_killed_and_the_next_start_is_the_takeover() {
        let started = |job, host| json!({"event": "run.started", "job": job, "host": host});
        let (mut crash, start) = (Crash::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(crash.observe(&started("backup", "web-1"), at(0)), None);
        assert_eq!(crash.take_victim(at(10)), None);

        assert_eq!(crash.observe(&started(JOB, "web-3"), at(10)), None);
        assert_eq!(crash.take_victim(at(13)), None);
        assert_eq!(crash.take_victim(at(14)).as_deref(), Some("web-3"));
        assert_eq!(crash.take_victim(at(15)), None);

        let takeover = Takeover { from: "web-3".into(), to: "web-2".into(), after: Duration::from_secs(8) };
        assert_eq!(crash.observe(&started(JOB, "web-2"), at(22)), Some(takeover));
        assert_eq!(crash.observe(&started(JOB, "web-3"), at(40)), None);
        assert_eq!(crash.take_victim(at(60)), None);
    }
}
