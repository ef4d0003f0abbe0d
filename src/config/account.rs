//! As whom jobs run: what a daemon may do, and what this host knows.

use std::cell::OnceCell;
use std::collections::HashMap;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use nix::unistd::{Gid, Group, Uid, User};

use super::document::Field;
use super::problem::Problem;
use super::process;
use super::typed_job::{NamedJob, TypedJob};

/// A name service that takes longer hangs, for all that anybody here knows.
const PATIENCE: Duration = Duration::from_secs(2);

/// What the name service of this host says, each name asked for once.
#[derive(Debug, Default)]
pub struct Accounts {
    /// As whom this process runs.
    own: OnceCell<(Uid, Gid)>,
    users: HashMap<String, Answer<u32>>,
    groups: HashMap<String, Answer<u32>>,
    /// Whether it once gave no answer in time: then it is left alone.
    is_silent: bool,
}

/// What is known of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Answer<T> {
    Is(T),
    Nobody,
    /// The name service failed, or took too long.
    Unanswered,
}

impl Accounts {
    /// What keeps a daemon that runs as this process does from starting a job as its keys say; `keys` are
    /// laid over the defaults.
    pub fn refusals(&mut self, job: &NamedJob, keys: &TypedJob) -> Vec<Problem> {
        let (uid, gid) = *self.own.get_or_init(|| (Uid::effective(), Gid::effective()));
        self.refusals_of(job, keys, uid, gid)
    }

    fn refusals_of(&mut self, job: &NamedJob, keys: &TypedJob, uid: Uid, gid: Gid) -> Vec<Problem> {
        let (user, group) = (&keys.process.user, &keys.process.group);
        if uid.is_root() {
            let wrong = "This key is required because the daemon runs as root.";
            let remedy = "Set `user = \"NAME\"`, or `user = \"root\"` if the job needs root privileges.";
            return missing(job, user, wrong, remedy).into_iter().collect();
        }
        let is_other = |answer: Answer<u32>, own: u32| match answer {
            Answer::Is(number) => number != own,
            Answer::Nobody => true,
            Answer::Unanswered => false,
        };
        let user = named(user).filter(|(name, _)| is_other(self.user(name), uid.as_raw()));
        let user = user.map(|(_, place)| {
            let wrong = format!("The daemon runs as user ID {uid}, and only root can start jobs as another user.");
            place.problem(wrong, "Remove the key, or run the daemon as root.").resting_on_others()
        });
        let group = group.typed().filter(|group| is_other(self.group(&group.value), gid.as_raw())).map(|group| {
            let wrong = format!("The daemon runs as group ID {gid}, and only root can start jobs as another group.");
            group.place.problem(wrong, "Remove the key, or run the daemon as root.").resting_on_others()
        });
        user.into_iter().chain(group).collect()
    }

    /// What a daemon on another host, or as another user, would stumble over.
    pub fn doubts(&mut self, job: &NamedJob, keys: &TypedJob) -> Vec<Problem> {
        let (user, group) = (&keys.process.user, &keys.process.group);
        let wrong = "This key is not set, so a daemon running as root will reject the job.";
        let remedy = "Set `user = \"NAME\"`, or `user = \"@daemon\"` to run the job as the daemon's user.";
        let missing = missing(job, user, wrong, remedy);
        let unknown = |what| format!("This {what} does not exist on this host.");
        const REMEDY: &str = "Create it before the job is due, or correct the name.";
        let user = named(user).filter(|(name, _)| self.user(name) == Answer::Nobody);
        let user = user.map(|(_, place)| place.problem(unknown("user"), REMEDY));
        let group = group.typed().filter(|group| self.group(&group.value) == Answer::Nobody);
        let group = group.map(|group| group.place.problem(unknown("group"), REMEDY));
        missing.into_iter().chain(user).chain(group).collect()
    }

    /// The number of the user that a job runs as, if this host knows it; without a name it is whoever asks.
    pub fn number(&mut self, keys: &TypedJob) -> Option<u32> {
        match named(&keys.process.user) {
            None => Some(Uid::effective().as_raw()),
            Some((name, _)) => match self.user(name) {
                Answer::Is(number) => Some(number),
                Answer::Nobody | Answer::Unanswered => None,
            },
        }
    }

    fn user(&mut self, name: &str) -> Answer<u32> {
        let ask = |name: &str| User::from_name(name).map(|user| user.map(|user| user.uid.as_raw()));
        answer(&mut self.users, &mut self.is_silent, name, ask)
    }

    fn group(&mut self, name: &str) -> Answer<u32> {
        let ask = |name: &str| Group::from_name(name).map(|group| group.map(|group| group.gid.as_raw()));
        answer(&mut self.groups, &mut self.is_silent, name, ask)
    }
}

fn missing(job: &NamedJob, user: &Field<process::User>, wrong: &str, remedy: &str) -> Option<Problem> {
    user.is_absent().then(|| job.place.absent("user").problem(wrong, remedy).resting_on_others())
}

fn named(user: &Field<process::User>) -> Option<(&str, &super::document::Place)> {
    let user = user.typed()?;
    match &user.value {
        process::User::Daemons => None,
        process::User::Named(name) => Some((name, &user.place)),
    }
}

/// Asks in a thread of its own, which is left behind if it hangs.
fn answer<T: Clone + Send + 'static>(
    known: &mut HashMap<String, Answer<T>>,
    is_silent: &mut bool,
    name: &str,
    ask: impl FnOnce(&str) -> nix::Result<Option<T>> + Send + 'static,
) -> Answer<T> {
    if let Some(answer) = known.get(name) {
        return answer.clone();
    }
    if *is_silent {
        return Answer::Unanswered;
    }
    let (said, hears) = mpsc::channel();
    let asked = name.to_owned();
    // Nobody hears an answer that comes too late.
    thread::spawn(move || said.send(ask(&asked)).ok());
    let answer = match hears.recv_timeout(PATIENCE) {
        Ok(Ok(Some(is))) => Answer::Is(is),
        Ok(Ok(None)) => Answer::Nobody,
        Ok(Err(_)) => Answer::Unanswered,
        Err(_) => {
            *is_silent = true;
            Answer::Unanswered
        }
    };
    known.insert(name.to_owned(), answer.clone());
    answer
}
