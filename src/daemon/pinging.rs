//! The daemon's own sign of life for a monitoring service: a ping from time to time, and silence when it is not well. The
//! service tells somebody when none came for long, so a machine that is gone is told as well.

use std::mem::discriminant;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::Shared;
use crate::clock::BootInstant;
use crate::events;
use crate::job::PingUrl;
use crate::run::{Stop, ping_once};

/// Where the daemon says that it lives, and how often.
#[derive(Clone, Debug)]
pub struct LifeSign {
    /// The address.
    pub url: PingUrl,
    /// The time between two pings.
    pub every: Duration,
}

/// Whether the schedule files hold what is in use, without a fault. Written by whoever reads them, read by the pings and by
/// whoever measures.
#[derive(Clone, Debug)]
pub struct FilesFit(Arc<AtomicBool>);

/// Why there was no ping.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Trouble {
    /// The daemon is not well.
    Withheld(&'static str),
    /// The service was not reached, or did not take it.
    Failed(String),
}

/// Pings that did not come, from the first one on.
#[derive(Debug)]
struct Streak {
    since: BootInstant,
    first: Trouble,
    count: u64,
}

impl FilesFit {
    pub(super) fn new(is_fit: bool) -> Self {
        Self(Arc::new(AtomicBool::new(is_fit)))
    }

    /// What the last reading of the files has shown.
    pub fn set(&self, is_fit: bool) {
        self.0.store(is_fit, Ordering::Relaxed);
    }

    /// Whether they do.
    pub fn get(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Pings as long as the daemon is well, until it is dropped. Nothing waits for it: the request has a thread of its own,
/// and ten seconds.
///
/// # Cancel safety
/// Safe.
pub(super) async fn ping_on(shared: &Shared) {
    let Some(LifeSign { url, every }) = &shared.options.life_sign else { return };
    let mut streak = None;
    loop {
        // Whoever told it to stop knows that it does.
        if *shared.stop.borrow() == Stop::No {
            let trouble = match shared.ailment() {
                Some(ailment) => Some(Trouble::Withheld(ailment)),
                None => ping_once(url).await.err().map(Trouble::Failed),
            };
            note(&mut streak, trouble, url);
        }
        tokio::time::sleep(*every).await;
    }
}

impl Shared {
    /// What is wrong with this daemon; `None` if it is well.
    fn ailment(&self) -> Option<&'static str> {
        if self.ticking.has_stopped() || self.beating.has_stopped() || self.runner.keeper.pulse().has_stopped() {
            return Some("the scheduler, heartbeat or lease renewal loop has stalled");
        }
        if !self.health.is_reachable() {
            return Some("the database is unreachable");
        }
        if !self.files_fit.get() {
            return Some("the configuration files have problems; run `cronlatch check`");
        }
        None
    }
}

/// Says the first of a kind, and when all is well again.
fn note(streak: &mut Option<Streak>, trouble: Option<Trouble>, url: &PingUrl) {
    let Some(trouble) = trouble else {
        if let Some(over) = streak.take() {
            events::daemon_ping_recovered(&url.shown(), BootInstant::now().since(over.since), over.count);
        }
        return;
    };
    let is_known = streak.as_ref().is_some_and(|streak| discriminant(&streak.first) == discriminant(&trouble));
    match &trouble {
        _ if is_known => {}
        Trouble::Withheld(why) => events::daemon_ping_withheld(&url.shown(), why),
        Trouble::Failed(why) => events::daemon_ping_failed(&url.shown(), why),
    }
    let before = streak.take();
    let since = before.as_ref().map_or_else(BootInstant::now, |before| before.since);
    let count = before.map_or(0, |before| before.count) + 1;
    *streak = Some(Streak { since, first: trouble, count });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_streak_is_counted_over_its_kinds_and_ends_with_a_ping() {
        let url = PingUrl::from_checked("https://hc.example.org/secret".to_owned());
        let mut streak = None;
        for trouble in [Trouble::Failed("refused".to_owned()), Trouble::Failed("no answer".to_owned())] {
            note(&mut streak, Some(trouble), &url);
        }
        let first = streak.as_ref().map(|streak| streak.since);
        note(&mut streak, Some(Trouble::Withheld("odd")), &url);
        assert_eq!(streak.as_ref().map(|streak| (streak.count, Some(streak.since))), Some((3, first)));
        note(&mut streak, None, &url);
        assert!(streak.is_none());
    }
}
