//! Which time zone rules a command uses: the host's or the bundled ones.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::support::cli::command;
use crate::support::output::CommandOutput;

/// Installs tzdata that contains only Tokyo, `shift` seconds away from its real offset. The version is written first,
/// which is the worse order for a daemon that reads the directory in between.
pub fn install_tzdata(directory: &Path, version: &str, shift: i64) {
    fs::create_dir_all(directory).unwrap();
    let offset = 9 * 3_600 + shift;
    let (hours, minutes, seconds) = (offset / 3_600, offset / 60 % 60, offset % 60);
    let source = directory.join("tzdata.zi");
    fs::write(&source, format!("# version {version}\nZ Asia/Tokyo {hours}:{minutes}:{seconds} - JST\n")).unwrap();
    assert!(Command::new("/usr/sbin/zic").arg("-d").arg(directory).arg(source).status().unwrap().success());
}

fn ask(tzdir: &Path, job: &str, arguments: &[&str]) -> CommandOutput {
    let config = tzdir.join("cronlatch.toml");
    let database = tzdir.join("cronlatch.db");
    let text = format!(
        "[database]\nurl = \"sqlite://{}\"\n[jobs.job]\nuser = \"@daemon\"\nshell = \"true\"\n{job}",
        database.display()
    );
    fs::write(&config, text).unwrap();
    command(&config, arguments).env("TZDIR", tzdir).output().unwrap().into()
}

/// The first trigger from local midnight on 2027-01-05, in UTC.
fn next(tzdir: &Path, zone: &str, keys: &str) -> String {
    let arguments = ["next", "job", "--from", "2027-01-05", "--json"];
    let answer = ask(tzdir, &format!("timezone = {zone:?}\n{keys}"), &arguments);
    answer.objects()[0]["at"].as_str().unwrap_or_else(|| panic!("{answer:?}")).to_owned()
}

const DAILY: &str = "schedule = \"0 9 * * *\"";

#[test]
fn every_local_time_of_a_job_follows_the_bundled_rules() {
    let empty = tempfile::tempdir().unwrap();
    let every_hour = "every = \"1h\"";
    for keys in [
        DAILY,
        "at = \"2027-01-05T09:00\"",
        &format!("{every_hour}\nactive_from = \"2027-01-05T09:00\""),
        &format!("{every_hour}\nblackouts = [{{ from = \"2027-01-04\", until = \"2027-01-05T09:00\" }}]"),
        &format!("{every_hour}\nblackouts = [{{ schedule = \"0 22 * * *\", lasts = \"11h\" }}]"),
    ] {
        assert_eq!(next(empty.path(), "America/Vancouver", keys), "2027-01-05T16:00:00Z", "{keys}");
    }
}

#[test]
fn host_rules_are_used_only_if_they_are_newer_and_readable() {
    let folder = tempfile::tempdir().unwrap();
    let tzdir = folder.path();
    let (host, bundled) = ("2027-01-04T23:00:00Z", "2027-01-05T00:00:00Z");
    let expect = |at: &str, status: &str, found: &str| {
        assert_eq!(next(tzdir, "Asia/Tokyo", DAILY), at, "{found}");
        let checks = ask(tzdir, &format!("timezone = \"Asia/Tokyo\"\n{DAILY}"), &["doctor", "--json"]).objects();
        let check = checks.iter().find(|check| check["check"] == "tzdata").unwrap();
        assert!(check["status"] == status && check["found"].as_str().unwrap().contains(found), "{check}");
    };
    expect(bundled, "warn", "no version");
    install_tzdata(tzdir, "2024a", 3_600);
    expect(bundled, "ok", "2024a");
    install_tzdata(tzdir, "9000a", 3_600);
    expect(host, "ok", "9000a");
    assert_eq!(next(tzdir, "America/Vancouver", DAILY), "2027-01-05T16:00:00Z", "the host lacks this zone");
    fs::write(tzdir.join("tzdata.zi"), "# version unknown\n").unwrap();
    expect(bundled, "warn", "no version");
    fs::write(tzdir.join("+VERSION"), "9000b\n").unwrap();
    expect(host, "ok", "9000b");
    fs::write(tzdir.join("Asia/Tokyo"), "TZif2 truncated").unwrap();
    expect(bundled, "warn", "Asia/Tokyo");
}
