//! Turns the failures of connection attempts into one error that names the causes.

use std::borrow::Cow;
use std::error::Error;
use std::io;

use sqlx::error::{DatabaseError, ErrorKind};

use crate::events;
use crate::store::error::{STALLED, driver_message};

const INVALID_PASSWORD: &str = "28P01";

/// `invalid_authorization_specification`: an unknown role, or a rule in `pg_hba.conf`.
const NOT_AUTHORIZED: &str = "28000";

/// A server's error with a longer message. It keeps the SQLSTATE, by which the store classifies it.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct Annotated {
    code: String,
    message: String,
}

impl DatabaseError for Annotated {
    fn message(&self) -> &str {
        &self.message
    }

    fn code(&self) -> Option<Cow<'_, str>> {
        Some(Cow::Borrowed(&self.code))
    }

    fn as_error(&self) -> &(dyn Error + Send + Sync + 'static) {
        self
    }

    fn as_error_mut(&mut self) -> &mut (dyn Error + Send + Sync + 'static) {
        self
    }

    fn into_error(self: Box<Self>) -> Box<dyn Error + Send + Sync + 'static> {
        self
    }

    fn kind(&self) -> ErrorKind {
        ErrorKind::Other
    }
}

fn code(error: &sqlx::Error) -> Option<String> {
    Some(error.as_database_error()?.code()?.into_owned())
}

/// PgBouncer reports every error as 08P01.
pub(super) fn is_wrong_password(error: &sqlx::Error) -> bool {
    code(error).is_some_and(|code| {
        code == INVALID_PASSWORD || code == "08P01" && driver_message(error).contains("authentication failed")
    })
}

/// Adds `advice` to the rejection of a password.
pub(super) fn explain_authentication(error: sqlx::Error, advice: &str) -> sqlx::Error {
    match code(&error).filter(|_| is_wrong_password(&error)) {
        Some(code) => Annotated { code, message: format!("{}; {advice}", driver_message(&error)) }.into(),
        None => error,
    }
}

/// Chooses among the errors from one host's addresses. A host often listens on only some of them.
pub(super) fn most_informative(errors: Vec<sqlx::Error>) -> sqlx::Error {
    let is_unreachable =
        |error: &sqlx::Error| matches!(error, sqlx::Error::Io(error) if error.raw_os_error().is_some());
    errors.into_iter().min_by_key(is_unreachable).unwrap_or_else(|| io::Error::other("the host has no address").into())
}

/// Combines each server's description and error, and logs a failed authentication.
///
/// It is logged here because the caller may retry silently, while older connections keep the database looking healthy.
pub(super) fn combine(mut failures: Vec<(String, sqlx::Error)>) -> sqlx::Error {
    let describe = |(server, error): &(String, sqlx::Error)| format!("{server}: {}", driver_message(error));
    let rejections = failures
        .iter()
        .filter(|(_, error)| is_wrong_password(error) || code(error).is_some_and(|code| code == NOT_AUTHORIZED));
    rejections.for_each(|failure| events::database_authentication_failed(describe(failure)));
    let message = failures.iter().map(describe).collect::<Vec<_>>().join("; ");
    let has_stalled = |(_, error): &(String, sqlx::Error)| matches!(error, sqlx::Error::Io(it) if it.kind() == STALLED);
    match failures.as_slice() {
        all if all.iter().any(has_stalled) => io::Error::new(STALLED, message).into(),
        [(_, sqlx::Error::Io(error))] => io::Error::new(error.kind(), message).into(),
        [_] => failures.remove(0).1,
        // It is a refusal only if every server answered. Otherwise the primary may just be unreachable.
        _ => match failures.iter().map(|(_, error)| code(error)).collect::<Option<Vec<_>>>() {
            Some(mut codes) => Annotated { code: codes.remove(0), message }.into(),
            None => io::Error::other(message).into(),
        },
    }
}
