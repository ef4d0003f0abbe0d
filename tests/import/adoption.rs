//! Lines that would look healthy after an import although they no longer do what they did in cron.

use std::collections::BTreeMap;

use super::{Folder, jobs, run};

/// An imported entry.
pub(super) struct Imported {
    name: String,
    pub toml: String,
    keys: toml::Table,
    pub notes: String,
}

pub(super) fn import(crontab: &str) -> Vec<Imported> {
    let output = Folder::with("tab", crontab).import(&["tab", "--user", "root", "--json"]);
    assert_eq!(output.code, 0, "{output:?}");
    let entry = |object: &serde_json::Value| {
        let toml = object["toml"].as_str()?.to_owned();
        let (name, keys) = jobs(&toml).pop_first()?;
        let text = |note: &serde_json::Value| ["what", "remedy"].map(|key| note[key].as_str().unwrap()).join(" ");
        let notes = object["notes"].as_array()?.iter().map(text).collect::<Vec<_>>().join("\n");
        Some(Imported { name, toml, keys, notes })
    };
    output.objects().iter().filter_map(entry).collect()
}

#[test]
fn background_work_gets_time_to_finish_and_a_note() {
    let crontab = "@daily a &>> /var/log/a\n@daily nohup b &\n@daily screen -dm c\n@daily php artisan schedule:run\n\
                   @daily flock -n /run/e.lock e &>/var/log/e\n\
                   @daily f & g 2>&1 & wait\nSHELL=/bin/bash\n@daily h &> /var/log/h\n";
    let entries = import(crontab);
    let remedies = ["`>> FILE 2>&1`", "remove the `&`", "in the foreground", "a job of its own", "`> FILE 2>&1`"];
    let (in_background, others) = entries.split_at(remedies.len());
    for (entry, remedy) in in_background.iter().zip(remedies) {
        assert_eq!(entry.keys["linger"].as_str(), Some("24h"), "{}", entry.toml);
        assert!(entry.notes.contains(remedy), "{}", entry.notes);
    }
    assert_eq!(entries[0].keys["command"][2].as_str(), Some("a &>> /var/log/a"));
    let unchanged = others.iter().map(|entry| (entry.keys.contains_key("linger"), entry.notes.contains("linger")));
    assert_eq!(unchanged.collect::<Vec<_>>(), [(false, false); 2]);
    assert_eq!(others[1].notes, "");
}

/// The shell is the judge: a line needs a note if it exits with 0 although `$FAIL` has failed.
#[test]
fn a_line_is_reported_exactly_if_the_shell_hides_its_failure() {
    let lines = [
        "$FAIL || echo failed",
        "$FAIL && echo ok || echo failed",
        "$FAIL | tail -n 1",
        "$FAIL 2>&1 | grep -v ok",
        "$FAIL; echo finished",
        "if ! $FAIL; then echo failed; fi",
        "sh -c '$FAIL || true'",
        "$FAIL || exit 0; echo working",
        "$FAIL && exit 0; expr 1",
        "if $FAIL; then expr 1; fi",
        "out=$($FAIL 2>&1) || echo $out",
        "test -s /no/such/file || echo missing",
        "$FAIL & wait",
        "$FAIL & wait $!",
        "echo starting; $FAIL",
        "cd / && $FAIL && echo ok",
        "echo text | $FAIL",
        "test -e /no/such/file || $FAIL",
        "$FAIL || { echo failed; exit 1; }",
        "$FAIL; code=$?; echo finished; exit $code",
        "set -e; $FAIL; echo finished",
        "bash -o pipefail -c '$FAIL | cat'",
    ];
    let crontab: String = lines.iter().map(|line| format!("@daily {line}\n")).collect();
    let entries = import(&format!("FAIL=expr 0\n{crontab}"));
    assert_eq!(entries.len(), lines.len());
    for Imported { toml, keys, notes, .. } in entries {
        let is_hidden = run(&keys).1 == 0;
        let is_reported = [&notes, &toml].map(|text| text.contains("alert_on_output = true"));
        assert_eq!(is_reported, [is_hidden; 2], "{toml}{notes}");
        assert_eq!(notes.contains("`success_codes = [0, 1]`"), toml.contains("grep"), "{notes}");
    }
}

#[test]
fn mailto_offers_alerts_on_output_unless_cron_mailed_only_failures() {
    let entries = import("@daily a\nMAILTO=joe\n@daily b\n@daily -n c\nMAILTO=\"\"\n@daily d\n");
    let offers: Vec<bool> = entries.iter().map(|entry| entry.toml.contains("add: alert_on_output = true")).collect();
    assert_eq!(offers, [false, true, false, false]);
}

#[test]
fn a_lock_that_stays_in_the_command_gets_the_keys_with_the_same_effect() {
    let crontab = "@daily setlock -n /var/lock/a index\n@daily lckdo -W 90 /run/lock/a compact\n\
                   @daily flock /run/lock/a vacuum\n@daily ./prepare && flock -w 600 /run/b.lock ./load\n\
                   @daily /opt/run-locked /run/b.lock /opt/verify\n@daily consul lock jobs/c bill\n";
    let entries = import(crontab);
    let notes: BTreeMap<&str, &str> = entries.iter().map(|entry| (entry.name.as_str(), entry.notes.as_str())).collect();
    for (job, lock, wait) in [
        ("index", "/run/lock/a", None),
        ("compact", "/run/lock/a", Some("`wait_for = \"90s\"`")),
        ("vacuum", "/run/lock/a", Some("`wait_for = \"7d\"`")),
        ("load", "/run/b.lock", Some("`wait_for = \"600s\"`")),
        ("verify", "/run/b.lock", Some("`wait_for`")),
        ("bill", "jobs/c", Some("`wait_for = \"7d\"`")),
    ] {
        let note = notes[job];
        assert!(note.contains(&format!("Set `lock = \"{lock}\"` on every job")), "{note}");
        assert_eq!(note.contains("`overlap = \"wait\"`"), wait.is_some(), "{note}");
        assert!(wait.is_none_or(|wait| note.contains(wait)), "{note}");
    }
    assert_eq!(entries[2].keys["shell"].as_str(), Some("flock /run/lock/a vacuum"), "setlock still locks the file");
}
