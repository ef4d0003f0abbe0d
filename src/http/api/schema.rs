//! The JSON request and response types of the lock API.

use std::fmt;
use std::time::Duration;

use chrono::{DateTime, SecondsFormat, Utc};
use serde::de::{Error, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::openapi::schema::{Object, ObjectBuilder, Type};
use utoipa::{IntoParams, ToSchema};

use crate::clock::BootInstant;
use crate::lock::Resource;
use crate::store::{Grant, Holder, PreviousOwner};

/// A name of 1 to 255 characters. It cannot be blank or contain control characters.
#[derive(ToSchema)]
#[schema(
    value_type = String,
    min_length = 1,
    max_length = 255,
    pattern = r"^[^\u0000-\u001f\u007f-\u009f]*[^\u0000-\u0020\u007f-\u00a0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000][^\u0000-\u001f\u007f-\u009f]*$"
)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
pub struct Name(String);

/// The path parameter of the lock endpoints.
#[derive(IntoParams)]
#[into_params(parameter_in = Path)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
pub struct LockPath {
    /// The lock name, percent-encoded. Names that start with `job:` are reserved for the daemon.
    #[param(value_type = Name)]
    resource: String,
}

/// An integer as JSON Schema defines it, which includes `60.0`. Values outside the range of `i64` saturate.
#[derive(Clone, Copy, Debug)]
pub struct WholeNumber(pub i64);

impl<'de> Deserialize<'de> for WholeNumber {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct NumberVisitor;
        impl Visitor<'_> for NumberVisitor {
            type Value = WholeNumber;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a whole number")
            }

            fn visit_i64<E: Error>(self, number: i64) -> Result<WholeNumber, E> {
                Ok(WholeNumber(number))
            }

            fn visit_u64<E: Error>(self, number: u64) -> Result<WholeNumber, E> {
                Ok(WholeNumber(i64::try_from(number).unwrap_or(i64::MAX)))
            }

            fn visit_f64<E: Error>(self, number: f64) -> Result<WholeNumber, E> {
                if number.fract() != 0.0 {
                    return Err(E::invalid_type(Unexpected::Float(number), &self));
                }
                Ok(WholeNumber(number as i64))
            }
        }
        deserializer.deserialize_i64(NumberVisitor)
    }
}

/// A request to acquire a lock.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AcquireBody {
    /// A string that identifies the lock holder. Any client with write access that knows it can renew or release the
    /// lock. It is shown to clients that query the lock or fail to acquire it.
    #[schema(value_type = Name)]
    pub owner: String,
    /// The number of seconds until the lock expires unless it is renewed.
    #[schema(value_type = i64, minimum = 1, maximum = 604_800)]
    pub ttl_seconds: WholeNumber,
    /// The name of the program in logs, reports and the timeline, which is the same for all its owners. Any reader can
    /// see it. The default is the name of the bearer token, or else the owner.
    #[schema(value_type = Option<Name>)]
    pub label: Option<String>,
}

/// A request to renew a lock.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RenewBody {
    /// The owner that acquired the lock.
    #[schema(value_type = Name)]
    pub owner: String,
    /// The number of seconds from now until the lock expires.
    #[schema(value_type = i64, minimum = 1, maximum = 604_800)]
    pub ttl_seconds: WholeNumber,
    /// Renew the lock only if it has this fencing token.
    #[schema(value_type = Option<i64>, minimum = 1)]
    pub token: Option<WholeNumber>,
}

/// A request to release a lock.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReleaseBody {
    /// The owner that acquired the lock.
    #[schema(value_type = Name)]
    pub owner: String,
    /// Release the lock only if it has this fencing token. Repeating a successful release returns 204 again.
    #[schema(value_type = Option<i64>, minimum = 1)]
    pub token: Option<WholeNumber>,
}

/// A lock that is currently held. Timestamps come from the database clock.
#[derive(Debug, Serialize, ToSchema)]
pub struct Lock {
    /// The lock name.
    resource: String,
    /// The lock holder. For a daemon or `cronlatch lock`, the secret part of the owner is omitted. After a forced
    /// release, this is a placeholder that starts with `released by force by`.
    owner: String,
    /// The fencing token, which increases with every new holder.
    #[schema(minimum = 1)]
    token: i64,
    /// When the lock was acquired.
    #[schema(format = DateTime)]
    acquired_at: String,
    /// When the lock expires unless it is renewed.
    #[schema(format = DateTime)]
    expires_at: String,
    /// Milliseconds from this response until the lock expires. Never compare your own clock with `expires_at`.
    #[schema(minimum = 0)]
    expires_in_ms: u64,
}

