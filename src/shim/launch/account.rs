//! Looks up the user and group of a job, and switches to them.

use std::ffi::CString;
use std::io;
use std::path::PathBuf;

use nix::unistd::{Gid, Group, Uid, User as Entry, getgid, getgrouplist, getuid, setgid, setgroups, setuid};
use serde::{Deserialize, Serialize};

use super::{Context, SetupError, setup_error};
use crate::shim::passwd::User;

/// The account that a job runs as.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::shim) struct Account {
    pub(super) name: String,
    pub(super) home: PathBuf,
    /// The IDs to switch to, or `None` if the process already has them.
    ids: Option<Ids>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Ids {
    user: u32,
    group: u32,
    supplementary_groups: Vec<u32>,
}

impl Account {
    /// Looks the names up in the name service (`nsswitch.conf(5)`), which can be slow. The daemon's own user needs no
    /// lookup.
    pub(super) fn look_up(user: Option<&str>, group: Option<&str>, daemon: &User) -> Result<Self, SetupError> {
        let (name, home, uid, primary_group) = match user.filter(|_| Self::needs_lookup(user, group, daemon)) {
            Some(name) => find_user(name).map(|entry| (entry.name, entry.dir, entry.uid, entry.gid))?,
            None => (daemon.name.clone(), daemon.home.clone(), getuid(), getgid()),
        };
        let gid = group.map_or(Ok(primary_group), find_group)?;
        if uid == getuid() && gid == getgid() {
            return Ok(Self { name, home, ids: None });
        }
        if !getuid().is_root() {
            let group = group.map_or_default(|group| format!(", group {group}"));
            let action = format!("run as user {name}{group}");
            return Err(setup_error(action, "the daemon must run as root to run jobs as another user or group"));
        }
        let ids = Ids { user: uid.as_raw(), group: gid.as_raw(), supplementary_groups: groups_of(&name, gid)? };
        Ok(Self { name, home, ids: Some(ids) })
    }

    /// Like [`Self::look_up`], for a message to a shim. Returns `None` after an error, or if JSON cannot hold the home
    /// directory.
    pub(in crate::shim) fn look_up_to_send(user: Option<&str>, group: Option<&str>, daemon: &User) -> Option<Self> {
        Self::look_up(user, group, daemon).ok().filter(|account| account.home.to_str().is_some())
    }

    /// Whether `user` and `group` may select another account than the daemon's.
    pub(in crate::shim) fn needs_lookup(user: Option<&str>, group: Option<&str>, daemon: &User) -> bool {
        group.is_some() || user.is_some_and(|user| user != daemon.name)
    }

    /// The user ID to switch to, if it is not this process's own.
    pub(super) fn other_user(&self) -> Option<Uid> {
        self.ids.as_ref().map(|ids| Uid::from_raw(ids.user)).filter(|uid| *uid != getuid())
    }

    /// Permanently switches to the account, including its supplementary groups.
    pub(super) fn switch_to(&self) -> Result<(), SetupError> {
        let Some(ids) = &self.ids else { return Ok(()) };
        let groups = Vec::from_iter(ids.supplementary_groups.iter().copied().map(Gid::from_raw));
        setgroups(&groups).with_context(|| format!("set the supplementary groups of user {}", self.name))?;
        setgid(Gid::from_raw(ids.group)).with_context(|| format!("switch to group {}", ids.group))?;
        setuid(Uid::from_raw(ids.user)).with_context(|| format!("switch to user {}", self.name))
    }
}

fn find_user(name: &str) -> Result<Entry, SetupError> {
    let found = Entry::from_name(name).with_context(|| format!("look up user {name:?}"))?;
    found.ok_or_else(|| not_found("user", name))
}

fn groups_of(user: &str, group: Gid) -> Result<Vec<u32>, SetupError> {
    let name = CString::new(user).expect("a name from the user database contains no NUL byte");
    let groups = getgrouplist(&name, group).with_context(|| format!("look up the groups of user {user}"))?;
    Ok(groups.into_iter().map(Gid::as_raw).collect())
}

fn find_group(name: &str) -> Result<Gid, SetupError> {
    let found = Group::from_name(name).with_context(|| format!("look up group {name:?}"))?;
    found.map(|group| group.gid).ok_or_else(|| not_found("group", name))
}

fn not_found(kind: &str, name: &str) -> SetupError {
    let error = io::Error::new(io::ErrorKind::NotFound, format!("no such {kind} on this host"));
    SetupError { action: format!("run as {kind} {name:?}"), source: error }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn daemon() -> User {
        User { name: "of this process".to_owned(), home: "/home".into() }
    }

    #[test]
    fn the_error_names_an_unknown_user_or_group() {
        let error = Account::look_up(Some("nobody-of-this-name"), None, &daemon()).unwrap_err();
        assert_eq!(error.action, "run as user \"nobody-of-this-name\"");
        let error = Account::look_up(None, Some("no-group-of-this-name"), &daemon()).unwrap_err();
        assert_eq!(error.action, "run as group \"no-group-of-this-name\"");
    }

    #[test]
    fn the_daemon_user_needs_no_lookup_or_switch() {
        for user in [None, Some("of this process")] {
            let account = Account::look_up(user, None, &daemon()).unwrap();
            assert_eq!((account.name.as_str(), account.ids), ("of this process", None));
        }
    }
}
