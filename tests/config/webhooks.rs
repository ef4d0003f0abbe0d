//! The `[notify.NAME]` tables and the job key `notify`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use cronlatch::config;

use crate::config::fixtures::{
    VALID_CONFIG, folder, job, lines, load, load_valid, names, problems_of, warnings, write,
};

const OPS: &str = "[notify.ops]\nurl = \"https://h/hunter2\"\n";

/// A main file whose job uses the webhook `ops`. Its `keys` start on line 8.
fn webhook(keys: &str) -> String {
    job(&format!("notify = [\"ops\"]\n[notify.ops]\n{keys}"))
}

/// Asserts that there is exactly one message, and that it has the place and text but no secret.
#[track_caller]
fn assert_one(messages: &[String], place: &str, text: &str) {
    let [only] = messages else { panic!("{text}: {messages:?}") };
    assert!(only.starts_with(&format!("cronlatch.toml:{place}")) && only.contains(text), "{only}");
    assert!(!only.contains("hunter2"), "{only}");
}

#[test]
fn notify_is_inherited_can_be_cleared_and_ignores_order() {
    let loaded = |keys: &str| load_valid(&job(&format!("{keys}\n{OPS}{}", OPS.replace("ops", "dev"))));
    let digest = |keys: &str| loaded(keys).schedule_digest();
    let defaults = "[defaults]\nnotify = [\"ops\"]";
    assert_eq!(digest(defaults), digest("notify = \"ops\""));
    assert_ne!(digest(defaults), digest("notify = [\"dev\"]"));
    assert_eq!(digest("notify = [\"ops\", \"dev\", \"ops\"]"), digest("notify = [\"dev\", \"ops\"]"));
    let cleared = loaded(&format!("notify = []\n{defaults}"));
    assert_eq!((cleared.schedule_digest(), &cleared.jobs[0].notices), (digest("notify = []"), &None));
    assert_eq!(digest("failures_before_notice = 2"), digest("failures_before_notice = 2\nnotify = ['ops', 'dev']"));
    assert_eq!(digest("[daemon]\nnotify = ['ops']"), digest("notify = []"));
    let counted = loaded(&format!("failures_before_notice = 3\n{defaults}"));
    assert_eq!(counted.jobs[0].notices.as_ref().unwrap().failures_before_notice, 3);
}

