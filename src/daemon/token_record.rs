//! The highest token that this host has seen, in a file: what a daemon knows of the database when it starts.
//!
//! One small file for each database in the state directory. Its number is written in place, 20 digits in one sector, and
//! is on the disk before a run starts under its token. Claims that come together share a write. A disk that is full
//! or hangs stops no run: then only what is in memory is known.
//!
//! The first three lines are the token, the database's identity and its location. Receipts follow, aligned by blank
//! lines. Older daemons neither read nor overwrite them.

use std::fs::{File, OpenOptions};
use std::hash::Hasher;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::fs::{FlockOperation, flock};
use siphasher::sip::SipHasher13;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::timeout;

use super::receipts::{LINE, Receipts};
use crate::events;
use crate::lock::FencingToken;
use crate::store::Receipt;

/// What the files' names begin with.
const PREFIX: &str = "highest-token-";

/// How many digits a number has in the file.
const DIGITS: usize = 20;

/// More than any record.
const MAX_BYTES: usize = 16 * 1024;

/// How long a run waits for the disk.
const PATIENCE: Duration = Duration::from_secs(1);

/// How long another daemon of this host may write.
const TRIES: u32 = 20;
const PAUSE: Duration = Duration::from_millis(10);

/// The record of one daemon.
#[derive(Debug)]
pub(super) struct TokenRecord {
    /// Where it is; `None` if there is no such place.
    folder: Option<PathBuf>,
    /// Which database it is of, by its place; fit to be shown.
    place: String,
    /// The file, and of which database it is. Written by the first beat.
    open: Mutex<Option<(String, Arc<File>)>>,
    /// What is on the disk. Written by whoever writes; read by all that may not have to.
    kept: AtomicI64,
    /// What is to be there. Raised by all; read by whoever writes.
    wanted: AtomicI64,
    receipts: Mutex<Receipts>,
    /// How many receipts were added, and how many of them are on the disk.
    added: AtomicU64,
    written: AtomicU64,
    /// Whether a write is under way; it may outlast whoever waits for it.
    hangs: Arc<AtomicBool>,
    /// One writes; those that come meanwhile find their token written, or share the next write.
    turn: AsyncMutex<()>,
    /// Whether it was said that it can't be written.
    is_said: AtomicBool,
}

impl TokenRecord {
    /// The record in a folder, of the database at this place.
    pub(super) fn new(folder: Option<PathBuf>, place: String) -> Self {
        Self {
            folder,
            place,
            open: Mutex::default(),
            kept: AtomicI64::new(0),
            wanted: AtomicI64::new(0),
            receipts: Mutex::default(),
            added: AtomicU64::new(0),
            written: AtomicU64::new(0),
            hangs: Arc::default(),
            turn: AsyncMutex::default(),
            is_said: AtomicBool::new(false),
        }
    }

    #[cfg(test)]
    pub(super) fn nowhere() -> Self {
        Self::new(None, String::new())
    }

    /// Opens the record of a database, if it is not open, and gives the highest token in it: of this database,
    /// wherever it was, and of any that was at its place.
    pub(super) async fn open(&self, identity: &str) -> Option<FencingToken> {
        if self.opened().is_some_and(|(known, _)| known == identity) {
            return None;
        }
        let (place, identity) = (self.place.clone(), identity.to_owned());
        let folder = self.folder.clone();
        let opening = tokio::task::spawn_blocking(move || {
            let folder = folder.ok_or_else(|| io::Error::other("no state directory is configured"))?;
            open(&folder, &place, &identity).map(|(file, token, receipts)| (identity, file, token, receipts))
        });
        let opened = match timeout(PATIENCE, opening).await {
            Ok(Ok(opened)) => opened,
            Ok(Err(panic)) => Err(io::Error::other(panic)),
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        };
        match opened {
            Ok((identity, file, token, receipts)) => {
                self.lock_receipts().merge(&receipts);
                *self.open.lock().unwrap_or_else(PoisonError::into_inner) = Some((identity, Arc::new(file)));
                self.kept.store(token, Ordering::Release);
                Some(FencingToken::new(token))
            }
            Err(error) => {
                self.say(&error);
                None
            }
        }
    }

    fn opened(&self) -> Option<(String, Arc<File>)> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn lock_receipts(&self) -> MutexGuard<'_, Receipts> {
        self.receipts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The most recent grants seen on this host, including those from before a restart.
    pub(super) fn receipts(&self) -> Vec<Receipt> {
        self.lock_receipts().to_vec()
    }

