//! The checks of this host's tzdata and of the rules that the cluster uses.

use std::collections::BTreeMap;

use super::finding::Finding;
use crate::config::Loaded;
use crate::job::tzdata::{self, Version};
use crate::operator::time_zones::TzdataReport;
use crate::store::SharedStore;

/// Which rules this host has, and why.
pub(super) fn installed(loaded: &Loaded) -> Finding {
    const CHECK: &str = "tzdata";
    let (host, bundled) = (tzdata::host_data(), Version::bundled());
    let directory = host.directory.display();
    let Some(version) = &host.version else {
        let found = format!("using the bundled {bundled}: {directory} is missing or has no version");
        return Finding::warn(CHECK, found, "install tzdata, with tzdata.zi or +VERSION, to receive rule updates");
    };
    if host.preferred_version().is_none() {
        return Finding::ok(CHECK, format!("using the bundled {bundled}; {directory} has the older {version}"));
    }
    let zones =
        loaded.jobs.iter().map(|job| job.schedule.zone()).chain(loaded.settings.iter().map(|it| it.daemon.timezone));
    let zones: BTreeMap<_, _> = zones.filter(|zone| !tzdata::is_fixed(*zone)).map(|zone| (zone.name(), zone)).collect();
    let errors: Vec<_> = zones.into_values().filter_map(|zone| host.offsets(zone).err()).collect();
    let found = format!("using {version} from {directory}");
    if errors.is_empty() {
        return Finding::ok(CHECK, format!("{found}; {bundled} is bundled"));
    }
    let found = format!("{found}, but the bundled {bundled} for some zones: {}", errors.join("; "));
    Finding::warn(CHECK, found, "reinstall tzdata")
}

/// The cluster's rules and the versions of its hosts.
pub(super) fn shared(store: &SharedStore, loaded: &Loaded) -> Option<Finding> {
    const CHECK: &str = "time zone rules";
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    let report = match runtime.block_on(TzdataReport::read(store, &loaded.jobs)) {
        Ok(report) => report,
        Err(error) => return Some(Finding::fail(CHECK, error.to_string(), "")),
    };
    if !report.mismatches.is_empty() {
        let found: Vec<_> = report.mismatches.iter().map(ToString::to_string).collect();
        return Some(Finding::warn(CHECK, found.join(". "), "upgrade cronlatch on those hosts"));
    }
    let zones = report.zones.iter().map(|history| format!("{} for {}", history.latest().rules.version, history.zone()));
    let in_use = match zones.collect::<Vec<_>>().join(", ") {
        zones if zones.is_empty() => "the cluster has no rules for the jobs of this host".to_owned(),
        zones => format!("the cluster uses {zones}"),
    };
    let outdated = report.outdated_hosts().join(", ");
    Some(match report.newest_version().filter(|_| !outdated.is_empty()) {
        None => Finding::ok(CHECK, in_use),
        Some(newest) => {
            let found = format!("{in_use}; tzdata is older than {newest} on {outdated}");
            Finding::warn(CHECK, found, "update tzdata or cronlatch on those hosts")
        }
    })
}
