//! Every command, route and form that changes something adds an entry to the activity log.
//!
//! Each test also lists all commands, routes or forms, so a new one fails here until it has a case or is declared read-only.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value, json};

use crate::http::browser::Browser;
use crate::http::fixtures::Fixture;
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::NEVER;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

/// `lock` serves applications, like the lock API, and `contention` reports its holders.
const WITHOUT_ENTRY: &str = "demo,check,next,forecast,import,doctor,selftest,daemon,lock,env,status,jobs,runs,runs show,\
                             logs,why,activity,locks,contention,hosts,notify,notify test,completions";

/// An owed cleanup, an undelivered alert and a stopped host.
const LEFTOVERS: &str = r#"
INSERT INTO cleanups VALUES (
    '01a2b112-55d4-71db-ab16-c524445281ea', 'elsewhere', '', 'gone', 'lock', 'lock', 1, false, false,
    '{"scheduled_at": "2026-01-01T00:00:00Z", "attempt": 1, "particulars": {"parameters": {}}}', 'lost', 0, NULL,
    '2026-01-01T00:00:00.000Z', '2026-01-01T00:00:00.000Z');
INSERT INTO notifications (job, target, destination, event, payload, error, created_at, due_at, ended_at)
SELECT 'idle', '', 'command', 'failure', '{}', 'refused', seen_at, seen_at, seen_at FROM hosts;
INSERT INTO host_jobs (host, schedule_digest, seen_at, forgotten, jobs)
SELECT 'gone', 'digest', seen_at, false, '{}' FROM hosts"#;

macro_rules! with_jobs {
    ($($case:ident),+) => {
        mod postgres {
            $(#[test]
            #[ignore = "needs PostgreSQL"]
            fn $case() { super::$case(&super::start(super::Fleet::new(), super::Database::postgres())) })+
        }
        mod sqlite {
            $(#[test]
            fn $case() {
                let fleet = super::Fleet::new();
                let database = super::Database::sqlite_in(fleet.folder());
                super::$case(&super::start(fleet, database));
            })+
        }
    };
}

with_jobs!(
    every_writing_command_is_recorded,
    every_writing_route_is_recorded,
    every_form_is_recorded,
    entries_are_listed
);

fn start(fleet: Fleet, database: Database) -> Fixture {
    Fixture::with(fleet, database, |schedule| {
        schedule.timing(60_000, 1_000, 1_000).job("long", NEVER, "sleep 600", &[]).job(
            "yearly",
            "0 0 0 1 1 *",
            "sleep 600",
            &[],
        )
    })
}

fn cli(stage: &Fixture, line: &str) -> CommandOutput {
    run_cli(&stage.fleet.config_path("web-1"), &Vec::from_iter(line.split(' ')))
}

/// Asserts that exactly one entry has this reason, and that it has this action.
#[track_caller]
fn assert_recorded(stage: &Fixture, reason: &str, action: &str) {
    let mut entries = cli(stage, "activity --json --since 1h").objects();
    entries.retain(|entry| entry["reason"] == reason);
    assert!(matches!(&entries[..], [only] if only["action"] == action), "{reason}: {entries:?}");
    assert!(entries[0]["author"].as_str().unwrap().contains('@'), "{entries:?}");
}

fn wait_for_run(stage: &Fixture, job: &str, state: &str) -> String {
    let run = || cli(stage, &format!("runs {job} --state {state} --json")).objects().pop();
    eventually_some(format!("a {state} run of {job}"), WAIT_TIMEOUT, run)["id"].as_str().unwrap().to_owned()
}

/// Reads the commands from the help, each with its subcommands.
fn all_commands(stage: &Fixture) -> BTreeSet<String> {
    let listed = |help: &str| -> Vec<String> {
        let sections = help.split("\n\n").filter(|section| {
            !["Options:", "Examples:", "Arguments:", "Exit codes:", "Signals:"]
                .iter()
                .any(|other| section.starts_with(other))
        });
        let lines = sections.flat_map(str::lines).filter_map(|line| line.strip_prefix("  ")?.split_once("  "));
        let names = lines.map(|(name, _)| name).filter(|name| !name.is_empty() && *name != "help");
        names.filter(|name| name.bytes().all(|byte| byte.is_ascii_lowercase())).map(str::to_owned).collect()
    };
    let mut commands = BTreeSet::new();
    for command in listed(&cli(stage, "--help").stdout) {
        let help = cli(stage, &format!("{command} -h")).stdout;
        let section = help.split("\n\n").find(|section| section.starts_with("Commands:")).unwrap_or_default();
        commands.extend(listed(section).iter().map(|inner| format!("{command} {inner}")));
        commands.insert(command);
    }
    commands
}

