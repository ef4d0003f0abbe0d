//! Pings a monitoring service while the daemon is healthy.
//!
//! An unhealthy daemon stays silent instead of reporting a failure. The service alerts after a grace period, so a brief
//! problem alerts nobody, and a dead host looks the same as a broken daemon.

use std::mem::discriminant;

use super::status::StatusReporter;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::options::HealthPing;
use crate::events;
use crate::job::PingUrl;
use crate::run::ping_once;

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

/// Pings until dropped. Cancel safe.
pub(crate) async fn send_health_pings(ctx: &Context, status: &StatusReporter) {
    let Some(HealthPing { url, every }) = &ctx.options.life_sign else { return };
    let mut streak = None;
    loop {
        if !ctx.is_stopping() {
            let result = match status.problem() {
                Some(problem) => Err(NoPing::Withheld(problem)),
                None => ping_once(url).await.map_err(NoPing::Failed),
            };
            streak = update_streak(streak, result, url);
        }
        tokio::time::sleep(*every).await;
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
