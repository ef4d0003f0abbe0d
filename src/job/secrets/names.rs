//! Decides by the words of a variable's name whether its value is a secret. In doubt, it is.

/// A word that contains one of these indicates a secret, as `PGPASSWORD` and `APIKEY` do.
const SECRET_PARTS: [&str; 10] =
    ["PASS", "SECRET", "TOKEN", "KEY", "CREDENTIAL", "AUTH", "DSN", "WEBHOOK", "PWD", "PSW"];

/// Words that contain such a part by chance. Their plurals count too.
const ORDINARY_WORDS: &str = "AUTHELIA AUTHENTIK COMPASS HOTKEY KEYBOARD KEYCLOAK KEYDB KEYMAP KEYSPACE KEYSTONE \
    KEYWORD MONKEY PASSBOLT PASSENGER PASSIVE PASSTHROUGH SECRETARY TOKENIZER TURKEY VALKEY";

/// Words that indicate a secret only by themselves, because they are common inside other words.
const SECRET_WORDS: &str = "BEARER COOKIE CRED CREDS HMAC HOOK JWT MNEMONIC OTP PAT PEPPER PSK SAS SIGNATURE TOTP";

/// Words that indicate a secret only at the end of a name, unlike in `SALT_MASTER`.
const SECRET_ENDINGS: &str = "PIN PRIVATE SALT SK";

/// Words that name a property of the secret before them, as in `TOKEN_TTL`.
const PROPERTIES: &str = "ALGORITHM COUNT DAYS DISABLED ENABLED EXPIRATION EXPIRY HOURS LENGTH LIFETIME LIMIT MAX METHOD \
    MIN MINUTES MODE NAME PREFIX SECONDS SIZE TIMEOUT TTL TYPE";

/// Last words that name a setting of authentication, as in `AUTH_USER`. After another word, they can say whose secret it is,
/// as in `DB_PASSWORD_USER`.
const AUTH_SETTINGS: &str = "AUDIENCE BACKEND DATABASE DOMAIN DRIVER EMAIL ISSUER MECHANISM PLUGIN PORT PROVIDER REALM REGION \
    SCHEME SCOPE SOURCE STRATEGY USER USERNAME";

pub(crate) fn has_secret_name(name: &str) -> bool {
    // `GIT_AUTHOR_NAME` is no secret.
    let name = name.to_uppercase().replace("AUTHORIZ", "AUTH").replace("AUTHORIS", "AUTH").replace("AUTHOR", "");
    if matches!(name.as_str(), "PWD" | "OLDPWD") {
        return false;
    }
    let words: Vec<&str> =
        name.split(|c: char| !c.is_alphanumeric()).map(|word| word.trim_end_matches(char::is_numeric)).collect();
    let has_any = |list: &str| words.iter().any(|word| is_listed(list, word));
    let is_count = has_any("MAX MIN NUM");
    let last = words.last().copied().unwrap_or_default();
    let is_harmless = |word: &str| match word {
        "AUTH" | "OAUTH" | "AUTHENTICATION" | "JWT" | "COOKIE" | "WEBHOOK" => is_listed(AUTH_SETTINGS, last),
        "TOKENS" | "KEYS" => is_count,
        _ => is_listed(ORDINARY_WORDS, word) || is_listed(ORDINARY_WORDS, word.trim_end_matches('S')),
    };
    let is_secret = |word: &&str| {
        let is_indicated = SECRET_PARTS.iter().any(|part| word.contains(part))
            || word.ends_with("PW")
            || is_listed(SECRET_WORDS, word)
            || *word == last && is_listed(SECRET_ENDINGS, word);
        is_indicated && !is_harmless(word)
    };
    let Some(at) = words.iter().rposition(is_secret) else { return false };
    let rest = &words[at + 1..];
    rest.is_empty() || !rest.iter().all(|word| is_listed(PROPERTIES, word))
}

fn is_listed(list: &str, word: &str) -> bool {
    list.split(' ').any(|item| item == word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_words_and_settings_are_no_secrets() {
        let names = "KEYCLOAK_REALM PASSENGER_APP_ENV MAX_TOKENS LLM_MAX_NEW_TOKENS AUTH_USER smtp_auth_username \
                     AUTH0_DOMAIN TOKEN_TTL CASSANDRA_KEYSPACE SEARCH_KEYWORDS PASSWORD_MIN_LENGTH PWD OLDPWD \
                     PATH SALT_MASTER JWT_ISSUER COOKIE_DOMAIN WEBHOOK_TIMEOUT PATTERN SPIN PRIVATE_SUBNET";
        assert_eq!(names.split(' ').find(|name| has_secret_name(name)), None);
    }

    #[test]
    fn names_in_doubt_are_secrets() {
        let names = "PGPASSWORD APIKEY apiKeyProd SSHPASS KEYCLOAK_ADMIN_PASSWORD KEYCLOAKPASSWORD API_TOKENS KEY2 \
                     DB_PASSWORD_USER AUTH_USER_PW AUTH_TOKEN_USER REDIS_AUTH AUTH_URL SECRET_KEY_BASE MAX_PASSWORD \
                     SECRET_KEY_LIVE_MODE API_TOKEN_NO_EXPIRY API_TOKEN_90_DAYS BASIC_AUTH_USERS KEYCLOAK_ADMIN_PW \
                     DB_PW ROOTPW MYSQLPWD DB_PSWD SLACK_WEBHOOK_URL DEPLOY_HOOK GITHUB_PAT AWS_CREDS JWT HASH_SALT";
        assert_eq!(names.split(' ').find(|name| !has_secret_name(name)), None);
    }
}
