//! Browser sessions and protection against cross-site requests.

use std::fs;

use crate::http::browser::Browser;
use crate::http::fixtures::{Fixture, READ, WRITE, tokens};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn a_session_lasts_from_sign_in_to_sign_out() {
    let (_folder, keys) = tokens();
    let stage = Fixture::tcp(&keys);
    let mut browser = Browser::new(&stage.listener);
    for path in ["/", "/jobs/idle", "/runs?state=failed"] {
        let form = browser.read(path);
        form.has("name=\"token\"").lacks("clock").lacks("<nav").lacks("data-");
    }
    browser.read("/runs?state=failed").has("name=\"back\" value=\"/runs?state=failed\"");
    let api_reply = stage.listener.ask("GET", "/", None);
    assert!(api_reply.problem(401).contains("Bearer"));

    let refused = browser.send("/sign-in", &[("token", "wrong-0123456789abcdef")]);
    assert_eq!((refused.reply.status, browser.cookies().as_str()), (403, ""));
    refused.has("This token is not valid");
    let again = browser.read("/sign-in");
    assert_eq!(
        (again.reply.status, again.reply.header("location")),
        (303, Some("/")),
        "reloading the sign-in page redirects"
    );

    let done = browser.send("/sign-in", &[("token", WRITE), ("name", "anna"), ("back", "/runs?state=failed")]);
    assert_eq!((done.reply.status, done.reply.header("location")), (303, Some("/runs?state=failed")));
    let cookie = done.reply.header("set-cookie").unwrap();
    assert!(cookie.contains("; HttpOnly; SameSite=Strict") && !cookie.contains("Secure"), "{cookie}");
    assert!(!cookie.contains(&WRITE[6..]), "{cookie}");
    browser.read("/").has("data-job=\"idle\"").has("Sign out");

    let stolen = browser.cookies();
    let form = browser.read("/").text;
    let form =
        form.split_once("id=\"sign-out\"").unwrap().1.split_once("name=\"form\" value=\"").unwrap().1[..36].to_owned();
    assert_eq!(browser.send("/sign-out", &[("form", &form)]).reply.status, 303);
    browser.read("/").has("name=\"token\"");
    Browser::new(&stage.listener).read_with("/", &[("cookie", &stolen)]).has("name=\"token\"");
}

#[test]
fn sign_in_sets_a_secure_cookie_over_tls_and_never_redirects_off_site() {
    let (_folder, keys) = tokens();
    let stage = Fixture::tcp(&keys);
    let from = [("sec-fetch-site", "same-origin"), ("origin", "https://status.example")];
    let fields = [("token", READ), ("back", "//evil.example")];
    let done = Browser::new(&stage.listener).send_from("/sign-in", &fields, &from);
    assert_eq!(done.reply.header("location"), Some("/"));
    assert!(done.reply.header("set-cookie").unwrap().ends_with("; Secure"));
    // A cross-site page cannot sign a user in.
    let foreign = [("origin", "http://evil.example")];
    let refused = Browser::new(&stage.listener).send_from("/sign-in", &fields, &foreign);
    assert_eq!((refused.reply.status, refused.reply.header("set-cookie")), (403, None));
}

#[test]
fn a_session_ends_when_its_token_is_removed() {
    let (folder, keys) = tokens();
    let stage = Fixture::tcp(&keys);
    let mut browser = Browser::signed_in(&stage.listener, WRITE);
    let mut events = browser.listen("/live");
    browser.read("/").has("data-job=\"idle\"");
    let path = folder.path().join("tokens");
    let new = path.with_extension("new");
    fs::copy(&path, &new).unwrap();
    fs::write(&new, format!("read {READ}\n")).unwrap();
    fs::rename(&new, &path).unwrap();
    eventually("the browser must sign in again", WAIT_TIMEOUT, || browser.read("/").text.contains("name=\"token\""));
    assert_eq!(events.wait_for(|_, _| false), None, "the event stream has ended");
}

#[test]
fn a_cross_site_link_reloads_the_page_instead_of_showing_the_sign_in_form() {
    let (_folder, keys) = tokens();
    let stage = Fixture::tcp(&keys);
    // Browsers omit a `SameSite=Strict` cookie on cross-site navigation, so the page reloads itself to receive it.
    let mut browser = Browser::new(&stage.listener);
    let page = browser.read_with("/runs?state=failed", &[("sec-fetch-site", "cross-site")]);
    page.has("http-equiv=\"refresh\" content=\"0; url=/runs?state=failed\"").lacks("name=\"token\"");
    browser.read_with("/runs", &[("sec-fetch-site", "same-origin")]).has("name=\"token\"");
}

#[test]
fn a_cross_site_form_submission_is_refused() {
    let (_folder, keys) = tokens();
    let stage = Fixture::tcp(&keys);
    let mut browser = Browser::signed_in(&stage.listener, WRITE);
    let hidden = browser.read("/jobs/idle").form("pause");
    let hidden: Vec<_> = hidden.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let without: Vec<_> = hidden.iter().copied().filter(|(name, _)| *name != "form").collect();
    let other = Browser::signed_in(&stage.listener, WRITE).read("/jobs/idle").form("pause");
    let other: Vec<_> = other.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let same_origin = ("sec-fetch-site", "same-origin");
    for (what, fields, headers) in [
        ("cross-site", &hidden, &[("sec-fetch-site", "cross-site")][..]),
        ("from another port", &hidden, &[("sec-fetch-site", "same-site")]),
        ("cross-site from an old browser", &hidden, &[("origin", "http://evil.example")]),
        ("without origin headers", &hidden, &[]),
        ("without the CSRF token", &without, &[same_origin]),
        ("with another session's CSRF token", &other, &[same_origin]),
    ] {
        let refused = browser.send_from("/actions/pause", fields, headers);
        assert_eq!(refused.reply.status, 403, "{what}: {}", refused.text);
    }
    assert_eq!(stage.database.rows("pauses").len(), 0);
    assert_eq!(browser.send_from("/actions/pause", &hidden, &[same_origin]).reply.status, 303);
    assert_eq!(stage.database.rows("pauses").len(), 1);
}

#[test]
fn a_foreign_host_header_is_read_only_on_a_unix_socket() {
    let stage = Fixture::sqlite();
    let mut browser = Browser::new(&stage.listener);
    browser.read("/jobs/idle").has("/actions/pause");
    browser.read_with("/jobs/idle", &[("host", "evil.example:8470")]).lacks("/actions/").has("Read-only");
}
