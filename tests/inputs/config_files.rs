//! Configuration files: their encodings, the sample mistakes, the files in `jobs.d` and the size limits.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};

use cronlatch::config::{self, Loaded, Problem};
use cronlatch::job::{Command, Stdin, Umask};

use super::{run_with_memory_cap, sample};
use crate::config::fixtures::{HEAD, VALID_CONFIG, folder, job, lines, load, names, write};

/// Checks a copy, because root rejects files that another user owns.
fn check_bytes(bytes: &[u8]) -> Loaded {
    let folder = folder(&[]);
    write(folder.path(), "cronlatch.toml", bytes);
    config::check(&folder.path().join("cronlatch.toml"))
}

fn check_sample(name: &str) -> Loaded {
    check_bytes(&fs::read(sample(name)).unwrap())
}

#[track_caller]
fn assert_messages(found: &[Problem], expected: &[(&str, &str)]) {
    let found: Vec<String> = found.iter().map(Problem::to_string).collect();
    assert_eq!(found.len(), expected.len(), "{found:#?}");
    for (message, (place, advice)) in found.iter().zip(expected) {
        assert!(message.contains(place) && message.contains(advice), "{message}");
    }
}

#[test]
fn every_encoding_gives_the_same_job() {
    let clean = format!(
        "{HEAD}[jobs.a]\nschedule = []\nshell = \"\"\"\ncd /\necho ü\n\"\"\"\nstdin = \"\"\"\na\\r\nb\n\"\"\" # note\n"
    );
    let expected = check_bytes(clean.as_bytes());
    assert_eq!(expected.jobs[0].process.stdin, Stdin::Text("a\r\nb\n".to_owned()));
    let windows = format!("\u{feff}{}", clean.replace('\n', "\r\n"));
    for bytes in [
        windows.clone().into_bytes(),
        clean.replace('\n', "\r").into_bytes(),
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        [b"# Gr\xf6\xdfe\n", clean.trim_end().as_bytes(), b" \xe9\n"].concat(),
    ] {
        let loaded = check_bytes(&bytes);
        assert_messages(&loaded.problems, &[]);
        assert_eq!(loaded.schedule_digest(), expected.schedule_digest());
    }
    let script = Command::Shell("cd /usr\necho \"working in $PWD\"\n".to_owned());
    assert_eq!(check_sample("crlf-script.toml").jobs[0].command, script);
}

#[test]
fn undecodable_text_outside_comments_is_reported() {
    let in_script = [HEAD.as_bytes(), b"# \xe9\n[jobs.a]\nshell = '''\n# \xe9\n'''\n"].concat();
    assert_messages(&check_bytes(&in_script).problems, &[(":6:3:", "Invalid UTF-8")]);
    let unmarked: Vec<u8> = VALID_CONFIG.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_messages(&check_bytes(&unmarked).problems, &[(":1:1:", "UTF-16 without a byte order mark")]);
}

