//! Valid files whose jobs would look healthy or protected although they are not.

use std::process::Command;

use super::fixtures::{HEAD, folder, job, problems_of, warnings};

fn shell_warnings(script: &str) -> String {
    warnings(&format!("{HEAD}[jobs.a]\nschedule = []\nshell = {script:?}\n")).join("\n")
}

#[test]
fn a_key_below_the_env_header_is_told_to_move() {
    for table in ["jobs.a.env", "defaults.env"] {
        for line in ["lock = 'db'", "timeout = '1h'", "on_failure = 'page $CRONLATCH_JOB hunter2'"] {
            let found = warnings(&job(&format!("[{table}]\nTIMEOUT = '5'\n{line}")));
            assert!(
                matches!(&found[..], [one] if one.contains("Move the line above") && !one.contains("hunter2")),
                "{found:?}"
            );
        }
        for line in ["retries = 3", "on_failure = ['page']", "enabled = false"] {
            let found = problems_of(&job(&format!("[{table}]\n{line}"))).join("\n");
            assert!(found.contains("Move the line above") && !found.contains("quotes"), "{found}");
        }
    }
    assert_eq!(warnings(&job("env = { timeout = '5' }")), [""; 0]);
}

/// The shell is the judge. `expr 0` fails.
#[test]
fn a_script_is_reported_exactly_if_it_loses_a_failure_by_accident() {
    let directory = tempfile::tempdir().unwrap();
    for script in [
        "expr 0 | gzip > app.gz",
        "expr 0 > app\ngzip -f app\n",
        "# It's the dump.\nexpr 0 \\\n  | gzip > app.gz\n",
        "set -e\nexpr 0 | gzip > app.gz",
        "set -e\nexpr 0 > app && gzip -f app\nexpr 1",
        "expr 0 <<END\nit's\nEND\nexpr 1 || exit 1",
        "expr 0 > app && gzip < app > app.gz",
        "expr 0 > app &&\n  gzip -f app\n",
        "set -e\nexpr 0 > app\ngzip -f app\n",
        "/bin/bash -eo pipefail -c 'expr 0 | gzip > app.gz; expr 1'",
        "rm missing || true\nexpr \\\n  0 <<END\na | b\nc\nEND\n# done\n",
        "case a in a|b) expr 0;; *) expr 1;; esac",
        "dump() { expr 0; }\ndump",
        "dump() { expr 0 | cat; }\ndump",
    ] {
        let output = Command::new("/bin/sh").args(["-c", script]).current_dir(&directory).output().unwrap();
        let found = shell_warnings(script);
        assert_eq!(found.contains("If `expr` fails"), output.status.success(), "{script}: {found}");
        assert!(output.status.success() || found.is_empty(), "{script}: {found}");
    }
    assert!(shell_warnings("set -euo pipefail\nexpr 0 | cat").contains("`pipefail` needs bash"));
}

#[test]
fn an_entry_of_mask_must_name_a_variable() {
    let files = folder(&[("job.env", "SLACK_URL=https://chat.example/abc\n")]);
    let env_file = format!("env_file = {:?}", files.path().join("job.env"));
    for source in [&env_file, "env = { SLACK_URL = 'abcdefg' }", "pass_env = ['SLACK_URL']"] {
        let found = |mask: &str| warnings(&job(&format!("{source}\n{mask}"))).join("\n");
        assert_eq!(found("mask = ['SLACK_URL']"), "");
        assert_eq!(found("[defaults]\nmask = ['OF_ANOTHER_JOB']"), "");
        assert!(found("mask = ['slack_url']").contains("Write \"SLACK_URL\""));
        assert!(found("[defaults]\nmask = ['slack_url']").contains("Write \"SLACK_URL\""));
        let unknown = found("mask = ['hunter2']");
        assert!(unknown.contains("masks nothing") && !unknown.contains("hunter2"), "{unknown}");
    }
}
