//! The connection parameters, and the lookup of their values in the URL and the environment.

use percent_encoding::percent_decode_str;

use super::{Diagnostic, url};
use crate::text::spelling::closest_match;

/// Looks up an environment variable.
pub(in crate::config) type Environment<'a> = dyn Fn(&str) -> Option<String> + 'a;

/// Each parameter, and the variable that sets it if the URL does not.
const PARAMETERS: [(&str, Option<&str>); 44] = [
    ("host", Some("PGHOST")),
    ("hostaddr", Some("PGHOSTADDR")),
    ("port", Some("PGPORT")),
    ("dbname", Some("PGDATABASE")),
    ("user", Some("PGUSER")),
    ("password", Some("PGPASSWORD")),
    ("passfile", Some("PGPASSFILE")),
    ("target_session_attrs", Some("PGTARGETSESSIONATTRS")),
    ("load_balance_hosts", Some("PGLOADBALANCEHOSTS")),
    ("connect_timeout", Some("PGCONNECT_TIMEOUT")),
    ("keepalives", None),
    ("keepalives_idle", None),
    ("keepalives_interval", None),
    ("keepalives_count", None),
    ("tcp_user_timeout", None),
    ("sslmode", Some("PGSSLMODE")),
    ("sslrootcert", Some("PGSSLROOTCERT")),
    ("sslcert", Some("PGSSLCERT")),
    ("sslkey", Some("PGSSLKEY")),
    ("sslsni", Some("PGSSLSNI")),
    ("ssl_min_protocol_version", Some("PGSSLMINPROTOCOLVERSION")),
    ("ssl_max_protocol_version", Some("PGSSLMAXPROTOCOLVERSION")),
    // The driver reads these, and PGOPTIONS.
    ("options", None),
    ("statement-cache-capacity", None),
    // Some or all values of these are refused.
    ("channel_binding", Some("PGCHANNELBINDING")),
    ("require_auth", Some("PGREQUIREAUTH")),
    ("gssencmode", Some("PGGSSENCMODE")),
    ("sslcertmode", Some("PGSSLCERTMODE")),
    ("sslnegotiation", Some("PGSSLNEGOTIATION")),
    ("sslcrl", Some("PGSSLCRL")),
    ("sslcrldir", Some("PGSSLCRLDIR")),
    ("sslpassword", None),
    ("requirepeer", Some("PGREQUIREPEER")),
    ("service", Some("PGSERVICE")),
    ("replication", None),
    ("min_protocol_version", None),
    // These have no effect: cronlatch chooses the value, or never uses the feature.
    ("application_name", None),
    ("fallback_application_name", None),
    ("client_encoding", None),
    ("max_protocol_version", None),
    ("sslcompression", None),
    ("krbsrvname", None),
    ("gsslib", None),
    ("gssdelegation", None),
];

/// Older spellings that libpq accepts. They also have their own values.
const ALIASES: [(&str, &str); 2] = [("ssl", "sslmode"), ("requiressl", "sslmode")];

/// `options[NAME]` sets one server parameter.
pub(super) fn is_known(name: &str) -> bool {
    name.strip_prefix("options[").and_then(|name| name.strip_suffix(']')).is_some_and(url::is_harmless)
        || PARAMETERS.iter().any(|(known, _)| *known == name)
        || ALIASES.iter().any(|(alias, _)| *alias == name)
}

/// Suggests a replacement for a parameter that is misspelled or belongs to another driver.
pub(in crate::config) fn unknown_parameter_remedy(name: &str) -> String {
    let replacement = match name.to_ascii_lowercase().replace('_', "").as_str() {
        "pgbouncer" | "preparethreshold" | "preparedstatements" => "set `pooler = true` in [database]",
        "schema" | "currentschema" | "searchpath" => "set `schema = \"NAME\"` in [database]",
        "connectionlimit" | "pool" | "poolsize" | "poolmaxconns" => "set `max_connections` in [database]",
        "sslca" => "use `sslrootcert`",
        "targetservertype" => "use `target_session_attrs=read-write`",
        "timeout" | "logintimeout" => "use `connect_timeout=SECONDS`",
        "statementtimeout" => "use `options=-cstatement_timeout%3DMILLISECONDS`",
        "sslaccept" | "sslfactory" | "sslverify" => "use `sslmode=verify-full` to verify the server",
        "unixsock" | "unixsocket" | "socket" => "use `host=/DIRECTORY`, the directory that contains the socket",
        _ => match closest_match(name, PARAMETERS.iter().map(|(known, _)| *known)) {
            Some(near) => return format!("Did you mean `{near}`?"),
            None => return "Remove it. cronlatch accepts the connection parameters of libpq.".to_owned(),
        },
    };
    format!("Remove it and {replacement}.")
}

/// A value and where it was set. Not `Debug`, because the value may be a password or a private key.
#[derive(Clone)]
pub(crate) struct Parameter {
    pub(crate) value: String,
    /// For example "`sslmode` in `database.url`" or "PGSSLMODE".
    pub(crate) origin: String,
}

impl Parameter {
    pub(crate) fn new(value: String, origin: String) -> Self {
        Self { value, origin }
    }

    pub(super) fn invalid(&self, remedy: impl Into<String>) -> Diagnostic {
        Diagnostic::new(format!("{} has an invalid value", self.origin), remedy)
    }

    pub(super) fn keyword<T: Copy>(&self, choices: &[(&str, T)]) -> Result<T, Diagnostic> {
        choices.iter().find(|(name, _)| *name == self.value).map(|(_, value)| *value).ok_or_else(|| {
            let names: Vec<_> = choices.iter().map(|(name, _)| *name).collect();
            self.invalid(format!("use one of {}", names.join(", ")))
        })
    }
}