#[test]
fn the_samples_get_specific_advice() {
    assert_messages(
        &check_sample("variables.toml").warnings,
        &[("daemon.host", "CRONLATCH_HOST_NAME"), ("env.PATH", "/usr/bin"), ("env.TOKEN", "pass_env = [\"TOKEN\"]")],
    );
    assert_messages(
        &check_sample("command-forms.toml").warnings,
        &[
            ("jobs.one-word", r#"["echo", "hi"]"#),
            ("jobs.tilde", "`~` is not expanded"),
            ("jobs.redirect", "`shell = "),
            ("jobs.percent", "Write `%`"),
            ("jobs.hosts", r#"["web-1", "web-2"]"#),
        ],
    );
    assert_messages(&check_sample("dotted-name.toml").problems, &[(":7:", r#"[jobs."db.backup"]"#)]);
    assert_messages(&check_sample("bare-name.toml").problems, &[(":7:", r#"[jobs."备份"]"#)]);
    assert_messages(&check_sample("jobs-array.toml").problems, &[(":7:", "[jobs.tidy]")]);
    let process = check_sample("units.toml").jobs[0].process.clone();
    assert_eq!((process.umask, process.limits.memory), (Umask(0o22), Some(512 << 20)));
}

#[test]
fn files_with_jobs_that_are_not_read_are_problems() {
    let text = fs::read_to_string(sample("no-extension/jobs.d/backup")).unwrap();
    let folder = folder(&[("cronlatch.toml", &job("user = \"@daemon\"")), ("jobs.d/cron", "0 3 * * * root true\n")]);
    let unread = ["a.TOML", "b.toml.txt", "backup", "c.conf", "team/d/e.toml"];
    let unused = [
        "a.toml~",
        "#a.toml#",
        ".a.toml.swp",
        "a.toml.disabled",
        "a.disabled",
        "a.toml.dpkg-old",
        "a.toml.20270131",
        "README",
        "notes.md",
        "..data/a.toml",
        "disabled/a.toml",
        "scripts/a.sh",
    ];
    for name in unread.into_iter().chain(unused) {
        write(folder.path(), &format!("jobs.d/{name}"), text.as_bytes());
    }
    write(folder.path(), "jobs.d/helper", b"#!/bin/sh\ntrue\n");
    write(folder.path(), "jobs.d/LICENSE", b"MIT\n");
    symlink(".", folder.path().join("jobs.d/scripts/loop")).unwrap();
    write(folder.path(), "jobs.d/notes", b"Ask before you edit these files.\n");
    write(folder.path(), "jobs.d/tool/pyproject.toml", b"[project]\n");
    let main = folder.path().join("cronlatch.toml");
    assert_messages(&config::check(&main).warnings, &[("jobs.d/notes:", "not read"), ("jobs.d/tool:", "not read")]);
    let loaded = config::load(&main);
    assert!(loaded.is_usable());
    assert_messages(
        &loaded.problems,
        &[
            ("a.TOML:", "`a.toml`"),
            ("b.toml.txt:", "`b.toml`"),
            ("jobs.d/backup: This file is not read", "`backup.toml`"),
            ("c.conf:", "`c.toml`"),
            ("jobs.d/cron:", "cronlatch import"),
            ("jobs.d/team:", "subdirectories"),
        ],
    );
}

#[test]
fn check_warns_about_scripts_saved_on_windows() {
    let folder =
        folder(&[("crlf", "#!/bin/sh\r\n"), ("bom", "\u{feff}#!/bin/sh\n"), ("clean", "#!/bin/sh\necho '\r'\n")]);
    let check = |name: &str, command: &str| {
        let path = folder.path().join(name);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        let command = command.replace("FILE", path.to_str().unwrap());
        check_bytes(format!("{HEAD}[jobs.a]\nuser = \"@daemon\"\nschedule = []\n{command}\n").as_bytes()).warnings
    };
    for command in ["command = [\"FILE\"]", "command = [\"sh\", \"FILE\"]", "shell = \"FILE --all\""] {
        assert_messages(&check("crlf", command), &[("crlf", "Windows line endings")]);
        assert_messages(&check("bom", command), &[("bom", "has a byte order mark")]);
        assert_messages(&check("clean", command), &[]);
    }
}

#[test]
fn files_that_would_exhaust_memory_are_refused_under_a_memory_cap() {
    let jobs: String = (0..2000).map(|n| format!("[jobs.j{n}]\n")).collect();
    for (keys, expected) in [
        (format!("success_codes = [{}]", "0,".repeat(7_000_000)), "The file has too many keys and values"),
        (format!("x = [{}]", "{a.b.c.d=0},".repeat(300_000)), "The file has too many keys and values"),
        (format!("success_codes = [{}]", "0,".repeat(100_001)), "the limit is 100000"),
        (format!("{jobs}[defaults]\nshell = '{}'", "x".repeat(1 << 20)), "too many jobs or they are too large"),
    ] {
        let folder = folder(&[("cronlatch.toml", &job(&format!("user = \"@daemon\"\n{keys}")))]);
        let output =
            run_with_memory_cap(&["check", "--config", folder.path().join("cronlatch.toml").to_str().unwrap()]);
        let stdout = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(78), "{output:?}");
        assert!(stdout.lines().count() == 1 && stdout.contains(expected), "{stdout}");
    }
}

#[test]
fn a_job_file_over_a_limit_disables_only_its_own_jobs() {
    let dense = format!("x = [{}]", "{a.b.c.d=0},".repeat(200_000));
    let folder = folder(&[
        ("cronlatch.toml", VALID_CONFIG),
        ("jobs.d/1.toml", &dense),
        ("jobs.d/2.toml", ""),
        ("jobs.d/3.toml", "[jobs.b]\nschedule = []\nshell = \"true\"\n"),
    ]);
    fs::File::options().write(true).open(folder.path().join("jobs.d/2.toml")).unwrap().set_len(2 << 30).unwrap();
    let loaded = load(&folder);
    assert_messages(&loaded.problems, &[("1.toml:1:", "850 MiB"), ("2.toml:", "larger than 16 MiB")]);
    assert_eq!(names(&loaded), ["a", "b"]);
}

#[test]
fn the_number_of_reported_problems_is_limited() {
    let folder = folder(&[("cronlatch.toml", &job(&format!("success_codes = [{}]", "256,".repeat(20_000))))]);
    let messages = lines(&folder, &load(&folder));
    assert_eq!(messages.len(), 10_001);
    assert!(messages[0].contains("After 10000 messages"), "{}", messages[0]);
}
