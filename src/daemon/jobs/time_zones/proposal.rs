//! Which rules a host offers the cluster for a zone.

use chrono_tz::Tz;

use crate::job::tzdata::{Rules, released};

#[derive(Clone, Copy)]
pub(super) struct Facts<'a> {
    pub zone: Tz,
    /// The cluster's rules; `None` if it has none for the zone.
    pub latest: Option<&'a Rules>,
    pub installed: &'a Rules,
    /// Rules that the cluster has or had, and that were installed here at the time.
    pub agreed: Option<&'a Rules>,
    /// Whether a daemon of release 0.1.0 is alive or may come back.
    pub has_old_daemon: bool,
}

/// Returns `None` if the cluster's rules should stay.
pub(super) fn propose(facts: &Facts<'_>) -> Option<Rules> {
    let Facts { zone, latest, installed, agreed, has_old_daemon } = *facts;
    let Some(latest) = latest else {
        return Some(if has_old_daemon { released::rules(zone) } else { installed.clone() });
    };
    // An old daemon cannot switch, so the others wait for it.
    if has_old_daemon && latest.version == released::version() {
        return None;
    }
    // The files changed within a version: a distribution's patch, or an update that was read when half installed. Hosts
    // that merely have other files for the same version do not qualify, or they would replace each other's forever.
    let is_correction = installed.version == latest.version && installed != latest && agreed == Some(latest);
    (installed.version > latest.version || is_correction).then(|| installed.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::tzdata::{Offsets, Version};

    fn rules(version: &str, offset: i32) -> Rules {
        Rules { version: Version::parse(version).unwrap(), offsets: Offsets::new(offset, []).unwrap().into() }
    }

    fn facts<'a>(latest: Option<&'a Rules>, installed: &'a Rules) -> Facts<'a> {
        Facts { zone: Tz::Asia__Tokyo, latest, installed, agreed: None, has_old_daemon: false }
    }

    #[test]
    fn only_a_newer_version_or_a_correction_replaces_the_rules() {
        let (old, new, patched) = (rules("2030a", 0), rules("2030b", 60), rules("2030b", 120));
        assert_eq!(propose(&facts(None, &old)), Some(old.clone()));
        assert_eq!(propose(&facts(Some(&old), &new)), Some(new.clone()));
        assert_eq!(propose(&Facts { agreed: Some(&new), ..facts(Some(&new), &old) }), None);
        assert_eq!(propose(&Facts { agreed: Some(&old), ..facts(Some(&new), &patched) }), None);
        assert_eq!(propose(&Facts { agreed: Some(&new), ..facts(Some(&new), &patched) }), Some(patched.clone()));
    }

    #[test]
    fn an_old_daemon_holds_back_only_a_zone_that_still_has_its_rules() {
        let (first, old, new) = (released::rules(Tz::Asia__Tokyo), rules("2030a", 0), rules("2030b", 60));
        let with_old_daemon = |latest| propose(&Facts { has_old_daemon: true, ..facts(latest, &new) });
        assert_eq!(with_old_daemon(None), Some(first.clone()));
        assert_eq!(with_old_daemon(Some(&first)), None);
        assert_eq!(with_old_daemon(Some(&old)), Some(new.clone()));
    }
}