pub(super) struct Parameters<'a> {
    pub(super) setting: &'static str,
    /// By canonical name, in order. The last occurrence counts.
    in_url: Vec<(&'a str, Parameter)>,
    /// The query string's names and values as written.
    query: Vec<(&'a str, &'a str)>,
    environment: &'a Environment<'a>,
}

impl<'a> Parameters<'a> {
    pub(super) fn new(
        setting: &'static str,
        url: &'a str,
        environment: &'a Environment<'a>,
    ) -> Result<Self, Diagnostic> {
        let malformed =
            || Diagnostic::new(format!("`{setting}` is not a valid PostgreSQL URL"), "check its parameters");
        let parts = url.split_once("://").and_then(|(_, rest)| url::split(rest).ok()).ok_or_else(malformed)?;
        let (hosts, ports): (Vec<_>, Vec<_>) = parts.hosts.into_iter().unzip();
        let mut in_url = Vec::new();
        for (name, description, encoded) in [
            ("user", "user name", parts.user),
            ("password", "password", parts.password),
            ("host", "host", hosts.join(",").as_str()),
            ("port", "port", ports.join(",").as_str()),
            ("dbname", "database name", parts.database),
        ] {
            if !encoded.is_empty() {
                in_url.push((name, decode(encoded, format!("the {description} in `{setting}`"))?));
            }
        }
        for &(written, encoded) in &parts.query {
            let name = ALIASES.iter().find(|(alias, _)| *alias == written).map_or(written, |(_, name)| *name);
            let mut parameter = decode(encoded, format!("`{written}` in `{setting}`"))?;
            match written {
                "ssl" if encoded != "true" => return Err(parameter.invalid("use `sslmode` instead")),
                // libpq would let these weaken an earlier `sslmode`.
                "ssl" | "requiressl" if sets_verification(&parts.query) => continue,
                "ssl" => parameter.value = "require".to_owned(),
                "requiressl" => parameter.value = if encoded == "1" { "require" } else { "prefer" }.to_owned(),
                _ => {}
            }
            in_url.push((name, parameter));
        }
        // The server would repeat such a value in its error.
        let is_echoed = |name: &str| matches!(name, "user" | "dbname" | "host");
        if let Some((_, given)) =
            in_url.iter().find(|(name, given)| is_echoed(name) && given.value.contains("password="))
        {
            return Err(given.invalid("start the parameters with `?` and separate them with `&`"));
        }
        Ok(Self { setting, in_url, query: parts.query, environment })
    }

    pub(super) fn is_in_url(&self, name: &str) -> bool {
        self.in_url.iter().any(|(known, _)| *known == name)
    }

    /// An empty value in the URL overrides the variable too.
    pub(super) fn get(&self, name: &str) -> Option<Parameter> {
        let in_url = self.in_url.iter().rfind(|(known, _)| *known == name).map(|(_, parameter)| parameter.clone());
        in_url.or_else(|| self.variable(PARAMETERS.iter().find(|(known, _)| *known == name)?.1?))
    }

    pub(super) fn variable(&self, name: &str) -> Option<Parameter> {
        (self.environment)(name).map(|value| Parameter::new(value, name.to_owned()))
    }

    pub(super) fn non_empty(&self, name: &str) -> Option<Parameter> {
        self.get(name).filter(|parameter| !parameter.value.is_empty())
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        self.non_empty(name).map(|parameter| parameter.value)
    }

    pub(super) fn keyword<T: Copy>(&self, name: &str, choices: &[(&str, T)]) -> Result<Option<T>, Diagnostic> {
        self.non_empty(name).map(|parameter| parameter.keyword(choices)).transpose()
    }

    pub(super) fn integer(&self, name: &str) -> Result<Option<i32>, Diagnostic> {
        let parse =
            |given: Parameter| given.value.trim().parse().map_err(|_| given.invalid("use a number without a unit"));
        self.non_empty(name).map(parse).transpose()
    }

    /// Zero and negative values select the default.
    pub(super) fn positive(&self, name: &str) -> Result<Option<u32>, Diagnostic> {
        Ok(self.integer(name)?.filter(|value| *value > 0).map(i32::cast_unsigned))
    }

    pub(super) fn driver_query(&self) -> String {
        let pairs = self.query.iter().filter(|(name, _)| name.starts_with("options") || name.starts_with("statement"));
        // The driver decodes the query as a form, in which `+` is a space.
        pairs
            .map(|(name, value)| format!("{name}={}", value.replace('#', "%23").replace('+', "%2B")))
            .collect::<Vec<_>>()
            .join("&")
    }

    pub(super) fn warning(&self) -> Option<Diagnostic> {
        self.query.iter().find(|(name, _)| *name == "ssl" && !sets_verification(&self.query)).map(|_| {
            let message = "`ssl=true` encrypts the connection but, unlike in JDBC, need not verify the server";
            Diagnostic::new(
                message,
                "replace it with `sslmode=require`, which means the same, or `sslmode=verify-full`",
            )
        })
    }
}

fn sets_verification(query: &[(&str, &str)]) -> bool {
    query.iter().any(|(name, value)| *name == "sslmode" && value.starts_with("verify"))
}

/// Unlike in libpq, a `%` that starts no escape stands for itself.
fn decode(encoded: &str, origin: String) -> Result<Parameter, Diagnostic> {
    match percent_decode_str(encoded).decode_utf8() {
        Ok(value) if !value.contains('\0') => Ok(Parameter::new(value.into_owned(), origin)),
        _ => Err(Diagnostic::new(format!("{origin} has an invalid percent-encoding"), "write a percent sign as %25")),
    }
}
