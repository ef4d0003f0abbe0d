//! Where a job's output goes: `output`, `output_keep`.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};

use cronlatch::job::{OutputFile, OutputRetention, OutputTo};

use rustix::fs::{CWD, mkfifoat};

use crate::config::fixtures::{job, load_valid, problems_of, secs, warnings};

#[track_caller]
fn output(keys: &str) -> OutputTo {
    load_valid(&job(keys)).jobs[0].output.clone()
}

#[test]
fn output_goes_to_the_log_or_to_files_or_is_discarded() {
    assert_eq!(output(""), OutputTo::Log);
    assert_eq!(output("output = \"log\""), OutputTo::Log);
    assert_eq!(output("output = \"discard\""), OutputTo::Discard);
    let pattern = "/var/log/{job}/{host}-{date}T{time}-{run}.log";
    let to = |keep| OutputTo::File(Box::new(OutputFile { pattern: pattern.to_owned(), keep }));
    let keys = format!("output = \"{pattern}\"\n");
    assert_eq!(output(&keys), to(OutputRetention::default()));
    let keep = OutputRetention { size: 1 << 20, files: 5, age: Some(secs(30 * 86_400)), rotates_in_run: true };
    assert_eq!(output(&format!("{keys}output_keep = {{ size = \"1M\", age = \"30d\" }}")), to(keep));
    let defaults = "[defaults]\noutput_keep = { size = \"2M\", files = 0 }\n";
    assert_eq!(
        output(&format!("{keys}output_keep = {{ files = 3 }}\n{defaults}")),
        to(OutputRetention { size: 2 << 20, files: 3, age: None, rotates_in_run: true })
    );
    assert_eq!(output(defaults), OutputTo::Log, "a default `output_keep` applies only to file output");
}

