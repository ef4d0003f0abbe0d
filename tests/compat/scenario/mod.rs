//! Drives one build through a short history that leaves runs in every state.
//!
//! Run with the latest release, it produces the fixtures. Run with the working tree, it shows what that version prints,
//! logs and serves in the same situations. Steps are only ever added, because earlier releases observed them.

mod api;
mod holds;
mod monitoring;
mod operations;
mod pending;

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use chrono::{SecondsFormat, TimeDelta, Utc};
use rustix::process::Signal;
use serde_json::{Value, json};

pub use self::api::ApiCall;
use super::build::Build;
use super::json::shape;
use crate::http::browser::Browser;
use crate::support::client::Endpoint;
use crate::support::daemon::Daemon;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::receiver::Receiver;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

pub const CONFIG: &str = include_str!("../scenario.toml");

/// The host that runs most of the scenario, and whose state directory is kept.
pub const MAIN_HOST: &str = "web-2";

/// The host that starts the scenario, and crashes during an upgrade.
pub const CRASHED_HOST: &str = "web-1";

/// The host that stops cleanly while work waits for it.
pub const STOPPED_HOST: &str = "web-4";

/// The host that has other jobs, and is drained at the end.
pub const EPHEMERAL_HOST: &str = "web-3";

/// Stands in for the next version: it accepts the upgrade, saves the handover state and exits.
const SAVE_HANDOVER: &str = r#"
#include <stdlib.h>
int main(void) {
    return getenv("CRONLATCH_HANDOVER") && system("cat /proc/self/fd/${CRONLATCH_HANDOVER#*:} >handover.json");
}
"#;

/// Fills in the placeholders of a configuration.
pub fn render(template: &str, fleet: &Fleet, url: &str, webhook: &Receiver, host: &str) -> String {
    // Only the whole word, because the jobs use variables such as CRONLATCH_STOP_HOST.
    let text = regex::Regex::new(r"\bHOST\b").unwrap().replace_all(template, host);
    let text = text.replace("WEBHOOK", &webhook.url).replace("URL", url);
    text.replace("DIRECTORY", fleet.folder().to_str().unwrap())
}

/// The listener that the configuration gives a host.
pub fn socket_of(fleet: &Fleet, host: &str) -> Endpoint {
    Endpoint::Unix(fleet.folder().join(format!("{host}.sock")))
}

pub struct Scenario<'a> {
    build: &'a Build,
    fleet: &'a Fleet,
    database: &'a Database,
    url: &'a str,
    /// Refuses every request.
    webhook: Receiver,
    /// Steps use the last one.
    pub daemons: Vec<Daemon>,
    /// One line for each field, status code and metric that was seen.
    pub observed: BTreeSet<String>,
    /// The calls whose response depends only on what the database holds at the end.
    pub repeatable_calls: Vec<ApiCall>,
}

impl<'a> Scenario<'a> {
    /// `url` is how the daemons reach `database`.
    pub fn play(build: &'a Build, fleet: &'a Fleet, database: &'a Database, url: &'a str) -> Self {
        let mut scenario = Self {
            build,
            fleet,
            database,
            url,
            webhook: Receiver::start(|_, _| 503),
            daemons: Vec::new(),
            observed: BTreeSet::new(),
            repeatable_calls: Vec::new(),
        };
        scenario.start(CRASHED_HOST, &CONFIG.replace("[daemon]", "[daemon]\nmax_running_jobs = 5"));
        scenario.crash_during_upgrade();
        scenario.start(MAIN_HOST, CONFIG);
        scenario.finish_runs();
        scenario.clean_up_for_the_crashed_host();
        scenario.request_runs_over_http();
        scenario.read_output_over_http();
        scenario.leave_runs_open();
        scenario.leave_notifications_undelivered();
        scenario.use_local_commands();
        scenario.use_http_locks();
        scenario.leave_waiters_queued();
        scenario.leave_slots_taken();
        scenario.use_other_routes();
        scenario.use_other_api_routes();
        scenario.read_metrics();
        scenario.leave_exclusive_locks();
        scenario.leave_a_backfill_queued();
        scenario.leave_pauses_planned();
        scenario.use_forecasts_and_summaries();
        scenario.leave_cleanups_owed();
        scenario.leave_an_incident_open();
        scenario.leave_a_failure_muted();
        scenario.leave_a_job_late();
        scenario.leave_a_doubtful_success();
        scenario.leave_a_run_requeued();
        scenario.leave_runs_declined();
        scenario.leave_a_retry_held();
        scenario.read_the_activity();
        scenario.read_the_cluster_log();
        scenario.sign_out_on_a_host_with_other_jobs();
        scenario.command("hosts drain web-3 --reason maintenance");
        scenario
    }

