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
fn jobs_that_name_one_lock_but_differ_in_run_on_get_a_warning() {
    let check = |first: &str, second: &str| {
        let other = "[jobs.b]\nschedule = '0 4 * * *'\ncommand = ['/bin/true']";
        let mut lines = warnings(&job(&format!("{first}\n{other}\n{second}")));
        lines.retain(|line| line.contains("do not exclude each other"));
        lines
    };
    let (one, every) = ("lock = 'db'", "lock = 'db'\nrun_on = 'every'");
    let lines = check(one, every);
    assert!(lines.len() == 1 && lines[0].contains("b runs on every host and takes \"db@HOST\""), "{lines:#?}");
    assert_eq!(check("run_on = 'every'", "lock = 'job:a'").len(), 1);
    for (first, second) in [(one, one), (every, every), ("", every), ("lock = 'db'\nenabled = false", every)] {
        assert_eq!(check(first, second), [""; 0]);
    }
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
