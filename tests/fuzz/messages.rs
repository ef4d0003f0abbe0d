//! Fuzzes the messages exchanged with shims.

use std::time::Duration;

use cronlatch::clock::BootInstant;
use cronlatch::job::ProcessSetup;
use cronlatch::shim::{
    Program, RunOptions, SpawnRequest, VerbatimCommand, WIRE_VERSION, current_user, reencode_message,
};
use serde_json::{Value, json};

use crate::harness::FuzzTarget;

const WORDS: [&str; 40] = [
    "version",
    "message",
    "Spawn",
    "Control",
    "Deadline",
    "Terminate",
    "Kill",
    "Signal",
    "Ready",
    "Started",
    "NotStarted",
    "LeftBehind",
    "Unkillable",
    "Ended",
    "request",
    "daemon_user",
    "has_kept_descriptor",
    "program",
    "Execute",
    "AsCalled",
    "WriteFiles",
    "deadline",
    "kill_grace",
    "secs",
    "nanos",
    "1000000000",
    "exit",
    "Code",
    "by_itself",
    "cause",
    "Exhausted",
    "null",
    "{",
    "}",
    "[",
    "]",
    ",",
    ":",
    "\"Kill\"",
    "[255,0]",
];

fn request(program: Program) -> Value {
    let second = Duration::from_secs(1);
    let request = SpawnRequest {
        program,
        base_env: vec![("LANG".to_owned(), "C.UTF-8".to_owned())],
        env: vec![("CRONLATCH_JOB".to_owned(), "a".to_owned())],
        directory: Some("/".into()),
        setup: ProcessSetup::default(),
        deadline: BootInstant::NEVER,
        kill_grace: second,
        start_within: second,
        options: RunOptions::default(),
    };
    json!({ "request": request, "daemon_user": current_user(), "has_kept_descriptor": false, "private_pipes": false })
}

fn seeds() -> Vec<Vec<u8>> {
    let verbatim = VerbatimCommand {
        argv: vec![b"a\xff".to_vec()],
        env: vec![b"A=b".to_vec()],
        ignored: vec![13],
        group: Some(7),
    };
    let job_request = request(Program::Execute(vec!["/bin/true".to_owned(), "a".to_owned()]));
    let survivors = json!({ "count": 2, "names": ["sleep", "sh"], "is_in_session": true });
    let messages = [
        json!({ "Spawn": job_request }),
        json!({ "Spawn": request(Program::AsCalled(Box::new(verbatim))) }),
        json!({ "Spawn": null }),
        json!({ "Control": { "Deadline": BootInstant::now() } }),
        json!({ "Control": { "Signal": 15 } }),
        json!({ "Control": "Kill" }),
        json!({ "Ready": { "pid": 7 } }),
        json!({ "NotStarted": { "cause": "Job", "message": "no such file" } }),
        json!({ "LeftBehind": survivors }),
        json!({ "Ended": { "exit": { "Code": 0 }, "by_itself": "Deadline", "cpu": Duration::ZERO, "memory_peak_kib": 1 } }),
        job_request,
    ];
    let bytes = |message| json!({ "version": WIRE_VERSION, "message": message }).to_string().into_bytes();
    let seeds: Vec<_> = messages.into_iter().map(bytes).collect();
    for seed in &seeds {
        let receivers = reencode_message(seed).iter().flatten().count();
        assert_eq!(receivers, 1, "{}", String::from_utf8_lossy(seed));
    }
    seeds
}

#[test]
fn any_message_is_rejected_or_round_trips() {
    FuzzTarget { name: "messages", inputs: 3_000_000, seeds: seeds(), words: WORDS.to_vec() }.run(|input| {
        let reencoded = reencode_message(input);
        for (end, message) in reencoded.iter().enumerate() {
            if let Some(message) = message {
                assert_eq!(reencode_message(message)[end].as_ref(), Some(message));
            }
        }
        let shape =
            |message: &Option<Vec<u8>>| message.as_deref().map_or_default(String::from_utf8_lossy).replace('"', "");
        reencoded.iter().map(shape).collect()
    });
}
