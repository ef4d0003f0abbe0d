//! Configuration loading: error messages, the effect of an invalid job file, and the samples in `config/`.

mod account;
mod advice;
mod after;
mod catch_up;
mod contention;
mod digest;
mod expect_duration;
pub(crate) mod fixtures;
mod lock_slots;
mod mistakes;
mod notifications;
mod on_stop;
mod outcome;
mod output;
mod parameters;
mod placement;
mod process;
mod sample;
mod schedule_keys;
mod silent_mistakes;
mod warnings;
mod webhooks;

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::time::Duration;

use cronlatch::config::{self, Scope};
use cronlatch::job::{Command, OnCrash, Overlap, Tz};
use cronlatch::lock::LeaseTiming;
use rustix::fs::{CWD, Mode, mkfifoat};

use crate::support::cpu;
use fixtures::{HEAD, VALID_CONFIG, folder, job, lines, load, load_valid, names, problems_of, secs, warnings, write};

#[test]
fn invalid_job_keys_are_reported_with_location_and_fix() {
    let cases = [
        (r#"overlap = "always""#, r#"jobs.a.overlap = "always": Unknown value. Use "skip", "wait" or "replace"."#),
        ("overlap = 1", r#"jobs.a.overlap = 1: Expected a string, found an integer. Use "skip", "wait" or "replace"."#),
        ("timeout = 30", r#"jobs.a.timeout = 30: The duration has no unit. For seconds, use `timeout = "30s"`."#),
        (
            r#"timeout = "30""#,
            r#"jobs.a.timeout = "30": The duration has no unit. For seconds, use `timeout = "30s"`."#,
        ),
        (
            r#"timeout = "5M""#,
            r#"jobs.a.timeout = "5M": The unit "M" is ambiguous. For minutes, use `timeout = "5m"`. For months of 30 days, use `timeout = "150d"`."#,
        ),
        (
            r#"timeout = "0s""#,
            r#"jobs.a.timeout = "0s": The duration must be at least 1s. For no limit, remove the key, and do not set it in [defaults]."#,
        ),
        (
            "timeout = []",
            r#"jobs.a.timeout = []: Expected a duration, found a list. Use a value such as `timeout = "30s"`."#,
        ),
        (r#"ttl = "8d""#, r#"jobs.a.ttl = "8d": The duration must be at most 7d. Use at most `ttl = "7d"`."#),
        (
            "parameters = 1",
            "jobs.a.parameters = 1: Expected a table, found an integer. Use `parameters = { NAME = \"...\" }`.",
        ),
        ("time_zone = 1", r#"jobs.a.time_zone: Unknown key. Did you mean `timezone`?"#),
        ("max_age = 1", r#"jobs.a.max_age: Unknown key. Did you mean `catch_up_max_age`?"#),
        ("keep_runs = 1", "jobs.a.keep_runs: This key is not valid in a job. It belongs in [history]."),
        (
            r#"wait_for = "3s""#,
            r#"jobs.a.wait_for = "3s": This key has no effect without `overlap = "wait"` or `overlap = "replace"`. Set `overlap = "wait"` or `overlap = "replace"`, or remove `wait_for`."#,
        ),
        (
            "max_reruns = 3",
            r#"jobs.a.max_reruns = 3: This key has no effect without `on_crash = "rerun"`. Set `on_crash = "rerun"`, or remove `max_reruns`."#,
        ),
        (
            r#"shell = "a | b""#,
            r#"jobs.a.shell = "a | b": A job cannot have both `command` and `shell`. Remove one of them."#,
        ),
        (r#"directory = "a/b""#, r#"jobs.a.directory = "a/b": The path must be absolute. Use `directory = "/..."`."#),
        (
            r#"enabled = "yes""#,
            r#"jobs.a.enabled = "yes": Expected a boolean, found a string. Use `enabled = true` or `enabled = false`."#,
        ),
        (r#"lock = " ""#, r#"jobs.a.lock = " ": A resource name cannot be blank. Use a different value."#),
        (r#"catch_up = "most""#, r#"jobs.a.catch_up = "most": Unknown value. Use "latest", "none" or "all"."#),
        ("description = [\n1]", "jobs.a.description = [...: Expected a string, found a list. Use one quoted string."),
    ];
    for (keys, message) in cases {
        assert_eq!(problems_of(&job(keys)), [format!("cronlatch.toml:6:1: {message}")], "{keys}");
    }
}

#[test]
fn a_too_short_ttl_is_reported_with_the_source_of_each_setting() {
    let main = format!("{VALID_CONFIG}heartbeat = \"2m\"\n[lock]\nttl = \"5m\"\n");
    assert_eq!(
        problems_of(&main),
        ["cronlatch.toml:6:1: jobs.a.heartbeat = \"2m\": The TTL is too short: 3 * heartbeat (2m) + kill_grace \
             (15s) + ttl / 12 (25s) = 6m 40s, which exceeds ttl (5m). Raise `ttl` to 6m 50s or more, or shorten \
             `heartbeat` or `kill_grace`. Sources: `ttl` (line 8), `heartbeat` (line 6), `kill_grace` (default)."]
    );
}

#[test]
fn invalid_shared_lease_timing_is_reported_once() {
    let more = "[jobs.b]\nschedule = \"0 3 * * *\"\nshell = \"true\"\n";
    for table in ["lock", "defaults"] {
        let messages = problems_of(&format!("{VALID_CONFIG}{more}[{table}]\nttl = \"1m\"\n"));
        assert_eq!(messages.len(), 1, "{messages:?}");
        assert!(messages[0].starts_with(&format!("cronlatch.toml:10:1: {table}.ttl = \"1m\": ")), "{messages:?}");
    }
}

#[test]
fn all_problems_in_all_files_are_reported_in_order() {
    let main = r#"
[database]
url = "mysql://u:hunter2@h/d"
max_connections = 2
[daemon]
labels = ["web", 3, ""]
drain = "never"
max_running = 5
[log]
level = "loud"
[http]
listen = "0.0.0.0:8470"
[jobs.a]
comand = ["true"]
[jobs."b c"]
schedule = 1
command = "/bin/true --verbose"
[jobs.c]
when_unreachable = "run"
every = 300
command = [""]
"#;
    let files =
        [("cronlatch.toml", main), ("jobs.d/z.toml", "[lock]\nttl = \"3m\"\n"), ("jobs.d/y.toml", "[jobs]\nd = 1\n")];
    let folder = folder(&files);
    let loaded = load(&folder);
    assert_eq!(
        lines(&folder, &loaded),
        [
            r#"cronlatch.toml:3:1: database.url = "mysql://u:***@h/d": This is not a PostgreSQL or SQLite URL. Use "postgres://USER@HOST/DATABASE" or "sqlite:///PATH/TO/FILE.db"."#,
            "cronlatch.toml:4:1: database.max_connections = 2: The value is out of range. Use an integer from 3 to \
             1000.",
            "cronlatch.toml:6:18: daemon.labels[1] = 3: Expected a string, found an integer. Put the value in quotes.",
            r#"cronlatch.toml:6:21: daemon.labels[2] = "": A label must have 1 to 64 characters, but this one has 0. Use a different value."#,
            r#"cronlatch.toml:7:1: daemon.drain = "never": Invalid duration: expected number at 0. To wait without a limit, use `drain = "infinite"`."#,
            r#"cronlatch.toml:8:1: daemon.max_running: Unknown key. Did you mean `max_running_jobs`?"#,
            r#"cronlatch.toml:10:1: log.level = "loud": Unknown value. Use "error", "warn", "info", "debug" or "trace"."#,
            "cronlatch.toml:12:1: http.listen = \"0.0.0.0:8470\": Other machines could connect to this address \
             without authentication. Set `token_file = \"/etc/cronlatch/http-token\"` in [http], or listen on \
             `127.0.0.1`.",
            "cronlatch.toml:13:7: jobs.a.schedule: This key is required. Set `schedule`, `every`, `at` or `after`, or \
             `schedule = []` for a job that runs only on request.",
            r#"cronlatch.toml:14:1: jobs.a.comand: Unknown key. Did you mean `command`?"#,
            r#"cronlatch.toml:16:1: jobs."b c".schedule = 1: Expected a string or a list of strings, found an integer. Use `schedule = "..."`."#,
            r#"cronlatch.toml:17:1: jobs."b c".command: Expected a list of strings, found a string. Use `command = ["PROGRAM", "ARGUMENT"]`, or `shell = "..."` for a shell script."#,
            "cronlatch.toml:19:1: jobs.c.when_unreachable = \"run\": A job that runs on one host needs the database \
             to choose that host. Set `run_on = \"every\"`, or remove `when_unreachable`.",
            r#"cronlatch.toml:20:1: jobs.c.every = 300: The duration has no unit. For seconds, use `every = "5m"`."#,
            r#"cronlatch.toml:21:1: jobs.c.command = [""]: The program name is missing. Use `command = ["/PATH/TO/PROGRAM", "ARGUMENT"]`."#,
            "jobs.d/y.toml:2:1: jobs.d: Expected a table, found an integer. Use a [jobs.d] header with the keys \
             below it.",
            "jobs.d/z.toml:1:2: lock: This key is not valid at the top level of a file in jobs.d. It belongs at the \
             top level of the main configuration file.",
        ]
    );
    assert!(loaded.settings.is_none() && !loaded.is_usable());
}

#[test]
fn a_blank_expression_is_rejected() {
    let main = format!("{HEAD}[jobs.a]\nschedule = [\"0 3 * * *\", \"\"]\ncommand = [\"true\"]\n");
    let messages = problems_of(&main);
    assert_eq!(messages.len(), 1, "{messages:?}");
    assert!(messages[0].starts_with("cronlatch.toml:4:26: jobs.a.schedule[1] = \"\": "), "{messages:?}");
}

#[test]
fn environment_variables_are_validated_without_showing_values() {
    let messages =
        problems_of(&job(r#"env = { "A=B" = "hunter2", CRONLATCH_JOB = "hunter2", N = 12345, "" = "hunter2" }"#));
    assert_eq!(
        messages,
        [
            r#"cronlatch.toml:6:9: jobs.a.env."A=B": A variable name cannot contain '=' or NUL. Rename the variable."#,
            "cronlatch.toml:6:28: jobs.a.env.CRONLATCH_JOB: Names that start with `CRONLATCH_` are reserved. Rename \
             the variable.",
            "cronlatch.toml:6:55: jobs.a.env.N: Expected a string, found an integer. Put the value in quotes.",
            r#"cronlatch.toml:6:66: jobs.a.env."": The variable name is empty. Give the variable a name."#,
        ]
    );
}

#[test]
fn passwords_never_appear_in_messages() {
    for main in [
        "database = \"postgres://u:hunter2@h/d\"",
        "[database]\nurl = [\"postgres://u:hunter2@h/d\"]",
        "[database]\nurl = \"postgres://u:hun#ter2hunter2@h/d\"",
        "[database]\nurl = \"postgres:u:hunter2@h/d\"",
        "[database]\npassword = \"hunter2\"",
        "[database]\nurl = \"postgres://u:hunter2@h/d",
        "[database]\nurl = postgres://u:hunter2@h/d",
    ] {
        let messages = problems_of(main);
        assert!(!messages.is_empty() && !messages.concat().contains("hunter2"), "{messages:?}");
    }
    let folder = folder(&[("cronlatch.toml", &VALID_CONFIG.replace("sqlite:///tmp/a.db", "postgres://u:hunter2@h/d"))]);
    let loaded = load(&folder);
    assert!(loaded.is_usable());
    assert!(!format!("{loaded:?}").contains("hunter2"));
}

#[test]
fn syntax_errors_are_reported_by_line_and_do_not_hide_earlier_problems() {
    let main = "[database]\nurl = \"sqlite:///a.db\"\nmigrate = \"never\"\n[lock]\nttl = 3m\nheartbeat = \"a\"\n[jobs.a\nschedule = 1\n";
    assert_eq!(
        problems_of(main),
        [
            r#"cronlatch.toml:3:1: database.migrate = "never": Unknown value. Use "auto" or "manual"."#,
            "cronlatch.toml:5:7: Invalid TOML: string values must be quoted. Put the value in double quotes.",
            r#"cronlatch.toml:6:1: lock.heartbeat = "a": Invalid duration: expected number at 0. Use a value such as `heartbeat = "30s"`."#,
            "cronlatch.toml:7:8: Invalid TOML: unclosed table, expected `]`. Check this line and the previous one.",
        ]
    );
    assert_eq!(
        problems_of(&format!("{VALID_CONFIG}[jobs.a]\n")),
        ["cronlatch.toml:6:7: Duplicate key `a`. Rename or remove one of them."]
    );
}

/// Rescanning the line from its start for each error would take quadratic time.
#[test]
fn a_long_line_of_syntax_errors_is_reported_once_and_quickly() {
    let main = format!("a = [{}\n", "2 = ".repeat(80_000));
    let messages = cpu::within(Duration::from_secs(5), || problems_of(&main));
    assert_eq!(messages.len(), 1, "{messages:?}");
    assert!(messages[0].starts_with("cronlatch.toml:1:8: Invalid TOML: "), "{messages:?}");
}

#[test]
fn non_utf8_and_non_regular_job_files_are_reported() {
    let folder = folder(&[("cronlatch.toml", VALID_CONFIG)]);
    write(folder.path(), "jobs.d/b.toml", b"[jobs.b]\nx=\"\xc3\xbc\xff\"\n");
    write(folder.path(), "jobs.d/c.toml", b"");
    fs::create_dir(folder.path().join("jobs.d/d.toml")).unwrap();
    let loaded = load(&folder);
    assert_eq!(
        lines(&folder, &loaded),
        [
            "jobs.d/b.toml:2:5: Invalid UTF-8 at this position. Save the file as UTF-8.",
            "jobs.d/d.toml: Cannot read the file: not a regular file. Replace it with a TOML file, or remove it.",
        ]
    );
    assert!(loaded.is_usable());
}

#[test]
fn a_missing_main_file_is_the_only_problem_reported() {
    let folder = folder(&[("jobs.d/b.toml", "[jobs.b]\n")]);
    let loaded = load(&folder);
    assert_eq!(
        lines(&folder, &loaded),
        ["cronlatch.toml: Cannot read the file: No such file or directory (os error 2). Create it, or specify \
             another file with `--config FILE`."]
    );
    assert!(!loaded.is_usable());
}

#[test]
fn an_empty_main_file_reports_the_missing_database_and_jobs() {
    let folder = folder(&[("cronlatch.toml", "")]);
    let messages: Vec<String> = lines(&folder, &load(&folder));
    assert_eq!(
        messages,
        [
            "cronlatch.toml: database.url: This key is required. Set `url = \"postgres://USER@HOST/DATABASE\"` in \
             [database]. All hosts must use the same database.",
            "cronlatch.toml: No jobs are defined. Add a [jobs.NAME] table with `schedule` and `command` to this \
             file or to `jobs.d/NAME.toml`. For a lock service without jobs, set `listen` in [http].",
        ]
    );
}

#[test]
fn an_invalid_job_file_disables_only_its_own_jobs() {
    let folder = folder(&[("cronlatch.toml", VALID_CONFIG)]);
    for n in 0..50 {
        let text = format!(
            "[jobs.j{n}]\nschedule = \"0 3 * * *\"\ncommand = [\"true\"]\n[jobs.k{n}]\nschedule = \"@daily\"\nshell = \"true\"\n"
        );
        write(folder.path(), &format!("jobs.d/{n:02}.toml"), text.as_bytes());
    }
    write(folder.path(), "jobs.d/.half.toml", b"[jobs");
    write(folder.path(), "jobs.d/readme.txt", b"not TOML");
    assert_eq!(load(&folder).jobs.len(), 101);
    let bad = "[jobs.j7]\nschedule = \"0 3 * * *\"\ncommand = [\"true\"]\n[jobs.k7]\nschedule = \"@daily\"\nshel = \"true\"\n";
    write(folder.path(), "jobs.d/07.toml", bad.as_bytes());
    let loaded = load(&folder);
    assert_eq!(lines(&folder, &loaded), ["jobs.d/07.toml:6:1: jobs.k7.shel: Unknown key. Did you mean `shell`?"]);
    assert_eq!(loaded.problems[0].scope, Scope::JobFile(folder.path().join("jobs.d/07.toml")));
    assert_eq!(loaded.jobs.len(), 99);
    assert!(!names(&loaded).contains(&"j7"), "valid jobs in an invalid file are not loaded");
    assert!(loaded.is_usable());
}

#[test]
fn a_duplicate_job_name_reports_both_locations_and_keeps_the_first() {
    let second =
        "[jobs.b]\nschedule = \"@daily\"\nshell = \"true\"\n\n[jobs.a]\nschedule = \"@daily\"\nshell = \"true\"\n";
    let third = "[jobs.b]\nschedule = \"@daily\"\nshell = \"true\"\n";
    let folder = folder(&[("cronlatch.toml", VALID_CONFIG), ("jobs.d/2.toml", second), ("jobs.d/3.toml", third)]);
    let loaded = load(&folder);
    let main = folder.path().join("cronlatch.toml");
    let messages: Vec<String> = loaded.problems.iter().map(|problem| problem.wrong.clone()).collect();
    assert_eq!(messages[0], format!("A job with this name is already defined at `{}:3`.", main.display()));
    assert_eq!(
        messages[1],
        format!("A job with this name is already defined at `{}:1`.", folder.path().join("jobs.d/2.toml").display())
    );
    assert!(
        lines(&folder, &loaded)[0]
            .starts_with("jobs.d/2.toml:5:7: jobs.a: A job with this name is already defined at ")
    );
    assert_eq!(names(&loaded), ["a"]);
}

#[test]
fn the_configuration_is_unusable_if_all_jobs_are_in_invalid_files() {
    let folder = folder(&[("cronlatch.toml", HEAD), ("jobs.d/a.toml", "[jobs.a]\n")]);
    let loaded = load(&folder);
    assert!(loaded.settings.is_some(), "commands that need only the database still work");
    assert!(loaded.problems.iter().all(|problem| problem.scope != Scope::Settings));
    assert!(!loaded.is_usable());
}

fn group_writable_job_file() -> (tempfile::TempDir, std::path::PathBuf) {
    let folder = folder(&[
        ("cronlatch.toml", VALID_CONFIG),
        ("jobs.d/b.toml", "[jobs.b]\nschedule = \"@daily\"\nshell = \"true\"\n"),
    ]);
    let job_file = folder.path().join("jobs.d/b.toml");
    fs::set_permissions(&job_file, fs::Permissions::from_mode(0o664)).unwrap();
    (folder, job_file)
}

#[test]
#[ignore = "needs a non-root user"]
fn without_root_files_that_others_can_write_are_accepted() {
    let (folder, _) = group_writable_job_file();
    assert_eq!(names(&load(&folder)), ["a", "b"]);
}

#[test]
#[ignore = "needs root"]
fn as_root_files_that_others_can_write_are_refused() {
    let (folder, job_file) = group_writable_job_file();
    let loaded = load(&folder);
    assert_eq!(names(&loaded), ["a"]);
    assert_eq!(loaded.problems[0].remedy, Some(format!("Run `chmod go-w {}`.", job_file.display())));
    let main = folder.path().join("cronlatch.toml");
    fs::set_permissions(&main, fs::Permissions::from_mode(0o646)).unwrap();
    assert!(!load(&folder).is_usable());
}

#[test]
#[ignore = "needs root"]
fn as_root_files_of_another_owner_are_refused() {
    let folder = folder(&[
        ("cronlatch.toml", VALID_CONFIG),
        ("jobs.d/b.toml", "[jobs.b]\nschedule = \"@daily\"\nshell = \"true\"\n"),
    ]);
    let job_file = folder.path().join("jobs.d/b.toml");
    chown(&job_file, Some(65_534), None).unwrap();
    let loaded = load(&folder);
    assert_eq!(
        lines(&folder, &loaded)[0].split(" Run ").next().unwrap(),
        "jobs.d/b.toml: This path is owned by user ID 65534, who could use it to run jobs as root."
    );
    assert_eq!(loaded.problems[0].remedy, Some(format!("Run `chown root {}`.", job_file.display())));
    assert_eq!(names(&loaded), ["a"]);
    chown(folder.path().join("cronlatch.toml"), Some(65_534), None).unwrap();
    assert!(!load(&folder).is_usable());
}

#[test]
fn a_named_pipe_as_main_file_is_rejected_without_blocking() {
    let folder = folder(&[]);
    let pipe = folder.path().join("cronlatch.toml");
    mkfifoat(CWD, &pipe, Mode::from_raw_mode(0o600)).unwrap();
    let messages = lines(&folder, &load(&folder));
    assert_eq!(
        messages,
        ["cronlatch.toml: Cannot read the file: not a regular file. Specify a configuration file with `--config \
             FILE`."]
    );
}

#[test]
fn invalid_database_urls_are_reported_without_secrets() {
    let main = VALID_CONFIG.replace("sqlite:///tmp/a.db", "postgres://u:hunter2@h/d?ssl_mode=verify-full&x=hunter2");
    assert_eq!(
        problems_of(&main),
        [
            r#"cronlatch.toml:2:1: database.url = "postgres://u:***@h/d?ssl_mode=***&x=***": Unknown URL parameter `ssl_mode`. Did you mean `sslmode`?"#
        ]
    );
    let messages = problems_of(&VALID_CONFIG.replace("sqlite:///tmp/a.db", "postgres://u:hun@ter2@h/d")).concat();
    assert!(messages.contains("Percent-encode @ as %40") && !messages.contains("ter2"), "{messages}");
    let messages = problems_of(&VALID_CONFIG.replace("sqlite:///tmp/a.db", "sqlite://a.db")).concat();
    assert!(messages.contains("The database path must be absolute. Use three slashes"), "{messages}");
}

#[test]
fn check_reports_an_unusable_password_file() {
    let folder = folder(&[("db-password", "hunter2\n")]);
    let password = folder.path().join("db-password");
    let url = format!("postgres://u@h/d\"\npassword_file = \"{}", password.display());
    write(folder.path(), "cronlatch.toml", VALID_CONFIG.replace("sqlite:///tmp/a.db", &url).as_bytes());
    let check = || config::check(&folder.path().join("cronlatch.toml"));
    let wrong = || check().problems.first().map(|problem| (problem.wrong.clone(), problem.remedy.clone().unwrap()));
    let open = (
        "The file is readable or writable by all users (mode 0644).".to_owned(),
        format!("Run `chmod 640 {}`.", password.display()),
    );
    assert_eq!(wrong(), Some(open));
    fs::set_permissions(&password, fs::Permissions::from_mode(0o640)).unwrap();
    assert_eq!(wrong(), None);
    fs::write(&password, "\n").unwrap();
    assert_eq!(wrong().unwrap().0, "The first line of the file is empty.");
    fs::remove_file(&password).unwrap();
    assert!(wrong().unwrap().0.starts_with("Cannot read the file: No such file"));
    assert!(load(&folder).is_usable(), "only `check` inspects the password file");
}

#[test]
fn check_warns_about_missing_host_resources_and_mismatched_lock_ttls() {
    let main = format!(
        "{HEAD}[defaults]\ndirectory = \"/no/such/folder\"\n\
         [jobs.a]\nschedule = \"@daily\"\ncommand = [\"/no/such/program\"]\nlock = \"x\"\n\
         [jobs.b]\nschedule = \"0 3 * * *\"\ncommand = [\"/etc/passwd\"]\nlock = \"x\"\nttl = \"5m\"\ndirectory = \"/\"\n\
         [jobs.c]\nschedule = \"@daily\"\ncommand = [\"true\"]\nuser = \"no-such-user\"\ngroup = \"no-such-group\"\n\
         env_file = \"/no/such/file\"\nstdin = {{ file = \"/etc\" }}\non_failure = [\"/no/such/program\"]\n\
         on_recovery = \"no-such-program\"\n"
    );
    assert_eq!(
        warnings(&main),
        [
            r#"4:1: defaults.directory = "/no/such/folder": The directory does not exist on this host. Create it before the job is due, or correct the path."#,
            r#"7:1: jobs.a.command = ["/no/such/program"]: On this host, /no/such/program does not exist. Install it before the job is due, or correct the path."#,
            r#"11:1: jobs.b.command = ["/etc/passwd"]: On this host, /etc/passwd is not executable. Install it before the job is due, or correct the path."#,
            r#"12:1: jobs.b.lock = "x": Job a (line 8) uses the same lock with a `ttl` of 3m, but this job uses 5m. Give both jobs the same `ttl`."#,
            r#"18:1: jobs.c.user = "no-such-user": This user does not exist on this host. Create it before the job is due, or correct the name."#,
            r#"19:1: jobs.c.group = "no-such-group": This group does not exist on this host. Create it before the job is due, or correct the name."#,
            r#"20:1: jobs.c.env_file = "/no/such/file": On this host, /no/such/file does not exist. Create it before the job is due, or correct the path."#,
            "21:1: jobs.c.stdin: On this host, /etc is a directory. Create it before the job is due, or correct the \
             path.",
            r#"22:1: jobs.c.on_failure = ["/no/such/program"]: On this host, /no/such/program does not exist. Install it before the job is due, or correct the path."#,
        ]
        .map(|line| format!("cronlatch.toml:{line}"))
    );
}

#[test]
fn a_corrupted_file_is_usable_exactly_when_it_has_no_problems() {
    let folder = folder(&[]);
    let whole = include_str!("../../config/demo.toml");
    let ends = (0..whole.len()).filter(|end| whole.is_char_boundary(*end));
    let cut = ends.map(|end| whole[..end].to_owned());
    let delimiters = ['[', ']', '"', '=', '.', '#', '\n'];
    let without = delimiters.map(|delimiter| whole.replace(delimiter, " "));
    let twice = delimiters.map(|delimiter| whole.replace(delimiter, &format!("{delimiter}{delimiter}")));
    for text in cut.chain(without).chain(twice) {
        write(folder.path(), "cronlatch.toml", text.as_bytes());
        let loaded = load(&folder);
        assert_eq!(loaded.is_usable(), loaded.problems.is_empty(), "{text}\n{:?}", lines(&folder, &loaded));
    }
}

#[test]
fn job_keys_override_defaults_which_override_the_lock_table() {
    let main = r#"
[database]
url = "sqlite:///a.db"
[daemon]
timezone = "Europe/Berlin"
[lock]
ttl = "5m"
heartbeat = "20s"
[defaults]
heartbeat = "40s"
wait_for = "10s"
max_reruns = 7
shell = "true"
env = { A = "default", B = "default" }
[jobs.a]
schedule = "0 3 * * *"
[jobs.b]
schedule = "0 3 * * *"
timezone = "Asia/Tokyo"
kill_grace = "5s"
overlap = "wait"
on_crash = "rerun"
command = ["true"]
env = { B = "own" }
"#;
    let loaded = load_valid(main);
    let [a, b] = &loaded.jobs[..] else { panic!("two jobs") };
    assert_eq!(a.schedule.zone(), Tz::named("Europe/Berlin"));
    assert_eq!(a.timing, LeaseTiming::new(secs(300), secs(40), secs(15)).unwrap());
    assert_eq!((a.overlap, a.on_crash), (Overlap::Skip, OnCrash::Record));
    assert_eq!(a.command, Command::Shell("true".to_owned()));
    assert_eq!(a.resource.as_str(), "job:a");
    assert_eq!(b.schedule.zone(), Tz::named("Asia/Tokyo"));
    assert_eq!(b.timing, LeaseTiming::new(secs(300), secs(40), secs(5)).unwrap());
    assert_eq!((b.overlap, b.on_crash), (Overlap::Wait(secs(10)), OnCrash::Rerun { max: 7 }));
    assert_eq!(b.command, Command::Argv(vec!["true".to_owned()]));
    assert_eq!(format!("{:?}", b.env), r#"{"A": "default", "B": "own"}"#);
    assert_eq!(loaded.settings.unwrap().lock, LeaseTiming::new(secs(300), secs(20), secs(15)).unwrap());
}

#[test]
fn wait_for_defaults_to_the_start_deadline() {
    let loaded = load_valid(&job("overlap = \"wait\"\nstart_deadline = \"7m\""));
    assert_eq!(loaded.jobs[0].overlap, Overlap::Wait(secs(420)));
    assert_eq!(load_valid(&job("overlap = \"wait\"")).jobs[0].overlap, Overlap::Wait(secs(300)));
    let replacing = |keys: &str| load_valid(&job(&format!("overlap = \"replace\"\n{keys}"))).jobs[0].overlap;
    assert_eq!(replacing("start_deadline = \"7m\""), Overlap::Replace(secs(420)));
    assert_eq!(replacing("wait_for = \"20s\""), Overlap::Replace(secs(20)));
}

#[test]
fn longest_ttl_is_the_maximum_over_all_jobs() {
    let loaded = load_valid(&job("ttl = \"10m\"\n[jobs.b]\nschedule = \"@daily\"\nshell = \"true\""));
    assert_eq!(loaded.longest_ttl().map(|ttl| ttl.get()), Some(secs(600)));
}
