use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, timeout_at};

use super::beat::{self, Heard};
use super::handover::Departure;
use super::stopping::Obeyed;
use super::{
    Order, Plan, Shared, alone, catch_up, pinging, pruning, recovery, requests, silence, starts, tick, time_zones,
};

/// How long a beat that is under way at the end is waited for; a database that is away has no answer.
const LAST_BEAT: Duration = Duration::from_secs(2);

/// What the tasks of a daemon have come to.
pub(super) enum Worked {
    /// It is to be gone by then.
    Stopped(Instant),
    Departs(Box<Departure>),
}

impl Shared {
    /// All tasks, until the daemon has stopped or its next version can take over.
    pub(super) async fn work(
        self: &Arc<Self>,
        said: &mut beat::Said,
        plans: &mut mpsc::Receiver<Arc<Plan>>,
        orders: &mut mpsc::Receiver<Order>,
        from: DateTime<Utc>,
        heard: Heard,
    ) -> Worked {
        let until_stopped = async {
            let ticking = async {
                tick::tick_on(self, from).await;
                std::future::pending().await
            };
            let obeyed = tokio::select! {
                obeyed = self.obey(orders) => obeyed,
                obeyed = ticking => obeyed,
            };
            match obeyed {
                Obeyed::Stop => {
                    let gone_by = self.drain(orders).await;
                    // One that the server did after the goodbye would have others take this host for alive.
                    let _last_beat = timeout_at(gone_by.min(Instant::now() + LAST_BEAT), self.beat_turn.lock()).await;
                    Worked::Stopped(gone_by)
                }
                Obeyed::Depart(departure) => Worked::Departs(departure),
            }
        };
        let (to_starts, starts) = watch::channel(Vec::new());
        let for_ever = async {
            tokio::join!(
                beat::beat_on(self, said),
                recovery::recover_on(self, self.options.heartbeat),
                catch_up::sweep_on(self, heard),
                alone::record_on(self),
                requests::heed_on(self, to_starts),
                starts::start_on(self, starts),
                silence::listen_on(self),
                pinging::ping_on(self),
                pruning::prune_on(self),
                time_zones::poll(self),
                self.index_history(),
                self.reload_on(plans),
                self.health.remind_on(),
            );
            std::future::pending().await
        };
        tokio::select! {
            worked = until_stopped => worked,
            worked = for_ever => worked,
        }
    }
}
