//! The `[locks.NAME]` tables.

use crate::config::fixtures::{job, load_valid, problems_of, warnings};

#[test]
fn slots_are_part_of_the_jobs_that_use_the_lock() {
    let digest = |tables: &str| load_valid(&job(&format!("lock = \"db\"\n{tables}"))).schedule_digest().to_string();
    assert_eq!(digest("[locks.other]\nslots = 2"), digest(""));
    assert_ne!(digest("[locks.db]\nslots = 2"), digest(""));
    assert_ne!(digest("[locks.db]\nslots = 2"), digest("[locks.db]\nslots = 3"));
}

#[test]
fn jobs_that_name_one_lock_but_differ_in_run_on_are_refused() {
    let check = |first: &str, second: &str| {
        let other = "[jobs.b]\nschedule = '0 4 * * *'\ncommand = ['/bin/true']";
        problems_of(&job(&format!("{first}\n{other}\n{second}")))
    };
    let (one, every) = ("lock = 'db'", "lock = 'db'\nrun_on = 'every'");
    let lines = check(one, every);
    assert!(lines.len() == 1 && lines[0].contains("b runs on every host and takes \"db@HOST\""), "{lines:#?}");
    assert_eq!(check("run_on = 'every'", "lock = 'job:a'").len(), 1);
    for (first, second) in [
        (one, one),
        (every, every),
        ("", every),
        (one, &format!("{every}\nlock_scope = 'cluster'")),
        ("lock = 'db'\nenabled = false", every),
    ] {
        assert_eq!(check(first, second), [""; 0]);
    }
}

#[test]
fn lock_names_that_differ_only_in_case_or_spaces_are_refused() {
    let other = "[jobs.b]\nschedule = []\ncommand = ['true']";
    for keys in [
        format!("lock = 'db'\n{other}\nlock = 'DB'"),
        format!("lock = 'db'\n{other}\nlock = 'db '"),
        format!("lock = '\u{c4}'\n{other}\nlock = '\u{e4}'"),
        format!("lock = 'job:B'\n{other}"),
        "lock = 'db'\n[locks.DB]\nslots = 2".to_owned(),
        "[locks.db]\nslots = 2\n[locks.DB]\nslots = 2".to_owned(),
    ] {
        let found = problems_of(&job(&keys));
        assert!(matches!(&found[..], [one] if one.contains("only in case or spaces")), "{keys}: {found:?}");
    }
    load_valid(&job(&format!("{other}\nlock = 'job:a'\n{}", other.replace("jobs.b", "jobs.A"))));
}

#[test]
fn mistakes_are_reported_with_location_and_fix() {
    let long = format!("[locks.{}]\nslots = 2", "x".repeat(250));
    for (text, place, message) in [
        ("[locks.db]\nslots = 0", "locks.db.slots", "100"),
        ("[locks.db]\nslots = 101", "locks.db.slots", "100"),
        ("[locks.db]\nslot = 2", "locks.db.slot", "Did you mean `slots`?"),
        ("[locks.db]", "locks.db", "Set `slots`"),
        ("[locks]\ndb = 3", "locks.db", "[locks.db]"),
        ("[locks]\nslots = 3", "locks.slots", "The lock has no name."),
        ("[locks]\nttl = \"1m\"", "locks.ttl", "It belongs in [lock]."),
        ("[lock.db]\nslots = 3", "lock.db", "[locks."),
        ("slots = 3", "jobs.a.slots", "[locks.NAME]"),
        ("[locks.\"job:a\"]\nslots = 2", "job:a", "never overlaps with itself"),
        ("[locks.\"db#slot2\"]\nslots = 2", "db#slot2", "slot of another lock"),
        ("[locks.\" \"]\nslots = 2", "locks.", "blank"),
        ("lock = \"db#slot2\"\n[locks.db]\nslots = 2", "jobs.a.lock", "slots are assigned automatically"),
        ("lock_mode = \"alone\"", "jobs.a.lock_mode", "exclusive"),
        ("lock_scope = \"host\"", "jobs.a.lock_scope", "always locks across the cluster"),
        ("splay = \"1m\"\nsplay_by_host = true", "jobs.a.splay_by_host", "`run_on = \"every\"`"),
        ("run_on = \"every\"\nsplay_by_host = true", "jobs.a.splay_by_host", "`splay`"),
        (
            "run_on = \"every\"\nlock_scope = \"cluster\"\nwhen_unreachable = \"run\"",
            "jobs.a.lock_scope",
            "unreachable",
        ),
        (&long, "locks.", "Use a shorter name."),
        (
            "lock = \"db\"\nrun_on = \"every\"\nwhen_unreachable = \"run\"\n[locks.db]\nslots = 2",
            "jobs.a.lock",
            "cannot be counted",
        ),
    ] {
        let messages = problems_of(&job(text));
        assert!(
            matches!(&messages[..], [only] if only.contains(place) && only.contains(message)),
            "{text}: {messages:?}"
        );
    }
}

#[test]
fn each_host_has_its_own_delay_and_the_same_digest() {
    let on = |host: &str, keys: &str| {
        let loaded = load_valid(&job(&format!("run_on = 'every'\nsplay = '1h'\n{keys}\n[daemon]\nhost = '{host}'")));
        (loaded.jobs[0].start_delay.as_secs(), loaded.schedule_digest().to_string())
    };
    assert_eq!(on("web-1", ""), on("web-2", "splay_by_host = false"));
    let [first, again, second] = ["web-1", "web-1", "web-2"].map(|host| on(host, "splay_by_host = true"));
    assert!(first == again && first.0 != second.0 && first.1 == second.1 && first.1 != on("web-1", "").1);
}

#[test]
fn exclusive_and_cluster_wide_jobs_collide_despite_free_slots() {
    let skips = |keys: &str| {
        let lines = warnings(&job(&format!("lock = 'db'\n{keys}\n[locks.db]\nslots = 2")));
        lines.iter().filter(|line| line.contains("skipped")).count()
    };
    let other = "[jobs.b]\nschedule = '* * * * *'\ncommand = ['/bin/true']\nlock = 'db'";
    assert_eq!([skips(other), skips(&format!("{other}\nlock_mode = 'exclusive'"))], [0, 1]);
    let fleet = |keys: &str| skips(&format!("run_on = 'every'\nlock_scope = 'cluster'\n{keys}"));
    assert_eq!(["", "overlap = 'wait'", "splay = '1h'\nsplay_by_host = true"].map(fleet), [1, 0, 0]);
}
