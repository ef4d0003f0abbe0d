//! Checks the `user` and `group` of jobs against this process and this host's name service.

use std::cell::OnceCell;
use std::collections::HashMap;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use nix::unistd::{Gid, Group, Uid, User};

use super::document::find_expansion;
use super::problem::Problem;
use super::raw_job::{JobTable, RawJob};

/// A lookup that takes longer is assumed to hang.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Caches user and group lookups for one load.
#[derive(Debug, Default)]
pub struct Accounts {
    /// The effective IDs of this process.
    own_ids: OnceCell<(Uid, Gid)>,
    cache: HashMap<(Kind, String), Lookup>,
    /// Set when a lookup times out. No further lookups are made.
    timed_out: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Kind {
    User,
    Group,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lookup {
    Found(u32),
    NotFound,
    /// The name service failed or timed out.
    Failed,
}

impl Accounts {
    /// Returns the reasons why this process must not or cannot start the job. `keys` include the defaults.
    pub fn validate(&mut self, job: &JobTable, keys: &RawJob) -> Vec<Problem> {
        let (uid, gid) = *self.own_ids.get_or_init(|| (Uid::effective(), Gid::effective()));
        if uid.is_root() {
            let message = "This key is required because the daemon runs as root.";
            let remedy = "Set `user = \"NAME\"`, or `user = \"root\"` if the job needs root privileges.";
            return missing_user(job, keys, message, remedy).into_iter().collect();
        }
        let is_other = |lookup: Lookup, own_id: u32| match lookup {
            Lookup::Found(id) => id != own_id,
            Lookup::NotFound => true,
            Lookup::Failed => false,
        };
        let user = keys.process.named_user().filter(|(name, _)| is_other(self.lookup(Kind::User, name), uid.as_raw()));
        let user = user.map(|(_, location)| {
            let message = format!("The daemon runs as user ID {uid}, and only root can start jobs as another user.");
            location.problem(message, "Remove the key, or run the daemon as root.").cross_key()
        });
        let group = keys.process.group.located();
        let group = group.filter(|group| is_other(self.lookup(Kind::Group, &group.value), gid.as_raw()));
        let group = group.map(|group| {
            let message = format!("The daemon runs as group ID {gid}, and only root can start jobs as another group.");
            group.location.problem(message, "Remove the key, or run the daemon as root.").cross_key()
        });
        user.into_iter().chain(group).collect()
    }

    /// Warns about users and groups that do not exist.
    pub fn warnings(&mut self, keys: &RawJob) -> Vec<Problem> {
        let unknown = |what| format!("This {what} does not exist on this host.");
        const REMEDY: &str = "Create it before the job is due, or correct the name.";
        let user = keys.process.named_user().filter(|(name, _)| self.lookup(Kind::User, name) == Lookup::NotFound);
        // A name with a variable has its own warning.
        let user = user.filter(|(name, _)| find_expansion(name).is_none());
        let user = user.map(|(_, location)| location.problem(unknown("user"), REMEDY));
        let group =
            keys.process.group.located().filter(|group| self.lookup(Kind::Group, &group.value) == Lookup::NotFound);
        let group = group.filter(|group| find_expansion(&group.value).is_none());
        let group = group.map(|group| group.location.problem(unknown("group"), REMEDY));
        user.into_iter().chain(group).collect()
    }

    /// Returns the job's user ID, if known. A job that names no user runs as the current one.
    pub fn user_id(&mut self, keys: &RawJob) -> Option<u32> {
        let Some((name, _)) = keys.process.named_user() else { return Some(Uid::effective().as_raw()) };
        match self.lookup(Kind::User, name) {
            Lookup::Found(id) => Some(id),
            Lookup::NotFound | Lookup::Failed => None,
        }
    }

    /// Queries the name service on a separate thread, which is abandoned if it hangs.
    fn lookup(&mut self, kind: Kind, name: &str) -> Lookup {
        let key = (kind, name.to_owned());
        if let Some(cached) = self.cache.get(&key) {
            return *cached;
        }
        if self.timed_out {
            return Lookup::Failed;
        }
        let (sender, receiver) = mpsc::channel();
        let name = name.to_owned();
        // Sending fails if the lookup has already timed out.
        thread::spawn(move || sender.send(query(kind, &name)).ok());
        let received = receiver.recv_timeout(LOOKUP_TIMEOUT);
        self.timed_out = received.is_err();
        *self.cache.entry(key).or_insert(received.unwrap_or(Lookup::Failed))
    }
}

fn query(kind: Kind, name: &str) -> Lookup {
    let id = match kind {
        Kind::User => User::from_name(name).map(|user| user.map(|user| user.uid.as_raw())),
        Kind::Group => Group::from_name(name).map(|group| group.map(|group| group.gid.as_raw())),
    };
    id.map_or(Lookup::Failed, |id| id.map_or(Lookup::NotFound, Lookup::Found))
}

/// Warns about a missing `user` key, which a root daemon rejects.
pub fn missing_user_warning(job: &JobTable, keys: &RawJob) -> Option<Problem> {
    let message = "This key is not set, so a daemon running as root will reject the job.";
    let remedy = "Set `user = \"NAME\"`, or `user = \"@daemon\"` to run the job as the daemon's user.";
    missing_user(job, keys, message, remedy)
}

fn missing_user(job: &JobTable, keys: &RawJob, message: &str, remedy: &str) -> Option<Problem> {
    keys.process.user.is_absent().then(|| job.location.absent("user").problem(message, remedy).cross_key())
}
