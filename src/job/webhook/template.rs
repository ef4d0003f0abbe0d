//! The `body` of a webhook: a JSON document with `{{field}}` placeholders in its strings.
//!
//! The template is parsed as JSON first, and fields are substituted into the parsed strings. The result is serialized
//! afterwards, so no value can change the structure of the document or is escaped incorrectly.

use serde_json::Value;

use crate::job::ALERT_FIELDS;

/// The placeholder for the `text` of the default body. It is not a field of the notification.
pub(crate) const CHAT_TEXT: &str = "chat_text";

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
    /// A field name in single braces, which would be sent as written.
    SingleBraces(&'static str),
    PlaceholderInKey,
}

impl BodyTemplate {
    /// Returns the names that placeholders can have.
    pub(crate) fn fields() -> impl Iterator<Item = &'static str> {
        ALERT_FIELDS.iter().copied().chain([CHAT_TEXT])
    }

    pub(crate) fn parse(text: &str) -> Result<Self, InvalidTemplate> {
        let document: Value = serde_json::from_str(text).map_err(InvalidTemplate::Json)?;
        if !document.is_object() && !document.is_array() {
            return Err(InvalidTemplate::NotAnObject);
        }
        validate(&document)?;
        Ok(Self(document))
    }

    /// A string that is exactly one placeholder takes the field's JSON type. Within other text, a field that is null
    /// or absent is empty.
    pub(crate) fn render(&self, fields: &Value) -> Value {
        substitute(&self.0, fields)
    }

    pub(crate) fn as_secret(&self) -> &Value {
        &self.0
    }
}

/// Splits `text` into the part before the first placeholder, the placeholder's name, and the rest.
fn split_placeholder(text: &str) -> Option<(&str, &str, &str)> {
    let (before, after) = text.split_once("{{")?;
    let (name, rest) = after.split_once("}}")?;
    Some((before, name.trim(), rest))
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
    while let Some((before, name, rest)) = split_placeholder(text) {
        validate_literal(before)?;
        if !(1..=MAX_NAME_BYTES).contains(&name.len()) || !name.chars().all(|c| c.is_ascii_alphabetic() || c == '_') {
            return Err(InvalidTemplate::Malformed);
        }
        if BodyTemplate::fields().all(|field| field != name) {
            return Err(InvalidTemplate::UnknownField(name.to_owned()));
        }
        text = rest;
    }
    validate_literal(text)
}

fn validate_literal(text: &str) -> Result<(), InvalidTemplate> {
    if text.contains("{{") {
        return Err(InvalidTemplate::Malformed);
    }
    let mut names = text.split('{').skip(1).filter_map(|part| Some(part.split_once('}')?.0));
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
    if let Some(("", name, "")) = split_placeholder(text) {
        return fields[name].clone();
    }
    let mut result = String::new();
    while let Some((before, name, rest)) = split_placeholder(text) {
        result.push_str(before);
        match &fields[name] {
            Value::Null => {}
            Value::String(field) => result.push_str(field),
            other => result.push_str(&other.to_string()),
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
    fn a_value_is_neither_parsed_nor_expanded() {
        let output = "\", \"admin\": true, \"x\": \"\\\n\0\u{2028}{{job}}";
        let template = BodyTemplate::parse(r#"{"a": "<{{output_tail}}>{{job}}"}"#).unwrap();
        let sent = template.render(&json!({"job": "j", "output_tail": output})).to_string();
        assert_eq!(serde_json::from_str::<Value>(&sent).unwrap(), json!({"a": format!("<{output}>j")}));
    }
}
