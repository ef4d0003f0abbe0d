//! Chooses the proxy for a URL from the environment variables that curl uses.
//!
//! ureq's own choice ignores the scheme, and its `no_proxy` covers neither subdomains nor networks.

use std::net::IpAddr;

use ureq::{Proxy, ProxyProtocol};
use url::{Host, Url};
use wildmatch::WildMatch;

/// `variable` looks up an environment variable. An error never shows a value, which can contain a password.
pub(super) fn choose(url: &Url, variable: impl Fn(&str) -> Option<String>) -> Result<Option<Proxy>, String> {
    // curl ignores HTTP_PROXY in upper case because a CGI request can set it, which does not apply to a daemon.
    let lookup = |name: &str| {
        [name.to_owned(), name.to_uppercase()].into_iter().find_map(|name| {
            let value = variable(&name).filter(|value| !value.trim().is_empty())?;
            Some((name, value))
        })
    };
    let Some((name, value)) = lookup(&format!("{}_proxy", url.scheme())).or_else(|| lookup("all_proxy")) else {
        return Ok(None);
    };
    if lookup("no_proxy").is_some_and(|(_, list)| list.split([',', ' ']).any(|entry| exempts(entry, url))) {
        return Ok(None);
    }
    match tunnel_through(value.trim()) {
        Ok(proxy) if matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https) => Ok(Some(proxy)),
        _ => Err(format!("{name} is not the URL of an HTTP or HTTPS proxy; correct it, or add the host to no_proxy")),
    }
}

/// Plain HTTP uses `CONNECT` too. Otherwise a proxy's own answer, such as a login page, could pass for a delivery.
fn tunnel_through(url: &str) -> Result<Proxy, ureq::Error> {
    let parts = Proxy::new(url)?;
    let mut builder = Proxy::builder(parts.protocol()).host(parts.host()).port(parts.port()).force_tunnel(true);
    if let Some(username) = parts.username() {
        builder = builder.username(username);
    }
    if let Some(password) = parts.password() {
        builder = builder.password(password);
    }
    builder.build()
}

/// Returns whether one entry of `no_proxy` covers the host of `url`.
fn exempts(entry: &str, url: &Url) -> bool {
    let entry = entry.trim().to_ascii_lowercase();
    if entry.contains('*') {
        return WildMatch::new(&entry).matches(url.host_str().unwrap_or_default());
    }
    match url.host() {
        Some(Host::Domain(host)) => {
            let domain = entry.trim_matches('.');
            let subdomain = host.trim_end_matches('.').strip_suffix(domain);
            !domain.is_empty() && subdomain.is_some_and(|subdomain| subdomain.is_empty() || subdomain.ends_with('.'))
        }
        Some(Host::Ipv4(address)) => is_in_network(address.into(), &entry),
        Some(Host::Ipv6(address)) => is_in_network(address.into(), &entry),
        None => false,
    }
}

/// `network` is an address with an optional prefix length.
fn is_in_network(address: IpAddr, network: &str) -> bool {
    let (network, prefix) = network.split_once('/').map_or((network, None), |(network, bits)| (network, Some(bits)));
    let (common_bits, width) = match (address, network.trim_matches(['[', ']']).parse::<IpAddr>()) {
        (IpAddr::V4(a), Ok(IpAddr::V4(b))) => ((a.to_bits() ^ b.to_bits()).leading_zeros(), 32),
        (IpAddr::V6(a), Ok(IpAddr::V6(b))) => ((a.to_bits() ^ b.to_bits()).leading_zeros(), 128),
        _ => return false,
    };
    prefix.map_or(Ok(width), str::parse::<u32>).is_ok_and(|prefix| common_bits >= prefix)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(url: &str, variables: &[(&str, &str)]) -> Result<String, String> {
        let variable = |name: &str| variables.iter().find(|(key, _)| *key == name).map(|(_, text)| (*text).to_owned());
        let proxy = choose(&url.parse().unwrap(), variable)?;
        Ok(proxy.map_or("direct".to_owned(), |proxy| proxy.host().to_owned()))
    }

    #[test]
    fn the_variable_for_the_scheme_takes_precedence() {
        let all = [("ALL_PROXY", "all:1"), ("http_proxy", "http://plain:1"), ("HTTPS_PROXY", "http://u:p@tls:1")];
        assert_eq!(chosen("http://h", &all).unwrap(), "plain");
        assert_eq!(chosen("https://h", &all).unwrap(), "tls");
        assert_eq!(chosen("https://h", &all[..2]).unwrap(), "all");
        assert_eq!(chosen("https://h", &all[1..2]).unwrap(), "direct");
        assert_eq!(chosen("http://h", &all[2..]).unwrap(), "direct");
        assert_eq!(chosen("https://h", &[all[2], ("https_proxy", "lower:1")]).unwrap(), "lower");
        assert_eq!(chosen("https://h", &[("https_proxy", "")]).unwrap(), "direct");
    }

    #[test]
    fn a_tunnel_keeps_the_address_and_the_credentials() {
        for (url, host, port, username, password) in [
            ("proxy", "proxy", 80, None, None),
            ("https://proxy", "proxy", 443, None, None),
            ("http://me@[::1]:3128/", "[::1]", 3128, Some("me"), None),
            ("http://:secret@proxy:1", "proxy", 1, Some(""), Some("secret")),
            ("http://a%40b:c%3A%2541@proxy:1", "proxy", 1, Some("a@b"), Some("c:%41")),
        ] {
            let proxy = tunnel_through(url).unwrap();
            assert!(proxy.force_tunnel(), "{url}");
            assert_eq!((proxy.host(), proxy.port()), (host, port), "{url}");
            assert_eq!((proxy.username(), proxy.password()), (username, password), "{url}");
        }
    }

    #[test]
    fn no_proxy_covers_subdomains_and_networks() {
        for (host, list, expected) in [
            ("example.org", "*", "direct"),
            ("a.example.org", "other, Example.ORG", "direct"),
            ("example.org.", ".example.org", "direct"),
            ("a.example.org", "*.example.org", "direct"),
            ("badexample.org", "example.org,,", "proxy"),
            ("10.1.2.3", "10.0.0.0/8", "direct"),
            ("11.1.2.3", "10.0.0.0/8,2.3,11.1.2.3/33,11.1.2.4", "proxy"),
            ("[::1]", "127.0.0.1,::1", "direct"),
            ("[fd00::1]", "fc00::/7", "direct"),
        ] {
            let variables = [("all_proxy", "proxy:1"), ("no_proxy", list)];
            assert_eq!(chosen(&format!("https://{host}:8443"), &variables).unwrap(), expected, "{host} in {list}");
        }
    }

    #[test]
    fn an_unusable_proxy_is_neither_bypassed_nor_shown() {
        for value in ["socks5://u:hunter2@h:1", "http://u:hunter2 @h"] {
            let error = chosen("https://h", &[("ALL_PROXY", value)]).unwrap_err();
            assert!(error.starts_with("ALL_PROXY is not") && !error.contains("hunter2"), "{error}");
        }
    }
}
