//! The JSON API for jobs and runs.

use std::thread;

use serde_json::{Value, json};

use crate::http::fixtures::{Fixture, READ, WRITE, idle, on_both, tokens};
use crate::support::cli::run_cli;
use crate::support::client::{Endpoint, Reply};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

on_both!(pages_neither_skip_nor_repeat_lines, jobs_report_their_last_trigger);

/// The path of the job `a/b ü`.
const JOB: &str = "jobs/a%2Fb%20%C3%BC";

fn jobs(schedule: Schedule) -> Schedule {
    let parameters = "parameters = { day = { default = \"secret-default\" } }";
    schedule
        .job("\"a/b ü\"", NEVER, "echo secret-output $CRONLATCH_PARAM_DAY", &[parameters])
        .job("everywhere", NEVER, "true", &["run_on = \"every\""])
        .job("long", NEVER, "exec sleep 60", &[])
        .table("broken", NEVER, &["command = [\"/nowhere/secret-program\"]"])
}

#[track_caller]
fn call(listener: &Endpoint, method: &str, path: &str, headers: &[(&str, &str)], body: Option<Value>) -> Reply {
    listener.connect().ask(method, &format!("/api/v1/{path}"), headers, body.as_ref())
}

#[track_caller]
fn expect(status: u16, reply: &Reply) -> Value {
    assert_eq!(reply.status, status, "{}", String::from_utf8_lossy(&reply.body));
    reply.json()
}

#[track_caller]
fn get(listener: &Endpoint, path: &str) -> Value {
    expect(200, &call(listener, "GET", path, &[], None))
}

#[track_caller]
fn post(listener: &Endpoint, path: &str, body: Value) -> Reply {
    call(listener, "POST", path, &[], Some(body))
}

/// Follows a request until `is_reached` accepts it, and returns its run.
fn follow(listener: &Endpoint, request: &Value, is_reached: impl Fn(&Value) -> bool) -> Value {
    let path = format!("requests/{}", request["request"].as_str().unwrap());
    eventually_some(&path, WAIT_TIMEOUT, || Some(get(listener, &path)).filter(&is_reached))["run"].clone()
}

fn final_run(listener: &Endpoint, request: &Value) -> Value {
    follow(listener, request, |state| state["finished"] == true)
}

fn run_path(run: &Value, action: &str) -> String {
    format!("runs/{}{action}", run["id"].as_str().unwrap())
}

fn sqlite_stage() -> Fixture {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    Fixture::with(fleet, database, jobs)
}

#[test]
fn a_script_makes_up_for_a_period_and_cancels_the_rest() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let stage = Fixture::with(fleet, database, |schedule| {
        schedule.job("a", "30 0 * * *", "exec sleep 60", &["timezone = \"Europe/Berlin\""])
    });
    crate::daemon::backfill::miss_four_days(&stage.database, "a", "");
    let backfill = |dry_run: bool| {
        let body = json!({"since": "2026-01-04", "until": "2026-01-06", "dry_run": dry_run});
        let times = expect(200, &post(&stage.listener, "jobs/a/backfill", body))["times"].clone();
        Vec::from_iter(times.as_array().unwrap().iter().map(|time| json!([time["state"], time["queued"]])))
    };
    assert_eq!(backfill(true), vec![json!(["missed", true]); 3]);
    assert_eq!(backfill(false), vec![json!(["missed", true]); 3]);
    assert_eq!(backfill(false), vec![json!(["open", false]); 3]);
    stage.database.wait_for_run("a", "starts", |run| run.state == "running");
    assert_eq!(expect(200, &post(&stage.listener, "jobs/a/backfill/cancel", json!({})))["cancelled"], 2);
    assert_eq!(backfill(true), [json!(["open", false]), json!(["cancelled", true]), json!(["cancelled", true])]);
    assert_eq!(run_cli(&stage.fleet.config_path("web-1"), &["pause", "a"]).code, 0);
    let body = json!({"since": "2026-01-04", "until": "2026-01-06", "dry_run": true});
    let warnings = expect(200, &post(&stage.listener, "jobs/a/backfill", body))["warnings"].to_string();
    assert!(warnings.contains("even_if_paused") && !warnings.contains("--even"), "{warnings}");
    post(&stage.listener, "jobs/a/backfill", json!({})).problem(422);
    post(&stage.listener, "jobs/a/backfill", json!({"since": "tomorrow"})).problem(422);
    post(&stage.listener, "jobs/b/backfill", json!({"since": "today"})).problem(404);
}

