//! Persists the highest token and the latest grants that this host has seen, so that a restart does not forget them.
//!
//! The state directory has one small file for each database. The token is overwritten in place, within one sector, and is
//! on disk before a run starts under it; concurrent claims share a write. Reserving tokens ahead would save writes, but
//! would mistake each crash for a restore, or hide one. A full or hanging disk costs the record, never a run.
//!
//! The first three lines are the token, the database's identity and its location. Receipts follow, aligned by blank
//! lines.

use std::fs::{File, OpenOptions};
use std::hash::Hasher;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock};
use siphasher::sip::SipHasher13;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::timeout;

use super::recent_grants::{LINE, Receipts};
use crate::events;
use crate::lock::FencingToken;
use crate::store::Receipt;

const PREFIX: &str = "highest-token-";

const DIGITS: usize = 20;

/// More than any record.
const MAX_BYTES: usize = 16 * 1024;

/// How long a run waits for the disk.
const DISK_TIMEOUT: Duration = Duration::from_secs(1);

/// How long to wait for another daemon on this host to finish writing.
const LOCK_ATTEMPTS: u32 = 20;
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub(super) struct TokenRecord {
    directory: Option<PathBuf>,
    /// The database's location, without secrets.
    location: String,
    /// The database's identity and the open file.
    open: Mutex<Option<(String, Arc<File>)>>,
    persisted_token: AtomicI64,
    requested_token: AtomicI64,
    receipts: Mutex<Receipts>,
    /// How many receipts were added, and how many of them are on the disk.
    added: AtomicU64,
    written: AtomicU64,
    /// Set during a write, which can outlast the caller's timeout.
    is_writing: Arc<AtomicBool>,
    /// Callers that wait here find their token written, or share the next write.
    mutex: AsyncMutex<()>,
    is_failure_logged: AtomicBool,
}

impl TokenRecord {
    pub(super) fn new(directory: Option<PathBuf>, location: String) -> Self {
        Self {
            directory,
            location,
            open: Mutex::default(),
            persisted_token: AtomicI64::new(0),
            requested_token: AtomicI64::new(0),
            receipts: Mutex::default(),
            added: AtomicU64::new(0),
            written: AtomicU64::new(0),
            is_writing: Arc::default(),
            mutex: AsyncMutex::default(),
            is_failure_logged: AtomicBool::new(false),
        }
    }

    /// Opens the record unless it is open already. Returns the highest token recorded for this database at any
    /// location, or for any database at this location.
    pub(super) async fn open(&self, identity: &str) -> Option<FencingToken> {
        if self.open.lock().as_ref().is_some_and(|(known, _)| known == identity) {
            return None;
        }
        let (location, identity) = (self.location.clone(), identity.to_owned());
        let directory = self.directory.clone();
        let opening = tokio::task::spawn_blocking(move || {
            let directory = directory.ok_or_else(|| io::Error::other("no state directory is configured"))?;
            open(&directory, &location, &identity).map(|(file, token, receipts)| (identity, file, token, receipts))
        });
        let opened = match timeout(DISK_TIMEOUT, opening).await {
            Ok(Ok(opened)) => opened,
            Ok(Err(panic)) => Err(io::Error::other(panic)),
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        };
        match opened {
            Ok((identity, file, token, receipts)) => {
                self.receipts.lock().merge(&receipts);
                *self.open.lock() = Some((identity, Arc::new(file)));
                self.persisted_token.store(token, Ordering::Release);
                Some(FencingToken::new(token))
            }
            Err(error) => {
                self.log_failure(&error);
                None
            }
        }
    }

    /// The most recent grants seen on this host, including those from before a restart.
    pub(super) fn receipts(&self) -> Vec<Receipt> {
        self.receipts.lock().to_vec()
    }

    /// Remembers a grant. The next [`Self::persist`] writes it.
    pub(super) fn add(&self, receipt: Receipt) {
        if self.receipts.lock().add(receipt) {
            self.added.fetch_add(1, Ordering::AcqRel);
        }
    }

    /// Writes the receipts and a token, unless they are already there. Returns when they are on the disk, or on timeout.
    pub(super) async fn persist(&self, token: FencingToken) {
        self.requested_token.fetch_max(token.get(), Ordering::AcqRel);
        let added = self.added.load(Ordering::Acquire);
        if self.is_persisted(token, added) {
            return;
        }
        match timeout(DISK_TIMEOUT, self.write(token, added)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => self.log_failure(&error),
            Err(_) => self.log_failure(&io::ErrorKind::TimedOut.into()),
        }
    }

