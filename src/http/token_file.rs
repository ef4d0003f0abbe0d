//! Keeps the tokens in step with the token file.
//!
//! The file is read again whatever its modification time is, because a copy can keep that. While it is refused, it grants
//! nothing new, and a token stays valid only as long as its line is still there. One mistyped line therefore neither
//! locks the other clients out nor keeps a revoked token alive.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use subtle::ConstantTimeEq;

use crate::config::tokens::{RefusedTokenFile, Token, read_tokens, read_valid_lines};
use crate::events;
use crate::fleet::HostName;
use crate::store::Store;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How often the file is checked without any request.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct TokenFile {
    path: PathBuf,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    /// The contents of the file when it was last accepted.
    accepted: Arc<[Token]>,
    valid: Arc<[Token]>,
    checked_at: Instant,
    /// Why the current contents are refused.
    error: Option<String>,
}

impl TokenFile {
    pub(super) fn open(path: PathBuf) -> Result<Self, String> {
        let tokens: Arc<[Token]> = read_tokens(&path).map_err(|refusal| describe(&path, &refusal))?.into();
        let state = State { accepted: tokens.clone(), valid: tokens, checked_at: Instant::now(), error: None };
        Ok(Self { path, state: Mutex::new(state) })
    }

    /// Compares `secret` with every entry in constant time, so that timing does not reveal a matching prefix.
    pub(super) fn find(&self, secret: &str) -> Option<Token> {
        let is_same = |token: &&Token| bool::from(token.secret.as_bytes().ct_eq(secret.as_bytes()));
        self.tokens().iter().filter(is_same).max_by_key(|token| token.scope.general()).cloned()
    }

    pub(super) fn tokens(&self) -> Arc<[Token]> {
        self.current().valid.clone()
    }

    /// Records a refused file in the database, for `status` and alerts. The record is repeated, because a host that joins
    /// the cluster clears it. Cancel safe.
    pub(super) async fn report_refusals(&self, store: &Store, host: &HostName) -> ! {
        let mut may_be_recorded = false;
        loop {
            tokio::time::sleep(REPORT_INTERVAL).await;
            let error = self.current().error.clone();
            if error.is_some() || may_be_recorded {
                let result = store.set_token_error(host, error.as_deref()).await;
                may_be_recorded = error.is_some() || result.is_err();
            }
        }
    }

    fn current(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock();
        if state.checked_at.elapsed() >= CHECK_INTERVAL {
            state.read(&self.path);
        }
        state
    }
}

impl State {
    fn read(&mut self, path: &Path) {
        match read_tokens(path) {
            Ok(tokens) => {
                self.accepted = tokens.into();
                (self.valid, self.error) = (self.accepted.clone(), None);
            }
            Err(refusal) => {
                let lines = read_valid_lines(path);
                let remains = |token: &&Token| lines.iter().any(|line| line.grants_the_same_as(token));
                self.valid = self.accepted.iter().filter(remains).cloned().collect();
                let error = describe(path, &refusal);
                if self.error.as_ref() != Some(&error) {
                    events::http_tokens_refused(&error);
                }
                self.error = Some(error);
            }
        }
        self.checked_at = Instant::now();
    }
}

fn describe(path: &Path, refusal: &RefusedTokenFile) -> String {
    format!("http.token_file = {:?}: {} {}", path.display().to_string(), refusal.error, refusal.remedy(path))
}
