//! Selects the secrets among a job's variables, and masks them in its output.
//!
//! A secret is recognized as it is, percent-encoded and as `set -x` quotes it, but not if it is otherwise transformed.

mod forms;
mod names;

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use aho_corasick::{AhoCorasick, Input, MatchKind};
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize};

pub(crate) use self::names::has_secret_name;

/// Shown instead of a secret.
pub(crate) const MASK: &str = "********";

/// Masking a shorter value, such as `true` or `5432`, would garble the output and thereby reveal it.
const MIN_CHARS: usize = 6;

/// A longer value, such as a certificate, does not appear in a URL and has nothing that a shell would escape.
const MAX_ENCODED_BYTES: usize = 4096;

/// What URL encoders replace: all but the unreserved characters, as in a query; the same except for `/`, as in Python's
/// `quote`; what JavaScript's `encodeURIComponent` does; and only what no URL can contain, as in Python's requests.
const IN_QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const IN_PATH: &AsciiSet = &IN_QUERY.remove(b'/');
const IN_COMPONENT: &AsciiSet = &IN_QUERY.remove(b'!').remove(b'*').remove(b'\'').remove(b'(').remove(b')');
const IN_URL: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'%')
    .add(b'<')
    .add(b'>')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');

/// The `mask` key, unless it has its default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Masking {
    Off,
    /// The values of these variables are masked too.
    Also(BTreeSet<String>),
}

/// Returns the texts that are masked because of a variable. Each line of a value also counts by itself, because programs
/// indent lines and change their endings.
pub(crate) fn secrets_in(masking: Option<&Masking>, name: &str, value: &str) -> Vec<String> {
    let is_listed = match masking {
        Some(Masking::Off) => return Vec::new(),
        Some(Masking::Also(names)) => names.iter().any(|listed| is_named(name, listed)),
        None => false,
    };
    let mut found = forms::secrets_in(value);
    let identifies_run = name.starts_with("CRONLATCH_") && !name.starts_with("CRONLATCH_PARAM_");
    if is_listed || !identifies_run && has_secret_name(name) && !is_location(name, value) {
        found.extend(value.lines().chain([value]).map(|text| text.trim().to_owned()));
    }
    found.retain(|text| text.chars().count() >= MIN_CHARS);
    found
}

/// Whether an entry of `mask` means this variable. Case does not matter, and a parameter can be listed by its own name.
pub(crate) fn is_named(variable: &str, listed: &str) -> bool {
    let is_listed = |name: &str| name.eq_ignore_ascii_case(listed);
    is_listed(variable) || variable.strip_prefix("CRONLATCH_PARAM_").is_some_and(is_listed)
}

/// Returns how bash prints `text`: between `'` and `'`, between `$'` and `'` in the C locale, split into words by an
/// unquoted expansion, and between `"` and `"`.
fn shell_quoted(text: &str) -> [String; 4] {
    let in_quotes = |text: &str| text.replace('\'', r"'\''");
    let words = text.split_whitespace().map(|word| match word.contains(|c| r#"'"\|&;()<>!{}*[?]^$`"#.contains(c)) {
        true => format!("'{}'", in_quotes(word)),
        false => word.to_owned(),
    });
    let split = Vec::from_iter(words).join(" ");
    let declared =
        ['\\', '"', '$', '`'].into_iter().fold(text.to_owned(), |text, c| text.replace(c, &format!("\\{c}")));
    let escaped = text.bytes().map(|byte| match byte {
        b'\t' | b'\r' | b'\'' | b'\\' => byte.escape_ascii().to_string(),
        b' '..=b'~' => char::from(byte).to_string(),
        _ => format!("\\{byte:03o}"),
    });
    [in_quotes(text), escaped.collect(), split.trim_matches('\'').to_owned(), declared]
}

/// Returns the ways to write `text` in a URL, which the errors of HTTP clients quote.
fn percent_encoded(text: &str) -> impl Iterator<Item = String> {
    let encoded = [IN_QUERY, IN_PATH, IN_COMPONENT, IN_URL].map(|set| utf8_percent_encode(text, set).to_string());
    let lower_case = utf8_percent_encode(text, IN_QUERY)
        .map(|part| if part.starts_with('%') { part.to_lowercase() } else { part.to_owned() });
    encoded.into_iter().chain([lower_case.collect::<String>()]).flat_map(|text| [text.replace("%20", "+"), text])
}

