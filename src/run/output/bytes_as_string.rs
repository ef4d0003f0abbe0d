//! Serializes bytes as a string with one character per byte. A JSON array of numbers would be three times as large.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serializer};

pub(super) fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&bytes.iter().map(|byte| char::from(*byte)).collect::<String>())
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
    let text = String::deserialize(from)?;
    text.chars().map(|c| u8::try_from(c).map_err(|_| D::Error::custom("character is outside the byte range"))).collect()
}
