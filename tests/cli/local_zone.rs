//! `timezone = "local"` on a host whose other programs use a different zone.

use std::fs;
use std::process::Command;

use rustix::process::Signal;

use crate::support::cli::command;
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{NEVER, Schedule};

const LOCAL: &str = "timezone = \"local\"";

/// No other zone has its offsets, and no test machine is likely to be there.
const ZONE: &str = "Pacific/Chatham";

/// Runs its arguments with an `/etc` in which `localtime` links to UTC, as in a container image. It then mounts another
/// zone there, as `docker run -v` does.
const MOUNT_LOCALTIME: &str = r#"
cp /etc/passwd /etc/group . && mount -t tmpfs tmpfs /etc && cp passwd group /etc &&
ln -s /usr/share/zoneinfo/Etc/UTC /etc/localtime &&
mount --bind /usr/share/zoneinfo/Europe/Berlin /etc/localtime && exec "$@"
"#;

/// Configures host `a` with `"local"` in `[daemon]`, in `[defaults]` and in a job.
fn configure(fleet: &Fleet, database: &Database) {
    let text = Schedule::new(fleet, database).job("report", NEVER, "true", &[LOCAL]).on("a");
    let add = |text: String, table: &str| text.replace(table, &format!("{table}\n{LOCAL}"));
    fleet.configure("a", &["[daemon]", "[defaults]"].into_iter().fold(text, add));
}

fn run(command: &mut Command) -> CommandOutput {
    let output = CommandOutput::from(command.output().unwrap());
    assert_eq!(output.code, 0, "{output:?}");
    output
}

#[test]
fn check_and_the_daemon_name_the_zone_that_tz_selects() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    configure(&fleet, &database);
    let advice = format!("the TZ variable selects {ZONE}. Write \"{ZONE}\"");

    let check = || command(&fleet.config_path("a"), &["check", "--json"]);
    let warned_keys = |command: &mut Command| -> Vec<String> {
        let about_zone = run(command).objects().into_iter().filter(|found| found.to_string().contains(" selects "));
        about_zone.map(|found| found["key"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(warned_keys(check().env("TZ", ZONE)), ["daemon.timezone", "defaults.timezone", "jobs.report.timezone"]);
    assert_eq!(warned_keys(check().env("TZ", iana_time_zone::get_timezone().unwrap())), [""; 0]);

    fleet.launch_with("a", &[("TZ", ZONE)]);
    fleet.wait_until_up();
    let warnings = || fleet["a"].log().events("config.warning");
    assert_eq!(warnings().len(), 3);
    assert!(warnings().iter().all(|event| event["problem"].as_str().unwrap().contains(&advice)), "{:?}", warnings());
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event("daemon.reloaded", |_| true);
    assert_eq!(warnings().len(), 6);
}

#[test]
fn import_keeps_the_local_zone_and_names_the_one_that_tz_selects() {
    let crontab = tempfile::NamedTempFile::new().unwrap();
    fs::write(&crontab, "0 3 * * * /bin/true\n").unwrap();
    let import = |options: &[&str]| {
        run(Command::new(binary()).args(["import", "--user", "root"]).args(options).arg(crontab.path()).env("TZ", ZONE))
    };
    let advice = format!("pass `--timezone {ZONE}`");
    for options in [&[][..], &["--json"], &["--timezone", "local"]] {
        let output = import(options);
        assert!(output.stderr.contains(&advice) && !output.stdout.contains(ZONE), "{output:?}");
    }
    assert!(!import(&["--timezone", "UTC"]).stderr.contains(ZONE));
}

#[test]
#[ignore = "needs root with namespaces"]
fn check_names_the_zone_of_a_file_that_is_mounted_on_etc_localtime() {
    let fleet = Fleet::new();
    configure(&fleet, &Database::sqlite_in(fleet.folder()));
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", MOUNT_LOCALTIME, "sh", binary(), "check", "--config"]);
    let output = run(command.arg(fleet.config_path("a")).current_dir(fleet.folder()).env_remove("TZ"));
    let warning = "This means Etc/UTC here, but /etc/localtime selects Europe/Berlin. Write \"Europe/Berlin\"";
    assert!(output.stdout.contains(warning), "{output:?}");
}