    /// Remembers a grant. The next [`Self::keep`] writes it.
    pub(super) fn add(&self, receipt: Receipt) {
        if self.lock_receipts().add(receipt) {
            self.added.fetch_add(1, Ordering::AcqRel);
        }
    }

    /// Writes the receipts and a token, unless they are already there. Returns when they are on the disk, or on timeout.
    ///
    /// # Cancel safety
    /// Dropped, it may have been written.
    pub(super) async fn keep(&self, token: FencingToken) {
        self.wanted.fetch_max(token.get(), Ordering::AcqRel);
        let added = self.added.load(Ordering::Acquire);
        if self.is_kept(token, added) {
            return;
        }
        match timeout(PATIENCE, self.write(token, added)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => self.say(&error),
            Err(_) => self.say(&io::ErrorKind::TimedOut.into()),
        }
    }

    fn is_kept(&self, token: FencingToken, added: u64) -> bool {
        self.kept.load(Ordering::Acquire) >= token.get() && self.written.load(Ordering::Acquire) >= added
    }

    /// Writes the highest token that anybody here wants kept.
    async fn write(&self, token: FencingToken, added: u64) -> io::Result<()> {
        let _turn = self.turn.lock().await;
        let Some((_, file)) = self.opened().filter(|_| !self.is_kept(token, added)) else { return Ok(()) };
        if self.hangs.swap(true, Ordering::AcqRel) {
            // An earlier write has not come back: one thread is enough for it.
            return Err(io::ErrorKind::TimedOut.into());
        }
        let (wanted, hangs) = (self.wanted.load(Ordering::Acquire), self.hangs.clone());
        let added = self.added.load(Ordering::Acquire);
        let receipts = self.lock_receipts().clone();
        let writing = tokio::task::spawn_blocking(move || {
            let raised = raise(&file, wanted, &receipts);
            hangs.store(false, Ordering::Release);
            raised
        });
        self.kept.fetch_max(writing.await.map_err(io::Error::other)??, Ordering::AcqRel);
        self.written.fetch_max(added, Ordering::AcqRel);
        self.is_said.store(false, Ordering::Release);
        Ok(())
    }

    /// Says that it can't be written, once.
    fn say(&self, error: &io::Error) {
        if !self.is_said.swap(true, Ordering::AcqRel) {
            let folder = self.folder.as_deref().map_or_else(|| "nowhere".to_owned(), |it| it.display().to_string());
            events::state_unwritable(&folder, &error.to_string());
        }
    }
}

/// The place of a database as a file's name.
fn file_name(place: &str) -> String {
    let mut hasher = SipHasher13::new_with_keys(0, 0);
    hasher.write(place.as_bytes());
    format!("{PREFIX}{:016x}", hasher.finish())
}

/// The contents of a record file.
struct Stored {
    token: i64,
    identity: String,
    place: String,
    receipts: Receipts,
}

impl Stored {
    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let token = lines.next().filter(|digits| digits.len() == DIGITS)?.parse().ok()?;
        let (identity, place) = (lines.next()?.to_owned(), lines.next()?.to_owned());
        Some(Self { token, identity, place, receipts: Receipts::decode(lines) })
    }

    fn encode(&self) -> String {
        let header = format!("{:0DIGITS$}\n{}\n{}\n", self.token, self.identity, self.place);
        let receipts = self.receipts.encode();
        let padding = if receipts.is_empty() { 0 } else { header.len().next_multiple_of(LINE) - header.len() };
        [header, "\n".repeat(padding), receipts].concat()
    }
}

fn read(path: &Path) -> Option<Stored> {
    Stored::parse(&std::fs::read_to_string(path).ok()?)
}

/// Opens the file of a place. Returns the highest token recorded for the place or the database, and the database's receipts.
fn open(folder: &Path, place: &str, identity: &str) -> io::Result<(File, i64, Receipts)> {
    std::fs::create_dir_all(folder)?;
    let names = std::fs::read_dir(folder)?.filter_map(|entry| Some(entry.ok()?.path()));
    let is_record = |path: &PathBuf| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX));
    let mut records: Vec<_> = names.filter(is_record).filter_map(|path| read(&path)).collect();
    records.retain(|record| record.identity == identity || record.place == place);
    records.sort_by_key(|record| record.token);
    let token = records.last().map_or(0, |record| record.token);
    let mut receipts = Receipts::default();
    records.iter().filter(|record| record.identity == identity).for_each(|record| receipts.merge(&record.receipts));
    let merged = Stored { token, identity: identity.to_owned(), place: place.to_owned(), receipts };
    let path = folder.join(file_name(place));
    if read(&path).is_none_or(|record| record.identity != identity) {
        write_anew(folder, &path, &merged.encode())?;
    }
    let file = File::options().read(true).write(true).open(&path)?;
    Ok((file, token, merged.receipts))
}

