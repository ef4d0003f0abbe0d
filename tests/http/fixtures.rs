//! Test fixture: a daemon with an HTTP listener.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use crate::support::client::{Endpoint, Reply};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::scratch::{CleanupSignal, Scratch};

/// Returns a schedule with one job that never runs.
pub fn idle(fleet: &Fleet, database: &Database) -> Schedule {
    Schedule::new(fleet, database).job("idle", NEVER, "true", &[])
}

pub const READ: &str = "read-0123456789abcdef";
pub const WRITE: &str = "write-0123456789abcdef";

/// Writes a file with a read token and a write token. Returns its temporary directory and the `token_file` setting.
pub fn tokens() -> (Scratch, String) {
    let folder = Scratch::new("tokens", CleanupSignal::Kill);
    let file = folder.path().join("tokens");
    fs::write(&file, format!("read {READ}\nwrite {WRITE}\n")).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    let keys = format!("token_file = {file:?}");
    (folder, keys)
}

/// A daemon named `web-1`. By default it listens on a Unix socket that gives the test user write access.
pub struct Fixture {
    pub fleet: Fleet,
    pub database: Database,
    pub listener: Endpoint,
}

impl Fixture {
    pub fn postgres() -> Self {
        Self::with(Fleet::new(), Database::postgres(), |schedule| schedule)
    }

    pub fn sqlite() -> Self {
        let fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        Self::with(fleet, database, |schedule| schedule)
    }

    /// Starts a daemon on a Unix socket. `jobs` can add jobs or change the timing.
    pub fn with(mut fleet: Fleet, database: Database, jobs: impl FnOnce(Schedule) -> Schedule) -> Self {
        let schedule = jobs(idle(&fleet, &database));
        let socket = fleet.folder().join("http.sock");
        fleet.start(&["web-1"], |host| {
            format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display())
        });
        fleet.wait_until_up();
        Self { fleet, database, listener: Endpoint::Unix(socket) }
    }

    /// Starts a daemon on TCP, with `keys` added to `[http]`.
    pub fn tcp(keys: &str) -> Self {
        Self::tcp_with(keys, |schedule| schedule)
    }

    /// Like [`Self::tcp`], with additional jobs.
    pub fn tcp_with(keys: &str, jobs: impl FnOnce(Schedule) -> Schedule) -> Self {
        let mut fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        let schedule = jobs(idle(&fleet, &database));
        fleet.start(&["web-1"], |host| format!("{}\n[http]\nlisten = \"127.0.0.1:0\"\n{keys}\n", schedule.on(host)));
        fleet.wait_until_up();
        let listening = fleet["web-1"].wait_for_event("http.listening", |_| true);
        let listener = Endpoint::Tcp(listening["address"].as_str().unwrap().to_owned());
        Self { fleet, database, listener }
    }

    #[track_caller]
    pub fn acquire(&self, resource: &str, owner: &str, ttl: u64) -> Reply {
        self.listener.ask("POST", &format!("/locks/{resource}"), Some(&json!({"owner": owner, "ttl_seconds": ttl})))
    }

    #[track_caller]
    pub fn release(&self, resource: &str, owner: &str) -> Reply {
        self.listener.ask("DELETE", &format!("/locks/{resource}"), Some(&json!({"owner": owner})))
    }

    #[track_caller]
    pub fn renew(&self, resource: &str, owner: &str, ttl: u64) -> Reply {
        self.listener.ask(
            "POST",
            &format!("/locks/{resource}/renew"),
            Some(&json!({"owner": owner, "ttl_seconds": ttl})),
        )
    }

    #[track_caller]
    pub fn get(&self, resource: &str) -> Reply {
        self.listener.ask("GET", &format!("/locks/{resource}"), None)
    }

    /// Acquires a lock and asserts that it was granted.
    #[track_caller]
    pub fn take(&self, resource: &str, owner: &str, ttl: u64) -> Value {
        let reply = self.acquire(resource, owner, ttl);
        assert_eq!(reply.status, 200, "{reply:?}");
        let answer = reply.json();
        assert_eq!(answer["acquired"], true, "{answer}");
        answer
    }
}

/// Defines a PostgreSQL test and a SQLite test for each listed function.
macro_rules! on_both {
    ($($case:ident),+ $(,)?) => {
        mod postgres {
            $(#[test]
            #[ignore = "needs PostgreSQL"]
            fn $case() { super::$case(&crate::http::fixtures::Fixture::postgres()) })+
        }
        mod sqlite {
            $(#[test] fn $case() { super::$case(&crate::http::fixtures::Fixture::sqlite()) })+
        }
    };
}

pub(crate) use on_both;
