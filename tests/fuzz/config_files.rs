//! Fuzzes the configuration loader.

use std::fs;
use std::path::Path;

use cronlatch::config;

use crate::harness::FuzzTarget;

const SAMPLE: &str = include_str!("../../config/cronlatch.toml");
const HEAD: &str = "[database]\nurl = \"sqlite:///tmp/a.db\"\n[jobs.a]\nschedule = \"@daily\"\nshell = \"true\"\n";

/// TOML values and punctuation. The test adds the known keys.
const WORDS: [&str; 42] = [
    "\"\"",
    "\"30s\"",
    "\"0s\"",
    "\"7d\"",
    "\"infinite\"",
    "\"584542046years\"",
    "\"Europe/Berlin\"",
    "\"2027-01-01\"",
    "\"2027-12-31T18:00:00+01:00\"",
    "2027-12-31T18:00:00Z",
    "\"* * * * *\"",
    "\"H H * * *\"",
    "\"wait\"",
    "\"replace\"",
    "\"rerun\"",
    "\"every\"",
    "\"all\"",
    "\"1 GiB\"",
    "\"postgres://a:b@[::1]:5/c?sslmode=verify-full\"",
    "\"unix:/a\"",
    "\"https://a@b:1/c?d#e\"",
    "\"/a/{job}/{run}\"",
    "[]",
    "{}",
    "{ a = 1 }",
    "[\"a\", \"b\"]",
    "{ from = \"2027-12-24\", until = \"2027-12-26\" }",
    "{ schedule = \"0 22 * * FRI\", lasts = \"58h\" }",
    "0x7fffffffffffffff",
    "1e400",
    "true",
    " = ",
    "\n[jobs.b]\n",
    "\n[defaults]\n",
    "\n[[jobs.a]]\n",
    ".",
    "\n[[jobs]]\n",
    "\n[jobs.a.b]\n",
    "\r\n",
    "“\u{a0}",
    "0o22",
    "${A}",
];

/// Puts each key of the sample in its own small file, because small inputs are faster to parse.
fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = vec![include_bytes!("../../config/demo.toml").to_vec()];
    let mut table = "";
    for line in SAMPLE.lines() {
        if line.starts_with('[') {
            table = line;
        }
        let shown = line.trim_start_matches("# example: ").trim_start_matches('#');
        if shown.split_once(" = ").is_some_and(|(key, _)| key.chars().all(|c| c.is_ascii_lowercase() || c == '_')) {
            seeds.push(format!("{HEAD}{table}\n{shown}\n").replace("\n[database]\n", "\n").into());
        }
    }
    seeds
}

#[test]
fn any_configuration_file_loads_or_reports_a_problem() {
    let folder = tempfile::tempdir().unwrap();
    let main = folder.path().join("cronlatch.toml");
    let words = WORDS.into_iter().chain(config::known_keys().map(|(_, key)| key)).collect();
    FuzzTarget { name: "schedule_files", inputs: 300_000, seeds: seeds(), words }.run(|input| {
        let text = String::from_utf8_lossy(input);
        fs::write(&main, input).unwrap();
        let job_file = config::load_jobs(Path::new("a.toml"), text.into_owned());
        let loaded = config::load(&main);
        assert!(loaded.settings.is_some() || !loaded.problems.is_empty(), "rejected without a reported problem");
        let messages = job_file.problems.iter().chain(&loaded.problems).map(ToString::to_string);
        let descriptions: Vec<_> = loaded.jobs.iter().map(|job| job.schedule.describe()).collect();
        format!(
            "{} {descriptions:?} {}",
            messages.collect::<Vec<_>>().join("\n"),
            loaded.schedule_digest().to_string().len()
        )
    });
}
