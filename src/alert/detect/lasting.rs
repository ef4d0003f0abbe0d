//! Decides the alerts about the problems that [must last](Kind::alert_delay) before they are worth one.
//!
//! The database holds the time at which each began, so a restart of the watching daemons does not delay an alert. The
//! problems are surveyed only when their signs have changed, or while one is waiting for its alert.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::hosts::forget_pruned_hosts;
use crate::alert::incident::ClusterProblem;
use crate::alert::message::ClusterAlert;
use crate::clock::{Period, counted};
use crate::config::ReloadableSettings;
use crate::job::AlertEvent;
use crate::operator::health::{Kind, Problem, Survey, Surveyor};
use crate::store::members::HostExcuse;
use crate::store::outbox::OpenIncident;
use crate::store::problems::Sign;
use crate::store::{Store, StoreError};

/// Replaced runs can become a problem by age alone, up to this many hours after their scheduled time.
const REPLACED_HOURS: i64 = 26;

/// The signs, and the age in hours of each cancelled run among them.
#[derive(PartialEq)]
pub(crate) struct Evidence(Vec<(Sign, i64)>);

impl Evidence {
    pub(crate) fn new(signs: &[Sign], now: DateTime<Utc>) -> Self {
        let with_age = |sign: &Sign| match sign {
            Sign::Heartbeat(_) => None,
            Sign::Cancelled { at, .. } => Some((sign.clone(), (now - *at).num_hours().min(REPLACED_HOURS))),
            _ => Some((sign.clone(), 0)),
        };
        Self(signs.iter().filter_map(with_age).collect())
    }

    /// Whether all daemons have the same jobs, and there is no other sign.
    pub(crate) fn is_healthy(&self) -> bool {
        matches!(self.0.as_slice(), [] | [(Sign::Jobs(_), _)])
    }

    fn cancelled_jobs(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|(sign, _)| if let Sign::Cancelled { job, .. } = sign { Some(&**job) } else { None })
    }
}

/// One check of the lasting problems.
pub(crate) struct Check<'a> {
    pub store: &'a Store,
    pub settings: &'a ReloadableSettings,
    pub open: &'a [OpenIncident],
    /// From this daemon's previous look at the signs until now. A problem without a timer began in this period.
    pub unobserved: Period,
    /// For how long this daemon has had the database. The others need some of that time to return too.
    pub watched_for: Duration,
}

pub(crate) struct Decision {
    pub alerts: Vec<ClusterAlert>,
    /// Whether another check is pointless until the evidence changes.
    pub is_settled: bool,
}

