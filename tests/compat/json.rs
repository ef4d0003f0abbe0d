//! Compares JSON across versions: a later version may add fields, but not remove or change any.

use std::collections::BTreeSet;

use serde_json::{Value, json};

/// Lists each value of `old` that is missing or different in `new`. Fields named in `free` only keep their type
/// and, for a list, its length.
pub fn differences(path: &str, old: &Value, new: &Value, free: &[&str]) -> Vec<String> {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => old
            .iter()
            .flat_map(|(key, old)| match new.get(key) {
                None => vec![format!("{path}.{key} is missing")],
                Some(new) if free.contains(&key.as_str()) && outline(old) == outline(new) => vec![],
                Some(new) => differences(&format!("{path}.{key}"), old, new, free),
            })
            .collect(),
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            let pairs = old.iter().zip(new).enumerate();
            pairs.flat_map(|(index, (old, new))| differences(&format!("{path}[{index}]"), old, new, free)).collect()
        }
        _ if old == new => vec![],
        _ => vec![format!("{path} was {old}, is {new}")],
    }
}

/// Lists the path of every field. A field that is not null is also listed with its type.
pub fn shape(path: &str, value: &Value) -> BTreeSet<String> {
    let mut lines: BTreeSet<_> = match value {
        Value::Object(fields) => {
            fields.iter().flat_map(|(key, value)| shape(&format!("{path}.{key}"), value)).collect()
        }
        Value::Array(items) => items.iter().flat_map(|item| shape(&format!("{path}[]"), item)).collect(),
        Value::Null => [].into(),
        _ => [format!("{path}: {}", type_name(value))].into(),
    };
    lines.insert(path.trim_end().to_owned());
    lines
}

fn outline(value: &Value) -> (&'static str, Option<usize>) {
    (type_name(value), value.as_array().map(Vec::len))
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

#[test]
fn only_additions_and_free_fields_are_compatible() {
    let old = json!([{"state": "lost", "signal": null, "text": "a"}]);
    let compare = |new| differences("", &old, &new, &["text"]);
    assert!(compare(json!([{"state": "lost", "signal": null, "text": "b", "new": 1}])).is_empty());
    assert_eq!(
        compare(json!([{"state": "gone", "text": 1}])),
        ["[0].signal is missing", r#"[0].state was "lost", is "gone""#, r#"[0].text was "a", is 1"#]
    );
    assert_eq!(compare(json!([])).len(), 1);
    let notes = |new| differences("", &json!({"notes": ["a"]}), &json!({"notes": new}), &["notes"]).len();
    assert_eq!((notes(json!(["b"])), notes(json!([]))), (0, 1));
}

#[test]
fn a_shape_records_names_and_types() {
    let old = shape("", &json!({"a": [1], "b": null}));
    assert!(old.is_subset(&shape("", &json!({"a": [2], "b": "set", "c": 3}))));
    assert!(!old.is_subset(&shape("", &json!({"a": ["1"], "b": null}))));
    assert!(!old.is_subset(&shape("", &json!({"a": [1]}))));
}