/// Whether a variable only says where to find a secret or a service, as `PGPASSFILE` and `AUTH_HOST` do.
fn is_location(name: &str, value: &str) -> bool {
    let name = name.to_uppercase();
    let names_a_path = ["FILE", "PATH", "DIR", "SOCK"].iter().any(|end| name.ends_with(end));
    name.ends_with("_HOST") || names_a_path && value.starts_with('/')
}

/// Returns the name of a program for messages and records. Unless the file exists, the name may be a whole command line
/// with its password, so only its first word is shown.
pub(crate) fn shown_program(program: &Path) -> String {
    let name = program.to_string_lossy();
    match name.split_once(|c: char| c.is_whitespace() || matches!(c, '=' | ':')).filter(|_| !program.exists()) {
        Some((first, _)) => format!("{first} ..."),
        None => name.into_owned(),
    }
}

/// The texts to mask. The `Debug` output omits them.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(from = "BTreeSet<String>", into = "BTreeSet<String>")]
pub(crate) struct Secrets {
    texts: BTreeSet<String>,
    /// `None` if there are no texts.
    matcher: Option<AhoCorasick>,
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").field("count", &self.texts.len()).finish_non_exhaustive()
    }
}

impl From<BTreeSet<String>> for Secrets {
    fn from(texts: BTreeSet<String>) -> Self {
        let build = || AhoCorasick::builder().match_kind(MatchKind::LeftmostLongest).build(&texts);
        let matcher = (!texts.is_empty()).then(|| build().expect("an environment is far below the matcher's limits"));
        Self { texts, matcher }
    }
}

impl From<Secrets> for BTreeSet<String> {
    fn from(secrets: Secrets) -> Self {
        secrets.texts
    }
}

