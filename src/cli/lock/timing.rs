use std::time::Duration;

use super::super::Failure;
use crate::clock::human;
use crate::lock::{LeaseTiming, Ttl};

/// The timing of a lock whose caller names some of it. What is not named is that of `[lock]`, or less: a third of what a
/// TTL leaves for the renewals, a sixth of it for the end.
///
/// # Errors
/// [`Failure`]: it leaves no room for renewals.
pub(super) fn timing(
    settings: LeaseTiming,
    ttl: Option<Duration>,
    kill_grace: Option<Duration>,
) -> Result<LeaseTiming, Failure> {
    if ttl.is_none() && kill_grace.is_none() {
        return Ok(settings);
    }
    let ttl = ttl.unwrap_or(settings.ttl().get());
    Ttl::new(ttl).map_err(|error| Failure::usage(format!("invalid `--ttl`: {error}")))?;
    let kill_grace = kill_grace.unwrap_or(settings.kill_grace().min(ttl / 6));
    let room = (ttl - ttl / 12).saturating_sub(kill_grace);
    let heartbeat = settings.heartbeat().min(room / 3);
    LeaseTiming::new(ttl, heartbeat, kill_grace).map_err(|_| {
        Failure::usage(format!(
            "a kill grace of {} leaves no time to renew the lock within a TTL of {}; shorten `--kill-grace` or raise \
             `--ttl`",
            human(kill_grace),
            human(ttl)
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    #[test]
    fn a_ttl_alone_brings_a_heartbeat_and_a_grace_that_fit() {
        let settings = LeaseTiming::new(secs(180), secs(30), secs(15)).unwrap();
        let made = |ttl, grace| {
            timing(settings, ttl, grace).map(|made| (made.ttl().get(), made.heartbeat(), made.kill_grace()))
        };
        assert_eq!(made(None, None).unwrap(), (secs(180), secs(30), secs(15)));
        assert_eq!(made(Some(secs(60)), None).unwrap(), (secs(60), secs(15), secs(10)));
        assert_eq!(made(Some(secs(600)), None).unwrap(), (secs(600), secs(30), secs(15)));
        assert_eq!(made(Some(secs(12)), Some(secs(2))).unwrap(), (secs(12), secs(3), secs(2)));
        for (ttl, grace) in [(secs(60), secs(55)), (secs(60), secs(600)), (Duration::ZERO, Duration::ZERO)] {
            assert!(made(Some(ttl), Some(grace)).is_err(), "{ttl:?} {grace:?}");
        }
        assert!(made(Some(Duration::MAX), None).is_err());
    }
}
