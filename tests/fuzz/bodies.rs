//! Fuzzes the request bodies of the HTTP lock API.

use cronlatch::http::validate_lock_body;

use crate::harness::FuzzTarget;

const SEEDS: [&str; 5] = [
    r#"{"owner":"deploy-7","ttl_seconds":60}"#,
    r#"{"owner":"deploy-7","ttl_seconds":60,"token":4294967301}"#,
    r#"{"owner":"deploy-7"}"#,
    r#"{"owner":"\u00e9\ud83e\udd80\n","token":1.0}"#,
    " {\n\t\"token\" : null , \"owner\" : \"web-1/12bbb04f-2763-464d-a90c-a646c0a164e5/12bbb04f-2763-464d-a90c-a646c0a164e5\" } ",
];

const WORDS: [&str; 20] = [
    "owner",
    "ttl_seconds",
    "token",
    "\"owner\":\"a\"",
    "\"ttl_seconds\":1",
    "\"token\":1",
    ",",
    ":",
    "{",
    "}",
    "[",
    "]",
    "\"",
    "\\",
    "604800",
    "604801",
    "6e1",
    "60.0",
    "{\"a\":",
    "[[[[[[[[",
];

#[test]
fn any_request_body_is_parsed_or_rejected() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let seeds = SEEDS.map(|seed| seed.into()).to_vec();
    FuzzTarget { name: "bodies", inputs: 3_000_000, seeds, words: WORDS.to_vec() }
        .run(|input| format!("{:?}", runtime.block_on(validate_lock_body(input.to_vec()))));
}