    fn crash_during_upgrade(&mut self) {
        let (source, program) = (self.fleet.folder().join("save.c"), self.fleet.folder().join("save"));
        fs::write(&source, SAVE_HANDOVER).unwrap();
        assert!(Command::new("cc").arg(source).arg("-o").arg(&program).status().unwrap().success());
        self.fleet.install(CRASHED_HOST, &program);
        self.wait_for("ticks", "succeeded");
        self.trigger("crashes", "running");
        self.trigger("blocked", "waiting");
        self.trigger("writes-file", "running");
        self.trigger("tuned", "running");
        self.trigger("takes-turns", "running");
        self.trigger("stays-local", "running");
        // All run slots are taken, so the handover state also has a trigger that waits for one.
        let full_since = Utc::now();
        eventually("another tick is due", WAIT_TIMEOUT, || Utc::now() > full_since + TimeDelta::seconds(3));
        let due = Utc::now() + TimeDelta::seconds(12);
        self.command(&format!("trigger misses --at {}", due.to_rfc3339_opts(SecondsFormat::Secs, true)));
        self.daemon().signal(Signal::USR2);
        assert!(self.daemons[0].wait_exit(WAIT_TIMEOUT).success());
        eventually("the start deadline passes", WAIT_TIMEOUT, || Utc::now() > due + TimeDelta::seconds(2));
    }

    fn finish_runs(&mut self) {
        self.json("trigger succeeds --param mode=full --reason release --wait");
        self.json("rerun succeeds --wait");
        self.trigger("fails", "failed");
        self.trigger("holds", "running");
        self.command("cancel holds --reason stuck --wait");
        self.trigger("holds", "running");
        self.command("locks release shared --force --reason stuck --wait");
        self.wait_for("follows", "succeeded");
        self.wait_for("blocked", "succeeded");
        self.wait_for("misses", "missed");
        self.wait_for("writes-file", "lost");
        self.events("succeeds", &["run.requested", "run.started", "run.output", "run.succeeded"]);
        self.events("fails", &["run.failed", "notice.sent"]);
        self.events("holds", &["run.cancelled"]);
        self.events("crashes", &["run.lost"]);
        self.environment("job");
        self.environment("on_failure");
        let notification = fs::read(self.fleet.folder().join("notification.json")).unwrap();
        self.observed.extend(shape("on_failure ", &serde_json::from_slice(&notification).unwrap()));
        eventually("missed triggers are recorded", WAIT_TIMEOUT, || !self.database.missed_ranges("ticks").is_empty());
    }

    fn leave_runs_open(&mut self) {
        self.trigger("holds", "running");
        self.trigger("skips", "skipped");
        self.trigger("waits", "waiting");
        self.trigger("retries", "failed");
        self.events("skips", &["lock.contended", "run.skipped"]);
        self.events("retries", &["run.retrying"]);
        self.command("pause skips");
        self.command("resume skips");
        self.command("pause ticks --reason maintenance");
        self.json("trigger succeeds --at 2098-01-01T00:00:00Z");
    }

