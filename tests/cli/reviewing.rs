//! `check` and `forecast` on a machine that has none of the production secrets, programs and users.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::cli::run_cli;
use crate::support::fleet::Fleet;

/// The database URL comes from a variable in production.
const PRODUCTION: &str = r#"
[database]
password_file = "/no/such/password"

[http]
listen = "0.0.0.0:8470"
token_file = "/no/such/tokens"

[notify.ops]
url_file = "/no/such/url"

[defaults]
user = "no-such-user"
notify = ["ops"]
env_file = "/no/such/env"
output = "/etc/passwd/{job}.log"
lock = "shared"

[jobs.backup]
schedule = "0 2 * * *"
command = ["/no/such/backup"]
expect_duration = { max = "1h" }

[jobs.report]
schedule = "30 2 * * *"
command = ["/no/such/report"]
"#;

#[test]
fn the_contents_can_be_checked_anywhere() {
    let fleet = Fleet::new();
    fleet.configure("a", PRODUCTION);
    let config = fleet.config_path("a");
    fs::set_permissions(&config, fs::Permissions::from_mode(0o666)).unwrap();
    assert_eq!(run_cli(&config, &["check"]).code, 78);
    let output = run_cli(&config, &["check", "--contents-only"]);
    assert!(output.code == 0 && output.stdout.contains(": 2 jobs, no problems\n"), "{output:?}");

    fs::write(&config, PRODUCTION.replace("30 2", "30 25")).unwrap();
    for command in ["check", "forecast"] {
        let output = run_cli(&config, &[command, "--contents-only"]);
        assert!(output.code == 78 && format!("{output:?}").contains("jobs.report.schedule"), "{output:?}");
    }
}

#[test]
fn a_forecast_from_the_contents_uses_the_expected_durations() {
    let fleet = Fleet::new();
    let forecast = |text: &str| {
        fleet.configure("a", text);
        run_cli(&fleet.config_path("a"), &["forecast", "--contents-only", "--check", "--for", "2d"])
    };
    let clash = forecast(PRODUCTION);
    assert!(clash.code == 1 && clash.stdout.contains("report"), "{clash:?}");
    let fine = forecast(&PRODUCTION.replace("\"1h\"", "\"10m\""));
    assert_eq!(fine.code, 0, "{fine:?}");
}

#[test]
fn the_programs_of_other_hosts_are_not_examined() {
    let fleet = Fleet::new();
    let job = |name: &str, keys: &str| {
        format!("[jobs.{name}]\nschedule = '@daily'\ncommand = ['/no/such/{name}']\nuser = 'no-{name}'\n{keys}\n")
    };
    let jobs = [job("here", "labels = ['web']"), job("named", "hosts = ['db-*']"), job("labelled", "labels = ['gpu']")];
    let head = "[database]\nurl = 'sqlite:///never-made.db'\n[daemon]\nhost = 'web-1'\nlabels = ['web']\n";
    fleet.configure("a", &format!("{head}{}", jobs.concat()));
    let findings = run_cli(&fleet.config_path("a"), &["check", "--json"]).objects();
    let warnings = findings.iter().filter(|finding| finding["severity"] == "warning");
    assert_eq!(Vec::from_iter(warnings.map(|it| it["key"].as_str().unwrap())), ["jobs.here.command", "jobs.here.user"]);
}
