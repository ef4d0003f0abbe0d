//! Decides by the words of a variable's name whether its value is a secret. In doubt, it is.

/// A word that contains one of these indicates a secret, as `PGPASSWORD` and `APIKEY` do.
const SECRET_PARTS: [&str; 7] = ["PASS", "SECRET", "TOKEN", "KEY", "CREDENTIAL", "AUTH", "DSN"];

/// Words that contain such a part by chance. Their plurals count too.
const ORDINARY_WORDS: &str = "AUTHELIA AUTHENTIK BYPASS COMPASS HOTKEY KEYBOARD KEYCLOAK KEYDB KEYMAP KEYSPACE KEYSTONE \
    KEYWORD MONKEY PASSBOLT PASSENGER PASSIVE PASSTHROUGH SECRETARY TOKENIZER TURKEY VALKEY";

/// Last words that name a property of a secret, as in `TOKEN_TTL`.
const PROPERTIES: &str = "ALGORITHM COUNT DAYS DISABLED ENABLED EXPIRATION EXPIRY HOURS LENGTH LIFETIME LIMIT METHOD MINUTES \
    MODE NAME PREFIX SECONDS SIZE TIMEOUT TTL TYPE";

/// Last words that name a setting of authentication, as in `AUTH_USER`. After another word, they can say whose secret it is,
/// as in `DB_PASSWORD_USER`.
const AUTH_SETTINGS: &str = "AUDIENCE BACKEND DATABASE DOMAIN DRIVER EMAIL ISSUER MECHANISM PLUGIN PORT PROVIDER REALM REGION \
    SCHEME SCOPE SOURCE STRATEGY USER USERNAME";

pub(crate) fn has_secret_name(name: &str) -> bool {
    // `GIT_AUTHOR_NAME` is no secret.
    let name = name.to_uppercase().replace("AUTHORIZ", "AUTH").replace("AUTHORIS", "AUTH").replace("AUTHOR", "");
    let words: Vec<&str> = name.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty()).collect();
    let last = words.last().copied().unwrap_or_default();
    let is_harmless = |word: &str| match word {
        "AUTH" | "OAUTH" | "AUTHENTICATION" => is_listed(AUTH_SETTINGS, last),
        "TOKENS" | "KEYS" => words.iter().any(|word| is_listed("MAX MIN NUM", word)),
        _ => is_listed(ORDINARY_WORDS, word),
    };
    let is_secret = |word: &&str| SECRET_PARTS.iter().any(|part| word.contains(part)) && !is_harmless(word);
    (name.contains("_PWD") || words.iter().any(is_secret)) && !is_listed(PROPERTIES, last)
}

fn is_listed(list: &str, word: &str) -> bool {
    list.split(' ').any(|item| matches!(word.strip_prefix(item), Some("" | "S")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_words_and_settings_are_no_secrets() {
        let names = "KEYCLOAK_REALM PASSENGER_APP_ENV MAX_TOKENS LLM_MAX_NEW_TOKENS AUTH_USER smtp_auth_username \
                     AUTH0_DOMAIN TOKEN_TTL CASSANDRA_KEYSPACE SEARCH_KEYWORDS PASSWORD_MIN_LENGTH PWD";
        assert_eq!(names.split(' ').find(|name| has_secret_name(name)), None);
    }

    #[test]
    fn names_in_doubt_are_secrets() {
        let names = "PGPASSWORD APIKEY apiKeyProd SSHPASS KEYCLOAK_ADMIN_PASSWORD KEYCLOAKPASSWORD API_TOKENS KEY2 \
                     DB_PASSWORD_USER AUTH_USER_PW AUTH_TOKEN_USER REDIS_AUTH AUTH_URL SECRET_KEY_BASE MAX_PASSWORD";
        assert_eq!(names.split(' ').find(|name| !has_secret_name(name)), None);
    }
}