/// Whole or not at all, whatever happens meanwhile.
fn write_anew(folder: &Path, path: &Path, text: &str) -> io::Result<()> {
    let fresh = path.with_extension(format!("{}.new", std::process::id()));
    let file = OpenOptions::new().create(true).truncate(true).write(true).mode(0o600).open(&fresh)?;
    file.write_all_at(text.as_bytes(), 0)?;
    file.sync_all()?;
    std::fs::rename(&fresh, path)?;
    File::open(folder)?.sync_all()
}

/// Raises the token and adds receipts in a file that other daemons of this host also write. Returns the stored token.
#[expect(clippy::disallowed_methods, reason = "a thread that may block")]
fn raise(file: &File, token: i64, receipts: &Receipts) -> io::Result<i64> {
    let mut tries = 0;
    while let Err(error) = flock(file, FlockOperation::NonBlockingLockExclusive) {
        tries += 1;
        if error != rustix::io::Errno::WOULDBLOCK || tries == TRIES {
            return Err(error.into());
        }
        std::thread::sleep(PAUSE);
    }
    let raised = raise_alone(file, token, receipts);
    flock(file, FlockOperation::Unlock)?;
    raised
}

fn raise_alone(file: &File, token: i64, receipts: &Receipts) -> io::Result<i64> {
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

    fn folder() -> tempfile::TempDir {
        tempfile::tempdir().expect("a folder can be made")
    }

    fn raise(file: &File, token: i64) -> io::Result<i64> {
        super::raise(file, token, &Receipts::default())
    }

    #[tokio::test]
    async fn a_receipt_below_the_highest_token_survives_a_restart_and_a_move() {
        let folder = folder();
        let record_at = |place: &str| TokenRecord::new(Some(folder.path().to_owned()), place.to_owned());
        let receipts = [6, 5].map(|token| Receipt { token: FencingToken::new(token), owner_hash: token });
        let record = record_at("here");
        record.open("one").await;
        for receipt in receipts {
            record.add(receipt);
            record.keep(receipt.token).await;
        }
        let text = std::fs::read_to_string(folder.path().join(file_name("here"))).unwrap();
        assert!(text.starts_with("00000000000000000006\none\nhere\n"), "older daemons read these lines: {text}");
        assert_eq!(text.len() % LINE, 0);
        for place in ["here", "there"] {
            let restarted = record_at(place);
            assert_eq!(restarted.open("one").await, Some(FencingToken::new(6)));
            assert_eq!(restarted.receipts(), receipts);
        }
    }

    #[test]
    fn what_was_raised_is_found_again_at_the_place_and_by_the_database() {
        let folder = folder();
        let (file, token, _) = open(folder.path(), "here", "one").expect("it can be made");
        assert_eq!((token, raise(&file, 41).ok(), raise(&file, 7).ok()), (0, Some(41), Some(41)));
        let found = |place, identity| open(folder.path(), place, identity).expect("it can be opened").1;
        assert_eq!(found("there", "one"), 41, "it was moved");
        assert_eq!(found("here", "two"), 41, "it was made anew");
        assert_eq!(found("elsewhere", "three"), 0, "another one");
    }

    #[test]
    fn daemons_of_one_host_never_lower_one_anothers_tokens() {
        let folder = folder();
        let (one, ..) = open(folder.path(), "here", "one").expect("it can be made");
        let (other, ..) = open(folder.path(), "here", "one").expect("it can be opened");
        assert_eq!((raise(&one, 9).ok(), raise(&other, 5).ok()), (Some(9), Some(9)));
    }

    #[test]
    fn a_file_that_is_torn_is_no_record() {
        let folder = folder();
        std::fs::write(folder.path().join(file_name("here")), "12\none\nhere\n").expect("it can be written");
        assert_eq!(open(folder.path(), "here", "one").expect("it can be made anew").1, 0);
    }

    #[tokio::test]
    async fn without_a_folder_everything_goes_on() {
        let record = TokenRecord::nowhere();
        assert_eq!(record.open("one").await, None);
        record.keep(FencingToken::new(3)).await;
    }
}
