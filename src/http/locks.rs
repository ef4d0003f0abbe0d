//! The lock contract over HTTP.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use super::app::App;
use super::body::json;
use super::problem::Problem;
use super::words::{AcquireAnswer, AcquireBody, Lock, Named, ReleaseBody, RenewBody, Whole};
use crate::events;
use crate::lock::{FencingToken, Owner, PublicOwner, Resource, Ttl};
use crate::store::{Acquire, Acquired, Holding, Loss, Released, Renewal, Renewed};

/// How names of jobs' own locks begin.
const OF_JOBS: &str = "job:";

/// For whom, in the history, what a request took.
pub(super) const BY_HTTP: &str = "http";

type PathName = Result<Path<String>, PathRejection>;

/// Acquire a lock.
///
/// Tries once and does not wait for the current holder. If the holder repeats the request, the lock is granted again
/// with the same fencing token. The caller may rely on the lock for `ttl_seconds` from the moment it sent the request,
/// minus the time it needs to stop its work.
#[utoipa::path(post, path = "/locks/{resource}", operation_id = "acquire_lock", tag = "locks", params(Named),
    request_body = AcquireBody, responses(
    (status = 200, description = "The lock was granted, or another owner holds it.", body = AcquireAnswer, links(
        ("show" = (operation_id = "show_lock", parameters(("resource" = "$request.path.resource")))),
        ("renew" = (operation_id = "renew_lock", parameters(("resource" = "$request.path.resource")),
            request_body = json!({"owner": "$request.body#/owner", "ttl_seconds": 60}))),
        ("release" = (operation_id = "release_lock", parameters(("resource" = "$request.path.resource")),
            request_body = json!({"owner": "$request.body#/owner"}))),
    )),
))]
pub async fn acquire(State(app): State<Arc<App>>, resource: PathName, request: Request) -> Result<Response, Problem> {
    let resource = of_callers(resource)?;
    let (owner, ttl) = to_acquire(request).await?;
    let shown = owner.public().to_string();
    let holding = Holding { host: app.host.clone(), user: BY_HTTP.to_owned(), command: shown.clone(), pid: None };
    let expected_now = app.clock.expected();
    let acquire = Acquire { resource, owner, ttl, expected_now };
    match app.store.hold(&acquire, &holding).await? {
        Acquired::Granted(grant) => {
            let from = grant.taken_from.as_ref().map(|from| &from.owner);
            events::hold_acquired(&acquire.resource, &acquire.owner.public(), grant.token, from);
            if grant.valid_until.has_passed() {
                let said = "The lock was granted but expired before the response was sent. Acquire it again.";
                return Err(Problem::unavailable(said));
            }
            Ok(answered(&AcquireAnswer::granted(&acquire.resource, shown, grant)))
        }
        Acquired::Held(holder) => {
            events::hold_contended(
                &acquire.resource,
                &acquire.owner.public(),
                &holder.owner,
                holder.held,
                holder.remaining,
            );
            Ok(answered(&AcquireAnswer::refused(holder)))
        }
        Acquired::ClockStepped { .. } => Err(Problem::unavailable(
            "Cannot tell yet whether the lock is free because the database clock jumped. Try again.",
        )),
    }
}

/// Show the holder of a lock.
#[utoipa::path(get, path = "/locks/{resource}", operation_id = "show_lock", tag = "locks", params(Named), responses(
    (status = 200, description = "The lock is held.", body = Lock),
    (status = 404, description = "The lock is not held."),
    (status = 422, description = "The lock name is invalid."),
))]
pub async fn get(State(app): State<Arc<App>>, resource: PathName) -> Result<Response, Problem> {
    let resource = named(resource)?;
    let row = app.store.lock(&resource).await?;
    let row = row.filter(|row| row.holder.remaining > Duration::ZERO).ok_or_else(|| free(&resource))?;
    Ok(answered(&Lock::held(row.holder)))
}

/// Release a lock.
#[utoipa::path(delete, path = "/locks/{resource}", operation_id = "release_lock", tag = "locks", params(Named),
    request_body = ReleaseBody, responses(
    (status = 204, description = "The lock was released."),
    (status = 403, description = "Another owner holds the lock, its name is reserved, or the caller cannot write."),
    (status = 404, description = "The lock is not held."),
))]
pub async fn release(State(app): State<Arc<App>>, resource: PathName, request: Request) -> Result<Response, Problem> {
    let resource = of_callers(resource)?;
    let (owner, token) = to_release(request).await?;
    match app.store.let_go(&resource, &owner, token).await? {
        Released::Released => Ok(StatusCode::NO_CONTENT.into_response()),
        Released::NotFound => Err(free(&resource)),
        Released::Forbidden(holder) => Err(Problem::forbidden(held_by_another(&resource, &holder.owner))),
    }
}