fn every_writing_command_is_recorded(stage: &Fixture) {
    stage.database.execute(LEFTOVERS);
    stage.take("held", "owner", 600);
    let mut covered = BTreeSet::from_iter(WITHOUT_ENTRY.split(',').map(str::to_owned));
    let mut act = |command: &str, arguments: &str, action: &str| {
        let reason = format!("{command}:{arguments}").replace(' ', "_");
        let output = cli(stage, &format!("{command} {arguments} --reason {reason}"));
        assert_eq!(output.code, 0, "{reason}: {output:?}");
        assert_recorded(stage, &reason, action);
        covered.insert(command.to_owned());
    };
    act("run", "idle", "run");
    act("trigger", "idle --wait", "trigger");
    act("rerun", "idle --wait", "rerun");
    act("trigger", "idle --at 1h", "trigger");
    act("cancel", "idle", "cancel");
    act("trigger", "long", "trigger");
    wait_for_run(stage, "long", "running");
    act("cancel", "long --all", "cancel");
    act("rerun", "yearly --since 4y --include-unrecorded", "backfill");
    act("cancel", "yearly --backfill", "cancel_backfill");
    act("pause", "idle", "pause");
    act("resume", "idle", "resume");
    act("pause", "idle --from 1h", "pause");
    act("resume", "idle --planned", "withdraw");
    act("pause", "--all", "pause");
    act("resume", "--window", "resume");
    act("pause", "long", "pause");
    act("resume", "--all", "resume");
    act("mute", "idle --for 1h", "mute");
    act("unmute", "idle", "unmute");
    act("hosts drain", "web-1", "drain");
    act("hosts undrain", "web-1", "undrain");
    act("locks release", "held --force", "release");
    act("locks clear", "elsewhere", "clear");
    act("hosts forget", "gone", "forget");
    act("notify discard", "idle", "discard");
    act("migrate", "--after-restore --hold 0s", "restore");
    assert_eq!(covered, all_commands(stage));

    for without_effect in
        ["resume idle", "unmute idle", "hosts undrain web-1", "migrate", "migrate --after-restore --dry-run"]
    {
        assert_eq!(cli(stage, &format!("{without_effect} --reason needless")).code, 0, "{without_effect}");
    }
    assert!(!cli(stage, "activity").stdout.contains("needless"));
}

fn every_writing_route_is_recorded(stage: &Fixture) {
    let mut covered = BTreeSet::new();
    let mut act = |route: &str, name: &str, mut body: Value, action: &str| {
        body["reason"] = json!(route);
        let reply = stage.listener.ask(
            "POST",
            &format!("/api/v1/{}", route.replace("{name}", name).replace("{id}", name)),
            Some(&body),
        );
        assert!(reply.status < 300, "{route}: {}", reply.json());
        assert_recorded(stage, route, action);
        covered.insert(format!("/api/v1/{route}"));
    };
    act("jobs/{name}/trigger", "long", json!({}), "trigger");
    act("runs/{id}/cancel", &wait_for_run(stage, "long", "running"), json!({}), "cancel");
    act("runs/{id}/rerun", &wait_for_run(stage, "long", "cancelled"), json!({}), "rerun");
    act("jobs/{name}/backfill", "yearly", json!({"since": "4y", "include_unrecorded": true}), "backfill");
    act("jobs/{name}/backfill/cancel", "yearly", json!({}), "cancel_backfill");
    act("jobs/{name}/pause", "idle", json!({}), "pause");
    act("jobs/{name}/resume", "idle", json!({}), "resume");
    act("jobs/{name}/mute", "idle", json!({"for": "1h"}), "mute");
    act("jobs/{name}/unmute", "idle", json!({}), "unmute");

    let document = stage.listener.ask("GET", "/openapi.json", None).json();
    let paths = document["paths"].as_object().unwrap().iter().filter(|(path, _)| !path.starts_with("/locks/"));
    let writing = paths.filter(|(_, item)| item.as_object().unwrap().keys().any(|method| method != "get"));
    assert_eq!(covered, writing.map(|(path, _)| path.clone()).collect());
}