#[test]
fn a_script_triggers_follows_reruns_and_cancels_runs() {
    let stage = sqlite_stage();
    let (listener, config) = (&stage.listener, stage.fleet.config_path("web-1"));
    let long = expect(202, &call(listener, "POST", "jobs/long/trigger", &[], None));
    let reply = post(listener, &format!("{JOB}/trigger"), json!({"parameters": {"day": "7"}, "reason": "empty table"}));
    let request = expect(202, &reply);
    assert_eq!(reply.header("location").unwrap(), format!("../../requests/{}", request["request"].as_str().unwrap()));
    let run = final_run(listener, &request);
    assert_eq!((&run["job"], &run["state"]), (&json!("a/b ü"), &json!("succeeded")));
    let output = || Some(get(listener, &run_path(&run, "/output"))).filter(|output| output["finished"] == true);
    assert_eq!(eventually_some("the output is complete", WAIT_TIMEOUT, output)["output"], "secret-output 7\n");
    let details = get(listener, &run_path(&run, ""));
    assert_eq!(details["asked_reason"], "empty table");
    assert!(details["asked_by"].as_str().unwrap().ends_with("@web-1"), "{details}");
    assert_eq!(run_cli(&config, &["runs", "show", "a/b ü", "--json"]).objects(), [details]);
    assert_eq!(run_cli(&config, &["jobs", "a/b ü", "--json"]).objects(), [get(listener, JOB)]);
    post(listener, &run_path(&run, "/cancel"), json!({})).problem(409);
    post(listener, &run_path(&run, "/rerun"), json!({"host": "web-9"})).problem(409);
    let rerun = expect(202, &post(listener, &run_path(&run, "/rerun"), json!({"host": "web-1"})));
    assert_eq!(rerun["requests"][0]["host"], "web-1");

    let running = follow(listener, &long, |state| state["run"]["state"] == "running");
    assert_eq!(get(listener, "jobs/long")["state"], "running");
    assert!(get(listener, "locks?lock=job:long")[0]["run"] == running["id"]);
    post(listener, &run_path(&running, "/rerun"), json!({})).problem(409);
    expect(202, &post(listener, &run_path(&running, "/cancel"), json!({"reason": "hangs"})));
    assert!(final_run(listener, &long)["reason"].as_str().unwrap().ends_with("@web-1: hangs"));
    let repeated = get(listener, &run_path(&final_run(listener, &rerun), ""));
    assert_eq!((&repeated["rerun_of"], &repeated["parameters"]), (&run["id"], &json!({"day": "7"})));

    let later = expect(202, &post(listener, "jobs/long/trigger", json!({"at": "in 2h"})));
    let cancel = format!("runs/{}/cancel", later["request"].as_str().unwrap());
    assert_eq!(expect(200, &post(listener, &cancel, json!({})))["state"], "cancelled");

    let muted = expect(200, &post(listener, "jobs/long/mute", json!({"for": "2h", "reason": "known"})));
    assert_eq!((&muted["muted"], &muted["muted_reason"]), (&json!(true), &json!("known")));
    assert!(run_cli(&config, &["jobs"]).stdout.contains(", muted"));
    assert_eq!(expect(200, &post(listener, "jobs/long/unmute", json!({})))["muted"], false);

    let paused = expect(200, &post(listener, "jobs/long/pause", json!({"reason": "new disks"})));
    assert_eq!((&paused["paused_reason"], &paused["next_at"]), (&json!("new disks"), &Value::Null));
    assert!(post(listener, "jobs/long/trigger", json!({})).problem(409).contains("\"even_if_paused\": true"));
    let table = run_cli(&config, &["jobs"]).stdout;
    assert!(table.lines().any(|line| line.starts_with("long ") && line.contains("paused")), "{table}");
    assert_eq!(expect(200, &call(listener, "POST", "jobs/long/resume", &[], None))["paused"], false);
    let planned = expect(200, &post(listener, "jobs/long/pause", json!({"from": "2090-01-01T00:00:00Z", "for": "5m"})));
    assert_eq!(
        (&planned["paused"], &planned["planned_pauses"][0]["from"]),
        (&json!(false), &json!("2090-01-01T00:00:00Z"))
    );
    assert!(run_cli(&config, &["status"]).stdout.contains("Job long will be paused from"));
    assert_eq!(get(listener, "jobs").as_array().unwrap().len(), 5);
    assert_eq!(
        (&get(listener, "hosts")[0]["host"], &get(listener, "status")[0]["kind"]),
        (&json!("web-1"), &json!("host"))
    );
    assert_eq!(get(listener, "contention?lock=job:long&since=1h")[0]["grants"], 1);
}

