//! The messages for common mistakes: unexpanded variables, wrong job headers and typographic characters.

use crate::config::fixtures::{HEAD, VALID_CONFIG, job, load_valid, problems_of, warnings};

#[track_caller]
fn assert_one(messages: &[String], expected: &str) {
    assert!(matches!(messages, [message] if message.contains(expected)), "{expected}: {messages:?}");
}

#[test]
fn a_wrong_job_header_is_answered_with_the_right_one() {
    let long = format!("[jobs.{}]", "ä".repeat(191));
    for (header, expected) in [
        ("[jobs.db.backup]", r#"Put the name in quotes: [jobs."db.backup"]."#),
        ("[jobs.www.example.org]", r#"[jobs."www.example.org"]"#),
        ("[jobs.db.lock]", r#"[jobs."db.lock"]"#),
        ("[jobs.db]\nschedule = []\nshell = \"true\"\n[jobs.db.full]", r#"[jobs."db.full"]"#),
        ("[jobs.größe]", r#"[jobs."größe"]"#),
        ("[jobs.nightly backup]", r#"[jobs."nightly backup"]"#),
        ("[jobs.app:tidy.env]", r#"[jobs."app:tidy".env]"#),
        (long.as_str(), "A job name can have at most 190 characters"),
        ("[[jobs]]\nname = \"tidy\"", "Remove `name`, and use the header [jobs.tidy]."),
        ("[[jobs]]\nname = \"a.b\"", r#"[jobs."a.b"]"#),
        ("[[jobs]]", "[jobs.NAME]"),
        ("[jobs]\nname = \"tidy\"", "[jobs.tidy]"),
    ] {
        assert_one(&problems_of(&format!("{HEAD}{header}\nschedule = \"@daily\"\nshell = \"true\"\n")), expected);
    }
    assert_one(&problems_of(&job("on_failure = { command = [\"true\"] }")), "found a table");
    load_valid(&job("env = { shell = \"a\" }\nparameters.command = { default = \"a\" }"));
    load_valid(&format!(
        "{HEAD}[jobs.shell]\nshell = \"true\"\n[jobs.\"db.backup\"]\nshell = \"true\"\n[defaults]\nschedule = []"
    ));
}

#[test]
fn typographic_characters_are_named() {
    for (line, expected) in [
        ("description = “a b”", "6:15: Invalid TOML: this is a typographic quote (U+201C)."),
        ("description = \"a b”", "6:19: Invalid TOML: this is a typographic quote (U+201D)."),
        ("hosts = [‘a’]", "6:10: Invalid TOML: this is a typographic quote (U+2018)."),
        ("nice\u{a0}= 1", "6:5: Invalid TOML: this is a no-break space (U+00A0)."),
        ("\u{a0}\u{a0}nice = 1", "6:1: Invalid TOML: this is a no-break space"),
        ("\u{feff}[jobs.b]", "6:1: Invalid TOML: this is a byte order mark"),
        ("stdin = \"\"\"\na – \\d\n\"\"\"", "7:6: "),
        ("```toml", "6:1: Invalid TOML: this line is a Markdown code fence."),
        ("overlap = \"wait\u{a0}\"", "The value contains a no-break space"),
        ("description = \"“a”\" b # “c”", "Check this line and the previous one."),
    ] {
        assert_one(&problems_of(&job(line)), expected);
    }
}

#[test]
fn an_invalid_value_with_a_variable_says_that_it_is_not_expanded() {
    for keys in
        ["directory = \"$HOME/a\"", "timezone = \"${TZ}\"", "labels = [\"a\", \"$ROLE\"]", "env_file = \"~/.env\""]
    {
        assert_one(&problems_of(&job(keys)), "not expanded in configuration files.");
    }
    let main = VALID_CONFIG.replace("sqlite:///tmp/a.db", "${DATABASE_URL}");
    assert_one(&problems_of(&main), "set CRONLATCH_DATABASE_URL");
}

#[test]
fn a_valid_value_with_a_variable_causes_one_warning() {
    for (keys, expected) in [
        ("env.A = \"1\"\nenv.TOKEN = \"$TOKEN\"", "7:5: jobs.a.env.TOKEN: "),
        ("env = { TOKEN = \"${TOKEN}\" }", "replace this entry with `pass_env = [\"TOKEN\"]`"),
        ("env = { MYSQL_PWD = \"${SECRET}\" }", "`pass_env = [\"SECRET\"]`"),
        ("env = { LD_LIBRARY_PATH = \"$LD_LIBRARY_PATH:/a\" }", "Write the value in full"),
        ("env = { POSTGRESQL_URL = \"${URL}\" }", "`pass_env = [\"URL\"]`"),
        ("env = { PATH = \"/bin:~/bin\" }", "receives `~` as written"),
        ("env = { DAY = \"$(date +%F)\" }", "Set the variable in `shell`"),
        ("env.B = \"1\"\n[jobs.b]\nschedule = []\nshell = \"true\"\n[defaults.env]\nA = \"$HOME\"", "defaults.env.A: "),
        ("directory = \"/home/$USER\"", "not expanded"),
        ("stdin = { file = \"/srv/${APP}/in\" }", "not expanded"),
        ("user = \"$USER\"", "\"@daemon\""),
        ("lock = \"tidy-$HOSTNAME\"", "each host has its own lock"),
        ("hosts = [\"a\", \"b|c\"]", r#"["b", "c"]"#),
        ("hosts = \"!db-1\"", "cannot be negated"),
        ("on_failure = [\"logger\", \"$CRONLATCH_JOB\"]", "`on_failure = \"...\"`"),
        ("on_failure = [\"/no/such/notify all\"]", r#"`on_failure = ["/no/such/notify", "all"]`"#),
        ("env = { HOME = \"$HOME\" }", "Remove the entry"),
        ("pass_env = [\"TZ\"]\n[defaults]\nenv = { TZ = \"UTC\" }", "`env` also sets TZ"),
    ] {
        assert_one(&warnings(&job(keys)), expected);
    }
    let ordinary = "stdin = \"echo $HOME\"\ndescription = \"$HOME\"\non_failure = \"echo $HOME | mail a@b.org\"\n[jobs.a.env]\n\
                    HASH = \"$2b$12$AB.cdefgh\"\nLD_LIBRARY_PATH = \"$ORIGIN/lib\"\nBORG_PASSCOMMAND = \"cat $HOME/a\"";
    assert_eq!(warnings(&job(ordinary)), [""; 0]);
}

#[test]
fn the_names_of_other_tools_are_translated() {
    for (keys, expected) in [
        ("depends_on = ['b']", "Did you mean `after`?"),
        ("WorkingDirectory = '/'", "Did you mean `directory`?"),
        ("log-file = '/a.log'", "Did you mean `output`?"),
        ("concurrencyPolicy = 'Forbid'", "Did you mean `overlap`?"),
        ("colour = 'red'", "Unknown key. docs/configuration.md lists the keys that are valid in a job."),
        ("timeout = 'Hour'", "A duration needs a number and a unit. Use `timeout = \"1h\"`."),
        ("[jobs.b]\nshell = 'true'\nevery = 'day'", "Use `every = \"1d\"`."),
        ("[jobs.b]\nshell = 'true'\nevery = '@monthly'", "Replace `every` with a `schedule`"),
    ] {
        assert_one(&problems_of(&job(keys)), expected);
    }
}

#[test]
fn a_valid_value_with_another_meaning_than_in_other_tools_causes_one_warning() {
    let with_webhook =
        |keys: &str| job(&format!("notify = 'mail'\n{keys}\n[notify.mail]\nurl = 'https://example.org'"));
    for (keys, expected) in [
        ("limits.memory = '1G'", "`limits.memory_max`"),
        ("on_stop = 'source /etc/profile; tidy'", "`source` needs bash"),
        ("on_failure = 'dump &> /var/log/dump'", "in the background"),
    ] {
        assert_one(&warnings(&with_webhook(keys)), expected);
    }
    for keys in
        ["on_failure = ['mail', 'root']", "limits.memory = '64G'", "limits = { memory = '8G', memory_max = '1G' }"]
    {
        assert_eq!(warnings(&with_webhook(keys)), [""; 0], "{keys}");
    }
}

#[test]
fn warnings_do_not_show_secrets() {
    for main in [
        VALID_CONFIG.replace("sqlite:///tmp/a.db", "postgres://u:$HUNTER2@h/d"),
        VALID_CONFIG.replace("sqlite:///tmp/a.db", "postgres://u:HUNTER2@h/$DB_NAME"),
        job("env = { PASSWORD = \"$HUNTER2\" }"),
        job("env = { PASSWORD = \"${A:-HUNTER2}\" }"),
        job("ping_url = \"https://h/HUNTER2/$JOB\""),
        job("on_failure = [\"logger\", \"https://h/HUNTER2\", \"$CRONLATCH_JOB\"]"),
        job("on_failure = [\"mysqldump -pHUNTER2 db\"]"),
    ] {
        let messages = warnings(&main);
        assert!(messages.len() == 1 && !messages[0].contains("HUNTER2"), "{messages:?}");
    }
}
