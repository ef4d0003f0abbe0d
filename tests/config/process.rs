//! How a job's process is set up: `user`, `group`, `umask`, `env_file`, `stdin`, `nice`, `limits`.

use std::path::PathBuf;

use cronlatch::job::{Limits, ProcessSetup, Stdin, Umask};

use crate::config::fixtures::{job, load_valid, problems_of, secs};

#[track_caller]
fn process(keys: &str) -> ProcessSetup {
    load_valid(&job(keys)).jobs[0].process.clone()
}

#[test]
fn all_process_keys_are_parsed() {
    let keys = "user = \"backup\"\ngroup = \"www-data\"\numask = \"0027\"\nenv_file = \"/etc/default/a\"\nnice = -5\n\
                stdin = { file = \"/etc/motd\" }\n\
                limits = { memory = \"512M\", cpu_time = \"10m\", open_files = 1024, processes = 64 }";
    let expected = ProcessSetup {
        user: Some("backup".to_owned()),
        group: Some("www-data".to_owned()),
        umask: Umask(0o027),
        env_file: Some(PathBuf::from("/etc/default/a")),
        stdin: Stdin::File(PathBuf::from("/etc/motd")),
        nice: -5,
        limits: Limits {
            memory: Some(512 << 20),
            cpu_time: Some(secs(600)),
            open_files: Some(1024),
            processes: Some(64),
        },
    };
    assert_eq!(process(keys), expected);
    assert_eq!(process(""), ProcessSetup::default());
    assert_eq!(process("user = \"@daemon\"\numask = \"022\"\nstdin = \"\"\nnice = 0\nlimits = {}"), process(""));
    assert_eq!(process("stdin = \"a\\nb\\n\"").stdin, Stdin::Text("a\nb\n".to_owned()));
    for name in ["_apt", "web.app", "DOMAIN\\\\joe", "joe@example.org", "machine$", "1a", "jörg"] {
        assert_eq!(process(&format!("user = \"{name}\"")).user, Some(name.replace("\\\\", "\\")));
    }
}