    fn is_persisted(&self, token: FencingToken, added: u64) -> bool {
        self.persisted_token.load(Ordering::Acquire) >= token.get() && self.written.load(Ordering::Acquire) >= added
    }

    /// Writes the highest token that any caller has requested.
    async fn write(&self, token: FencingToken, added: u64) -> io::Result<()> {
        let _guard = self.mutex.lock().await;
        let Some((_, file)) = self.open.lock().clone().filter(|_| !self.is_persisted(token, added)) else {
            return Ok(());
        };
        if self.is_writing.swap(true, Ordering::AcqRel) {
            // An earlier write is hanging. Do not block another thread.
            return Err(io::ErrorKind::TimedOut.into());
        }
        let (requested_token, is_writing) = (self.requested_token.load(Ordering::Acquire), self.is_writing.clone());
        let added = self.added.load(Ordering::Acquire);
        let receipts = self.receipts.lock().clone();
        let writing = tokio::task::spawn_blocking(move || {
            let raised = raise(&file, requested_token, &receipts);
            is_writing.store(false, Ordering::Release);
            raised
        });
        self.persisted_token.fetch_max(writing.await.map_err(io::Error::other)??, Ordering::AcqRel);
        self.written.fetch_max(added, Ordering::AcqRel);
        self.is_failure_logged.store(false, Ordering::Release);
        Ok(())
    }

    fn log_failure(&self, error: &io::Error) {
        if !self.is_failure_logged.swap(true, Ordering::AcqRel) {
            let directory =
                self.directory.as_deref().map_or_else(|| "nowhere".to_owned(), |it| it.display().to_string());
            events::state_unwritable(&directory, &error.to_string());
        }
    }
}

fn file_name(location: &str) -> String {
    let mut hasher = SipHasher13::new_with_keys(0, 0);
    hasher.write(location.as_bytes());
    format!("{PREFIX}{:016x}", hasher.finish())
}

struct Stored {
    token: i64,
    identity: String,
    location: String,
    receipts: Receipts,
}

impl Stored {
    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let token = lines.next().filter(|digits| digits.len() == DIGITS)?.parse().ok()?;
        let (identity, location) = (lines.next()?.to_owned(), lines.next()?.to_owned());
        Some(Self { token, identity, location, receipts: Receipts::decode(lines) })
    }

    fn encode(&self) -> String {
        let header = format!("{:0DIGITS$}\n{}\n{}\n", self.token, self.identity, self.location);
        let receipts = self.receipts.encode();
        let padding = if receipts.is_empty() { 0 } else { header.len().next_multiple_of(LINE) - header.len() };
        [header, "\n".repeat(padding), receipts].concat()
    }
}

fn read(path: &Path) -> Option<Stored> {
    Stored::parse(&std::fs::read_to_string(path).ok()?)
}

/// Opens the file of a location. Returns the highest token recorded for the location or the database, and the database's receipts.
fn open(directory: &Path, location: &str, identity: &str) -> io::Result<(File, i64, Receipts)> {
    std::fs::create_dir_all(directory)?;
    let names = std::fs::read_dir(directory)?.filter_map(|entry| Some(entry.ok()?.path()));
    let is_record = |path: &PathBuf| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX));
    let is_related = |record: &Stored| record.identity == identity || record.location == location;
    let (mut records, others): (Vec<_>, Vec<_>) =
        names.filter(is_record).filter_map(|path| read(&path)).partition(is_related);
    // Logged only once, because the new database has a record from now on.
    if records.is_empty()
        && let Some(previous) = others.iter().max_by_key(|record| record.token)
    {
        events::database_changed(&previous.location);
    }
    records.sort_by_key(|record| record.token);
    let token = records.last().map_or(0, |record| record.token);
    let mut receipts = Receipts::default();
    records.iter().filter(|record| record.identity == identity).for_each(|record| receipts.merge(&record.receipts));
    let merged = Stored { token, identity: identity.to_owned(), location: location.to_owned(), receipts };
    let path = directory.join(file_name(location));
    if read(&path).is_none_or(|record| record.identity != identity) {
        write_atomically(directory, &path, &merged.encode())?;
    }
    let file = File::options().read(true).write(true).open(&path)?;
    Ok((file, token, merged.receipts))
}

