//! What the overview, a job's page and a run's page say about jobs and their output.

use std::os::unix::fs::symlink;
use std::process::{Command, Stdio};

use crate::http::browser::Browser;
use crate::http::fixtures::{Fixture, idle};
use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn sqlite_with(jobs: impl FnOnce(Schedule) -> Schedule) -> Fixture {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    Fixture::with(fleet, database, jobs)
}

/// Records a finished run in the distant past, one minute later for each `number`.
pub fn insert_run(database: &Database, number: u32, job: &str, state: &str, seconds: Option<u32>) {
    let at = |second: u32| format!("'2020-01-01T{:02}:{:02}:{second:02}.000Z'", number / 60, number % 60);
    let (start, end) = (at(0), at(seconds.unwrap_or(0)));
    let started = if seconds.is_some() { start.as_str() } else { "NULL" };
    database.query(&format!(
        "INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, started_at, finished_at, resource, \
         start_deadline_ms, start_by) VALUES ('00000000-{number:04x}-7000-8000-000000000000', '{job}', {start}, \
         'schedule', '{state}', {start}, {started}, {end}, 'l', 1, {start})"
    ));
}

/// Returns the text between the first `from` and the next `to`.
#[track_caller]
fn between<'a>(text: &'a str, from: &str, to: &str) -> &'a str {
    let (_, rest) = text.split_once(from).unwrap_or_else(|| panic!("{from:?} is missing in {text}"));
    rest.split(to).next().unwrap()
}

fn cell(overview: &str, job: &str, class: &str) -> String {
    let row = between(overview, &format!("<tr data-job=\"{job}\">"), "</tr>");
    between(row, &format!("<td class=\"{class}\">"), "</td>").to_owned()
}

fn check_last_triggers(fleet: Fleet, database: Database) {
    let states = ["lost", "skipped", "missed", "cancelled"];
    let stage = Fixture::with(fleet, database, |schedule| {
        let schedule = states.iter().chain(&["gap"]).fold(schedule, |all, job| all.job(job, NEVER, "true", &[]));
        let schedule = schedule.job("source", NEVER, "false", &[]).bare("next", "true", &["after = \"source\""]);
        schedule.bare("end", "true", &["after = \"next\""])
    });
    for (number, state) in (10..).zip(states) {
        insert_run(&stage.database, number, state, state, None);
    }
    insert_run(&stage.database, 1, "gap", "succeeded", Some(1));
    stage.database.query(
        "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) VALUES ('gap', \
         'missed', 'too_old', '2020-02-01T00:00:00.000Z', '2020-02-03T00:00:00.000Z', 3, '2020-02-03T00:00:00.000Z')",
    );
    let mut browser = Browser::new(&stage.listener);
    browser.act("/jobs/source", "trigger", &[]);
    let others = [("gap", "missed"), ("next", "blocked"), ("end", "blocked"), ("idle", "none in the history")];
    for (job, state) in states.map(|state| (state, state)).into_iter().chain(others) {
        let is_first = |text: &str| text.split("</span>").next().unwrap().ends_with(&format!(">{state}"));
        eventually(format!("{job} is {state}"), WAIT_TIMEOUT, || is_first(&cell(&browser.read("/").text, job, "last")));
        let page = browser.read(&format!("/jobs/{job}")).text;
        assert!(is_first(between(&page, "<dt>Last trigger</dt>", "</dd>")), "{page}");
    }
}