#[test]
fn invalid_process_keys_are_reported_with_location_and_fix() {
    let cases = [
        (
            r#"user = "1000""#,
            r#"6:1: jobs.a.user = "1000": Numeric user IDs are not supported because they can differ between hosts. Use a name, as in `user = "backup"`."#,
        ),
        (
            "user = 1000",
            r#"6:1: jobs.a.user = 1000: Numeric user IDs are not supported because they can differ between hosts. Use a name, as in `user = "backup"`."#,
        ),
        (r#"user = """#, r#"6:1: jobs.a.user = "": The name is empty. Use a name, as in `user = "backup"`."#),
        (
            r#"user = "joe:staff""#,
            r#"6:1: jobs.a.user = "joe:staff": This is not a valid user name. Use a name, as in `user = "backup"`."#,
        ),
        (
            r#"user = "@demon""#,
            r#"6:1: jobs.a.user = "@demon": This is not a valid user name. Use a name, as in `user = "backup"`."#,
        ),
        (
            r#"group = "@daemon""#,
            r#"6:1: jobs.a.group = "@daemon": This is not a valid group name. Use a name, as in `group = "www-data"`."#,
        ),
        (
            "umask = 22",
            r#"6:1: jobs.a.umask = 22: TOML reads a number as octal only if it starts with `0o`. Use three octal digits in quotes, as in `umask = "027"`."#,
        ),
        (
            "umask = 022",
            r#"6:9: Invalid TOML: a number cannot have a leading zero. Remove the zero, or quote an octal value, as in `umask = "022"`."#,
        ),
        (
            "umask = 0o1022",
            r#"6:1: jobs.a.umask = 0o1022: A umask can be at most 0o777. Use three octal digits in quotes, as in `umask = "027"`."#,
        ),
        (
            r#"umask = "1022""#,
            r#"6:1: jobs.a.umask = "1022": Invalid umask. Use three octal digits in quotes, as in `umask = "027"`."#,
        ),
        (
            r#"umask = "028""#,
            r#"6:1: jobs.a.umask = "028": Invalid umask. Use three octal digits in quotes, as in `umask = "027"`."#,
        ),
        (r#"env_file = "a""#, r#"6:1: jobs.a.env_file = "a": The path must be absolute. Use `env_file = "/..."`."#),
        ("nice = 20", "6:1: jobs.a.nice = 20: The value is out of range. Use an integer from -20 to 19."),
        (
            r#"limits = { memory = "512MB" }"#,
            r#"6:12: jobs.a.limits.memory = "512MB": The unit MB is ambiguous because it can mean powers of 1000. The units M and MiB are powers of 1024. Use `memory = "512M"`."#,
        ),
        (
            "limits = { memory = 512 }",
            r#"6:12: jobs.a.limits.memory = 512: The size has no unit. Use a value such as `memory = "512M"`."#,
        ),
        (
            r#"limits = { memory = "64K" }"#,
            r#"6:12: jobs.a.limits.memory = "64K": The size must be at least 1M. Use a value such as `memory = "512M"`."#,
        ),
        (
            r#"limits = { cpu_time = "1500ms" }"#,
            r#"6:12: jobs.a.limits.cpu_time = "1500ms": Fractional seconds are not supported. Use whole seconds, as in `cpu_time = "2s"`."#,
        ),
        (
            "limits = { open_files = 3 }",
            "6:12: jobs.a.limits.open_files = 3: The value is out of range. Use an integer from 8 to 4294967295.",
        ),
        ("limits = { files = 3 }", r#"6:12: jobs.a.limits.files: Unknown key. Did you mean `open_files`?"#),
        (
            "limits = 3",
            r#"6:1: jobs.a.limits = 3: Expected a table, found an integer. Use a value such as `limits = { memory_max = "512M" }`."#,
        ),
        ("memory = 3", "6:1: jobs.a.memory: This key is not valid in a job. It belongs in a job's `limits`."),
    ];
    for (keys, message) in cases {
        assert_eq!(problems_of(&job(keys)), [format!("cronlatch.toml:{message}")], "{keys}");
    }
}

#[test]
fn stdin_values_are_never_shown() {
    for (keys, expected) in [
        ("stdin = 12345", "6:1: jobs.a.stdin: Expected a string or a table."),
        ("stdin = [\"12345\"]", "6:1: jobs.a.stdin: Expected a string or a table."),
        ("stdin = {}", "6:1: jobs.a.stdin: The table has no `file` key."),
        ("stdin = { file = \"12345\" }", "6:11: jobs.a.stdin.file: The path must be absolute."),
        ("stdin = { text = \"12345\" }", "6:11: jobs.a.stdin.text: Unknown key."),
    ] {
        let messages = problems_of(&job(keys));
        assert!(messages[0].starts_with(&format!("cronlatch.toml:{expected} ")), "{keys}: {messages:?}");
        assert!(!messages.concat().contains("12345"), "{messages:?}");
    }
}

#[test]
fn job_limits_override_default_limits_individually() {
    let keys = "limits = { memory = \"1G\", processes = 8 }\n\
                [jobs.b]\nschedule = []\nshell = \"true\"\n\
                [defaults]\nlimits = { memory = \"64M\", open_files = 100 }\nuser = \"backup\"\numask = \"077\"\n";
    let loaded = load_valid(&job(keys));
    let limits_of = |n: usize| {
        let limits = loaded.jobs[n].process.limits;
        (limits.memory, limits.open_files, limits.processes)
    };
    assert_eq!(limits_of(0), (Some(1 << 30), Some(100), Some(8)));
    assert_eq!(limits_of(1), (Some(64 << 20), Some(100), None));
    assert!(loaded.jobs.iter().all(|job| job.process.umask == Umask(0o077)));
}
