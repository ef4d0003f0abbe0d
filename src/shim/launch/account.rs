//! Looks up the user and group of a job, and switches to them.

use std::ffi::CString;
use std::io;
use std::path::PathBuf;

use nix::unistd::{Gid, Group, Uid, User as Entry, getgid, getuid, initgroups, setgid, setuid};

use super::{Context, SetupError, setup_error};
use crate::shim::passwd::User;

/// The account that a job runs as.
#[derive(Debug)]
pub(super) struct Account {
    pub(super) name: String,
    pub(super) home: PathBuf,
    /// The IDs to switch to, or `None` if the process already has them.
    ids: Option<(Uid, Gid)>,
}

impl Account {
    /// Looks the names up in the name service (`nsswitch.conf(5)`), which can be slow. The daemon's own user needs no
    /// lookup.
    pub(super) fn look_up(user: Option<&str>, group: Option<&str>, daemon: &User) -> Result<Self, SetupError> {
        if let Some(own) = Self::of_daemon(user, group, daemon) {
            return Ok(own);
        }
        let mut account = match user {
            Some(name) => Self::from_name(name)?,
            None => Self { name: daemon.name.clone(), home: daemon.home.clone(), ids: Some((getuid(), getgid())) },
        };
        if let (Some(name), Some((_, gid))) = (group, &mut account.ids) {
            *gid = find_group(name)?;
        }
        if account.ids == Some((getuid(), getgid())) {
            account.ids = None;
        }
        if account.ids.is_some() && !getuid().is_root() {
            let group = group.map(|group| format!(", group {group}")).unwrap_or_default();
            let action = format!("run as user {}{group}", account.name);
            return Err(setup_error(action, "the daemon must run as root to run jobs as another user or group"));
        }
        Ok(account)
    }

    /// Returns the daemon's account if `user` and `group` select it.
    pub(super) fn of_daemon(user: Option<&str>, group: Option<&str>, daemon: &User) -> Option<Self> {
        let is_own = group.is_none() && user.is_none_or(|user| user == daemon.name);
        is_own.then(|| Self { name: daemon.name.clone(), home: daemon.home.clone(), ids: None })
    }

    /// The user ID to switch to, if it is not this process's own.
    pub(super) fn other_user(&self) -> Option<Uid> {
        self.ids.map(|(uid, _)| uid).filter(|uid| *uid != getuid())
    }

    /// Permanently switches to the account, including its supplementary groups.
    pub(super) fn switch_to(&self) -> Result<(), SetupError> {
        let Some((uid, gid)) = self.ids else { return Ok(()) };
        let name = CString::new(self.name.as_str()).expect("a name from the user database contains no NUL byte");
        initgroups(&name, gid).with_context(|| format!("set the supplementary groups of user {}", self.name))?;
        setgid(gid).with_context(|| format!("switch to group {gid}"))?;
        setuid(uid).with_context(|| format!("switch to user {}", self.name))
    }

    fn from_name(name: &str) -> Result<Self, SetupError> {
        let found = Entry::from_name(name).with_context(|| format!("look up user {name:?}"))?;
        let entry = found.ok_or_else(|| not_found("user", name))?;
        Ok(Self { name: entry.name, home: entry.dir, ids: Some((entry.uid, entry.gid)) })
    }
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