fn write_atomically(directory: &Path, path: &Path, text: &str) -> io::Result<()> {
    let fresh = path.with_extension(format!("{}.new", std::process::id()));
    let file = OpenOptions::new().create(true).truncate(true).write(true).mode(0o600).open(&fresh)?;
    file.write_all_at(text.as_bytes(), 0)?;
    file.sync_all()?;
    std::fs::rename(&fresh, path)?;
    File::open(directory)?.sync_all()
}

/// Raises the token and adds receipts in a file that other daemons of this host also write. Returns the stored token.
#[expect(clippy::disallowed_methods, reason = "runs on a blocking thread")]
fn raise(file: &File, token: i64, receipts: &Receipts) -> io::Result<i64> {
    let mut tries = 0;
    while let Err(error) = flock(file, FlockOperation::NonBlockingLockExclusive) {
        tries += 1;
        if error != rustix::io::Errno::WOULDBLOCK || tries == LOCK_ATTEMPTS {
            return Err(error.into());
        }
        std::thread::sleep(LOCK_RETRY_DELAY);
    }
    let raised = raise_locked(file, token, receipts);
    flock(file, FlockOperation::Unlock)?;
    raised
}

fn raise_locked(file: &File, token: i64, receipts: &Receipts) -> io::Result<i64> {
    let mut bytes = vec![0; MAX_BYTES];
    let length = file.read_at(&mut bytes, 0)?;
    let old = String::from_utf8_lossy(&bytes[..length]);
    let mut stored = Stored::parse(&old).ok_or_else(|| io::Error::other("the token record is damaged"))?;
    stored.token = stored.token.max(token);
    stored.receipts.merge(receipts);
    let new = stored.encode();
    if new != old {
        file.write_all_at(new.as_bytes(), 0)?;
        file.sync_data()?;
    }
    Ok(stored.token)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directory() -> tempfile::TempDir {
        tempfile::tempdir().unwrap()
    }

    fn raise(file: &File, token: i64) -> io::Result<i64> {
        super::raise(file, token, &Receipts::default())
    }

    #[tokio::test]
    async fn a_receipt_below_the_highest_token_survives_a_restart_and_a_move() {
        let directory = directory();
        let record_at = |location: &str| TokenRecord::new(Some(directory.path().to_owned()), location.to_owned());
        let receipts = [6, 5].map(|token| Receipt { token: FencingToken::new(token), owner_hash: token });
        let record = record_at("here");
        record.open("one").await;
        for receipt in receipts {
            record.add(receipt);
            record.persist(receipt.token).await;
        }
        let text = std::fs::read_to_string(directory.path().join(file_name("here"))).unwrap();
        assert!(text.starts_with("00000000000000000006\none\nhere\n"), "{text}");
        assert_eq!(text.len() % LINE, 0);
        for location in ["here", "there"] {
            let restarted = record_at(location);
            assert_eq!(restarted.open("one").await, Some(FencingToken::new(6)));
            assert_eq!(restarted.receipts(), receipts);
        }
    }

    #[test]
    fn a_token_is_found_by_location_and_by_identity() {
        let directory = directory();
        let (file, token, _) = open(directory.path(), "here", "one").unwrap();
        assert_eq!((token, raise(&file, 41).ok(), raise(&file, 7).ok()), (0, Some(41), Some(41)));
        let found = |location, identity| open(directory.path(), location, identity).unwrap().1;
        assert_eq!(found("there", "one"), 41, "it was moved");
        assert_eq!(found("here", "two"), 41, "the database was recreated");
        assert_eq!(found("elsewhere", "three"), 0, "another one");
    }

    #[test]
    fn daemons_of_one_host_never_lower_one_anothers_tokens() {
        let directory = directory();
        let (one, ..) = open(directory.path(), "here", "one").unwrap();
        let (other, ..) = open(directory.path(), "here", "one").unwrap();
        assert_eq!((raise(&one, 9).ok(), raise(&other, 5).ok()), (Some(9), Some(9)));
    }

    #[test]
    fn a_torn_file_is_ignored() {
        let directory = directory();
        std::fs::write(directory.path().join(file_name("here")), "12\none\nhere\n").unwrap();
        assert_eq!(open(directory.path(), "here", "one").unwrap().1, 0);
    }

    #[tokio::test]
    async fn a_missing_state_directory_is_not_an_error() {
        let record = TokenRecord::new(None, String::new());
        assert_eq!(record.open("one").await, None);
        record.persist(FencingToken::new(3)).await;
    }
}
