//! Orders the hosts for a run by `decline_codes`, `retry_on`, `prefer_hosts` and `balance`, in this order of importance.
//!
//! A host that comes later only waits a little before it claims, so no guarantee depends on the order, and an error
//! while reading its inputs is ignored.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use parking_lot::Mutex;

use crate::clock::{BootInstant, counted};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::membership::{Membership, Peer};
use crate::daemon::slots::RunSlots;
use crate::job::{Job, JobName};
use crate::store::cleanups::RunNotes;
use crate::trigger::{RunId, RunState, Trigger, rank};

const READ_TIMEOUT: Duration = Duration::from_millis(250);
/// Waiting runs and requests that are considered within this time are spread together.
const BURST: Duration = Duration::from_millis(750);
/// Hosts learn of a waiting run or a request up to a second apart.
const STEP: Duration = Duration::from_millis(1_500);
const MAX_DELAY: Duration = Duration::from_secs(4);
/// The longest delay for a host that only `balance` puts behind others.
const MAX_BALANCE_DELAY: Duration = Duration::from_millis(2_500);

/// A number for each host name: its active runs, or its failed attempts at a trigger.
pub(super) type Counts = HashMap<String, usize>;

/// What the hosts have done with the earlier attempts at a trigger.
#[derive(Default)]
struct EarlierAttempts {
    declined_by: BTreeSet<String>,
    /// Empty unless the job has `retry_on = "other_host"`.
    failures: Counts,
}

/// A host with a lower standing comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Standing {
    has_declined: bool,
    failures: usize,
    /// The position of the first entry of `prefer_hosts` that matches, or the number of entries.
    preference: usize,
    load: usize,
}

#[derive(Default)]
struct Burst {
    began: Option<BootInstant>,
    loads: Counts,
    delays: HashMap<(Trigger, u32), Duration>,
}

pub(crate) struct HostChoice {
    ctx: Arc<Context>,
    db: Arc<Database>,
    membership: Arc<Membership>,
    slots: Arc<RunSlots>,
    burst: tokio::sync::Mutex<Burst>,
    /// Why this host would take the trigger of each job that it considered last.
    reasons: Mutex<HashMap<JobName, (Trigger, String)>>,
}

impl HostChoice {
    pub(crate) fn new(ctx: Arc<Context>, db: Arc<Database>, membership: Arc<Membership>, slots: Arc<RunSlots>) -> Self {
        Self { ctx, db, membership, slots, burst: Default::default(), reasons: Mutex::default() }
    }

    /// Whether the job has a preference for this attempt.
    pub(super) fn applies(job: &Job, attempt: u32) -> bool {
        job.is_balanced || !job.prefer_hosts.is_empty() || Self::depends_on_earlier(job, attempt)
    }

    fn depends_on_earlier(job: &Job, attempt: u32) -> bool {
        attempt > 1 && (job.retries_elsewhere || !job.decline_codes.is_empty())
    }

    /// Whether a run that must start by `deadline` cannot afford a delay.
    pub(super) fn is_urgent(&self, deadline: DateTime<Utc>) -> bool {
        deadline <= self.ctx.clock.now() + MAX_DELAY
    }

    /// Returns the active runs of each host. Leaving out the jobs that are being dispatched gives every host the same
    /// numbers, whichever reads first.
    pub(super) async fn loads(&self, except: Vec<&str>) -> Counts {
        let loads = tokio::time::timeout(READ_TIMEOUT, self.db.store.host_loads(except)).await;
        loads.ok().and_then(Result::ok).unwrap_or_default().into_iter().collect()
    }

    /// Returns this host's place among `rivals` for a scheduled trigger.
    pub(super) fn place(&self, job: &Job, trigger: &Trigger, rivals: &[&Peer], loads: &mut Counts) -> usize {
        if !Self::applies(job, 1) {
            return rank(trigger, self.ctx.instance, &Vec::from_iter(rivals.iter().map(|peer| peer.instance)));
        }
        self.order(job, trigger, rivals, &EarlierAttempts::default(), loads).0
    }