    /// Commands whose values depend on the machine or the date. `record.rs` lists those that read the database.
    fn use_local_commands(&mut self) {
        let crontab = "MAILTO=ops\n# Backup\n15 2 * * 1-5 /bin/true\n*/7 1-3 */2 * 1 date +%F\n@reboot /bin/true\n";
        fs::write(self.fleet.folder().join(MAIN_HOST).join("crontab"), crontab).unwrap();
        self.json("import crontab --user nobody --timezone Europe/Berlin --from 2026-01-01");
        for arguments in ["check", "next", "next --expr @daily", "env succeeds", "doctor", "jobs", "status --check"] {
            self.json(arguments);
        }
        // On a machine without any problem, this field is always null.
        self.observed.remove("json `doctor` [].remedy: string");
        for arguments in
            ["lock manual -- true", "lock shared -- true", "cancel fails", "trigger unknown", "status --check"]
        {
            self.exit_code(arguments);
        }
    }

    fn use_http_locks(&mut self) {
        let lease = |owner| Some(json!({"owner": owner, "ttl_seconds": 3_600}));
        for (method, path, body) in [
            ("POST", "/locks/deploy", lease("deployer")),
            ("POST", "/locks/deploy", lease("other")),
            ("POST", "/locks/deploy", lease("")),
            ("GET", "/locks/deploy", None),
            ("POST", "/locks/deploy/renew", lease("deployer")),
            ("POST", "/locks/deploy/renew", lease("other")),
            ("DELETE", "/locks/deploy", Some(json!({"owner": "other"}))),
            ("POST", "/locks/released", lease("deployer")),
            ("DELETE", "/locks/released", Some(json!({"owner": "deployer"}))),
            ("GET", "/locks/released", None),
        ] {
            let reply = self.http().ask(method, path, body.as_ref());
            let owner = body.map_or_default(|body| format!(" as {}", body["owner"]));
            let fields = serde_json::from_slice(&reply.body).unwrap_or_default();
            self.observed.extend(shape(&format!("route {method} {path}{owner} {} ", reply.status), &fields));
        }
    }

    fn use_other_routes(&mut self) {
        let id = &self.database.runs_of("fails")[0].id;
        let get = "/ /jobs/fails /runs /runs/{id} /timeline /live /sign-in /healthz /readyz /metrics /openapi.json";
        for (method, paths) in [("GET", get), ("POST", "/sign-in /sign-out /actions/trigger")] {
            for path in paths.split(' ') {
                // Only the status line is read, because /live never ends.
                let mut connection = self.http().connect();
                connection.send(method, &path.replace("{id}", id), &[], b"");
                let line = connection.line().unwrap();
                self.observed.insert(format!("route {method} {path} {}", line.split(' ').nth(1).unwrap()));
            }
        }
    }

