use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::JoinSet;

use super::cast::{AFTERMATH, takeover};
use super::referee::Disturbance;
use super::{Fault, Stage};
use crate::store::Sandbox;

/// The longest pause between two rounds, in milliseconds.
const LONGEST_PAUSE: u64 = 2_000;

/// One round of so many is the death of a host, and nothing else before and after it: the time of the takeover is measured.
const QUIET_DEATHS: usize = 3;

/// Draws what befalls whom, as from a deck of cards: everything comes before anything comes again.
pub(super) struct Storm {
    chance: fastrand::Rng,
    possible: Vec<Fault>,
    deck: Vec<Fault>,
    rounds: usize,
    pub(super) disturbances: Vec<Disturbance>,
    pub(super) faults: BTreeMap<Fault, usize>,
}

impl Storm {
    pub(super) fn new(seed: u64, sandbox: &Sandbox) -> Self {
        let possible = Fault::ALL.into_iter().filter(|fault| fault.is_possible(sandbox)).collect();
        let chance = fastrand::Rng::with_seed(seed);
        Self { chance, possible, deck: Vec::new(), rounds: 0, disturbances: Vec::new(), faults: BTreeMap::new() }
    }

    /// One round: one to three faults at once, each of another host, and a pause.
    pub(super) async fn rage(&mut self, stage: &mut Stage<'_>, tell: &impl Fn(&str)) {
        self.rounds += 1;
        if self.rounds % QUIET_DEATHS == 1 {
            return self.quiet_death(stage, tell).await;
        }
        let mut database = None;
        let mut befallen = JoinSet::new();
        self.chance.shuffle(&mut stage.hosts);
        let count = self.chance.usize(1..=stage.hosts.len());
        for mut host in stage.hosts.split_off(stage.hosts.len() - count) {
            let fault = self.draw();
            let mut chance = self.chance.fork();
            if fault.is_of_database() {
                if database.is_none() {
                    tell(&format!("injecting a database fault: {}", fault.in_words()));
                    database = Some((fault, chance));
                }
                stage.hosts.push(host);
                continue;
            }
            tell(&format!("injecting a fault on host {}: {}", host.letter(), fault.in_words()));
            let from = stage.now();
            befallen.spawn(async move {
                let came = fault.befall(&mut host, &mut chance).await;
                (host, fault, came, from)
            });
        }
        if let Some((fault, mut chance)) = database {
            let from = stage.now();
            if fault.befall_database(stage.sandbox, &stage.ending, &mut chance).await {
                self.note(fault, Disturbance { host: None, is_death: false, from, to: stage.now() });
            }
        }
        for (host, fault, came, from) in befallen.join_all().await {
            if came {
                let is_death = fault == Fault::DaemonKilled;
                self.note(fault, Disturbance { host: Some(host.name.clone()), is_death, from, to: stage.now() });
            }
            stage.hosts.push(host);
        }
        stage.hosts.sort_by(|a, b| a.name.cmp(&b.name));
        tokio::time::sleep(Duration::from_millis(self.chance.u64(0..LONGEST_PAUSE))).await;
    }

    async fn quiet_death(&mut self, stage: &mut Stage<'_>, tell: &impl Fn(&str)) {
        tokio::time::sleep(AFTERMATH.to_std().unwrap_or_default()).await;
        let chosen = self.chance.usize(0..stage.hosts.len());
        let from = stage.now();
        let host = &mut stage.hosts[chosen];
        tell(&format!(
            "injecting a single fault on host {} to time the takeover: {}",
            host.letter(),
            Fault::DaemonKilled.in_words()
        ));
        host.kill();
        let name = host.name.clone();
        tokio::time::sleep(takeover(1).end.to_std().unwrap_or_default()).await;
        self.note(Fault::DaemonKilled, Disturbance { host: Some(name), is_death: true, from, to: stage.now() });
    }

    fn draw(&mut self) -> Fault {
        if self.deck.is_empty() {
            self.deck.clone_from(&self.possible);
            self.chance.shuffle(&mut self.deck);
        }
        self.deck.pop().unwrap_or(Fault::DaemonKilled)
    }

    fn note(&mut self, fault: Fault, disturbance: Disturbance) {
        *self.faults.entry(fault).or_default() += 1;
        self.disturbances.push(disturbance);
    }
}
