//! Pings a monitoring service for as long as the daemon would report anything that is wrong.
//!
//! An unhealthy daemon stays silent instead of reporting a failure. The service alerts after a grace period, so a brief
//! problem alerts nobody, and a dead host looks the same as a broken daemon.

use std::mem::discriminant;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::status::StatusReporter;
use crate::alert::{FailingWebhooks, LocalAlerts, ping_once};
use crate::clock::BootInstant;
use crate::daemon::options::HealthPing;
use crate::events;
use crate::job::PingUrl;

#[derive(Debug)]
enum NoPing {
    Withheld(&'static str),
    Failed(String),
}

/// Consecutive pings that were not delivered.
#[derive(Debug)]
struct Streak {
    since: BootInstant,
    latest: NoPing,
    count: u64,
}

/// Pings until dropped: once the daemon has `started`, and before that only while a window excuses it. Cancel safe.
pub(crate) async fn send_health_pings(
    status: &StatusReporter,
    alerts: &LocalAlerts,
    mut started: watch::Receiver<bool>,
) {
    let Some(HealthPing { url, every }) = &status.ctx.options.life_sign else { return };
    let failing = Mutex::<FailingWebhooks>::default();
    let ping = async {
        // The rate does not depend on how long the service takes to answer.
        let mut ticks = interval((*every).max(Duration::from_millis(1)));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut streak = None;
        let mut has_started = false;
        loop {
            tokio::select! {
                biased;
                _ = started.changed(), if !has_started => {
                    has_started = true;
                    ticks.reset();
                }
                _ = ticks.tick() => {}
            }
            let is_in_window = alerts.is_in_window(status.ctx.clock.now());
            if !has_started && !is_in_window {
                continue;
            }
            let reaches_nobody = failing.lock().are_all(alerts, &status.jobs.current().settings);
            let result = match status.problem(is_in_window) {
                Some(problem) => Err(NoPing::Withheld(problem)),
                None if reaches_nobody => Err(NoPing::Withheld("no webhook in `[daemon] notify` accepts alerts")),
                None => ping_once(url).await.map_err(NoPing::Failed),
            };
            streak = update_streak(streak, result, url);
        }
    };
    tokio::join!(ping, watch_webhooks(status, *every, &failing));
}

/// This runs beside the pings, so that a slow database does not delay them.
async fn watch_webhooks(status: &StatusReporter, every: Duration, failing: &Mutex<FailingWebhooks>) {
    let StatusReporter { ctx, db, jobs, .. } = status;
    loop {
        sleep(every).await;
        let settings = &jobs.current().settings;
        if settings.alerts.notify.is_empty() || !db.health.has_written() || !db.health.is_reachable() {
            continue;
        }
        let found = FailingWebhooks::read(&db.store, settings, ctx.clock.now()).await;
        if let Some(found) = db.health.on_error(found) {
            *failing.lock() = found;
        }
    }
}

/// Logs the start of a streak, each change of its kind, and its end.
fn update_streak(streak: Option<Streak>, result: Result<(), NoPing>, url: &PingUrl) -> Option<Streak> {
    let Err(latest) = result else {
        let ended = streak?;
        events::daemon_ping_recovered(&url.host(), BootInstant::now().since(ended.since), ended.count);
        return None;
    };
    match &latest {
        _ if streak.as_ref().is_some_and(|streak| discriminant(&streak.latest) == discriminant(&latest)) => {}
        NoPing::Withheld(why) => events::daemon_ping_withheld(&url.host(), why),
        NoPing::Failed(why) => events::daemon_ping_failed(&url.host(), why),
    }
    let (since, count) = streak.map_or((BootInstant::now(), 0), |streak| (streak.since, streak.count));
    Some(Streak { since, latest, count: count + 1 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_streak_spans_both_kinds_and_ends_with_a_ping() {
        let url = PingUrl::from_checked("https://hc.example.org/secret".to_owned());
        let mut streak = update_streak(None, Err(NoPing::Failed("refused".to_owned())), &url);
        let since = streak.as_ref().unwrap().since;
        for failure in [NoPing::Failed("no answer".to_owned()), NoPing::Withheld("stalled")] {
            streak = update_streak(streak, Err(failure), &url);
        }
        assert_eq!(streak.as_ref().map(|streak| (streak.count, streak.since)), Some((3, since)));
        assert!(update_streak(streak, Ok(()), &url).is_none());
    }
}
