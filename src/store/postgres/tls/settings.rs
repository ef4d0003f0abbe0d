//! Resolves the TLS settings from the URL, then the environment, then libpq's defaults. Opens no certificate files.

use std::path::PathBuf;

use nix::unistd::{User, geteuid};
use url::{Url, form_urlencoded};

/// Looks up an environment variable.
type Environment<'a> = dyn Fn(&str) -> Option<String> + 'a;

/// `sslmode`, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

const MODES: [(&str, Mode); 6] = [
    ("disable", Mode::Disable),
    ("allow", Mode::Allow),
    ("prefer", Mode::Prefer),
    ("require", Mode::Require),
    ("verify-ca", Mode::VerifyCa),
    ("verify-full", Mode::VerifyFull),
];

/// A value and where it was set. Not `Debug`, because the value may be a private key.
pub(super) struct Parameter {
    pub(super) value: String,
    /// For example "`sslmode` in `database.url`" or "PGSSLMODE".
    pub(super) origin: String,
}

pub(crate) struct Settings {
    /// The configuration key of the URL.
    pub(super) setting: &'static str,
    pub(crate) mode: Mode,
    pub(crate) mode_origin: String,
    mode_is_in_url: bool,
    /// The name that the certificate must have. It differs from the address when `hostaddr` is set.
    pub(super) host: Option<String>,
    pub(super) root_certificate: Option<Parameter>,
    pub(super) client_certificate: Option<Parameter>,
    pub(super) client_key: Option<Parameter>,
    /// The variable that names a certificate revocation list, if one is set.
    pub(super) revocation_variable: Option<&'static str>,
    home: Option<PathBuf>,
    pub(super) sends_client_certificate: bool,
    pub(super) sends_sni: bool,
    pub(super) requires_tls13: bool,
}

impl Settings {
    /// Errors never quote a value: a mistyped URL can put the password in any of them.
    pub(crate) fn resolve(setting: &'static str, url: &Url, environment: &Environment<'_>) -> Result<Self, String> {
        // libpq does not decode `+` as a space.
        let query = url.query().unwrap_or_default().replace('+', "%2B");
        let in_url = |names: &[&str]| {
            let pairs = form_urlencoded::parse(query.as_bytes());
            let (name, value) = pairs.filter(|(name, _)| names.contains(&name.as_ref())).last()?;
            Some(Parameter { value: value.into_owned(), origin: format!("`{name}` in `{setting}`") })
        };
        let in_environment = |name: &str| environment(name).map(|value| Parameter { value, origin: name.to_owned() });
        // An empty value in the URL overrides the variable and selects the default file.
        let file = |names: &[&str], variable| {
            in_url(names).or_else(|| in_environment(variable)).filter(|file| !file.value.is_empty())
        };
        let non_empty = |name: &str| environment(name).filter(|value| !value.is_empty());

        let root_certificate = file(&["sslrootcert", "ssl-root-cert", "ssl-ca"], "PGSSLROOTCERT");
        let mode = in_url(&["sslmode", "ssl-mode"]);
        let mode_is_in_url = mode.is_some();
        let mode = mode.or_else(|| in_environment("PGSSLMODE")).or_else(|| {
            let legacy = in_environment("PGREQUIRESSL").filter(|legacy| legacy.value.starts_with('1'))?;
            Some(Parameter { value: "require".to_owned(), ..legacy })
        });
        let (mode, mode_origin) = resolve_mode(mode, root_certificate.as_ref())?;
        let host = in_url(&["host"]).map(|host| host.value).or_else(|| url.host_str().map(str::to_owned));
        Ok(Self {
            setting,
            mode,
            mode_origin,
            mode_is_in_url,
            host: host.or_else(|| non_empty("PGHOST")).map(|host| host.trim_matches(['[', ']']).to_owned()),
            root_certificate,
            client_certificate: file(&["sslcert", "ssl-cert"], "PGSSLCERT"),
            client_key: file(&["sslkey", "ssl-key"], "PGSSLKEY"),
            revocation_variable: ["PGSSLCRL", "PGSSLCRLDIR"].into_iter().find(|name| non_empty(name).is_some()),
            home: non_empty("HOME").map(PathBuf::from),
            sends_client_certificate: environment("PGSSLCERTMODE").is_none_or(|mode| mode != "disable"),
            sends_sni: environment("PGSSLSNI").is_none_or(|sni| sni.starts_with('1')),
            requires_tls13: requires_tls13(non_empty("PGSSLMINPROTOCOLVERSION"))?,
        })
    }

