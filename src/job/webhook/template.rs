//! The `body` of a webhook: a JSON document with `{{field}}` or `{{field|filter}}` placeholders in its strings.
//!
//! The template is parsed as JSON first, and fields are substituted into the parsed strings. The result is serialized
//! afterwards, so no value can change the structure of the document or is escaped incorrectly.

use serde_json::Value;

use crate::job::ALERT_FIELDS;

/// The placeholder for the `text` of the default body. It is not a field of the notification.
pub(crate) const CHAT_TEXT: &str = "chat_text";

/// The same message for services that do not decode `&lt;`.
pub(crate) const READABLE_CHAT_TEXT: &str = "readable_chat_text";

/// In single braces, these names are text, not a misspelled placeholder. Valid configurations contain them.
const LATER_FIELDS: &[&str] = &["description", "cluster", READABLE_CHAT_TEXT];

/// Not `Debug`, because some services expect their API key in the body.
#[derive(Clone)]
pub(crate) struct BodyTemplate(Value);

#[derive(Debug)]
pub(crate) enum InvalidTemplate {
    /// The parser's messages give a position and never quote the text.
    Json(serde_json::Error),
    NotAnObject,
    /// A `{{` is not followed by a name and `}}`.
    Malformed,
    UnknownField(String),
    /// The placeholder of this field has an unknown filter, several filters, or an invalid length.
    Filter(&'static str),
    /// A field name in single braces, which would be sent as written.
    SingleBraces(&'static str),
    PlaceholderInKey,
}

impl BodyTemplate {
    /// Returns the names that placeholders can have.
    pub(crate) fn fields() -> impl Iterator<Item = &'static str> {
        ALERT_FIELDS.iter().copied().chain([CHAT_TEXT, READABLE_CHAT_TEXT])
    }

    pub(crate) fn parse(text: &str) -> Result<Self, InvalidTemplate> {
        let document: Value = serde_json::from_str(text).map_err(InvalidTemplate::Json)?;
        if !document.is_object() && !document.is_array() {
            return Err(InvalidTemplate::NotAnObject);
        }
        validate(&document)?;
        Ok(Self(document))
    }

    /// A string that is exactly one placeholder without a filter takes the field's JSON type. Anywhere else, a field
    /// that is null or absent is empty.
    pub(crate) fn render(&self, fields: &Value) -> Value {
        substitute(&self.0, fields)
    }

    pub(crate) fn as_secret(&self) -> &Value {
        &self.0
    }
}

/// Turns a field into a string. Lengths are in bytes, which also satisfies a service that counts characters.
#[derive(Clone, Copy)]
enum Filter {
    String,
    First(usize),
    Last(usize),
}

impl Filter {
    fn parse(text: &str) -> Option<Self> {
        let length = |digits: &str| digits.trim().parse().ok().filter(|length| *length > 0);
        match text.split_once(':') {
            None if text == "string" => Some(Self::String),
            Some(("first", digits)) => length(digits).map(Self::First),
            Some(("last", digits)) => length(digits).map(Self::Last),
            _ => None,
        }
    }

    fn apply(self, text: &str) -> &str {
        match self {
            Self::String => text,
            Self::First(length) => &text[..text.floor_char_boundary(length)],
            Self::Last(length) => &text[text.ceil_char_boundary(text.len().saturating_sub(length))..],
        }
    }
}

struct Placeholder<'a> {
    name: &'a str,
    filter: Option<&'a str>,
}

/// Splits `text` into the part before the first placeholder, the placeholder, and the rest.
fn split_placeholder(text: &str) -> Option<(&str, Placeholder<'_>, &str)> {
    let (before, after) = text.split_once("{{")?;
    let (inside, rest) = after.split_once("}}")?;
    let (name, filter) = inside.split_once('|').map_or((inside, None), |(name, filter)| (name, Some(filter.trim())));
    Some((before, Placeholder { name: name.trim(), filter }, rest))
}

fn validate(value: &Value) -> Result<(), InvalidTemplate> {
    match value {
        Value::String(text) => validate_string(text),
        Value::Array(items) => items.iter().try_for_each(validate),
        Value::Object(map) if map.keys().any(|key| key.contains("{{")) => Err(InvalidTemplate::PlaceholderInKey),
        Value::Object(map) => map.values().try_for_each(validate),
        _ => Ok(()),
    }
}