#[test]
fn invalid_output_keys_are_reported_with_location_and_fix() {
    let known = "Supported placeholders: {job}, {host}, {run}, {date}, {time}.";
    let cases = [
        (
            r#"output = "file""#,
            r#"6:1: jobs.a.output = "file": Invalid output destination. Use "log", "discard" or an absolute path such as "/PATH/TO/{job}.log"."#.to_owned(),
        ),
        (
            r#"output = "/dev/null""#,
            r#"6:1: jobs.a.output = "/dev/null": This is not a regular file. Use `output = "discard"`."#.to_owned(),
        ),
        (
            r#"output = "/dev/stderr""#,
            r#"6:1: jobs.a.output = "/dev/stderr": This is not a regular file. Use `output = "log"`."#.to_owned(),
        ),
        (
            r#"output = "/a/{jobs}.log""#,
            format!(r#"6:1: jobs.a.output = "/a/{{jobs}}.log": Unknown placeholder {{jobs}}. {known}"#),
        ),
        (
            r#"output = "/a/{job.log""#,
            format!(r#"6:1: jobs.a.output = "/a/{{job.log": The path has an unmatched brace. {known}"#),
        ),
        (
            r#"output = "/a/job}{job}""#,
            format!(r#"6:1: jobs.a.output = "/a/job}}{{job}}": The path has an unmatched brace. {known}"#),
        ),
        (
            r#"output = "/a/../{job}""#,
            r#"6:1: jobs.a.output = "/a/../{job}": The path cannot contain "..". Use a path without it."#.to_owned(),
        ),
        (
            r#"output = "/a/""#,
            r#"6:1: jobs.a.output = "/a/": The path refers to a directory. Append a file name."#.to_owned(),
        ),
        (
            r#"output_keep = { files = 3 }"#,
            r#"6:1: jobs.a.output_keep = { files = 3 }: This key has no effect without `output = "/PATH/TO/{job}.log"`. Set `output = "/PATH/TO/{job}.log"`, or remove `output_keep`."#.to_owned(),
        ),
        (
            "output = \"/a/b\"\noutput_keep = { size = \"100\" }",
            r#"7:17: jobs.a.output_keep.size = "100": A size must be an integer followed by K, M, G or T. Use a value such as `size = "512M"`."#.to_owned(),
        ),
        (
            "output = \"/a/b\"\noutput_keep = { keep = 3 }",
            "7:17: jobs.a.output_keep.keep: This key is not valid in a job's `output_keep`. \
             It belongs in [history]."
                .to_owned(),
        ),
    ];
    for (keys, message) in cases {
        assert_eq!(problems_of(&job(keys)), [format!("cronlatch.toml:{message}")], "{keys}");
    }
}

#[test]
fn check_warns_about_two_jobs_with_the_same_output_files() {
    let two = |pattern: &str| {
        job(&format!("[jobs.b]\nschedule = []\nshell = \"true\"\n[defaults]\noutput = \"{pattern}\"\n"))
    };
    assert_eq!(
        warnings(&two("/tmp/cronlatch-jobs.log")),
        [
            r#"cronlatch.toml:10:1: defaults.output = "/tmp/cronlatch-jobs.log": Jobs a and b write to the same files, and both rotate them. Add `{job}` to the path."#
        ]
    );
    assert_eq!(warnings(&two("/tmp/cronlatch-{job}.log")), [""; 0]);
}

#[test]
fn check_warns_about_unwritable_output_paths() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name).display().to_string();
    fs::write(at("file"), "").unwrap();
    symlink(at("file"), at("link")).unwrap();
    mkfifoat(CWD, at("fifo"), 0o600.into()).unwrap();
    for (name, mode) in [("closed", 0o755), ("shared", 0o775), ("open", 0o777)] {
        fs::create_dir(at(name)).unwrap();
        fs::set_permissions(at(name), fs::Permissions::from_mode(mode)).unwrap();
    }
    let closed = format!("The job's user cannot create files in {} on this host.", at("closed"));
    let cases = [
        ("file", format!("The job's user cannot write to {} on this host.", at("file"))),
        ("link", format!("On this host, {} is a symbolic link, and links are not followed for output.", at("link"))),
        ("fifo", format!("On this host, {} is not a regular file, so output cannot be written to it.", at("fifo"))),
        ("file/{job}.log", format!("On this host, {} is not a directory.", at("file"))),
        ("closed/{job}.log", closed.clone()),
        ("closed/new/{job}/{date}.log", closed),
        // The job's user may belong to the directory's group.
        ("shared/{job}.log", String::new()),
        ("open/new/{job}-{date}.log", String::new()),
    ];
    for (pattern, problem) in cases {
        let keys = format!("user = \"nobody\"\ndirectory = \"/\"\noutput = \"{}\"", at(pattern));
        let messages = warnings(&job(&keys));
        let expected: Vec<_> =
            (!problem.is_empty()).then(|| format!("= \"{}\": {problem} ", at(pattern))).into_iter().collect();
        assert_eq!(messages.len(), expected.len(), "{pattern}: {messages:?}");
        assert!(expected.iter().all(|part| messages[0].contains(part)), "{pattern}: {messages:?}");
    }
    let own = warnings(&job(&format!("user = \"@daemon\"\noutput = \"{}\"", at("closed/{job}.log"))));
    assert_eq!(own, [""; 0], "the user who runs the check can write there");
}

#[test]
fn the_limits_of_stored_output_are_checked() {
    load_valid(&job(
        "store_output = false\n[output]\nstore = true\nmax_per_run = \"64M\"\nmax_total = \"64M\"\nkeep = \"1h\"",
    ));
    for (keys, expected) in [
        ("max_per_run = \"1K\"", "The size must be at least 64K."),
        ("max_per_run = \"65M\"", "The size must be at most 64M."),
        ("max_per_run = \"2M\"\nmax_total = \"1M\"", "Raise `max_total` or lower `max_per_run`."),
    ] {
        let problems = problems_of(&job(&format!("[output]\n{keys}")));
        assert!(problems.len() == 1 && problems[0].contains(expected), "{problems:?}");
    }
}