impl Check<'_> {
    /// Cancel safe.
    pub(crate) async fn run(&self, surveyor: &mut Surveyor, evidence: &Evidence) -> Result<Decision, StoreError> {
        let store = self.store;
        forget_pruned_hosts(store).await?;
        let mut timers = store.problem_timers().await?;
        // This host may lack a job that another has found to be replaced.
        let known = timers.keys().chain(self.open.iter().map(|row| &row.name));
        let known = known.filter_map(|name| match ClusterProblem::parse(name)? {
            ClusterProblem::Problem(Kind::Replaced, job) => Some(job),
            _ => None,
        });
        let replaced = Vec::from_iter(BTreeSet::from_iter(known.chain(evidence.cancelled_jobs())));
        let survey = surveyor.survey(self.store, &replaced, self.unobserved.end).await?;
        self.update_timers(&mut timers, &survey).await?;
        Ok(self.decide(&survey, &timers, &store.host_excuses().await?))
    }

    async fn update_timers(
        &self,
        timers: &mut BTreeMap<String, DateTime<Utc>>,
        survey: &Survey,
    ) -> Result<(), StoreError> {
        let store = self.store;
        let active = by_incident(&survey.active);
        let Period { start, end: now } = self.unobserved;
        // Migration 39 starts the timer of `endless_pause` a week ahead.
        let is_obsolete = |(name, since): &(&String, &DateTime<Utc>)| match ClusterProblem::parse(name) {
            Some(ClusterProblem::Problem(Kind::EndlessPause, _)) if **since > now => false,
            known => known.is_some() && !active.contains_key(*name),
        };
        for (name, _) in timers.iter().filter(is_obsolete) {
            store.delete_timer(name).await?;
        }
        for (name, problem) in active {
            let stopped_at = survey.absent.iter().find(|it| Some(&it.name) == problem.host.as_ref()).map(|it| it.since);
            let since = match timers.get(&name) {
                // The host may have returned and stopped again between two checks.
                Some(since) => stopped_at.map_or(*since, |at| at.max(*since)),
                None => {
                    let since = stopped_at.map_or(now, |at| at.max(start));
                    store.start_timer(&name, since).await?;
                    since
                }
            };
            timers.insert(name, since);
        }
        Ok(())
    }

    fn decide(&self, survey: &Survey, timers: &BTreeMap<String, DateTime<Utc>>, excuses: &[HostExcuse]) -> Decision {
        let (existing, active) = (by_incident(&survey.existing), by_incident(&survey.active));
        // No sign shows the success that ends a series of replaced runs.
        let is_settled = survey.existing.iter().all(|problem| problem.kind != Kind::Replaced);
        let mut decision = Decision { alerts: Vec::new(), is_settled };
        let is_wanted = |problem: &Problem| !self.settings.alerts.ignored.contains(problem.kind.as_str());
        for (name, _) in existing.iter().filter(|(_, problem)| is_wanted(problem)) {
            match active.get(name).zip(timers.get(name)) {
                Some((problem, since)) if self.has_lasted(problem, *since, excuses) => {
                    decision.alerts.push(alert_about(problem, survey));
                }
                _ => decision.is_settled = false,
            }
        }
        let open = BTreeSet::from_iter(self.open.iter().filter(|row| !row.is_dismissed).map(|row| &row.name));
        let ended = open.into_iter().filter(|name| !existing.contains_key(*name));
        decision.alerts.extend(ended.filter_map(|name| end_of(ClusterProblem::parse(name)?, survey)));
        decision
    }

    fn has_lasted(&self, problem: &Problem, since: DateTime<Utc>, excuses: &[HostExcuse]) -> bool {
        let (alert_after, now) = (self.settings.alerts.after, self.unobserved.end);
        let absent_host =
            problem.host.as_ref().filter(|_| matches!(ClusterProblem::of(problem), ClusterProblem::Host(_)));
        let excused = absent_host.map_or_default(|host| HostExcuse::periods(excuses, host));
        let lasted = excused.time_outside(&(since..now));
        self.watched_for >= alert_after && problem.kind.alert_delay(alert_after).is_some_and(|delay| lasted >= delay)
    }
}

/// Words the first of the problems that share an incident.
pub(crate) fn alert_about(problem: &Problem, survey: &Survey) -> ClusterAlert {
    let incident = ClusterProblem::of(problem);
    let others = survey.active.iter().filter(|it| it.job != problem.job && ClusterProblem::of(it) == incident);
    let text = &problem.message();
    match others.count() {
        0 => incident.has_lasted(text),
        count => incident
            .has_lasted(&format!("{text} `cronlatch status` shows {} of this kind.", counted(count, "more problem"))),
    }
}

/// Returns the first problem of each incident.
fn by_incident(problems: &[Problem]) -> BTreeMap<String, &Problem> {
    problems.iter().rev().map(|problem| (ClusterProblem::of(problem).name(), problem)).collect()
}

/// Returns the recovery of an incident for which the survey has no problem, if the survey covers it.
fn end_of(incident: ClusterProblem<'_>, survey: &Survey) -> Option<ClusterAlert> {
    match incident {
        ClusterProblem::Problem(..) => Some(incident.ends()),
        ClusterProblem::Host(host) if survey.absent.iter().any(|absent| absent.name.as_str() == host) => {
            let text = format!("Host {host} is stopped, but no job with alerts needs it any more.");
            Some(incident.alert(AlertEvent::HostUp, text, Some("not_needed")))
        }
        _ => None,
    }
}
