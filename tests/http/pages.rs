//! The web UI's pages, without scripts.

use std::time::{Duration, Instant};

use crate::http::browser::Browser;
use crate::http::fixtures::{Fixture, tokens};
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::schedule::{EVERY_SECOND, NEVER};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Markup that must be escaped, whatever its source.
const HOSTILE: &str = "<script>alert(1)</script>\"'&amp;<img src=x onerror=alert(1)>";

#[test]
fn job_output_and_user_input_are_escaped() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let name = format!("{HOSTILE:?}");
    let stage = Fixture::with(fleet, database, |schedule| {
        schedule.job(&name, NEVER, &format!("echo '{}'; exit 3", HOSTILE.replace('\'', "")), &[])
    });
    let job = format!("/jobs/{}", url::form_urlencoded::byte_serialize(HOSTILE.as_bytes()).collect::<String>());
    let job = job.replace('+', "%20");
    let mut browser = Browser::new(&stage.listener);
    browser.act(&job, "trigger", &[("reason", HOSTILE)]);
    let run = stage.database.wait_for_run(HOSTILE, "has failed", |run| run.state == "failed");
    browser.act(&job, "pause", &[("reason", HOSTILE)]);
    stage.take("report", &HOSTILE.replace('\\', ""), 600);
    for (path, expected) in [("/", 5), (job.as_str(), 2), ("/runs", 1), (&format!("/runs/{}", run.id), 3)] {
        let page = browser.read(path);
        assert_eq!(page.reply.status, 200, "{path}");
        page.lacks("<script>alert").lacks("<img").has("&lt;script&gt;alert(1)&lt;/script&gt;&quot;");
        assert!(page.text.matches("&lt;script&gt;").count() >= expected, "{path}: {}", page.text);
    }
    browser.read(&format!("/?job={}", &job[6..])).lacks("<script>alert").lacks("<img");
    browser.read("/jobs/%3Cscript%3Ealert(1)").lacks("<script>alert").has("&lt;script&gt;alert(1)");
    browser.read("/%22%3E%3Cscript%3Ealert(1)").lacks("<script>alert");
}

#[test]
fn pages_have_no_inline_or_external_resources() {
    let stage = Fixture::sqlite();
    let mut browser = Browser::new(&stage.listener);
    for path in ["/", "/runs", "/jobs/idle", "/nothing"] {
        let page = browser.read(path);
        let header = |name: &str| page.reply.header(name).unwrap_or_else(|| panic!("{path} has no {name}"));
        let policy = header("content-security-policy");
        assert!(policy.starts_with("default-src 'none';") && policy.contains("frame-ancestors 'none'"), "{policy}");
        assert!(!policy.contains("unsafe") && !policy.contains('*'), "{policy}");
        assert_eq!(header("content-type"), "text/html; charset=utf-8");
        assert_eq!((header("referrer-policy"), header("cache-control")), ("same-origin", "no-store"));
        assert_eq!((header("x-content-type-options"), header("x-frame-options")), ("nosniff", "DENY"));
        page.lacks(" style=").lacks("<style").lacks("javascript:").lacks(" onclick").lacks("://").lacks("<script>");
        let mut assets = page.text.split("=\"/assets/").skip(1).map(|rest| rest.split('"').next().unwrap());
        let assets: Vec<_> = assets.by_ref().collect();
        assert_eq!(assets.len(), 3, "{assets:?}");
        for asset in assets {
            let found = stage.listener.ask("GET", &format!("/assets/{asset}"), None);
            assert_eq!(found.status, 200, "{asset}");
            assert!(found.header("cache-control").unwrap().contains("immutable"), "{found:?}");
        }
    }
    assert_eq!(stage.listener.ask("GET", "/assets/page.css", None).status, 404, "asset names require their hash");
}

#[test]
fn errors_are_html_for_browsers_and_problem_json_for_api_clients() {
    let stage = Fixture::sqlite();
    let mut browser = Browser::new(&stage.listener);
    for (path, message) in [
        ("/nothing", "This path does not exist"),
        ("/jobs/unknown", "No job named"),
        ("/runs/0123456789", "is not in the history"),
        ("/locks/free", "Lock free is not held."),
    ] {
        let page = browser.read(path);
        assert_eq!(page.reply.status, 404, "{path}");
        page.has("<!DOCTYPE html>").has(message);
        assert!(stage.listener.ask("GET", path, None).problem(404).contains(message), "{path}");
    }
}