fn validate_string(mut text: &str) -> Result<(), InvalidTemplate> {
    // Anything longer is not a misspelled field, and may be a secret.
    const MAX_NAME_BYTES: usize = 24;
    while let Some((before, Placeholder { name, filter }, rest)) = split_placeholder(text) {
        validate_literal(before)?;
        if !(1..=MAX_NAME_BYTES).contains(&name.len()) || !name.chars().all(|c| c.is_ascii_alphabetic() || c == '_') {
            return Err(InvalidTemplate::Malformed);
        }
        let Some(field) = BodyTemplate::fields().find(|field| *field == name) else {
            return Err(InvalidTemplate::UnknownField(name.to_owned()));
        };
        if filter.is_some_and(|filter| Filter::parse(filter).is_none()) {
            return Err(InvalidTemplate::Filter(field));
        }
        text = rest;
    }
    validate_literal(text)
}

fn validate_literal(text: &str) -> Result<(), InvalidTemplate> {
    if text.contains("{{") {
        return Err(InvalidTemplate::Malformed);
    }
    let names = text.split('{').skip(1).filter_map(|part| Some(part.split_once('}')?.0));
    let mut names = names.filter(|name| !LATER_FIELDS.contains(name));
    let field = names.find_map(|name| BodyTemplate::fields().find(|field| *field == name));
    field.map_or(Ok(()), |field| Err(InvalidTemplate::SingleBraces(field)))
}

fn substitute(value: &Value, fields: &Value) -> Value {
    match value {
        Value::String(text) => substitute_string(text, fields),
        Value::Array(items) => items.iter().map(|item| substitute(item, fields)).collect(),
        Value::Object(map) => map.iter().map(|(key, item)| (key.clone(), substitute(item, fields))).collect(),
        other => other.clone(),
    }
}

fn substitute_string(mut text: &str, fields: &Value) -> Value {
    if let Some(("", Placeholder { name, filter: None }, "")) = split_placeholder(text) {
        return fields[name].clone();
    }
    let mut result = String::new();
    while let Some((before, Placeholder { name, filter }, rest)) = split_placeholder(text) {
        result.push_str(before);
        let filter = filter.and_then(Filter::parse).unwrap_or(Filter::String);
        match &fields[name] {
            Value::Null => {}
            Value::String(field) => result.push_str(filter.apply(field)),
            other => result.push_str(filter.apply(&other.to_string())),
        }
        text = rest;
    }
    Value::String(result + text)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_lone_placeholder_keeps_its_type_and_others_become_text() {
        let text = r#"{"a": ["{{exit_code}}", "{{ signal }}", 1], "b": {"c": "{{job}}: {{exit_code}}{{signal}} {x}"}}"#;
        let rendered = BodyTemplate::parse(text).unwrap().render(&json!({"job": "backup", "exit_code": 3}));
        assert_eq!(rendered, json!({"a": [3, null, 1], "b": {"c": "backup: 3 {x}"}}));
    }

    #[test]
    fn a_filter_makes_a_string_and_never_splits_a_character() {
        let fields = json!({"exit_code": 127, "text": "aé🕒z", "signal": null});
        for (placeholder, expected) in [
            ("{{exit_code|string}}", "127"),
            ("{{ signal | string }}", ""),
            ("{{host|last:5}}", ""),
            ("{{exit_code|first:2}}", "12"),
            ("{{text|first:2}}", "a"),
            ("{{text|first: 3}}", "aé"),
            ("{{text|last:4}}", "z"),
            ("<{{text|last:5}}>", "<🕒z>"),
            ("{{text|first:99}} {{text|last:99}}", "aé🕒z aé🕒z"),
        ] {
            let template = BodyTemplate::parse(&json!([placeholder]).to_string()).unwrap();
            assert_eq!(template.render(&fields), json!([expected]), "{placeholder}");
        }
    }

    #[test]
    fn a_value_is_neither_parsed_nor_expanded() {
        let output = "\", \"admin\": true, \"x\": \"\\\n\0\u{2028}{{job}}";
        let template = BodyTemplate::parse(r#"{"a": "<{{output_tail}}>{{job}}"}"#).unwrap();
        let sent = template.render(&json!({"job": "j", "output_tail": output})).to_string();
        assert_eq!(serde_json::from_str::<Value>(&sent).unwrap(), json!({"a": format!("<{output}>j")}));
    }

    #[test]
    fn a_new_field_does_not_invalidate_a_template_that_has_its_name_as_text() {
        assert!(BodyTemplate::parse(r#"["{cluster} {description}"]"#).is_ok());
        assert!(BodyTemplate::parse(r#"["{cluster} {job}"]"#).is_err());
    }
}
