//! Splits a PostgreSQL URL into parameters, and redacts the password in any URL.
//!
//! libpq's syntax is not that of the `url` crate: it has lists of hosts, may omit the host, and allows `?` and `#` in a
//! password.

use super::parameters::is_known;
use crate::config::InvalidDatabaseUrl;

/// The parts of `postgres://[USER[:PASSWORD]@][HOST[:PORT],...][/DATABASE][?NAME=VALUE&...]`, still percent-encoded.
pub(super) struct Parts<'a> {
    pub(super) user: &'a str,
    pub(super) password: &'a str,
    /// Each host, without brackets, and its port. Either may be empty.
    pub(super) hosts: Vec<(&'a str, &'a str)>,
    pub(super) database: &'a str,
    pub(super) query: Vec<(&'a str, &'a str)>,
}

/// Checks the syntax and the parameter names of what follows `postgres://`.
pub(in crate::config) fn validate(rest: &str) -> Result<(), InvalidDatabaseUrl> {
    split(rest).map(drop)
}

pub(super) fn split(rest: &str) -> Result<Parts<'_>, InvalidDatabaseUrl> {
    if rest.chars().any(|c| c.is_whitespace() || c.is_control()) {
        return Err(InvalidDatabaseUrl::Space);
    }
    let (credentials, rest) = split_credentials(rest);
    let credentials = credentials.unwrap_or_default();
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let (address, query) = rest.split_once('?').unwrap_or((rest, ""));
    // An unescaped `/` or `@` in a password ends the credentials early, and the rest looks like a host or a database.
    if address.contains('@') {
        return Err(InvalidDatabaseUrl::Unescaped);
    }
    let (hosts, database) = address.split_once('/').unwrap_or((address, ""));
    let hosts = hosts.split(',').map(split_host).collect::<Option<_>>().ok_or(InvalidDatabaseUrl::Port)?;
    let query = query.split('&').filter(|pair| !pair.is_empty()).map(split_parameter).collect::<Result<_, _>>();
    // What looks like an unknown name may then be part of a password, and must not be shown.
    let query = query.map_err(|error| if rest.contains('@') { InvalidDatabaseUrl::Unescaped } else { error })?;
    Ok(Parts { user, password, hosts, database: database.trim_start_matches('/'), query })
}

/// The credentials end at the first `@`, unless the path or a parameter has begun by then.
fn split_credentials(rest: &str) -> (Option<&str>, &str) {
    let is_parameter = |text: &str| text.split_once('=').is_some_and(|(name, _)| is_known(name));
    match rest.split_once('@') {
        Some((before, after)) if !before.contains('/') && !before.split('?').skip(1).any(is_parameter) => {
            (Some(before), after)
        }
        _ => (None, rest),
    }
}

fn split_host(text: &str) -> Option<(&str, &str)> {
    let (host, port) = match text.strip_prefix('[') {
        Some(bracketed) => match bracketed.split_once(']')? {
            (host, "") => (host, ""),
            (host, rest) => (host, rest.strip_prefix(':')?),
        },
        None => text.split_once(':').unwrap_or((text, "")),
    };
    (port.is_empty() || port.parse::<u16>().is_ok()).then_some((host, port))
}

/// An unknown parameter is an error, because a typo such as `ssl_mode=verify-full` would disable verification.
fn split_parameter(pair: &str) -> Result<(&str, &str), InvalidDatabaseUrl> {
    match pair.split_once('=') {
        Some((name, value)) if is_known(name) => Ok((name, value)),
        Some((name, _)) if is_harmless(name) && !name.is_empty() => Err(InvalidDatabaseUrl::Parameter(name.to_owned())),
        _ => Err(InvalidDatabaseUrl::NoParameter),
    }
}

/// Hides everything that could be a password, even if `url` is malformed.
///
/// Only parts that are known to be harmless are kept, because an unescaped password can end up anywhere in the URL. The
/// result identifies the database in the state directory and in upgrades, so it must not change for a URL that works.
pub(crate) fn redact(url: &str) -> String {
    const HIDDEN: &str = "***";
    let Some((scheme, rest)) = url.split_once("://").filter(|(scheme, _)| !scheme.contains(['=', '@'])) else {
        return HIDDEN.to_owned();
    };
    let (user, rest) = match rest.rsplit_once('@') {
        Some(_) if validate(rest).is_ok() => split_credentials(rest),
        // The `@` may be in a parameter, and then what follows it may be part of a password.
        Some((before, _)) if before.contains('=') => return format!("{scheme}://{HIDDEN}"),
        Some((user, rest)) => (Some(user), rest),
        None => (None, rest),
    };
    let user = user.map(|user| match user.split_once(':') {
        Some((name, _)) if is_harmless(name) => format!("{name}:{HIDDEN}@"),
        None if is_harmless(user) => format!("{user}@"),
        _ => format!("{HIDDEN}@"),
    });
    let (address, query) = rest.split_once('?').map_or((rest, None), |(address, query)| (address, Some(query)));
    let hosts = address.split('/').next().unwrap_or_default();
    let is_safe = hosts.split(',').all(|host| split_host(host).is_some())
        && !address.contains('#')
        && !address.contains("password=");
    let address = if is_safe || scheme == "sqlite" { address } else { HIDDEN };
    let query = query.map(|query| format!("?{}", query.split('&').map(redact_parameter).collect::<Vec<_>>().join("&")));
    format!("{scheme}://{}{address}{}", user.unwrap_or_default(), query.unwrap_or_default())
}

pub(super) fn is_harmless(text: &str) -> bool {
    text.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '%'))
}

fn redact_parameter(parameter: &str) -> String {
    const SHOWN: [&str; 8] =
        ["sslmode", "sslrootcert", "host", "hostaddr", "port", "dbname", "user", "application_name"];
    const SHOWN_IF_PLAIN: [&str; 4] = ["target_session_attrs", "connect_timeout", "channel_binding", "ssl"];
    match parameter.split_once('=') {
        // As in `sslmode=require;password=...`, where the separator was mistyped.
        Some((name, value)) if SHOWN.contains(&name) && !value.contains("password=") => parameter.to_owned(),
        Some((name, value)) if SHOWN_IF_PLAIN.contains(&name) && is_harmless(value) => parameter.to_owned(),
        Some((name, _)) if is_harmless(name) => format!("{name}=***"),
        _ => "***".to_owned(),
    }
}
