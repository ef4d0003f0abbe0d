//! Follows the advice of `import` literally.

use std::collections::BTreeMap;
use std::process::{Command, Output};

use super::Folder;
use super::adoption::{Imported, import};
use crate::support::machine::write_script;

fn import_line(line: &str) -> Imported {
    import(&format!("MAILTO=joe\n@daily {line}\n")).remove(0)
}

/// Runs `line` with a program `job` that fails or succeeds, and a `logger` that consumes its input.
fn run(line: &str, fails: bool) -> Output {
    let folder = Folder::new();
    let job = if fails { "echo broken >&2; exit 3" } else { "[ $# = 0 ] || seq $1" };
    write_script(&folder.path().join("job"), &format!("#!/bin/sh\n{job}\n"));
    write_script(&folder.path().join("logger"), "#!/bin/sh\ncat >/dev/null\n");
    Command::new("/bin/sh")
        .args(["-c", line])
        .current_dir(folder.path())
        .env("PATH", ".:/usr/bin:/bin")
        .output()
        .unwrap()
}

#[test]
fn alert_on_output_is_offered_exactly_if_the_failure_is_printed() {
    for line in [
        "job 2>&1 | logger",
        "job | logger",
        "job 2>&1 | grep -v x >> log",
        "job 2>&1 | grep -v x",
        "job 2>&1 | tee log",
        "job 2>&1 | tee log >/dev/null",
        "job >log 2>&1 || true",
        "job 2>&1 >log || true",
        "job >log 2>&1 || echo failed >&2",
        "job >log 2>&1 || echo failed | logger",
        "(job || echo failed) 2>&1 | logger",
        "{ job; job; } >log 2>&1",
        "sh -c 'job | cat' >log 2>&1",
        "exec >log 2>&1; job || echo failed",
        "bash -c 'job |& logger'",
    ] {
        let Imported { toml, notes, .. } = import_line(line);
        let output = run(line, true);
        let prints = !output.stdout.is_empty() || !output.stderr.is_empty();
        assert!(notes.contains("hides a failure"), "{line}: {notes}");
        assert_eq!([&notes, &toml].map(|text| text.contains("alert_on_output")), [prints; 2], "{toml}{notes}");
    }
}

#[test]
fn a_changed_line_fails_exactly_if_its_program_does() {
    const PIPEFAIL: &str = "`bash -o pipefail`";
    let cases: [(&str, &[&str], &str); 12] = [
        ("job || echo failed; date", &["`{ ...; exit 1; }`"], "job || { echo failed; exit 1; }; date"),
        ("job 2>&1 | logger", &[PIPEFAIL], "bash -o pipefail -c 'job 2>&1 | logger'"),
        (
            "job 2>&1 | grep -v x >>log",
            &[PIPEFAIL, "`{ ... || true; }`"],
            "bash -o pipefail -c 'job 2>&1 | { grep -v x >>log || true; }'",
        ),
        (
            "job 99999 | head",
            &[PIPEFAIL, "`{ ... || [ $? = 141 ]; }`"],
            "bash -o pipefail -c '{ job 99999 || [ $? = 141 ]; } | head'",
        ),
        ("job; date", &["with `&&`"], "job && date"),
        ("job | logger; date", &[PIPEFAIL, "with `&&`"], "bash -o pipefail -c 'job | logger' && date"),
        ("if ! job; then echo no; fi", &["run `exit 1`"], "if ! job; then echo no; exit 1; fi"),
        (
            "job 2>&1 | grep -q broken && echo no",
            &["`if ...; then exit 1; fi`"],
            "if job 2>&1 | grep -q broken && echo no; then exit 1; fi",
        ),
        (
            "job || exit 0; sync log || true",
            &["`exit 99`", "`decline_codes = [99]`"],
            "job || exit 99; sync log || true",
        ),
        ("job & wait", &["a job of its own"], "job"),
        ("job &> log", &["`> FILE 2>&1`"], "job > log 2>&1"),
        ("job &", &["remove the `&`"], "job"),
    ];
    for (line, advice, changed) in cases {
        let notes = import_line(line).notes;
        assert!(advice.iter().all(|part| notes.contains(part)), "{line}: {notes}");
        assert_eq!([false, true].map(|fails| run(changed, fails).status.success()), [true, false], "{changed}");
    }
}

#[test]
fn the_keys_in_a_note_are_valid_for_its_job() {
    let setting = regex::Regex::new("`([a-z_]+ = [^`]+)`").unwrap();
    for line in [
        "job | grep -v ok",
        "role || exit 0; job",
        "lckdo -W 90 /run/a job",
        "run-this-one job",
        "consul lock jobs/a job",
        "prepare && flock /run/a job",
        "logrotate /etc/a",
        "run-parts /etc/cron.daily",
        "job $(date +%F)",
    ] {
        let Imported { toml, notes, .. } = import_line(line);
        assert!(setting.is_match(&notes), "{line}: {notes}");
        let mail = toml.lines().filter_map(|line| Some(line.split_once("add: ")?.1));
        let own = toml.lines().filter(|line| !line.starts_with('#'));
        let advised = setting.captures_iter(&notes).map(|found| found.get(1).unwrap().as_str());
        let mut job: BTreeMap<_, _> =
            own.chain(advised).chain(mail).filter_map(|line| line.split_once(" = ")).collect();
        if job.contains_key("command") {
            job.remove("shell");
        }
        let keys: String = job.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
        let checked = Folder::new().check(&format!("[jobs.a]\n{keys}"));
        assert_eq!(checked.code, 0, "{keys}{checked:?}");
    }
}
