//! Which rules a host offers the cluster for a zone.

use crate::job::tzdata::Rules;

#[derive(Clone, Copy)]
pub(super) struct Facts<'a> {
    /// The cluster's rules; `None` if it has none for the zone.
    pub latest: Option<&'a Rules>,
    pub installed: &'a Rules,
    /// Rules that the cluster has or had, and that were installed here at the time.
    pub agreed: Option<&'a Rules>,
}

/// Returns `None` if the cluster's rules should stay.
pub(super) fn propose(facts: &Facts<'_>) -> Option<Rules> {
    let Facts { latest, installed, agreed } = *facts;
    let Some(latest) = latest else { return Some(installed.clone()) };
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
        Facts { latest, installed, agreed: None }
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
}