    /// Returns how long this host leaves a waiting run or a request to others, once it could start.
    pub(super) async fn delay(&self, job: &Job, trigger: &Trigger, attempt: u32) -> Duration {
        if !Self::applies(job, attempt) {
            return Duration::ZERO;
        }
        let key = (trigger.clone(), attempt);
        let mut burst = self.burst.lock().await;
        if burst.began.is_none_or(|began| (began + BURST).has_passed()) {
            *burst = Burst { began: Some(BootInstant::now()), ..Burst::default() };
        }
        if !burst.delays.contains_key(&key) {
            if job.is_balanced && burst.loads.is_empty() {
                burst.loads = self.loads(Vec::new()).await;
            }
            let earlier = self.earlier_attempts(job, trigger, attempt).await;
            let peers = self.membership.eligible_peers();
            let rivals: Vec<_> = peers.iter().filter(|peer| peer.host.may_run(job)).collect();
            let (place, better) = self.order(job, trigger, &rivals, &earlier, &mut burst.loads);
            let steps = |count: usize| STEP.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX));
            let delay = match (job.is_balanced, better) {
                // Hosts of equal standing can race.
                (false, _) => steps(better).min(MAX_DELAY),
                (true, 0) => steps(place).min(MAX_BALANCE_DELAY),
                // A single better host needs no time for balancing, which leaves time to put this one before the rest.
                (true, _) if place == 1 => STEP,
                (true, _) => MAX_DELAY,
            };
            burst.delays.insert(key.clone(), delay);
        }
        burst.delays[&key]
    }

    async fn earlier_attempts(&self, job: &Job, trigger: &Trigger, attempt: u32) -> EarlierAttempts {
        let mut earlier = EarlierAttempts::default();
        if !Self::depends_on_earlier(job, attempt) {
            return earlier;
        }
        let range = trigger.scheduled_at..trigger.scheduled_at + TimeDelta::milliseconds(1);
        let rows = self.db.store.attempts(&trigger.job, &range).await.into_iter().flatten().map(|attempt| attempt.row);
        for row in rows.filter(|row| row.origin == trigger.origin) {
            if row.is_declined() {
                earlier.declined_by.extend(row.host);
            } else if job.retries_elsewhere && matches!(row.state, RunState::Failed | RunState::Lost) {
                *earlier.failures.entry(row.host.unwrap_or_default()).or_default() += 1;
            }
        }
        earlier
    }

    /// Returns this host's place, and the number of standings that are better than its own whatever their load.
    ///
    /// With `balance`, it adds the run to the load of the first host. All hosts therefore spread a burst in the same
    /// way, if they consider its runs in the same order.
    fn order(
        &self,
        job: &Job,
        trigger: &Trigger,
        rivals: &[&Peer],
        earlier: &EarlierAttempts,
        loads: &mut Counts,
    ) -> (usize, usize) {
        let all = Vec::from_iter(rivals.iter().map(|peer| peer.instance));
        // After a crash, this host's previous daemon looks live for a few heartbeats.
        let is_predecessor = |peer: &Peer| peer.host.name == self.ctx.host.name && peer.instance != self.ctx.instance;
        let rivals = rivals.iter().filter(|peer| !is_predecessor(peer));
        let standing = |peer: &Peer| {
            let count = |counts: &Counts| counts.get(peer.host.name.as_str()).copied().unwrap_or(0);
            let preference = job.prefer_hosts.iter().take_while(|pattern| !pattern.matches(&peer.host.name)).count();
            Standing {
                has_declined: earlier.declined_by.contains(peer.host.name.as_str()),
                failures: count(&earlier.failures),
                preference,
                load: if job.is_balanced { count(loads) } else { 0 },
            }
        };
        let mut order: Vec<_> =
            rivals.map(|peer| (standing(peer), rank(trigger, peer.instance, &all), *peer)).collect();
        order.sort_by_key(|(standing, by_hash, _)| (*standing, *by_hash));
        let Some(mut place) = order.iter().position(|(.., peer)| peer.instance == self.ctx.instance) else {
            return (order.len(), order.len());
        };
        let (own, by_hash, _) = order[place];
        let better: Vec<_> = order.iter().filter(|(other, ..)| *other < own).collect();
        let names = Vec::from_iter(better.iter().map(|(.., peer)| peer.host.name.as_str()));
        let sentence = format!("Host {} took the run: {}", self.ctx.host.name, explain(job, own, earlier, &names));
        self.reasons.lock().insert(job.name.clone(), (trigger.clone(), sentence));
        if job.is_balanced {
            *loads.entry(order[0].2.host.name.to_string()).or_default() += 1;
            // A host that fails at once is always idle. It stays first for half of an even share at most, by which it
            // finds that it works again, and otherwise comes after all that are preferred as much.
            let standings = || order.iter().map(|(other, ..)| Standing { load: own.load, ..*other });
            let has_equals = standings().filter(|other| *other == own).count() > 1;
            if has_equals && self.slots.has_just_failed(&job.name) && (by_hash > 0 || fastrand::bool()) {
                place = standings().filter(|other| *other <= own).count();
            }
        }
        let kinds = BTreeSet::from_iter(better.iter().map(|(other, ..)| Standing { load: 0, ..*other }));
        (place, kinds.range(..Standing { load: 0, ..own }).count())
    }

    /// Stores with a granted run why this host took it, if the job has a preference.
    pub(super) async fn record(&self, run: RunId, trigger: &Trigger) {
        let reason = self.reasons.lock().remove(&trigger.job).filter(|(considered, _)| considered == trigger);
        if let Some((_, sentence)) = reason {
            let notes = RunNotes { cleanup_output: None, host_choice: Some(sentence) };
            self.db.store.add_run_notes(run, &notes).await.ok();
        }
    }
}

/// `better` are the hosts with a better standing than `own`.
fn explain(job: &Job, own: Standing, earlier: &EarlierAttempts, better: &[&str]) -> String {
    let reasons = [
        (!earlier.declined_by.is_empty()).then(|| match own.has_declined {
            false => "it had not declined this trigger (`decline_codes`)".to_owned(),
            true => "it had declined this trigger before it ran elsewhere (`decline_codes`)".to_owned(),
        }),
        (!earlier.failures.is_empty()).then(|| match own.failures {
            0 => "it had not failed this trigger (`retry_on`)".to_owned(),
            count => format!("it had failed this trigger {} (`retry_on`)", counted(count, "time")),
        }),
        (!job.prefer_hosts.is_empty()).then(|| match job.prefer_hosts.get(own.preference) {
            Some(pattern) => format!("it matches {pattern} in `prefer_hosts`"),
            None => "it is a fallback for `prefer_hosts`".to_owned(),
        }),
        job.is_balanced.then(|| format!("it had {} (`balance`)", counted(own.load, "other run"))),
    ];
    let reasons = reasons.into_iter().flatten().collect::<Vec<_>>();
    let reasons = if reasons.is_empty() { "no host had failed it".to_owned() } else { reasons.join(", and ") };
    match better {
        [] => format!("{reasons}. No available host ranked higher."),
        _ => format!("{reasons}. The hosts that ranked higher did not claim it in time: {}.", better.join(", ")),
    }
}
