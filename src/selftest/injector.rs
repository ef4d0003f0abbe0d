//! Chooses the faults of each round and records when they were in effect.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::JoinSet;

use super::checker::Disturbance;
use super::workload::{FAULT_RECOVERY_TIME, takeover_bounds};
use super::{Fault, TestCluster};
use crate::store::Sandbox;

const MAX_PAUSE_MS: u64 = 2_000;

/// Every third round kills one host with no other faults before or after it, to measure the takeover time.
const ISOLATED_KILL_INTERVAL: usize = 3;

/// Draws faults from a shuffled deck, so that each is drawn once before any is repeated.
pub(super) struct FaultInjector {
    rng: fastrand::Rng,
    possible: Vec<Fault>,
    deck: Vec<Fault>,
    rounds: usize,
    pub(super) disturbances: Vec<Disturbance>,
    pub(super) faults: BTreeMap<Fault, usize>,
}

impl FaultInjector {
    pub(super) fn new(seed: u64, sandbox: &Sandbox) -> Self {
        let possible = Fault::ALL.into_iter().filter(|fault| fault.is_possible(sandbox)).collect();
        let rng = fastrand::Rng::with_seed(seed);
        Self { rng, possible, deck: Vec::new(), rounds: 0, disturbances: Vec::new(), faults: BTreeMap::new() }
    }

    /// Injects concurrent faults on a random subset of the hosts, at most one of them on the database, then pauses.
    pub(super) async fn inject_round(&mut self, cluster: &mut TestCluster<'_>, progress: &impl Fn(&str)) {
        self.rounds += 1;
        if self.rounds % ISOLATED_KILL_INTERVAL == 1 {
            return self.isolated_kill(cluster, progress).await;
        }
        let mut database = None;
        let mut injections = JoinSet::new();
        self.rng.shuffle(&mut cluster.hosts);
        let count = self.rng.usize(1..=cluster.hosts.len());
        for mut host in cluster.hosts.split_off(cluster.hosts.len() - count) {
            let fault = self.draw();
            let mut rng = self.rng.fork();
            if fault.targets_database() {
                if database.is_none() {
                    progress(&format!("injecting a database fault: {}", fault.describe()));
                    database = Some((fault, rng));
                }
                cluster.hosts.push(host);
                continue;
            }
            progress(&format!("injecting a fault on host {}: {}", host.letter(), fault.describe()));
            let from = cluster.now();
            injections.spawn(async move {
                let injected = fault.inject(&mut host, &mut rng).await;
                (host, fault, injected, from)
            });
        }
        if let Some((fault, mut rng)) = database {
            let from = cluster.now();
            if fault.inject_on_database(cluster.sandbox, &cluster.host_suffix, &mut rng).await {
                self.record(fault, Disturbance { host: None, is_death: false, from, to: cluster.now() });
            }
        }
        for (host, fault, injected, from) in injections.join_all().await {
            if injected {
                let is_death = fault == Fault::DaemonKilled;
                self.record(fault, Disturbance { host: Some(host.name.clone()), is_death, from, to: cluster.now() });
            }
            cluster.hosts.push(host);
        }
        cluster.hosts.sort_by(|a, b| a.name.cmp(&b.name));
        tokio::time::sleep(Duration::from_millis(self.rng.u64(0..MAX_PAUSE_MS))).await;
    }

    async fn isolated_kill(&mut self, cluster: &mut TestCluster<'_>, progress: &impl Fn(&str)) {
        tokio::time::sleep(FAULT_RECOVERY_TIME.to_std().unwrap_or_default()).await;
        let chosen = self.rng.usize(0..cluster.hosts.len());
        let from = cluster.now();
        let host = &mut cluster.hosts[chosen];
        let (letter, fault) = (host.letter(), Fault::DaemonKilled.describe());
        progress(&format!("injecting a single fault on host {letter} to time the takeover: {fault}"));
        host.kill();
        let name = host.name.clone();
        tokio::time::sleep(takeover_bounds(1).end.to_std().unwrap_or_default()).await;
        self.record(Fault::DaemonKilled, Disturbance { host: Some(name), is_death: true, from, to: cluster.now() });
    }

    fn draw(&mut self) -> Fault {
        if self.deck.is_empty() {
            self.deck.clone_from(&self.possible);
            self.rng.shuffle(&mut self.deck);
        }
        self.deck.pop().unwrap_or(Fault::DaemonKilled)
    }

    fn record(&mut self, fault: Fault, disturbance: Disturbance) {
        *self.faults.entry(fault).or_default() += 1;
        self.disturbances.push(disturbance);
    }
}