#[test]
fn a_mistake_in_a_webhook_is_one_problem_without_secrets() {
    for (keys, place, text) in [
        ("", "7:9: notify.ops.url:", "This key is required."),
        ("uri = 'https://h/hunter2'", "8:1: notify.ops.uri:", "Did you mean `url`?"),
        ("url = 'h/hunter2'", "8:1: notify.ops.url:", "Invalid URL"),
        ("url = 'https://h/hunter2'\nremind_every = '0s'", "9:1: notify.ops.remind_every:", "1s"),
        ("url = 'ftp://h/hunter2'", "8:1: notify.ops.url:", "not an HTTP or HTTPS URL"),
        ("url = 'https://h/a#hunter2'", "8:1: notify.ops.url:", "fragment"),
        ("url = 'https://h/a hunter2'", "8:1: notify.ops.url:", "contains a space"),
        ("url = '$HOOK_URL'", "8:1: notify.ops.url:", "not expanded in configuration files. Invalid URL"),
        ("url = ['https://h/hunter2']", "8:1: notify.ops.url:", "Expected a string"),
        ("url_file = 'https://h/hunter2'", "8:1: notify.ops.url_file:", "must be absolute"),
        ("url = https://h/hunter2", "8:", "Invalid TOML"),
        ("url = \"https://h/hunter2", "8:", "Invalid TOML"),
        ("https://h/hunter2", "8:", "Invalid TOML"),
    ] {
        assert_one(&problems_of(&webhook(keys)), place, text);
    }
    for (keys, place, text) in [
        ("url_file = '/a'", "url_file:", "`url` is set too."),
        ("'https://h/hunter2' = 1", "\"https://...\":", "Unknown key."),
        ("header = { A = 'hunter2' }", "header:", "Did you mean `headers`?"),
        ("headers = ['A: hunter2']", "headers:", "Expected a table"),
        ("headers = { 'A: hunter2' = 1 }", "headers:", "A header name is invalid."),
        ("headers = { A = \"hunter2\\r\\nB: c\" }", "headers.A:", "line break"),
        ("headers = { A = 'hunter2', a = 'hunter2' }", "headers.a:", "set twice"),
        ("headers = { Content-Length = '1' }", "headers.Content-Length:", "cannot be configured"),
        ("events = []", "events:", "nothing would be sent"),
        ("events = ['success', 'failed']", "events[1]:", "Use \"failure\", \"overdue\""),
        ("body = { key = 'hunter2' }", "body:", "Expected a string that contains JSON."),
        (r#"body = '{"key": "hunter2", "a": {{job}}}'"#, "body:", "at line 1 column 26 of the template"),
        (r#"body = '"hunter2"'"#, "body:", "not a JSON object"),
        (r#"body = '["hunter2", "{{exitcode}}"]'"#, "body:", "`exitcode`. Did you mean `exit_code`?"),
        (r#"body = '["{{job} hunter2"]'"#, "body:", "not followed by a field name"),
        (r#"body = '["hunter2 {job}"]'"#, "body:", "`{job}` is not a placeholder. Use `{{job}}`."),
        (r#"body = '{"{{job}}": "hunter2"}'"#, "body:", "key cannot contain"),
        (r#"body = '["{{text|hunter2}}"]'"#, "body:", "`text` has an invalid filter. Use one of `|string`"),
        (r#"body = '["{{text|last}}"]'"#, "body:", "invalid filter"),
        (r#"body = '["{{text|last:0}}"]'"#, "body:", "invalid filter"),
        (r#"body = '["{{text|last:-1}}"]'"#, "body:", "invalid filter"),
        (r#"body = '["{{text|last:9|string}}"]'"#, "body:", "invalid filter"),
        (r#"bodies = '["hunter2"]'"#, "bodies:", "Use `bodies.EVENT"),
        (r#"bodies.recover = '["hunter2"]'"#, "bodies.recover:", "Unknown event. Did you mean `recovery`?"),
        (r#"bodies.test = '["hunter2"]'"#, "bodies.test:", "Valid events: failure, overdue"),
        ("bodies.failure = { key = 'hunter2' }", "bodies.failure:", "Expected a string that contains JSON."),
        (r#"bodies.host_up = '["hunter2 {{hots}}"]'"#, "bodies.host_up:", "Unknown placeholder `hots`."),
    ] {
        let messages = problems_of(&webhook(&format!("url = 'https://h/hunter2'\n{keys}")));
        assert_one(&messages, "9:", text);
        assert!(messages[0].contains(&format!(" notify.ops.{place} ")), "{messages:?}");
    }
}

#[test]
fn a_mistake_in_a_name_is_one_problem_without_secrets() {
    for (keys, place, text) in [
        (format!("notify = ['opps']\n{OPS}"), "6:11: jobs.a.notify[0]:", "named `opps`. Did you mean `ops`?"),
        ("notify = ['ops']".to_owned(), "6:11: jobs.a.notify[0]:", "Add a [notify.ops] table"),
        ("notify = ['https://h/hunter2']".to_owned(), "6:11: jobs.a.notify[0]:", "found a URL"),
        ("[defaults]\nnotify = ['ops']".to_owned(), "7:11: defaults.notify[0]:", "no webhook named `ops`"),
        ("notify = ['ops']\n[notify]\nurl = 'https://h/hunter2'".to_owned(), "7:2: notify:", "has no name"),
        ("notify = ['ops']\n[notify]\nops = 'https://h/hunter2'".to_owned(), "8:1: notify.ops:", "Expected a table"),
        (format!("notify = ['ops']\n{}", OPS.replace("notify", "webhooks")), "7:2: webhooks:", "mean `notify`?"),
        (OPS.replace("ops", "'https://h/hunter2'"), "6:9: notify.\"https://...\":", "found a URL"),
        (OPS.replace("ops", "'a b'"), "6:9: notify.\"a b\":", "Invalid webhook name."),
        (OPS.replace("ops", &"a".repeat(65)), "6:9: notify.aaa", "Use 1 to 64"),
    ] {
        assert_one(&problems_of(&job(&keys)), place, text);
    }
}

#[test]
fn an_invalid_webhook_stops_the_daemon_but_hides_no_job() {
    let other = |name: &str, hook: &str| format!("[jobs.{name}]\nevery = '1h'\nshell = 'true'\nnotify = ['{hook}']\n");
    let folder = folder(&[("cronlatch.toml", &webhook("url = 'odd'")), ("jobs.d/b.toml", &other("b", "ops"))]);
    let loaded = load(&folder);
    assert_one(&lines(&folder, &loaded), "8:1:", "Invalid URL");
    assert!(names(&loaded) == ["a", "b"] && loaded.settings.is_some() && !loaded.is_usable(), "{loaded:?}");

    write(folder.path(), "cronlatch.toml", webhook("url = 'https://h'").as_bytes());
    write(folder.path(), "jobs.d/c.toml", other("c", "dev").as_bytes());
    let loaded = load(&folder);
    assert!(names(&loaded) == ["a", "b"] && loaded.problems.len() == 1 && loaded.is_usable(), "{loaded:?}");
    let alone = config::load_jobs(Path::new("c.toml"), other("c", "dev"));
    assert_eq!(names(&alone), ["c"], "without a main file, no name is unknown");
}

#[test]
fn debug_output_has_no_secrets() {
    let keys = "url = 'https://u:hunter2@h/hunter2'\nheaders = { A = 'hunter2' }\nbody = '[\"hunter2\"]'";
    let debug = format!("{:?}", load_valid(&webhook(keys)));
    assert!(debug.contains("Webhook") && !debug.contains("hunter2"), "{debug}");
}

#[test]
fn only_check_reads_the_url_and_headers_files() {
    let folder = folder(&[]);
    let secret = folder.path().join("secret");
    let check = |key: &str, content: Option<(&[u8], u32)>| {
        let url = if key == "url_file" { "" } else { "url = 'https://h'" };
        write(folder.path(), "cronlatch.toml", webhook(&format!("{key} = {secret:?}\n{url}")).as_bytes());
        if let Some((bytes, mode)) = content {
            fs::write(&secret, bytes).unwrap();
            fs::set_permissions(&secret, fs::Permissions::from_mode(mode)).unwrap();
        }
        assert!(load(&folder).is_usable());
        lines(&folder, &config::check(&folder.path().join("cronlatch.toml")))
    };
    assert_one(&check("url_file", None), "8:1: notify.ops.url_file:", "Create it, or correct the path.");
    assert_eq!(check("url_file", Some((b"\xef\xbb\xbf# Gr\xf6\xdfe\r\n https://h/hunter2 \r\n\r\n", 0o640))), [""; 0]);
    assert_eq!(check("headers_file", Some((b"# a\r\nA: hunter2:x\r\n\r\nB:c", 0o600))), [""; 0]);
    for (key, content, mode, text) in [
        ("url_file", &b"https://h/hunter2"[..], 0o644, "chmod 640"),
        ("url_file", b"\n", 0o600, "contains no URL"),
        ("url_file", b"hunter2", 0o600, "Invalid URL"),
        ("url_file", b"https://h/hunter2\xff", 0o600, "UTF-8"),
        ("url_file", b"https://h/\nhunter2", 0o600, "more than one line"),
        ("headers_file", b"A: hunter2", 0o604, "chmod 640"),
        ("headers_file", b"", 0o600, "contains no headers"),
        ("headers_file", b"A: b\nhunter2", 0o600, "no colon (line 2 of the file)"),
        ("headers_file", b"Bearer hunter2: b", 0o600, "name is invalid (line 1 of the file)"),
    ] {
        assert_one(&check(key, Some((content, mode))), &format!("8:1: notify.ops.{key}:"), text);
    }
}

#[test]
fn check_warns_about_unused_webhooks_and_variables() {
    assert_eq!(warnings(&job(OPS)), [""; 0]);
    assert_one(&warnings(&job(&format!("notify = []\n{OPS}"))), "7:9: notify.ops:", "No job uses this webhook.");
    for keys in ["notify = ['ops']\nenabled = false", "notify = []\n[defaults]\nnotify = ['ops']"] {
        assert_eq!(warnings(&job(&format!("{keys}\n{OPS}"))), [""; 0]);
    }
    let folder = folder(&[("cronlatch.toml", &format!("{VALID_CONFIG}{OPS}")), ("jobs.d/b.toml", "[jobs.b")]);
    let checked = config::check(&folder.path().join("cronlatch.toml"));
    assert!(checked.warnings.iter().all(|warning| !warning.wrong.contains("webhook")), "the invalid file may use it");

    assert_one(&warnings(&webhook("url = 'https://h/hunter2/${TOKEN}'")), "8:1: notify.ops.url:", "`url_file`");
    let header = webhook("url = 'https://h'\nheaders = { A = 'hunter2 $TOKEN' }");
    assert_one(&warnings(&header), "9:13: notify.ops.headers.A:", "`headers_file`");
}

#[test]
fn check_warns_about_a_placeholder_outside_the_body() {
    assert_one(&warnings(&webhook("url = 'https://h/hunter2/{{job}}'")), "8:1: notify.ops.url:", "only in `body`");
    let header = webhook("url = 'https://h'\nheaders = { A = 'hunter2 {{job}}' }");
    assert_one(&warnings(&header), "9:13: notify.ops.headers.A:", "only in `body`");
}

#[test]
fn check_warns_about_one_ping_url_for_several_hosts() {
    let pinging = |keys: &str| warnings(&job(&format!("ping_url = 'https://h/hunter2'\n{keys}")));
    for hosts in ["", "hosts = ['web-*']", "hosts = ['a', 'b']"] {
        assert_one(&pinging(&format!("run_on = 'every'\n{hosts}")), "6:1: jobs.a.ping_url:", "hides another's failure");
    }
    for keys in ["", "run_on = 'every'\nhosts = ['a']"] {
        assert_eq!(pinging(keys), [""; 0]);
    }
}
