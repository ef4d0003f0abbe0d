//! Shares one lookup of a user and its groups among the jobs that start together.
//!
//! A new process must load the modules of the name service before it can look anything up, which doubles the cost of its
//! setup. The daemon therefore looks the account up in a thread while the start is being prepared. Nothing waits for that
//! thread: a process that is sent no account looks it up by itself, and reports any error or hang.

use std::collections::HashMap;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

use crate::clock::BootInstant;
use crate::job::ProcessSetup;
use crate::shim::User;
use crate::shim::launch::Account;

/// How long a result is used, counted from the start of its lookup. A change of the account applies after this time.
const MAX_AGE: Duration = Duration::from_secs(2);

/// Leaves the next lookup time to finish before the result expires.
const REFRESH_AFTER: Duration = Duration::from_secs(1);

/// The `user` and `group` of a job.
type Names = (Option<String>, Option<String>);

#[derive(Debug)]
pub(super) struct RecentAccounts {
    pub(super) daemon_user: User,
    entries: Arc<Mutex<HashMap<Names, Entry>>>,
}

#[derive(Debug, Default)]
struct Entry {
    /// `None` if the last lookup failed.
    account: Option<Account>,
    /// When the last completed lookup began.
    asked_at: Option<BootInstant>,
    /// Limits a name service that hangs to one thread for each account.
    is_pending: bool,
}

impl Entry {
    fn is_younger_than(&self, age: Duration) -> bool {
        self.asked_at.is_some_and(|at| !(at + age).has_passed())
    }
}

impl RecentAccounts {
    pub(super) fn new(daemon_user: User) -> Self {
        Self { daemon_user, entries: Arc::default() }
    }

    pub(super) fn get(&self, setup: &ProcessSetup) -> Option<Account> {
        self.entries.lock().get(&names(setup)).filter(|entry| entry.is_younger_than(MAX_AGE))?.account.clone()
    }

    /// Begins a lookup in the background, unless there is a recent one.
    pub(super) fn refresh(&self, setup: &ProcessSetup) {
        if !Account::needs_lookup(setup.user.as_deref(), setup.group.as_deref(), &self.daemon_user) {
            return;
        }
        let mut entries = self.entries.lock();
        let entry = entries.entry(names(setup)).or_default();
        if entry.is_pending || entry.is_younger_than(REFRESH_AFTER) {
            return;
        }
        let (user, group) = names(setup);
        let asked_at = Some(BootInstant::now());
        let daemon_user = self.daemon_user.clone();
        let shared = self.entries.clone();
        let look_up = move || {
            let account = Account::look_up_to_send(user.as_deref(), group.as_deref(), &daemon_user);
            shared.lock().insert((user, group), Entry { account, asked_at, is_pending: false });
        };
        entry.is_pending = thread::Builder::new().name("account".to_owned()).spawn(look_up).is_ok();
    }
}

fn names(setup: &ProcessSetup) -> Names {
    (setup.user.clone(), setup.group.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shim::current_user;

    fn looked_up(user: &str) -> (RecentAccounts, ProcessSetup) {
        let accounts = RecentAccounts::new(User { name: "of the daemon".to_owned(), home: "/".into() });
        let setup = ProcessSetup { user: Some(user.to_owned()), ..ProcessSetup::default() };
        accounts.refresh(&setup);
        while accounts.entries.lock()[&names(&setup)].is_pending {
            thread::yield_now();
        }
        (accounts, setup)
    }

    #[tokio::test(start_paused = true)]
    async fn a_result_serves_only_the_same_names_and_expires() {
        let (accounts, setup) = looked_up(&current_user().name);
        assert!(accounts.get(&setup).is_some());
        assert!(accounts.get(&ProcessSetup { group: Some("another".to_owned()), ..setup.clone() }).is_none());
        tokio::time::advance(MAX_AGE).await;
        assert!(accounts.get(&setup).is_none());
    }

    #[test]
    fn a_failure_is_left_for_the_process_to_report() {
        let (accounts, setup) = looked_up("nobody-of-this-name");
        assert!(accounts.get(&setup).is_none());
    }
}
