//! Decides what this host does with a row of the outbox, and how long it leaves the row to better placed hosts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::Gates;
use super::orphans::find_orphans;
use super::outbox::DATABASE_RETRY;
use super::turn::{RETRY_PERIOD, Rank, wait_for_turn};
use crate::alert::Sender;
use crate::job::webhook::Webhook;
use crate::job::{AlertEvent, CLUSTER, Job};
use crate::store::StoreError;
use crate::store::outbox::{Destination, QueueHead};

/// How long a host that is restarting keeps the notifications that only it can deliver, unless `alert_after` is shorter.
const RESTART_GRACE: Duration = Duration::from_secs(60);

/// What this host does with a row, according to its own configuration files.
pub(crate) enum Action {
    Decide(Arc<Job>),
    Log(Arc<Job>),
    Run(Arc<Job>, AlertEvent),
    Post(Arc<Webhook>),
    /// Pass the notification to this stand-in, because no live daemon has its job.
    Forward(Arc<Job>, AlertEvent),
    /// The outcome of a job that no longer has notifications.
    Drop,
    /// The job or the destination is unknown here.
    Abandon,
}

pub(crate) struct Router<'a> {
    sender: Sender<'a>,
    gates: &'a Gates,
    orphans: BTreeSet<String>,
}

impl<'a> Router<'a> {
    pub(crate) async fn new(sender: Sender<'a>, gates: &'a Gates, heads: &[QueueHead]) -> Result<Self, StoreError> {
        let names = heads.iter().map(|head| head.job.as_str()).collect();
        let orphans = find_orphans(sender.store, &*sender.jobs, names).await?;
        Ok(Self { sender, gates, orphans })
    }

    /// Returns what to do with a row, and how long to wait first.
    pub(crate) fn plan(&self, head: &QueueHead) -> (Action, Duration) {
        let Sender { host: own, peers, .. } = &self.sender;
        let action = self.action(head);
        let target = head.target.as_str();
        let ran_on = |name: &str| head.host.as_deref() == Some(name);
        let rank = match &action {
            Action::Abandon => return self.plan_fallback(head, self.orphans.contains(&head.job)),
            // The outage may explain the miss.
            Action::Decide(_) if head.is_recent_miss() && self.sender.has_unrecorded_outage => {
                return (action, DATABASE_RETRY);
            }
            Action::Drop => Rank::LastResort,
            _ if ran_on(own.name.as_str()) || target == own.name.as_str() => Rank::First,
            // The command of a per-host job may act on the host that runs it.
            Action::Run(..) if peers.iter().any(|peer| peer.host.name.as_str() == target) => Rank::Never,
            Action::Run(..) if !target.is_empty() && head.host.is_some() => Rank::LastResort,
            // The command and its user may exist only where the job can run.
            Action::Run(job, _) if !own.may_run(job) && peers.iter().any(|peer| peer.host.may_run(job)) => {
                Rank::LastResort
            }
            _ if peers.iter().any(|peer| ran_on(peer.host.name.as_str())) => Rank::AfterItsHost,
            _ => Rank::First,
        };
        (action, self.wait(head, rank))
    }

    fn wait(&self, head: &QueueHead, rank: Rank) -> Duration {
        wait_for_turn(head, rank).max(self.gates.closed_for(&head.destination))
    }

    /// Plans a row whose job is unknown here, or does not list the destination. A host that has both goes first.
    fn plan_fallback(&self, head: &QueueHead, is_orphan: bool) -> (Action, Duration) {
        let action = self.fallback(head, is_orphan).unwrap_or(Action::Abandon);
        let (min_age, rank) = match action {
            Action::Abandon => (RETRY_PERIOD, Rank::LastResort),
            Action::Forward(..) => (self.sender.settings().alerts.after.min(RESTART_GRACE), Rank::AfterItsHost),
            _ => (Duration::ZERO, Rank::AfterItsHost),
        };
        (action, self.wait(head, rank).max(min_age.saturating_sub(head.age)))
    }

    fn fallback(&self, head: &QueueHead, is_orphan: bool) -> Option<Action> {
        let settings = self.sender.settings();
        let event = AlertEvent::parse(&head.event);
        if let Destination::Webhook(name) = &head.destination
            && let Some(webhook) = settings.webhooks.get(name)
            && (is_orphan || event == Some(AlertEvent::Recovery) || settings.alerts.notify.contains(name))
        {
            return Some(Action::Post(webhook.clone()));
        }
        let stand_in = self.sender.stand_in(&head.job).filter(|_| is_orphan)?;
        match head.destination {
            Destination::Undecided => Some(Action::Decide(stand_in)),
            Destination::Log => Some(Action::Log(stand_in)),
            Destination::Command | Destination::Webhook(_) => Some(Action::Forward(stand_in, event?)),
            Destination::Unknown(_) => None,
        }
    }

    fn action(&self, head: &QueueHead) -> Action {
        let settings = self.sender.settings();
        let post = |name| settings.webhooks.get(name).cloned().map_or(Action::Abandon, Action::Post);
        if let (CLUSTER, Destination::Webhook(webhook)) = (head.job.as_str(), &head.destination) {
            return post(webhook);
        }
        let Some(job) = self.sender.definition(&head.job) else { return Action::Abandon };
        match (&head.destination, AlertEvent::parse(&head.event)) {
            (Destination::Undecided, _) if job.has_alerts() => Action::Decide(job),
            (Destination::Undecided, _) => Action::Drop,
            (Destination::Log, _) => Action::Log(job),
            (Destination::Command, Some(event)) if job.command_for(event).is_some() => Action::Run(job, event),
            (Destination::Webhook(webhook), _) if job.notify.contains(webhook) => post(webhook),
            _ => Action::Abandon,
        }
    }
}
