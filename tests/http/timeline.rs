//! The timeline page shows lock holders, blocked triggers and takeovers.

use chrono::{SecondsFormat, TimeDelta, Utc};
use uuid::Uuid;

use crate::http::fixtures::{Fixture, on_both};
use crate::support::client::{Endpoint, Reply};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// One lock's row in the chart.
#[derive(Debug)]
struct Lane {
    name: String,
    /// The CSS class and title of each bar or marker.
    titles: Vec<(String, String)>,
}

/// Fetches an HTML page.
fn page(listener: &Endpoint, path: &str) -> String {
    let reply = listener.ask("GET", path, None);
    assert_eq!(reply.status, 200, "{}", text(&reply));
    assert_eq!(reply.header("content-type"), Some("text/html; charset=utf-8"));
    text(&reply)
}

fn text(reply: &Reply) -> String {
    String::from_utf8(reply.body.clone()).unwrap()
}

/// Returns every substring between `begin` and `end`.
fn between<'a>(html: &'a str, begin: &str, end: &str) -> Vec<&'a str> {
    html.split(begin).skip(1).map(|rest| rest.split(end).next().unwrap()).collect()
}

fn lanes(html: &str) -> Vec<Lane> {
    let plot = html.split("</figure>").next().unwrap();
    let lane = |part: &str| {
        let name = between(part, "<a href=\"/timeline?", "</a>")[0].split('>').nth(1).unwrap().to_owned();
        let titled = part.split("<title>").collect::<Vec<_>>();
        let title = |two: &[&str]| {
            let class = two[0].rsplit("class=\"").next().unwrap().split('"').next().unwrap();
            (class.to_owned(), two[1].split("</title>").next().unwrap().to_owned())
        };
        Lane { name, titles: titled.windows(2).map(title).collect() }
    };
    plot.split("<div class=\"lane\">").skip(1).map(lane).collect()
}

impl Lane {
    /// Returns the class of the element whose title contains all of `words`.
    fn class_of(&self, words: &[&str]) -> Option<&str> {
        let found = self.titles.iter().find(|(_, title)| words.iter().all(|word| title.contains(word)));
        found.map(|(class, _)| class.as_str())
    }
}

fn check_contention_and_takeover(mut fleet: Fleet, database: &Database) {
    // Recovery would release the lock before the takeover. It runs at a random time within a quarter of the heartbeat.
    const DAY_MS: u64 = 86_400_000;
    let long_lease = |schedule: Schedule| schedule.timing(7 * DAY_MS, 2 * DAY_MS, 500);
    let job = |schedule: Schedule| schedule.job("report", EVERY_SECOND, "true", &["lock = \"shared\""]);
    // `backup` must wait for the lock, or `report` would always get it first.
    let keys = ["lock = \"shared\"", "hosts = [\"web-2\"]", "overlap = \"wait\"", "wait_for = \"5m\""];
    let both = job(long_lease(Schedule::new(&fleet, database)).job("backup", EVERY_SECOND, "sleep 300", &keys));
    fleet.start(&["web-2"], |host| both.on(host));
    let backup = database.wait_for_run("backup", "is running", |run| run.state == "running");
    let blocked = |run: &Run| run.blocked_by.as_deref() == Some(&backup.id);
    database.wait_for_run("report", "is blocked", blocked);
    fleet["web-2"].kill9();
    if database.is_postgres() {
        // A claim that the server has yet to execute would take the expired lock for the next run of `backup`.
        let sessions = "SELECT pid::text FROM pg_stat_activity \
                        WHERE datname = current_database() AND application_name LIKE 'cronlatch web-2%'";
        eventually("the killed daemon's sessions end", WAIT_TIMEOUT, || database.query(sessions).is_empty());
    }
    let began = if database.is_postgres() { "acquired_at + interval '1 millisecond'" } else { "acquired_at" };
    database.query(&format!(
        "UPDATE distributed_locks SET expires_at = {began} WHERE resource = 'shared' RETURNING resource"
    ));

    let socket = fleet.folder().join("http.sock");
    let report_only = job(long_lease(Schedule::new(&fleet, database)));
    fleet.start(&["web-1"], |host| {
        format!("{}\n[http]\nlisten = \"unix:{}\"\n", report_only.on(host), socket.display())
    });
    let taken = database.wait_for_run("report", "takes over the lock", |run| !run.row["taken_from"].is_null());
    assert_eq!((taken.host.as_deref(), taken.row["taken_from"].as_i64()), (Some("web-1"), backup.token));

    fleet["web-1"].wait_for_event("http.listening", |_| true);
    let listener = Endpoint::Unix(socket);
    let since = backup.claimed_at.unwrap().format("%Y-%m-%dT%H:%M:%SZ");
    // The page ends at the daemon's estimate of the database time, which lags if a response was slow.
    let html = eventually_some("the page includes the takeover", WAIT_TIMEOUT, || {
        Some(page(&listener, &format!("/timeline?since={since}&color=host")))
            .filter(|html| html.contains("taken over from"))
    });
    let lane = lanes(&html).remove(0);
    assert_eq!(lane.name, "shared", "the lock that blocked the most triggers comes first");
    let blocked_count = database.runs_of("report").into_iter().filter(blocked).count();
    let times = if blocked_count == 1 { "once".to_owned() } else { format!("{blocked_count} times") };
    let expected = format!("blocked report {times}: {blocked_count} skipped");
    let of_backup = lane.class_of(&["backup on web-2\n", "expired: not renewed in time", &expected]);
    let of_report = lane.class_of(&["report on web-1\n", "taken over from web-2 after its lease expired"]);
    assert_eq!((of_backup, of_report), (Some("host-1"), Some("host-0")), "{lane:#?}");
    assert!(lane.class_of(&["blocked report", "by backup on web-2"]).is_some(), "{lane:#?}");
    assert!(html.contains(&format!("href=\"/runs/{}\"", backup.id)));
    let legend = between(&html, "<ul class=\"legend\">", "</ul>")[0];
    for (class, host) in [("host-0", "web-1"), ("host-1", "web-2")] {
        let entry = between(legend, "<li>", "</li>").into_iter().find(|entry| entry.ends_with(host));
        assert!(entry.is_some_and(|entry| entry.contains(class)), "{legend}");
    }
    // The table has the same information as the chart.
    let table = between(&html, "<table", "</table>")[0];
    assert!(table.contains(&expected) && table.contains("taken over from web-2"), "{table}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn contention_and_takeover_are_shown_on_postgres() {
    check_contention_and_takeover(Fleet::new(), &Database::postgres());
}

#[test]
fn contention_and_takeover_are_shown_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_contention_and_takeover(fleet, &database);
}

