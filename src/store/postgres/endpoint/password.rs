//! Finds the password for each new connection, so that it can be rotated without a restart.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use sqlx::postgres::PgConnectOptions;

use crate::config::libpq::{Address, ConnectionSettings, Server, TlsSettings};
use crate::config::read_password;
use crate::text::{self, Text};

/// After this time the previous password is used, because the file may be on a file system that hangs.
const READ_TIMEOUT: Duration = Duration::from_millis(250);

const MAX_PASSFILE_BYTES: u64 = 1024 * 1024;

/// Not `Debug`.
#[derive(Clone)]
pub(super) struct Password {
    /// Empty if there is none.
    pub(super) value: String,
    /// What to do if the server rejects it.
    pub(super) advice: String,
}

impl Password {
    fn new(value: String, origin: &str) -> Self {
        Self { value, advice: format!("correct {origin}") }
    }
}

pub(super) struct Passwords {
    source: Source,
    /// Held by the thread that reads a file, so that a file system that hangs blocks only one.
    reading: Arc<tokio::sync::Mutex<()>>,
}

enum Source {
    Fixed(Password),
    /// `database.password_file`, and the last password that it held.
    File(PathBuf, Mutex<String>),
    /// `passfile`, and the settings that locate the home directory.
    Pgpass(Option<PathBuf>, Box<TlsSettings>),
}

impl Passwords {
    pub(super) fn new(settings: &ConnectionSettings, given: Option<&str>, file: Option<PathBuf>) -> Self {
        let source = match (file, given, settings.password.clone()) {
            (Some(file), ..) => Source::File(file, Mutex::new(given.unwrap_or_default().to_owned())),
            (None, Some(given), _) => Source::Fixed(Password::new(given.to_owned(), "the password")),
            (None, None, Some(found)) => Source::Fixed(Password::new(found.value, &found.origin)),
            (None, None, None) => Source::Pgpass(settings.passfile.clone(), Box::new(settings.tls.clone())),
        };
        Self { source, reading: Arc::default() }
    }

    pub(super) async fn get(&self, server: &Server, options: &PgConnectOptions) -> Password {
        match &self.source {
            Source::Fixed(password) => password.clone(),
            Source::File(path, last) => self.read_file(path, last).await,
            Source::Pgpass(passfile, tls) => {
                let (passfile, tls, server, options) = (passfile.clone(), tls.clone(), server.clone(), options.clone());
                let found = self.blocking(move || {
                    let mut files = passfile.into_iter().chain(tls.home().map(|home| home.join(".pgpass")));
                    files.find_map(|file| Some((find_entry(read_passfile(&file)?.as_str(), &server, &options)?, file)))
                });
                match found.await.flatten() {
                    Some((value, file)) => Password::new(value, &format!("the password in {}", file.display())),
                    None => {
                        let advice = "no password is configured; set `database.password_file`, or add a line to a \
                                      `.pgpass` file of mode 0600";
                        Password { value: String::new(), advice: advice.to_owned() }
                    }
                }
            }
        }
    }

    /// A file that is being replaced may be missing or empty for a moment, so a failure keeps the last password.
    async fn read_file(&self, path: &Path, last: &Mutex<String>) -> Password {
        let origin = format!("the password in {} (`database.password_file`)", path.display());
        let owned = path.to_owned();
        let cause = match tokio::time::timeout(READ_TIMEOUT, self.blocking(move || read_password(&owned))).await {
            Ok(Some(Ok(value))) => {
                last.lock().clone_from(&value);
                let mut password = Password::new(value, &origin);
                if path.starts_with("/run/credentials") {
                    password.advice += " by updating the source of this systemd credential and restarting the service";
                }
                return password;
            }
            Ok(Some(Err(error))) => format!("{error} {}", error.remedy(path)),
            Ok(None) | Err(_) => "Reading the file timed out.".to_owned(),
        };
        let advice = format!("the previous password was sent, because {origin} is unusable: {cause}");
        Password { value: last.lock().clone(), advice }
    }

    /// Returns `None` if the runtime is shutting down.
    async fn blocking<T: Send + 'static>(&self, read: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let turn = self.reading.clone().lock_owned().await;
        tokio::task::spawn_blocking(move || (read(), turn).0).await.ok()
    }
}

/// As in libpq, a file that others can access is ignored.
fn read_passfile(path: &Path) -> Option<Text> {
    let (file, _) = text::open_regular(path).ok().filter(|(_, metadata)| metadata.mode() & 0o077 == 0)?;
    Text::read(file, MAX_PASSFILE_BYTES).ok()
}

/// Returns the password of the first matching `HOST:PORT:DATABASE:USER:PASSWORD` line.
fn find_entry(text: &str, server: &Server, options: &PgConnectOptions) -> Option<String> {
    let mut hosts: Vec<_> = server.host.iter().cloned().collect();
    match server.address() {
        Address::Tcp(host) => hosts.push(host),
        Address::Socket(directory) => hosts.extend([directory, "localhost".to_owned()]),
    }
    let port = server.port.to_string();
    let others = [port.as_str(), options.get_database().unwrap_or_default(), options.get_username()];
    text.lines().filter(|line| !line.starts_with('#')).find_map(|line| {
        let fields = split_fields(line);
        let [host, port, database, user, password @ ..] = fields.as_slice() else { return None };
        let matches = (host == "*" || hosts.contains(host))
            && [port, database, user].into_iter().zip(others).all(|(field, wanted)| field == "*" || field == wanted);
        // Unlike in libpq, an unescaped colon is part of the password.
        (matches && !password.is_empty()).then(|| password.join(":"))
    })
}

fn split_fields(line: &str) -> Vec<String> {
    let (mut fields, mut field, mut characters) = (Vec::new(), String::new(), line.chars());
    while let Some(character) = characters.next() {
        match character {
            ':' => fields.push(std::mem::take(&mut field)),
            '\\' => field.push(characters.next().unwrap_or('\\')),
            _ => field.push(character),
        }
    }
    fields.push(field);
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matching_line_of_pgpass_gives_the_password() {
        let text =
            "#a:*:*:*:comment\na:1:d:other:no\na:1:d\na:1:d:u:first\n\\:\\:1:*:*:*:x\\:y\\\\\nlocalhost:*:*:u:local\n";
        let options = PgConnectOptions::new_without_pgpass().username("u").database("d");
        let find =
            |host: &str, port| find_entry(text, &Server { host: Some(host.into()), hostaddr: None, port }, &options);
        assert_eq!(find("a", 1).as_deref(), Some("first"));
        assert_eq!(find("a", 2), None);
        assert_eq!(find("::1", 2).as_deref(), Some("x:y\\"));
        assert_eq!(find("/run/postgresql", 2).as_deref(), Some("local"));
    }
}
