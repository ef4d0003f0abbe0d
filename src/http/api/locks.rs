//! Handlers that acquire, show, renew and release locks.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use serde::Serialize;

use super::guard::AdmittedToken;
use super::schema::{AcquireAnswer, AcquireBody, Lock, LockPath, ReleaseBody, RenewBody, WholeNumber};
use super::state::ApiState;
use super::turn::hold_after_waiters;
use crate::events::{self, HttpClient};
use crate::http::auth::HTTP_USER;
use crate::http::body;
use crate::http::problem::Problem;
use crate::lock::{FencingToken, InvalidOwner, Owner, PublicOwner, Resource, Ttl};
use crate::store::{Acquire, Acquired, CommandHolder, Holder, Loss, Released, Renewal, Renewed};

/// The prefix of the jobs' default lock names.
const JOB_LOCK_PREFIX: &str = "job:";

type PathResult = Result<Path<String>, PathRejection>;

/// Acquire a lock.
///
/// Does not wait for the current holder. If the lock is free and a job or command waits for it, that waiter gets up to
/// half a second to take it first. If the holder repeats the request, the lock is granted again with the same fencing
/// token. The caller may rely on the lock for `ttl_seconds` from the moment it sent the request, minus the time it
/// needs to stop its work.
#[utoipa::path(post, path = "/locks/{resource}", operation_id = "acquire_lock", tag = "locks", params(LockPath),
    request_body = AcquireBody, responses(
    (status = 200, description = "The lock was granted, or another owner holds it.", body = AcquireAnswer, links(
        ("show" = (operation_id = "show_lock", parameters(("resource" = "$request.path.resource")))),
        ("renew" = (operation_id = "renew_lock", parameters(("resource" = "$request.path.resource")),
            request_body = json!({"owner": "$request.body#/owner", "ttl_seconds": 60}))),
        ("release" = (operation_id = "release_lock", parameters(("resource" = "$request.path.resource")),
            request_body = json!({"owner": "$request.body#/owner"}))),
    )),
))]
pub async fn acquire(
    State(api): State<Arc<ApiState>>,
    Extension(AdmittedToken(token)): Extension<AdmittedToken>,
    resource: PathResult,
    request: Request,
) -> Result<Response, Problem> {
    let resource = parse_unreserved_name(resource)?;
    let (owner, ttl, label) = parse_acquire(request).await?;
    if let Some(objection) = api.metrics.lock_objection(&resource) {
        return Err(Problem::unprocessable(format!("Cannot lock {:?}: {objection}.", resource.as_str())));
    }
    let client = HttpClient { owner: owner.public(), label: label.or_else(|| token?.name) };
    let (host, command) = (api.host.clone(), client.name().to_owned());
    let holding = CommandHolder { host, user: HTTP_USER.to_owned(), command, pid: None };
    let expected_now = api.clock.expected();
    let acquire = Acquire { resource, owner, ttl, expected_now };
    match hold_after_waiters(&api.store, &acquire, &holding).await? {
        Acquired::Granted(grant) => {
            let from = grant.taken_from.as_ref().map(|from| &from.owner);
            events::hold_acquired(&acquire.resource, &client, grant.token, from);
            if grant.valid_until.has_passed() {
                let detail = "The lock was granted but expired before the response was sent. Acquire it again.";
                return Err(Problem::unavailable(detail));
            }
            Ok(json_response(&AcquireAnswer::granted(&acquire.resource, client.owner.to_string(), grant)))
        }
        Acquired::Held(holder) => {
            api.refusals.record(client, &holder, api.clock.now());
            Ok(json_response(&AcquireAnswer::refused(holder)))
        }
        Acquired::ClockStepped { .. } => Err(Problem::unavailable(
            "Cannot tell yet whether the lock is free because the database clock jumped. Try again.",
        )),
    }
}

/// Show the holder of a lock.
#[utoipa::path(get, path = "/locks/{resource}", operation_id = "show_lock", tag = "locks", params(LockPath), responses(
    (status = 200, description = "The lock is held.", body = Lock),
    (status = 404, description = "The lock is not held."),
    (status = 422, description = "The lock name is invalid."),
))]
pub async fn get(State(api): State<Arc<ApiState>>, resource: PathResult) -> Result<Response, Problem> {
    let resource = parse_name(resource)?;
    let row = api.store.lock(&resource).await?;
    let holder = match row.filter(|row| row.holder.remaining > Duration::ZERO) {
        Some(row) => row.holder,
        None => cleanup_holder(&api, &resource).await?,
    };
    Ok(json_response(&Lock::held(holder)))
}

/// A lock without a lease is still held if its last run owes its `on_stop`.
async fn cleanup_holder(api: &ApiState, resource: &Resource) -> Result<Holder, Problem> {
    api.store.cleanup_holder(resource).await?.ok_or_else(|| not_held(resource))
}

/// Release a lock.
#[utoipa::path(delete, path = "/locks/{resource}", operation_id = "release_lock", tag = "locks", params(LockPath),
    request_body = ReleaseBody, responses(
    (status = 204, description = "The lock was released."),
    (status = 403, description = "Another owner holds the lock, its name is reserved, or the caller cannot write."),
    (status = 404, description = "The lock is not held."),
))]
pub async fn release(
    State(api): State<Arc<ApiState>>,
    resource: PathResult,
    request: Request,
) -> Result<Response, Problem> {
    let resource = parse_unreserved_name(resource)?;
    let (owner, token) = parse_release(request).await?;
    let holder = match api.store.release_hold(&resource, &owner, token).await? {
        Released::Released => return Ok(StatusCode::NO_CONTENT.into_response()),
        Released::NotFound => cleanup_holder(&api, &resource).await?,
        Released::Forbidden(holder) => holder,
    };
    Err(Problem::forbidden(held_by_another(&resource, &holder.owner)))
}

