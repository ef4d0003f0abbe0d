//! Browsers that show a token, and what foreign pages can't make them do.

use std::fs;

use crate::http::browser::Browser;
use crate::http::stage::{READ, Stage, WRITE, tokens};
use crate::support::wait::{PATIENCE, eventually};

#[test]
fn a_browser_shows_a_token_once_and_is_known_until_it_signs_out() {
    let (_folder, keys) = tokens();
    let stage = Stage::tcp(&keys);
    let mut browser = Browser::new(&stage.door);
    for path in ["/", "/jobs/idle", "/runs?state=failed"] {
        let form = browser.read(path);
        form.has("name=\"token\"").lacks("clock").lacks("<nav").lacks("data-");
    }
    browser.read("/runs?state=failed").has("name=\"back\" value=\"/runs?state=failed\"");
    let program = stage.door.ask("GET", "/", None);
    assert!(program.problem(401).contains("Bearer"));

    let refused = browser.send("/sign-in", &[("token", "wrong-0123456789abcdef")]);
    assert_eq!((refused.reply.status, browser.cookies().as_str()), (403, ""));
    refused.has("This token is not valid");
    let again = browser.read("/sign-in");
    assert_eq!((again.reply.status, again.reply.header("location")), (303, Some("/")), "its page is read again");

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
    Browser::new(&stage.door).read_with("/", &[("cookie", &stolen)]).has("name=\"token\"");
}

#[test]
fn a_cookie_is_for_tls_alone_where_the_browser_came_by_it_and_never_leads_elsewhere() {
    let (_folder, keys) = tokens();
    let stage = Stage::tcp(&keys);
    let from = [("sec-fetch-site", "same-origin"), ("origin", "https://status.example")];
    let fields = [("token", READ), ("back", "//evil.example")];
    let done = Browser::new(&stage.door).send_from("/sign-in", &fields, &from);
    assert_eq!(done.reply.header("location"), Some("/"));
    assert!(done.reply.header("set-cookie").unwrap().ends_with("; Secure"));
    // A foreign page can't sign anybody in.
    let foreign = [("origin", "http://evil.example")];
    let refused = Browser::new(&stage.door).send_from("/sign-in", &fields, &foreign);
    assert_eq!((refused.reply.status, refused.reply.header("set-cookie")), (403, None));
}

#[test]
fn a_browser_is_forgotten_when_its_token_leaves_the_file() {
    let (folder, keys) = tokens();
    let stage = Stage::tcp(&keys);
    let mut browser = Browser::signed_in(&stage.door, WRITE);
    let mut news = browser.listen("/live");
    browser.read("/").has("data-job=\"idle\"");
    let path = folder.path().join("tokens");
    let new = path.with_extension("new");
    fs::copy(&path, &new).unwrap();
    fs::write(&new, format!("read {READ}\n")).unwrap();
    fs::rename(&new, &path).unwrap();
    eventually("it has to sign in again", PATIENCE, || browser.read("/").text.contains("name=\"token\""));
    assert_eq!(news.wait_for(|_, _| false), None, "what it listened to has ended");
}

#[test]
fn a_link_from_a_foreign_page_leads_to_the_page_and_not_to_the_form() {
    let (_folder, keys) = tokens();
    let stage = Stage::tcp(&keys);
    // A browser keeps its cookie to itself then; our own page asks again.
    let mut browser = Browser::new(&stage.door);
    let page = browser.read_with("/runs?state=failed", &[("sec-fetch-site", "cross-site")]);
    page.has("http-equiv=\"refresh\" content=\"0; url=/runs?state=failed\"").lacks("name=\"token\"");
    browser.read_with("/runs", &[("sec-fetch-site", "same-origin")]).has("name=\"token\"");
}

#[test]
fn a_form_that_a_foreign_page_sends_does_nothing() {
    let (_folder, keys) = tokens();
    let stage = Stage::tcp(&keys);
    let mut browser = Browser::signed_in(&stage.door, WRITE);
    let hidden = browser.read("/jobs/idle").form("pause");
    let hidden: Vec<_> = hidden.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let without: Vec<_> = hidden.iter().copied().filter(|(name, _)| *name != "form").collect();
    let other = Browser::signed_in(&stage.door, WRITE).read("/jobs/idle").form("pause");
    let other: Vec<_> = other.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let ours = ("sec-fetch-site", "same-origin");
    for (what, fields, headers) in [
        ("from a foreign page", &hidden, &[("sec-fetch-site", "cross-site")][..]),
        ("from another port", &hidden, &[("sec-fetch-site", "same-site")]),
        ("from a foreign page of an old browser", &hidden, &[("origin", "http://evil.example")]),
        ("from nowhere", &hidden, &[]),
        ("without what our form has in it", &without, &[ours]),
        ("with what another's form has in it", &other, &[ours]),
    ] {
        let refused = browser.send_from("/actions/pause", fields, headers);
        assert_eq!(refused.reply.status, 403, "{what}: {}", refused.text);
    }
    assert_eq!(stage.database.rows("pauses").len(), 0);
    assert_eq!(browser.send_from("/actions/pause", &hidden, &[ours]).reply.status, 303);
    assert_eq!(stage.database.rows("pauses").len(), 1);
}

#[test]
fn over_a_socket_the_name_of_a_foreign_site_may_not_act() {
    let stage = Stage::sqlite();
    let mut browser = Browser::new(&stage.door);
    browser.read("/jobs/idle").has("/actions/pause");
    browser.read_with("/jobs/idle", &[("host", "evil.example:8470")]).lacks("/actions/").has("Read-only");
}
