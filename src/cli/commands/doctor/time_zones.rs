//! Checks this host's tzdata and the time zone rules that the cluster uses.

use std::collections::BTreeMap;

use super::finding::{Finding, sentence};
use crate::cli::process::current_thread_runtime;
use crate::config::Loaded;
use crate::job::tzdata::{self, Version};
use crate::operator::time_zones::TzdataReport;
use crate::store::Store;

/// Reports which tzdata this host uses, and why.
pub(super) fn check_host_tzdata(loaded: &Loaded) -> Finding {
    const CHECK: &str = "tzdata";
    let (host, bundled) = (tzdata::host_data(), Version::bundled());
    let directory = host.directory.display();
    let Some(version) = &host.version else {
        let found = format!("Using the bundled tzdata {bundled} because {directory} is missing or has no version.");
        let remedy = "To receive rule updates, install a tzdata package that includes `tzdata.zi` or `+VERSION`.";
        return Finding::warn(CHECK, found, remedy);
    };
    if host.preferred_version().is_none() {
        let found = format!("Using the bundled tzdata {bundled} because {directory} has the older {version}.");
        return Finding::ok(CHECK, found);
    }
    let zones =
        loaded.jobs.iter().map(|job| job.schedule.zone()).chain(loaded.settings.iter().map(|it| it.daemon.timezone));
    let zones: BTreeMap<_, _> = zones.filter(|zone| !tzdata::is_fixed(*zone)).map(|zone| (zone.name(), zone)).collect();
    let errors: Vec<_> = zones.into_values().filter_map(|zone| host.offsets(zone).err()).collect();
    let found = format!("Using tzdata {version} from {directory}");
    if errors.is_empty() {
        return Finding::ok(CHECK, format!("{found} (the bundled version is {bundled})."));
    }
    let found = format!("{found}, but the bundled {bundled} for some zones: {}", errors.join("; "));
    Finding::warn(CHECK, sentence(found), "Reinstall tzdata.")
}

/// Reports the cluster's rules and the hosts with outdated tzdata.
pub(super) fn check_cluster_rules(store: &Store, loaded: &Loaded) -> Option<Finding> {
    const CHECK: &str = "time zone rules";
    let runtime = current_thread_runtime().ok()?;
    let report = match runtime.block_on(TzdataReport::read(store, &loaded.jobs)) {
        Ok(report) => report,
        Err(error) => return Some(Finding::fail(CHECK, sentence(error), "")),
    };
    let zones = report.zones.iter().map(|history| format!("{} for {}", history.latest().rules.version, history.zone()));
    let in_use = match zones.collect::<Vec<_>>().join(", ") {
        zones if zones.is_empty() => "The cluster has no stored time zone rules for this host's jobs.".to_owned(),
        zones => format!("The cluster uses tzdata {zones}."),
    };
    let outdated = report.outdated_hosts().join(", ");
    Some(match report.newest_version().filter(|_| !outdated.is_empty()) {
        None => Finding::ok(CHECK, in_use),
        Some(newest) => {
            let found = format!("{in_use} These hosts have tzdata older than {newest}: {outdated}.");
            Finding::warn(CHECK, found, "Update tzdata or cronlatch on them.")
        }
    })
}
