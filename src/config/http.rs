//! Parses the `[http]` table.

mod public_url;
pub(crate) mod tokens;

use std::net::SocketAddr;
use std::path::PathBuf;

use super::document::{Field, InvalidValue, Section, Value};
use super::problem::Problem;
use super::settings::{HttpSettings, Listen};
pub(crate) use public_url::PublicUrl;

/// One for requests and one for heartbeats.
const MIN_CONNECTIONS: u32 = 2;
const MAX_CONNECTIONS: u32 = 100;

/// The parts of `[http]` that are not in [`HttpSettings`].
#[derive(Debug, Default)]
pub struct HttpKeys {
    /// `check` inspects the file.
    pub token_file: Field<PathBuf>,
    pub public_url: Option<PublicUrl>,
    /// What `check` reports about access through the proxy.
    pub warning: Option<Problem>,
    /// Whether `listen` is set, even to an invalid value.
    pub listens: bool,
}

/// The settings are `None` without `listen`.
pub fn read(section: &mut Section<'_>) -> (Option<HttpSettings>, HttpKeys) {
    let public_url = section.field("public_url", PublicUrl::read);
    let listen = section.field("listen", read_listen);
    let token_file = section.field("token_file", Value::absolute_path);
    let writers = section.field("writers", |value| value.list_of(Value::string));
    let max_connections = section.field("max_connections", |value| value.integer(MIN_CONNECTIONS..=MAX_CONNECTIONS));
    if let Some(located) = listen.located()
        && let Listen::Tcp(address) = &located.value
        && !address.ip().is_loopback()
        && token_file.is_absent()
    {
        let remedy = "Set `token_file = \"/etc/cronlatch/http-token\"` in [http], or listen on `127.0.0.1`.";
        let message = "Other machines could connect to this address without authentication.";
        section.push(located.location.problem(message, remedy).cross_key());
    }
    if let Some(located) = writers.located()
        && matches!(listen.value(), Some(Listen::Tcp(_)))
    {
        let remedy = "Remove it, or set `listen = \"unix:/run/cronlatch/http.sock\"`.";
        section.push(located.location.problem("This key applies only to a Unix socket.", remedy).cross_key());
    }
    let unused_writers = writers.located().filter(|located| !located.value.is_empty());
    let unused_writers = unused_writers.filter(|_| public_url.located().is_some() && !token_file.is_absent());
    let unused_writers = unused_writers.map(|located| {
        let message = "This key has no effect: with both `public_url` and `token_file`, every client needs a token.";
        located.location.problem(message, "Remove it, and give these users a `write` token.")
    });
    let settings = listen.value().map(|listen| HttpSettings {
        listen,
        token_file: token_file.value(),
        writers: writers.value_or(Vec::new()).into_iter().collect(),
        max_connections: max_connections.value_or(MIN_CONNECTIONS),
    });
    let warning = public_url.located().zip(settings.as_ref().filter(|_| token_file.is_absent()));
    let warning = warning.map(|(located, settings)| {
        let message = match settings.listen {
            Listen::Tcp(_) => "Without `token_file`, anyone who can open this URL can see the jobs and their history.",
            Listen::Unix(_) => {
                "Without `token_file`, anyone who can open this URL has the access of the proxy's user. That is write \
                 access if it is root, the daemon's user or in `writers`."
            }
        };
        located.location.problem(message, "Set `token_file` in [http], unless the proxy authenticates its clients.")
    });
    let (warning, listens) = (warning.or(unused_writers), !listen.is_absent());
    (settings, HttpKeys { token_file, public_url: public_url.value(), warning, listens })
}

fn read_listen(value: &Value<'_>) -> Result<Listen, InvalidValue> {
    const REMEDY: &str = "Use `listen = \"127.0.0.1:8470\"` or `listen = \"unix:/run/cronlatch/http.sock\"`.";
    // `sun_path` holds 108 bytes including the NUL; see unix(7).
    const MAX_PATH_BYTES: usize = 107;
    let text = value.c_string()?;
    let Some(path) = text.strip_prefix("unix:") else {
        let address = text.parse::<SocketAddr>();
        return address
            .map(Listen::Tcp)
            .map_err(|_| value.reject("Expected an IP address with a port, or a Unix socket.", REMEDY));
    };
    if !path.starts_with('/') {
        return Err(value.reject("The socket path must be absolute.", REMEDY));
    }
    if path.len() > MAX_PATH_BYTES {
        let message = format!("The socket path is longer than {MAX_PATH_BYTES} bytes.");
        return Err(value.reject(message, "Use a shorter path."));
    }
    Ok(Listen::Unix(PathBuf::from(path)))
}
