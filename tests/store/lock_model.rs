//! Random sequences of lock operations, with right and wrong arguments, compared with a reference model.
//!
//! The model predicts every answer and, after every operation, every lock row and every open hold.

use std::collections::BTreeMap;

use chrono::TimeDelta;
use cronlatch::lock::{FencingToken, Owner};
use cronlatch::store::{Acquired, Forced, ForcedRelease, ForcedReleaseMode, Loss, Released, Renewed, Store};

use super::database::TestDb;
use super::fixtures::*;
use super::forced_release::force;
use super::holding::command_holder;
use crate::support::length::is_long;

on_both_databases!(lock_operations_match_the_reference_model);

const RESOURCES: [&str; 2] = ["x", "y"];

/// Two plain owners; two generated owners that differ only in their secret; and the public part of those two.
const OWNERS: [&str; 5] = [
    "a",
    "b",
    "web/00000000-0000-7000-8000-000000000000/00000000-0000-4000-8000-000000000001",
    "web/00000000-0000-7000-8000-000000000000/00000000-0000-4000-8000-000000000002",
    "web/00000000-0000-7000-8000-000000000000",
];

const TTL_SECONDS: i64 = TTL.as_secs().cast_signed();

/// The arguments of a call.
#[derive(Clone, Copy, Debug)]
struct Caller {
    resource: &'static str,
    owner: &'static str,
    token: Option<FencingToken>,
}

/// One grant of a lock.
#[derive(Clone, Copy, Debug)]
struct Ownership {
    resource: &'static str,
    owner: &'static str,
    token: FencingToken,
    expires_at: i64,
    forced: bool,
    freed: bool,
    /// Whether its owner released it in time through `let_go`, so that a repeated call succeeds again.
    confirmed: bool,
}

impl Ownership {
    fn matches(&self, caller: Caller) -> bool {
        (self.resource, self.owner) == (caller.resource, caller.owner)
            && caller.token.is_none_or(|token| token == self.token)
    }
}

#[derive(Default)]
struct Model {
    /// Seconds since [`noon`].
    now: i64,
    grants: Vec<Ownership>,
}

impl Model {
    fn live(&mut self, resource: &str) -> Option<&mut Ownership> {
        let now = self.now;
        self.grants.iter_mut().find(|grant| grant.resource == resource && !grant.freed && grant.expires_at > now)
    }

    fn held_by(&mut self, caller: Caller) -> Option<&mut Ownership> {
        self.live(caller.resource).filter(|grant| grant.matches(caller) && !grant.forced)
    }

    /// A recent grant's arguments, each of which is replaced by a random value one time in four.
    fn caller(&self, rng: &mut fastrand::Rng) -> Caller {
        let recent = &self.grants[self.grants.len().saturating_sub(4)..];
        let base = rng.choice(recent).copied();
        let mut right = || base.filter(|_| rng.u8(..4) > 0);
        let (resource, owner, token) = (right(), right(), right());
        Caller {
            resource: resource.map_or(RESOURCES[rng.usize(..RESOURCES.len())], |grant| grant.resource),
            owner: owner.map_or(OWNERS[rng.usize(..OWNERS.len())], |grant| grant.owner),
            token: token.or(rng.choice(recent).copied()).map(|grant| grant.token).filter(|_| rng.u8(..4) > 0),
        }
    }

    async fn hold(&mut self, store: &Store, caller: Caller) {
        let Caller { resource, owner, .. } = caller;
        let expires_at = self.now + TTL_SECONDS;
        let answer = store.hold(&attempt(resource, owner), &command_holder()).await.unwrap();
        match (self.live(resource), answer) {
            (None, Acquired::Granted(granted)) => {
                let token = granted.token;
                assert!(self.grants.iter().all(|grant| grant.token < token));
                let [forced, freed, confirmed] = [false; 3];
                self.grants.push(Ownership { resource, owner, token, expires_at, forced, freed, confirmed });
            }
            (Some(live), Acquired::Granted(granted)) if live.owner == owner && !live.forced => {
                assert_eq!(granted.token, live.token);
                live.expires_at = expires_at;
            }
            (Some(live), Acquired::Held(_)) if live.owner != owner || live.forced => {}
            (live, answer) => panic!("{answer:?} while the holder is {live:?}"),
        }
    }