on_both!(slots_share_a_lane_and_failures_are_marked);

fn slots_share_a_lane_and_failures_are_marked(stage: &Fixture) {
    let now = Utc::now();
    let ago = |seconds| (now - TimeDelta::seconds(seconds)).to_rfc3339_opts(SecondsFormat::Millis, true);
    let id = Uuid::from_u128;
    let runs = [
        ("db", "succeeded", "NULL", 3_000, 2_000),
        ("db#slot10", "failed", "'timeout'", 3_000, 2_000),
        ("db#slot2", "lost", "'lease_expired'", 2_900, 2_400),
        ("db#slot2", "succeeded", "NULL", 1_002, 1_001),
        ("db#slot2", "failed", "NULL", 1_000, 999),
        ("db#slot1", "succeeded", "NULL", 500, 100),
    ];
    let mut script = String::new();
    for (number, (lock, state, reason, from, to)) in (1..).zip(runs) {
        let (run, from, to) = (id(number), ago(from), ago(to));
        script += &format!(
            "INSERT INTO runs (id, job, scheduled_at, trigger, state, reason, created_at, host, instance, owner, resource, \
             token, claimed_at, finished_at, start_deadline_ms, start_by) \
             VALUES ('{run}', 'job{number}', '{from}', 'schedule', '{state}', {reason}, \
             '{from}', 'web-1', '{run}', 'o', '{lock}', {number}, '{from}', '{to}', 0, '{to}');"
        );
    }
    let (run, blocker, at, since) = (id(9), id(2), ago(2_500), ago(3_000));
    script += &format!(
        "INSERT INTO runs (id, job, scheduled_at, trigger, state, reason, created_at, resource, finished_at, blocked_by, \
         held_lock, held_since, start_deadline_ms, start_by) \
         VALUES ('{run}', 'report', '{at}', 'schedule', 'skipped', 'lock_held', '{at}', 'db', \
         '{at}', '{blocker}', 'db', '{since}', 0, '{at}');"
    );
    stage.database.execute(&script);

    let names = |html: &str| lanes(html).into_iter().map(|lane| lane.name).collect::<Vec<_>>();
    assert_eq!(names(&page(&stage.listener, "/timeline?since=1h")), ["db", "db#slot1"]);
    let all = page(&stage.listener, "/timeline?since=1h");
    assert_eq!(names(between(&all, "1 other lock without contention", "</details>")[0]), ["db#slot1"]);
    let first = page(&stage.listener, "/timeline?since=1h&locks=1");
    assert!(first.contains("slot 10 of db") && first.contains("1 more lock "), "{first}");
    let html = page(&stage.listener, "/timeline?since=1h&lock=db");
    assert_eq!(names(&html), ["db"]);
    assert_eq!(between(&html, "<span>slot ", "<"), ["1 of db", "2 of db", "10 of db"]);
    assert!(html.find("id=\"timeline-filter\"").unwrap() < html.find("<figure").unwrap());
    let lane = lanes(&html).remove(0);
    let classes = |lane: &Lane| {
        let bars = [
            &["job1 on"][..],
            &["job2 on web-1\n", "timed out", "blocked report once"],
            &["2 short holds", "1 failed"],
        ];
        bars.map(|words| lane.class_of(words).unwrap().to_owned())
    };
    assert_eq!(classes(&lane), ["host-0", "host-1", "host-other"], "{lane:#?}");
    assert_eq!(classes(&lanes(&page(&stage.listener, "/timeline?since=1h&lock=db&color=host"))[0]), ["host-0"; 3]);
    assert!(html.contains(">job1 · web-1</text>") && html.contains("Color by host"), "{html}");
    assert_eq!(lane.titles.iter().filter(|(class, _)| class == "mark").count(), 3, "{lane:#?}");
    assert_eq!(between(&html, "<svg class=\"marks\"", ">").len(), 2, "icons are in a row below their slot");
    let legend = between(&html, "<ul class=\"legend\">", "</ul>")[0];
    assert!(["run failed", "run timed out", "run lost"].iter().all(|name| legend.contains(name)), "{legend}");
    let in_table = between(&html, "<strong class=\"failures\">", "<");
    assert_eq!(in_table, ["1 failed, 1 timed out, 1 lost", "lost", "1 failed", "failed", "timed out"]);

    stage.database.execute("UPDATE runs SET exclusive = true WHERE job = 'job1'");
    let lane = lanes(&page(&stage.listener, "/timeline?since=61m&lock=db")).remove(0);
    assert_eq!(lane.titles.iter().filter(|(_, title)| title.contains("exclusive: took all slots")).count(), 3);
    assert!(page(&stage.listener, "/runs?job=report").contains(">job2 on web-1</a>"));
}