#[test]
fn the_overview_shows_problems_active_runs_and_jobs() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let wait = format!("echo half way; while test ! -e {:?}; do sleep 0.02; done", fleet.folder().join("go-on"));
    let stage = Fixture::with(fleet, database, |schedule| {
        schedule
            .job("broken", NEVER, "echo no such table; exit 3", &[])
            .job("long", EVERY_SECOND, &wait, &["lock = \"shared\"", "overlap = \"skip\""])
            .job("paused", NEVER, "true", &[])
    });
    let mut browser = Browser::new(&stage.listener);
    stage.database.wait_for_run("long", "is blocked", |run| run.state == "skipped");
    let run = stage.database.wait_for_run("long", "is running", |run| run.state == "running");
    browser.act("/jobs/paused", "pause", &[("reason", "new disks")]).has("Job paused is paused from");
    browser.act("/jobs/broken", "trigger", &[]);
    let failed = stage.database.wait_for_run("broken", "has failed", |run| run.state == "failed");
    let page = || Browser::new(&stage.listener).read("/");
    // A page is built from several queries, so a run that just failed may briefly also appear as running.
    let is_up_to_date = |text: &str| text.contains("1 problem found") && text.contains("4 jobs on 1 host · 1 running");
    eventually("the overview is up to date", WAIT_TIMEOUT, || is_up_to_date(&page().text));
    page()
        .has(&format!("<a href=\"/runs/{}\">broken failed</a>", failed.id))
        .has("<span class=\"soft\">Exit code 3, ")
        .has(&format!("data-output=\"{}\">half way\n</pre>", run.id))
        .has("its lock was held")
        .has("new disks")
        .has("data-host=\"web-1\"")
        .has("data-lock=\"shared\"");
    browser.read("/?state=wrong").has("data-job=\"broken\"").lacks("data-job=\"long\"").lacks("data-job=\"idle\"");
    browser.read("/?job=AUS").has("data-job=\"paused\"").lacks("data-job=\"broken\"");
    browser
        .read(&format!("/runs/{}", failed.id))
        .has("broken failed")
        .has("no such table\n</pre>")
        .has("<dt>Exit code</dt><dd>3</dd>")
        .has("Trigger outcome");
    let short = browser.read(&format!("/runs/{}", &failed.id[28..]));
    assert_eq!(short.reply.header("location"), Some(format!("/runs/{}", failed.id).as_str()), "{}", short.text);
    let blocked = stage.database.wait_for_run("long", "was blocked", |run| run.state == "skipped");
    browser.read(&format!("/runs/{}", blocked.id)).has("Blocked by").has(&format!("href=\"/runs/{}\"", run.id));
    std::fs::write(stage.fleet.folder().join("go-on"), "").unwrap();
}