#[test]
fn errors_name_the_field_and_pages_on_other_sites_cannot_act() {
    let stage = sqlite_stage();
    let listener = &stage.listener;
    for (path, status, expected) in [
        ("jobs/lnog", 404, "did you mean \"long\"?"),
        ("runs?job=lnog", 404, "did you mean \"long\"?"),
        ("runs/0123456789/output", 404, "0123456789"),
        ("requests/none", 404, "none"),
        ("locks?lock=job:lnog", 404, "did you mean \"job:long\"?"),
        ("contention?lock=job:lnog", 404, "did you mean \"job:long\"?"),
        ("nothing", 404, "openapi.json"),
        ("runs?stat=failed", 422, "did you mean \"state\"?"),
        ("runs?state=failed&state=broken", 422, "`state`"),
        ("runs?limit=0", 422, "`limit`"),
        ("runs?limit=1&limit=2", 422, "`limit`"),
        ("runs?cursor=x", 422, "`cursor`"),
        ("runs?since=2026-12-01T00:00:00+01:00", 422, "%2B"),
        ("runs?since=2026-12-01%2000:00:00+01", 422, "%2B"),
        ("runs?since=1h&until=2h", 422, "`until`"),
        ("hosts?host=web-1", 422, "`host`"),
    ] {
        let detail = call(listener, "GET", path, &[("accept", "text/html")], None).problem(status);
        assert!(detail.contains(expected), "{path}: {detail}");
    }
    for (path, body, status, expected) in [
        ("jobs/lnog/trigger", json!({}), 404, "lnog"),
        ("jobs/lnog/pause", json!({}), 404, "lnog"),
        ("jobs/lnog/mute", json!({"for": "1h"}), 404, "lnog"),
        ("jobs/lnog/unmute", json!({}), 404, "lnog"),
        ("jobs/long/mute", json!({}), 422, "`for`"),
        ("jobs/long/mute", json!({"for": "0s"}), 422, "`for`"),
        ("jobs/long/mute", json!({"for": "9000y"}), 422, "`for`"),
        ("jobs/lnog/resume", json!({}), 404, "lnog"),
        ("jobs/long/trigger?host=web-1", json!({}), 422, "`host`"),
        ("jobs/long/trigger", json!({"params": {}}), 422, "`params`"),
        ("jobs/long/trigger", json!({"parameters": {"day": "1"}}), 422, "`parameters`"),
        ("jobs/long/trigger", json!({"host": "web-2"}), 422, "`host`"),
        ("jobs/long/trigger", json!({"at": "1h ago"}), 422, "`at`"),
        ("jobs/long/trigger", json!({"even_if_paused": "yes"}), 422, "`even_if_paused`"),
        ("jobs/long/pause", json!({"for": "30M"}), 422, "`M` is ambiguous"),
        ("jobs/long/pause", json!({"reason": 7}), 422, "`reason`"),
        ("jobs/long/pause", json!({"until": "2020-01-01"}), 422, "`until`"),
        ("jobs/long/pause", json!({"until": "2h", "for": "2h"}), 422, "`for`"),
    ] {
        let detail = post(listener, path, body).problem(status);
        assert!(detail.contains(expected), "{path}: {detail}");
    }
    for path in ["runs?since=5M", "contention?since=5M", "forecast?for=5M"] {
        assert!(call(listener, "GET", path, &[], None).problem(422).contains("`M` is ambiguous"), "{path}");
    }
    for header in [("origin", "http://other.example"), ("sec-fetch-site", "cross-site"), ("host", "other.example")] {
        call(listener, "POST", "jobs/long/trigger", &[header], None).problem(403);
        assert_eq!(expect(200, &call(listener, "GET", "jobs/long", &[header], None))["command"], Value::Null);
    }
    call(listener, "POST", "jobs/long/trigger", &[("idempotency-key", "\"\"")], None).problem(422);
    assert!(stage.database.rows("requests").is_empty() && stage.database.rows("pauses").is_empty());
}

