//! The names of the log events. An assertion that a misspelled event is absent could never fail.

use std::collections::BTreeSet;
use std::fs;
use std::sync::LazyLock;

/// The first string of each `event!` call.
static NAMES: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let files = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/events")).expect("the sources are readable");
    let sources: String = files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect();
    let calls = sources.split("event!(").skip(1);
    calls.filter_map(|call| call.split('"').nth(1)).map(str::to_owned).collect()
});

/// Returns `name`, or panics if cronlatch has no such event.
#[track_caller]
pub fn known_event(name: &str) -> &str {
    assert!(NAMES.contains(name), "cronlatch has no event called {name:?}; see docs/events.md");
    name
}