/// Renew a lock.
///
/// Sets the lock to expire `ttl_seconds` from now. An expired lock cannot be renewed, because another owner may have
/// held it in the meantime.
#[utoipa::path(post, path = "/locks/{resource}/renew", operation_id = "renew_lock", tag = "locks", params(LockPath),
    request_body = RenewBody, responses(
    (status = 200, description = "The lock was renewed.", body = Lock),
    (status = 409, description = "The caller no longer holds the lock."),
))]
pub async fn renew(
    State(api): State<Arc<ApiState>>,
    resource: PathResult,
    request: Request,
) -> Result<Response, Problem> {
    let resource = parse_unreserved_name(resource)?;
    let (owner, ttl, token) = parse_renew(request).await?;
    let public = owner.public();
    let renewal = Renewal { resource: resource.clone(), owner, token, ttl };
    let results = api.store.renew(&[renewal], api.call_timeout).await?;
    let conflict = |detail: String| Err(Problem::new(StatusCode::CONFLICT, detail));
    match results.into_iter().next() {
        Some(Renewed::Renewed { valid_until, expires_at }) => match api.store.lock(&resource).await? {
            Some(row) if row.holder.owner == public => {
                Ok(json_response(&Lock::renewed(row.holder, expires_at, valid_until)))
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

/// Validates `body` as an acquire, a renew and a release request, in that order, without using the database. Each
/// element is the error, or `None` if the body is valid. Intended for fuzzing.
pub async fn validate_lock_body(body: Vec<u8>) -> [Option<String>; 3] {
    let body = axum::body::Bytes::from(body);
    let request = || {
        let mut request = Request::new(body.clone().into());
        request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        request
    };
    let describe = |problem: Problem| format!("{problem:?}");
    [
        parse_acquire(request()).await.err().map(describe),
        parse_renew(request()).await.err().map(describe),
        parse_release(request()).await.err().map(describe),
    ]
}

async fn parse_acquire(request: Request) -> Result<(Owner, Ttl, Option<String>), Problem> {
    let body: AcquireBody = body::json(request).await?;
    Ok((parse_owner(body.owner)?, parse_ttl(body.ttl_seconds)?, body.label.map(parse_label).transpose()?))
}

async fn parse_renew(request: Request) -> Result<(Owner, Ttl, Option<FencingToken>), Problem> {
    let body: RenewBody = body::json(request).await?;
    Ok((parse_owner(body.owner)?, parse_ttl(body.ttl_seconds)?, body.token.map(parse_token).transpose()?))
}

async fn parse_release(request: Request) -> Result<(Owner, Option<FencingToken>), Problem> {
    let body: ReleaseBody = body::json(request).await?;
    Ok((parse_owner(body.owner)?, body.token.map(parse_token).transpose()?))
}

fn json_response(body: &impl Serialize) -> Response {
    ([(CACHE_CONTROL, "no-store")], Json(body)).into_response()
}

fn parse_name(resource: PathResult) -> Result<Resource, Problem> {
    let Path(name) = resource.map_err(|_| Problem::unprocessable("The lock name must be percent-encoded UTF-8."))?;
    Resource::new(name).map_err(|error| Problem::unprocessable(error.to_string()))
}

/// Parses a lock name and rejects names that are reserved for jobs.
fn parse_unreserved_name(resource: PathResult) -> Result<Resource, Problem> {
    let resource = parse_name(resource)?;
    if resource.as_str().starts_with(JOB_LOCK_PREFIX) {
        return Err(Problem::forbidden(format!(
            "Lock names that start with `{JOB_LOCK_PREFIX}` are reserved for the daemon. To share a lock with a job, set the \
             job's `lock` key to another name."
        )));
    }
    Ok(resource)
}

fn parse_owner(owner: String) -> Result<Owner, Problem> {
    let owner = Owner::new(owner).map_err(|error| Problem::unprocessable(error.to_string()))?;
    if owner.public().as_str() != owner.reveal() {
        return Err(Problem::unprocessable(
            "Owners of the form HOST/UUID/UUID are reserved for daemons. Choose another `owner`.",
        ));
    }
    Ok(owner)
}

/// A label replaces the owner in reports, so it has the same limits.
fn parse_label(label: String) -> Result<String, Problem> {
    let problem = match Owner::new(label.as_str()) {
        Ok(_) => return Ok(label),
        Err(InvalidOwner::Blank) => "cannot be blank. Name the program, or leave it out".to_owned(),
        Err(InvalidOwner::TooLong(chars)) => format!("can have at most {} characters, not {chars}", Owner::MAX_CHARS),
        Err(InvalidOwner::Control(at)) => format!("cannot contain control characters (found at position {at})"),
    };
    Err(Problem::unprocessable(format!("The value of `label` {problem}.")))
}

fn parse_ttl(WholeNumber(seconds): WholeNumber) -> Result<Ttl, Problem> {
    let Some(seconds) = u64::try_from(seconds).ok().filter(|seconds| *seconds > 0) else {
        return Err(Problem::unprocessable(format!("The value of `ttl_seconds` must be at least 1, not {seconds}.")));
    };
    Ttl::new(Duration::from_secs(seconds)).map_err(|error| Problem::unprocessable(error.to_string()))
}

fn parse_token(WholeNumber(token): WholeNumber) -> Result<FencingToken, Problem> {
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

fn not_held(resource: &Resource) -> Problem {
    Problem::not_found(format!("Lock {resource} is not held."))
}