#[test]
fn a_client_without_a_token_gets_no_output_commands_or_parameters() {
    let stage = Fixture::tcp_with("", jobs);
    let (listener, config) = (&stage.listener, stage.fleet.config_path("web-1"));
    run_cli(&config, &["trigger", "a/b ü", "--wait", "--param", "day=secret-value"]);
    run_cli(&config, &["trigger", "broken", "--wait"]);
    run_cli(&config, &["lock", "deploy", "--", "/nowhere/secret-program"]);
    assert!(run_cli(&config, &["status", "--check", "--json"]).stdout.contains("secret-program"));
    let runs = get(listener, "runs")["runs"].as_array().unwrap().clone();
    assert_eq!(runs.len(), 2);
    let mut paths = ["jobs", JOB, "runs", "locks", "status", "status?check=true", "contention", "forecast?for=1m"]
        .map(String::from)
        .to_vec();
    paths.extend(runs.iter().map(|run| run_path(run, "")));
    paths.extend(stage.database.query("SELECT 'requests/' || id FROM requests"));
    for path in paths {
        let text = get(listener, &path).to_string();
        assert!(!text.contains("secret"), "{path}: {text}");
    }
    call(listener, "GET", &run_path(&runs[0], "/output"), &[], None).problem(403);
    post(listener, "jobs/long/trigger", json!({})).problem(403);
}

#[test]
fn a_read_token_sees_commands_and_only_a_write_token_acts() {
    let (_folder, keys) = tokens();
    let stage = Fixture::tcp(&keys);
    let with = |token: &str, method, path| {
        call(&stage.listener, method, path, &[("authorization", &format!("Bearer {token}"))], None)
    };
    call(&stage.listener, "GET", "jobs", &[], None).problem(401);
    assert_eq!(expect(200, &with(READ, "GET", "jobs/idle"))["command"], json!(["/bin/bash", "-c", "true"]));
    with(READ, "POST", "jobs/idle/pause").problem(403);
    assert_eq!(expect(200, &with(WRITE, "POST", "jobs/idle/pause"))["paused_by"], "http@127.0.0.1");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_key_runs_once_across_hosts() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let (schedule, folder) = (jobs(idle(&fleet, &database)), fleet.folder().to_owned());
    let socket = |host: &str| folder.join(format!("{host}.sock"));
    fleet.start(&["a", "b"], |host| {
        format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket(host).display())
    });
    fleet.wait_until_up();
    let doors = ["a", "b"].map(|host| Endpoint::Unix(socket(host)));
    let keyed = |listener, key, path: &str, body| call(listener, "POST", path, &[("idempotency-key", key)], body);
    let path = "jobs/everywhere/trigger";
    let replies: Vec<Reply> = thread::scope(|scope| {
        let calls = doors.iter().cycle().take(6).map(|listener| scope.spawn(move || keyed(listener, "k", path, None)));
        calls.collect::<Vec<_>>().into_iter().map(|call| call.join().unwrap()).collect()
    });
    let first = expect(202, &replies[0]);
    assert!(replies.iter().all(|reply| expect(202, reply) == first));
    assert_eq!(replies.iter().filter(|reply| reply.header("idempotent-replayed").is_none()).count(), 1);
    let runs: Vec<_> = first["requests"].as_array().unwrap().iter().map(|it| final_run(&doors[0], it)).collect();
    assert_eq!(runs.iter().map(|run| &run["host"]).collect::<Vec<_>>(), ["a", "b"]);

    let rerun = run_path(&runs[0], "/rerun");
    let repeated = expect(202, &keyed(&doors[0], "r", &rerun, None));
    expect(200, &post(&doors[0], "jobs/everywhere/pause", json!({})));
    assert_eq!(expect(202, &keyed(&doors[1], "r", &rerun, None)), repeated);
    assert_eq!(expect(202, &keyed(&doors[1], "\"k\"", path, Some(json!({"host": null})))), first);
    keyed(&doors[1], "k", path, Some(json!({"reason": "other"}))).problem(422);
    keyed(&doors[1], "k", "jobs/long/trigger", None).problem(422);
    assert_eq!(database.rows("requests").len(), 3);
}