    async fn renew(&mut self, store: &Store, caller: Caller) {
        let expires_at = self.now + TTL_SECONDS;
        let answer =
            store.renew(&[renewal(caller.resource, caller.owner, caller.token)], RENEWAL_TIMEOUT).await.unwrap();
        if let Some(held) = self.held_by(caller) {
            assert!(matches!(answer[0], Renewed::Renewed { .. }), "{answer:?}");
            held.expires_at = expires_at;
        } else if self.live(caller.resource).is_some() {
            assert!(matches!(answer[0], Renewed::Lost(Loss::TakenOver(_))), "{answer:?}");
        } else {
            assert!(matches!(answer[0], Renewed::Lost(Loss::Expired | Loss::Gone)), "{answer:?}");
        }
    }

    async fn release_hold(&mut self, store: &Store, caller: Caller) {
        let answer = store.release_hold(&resource(caller.resource), &owner(caller.owner), caller.token).await.unwrap();
        let is_repeated = caller.token.is_some() && self.grants.iter().any(|old| old.matches(caller) && old.confirmed);
        let released = match self.live(caller.resource).filter(|live| live.matches(caller)) {
            Some(own) => {
                (own.freed, own.confirmed) = (true, !own.forced);
                own.confirmed
            }
            None => is_repeated,
        };
        match (released, self.live(caller.resource), &answer) {
            (true, _, Released::Released) | (false, Some(_), Released::Forbidden(_)) => {}
            (false, None, Released::NotFound) => {}
            (_, live, _) => panic!("{answer:?} while the holder is {live:?}"),
        }
    }

    async fn force(&mut self, store: &Store, resource: &str, when: ForcedReleaseMode) {
        let release = ForcedRelease { when, tombstone: Owner::forced("operator"), ..force(resource) };
        match (self.live(resource), store.force_release(&release).await.unwrap()) {
            (None, Forced::Free) => {}
            (Some(live), answer)
                if answer != Forced::Free && matches!(answer, Forced::Before { .. }) == live.forced =>
            {
                (live.forced, live.freed) = (true, when == ForcedReleaseMode::Now);
            }
            (live, answer) => panic!("{answer:?} while the holder is {live:?}"),
        }
    }

    async fn compare(&mut self, store: &Store) {
        let rows = store.locks().await.unwrap().into_iter().filter(|row| row.is_live());
        let rows: BTreeMap<_, _> = rows.map(|row| (row.holder.resource.to_string(), row.holder)).collect();
        let open_holds = store.holdings().await.unwrap();
        for resource in RESOURCES {
            let (row, live) = (rows.get(resource), self.live(resource).copied());
            let found = row.map(|row| (row.expires_at, row.owner.forced_by().is_none().then_some(row.token)));
            let expected =
                live.map(|live| (noon() + TimeDelta::seconds(live.expires_at), (!live.forced).then_some(live.token)));
            assert_eq!(found, expected, "the lock {resource}");
            assert!(live.is_none_or(|live| open_holds.contains_key(&live.token)), "the hold of {live:?} was closed");
        }
    }
}

#[expect(clippy::print_stdout, reason = "a failure shows the steps that led to it")]
async fn lock_operations_match_the_reference_model(db: &TestDb) {
    let store = db.store();
    let mut model = Model::default();
    db.freeze_clock(noon()).await;
    let mut rng = fastrand::Rng::with_seed(21);
    for step in 0..if is_long() { 50_000 } else { 1_000 } {
        let (caller, choice) = (model.caller(&mut rng), rng.u8(..40));
        println!("step {step}: operation {choice} by {caller:?}");
        match choice {
            0..12 => model.hold(&store, caller).await,
            12..17 => model.renew(&store, caller).await,
            17..33 => model.release_hold(&store, caller).await,
            33..38 => model.force(&store, caller.resource, ForcedReleaseMode::AfterItsHolder).await,
            38 => model.force(&store, caller.resource, ForcedReleaseMode::Now).await,
            _ => {
                model.now += TTL_SECONDS / rng.i64(1..=2);
                db.freeze_clock(noon() + TimeDelta::seconds(model.now)).await;
            }
        }
        model.compare(&store).await;
    }
    for (what, count) in [
        ("released", model.grants.iter().filter(|grant| grant.confirmed).count()),
        ("forced and freed", model.grants.iter().filter(|grant| grant.forced && grant.freed).count()),
        ("expired", model.grants.iter().filter(|grant| !grant.freed).count()),
    ] {
        assert!(count > 5, "only {count} locks were {what}");
    }
}