fn every_form_is_recorded(stage: &Fixture) {
    let (mut browser, mut covered) = (Browser::new(&stage.listener), BTreeSet::new());
    let mut act = |page: &str, form: &str, fields: &[(&str, &str)], action: &str| {
        let has_form = |browser: &mut Browser| browser.read(page).text.contains(&format!("/actions/{form}\""));
        eventually(format!("the form {form}"), WAIT_TIMEOUT, || has_form(&mut browser));
        browser.act(page, form, &[fields, &[("reason", form)]].concat()).lacks("note refused");
        assert_recorded(stage, form, action);
        covered.insert(form.to_owned());
    };
    stage.take("held", "owner", 600);
    act("/", "release", &[], "release");
    act("/jobs/long", "trigger", &[], "trigger");
    act(&format!("/runs/{}", wait_for_run(stage, "long", "running")), "cancel", &[], "cancel");
    act(&format!("/runs/{}", wait_for_run(stage, "long", "cancelled")), "rerun", &[], "rerun");
    act("/jobs/idle", "pause", &[], "pause");
    act("/jobs/idle", "resume", &[], "resume");
    act("/jobs/idle", "mute", &[("duration", "1h")], "mute");
    act("/jobs/idle", "unmute", &[], "unmute");
    cli(stage, "trigger idle --at 1h");
    act("/", "take-back", &[], "cancel");
    cli(stage, "pause idle --from 1h");
    act("/jobs/idle", "withdraw", &[], "withdraw");
    cli(stage, "pause --all");
    act("/", "end-window", &[], "resume");

    let source = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/http/ui/actions.rs")).unwrap();
    let forms = source.lines().filter_map(|line| line.trim().strip_prefix('"')?.split_once("\" => submission."));
    assert_eq!(covered, forms.map(|(form, _)| form.to_owned()).collect());
}

#[test]
fn a_client_without_a_token_sees_the_reasons() {
    let stage = Fixture::tcp("");
    cli(&stage, "pause idle --reason Disks!");
    assert_eq!(stage.listener.ask("GET", "/api/v1/activity", None).json()[0]["reason"], "Disks!");
}

fn entries_are_listed(stage: &Fixture) {
    for line in ["pause idle --for 2h --reason <b>disks</b>", "mute long --for 1h", "pause --all", "hosts drain web-1"]
    {
        assert_eq!(cli(stage, line).code, 0, "{line}");
    }
    let objects = |entries: &[Value]| {
        Vec::from_iter(entries.iter().map(|it| format!("{} {}", it["action"], it["object"]).replace('"', "")))
    };
    let of_job = cli(stage, "activity idle --json").objects();
    assert_eq!(objects(&of_job), ["pause maintenance window", "pause idle", "added idle"]);
    assert_eq!(stage.listener.ask("GET", "/api/v1/activity?job=idle&since=1h", None).json(), json!(of_job));

    // The jobs were added at the same time, so the pages must not rely on it.
    let (all, mut paged) = (cli(stage, "activity --json").objects(), Vec::<Value>::new());
    while paged.len() < all.len() {
        let before = paged.last().map_or_default(|last| format!("&before={}", last["id"].as_str().unwrap()));
        paged.push(stage.listener.ask("GET", &format!("/api/v1/activity?limit=1{before}"), None).json()[0].clone());
    }
    assert_eq!((paged, all.len()), (all, 7));

    let table = cli(stage, "activity idle").stdout;
    assert!(table.contains("job idle") && table.contains("until ") && table.contains("<b>disks</b>"), "{table}");
    assert_eq!(cli(stage, "activity idel").code, 64);
    stage.listener.ask("GET", "/api/v1/activity?job=idel", None).problem(404);
    let mut browser = Browser::new(&stage.listener);
    browser.read("/activity").has("host web-1").has("&lt;b&gt;disks").lacks("<b>disks");
    browser.read("/activity?job=long").has("job long").lacks("job idle");
    browser.read("/jobs/idle").has("Latest activity").has("maintenance window");
}
