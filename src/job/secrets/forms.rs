//! Recognizes secrets by their form, in a variable of any name.

use std::sync::LazyLock;

use percent_encoding::percent_decode_str;
use regex::Regex;

use super::has_secret_name;

/// Matches a password in a URL, a token in place of its user, and the quoted or plain value of a key that names a secret,
/// as in a connection string, a query or JSON.
const ASSIGNED: &str = r#"(?x)
      ://[^/:\s]*:([^/\s]+)@
    | ://([^/:@\s]{20,})@
    | (?:^|\s) [^/:@\s]+ : ([^\s]+) @(?:tcp|unix)\(
    | (?i-u: passw(?:or)?d | pwd | secret | token | (?:api|access|account|private|secret|[?&])[-_]?key | [?&]sig | signature )
      (?: \s*=\s* (?:'([^']+)' | "([^"]+)" | ([^&;\s]+)) | "\s*:\s*"([^"]+)" )"#;

/// How the tokens of GitHub, GitLab, Slack, Stripe and OpenAI start, and every JSON Web Token.
const TOKEN_PREFIXES: [&str; 12] =
    ["ghp_", "gho_", "ghs_", "ghu_", "github_pat_", "glpat-", "xoxb-", "xoxp-", "sk_live_", "sk_test_", "sk-", "eyJ"];

/// Anyone who knows a URL with one of these parts can post to a chat or silence a monitor.
const CAPABILITY_URLS: [&str; 6] =
    ["hook", "hc-ping.", "/ping/", "/api/push/", "api.telegram.org", "chat.googleapis.com"];

/// The least length of a token that is recognized only by its start, or by its place in such a URL.
const MIN_TOKEN_BYTES: usize = 16;

/// Returns the secrets in `value`, as they are written and percent-decoded.
pub(super) fn secrets_in(value: &str) -> Vec<String> {
    let written = assigned(value).chain(tokens(value)).chain(private_key(value));
    written.flat_map(|text| [text.to_owned(), percent_decode_str(text).decode_utf8_lossy().into_owned()]).collect()
}

fn assigned(value: &str) -> impl Iterator<Item = &str> {
    static PATTERN: LazyLock<Regex> = LazyLock::new(|| Regex::new(ASSIGNED).expect("a valid pattern"));
    // Most values have none of these characters, and then the pattern need not be compiled.
    let found = value.contains(['@', '=', '"']).then(|| PATTERN.captures_iter(value)).into_iter().flatten();
    found.filter_map(|found| found.iter().skip(1).flatten().next()).map(|secret| secret.as_str())
}

fn tokens(value: &str) -> Vec<&str> {
    let mut found = Vec::new();
    let mut previous = "";
    for word in value.split([' ', '\n', '"', '\'']) {
        let has_prefix = word.len() >= MIN_TOKEN_BYTES && TOKEN_PREFIXES.iter().any(|prefix| word.starts_with(prefix));
        let is_credential =
            previous.eq_ignore_ascii_case("bearer") || previous == "Basic" && value.contains("Authorization");
        // An option such as `--password`, or a header such as `X-Api-Key:`.
        let is_label = previous.starts_with("--") && !previous.contains('=') || previous.ends_with(':');
        let is_labelled =
            is_label && has_secret_name(previous.trim_matches(['-', ':'])) && !word.starts_with(['-', '/']);
        if has_prefix || is_credential || is_labelled && !word.eq_ignore_ascii_case("bearer") {
            found.push(word);
        } else if let Some(password) =
            word.strip_prefix("-p").filter(|_| value.starts_with("-u") || value.contains(" -u"))
        {
            // The options of MySQL's clients.
            found.push(password);
        } else if word.starts_with("http") && CAPABILITY_URLS.iter().any(|part| word.contains(part)) {
            // The first three parts end with the host.
            found.extend(word.split(['/', '?', '&', '=']).skip(3).filter(|part| part.len() >= MIN_TOKEN_BYTES));
        }
        previous = word;
    }
    found
}

fn private_key(value: &str) -> impl Iterator<Item = &str> {
    let is_key = value.contains("PRIVATE KEY-----");
    value.lines().map(str::trim).filter(move |line| is_key && !line.starts_with("-----"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_secret_part_of_usual_forms() {
        const SECRET: &str = "Abcdefgh0123456789ijklmn";
        for form in [
            "https://hooks.slack.com/services/T000/B000/{}",
            "https://discord.com/api/webhooks/1234/{}",
            "https://hc-ping.com/{}/start",
            "https://api.example/v1?access_token={}&page=2",
            "https://maps.example/v1?key={}",
            "AccountName=app;AccountKey={};",
            r#"{"user": "app", "client_secret": "{}"}"#,
            "authorization: bearer {}",
            "X-Api-Key: {}",
            "--user app --password {}",
            "-uapp -p{}",
            "app:{}@tcp(db)/app",
            "-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----",
        ] {
            assert_eq!(secrets_in(&form.replace("{}", SECRET)), [SECRET; 2], "{form}");
        }
        assert_eq!(secrets_in(&format!("ghp_{SECRET}")).len(), 2);
    }

    #[test]
    fn leaves_ordinary_values() {
        for value in
            ["https://example.org/reports/monthly-totals-2027.csv", "sort_key=created", "sk-SK", "Basic support"]
        {
            assert_eq!(secrets_in(value), [""; 0], "{value}");
        }
    }
}
