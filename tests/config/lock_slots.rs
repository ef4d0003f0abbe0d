//! The `[locks.NAME]` tables.

use crate::config::fixtures::{job, load_valid, problems_of};

#[test]
fn slots_are_part_of_the_jobs_that_use_the_lock() {
    let digest = |tables: &str| load_valid(&job(&format!("lock = \"db\"\n{tables}"))).schedule_digest().to_string();
    assert_eq!(digest("[locks.other]\nslots = 2"), digest(""));
    assert_ne!(digest("[locks.db]\nslots = 2"), digest(""));
    assert_ne!(digest("[locks.db]\nslots = 2"), digest("[locks.db]\nslots = 3"));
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