#[test]
fn lock_and_owner_names_are_escaped() {
    let stage = Fixture::sqlite();
    let (lock, owner) =
        ("%3C%2Fa%3E%3Cscript%3Ealert(1)%3C%2Fscript%3E%22%27", "\"><img src=x onerror=alert(1)></title><b>");
    stage.take(lock, owner, 600);
    // The chart ends at the daemon's estimate of the database time, which can be just before the grant.
    let with_hold = || {
        Some(page(&stage.listener, &format!("/timeline?since=1h&lock={lock}"))).filter(|html| !lanes(html).is_empty())
    };
    let html = eventually_some("the lock is shown as held", WAIT_TIMEOUT, with_hold);
    assert!(html.contains("&lt;/a&gt;&lt;script&gt;alert(1)&lt;/script&gt;&quot;'"), "{html}");
    assert!(html.contains("&quot;&gt;&lt;img src=x onerror=alert(1)&gt;&lt;/title&gt;&lt;b&gt;"), "{html}");
    for raw in ["<script>", "<img", "<b>", "</title><b"] {
        assert!(!html.contains(raw), "{raw}: {html}");
    }
    assert_eq!(lanes(&html).len(), 1);
}

#[test]
fn an_http_lock_is_shown_while_held_and_after_release() {
    let stage = Fixture::sqlite();
    let fetch_lanes = || lanes(&page(&stage.listener, "/timeline?since=15m&lock=deploys&color=host"));
    assert_eq!(fetch_lanes().len(), 0);
    stage.take("deploys", "ci/4711", 600);
    let open = || fetch_lanes().into_iter().next();
    let open = eventually_some("the lock is shown as held", WAIT_TIMEOUT, open);
    assert_eq!(open.class_of(&["http: ci/4711", "since ", "so far"]), Some("host-other"), "{open:?}");
    assert_eq!(stage.release("deploys", "ci/4711").status, 204);
    let ended = || fetch_lanes().into_iter().find(|lane| lane.class_of(&["http: ci/4711", " to "]).is_some());
    eventually_some("the hold is shown as ended", WAIT_TIMEOUT, ended);
}

#[test]
fn an_invalid_filter_shows_an_error_and_the_form() {
    let stage = Fixture::sqlite();
    for (query, expected) in [
        ("since=noon", "&quot;noon&quot; is not a valid time"),
        ("since=1h&until=2h", "before the To time"),
        ("lock=%00", "Invalid lock name. "),
    ] {
        let reply = stage.listener.ask("GET", &format!("/timeline?{query}"), None);
        assert_eq!(reply.status, 422, "{query}");
        assert!(text(&reply).contains(expected) && text(&reply).contains("<form"), "{query}: {}", text(&reply));
    }
}
