//! The TLS settings. Opens no certificate files.

use std::path::{Path, PathBuf};

use nix::unistd::{User, geteuid};

use super::Diagnostic;
use super::parameters::{Parameter, Parameters};

/// `sslmode`, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TlsMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

const MODES: [(&str, TlsMode); 6] = [
    ("disable", TlsMode::Disable),
    ("allow", TlsMode::Allow),
    ("prefer", TlsMode::Prefer),
    ("require", TlsMode::Require),
    ("verify-ca", TlsMode::VerifyCa),
    ("verify-full", TlsMode::VerifyFull),
];

#[derive(Clone)]
pub(crate) struct TlsSettings {
    /// The configuration key of the URL.
    pub(crate) setting: &'static str,
    pub(crate) mode: TlsMode,
    pub(crate) mode_origin: String,
    pub(crate) root_certificate: Option<Parameter>,
    pub(crate) client_certificate: Option<Parameter>,
    pub(crate) client_key: Option<Parameter>,
    /// Where a certificate revocation list is named, if one is.
    revocation_origin: Option<String>,
    home: Option<PathBuf>,
    pub(crate) sends_client_certificate: bool,
    pub(crate) sends_sni: bool,
    /// Where TLS 1.3 is required, if it is.
    pub(crate) tls13_origin: Option<String>,
    pub(crate) allows_tls13: bool,
}

impl TlsSettings {
    pub(super) fn resolve(parameters: &Parameters<'_>) -> Result<Self, Diagnostic> {
        let root_certificate = parameters.non_empty("sslrootcert");
        let mode = parameters.get("sslmode").or_else(|| {
            let legacy = parameters.variable("PGREQUIRESSL").filter(|legacy| legacy.value.starts_with('1'))?;
            Some(Parameter::new("require".to_owned(), legacy.origin))
        });
        let (mode, mode_origin) = resolve_mode(mode, root_certificate.as_ref())?;
        let (tls13_origin, allows_tls13) = resolve_versions(parameters)?;
        let revocation_list = parameters.non_empty("sslcrl").or_else(|| parameters.non_empty("sslcrldir"));
        let settings = Self {
            setting: parameters.setting,
            mode,
            mode_origin,
            root_certificate,
            client_certificate: parameters.non_empty("sslcert"),
            client_key: parameters.non_empty("sslkey"),
            revocation_origin: revocation_list.map(|list| list.origin),
            home: parameters.variable("HOME").filter(|home| !home.value.is_empty()).map(|home| home.value.into()),
            sends_client_certificate: parameters.get("sslcertmode").is_none_or(|mode| mode.value != "disable"),
            sends_sni: parameters.get("sslsni").is_none_or(|sni| sni.value.starts_with('1')),
            tls13_origin,
            allows_tls13,
        };
        if parameters.is_in_url("sslcrl") || parameters.is_in_url("sslcrldir") {
            settings.refuse_revocation_lists()?;
        }
        Ok(settings)
    }

    /// Ignoring a revocation list would accept certificates that libpq rejects. This may block.
    pub(crate) fn refuse_revocation_lists(&self) -> Result<(), Diagnostic> {
        let default = || Some(self.default_file("root.crl").filter(|file| PathBuf::from(&file.value).exists())?.origin);
        let Some(origin) = self.revocation_origin.clone().or_else(default) else { return Ok(()) };
        let remedy = format!("remove {origin} to connect without one");
        Err(Diagnostic::new("cronlatch does not support certificate revocation lists", remedy))
    }

    /// Warns if the named root certificate is missing, because `require` then verifies nothing. This may block.
    pub(super) fn warning(&self) -> Option<Diagnostic> {
        let root = self.root_certificate.as_ref().filter(|root| self.mode == TlsMode::Require && !root.exists())?;
        let message = format!(
            "the file named by {} does not exist or is inaccessible, so the server is not verified",
            root.origin
        );
        Some(Diagnostic::new(
            message,
            "correct the path, and use `sslmode=verify-full` to make a missing file an error",
        ))
    }

    /// The home directory. Without `HOME` this asks the name service, which may block.
    pub(crate) fn home(&self) -> Option<PathBuf> {
        self.home.clone().or_else(|| Some(User::from_uid(geteuid()).ok()??.dir))
    }

    /// A file in `~/.postgresql`. This may block.
    pub(crate) fn default_file(&self, name: &str) -> Option<Parameter> {
        let value = self.home()?.join(".postgresql").join(name).to_string_lossy().into_owned();
        Some(Parameter::new(value, format!("~/.postgresql/{name}")))
    }
}

impl Parameter {
    /// sqlx accepts PEM text in place of a path, and existing installations may rely on that.
    pub(crate) fn is_inline(&self) -> bool {
        self.value.contains("-----BEGIN")
    }

    pub(crate) fn exists(&self) -> bool {
        self.is_inline() || Path::new(&self.value).exists()
    }
}

fn resolve_mode(given: Option<Parameter>, root: Option<&Parameter>) -> Result<(TlsMode, String), Diagnostic> {
    let system = root.filter(|root| root.value == "system");
    let Some(given) = given else {
        let default = (TlsMode::Prefer, "sslmode".to_owned());
        return Ok(system.map_or(default, |root| (TlsMode::VerifyFull, root.origin.clone())));
    };
    let mode = given.keyword(&MODES)?;
    match system {
        // Anyone can obtain a certificate from a public authority, so only the name check gives it a meaning.
        Some(root) if mode != TlsMode::VerifyFull => {
            let message = format!("{} is too weak when {} is \"system\"", given.origin, root.origin);
            Err(Diagnostic::new(message, "use `verify-full`"))
        }
        _ => Ok((mode, given.origin)),
    }
}

/// Returns where TLS 1.3 is required, and whether it is allowed. Versions before 1.2 are never used.
fn resolve_versions(parameters: &Parameters<'_>) -> Result<(Option<String>, bool), Diagnostic> {
    const REMEDY: &str = "use TLSv1.2 or TLSv1.3";
    let is_tls13 = |given: &Parameter, older: &[&str]| match given.value.to_ascii_lowercase().as_str() {
        "tlsv1.3" => Ok(true),
        version if older.contains(&version) => Ok(false),
        _ => Err(given.invalid(REMEDY)),
    };
    let minimum = match parameters.non_empty("ssl_min_protocol_version") {
        Some(given) if is_tls13(&given, &["tlsv1", "tlsv1.1", "tlsv1.2"])? => Some(given.origin),
        _ => None,
    };
    match (parameters.non_empty("ssl_max_protocol_version"), minimum) {
        (Some(maximum), minimum) if !is_tls13(&maximum, &["tlsv1.2"])? => match minimum {
            Some(minimum) => {
                Err(Diagnostic::new(format!("{} is below {minimum}", maximum.origin), "remove one of them"))
            }
            None => Ok((None, false)),
        },
        (_, minimum) => Ok((minimum, true)),
    }
}