impl Secrets {
    /// Adds the secrets among these variables.
    pub(crate) fn add(&mut self, masking: Option<&Masking>, variables: &[(String, String)]) {
        let mut found = BTreeSet::new();
        for (name, value) in variables {
            for text in secrets_in(masking, name, value) {
                if value.len() <= MAX_ENCODED_BYTES {
                    let variants = percent_encoded(&text).chain(shell_quoted(&text));
                    found.extend(variants.filter(|variant| variant.len() >= MIN_CHARS));
                }
                found.insert(text);
            }
        }
        found.retain(|text| !self.texts.contains(text));
        if !found.is_empty() {
            found.append(&mut self.texts);
            *self = found.into();
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.texts.is_empty()
    }

    /// Masks the secrets in `bytes[from..]`. Returns the length of the part of `bytes` that is final. Unless the stream
    /// `has_ended`, the rest is the start of a possible secret, and the next call must continue from there.
    pub(crate) fn mask(&self, bytes: &mut Vec<u8>, from: usize, has_ended: bool) -> usize {
        let Some(matcher) = &self.matcher else { return bytes.len() };
        let undecided_from = |at: usize| if has_ended { bytes.len() } else { self.first_open_match(bytes, at) };
        let (mut masked, mut copied, mut undecided) = (Vec::new(), from, undecided_from(from));
        for found in matcher.find_iter(Input::new(bytes.as_slice()).range(from..)) {
            if found.start() >= undecided {
                break;
            }
            masked.extend_from_slice(&bytes[copied..found.start()]);
            masked.extend_from_slice(MASK.as_bytes());
            copied = found.end();
            if copied > undecided {
                undecided = undecided_from(copied);
            }
        }
        let held_back = bytes.len() - undecided;
        if copied > from {
            bytes.splice(from..copied, masked);
        }
        bytes.len() - held_back
    }

    /// Returns the first position from `from` on at which `bytes` ends with an incomplete secret, or else its length.
    fn first_open_match(&self, bytes: &[u8], from: usize) -> usize {
        let start_of = |secret: &String| {
            let (secret, earliest) = (secret.as_bytes(), from.max((bytes.len() + 1).saturating_sub(secret.len())));
            (earliest..bytes.len()).find(|at| secret.first() == Some(&bytes[*at]) && secret.starts_with(&bytes[*at..]))
        };
        self.texts.iter().filter_map(start_of).min().unwrap_or(bytes.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets(masking: Option<&Masking>, variables: &[(&str, &str)]) -> Secrets {
        let mut secrets = Secrets::default();
        secrets
            .add(masking, &Vec::from_iter(variables.iter().map(|(name, value)| (name.to_string(), value.to_string()))));
        secrets
    }

    /// Masks a stream that arrives in these pieces.
    fn masked(secrets: &Secrets, pieces: &[&str]) -> String {
        let (mut bytes, mut done) = (Vec::new(), 0);
        for piece in pieces {
            bytes.extend_from_slice(piece.as_bytes());
            let before = bytes[..done].to_vec();
            done = secrets.mask(&mut bytes, done, false);
            assert!(bytes[..done].starts_with(&before), "a final part has changed");
        }
        assert_eq!(secrets.mask(&mut bytes, done, true), bytes.len());
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn selects_secret_names_and_passwords_but_not_paths_hosts_or_short_values() {
        let variables = [
            ("db_password", "hunter2!"),
            ("MYSQL_PWD", "swordfish"),
            ("AWS_SECRET_ACCESS_KEY", "/starts+with/a/slash"),
            ("DATABASE_URL", "postgres://app:p%40ssword@db.internal/app"),
            ("CONNINFO", "host=db password=letmein1"),
            ("CRONLATCH_PARAM_TOKEN", "from-a-trigger"),
            ("QUOTED", "host=db password = 'two words' user=app"),
            ("ODBC", "Server=db;Pwd=odbc-word;"),
            ("REMOTE", "https://token-0123456789abcdef@git.internal/app"),
            ("HTTP_AUTHORIZATION", "Bearer 123"),
            ("GIT_AUTHOR_NAME", "backup"),
            ("PGPASSFILE", "/etc/app/pgpass"),
            ("AUTH_HOST", "login.internal"),
            ("DATA_DIR", "/srv/data"),
            ("API_URL", "https://api.internal:8443/users/a@b"),
            ("USE_AUTH", "false"),
            ("CRONLATCH_FENCING_TOKEN", "1234567"),
        ];
        let expected = [
            "/starts+with/a/slash",
            "Bearer 123",
            "from-a-trigger",
            "hunter2!",
            "letmein1",
            "odbc-word",
            "p%40ssword",
            "p@ssword",
            "swordfish",
            "token-0123456789abcdef",
            "two words",
        ];
        let found: BTreeSet<_> = variables.iter().flat_map(|(name, value)| secrets_in(None, name, value)).collect();
        assert_eq!(Vec::from_iter(found), expected);
        assert!(secrets(Some(&Masking::Off), &variables).is_empty());
        let also = secrets(Some(&Masking::Also(["DATA_DIR".to_owned()].into())), &variables);
        assert!(also.texts.contains("/srv/data") && also.texts.contains("hunter2!"));
        assert!(!format!("{also:?}").contains("hunter"));
    }

    #[test]
    fn an_entry_of_mask_matches_in_any_case_and_names_a_parameter() {
        let listed = Masking::Also(["account".to_owned()].into());
        for name in ["ACCOUNT", "CRONLATCH_PARAM_ACCOUNT"] {
            assert_eq!(secrets_in(Some(&listed), name, "12345678")[0], "12345678");
        }
    }

    #[test]
    fn the_result_does_not_depend_on_where_the_stream_is_split() {
        let key = "BEGIN KEY\nfirst-line-of-key\nab\nEND KEY\n";
        let variables = [("A_KEY", "secret"), ("B_KEY", "secret-and-more"), ("C_KEY", "aaaaab"), ("D_KEY", key)];
        let secrets = secrets(None, &variables);
        let text = format!("secretsecret-and-more secret-and-less aaaaaaab\n{key}  first-line-of-key\r\nsecre");
        let expected = "**************** ********-and-less aa********\n********\n  ********\r\nsecre";
        for first in 0..text.len() {
            for second in first..text.len() {
                assert_eq!(masked(&secrets, &[&text[..first], &text[first..second], &text[second..]]), expected);
            }
        }
    }

    #[test]
    fn only_the_start_of_a_secret_is_held_back() {
        let secrets = secrets(None, &[("TOKEN", "secret")]);
        for (text, done) in [("progress 50%", 12), ("a sec", 2), ("a secret", 10), ("secre\n", 6)] {
            assert_eq!(secrets.mask(&mut text.into(), 0, false), done, "{text}");
        }
    }

    #[test]
    fn masks_a_secret_that_a_client_has_put_into_a_url() {
        let secrets = secrets(None, &[("API_PASSWORD", "a+b/c= d!")]);
        for form in [
            "a%2Bb%2Fc%3D+d%21",
            "a%2bb%2fc%3d+d%21",
            "a%2Bb%2Fc%3D%20d%21",
            "a%2Bb/c%3D%20d%21",
            "a%2Bb%2Fc%3D%20d!",
            "a+b/c=%20d!",
        ] {
            assert_eq!(masked(&secrets, &["401 for /?p=", form, "&a"]), "401 for /?p=********&a", "{form}");
        }
    }
}