#[test]
fn the_history_is_paginated() {
    let stage = Fixture::sqlite();
    let rows = "WITH RECURSIVE n (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM n WHERE n < 119) \
                INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, resource, start_deadline_ms, start_by) \
                SELECT printf('00000000-%04x-7000-8000-000000000000', n), 'old', printf('2026-01-01T00:%02d:%02d.000Z', n / 60, n % 60), \
                'schedule', CASE WHEN n % 40 = 0 THEN 'failed' ELSE 'succeeded' END, '2026-01-01T00:00:00.000Z', 'l', 1, \
                '2026-01-01T00:00:00.000Z' FROM n";
    stage.database.query(rows);
    let mut browser = Browser::new(&stage.listener);
    let mut path = "/jobs/old".to_owned();
    let mut found = Vec::new();
    loop {
        let page = browser.read(&path);
        let runs = page.text.split("<tr data-run=\"").skip(1).map(|rest| rest[..36].to_owned());
        found.extend(runs);
        let Some((before, _)) = page.text.split_once("\">Older</a>") else { break };
        path = before.rsplit_once("href=\"").unwrap().1.replace("&amp;", "&");
    }
    assert_eq!(found.len(), 120, "each run is listed once");
    assert!(found.is_sorted_by(|one, next| one > next), "newest first");
    let failed = browser.read("/runs?job=old&state=failed");
    assert_eq!(failed.text.matches("<tr data-run=").count(), 3, "{}", failed.text);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn pages_report_a_database_outage_and_show_cached_data() {
    let mut cluster = Cluster::start();
    let stage = Fixture::with(Fleet::new(), Database::postgres_in(&cluster), |schedule| schedule);
    let mut browser = Browser::new(&stage.listener);
    eventually("the page has data to cache", WAIT_TIMEOUT, || browser.read("/").text.contains("No problems"));
    browser.read("/").has("data-host=\"web-1\"");
    let paused = cluster.pause_all();
    // Retry slow reads: a page that waits for the database is slow every time, unlike one on a busy machine.
    let mut read = |path: &str| {
        let mut took = Vec::new();
        while took.len() < 3 {
            let began = Instant::now();
            let page = browser.read(path);
            took.push(began.elapsed());
            if took.last() < Some(&Duration::from_secs(4)) {
                return page;
            }
        }
        panic!("{path} took {took:?}");
    };
    eventually("the page reports the outage", WAIT_TIMEOUT, || {
        read("/").text.contains("The database has been unreachable for")
    });
    read("/").has("This page shows data from").has("data-job=\"idle\"").has("data-host=\"web-1\"");
    read("/jobs/idle").has("The database has been unreachable for").has("<dt>Schedule</dt>");
    read("/runs").has("The database has been unreachable for");
    drop(paused);
    eventually("the page shows no problems", WAIT_TIMEOUT, || read("/").text.contains("No problems"));
}

#[test]
fn pages_show_the_local_configuration_before_the_database_is_reached() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = crate::http::fixtures::idle(&fleet, &database);
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["web-1"], |host| {
        let text = format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display());
        text.replacen(database.url(), "postgres://nobody@127.0.0.1:1/none", 1)
    });
    fleet["web-1"].wait_for_event("http.listening", |_| true);
    let mut browser = Browser::new(&Endpoint::Unix(socket));
    eventually("the page reports the outage", WAIT_TIMEOUT, || {
        browser.read("/").text.contains("only this host's configuration")
    });
    browser.read("/").has("Waiting for the database").has("data-job=\"idle\"");
}

#[test]
fn output_requires_a_token_and_actions_require_a_write_token() {
    let secret = "token-in-output-4711";
    let stage = Fixture::tcp_with("", |schedule| schedule.job("tells", EVERY_SECOND, &format!("echo {secret}"), &[]));
    let run = stage.database.wait_for_run("tells", "has ended", |run| run.state == "succeeded");
    let mut browser = Browser::new(&stage.listener);
    for path in ["/", "/jobs/tells", "/runs", &format!("/runs/{}", run.id)] {
        let page = browser.read(path);
        assert_eq!(page.reply.status, 200);
        page.lacks(secret).lacks("/actions/").has("Read-only").has("tells");
    }
    let refused = browser.send("/actions/pause", &[("job", "tells")]);
    assert_eq!(refused.reply.status, 403);
    assert_eq!(stage.database.rows("pauses").len(), 0);

    let (tokens, keys) = tokens();
    let stage =
        Fixture::tcp_with(&keys, |schedule| schedule.job("tells", EVERY_SECOND, &format!("echo {secret}"), &[]));
    let run = stage.database.wait_for_run("tells", "has ended", |run| run.state == "succeeded");
    let mut browser = Browser::signed_in(&stage.listener, crate::http::fixtures::READ);
    browser.read(&format!("/runs/{}", run.id)).has(secret).lacks("/actions/");
    assert_eq!(browser.send("/actions/pause", &[("job", "tells")]).reply.status, 403);
    drop(tokens);
}

#[test]
fn refused_input_is_kept_only_in_its_own_form() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let parameters = "parameters = { day = { pattern = \"[0-9]+\", default = \"1\" } }";
    let stage = Fixture::with(fleet, database, |schedule| schedule.job("report", NEVER, "true", &[parameters]));
    let mut browser = Browser::new(&stage.listener);
    let typed = [("param.day", "tomorrow"), ("reason", "it was <empty>")];
    let refused = browser.act("/jobs/report", "trigger", &typed);
    refused.has("parameter day: &quot;tomorrow&quot; does not match").has("<details class=\"act\" open>");
    refused.has("name=\"param.day\" value=\"tomorrow\"").has("name=\"reason\" value=\"it was &lt;empty&gt;\"");
    assert_eq!(refused.text.matches("it was &lt;empty&gt;").count(), 1, "the pause form has its own reason field");
    let refused = browser.act("/jobs/report", "pause", &[("until", "noon"), ("reason", "a rest")]);
    refused.has("name=\"until\" value=\"noon\"").has("name=\"reason\" value=\"a rest\"").lacks("tomorrow\"");
    assert_eq!(stage.database.rows("pauses").len(), 0);
    browser.read("/jobs/report").lacks("noon").lacks(" open>");
}