#[test]
fn a_trigger_is_answered_from_its_insert_and_a_failed_one_names_its_cause() {
    let Fixture { listener, database, fleet: _fleet } = Fixture::sqlite();
    database.execute(
        "CREATE TRIGGER unreadable AFTER UPDATE OF receipt ON requests BEGIN \
         UPDATE requests SET receipt = 'x' WHERE id = new.id; END",
    );
    for headers in [&[][..], &[("idempotency-key", "k")]] {
        let request = expect(202, &call(&listener, "POST", "jobs/idle/trigger", headers, None));
        let stored = get(&listener, &format!("requests/{}", request["request"].as_str().unwrap()));
        assert_eq!(request["start_at"], stored["start_at"]);
    }
    database.execute("ALTER TABLE requests RENAME TO hidden");
    let detail = post(&listener, "jobs/idle/trigger", json!({})).problem(503);
    assert!(detail.contains("requests") && !detail.contains("taken effect") && !detail.contains("owner"), "{detail}");
}

/// Returns a time of day on a fixed date as an SQL literal.
fn at(minute: u32) -> String {
    format!("'2100-01-01T00:{minute:02}:00.000Z'")
}

fn insert_run(stage: &Fixture, number: u32, job: &str, minute: u32, state: &str, host: &str) {
    insert_run_at(stage, number, job, &at(minute), state, host);
}

fn insert_run_at(stage: &Fixture, number: u32, job: &str, at: &str, state: &str, host: &str) {
    stage.database.execute(&format!(
        "INSERT INTO runs (id, job, scheduled_at, origin, trigger, state, host, created_at, finished_at, resource, \
         start_deadline_ms, start_by) VALUES ('ffff0000-0000-7000-8000-{number:012}', '{job}', {at}, '{number}', \
         'schedule', '{state}', '{host}', {at}, {at}, 'lock', 0, {at})"
    ));
}

fn read_pages(stage: &Fixture, query: &str, mut between_pages: impl FnMut()) -> Vec<Value> {
    let (mut lines, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = get(&stage.listener, &format!("runs?{query}{cursor}"));
        lines.extend(page["runs"].as_array().unwrap().iter().cloned());
        let Some(next) = page["next_cursor"].as_str() else { return lines };
        cursor = format!("&cursor={next}");
        between_pages();
    }
}