#[test]
fn the_last_trigger_is_shown_however_it_ended_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    check_last_triggers(fleet, database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_last_trigger_is_shown_however_it_ended_on_postgres() {
    check_last_triggers(Fleet::new(), Database::postgres());
}

#[test]
fn only_a_job_that_will_run_counts_down() {
    let stage = sqlite_with(|schedule| {
        let yearly = "0 0 1 1 *";
        (schedule.job("due", yearly, "true", &[]).job("timed", yearly, "true", &[]).job("paused", yearly, "true", &[]))
            .job("off", yearly, "true", &["enabled = false"])
            .job("over", yearly, "true", &["active_until = \"2020-01-01\""])
    });
    let mut browser = Browser::new(&stage.listener);
    browser.act("/jobs/paused", "pause", &[]).lacks("class=\"coming\"");
    let timed = browser.act("/jobs/timed", "pause", &[("until", "2090-06-01T12:00:00Z")]).text;
    assert!(between(&timed, "<ol class=\"coming\">", "</li>").contains(">1 Jan 2091 00:00:00<"), "{timed}");
    let overview = browser.read("/").text;
    for (job, text) in [
        ("due", ">in "),
        ("timed", "2090-06-01"),
        ("paused", "paused"),
        ("off", "disabled"),
        ("over", "schedule ended"),
    ] {
        let page = browser.read(&format!("/jobs/{job}")).text;
        assert_eq!(page.contains("Run now"), job != "off", "{job}");
        for next in [cell(&overview, job, "next").as_str(), between(&page, "<dt>Next runs</dt>", "</dd>")] {
            assert!(next.contains(text) && next.contains("data-until") == (job == "due"), "{job}: {next}");
        }
    }
}

#[test]
fn a_job_page_shows_the_definition_and_the_durations() {
    let keys = [
        "timezone = \"Asia/Tokyo\"\nretries = 3\nretry_delay = \"5s\"\nlock = \"db\"",
        "overlap = \"wait\"\nwait_for = \"2m\"\n[locks.db]\nslots = 3",
    ];
    let stage =
        sqlite_with(|schedule| schedule.job("a", "15 2 29 FEB *", "true", &keys).bare("b", "true", &["after = \"a\""]));
    insert_run(&stage.database, 1, "a", "succeeded", Some(10));
    insert_run(&stage.database, 2, "a", "failed", Some(20));
    (3..55).for_each(|number| insert_run(&stage.database, number, "a", "skipped", None));
    let mut browser = Browser::new(&stage.listener);
    let page = browser.read("/jobs/a?state=skipped");
    page.has(">15 2 29 FEB *</code>").has("<dd>Asia/Tokyo</dd>").has("db (3 slots)").has("wait up to 2m");
    page.has("up to 3, first after 5s").has("2020-01-01 00:54:00 UTC").lacks(" style=");
    page.has("<dt>Downstream</dt><dd><ul><li><a class=\"job\" href=\"/jobs/b\">");
    page.has("2 runs: median 15s, longest 20s; 1 did not succeed");
    let bar = |state: &str| between(&page.text, &format!("UTC: {state} after"), "</a>");
    assert!(bar("succeeded").contains("height=\"50\"") && !bar("succeeded").contains('×'), "{}", page.text);
    assert!(bar("failed").contains("height=\"100\"") && bar("failed").contains('×'), "{}", page.text);
    let page = browser.read("/jobs/b");
    page.has("<dt>Upstream</dt><dd><ul><li><a class=\"job\" href=\"/jobs/a\">").has("No recent run has a duration");
}

#[test]
fn a_rerun_is_not_advised_while_it_is_in_progress() {
    let shell = "mkdir failed && exit 1; until test -e end; do sleep 0.05; done";
    let stage = sqlite_with(|schedule| schedule.job("a", NEVER, shell, &[]).bare("b", "true", &["after = \"a\""]));
    let mut browser = Browser::new(&stage.listener);
    browser.act("/jobs/a", "trigger", &[]);
    let run = format!("/runs/{}", stage.database.wait_for_run("a", "fails", |run| run.state == "failed").id);
    eventually("a rerun is advised", WAIT_TIMEOUT, || browser.read("/jobs/a").text.contains("/actions/rerun"));
    for path in ["/", "/jobs/a"] {
        let page = browser.read(path);
        page.has(&format!("<a href=\"{run}#output\">Output</a>")).has(&format!("(run <a href=\"{run}\">"));
        page.lacks("cronlatch rerun").lacks("cronlatch logs").lacks("`");
    }
    browser.act("/", "rerun", &[]);
    for path in ["/", "/jobs/a", run.as_str()] {
        eventually(format!("{path} shows the rerun"), WAIT_TIMEOUT, || {
            browser.read(path).text.contains("A rerun is in progress")
        });
        browser.read(path).has("a failed").lacks("cronlatch rerun").lacks("/actions/rerun");
    }
    std::fs::write(stage.fleet.folder().join("end"), "").unwrap();
}

#[test]
fn output_is_coloured_on_its_page_and_plain_in_its_download() {
    let print = r"printf '\033[1;31m<red>\033[0m\033]0;title\007 C:\\reports\n1%%\r100%%\n'";
    let stage = sqlite_with(|schedule| {
        (schedule.job("\"short/1\"", NEVER, print, &[]).job("tail", NEVER, print, &["store_output = false"])).job(
            "bar",
            NEVER,
            r"printf 'working\rdone\n'",
            &[],
        )
    });
    let mut browser = Browser::new(&stage.listener);
    let coloured = "<span class=\"ansi-red ansi-bold\">&lt;red&gt;</span> C:\\reports\n100%\n</pre>";
    let escaped = "<red>\\u{1b}]0;title\\u{7} C:\\reports\n1%\\r100%\n";
    for (job, shown, file) in
        [("short/1", coloured, escaped), ("tail", coloured, escaped), ("bar", ">done\n</pre>", "working\\rdone\n")]
    {
        browser.act(&format!("/jobs/{}", job.replace('/', "%2F")), "trigger", &[]);
        let id = stage.database.wait_for_run(job, "has ended", |run| run.state == "succeeded").id;
        eventually(format!("{job} is shown"), WAIT_TIMEOUT, || {
            browser.read(&format!("/runs/{id}")).text.contains(shown)
        });
        let download = browser.read(&format!("/runs/{id}/output"));
        assert_eq!(download.text, file);
        assert_eq!(download.reply.header("content-type"), Some("text/plain; charset=utf-8"));
        let disposition = format!("attachment; filename=\"{}-{}.txt\"", job.replace('/', "-"), &id[28..]);
        assert_eq!(download.reply.header("content-disposition"), Some(disposition.as_str()));
    }
    assert_eq!(browser.read("/runs/0123456789/output").reply.status, 404);
}

#[test]
fn a_download_has_more_than_the_page_shows() {
    let shell = "yes $(seq -s '' 300) | head -n 3200";
    let stage = sqlite_with(|schedule| {
        let keys = ["output = \"discard\"\nstore_output = true\n[output]\nmax_per_run = \"4M\""];
        schedule.job("long", NEVER, shell, &keys)
    });
    let mut browser = Browser::new(&stage.listener);
    browser.act("/jobs/long", "trigger", &[]);
    let id = stage.database.wait_for_run("long", "has ended", |run| run.state == "succeeded").id;
    let all = ((1..=300).map(|n| n.to_string()).collect::<String>() + "\n").repeat(3200);
    eventually("all is stored", WAIT_TIMEOUT, || {
        !stage.database.query("SELECT run FROM run_outputs WHERE is_complete").is_empty()
    });
    assert!(browser.read(&format!("/runs/{id}/output")).text == all);
    assert!(browser.read(&format!("/runs/{id}")).text.contains("download the output to see"));
}

#[test]
fn a_download_is_refused_to_a_viewer_who_cannot_see_output() {
    let stage = Fixture::tcp_with("", |schedule| schedule.job("tells", EVERY_SECOND, "echo hidden-4711", &[]));
    let run = stage.database.wait_for_run("tells", "has ended", |run| run.state == "succeeded");
    let mut browser = Browser::new(&stage.listener);
    browser.read(&format!("/runs/{}", run.id)).lacks("/output\"");
    assert_eq!(browser.read(&format!("/runs/{}/output", run.id)).lacks("hidden-4711").reply.status, 403);
}

#[test]
fn no_page_shows_a_command_to_a_viewer_without_a_token() {
    let stage = Fixture::tcp_with("", |schedule| {
        let waits = ["lock = \"db\"", "overlap = \"wait\"", "wait_for = \"5m\""];
        (schedule.table("broken", NEVER, &["command = [\"/nowhere/secret-4711\"]"]))
            .job("skips", NEVER, "true", &["lock = \"db\""])
            .job("waits", NEVER, "true", &waits)
    });
    let program = stage.fleet.folder().join("secret-4711");
    symlink("/bin/sh", &program).unwrap();
    let lock = |name: &str, script: &str| {
        let mut command = Command::new(binary());
        command.env("CRONLATCH_CONFIG", stage.fleet.config_path("web-1")).args(["lock", name, "--"]).arg(&program);
        command.args(["-c", script]).stdin(Stdio::piped()).spawn().unwrap()
    };
    assert!(lock("brief", "true").wait().unwrap().success());
    let mut holder = lock("db", "cat");
    eventually("the lock is held", WAIT_TIMEOUT, || stage.database.lock("db").is_some());
    let mut browser = Browser::new(&stage.listener);
    let mut paths = ["/", "/runs", "/timeline", "/timeline?since=5m"].map(String::from).to_vec();
    for (job, state) in [("broken", "failed"), ("skips", "skipped"), ("waits", "waiting")] {
        run_cli(&stage.fleet.config_path("web-1"), &["trigger", job]);
        let run = stage.database.wait_for_run(job, state, |run| run.state == state);
        paths.extend([format!("/jobs/{job}"), format!("/runs/{}", run.id)]);
    }
    let place = "position 1 of 1 in the queue for lock db";
    eventually("the queue is shown", WAIT_TIMEOUT, || browser.read("/").text.contains(place));
    browser.read(paths.last().unwrap()).has(place).has(": (hidden)").lacks("id=\"output\"");
    for path in ["/", "/runs", "/jobs/broken", "/timeline?since=5m"] {
        browser.read(path).has("cannot start the job");
    }
    for path in &paths {
        assert_eq!(browser.read(path).lacks("secret-4711").reply.status, 200, "{path}");
    }
    // Waiting closes the command's input, which ends it.
    assert!(holder.wait().unwrap().success());
}

#[test]
fn the_timeline_and_messages_use_the_configured_time_zone() {
    let mut fleet = Fleet::new();
    let (database, socket) = (Database::sqlite_in(fleet.folder()), fleet.folder().join("http.sock"));
    let config = idle(&fleet, &database).on("web-1").replacen("[daemon]\n", "[daemon]\ntimezone = \"Asia/Tokyo\"\n", 1);
    fleet.start(&["web-1"], |_| format!("{config}\n[http]\nlisten = \"unix:{}\"\n", socket.display()));
    fleet.wait_until_up();
    let mut browser = Browser::new(&Endpoint::Unix(socket));
    browser.act("/jobs/idle", "trigger", &[]);
    let run = database.wait_for_run("idle", "has ended", |run| run.state == "succeeded");
    eventually("the outcome has a local time", WAIT_TIMEOUT, || {
        browser.read(&format!("/runs/{}", run.id)).text.contains(" +09:00 and succeeded")
    });
    let local = run.claimed_at.unwrap() + chrono::TimeDelta::hours(9);
    browser.read("/timeline").has("From (Asia/Tokyo)").has(&local.format(">%-d %b %H:%M:%S<").to_string());
    let page = browser.read("/timeline?since=2020-01-01T00:00:00Z&until=2020-01-01+10:00");
    page.has("value=\"2020-01-01T09:00:00+09:00\"").has("2020-01-01 09:00:00 +09:00 to 10:00:00 +09:00");
    let page = browser.act("/jobs/idle", "pause", &[("until", "2090-06-01T12:00:00Z")]);
    page.has("until 2090-06-01 21:00:00 +09:00 (");
}

#[test]
fn problems_come_first_in_a_long_list_and_a_missed_time_can_be_rerun() {
    let stage = sqlite_with(|all| (0..12).fold(all, |all, n| all.job(&format!("j{n:02}"), NEVER, "true", &[])));
    insert_run(&stage.database, 1, "j07", "failed", Some(1));
    let at = "'2020-01-01T00:00:00.000Z'";
    stage.database.query(&format!(
        "INSERT INTO trigger_ranges (job, target, kind, reason, range_from, range_to, count, recorded_at) \
         VALUES ('j11', '', 'missed', 'too_old', {at}, {at}, 1, {at})"
    ));
    let mut browser = Browser::new(&stage.listener);
    eventually("both problems are shown", WAIT_TIMEOUT, || browser.read("/").text.contains("j11 was missed"));
    let page = browser.read("/");
    let rows = page.text.split("<tr data-job=\"j").skip(1).map(|row| &row[..2]);
    assert_eq!(Vec::from_iter(rows.take(4)), ["07", "11", "00", "01"]);
    page.lacks("cronlatch rerun")
        .lacks("The last run of")
        .lacks("missed its trigger")
        .has(", due <time")
        .has(">2020-01-01 00:00:00 UTC<");
    browser.act("/jobs/j11", "rerun", &[]).has("Requested a run of j11");
    assert_eq!(stage.database.rows("requests")[0]["rerun_at"], "2020-01-01T00:00:00.000Z");
}

#[test]
fn runs_are_filtered_by_host_and_period() {
    let stage = sqlite_with(|schedule| schedule.job("a", NEVER, "true", &[]));
    (1..=60).for_each(|number| insert_run(&stage.database, number, "a", "succeeded", Some(1)));
    stage.database.query("UPDATE runs SET host = iif(scheduled_at < '2020-01-01T00:56', 'old', 'new')");
    let mut browser = Browser::new(&stage.listener);
    let mut count = |query: &str| browser.read(&format!("/runs?{query}")).text.matches("<tr data-run").count();
    assert_eq!(count("host=new"), 5);
    assert_eq!(count("host=old&since=2020-01-01T00:50:00Z"), 6);
    assert_eq!(count("since=2020-01-01T00:10:00Z&until=2020-01-01T00:12:00Z"), 3);
    assert_eq!(count("since=1h"), 0);
    let older = between(&browser.read("/runs?host=old").text, "rel=\"next\" href=\"/runs?", "\"").replace("&amp;", "&");
    assert_eq!(browser.read(&format!("/runs?{older}")).text.matches("<tr data-run").count(), 5);
    browser.read("/runs?since=soon").has("Invalid From time");
    browser.read("/runs?since=5M").has("is ambiguous");
}

#[test]
fn every_job_page_has_its_runbook_its_alerts_and_its_streak_however_many_jobs_fail() {
    let jobs = Vec::from_iter((10..31).map(|number| format!("job-{number}")));
    let keys = ["description = '<b> https://wiki.example/a.'"];
    let stage = sqlite_with(|schedule| jobs.iter().fold(schedule, |all, job| all.job(job, NEVER, "true", &keys)));
    for (number, job) in (0..).zip(jobs.iter().chain(&jobs)) {
        insert_run(&stage.database, number, job, "failed", Some(1));
    }
    let mut browser = Browser::new(&stage.listener);
    for job in ["job-30", "job-10"] {
        let mut read = || browser.read(&format!("/jobs/{job}")).text;
        eventually(format!("{job} has a streak"), WAIT_TIMEOUT, || read().matches("failed 2 times since").count() == 1);
        let page = read();
        assert!(page.contains("&lt;b&gt; <a href=\"https://wiki.example/a\""), "{page}");
        assert!(between(&page, "<dt>Alerts</dt>", "</dd>").contains("none"), "{page}");
    }
}