/// Renew a lock.
///
/// Sets the lock to expire `ttl_seconds` from now. An expired lock cannot be renewed, because another owner may have
/// held it in the meantime.
#[utoipa::path(post, path = "/locks/{resource}/renew", operation_id = "renew_lock", tag = "locks", params(Named),
    request_body = RenewBody, responses(
    (status = 200, description = "The lock was renewed.", body = Lock),
    (status = 409, description = "The caller no longer holds the lock."),
))]
pub async fn renew(State(app): State<Arc<App>>, resource: PathName, request: Request) -> Result<Response, Problem> {
    let resource = of_callers(resource)?;
    let (owner, ttl, token) = to_renew(request).await?;
    let public = owner.public();
    let renewal = Renewal { resource: resource.clone(), owner, token, ttl };
    let answers = app.store.renew(&[renewal], app.call_timeout).await?;
    let conflict = |what: String| Err(Problem::new(StatusCode::CONFLICT, what));
    match answers.into_iter().next() {
        Some(Renewed::Renewed { valid_until, expires_at }) => match app.store.lock(&resource).await? {
            Some(row) if row.holder.owner == public => {
                Ok(answered(&Lock::renewed(row.holder, expires_at, valid_until)))
            }
            _ => conflict(format!("Lock {resource} was renewed, but this owner no longer holds it.")),
        },
        Some(Renewed::Lost(Loss::TakenOver(by))) => conflict(held_by_another(&resource, &by)),
        Some(Renewed::Lost(Loss::Expired)) => conflict(format!("Lock {resource} has expired. Acquire it again.")),
        Some(Renewed::Lost(Loss::Gone)) => conflict(format!("Lock {resource} is not held. Acquire it again.")),
        Some(Renewed::Unknown) | None => {
            Err(Problem::unavailable(format!("Lock {resource} is being updated concurrently. Retry the renewal.")))
        }
    }
}

/// Why a body is refused by whoever acquires, renews and releases a lock, in this order; `None`: the tables would be asked.
pub async fn refusals(body: Vec<u8>) -> [Option<String>; 3] {
    let body = axum::body::Bytes::from(body);
    let request = || {
        let mut request = Request::new(body.clone().into());
        request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        request
    };
    let said = |problem: Problem| format!("{problem:?}");
    [
        to_acquire(request()).await.err().map(said),
        to_renew(request()).await.err().map(said),
        to_release(request()).await.err().map(said),
    ]
}

async fn to_acquire(request: Request) -> Result<(Owner, Ttl), Problem> {
    let body: AcquireBody = json(request).await?;
    Ok((owner(body.owner)?, ttl(body.ttl_seconds)?))
}

async fn to_renew(request: Request) -> Result<(Owner, Ttl, Option<FencingToken>), Problem> {
    let body: RenewBody = json(request).await?;
    Ok((owner(body.owner)?, ttl(body.ttl_seconds)?, body.token.map(token).transpose()?))
}

async fn to_release(request: Request) -> Result<(Owner, Option<FencingToken>), Problem> {
    let body: ReleaseBody = json(request).await?;
    Ok((owner(body.owner)?, body.token.map(token).transpose()?))
}

fn answered(body: &impl Serialize) -> Response {
    ([(CACHE_CONTROL, "no-store")], Json(body)).into_response()
}

fn named(resource: PathName) -> Result<Resource, Problem> {
    let Path(name) = resource.map_err(|_| Problem::unprocessable("The lock name must be percent-encoded UTF-8."))?;
    Resource::new(name).map_err(|error| Problem::unprocessable(error.to_string()))
}

/// A name that callers may lock.
fn of_callers(resource: PathName) -> Result<Resource, Problem> {
    let resource = named(resource)?;
    if resource.as_str().starts_with(OF_JOBS) {
        return Err(Problem::forbidden(format!(
            "Lock names that start with `{OF_JOBS}` are reserved for the daemon. To share a lock with a job, set the \
             job's `lock` key to another name."
        )));
    }
    Ok(resource)
}

fn owner(owner: String) -> Result<Owner, Problem> {
    let owner = Owner::new(owner).map_err(|error| Problem::unprocessable(error.to_string()))?;
    if owner.public().as_str() != owner.reveal() {
        return Err(Problem::unprocessable(
            "Owners of the form HOST/UUID/UUID are reserved for daemons. Choose another `owner`.",
        ));
    }
    Ok(owner)
}

fn ttl(Whole(seconds): Whole) -> Result<Ttl, Problem> {
    let Some(seconds) = u64::try_from(seconds).ok().filter(|seconds| *seconds > 0) else {
        return Err(Problem::unprocessable(format!("The value of `ttl_seconds` must be at least 1, not {seconds}.")));
    };
    Ttl::new(Duration::from_secs(seconds)).map_err(|error| Problem::unprocessable(error.to_string()))
}

fn token(Whole(token): Whole) -> Result<FencingToken, Problem> {
    if token < 1 {
        return Err(Problem::unprocessable(format!("The value of `token` must be at least 1, not {token}.")));
    }
    Ok(FencingToken::new(token))
}

/// Explains why the caller's owner and token do not match the lock. A force-released lock has a placeholder owner.
fn held_by_another(resource: &Resource, holder: &PublicOwner) -> String {
    match holder.forced_by() {
        Some(by) => format!("Lock {resource} was force-released by {by} and is not held by this owner."),
        None => format!("Lock {resource} is held by {holder}. The owner or token in the request does not match."),
    }
}

fn free(resource: &Resource) -> Problem {
    Problem::new(StatusCode::NOT_FOUND, format!("Lock {resource} is not held."))
}