    /// Refuses variables that make libpq demand a protection that is not implemented here.
    pub(crate) fn refuse_unsupported(&self, is_unix_socket: bool, environment: &Environment<'_>) -> Result<(), String> {
        // A variable, whether it applies to this connection, and the values that demand nothing.
        let variables: [(&str, bool, &[&str]); 7] = [
            ("PGCHANNELBINDING", true, &["disable", "prefer"]),
            ("PGGSSENCMODE", true, &["disable", "prefer"]),
            ("PGSSLCERTMODE", true, &["disable", "allow"]),
            ("PGREQUIREAUTH", true, &[]),
            ("PGREQUIREPEER", is_unix_socket, &[]),
            // With a weak mode, ignoring `direct` could send plain text.
            ("PGSSLNEGOTIATION", self.mode < Mode::Require, &["postgres"]),
            // The service file may set sslmode.
            ("PGSERVICE", !is_unix_socket && !self.mode_is_in_url, &[]),
        ];
        for (name, applies, harmless) in variables {
            if applies && environment(name).is_some_and(|value| !value.is_empty() && !harmless.contains(&&*value)) {
                let alternatives: String = harmless.iter().map(|value| format!(", or set it to `{value}`")).collect();
                return Err(format!(
                    "cronlatch does not support this value of {name}, and ignoring it could weaken the connection to \
                     `{}`; unset it{alternatives}",
                    self.setting
                ));
            }
        }
        Ok(())
    }

    /// A file in `~/.postgresql`. Without `HOME` this asks the name service, which may block.
    pub(super) fn default_file(&self, name: &str) -> Option<Parameter> {
        let home = self.home.clone().or_else(|| Some(User::from_uid(geteuid()).ok()??.dir))?;
        let value = home.join(".postgresql").join(name).to_string_lossy().into_owned();
        Some(Parameter { value, origin: format!("~/.postgresql/{name}") })
    }
}

fn resolve_mode(given: Option<Parameter>, root: Option<&Parameter>) -> Result<(Mode, String), String> {
    let system = root.filter(|root| root.value == "system");
    let Some(Parameter { value, origin }) = given else {
        return Ok(system.map_or((Mode::Prefer, "sslmode".to_owned()), |root| (Mode::VerifyFull, root.origin.clone())));
    };
    let Some((_, mode)) = MODES.into_iter().find(|(name, _)| *name == value) else {
        return Err(format!("{origin} has an invalid value; use one of {}", MODES.map(|(name, _)| name).join(", ")));
    };
    match system {
        // Anyone can obtain a certificate from a public authority, so only the name check gives it a meaning.
        Some(root) if mode != Mode::VerifyFull => {
            Err(format!("{origin} is too weak when {} is \"system\"; use `verify-full`", root.origin))
        }
        _ => Ok((mode, origin)),
    }
}

fn requires_tls13(minimum: Option<String>) -> Result<bool, String> {
    match minimum.map(|version| version.to_ascii_lowercase()).as_deref() {
        None | Some("tlsv1" | "tlsv1.1" | "tlsv1.2") => Ok(false),
        Some("tlsv1.3") => Ok(true),
        Some(_) => Err("PGSSLMINPROTOCOLVERSION has an invalid value; use TLSv1.2 or TLSv1.3".to_owned()),
    }
}