#[test]
fn an_unknown_name_is_reported_with_a_suggestion() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let stage =
        Fixture::with(fleet, database, |schedule| schedule.job("backup", NEVER, "true", &["lock = \"warehouse\""]));
    let mut browser = Browser::new(&stage.listener);
    browser.read("/runs?job=bakup").has("No job named &quot;bakup&quot;").has("did you mean &quot;backup&quot;?");
    browser.read("/runs?job=backup").has("No runs found.");
    assert_eq!(browser.read("/jobs/bakup").has("did you mean &quot;backup&quot;?").reply.status, 404);
    let lock = browser.read("/timeline?lock=warehous");
    lock.has("No lock named &quot;warehous&quot; has ever been held").has("did you mean &quot;warehouse&quot;?");
    browser.read("/timeline?lock=warehouse").has("Lock warehouse was not held and blocked no triggers");
}

#[test]
fn a_job_removed_while_the_daemon_was_down_has_no_warnings_or_series() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let mut stage = Fixture::with(fleet, database, |schedule| {
        schedule.job("good", NEVER, "true", &[]).job("bad", NEVER, "false", &[])
    });
    let mut browser = Browser::new(&stage.listener);
    for (job, state) in [("good", "succeeded"), ("bad", "failed")] {
        browser.act(&format!("/jobs/{job}"), "trigger", &[]);
        stage.database.wait_for_run(job, "has ended", |run| run.state == state);
    }
    let series = "cronlatch_last_success_timestamp_seconds{job_name=\"good\"}";
    eventually("the page shows the failure", WAIT_TIMEOUT, || browser.read("/").text.contains("bad failed"));
    browser.read("/metrics").has(series);
    stage.fleet.drain(WAIT_TIMEOUT);
    let stage = Fixture::with(stage.fleet, stage.database, |schedule| schedule);
    let mut browser = Browser::new(&stage.listener);
    browser.read("/").has("No problems").has("1 job on 1 host").lacks("bad");
    browser.read("/metrics").lacks(series);
}

#[test]
fn a_stopped_host_is_shown_with_its_drain() {
    let mut stage = Fixture::sqlite();
    let schedule = super::fixtures::idle(&stage.fleet, &stage.database);
    stage.fleet.start(&["web-2"], |host| schedule.on(host));
    stage.fleet.wait_until_up();
    stage.fleet["web-2"].signal(rustix::process::Signal::TERM);
    stage.fleet["web-2"].wait_exit(WAIT_TIMEOUT);
    let mut browser = Browser::new(&stage.listener);
    eventually("the page shows the host", WAIT_TIMEOUT, || browser.read("/").text.contains("Shut down"));
    let count = |path| stage.listener.ask("GET", path, None).json().as_array().unwrap().len();
    assert_eq!(["/api/v1/hosts", "/api/v1/hosts?all=true"].map(count), [1, 2]);
    let drain = ["hosts", "drain", "web-2", "--reason", "new disks"];
    assert_eq!(crate::support::cli::run_cli(&stage.fleet.config_path("web-1"), &drain).code, 0);
    eventually("the page shows the drain", WAIT_TIMEOUT, || browser.read("/").text.contains("drained, stopped"));
    browser.read("/").has("new disks").has("No problems");
}

#[test]
fn the_blocked_trigger_count_states_the_period_it_covers() {
    let stage = Fixture::sqlite();
    stage.database.query(
        "WITH RECURSIVE minutes (ago) AS (SELECT 1 UNION ALL SELECT ago + 1 FROM minutes WHERE ago < 200), \
         ticks AS (SELECT ago, strftime('%Y-%m-%dT%H:%M:%fZ', 'now', '-' || ago || ' minutes') AS at FROM minutes) \
         INSERT INTO runs (id, job, scheduled_at, origin, trigger, state, reason, created_at, finished_at, resource, \
         start_deadline_ms, start_by) \
         SELECT printf('01a00000-0000-7000-8000-%012d', 1000 - ago), 'idle', at, 'schedule', 'schedule', 'skipped', \
         'lock_held', at, at, 'job:idle', 60000, at FROM ticks RETURNING id",
    );
    let page = Browser::new(&stage.listener).read("/");
    let period = page.text.split("100 times in ").nth(1).unwrap_or_else(|| panic!("{}", page.text));
    assert!(period.split("</time>").next().unwrap().ends_with(">1h 40m"), "{period}");
}