/// The previous holder of a lock that expired without being released and was taken over.
#[derive(Debug, Serialize, ToSchema)]
pub struct TakenFrom {
    /// The previous owner.
    owner: String,
    /// The previous owner's fencing token.
    #[schema(minimum = 1)]
    token: i64,
    /// When the previous owner acquired the lock.
    #[schema(format = DateTime)]
    acquired_at: String,
    /// When the previous owner's lease expired.
    #[schema(format = DateTime)]
    expired_at: String,
}

/// The caller now holds the lock.
#[derive(Debug, Serialize, ToSchema)]
pub struct Granted {
    #[schema(schema_with = always_true)]
    acquired: bool,
    /// The acquired lock.
    lock: Lock,
    /// The previous holder. Present only after a takeover.
    #[serde(skip_serializing_if = "Option::is_none")]
    taken_from: Option<TakenFrom>,
}

/// Another owner holds the lock.
#[derive(Debug, Serialize, ToSchema)]
pub struct Refused {
    #[schema(schema_with = always_false)]
    acquired: bool,
    /// The current holder and its lease.
    #[serde(flatten)]
    held: Lock,
}

/// The result of an attempt to acquire a lock. A lock held by another owner is not an error.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub enum AcquireAnswer {
    /// The lock was granted.
    Granted(Granted),
    /// The lock was not granted.
    Refused(Refused),
}

fn always_true() -> Object {
    bool_constant(true)
}

fn always_false() -> Object {
    bool_constant(false)
}

fn bool_constant(value: bool) -> Object {
    ObjectBuilder::new().schema_type(Type::Boolean).enum_values(Some([value])).build()
}

impl Lock {
    pub fn held(holder: Holder) -> Self {
        Self {
            resource: holder.resource.to_string(),
            owner: holder.owner.to_string(),
            token: holder.token.get(),
            acquired_at: timestamp(holder.acquired_at),
            expires_at: timestamp(holder.expires_at),
            expires_in_ms: millis(holder.remaining),
        }
    }

    /// Reports the expiry time that this renewal set, even if `holder` was read after a later one.
    pub fn renewed(holder: Holder, expires_at: DateTime<Utc>, valid_until: BootInstant) -> Self {
        let (expires_at, expires_in_ms) = (timestamp(expires_at), millis(valid_until.remaining()));
        Self { expires_at, expires_in_ms, ..Self::held(holder) }
    }
}

impl AcquireAnswer {
    /// `owner` must be the public form, without a secret.
    pub fn granted(resource: &Resource, owner: String, grant: Grant) -> Self {
        let lock = Lock {
            resource: resource.to_string(),
            owner,
            token: grant.token.get(),
            acquired_at: timestamp(grant.acquired_at),
            expires_at: timestamp(grant.expires_at),
            expires_in_ms: millis(grant.valid_until.remaining()),
        };
        Self::Granted(Granted { acquired: true, lock, taken_from: grant.taken_from.map(TakenFrom::from) })
    }

    pub fn refused(holder: Holder) -> Self {
        Self::Refused(Refused { acquired: false, held: Lock::held(holder) })
    }
}

impl From<PreviousOwner> for TakenFrom {
    fn from(from: PreviousOwner) -> Self {
        Self {
            owner: from.owner.to_string(),
            token: from.token.get(),
            acquired_at: timestamp(from.acquired_at),
            expired_at: timestamp(from.expired_at),
        }
    }
}

fn timestamp(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::Millis, true)
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_numbers_are_accepted_in_any_notation() {
        let read = |text: &str| serde_json::from_str::<WholeNumber>(text).map(|whole| whole.0);
        for (text, whole) in
            [("60", 60), ("60.0", 60), ("6e1", 60), ("-0", 0), ("1e300", i64::MAX), ("-1e300", i64::MIN)]
        {
            assert_eq!(read(text).unwrap(), whole, "{text}");
        }
        assert_eq!(read("18446744073709551615").unwrap(), i64::MAX);
        for text in ["1.5", "\"60\"", "null", "true", "[60]", "0.1e0"] {
            assert!(read(text).unwrap_err().to_string().contains("expected a whole number"), "{text}");
        }
    }
}