fn pages_neither_skip_nor_repeat_lines(stage: &Fixture) {
    // Each failure of `idle` blocks both downstream jobs. Runs, ranges and blocked lines share scheduled times.
    let (start, middle) = (at(0), at(2));
    let mut script = String::new();
    for job in ["load", "mail"] {
        script += &format!(
            "INSERT INTO jobs (name, digest) VALUES ('{job}', 'd'); \
             INSERT INTO job_progress (job, digest, caught_up_through, seen_at) VALUES ('{job}', 'd', {start}, {start}); \
             INSERT INTO job_upstreams VALUES ('{job}', 'idle', {start}); \
             INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
             VALUES ('old', 'paused', '{job}', {start}, {middle}, 3, {middle});"
        );
    }
    stage.database.execute(&script);
    for minute in 1..=3 {
        insert_run(stage, minute, "idle", minute, "failed", "a");
        insert_run(stage, 10 - minute, "other", 2, "succeeded", if minute == 1 { "a" } else { "b" });
    }
    for (query, count) in [
        ("", 14),
        ("&state=skipped", 6),
        ("&state=paused,failed,failed", 5),
        ("&job=load", 3),
        ("&host=a", 4),
        ("&host=b&job=other", 2),
        ("&host=b&job=idle", 0),
        ("&host=c", 0),
        ("&until=2100-01-01T00:01:00Z", 5),
        ("&since=2100-01-01T00:03:00Z", 3),
        ("&since=2100-01-01&until=2100-01-01", 14),
    ] {
        let all = read_pages(stage, &format!("limit=100{query}"), || panic!("{query} fits on one page"));
        assert_eq!(all.len(), count, "{query}: {all:#?}");
        assert_eq!(read_pages(stage, &format!("limit=1{query}"), || ()), all, "{query}");
    }
    let (all, mut added) = (read_pages(stage, "limit=100", || ()), 100);
    let add_run = || {
        added += 1;
        insert_run(stage, added, "new", 3, "succeeded", "c");
    };
    assert_eq!(read_pages(stage, "limit=4", add_run), all);

    let arguments = ["runs", "--host", "a", "--until", "2100-01-01T00:02:00Z", "--json"];
    let listed = run_cli(&stage.fleet.config_path("web-1"), &arguments).objects();
    assert_eq!((listed.len(), &listed), (3, &read_pages(stage, "host=a&until=2100-01-01T00:02:00Z", || ())));
    let older = [&arguments[..], &["--before", listed[0]["id"].as_str().unwrap()]].concat();
    assert_eq!(run_cli(&stage.fleet.config_path("web-1"), &older).objects(), listed[1..]);

    // Without `--host` and `--until`, runs of one state are in order of creation, which is the reverse here.
    insert_run(stage, 901, "late", 9, "succeeded", "d");
    insert_run(stage, 902, "late", 8, "succeeded", "d");
    let newest = run_cli(&stage.fleet.config_path("web-1"), &["runs", "--state", "succeeded", "-n", "1", "--json"]);
    assert!(newest.objects()[0]["id"].as_str().unwrap().ends_with("902"));
}

fn jobs_report_their_last_trigger(stage: &Fixture) {
    let day = |day: u32| format!("'2020-01-{day:02}T00:00:00.000Z'");
    let (start, end) = (day(1), day(5));
    let mut script = String::new();
    let names = ["often", "rare", "load", "mail", "gap"];
    for job in names {
        script += &format!(
            "INSERT INTO jobs (name, digest) VALUES ('{job}', 'd'); \
             INSERT INTO job_progress (job, digest, caught_up_through, seen_at) VALUES ('{job}', 'd', {start}, {start});"
        );
    }
    stage.database.execute(&format!(
        "{script} INSERT INTO job_upstreams VALUES ('load', 'often', {start}), ('mail', 'rare', {start}); \
         INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
         VALUES ('gap', 'missed', 'outage', {start}, {end}, 5, {end})"
    ));
    // The blocked triggers of `load` fill the first search.
    for (number, job) in (2..).zip(["rare", "often", "often", "often"]) {
        insert_run_at(stage, number, job, &day(number), "failed", "a");
    }
    // A request that was withdrawn before its time.
    insert_run(stage, 9, "often", 0, "cancelled", "a");
    stage.database.execute(&format!("UPDATE runs SET trigger = 'manual', finished_at = {end} WHERE origin = '9'"));
    // The command lists the jobs in its own configuration, even if no daemon has them.
    let config = stage.fleet.config_path("reader");
    let define = |schedule: Schedule, name: &str| schedule.job(name, NEVER, "true", &[]);
    let schedule = names.into_iter().fold(idle(&stage.fleet, &stage.database), define);
    stage.fleet.configure("reader", &schedule.on("reader"));
    let jobs = run_cli(&config, &["jobs", "--json"]).objects();
    let job = |name: &str| jobs.iter().find(|job| job["name"] == name).unwrap();
    assert_eq!(job("often")["last_run"]["state"], "failed");
    for (name, state, time, date) in [
        ("often", "failed", "scheduled_at", "2020-01-05"),
        ("load", "skipped", "scheduled_at", "2020-01-05"),
        ("mail", "skipped", "scheduled_at", "2020-01-02"),
        ("gap", "missed", "scheduled_until", "2020-01-05"),
    ] {
        let last = &job(name)["last_trigger"];
        assert!(last["state"] == state && last[time].as_str().unwrap().starts_with(date), "{name}: {last}");
        assert_eq!(&get(&stage.listener, &format!("jobs/{name}"))["last_trigger"], last);
    }
    assert!(run_cli(&config, &["jobs", "mail"]).stdout.contains("skipped ("));
}
