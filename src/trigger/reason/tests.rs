use std::fs;
use std::path::Path;

use proptest::prelude::*;
use regex::Regex;

use super::*;
use crate::trigger::{MissedReason, SkipReason};

#[test]
fn the_released_texts_parse_and_print_unchanged() {
    let anna = |comment| Attribution { by: "anna@laptop", comment };
    for (text, summary, detail) in [
        ("lock_held", Summary::Code(ReasonCode::LockHeld), None),
        ("lease_expired; cancelled by a: b; c", Summary::Code(ReasonCode::LeaseExpired), Some("cancelled by a: b; c")),
        ("cancelled", Summary::Code(ReasonCode::Cancelled), None),
        ("cancelled by anna@laptop", Summary::Cancelled(anna(None)), None),
        ("cancelled by anna@laptop: see: log", Summary::Cancelled(anna(Some("see: log"))), None),
        ("its lock was released by force by anna@laptop", Summary::Forced(anna(None)), None),
        ("its lock was released by force by anna@laptop: stuck", Summary::Forced(anna(Some("stuck"))), None),
        ("the daemon panicked, which is a bug: overflow", Summary::Panicked(Some("overflow")), None),
        ("the daemon panicked", Summary::Panicked(None), None),
        ("a_later_code", Summary::Text("a_later_code"), None),
        ("", Summary::Text(""), None),
    ] {
        assert_eq!(Reason::parse(text), Reason { summary, detail });
        assert_eq!(Reason { summary, detail }.to_string(), text);
    }
}

#[test]
fn a_comment_cannot_pose_as_a_code() {
    let reason = Reason::parse("cancelled by drained: drained; drained");
    assert_eq!(reason.code(), None);
    assert!(!reason.begins_with(ReasonCode::Drained) && !reason.has_only_codes());
}

#[test]
fn only_a_whole_last_item_is_removed() {
    for stored in [None, Some("timeout; drained"), Some("cancelled by anna: timeout")] {
        assert_eq!(Reason::remove_last(stored, ReasonCode::Timeout), (stored, false));
    }
}

#[test]
fn the_public_reasons_are_codes() {
    let skips = SkipReason::ALL.iter().map(|reason| reason.as_str());
    for text in skips.chain(MissedReason::ALL.iter().map(|reason| reason.as_str())) {
        assert!(ReasonCode::parse(text).is_some(), "add {text} to ReasonCode");
    }
}

fn read_sources(path: &Path) -> String {
    if path.is_dir() {
        fs::read_dir(path).unwrap().map(|entry| read_sources(&entry.unwrap().path())).collect()
    } else {
        String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned()
    }
}

/// The compiler cannot check the literals in SQL. This covers those that directly follow `reason` and an operator.
#[test]
fn the_reasons_that_sql_assigns_and_compares_are_known() {
    let sources = read_sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src/store"));
    let uses = Regex::new(r"reason (?::=|=|<>|LIKE|IN|IS NOT|IS DISTINCT FROM) \(?((?:'[a-z_ ]+%?'(?:, )?)+)").unwrap();
    let lists = uses.captures_iter(&sources).map(|found| found.get(1).unwrap().as_str());
    let literals: Vec<_> = lists.flat_map(|list| list.split_terminator(", ")).collect();
    assert!(literals.contains(&"'late_success'"), "the pattern no longer matches: {literals:?}");
    for literal in literals {
        let summary = Reason::parse(literal.trim_matches(['\'', '%'])).summary;
        assert!(!matches!(summary, Summary::Text(_)), "correct {literal} in src/store, or add it to ReasonCode");
    }
}

const TEXTS: &str =
    "(; |: |timeout|cancelled| by |its lock was released by force|the daemon panicked|, which is a bug|.){0,8}";

proptest! {
    #[test]
    fn every_text_prints_as_it_was_stored(text in TEXTS) {
        prop_assert_eq!(&Reason::parse(&text).to_string(), &text);
    }

    #[test]
    fn an_appended_code_can_be_removed_again(text in prop::option::of(TEXTS)) {
        let marked = Reason::append(text.as_deref(), ReasonCode::Timeout);
        prop_assert_eq!(Reason::remove_last(Some(&marked), ReasonCode::Timeout), (text.as_deref(), true));
    }
}
