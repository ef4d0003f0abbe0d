use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::Incident;
use super::ending::Ending;
use super::step::{Step, View};
use crate::alert::LoadedJobs;
use crate::config::{self, ReloadableSettings};
use crate::job::webhook::Reminders;
use crate::job::{CLUSTER, Job};
use crate::store::outbox::{Cause, Destination, IncidentRow};
use crate::trigger::Target;

const HOUR: Duration = Duration::from_secs(3_600);

const CONFIG: &str = "
database.url = 'sqlite:///unused.db'
daemon.notify = ['ops']
notify.ops = { url = 'http://localhost/', remind_every = '1h' }
notify.team = { url = 'http://localhost/', remind_every = '1h' }
notify.former = { url = 'http://localhost/', remind_every = '1h' }
jobs.job = { schedule = '0 * * * *', shell = 'true', user = '@daemon', notify = ['team'] }
";

struct Jobs(ReloadableSettings, Vec<Arc<Job>>);

impl LoadedJobs for Jobs {
    fn job(&self, name: &str) -> Option<&Arc<Job>> {
        self.1.iter().find(|job| job.name.as_str() == name)
    }

    fn enabled_jobs(&self) -> Box<dyn Iterator<Item = &Arc<Job>> + Send + '_> {
        Box::new(self.1.iter())
    }

    fn settings(&self) -> &ReloadableSettings {
        &self.0
    }

    fn digest(&self) -> &'static str {
        ""
    }

    fn is_complete(&self) -> bool {
        true
    }
}

fn step(row: &IncidentRow) -> Option<Step> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cronlatch.toml");
    std::fs::write(&path, CONFIG).unwrap();
    let loaded = config::load(&path);
    assert!(loaded.problems.is_empty(), "{:?}", loaded.problems);
    let jobs = Jobs(loaded.reloadable.clone(), loaded.into_jobs().map(|(job, _)| job).collect());
    let orphans = BTreeSet::from(["orphan".to_owned()]);
    View { jobs: &jobs, peers: &[], orphans: &orphans }.step(row, None)
}

/// A failure that was sent an hour ago.
fn row(job: &str, webhook: &str) -> IncidentRow {
    IncidentRow {
        name: String::new(),
        destination: Destination::Webhook(webhook.to_owned()),
        job: job.to_owned(),
        target: Target::fleet(),
        alert_id: String::new(),
        event: "failure".to_owned(),
        age: HOUR,
        since_sent: Some(HOUR),
        is_held: false,
        is_undelivered: false,
        is_muted: false,
        is_paused: false,
        since_mute: None,
        since_pause: None,
        is_lasting: false,
        cause: Cause::Persists,
    }
}

#[test]
fn a_reminder_needs_its_interval_and_a_webhook_that_is_still_in_use() {
    for (job, webhook) in [("job", "team"), ("job", "ops"), ("orphan", "team"), (CLUSTER, "ops")] {
        assert_eq!(step(&row(job, webhook)), Some(Step::Remind), "{job} {webhook}");
    }
    for (job, webhook) in [("job", "former"), ("job", "unknown"), ("foreign", "team"), (CLUSTER, "team")] {
        assert_eq!(step(&row(job, webhook)), None, "{job} {webhook}");
    }
    assert_eq!(step(&IncidentRow { since_sent: Some(HOUR / 2), ..row("job", "team") }), None);
}

#[test]
fn nothing_is_sent_while_the_job_is_muted_paused_or_recovering() {
    for is_held in [false, true] {
        let due = IncidentRow { is_held, ..row("job", "team") };
        assert_eq!(step(&due), Some(if is_held { Step::Release } else { Step::Remind }));
        assert_eq!(step(&IncidentRow { is_muted: true, ..due.clone() }), None);
        assert_eq!(step(&IncidentRow { is_paused: true, ..due.clone() }), None);
        assert_eq!(step(&IncidentRow { cause: Cause::Changing, ..due }), None);
    }
}

#[test]
fn a_held_alert_about_a_run_is_sent_only_if_its_cause_outlasts_the_mute() {
    let held = IncidentRow {
        name: "too_long/job/".to_owned(),
        event: "too_long".to_owned(),
        since_sent: None,
        is_held: true,
        is_lasting: true,
        ..row("job", "team")
    };
    assert_eq!(step(&held), Some(Step::Release));
    assert_eq!(step(&IncidentRow { is_muted: true, ..held.clone() }), None);
    assert_eq!(step(&IncidentRow { is_lasting: false, ..held }), Some(Step::Discard));
}

#[test]
fn failures_repeat_after_twelve_hours_and_states_after_a_day() {
    let after = |hours: u32, is_lasting| {
        Incident::of(&IncidentRow {
            age: hours * HOUR,
            since_sent: Some(hours * HOUR),
            is_lasting,
            ..row("job", "team")
        })
    };
    let destinations = [Some(Reminders::Default), Some(Reminders::Every(4 * HOUR)), Some(Reminders::Never), None];
    assert_eq!(destinations.map(|it| after(12, false).repeats_failure(it)), [false; 4]);
    assert_eq!(destinations.map(|it| after(13, false).repeats_failure(it)), [true, true, false, true]);
    assert_eq!(destinations.map(|it| after(23, true).needs_reminder(it, HOUR)), [false, true, false, false]);
    assert_eq!(destinations.map(|it| after(24, true).needs_reminder(it, HOUR)), [true, true, false, false]);
    assert_eq!(destinations.map(|it| after(24, false).needs_reminder(it, HOUR)), [false, true, false, false]);
}

#[test]
fn after_a_pause_a_job_has_time_to_recover_unless_it_fails_again() {
    let resumed = |ago| Incident::of(&IncidentRow { since_pause: Some(ago), ..row("job", "team") });
    let repeats = |it: Incident| (it.repeats_failure(None), it.needs_reminder(None, HOUR / 4));
    assert_eq!([HOUR / 8, HOUR / 2, HOUR * 2].map(resumed).map(repeats), [(true, false), (true, true), (false, false)]);
}

#[test]
fn the_recovery_of_an_earlier_release_is_made_up_only_for_a_stand_in() {
    let over = |job, webhook| step(&IncidentRow { cause: Cause::Over, ..row(job, webhook) });
    assert_eq!(over("job", "team"), Some(Step::Discard));
    assert_eq!(over("job", "ops"), Some(Step::End(Ending::Resolved)));
    assert_eq!(over("foreign", "ops"), None);
}