    fn read_metrics(&mut self) {
        let mut text = String::new();
        eventually("the metrics include those from the database", WAIT_TIMEOUT, || {
            text = String::from_utf8(self.http().ask("GET", "/metrics", None).body).unwrap();
            let has_problem = |kind: &str| {
                text.lines().any(|line| {
                    line.starts_with("cronlatch_job_problem{") && line.contains(&format!("kind=\"{kind}\""))
                })
            };
            text.contains("\ncronlatch_last_success_timestamp_seconds{")
                && ["failed", "missed", "no_host", "on_stop_pending", "overdue", "undelivered"]
                    .into_iter()
                    .all(has_problem)
        });
        let varying_labels = regex::Regex::new(r#"\b(job_name|le|version)="[^"]*""#).unwrap();
        for line in text.lines() {
            if let Some(name_and_type) = line.strip_prefix("# TYPE ") {
                self.observed.insert(format!("metric {name_and_type}"));
            } else if line.starts_with("cronlatch_") {
                let series = varying_labels.replace_all(line.rsplit_once(' ').unwrap().0, "$1");
                let (name, labels) = series.trim_end_matches('}').split_once('{').unwrap_or_default();
                self.observed.extend(labels.split_terminator(',').map(|label| format!("metric {name} label {label}")));
            }
        }
    }

    fn sign_out_on_a_host_with_other_jobs(&mut self) {
        let (file, token) = (self.fleet.folder().join("tokens"), "a-token-for-this-scenario-only");
        fs::write(&file, format!("write {token}\n")).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        let http = "[http]\ntoken_file = 'DIRECTORY/tokens'\npublic_url = 'http://localhost/'";
        let config = CONFIG.replace("exit 3", "exit 4").replace("[http]", http);
        self.start(EPHEMERAL_HOST, &config.replace("[daemon]", "[daemon]\nephemeral = true"));
        let mut browser = Browser::signed_in(&socket_of(self.fleet, EPHEMERAL_HOST), token);
        let form = regex::Regex::new(r#"(?s)id="sign-out".*?name="form" value="([^"]*)""#).unwrap();
        let page = browser.read("/").text;
        assert_eq!(browser.send("/sign-out", &[("form", &form.captures(&page).unwrap()[1])]).reply.status, 303);
        eventually("the sign-out is stored", WAIT_TIMEOUT, || !self.database.rows("sign_outs").is_empty());
        eventually("the hosts' disagreement has a timer", WAIT_TIMEOUT, || {
            self.database.rows("problem_timers").iter().any(|row| row["incident"] == "disagreement")
        });
    }

    /// Observes the variables that a process has saved in `PROCESS.env`.
    fn environment(&mut self, process: &str) {
        let environment = fs::read_to_string(self.fleet.folder().join(format!("{process}.env"))).unwrap();
        let names = environment.lines().filter_map(|line| Some(line.strip_prefix("CRONLATCH_")?.split_once('=')?.0));
        self.observed.extend(names.map(|name| format!("environment of {process} CRONLATCH_{name}")));
    }

    fn start(&mut self, host: &str, template: &str) {
        let config = render(template, self.fleet, self.url, &self.webhook, host);
        self.daemons.push(self.build.start(self.fleet, host, &config));
    }

    fn daemon(&self) -> &Daemon {
        self.daemons.last().unwrap()
    }

    fn http(&self) -> Endpoint {
        socket_of(self.fleet, MAIN_HOST)
    }

    #[track_caller]
    fn command(&self, arguments: &str) {
        self.build.succeed(&self.fleet.config_path(self.daemon().host()), arguments);
    }

    fn exit_code(&mut self, arguments: &str) {
        let code = self.build.run(&self.fleet.config_path(MAIN_HOST), arguments).code;
        self.observed.insert(format!("exit `{arguments}` {code}"));
    }

    #[track_caller]
    fn json(&mut self, arguments: &str) {
        let answer = self.build.run(&self.fleet.config_path(MAIN_HOST), &format!("{arguments} --json"));
        self.observed.extend(shape(&format!("json `{arguments}` "), &Value::from(answer.objects())));
    }

    #[track_caller]
    fn events(&mut self, job: &str, names: &[&str]) {
        for name in names {
            let event = self.daemon().wait_for_event(name, |event| event["job"] == job);
            self.observed.extend(shape(&format!("log {name} "), &event));
        }
    }

    /// `arguments` start with the job's name.
    #[track_caller]
    fn trigger(&self, arguments: &str, state: &str) {
        let job = arguments.split(' ').next().unwrap();
        // The exit code depends on whether the run has already ended when the command sees it.
        let answer = self.build.run(&self.fleet.config_path(self.daemon().host()), &format!("trigger {arguments}"));
        assert!([0, 1, 75].contains(&answer.code), "{answer:?}");
        self.wait_for(job, state);
    }

    #[track_caller]
    fn wait_for(&self, job: &str, state: &str) {
        self.database.wait_for_run(job, &format!("is {state}"), |run| run.state == state);
    }
}
