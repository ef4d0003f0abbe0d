//! Uses schemathesis to check the server against its OpenAPI document, with valid and invalid requests.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::http::fixtures::Fixture;
use crate::support::client::Endpoint;
use crate::support::scratch::{CleanupSignal, Scratch};

const TOKEN: &str = "write-0123456789abcdef";

#[test]
#[ignore = "needs Schemathesis"]
fn schemathesis_finds_no_violations() {
    let program = std::env::var_os("CRONLATCH_TEST_SCHEMATHESIS").expect("use tests/run, which installs schemathesis");
    let folder = Scratch::new("schemathesis", CleanupSignal::Kill);
    let tokens = folder.path().join("tokens");
    fs::write(&tokens, format!("write {TOKEN}\n")).unwrap();
    fs::set_permissions(&tokens, fs::Permissions::from_mode(0o600)).unwrap();
    let stage = Fixture::tcp(&format!("token_file = {tokens:?}"));
    let Endpoint::Tcp(address) = &stage.listener else { unreachable!("it is TCP") };

    stage.fleet.trigger("web-1", "idle");
    let first = |table: &str| stage.database.query(&format!("SELECT id FROM {table}")).remove(0);

    let mut command = Command::new(program);
    command.env("RUN_ID", first("runs")).env("REQUEST_ID", first("requests"));
    command.arg("--config-file").arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/http/schemathesis.toml"));
    command.args([
        "run",
        &format!("http://{address}/openapi.json"),
        "--header",
        &format!("Authorization:Bearer {TOKEN}"),
    ]);
    // Keep schemathesis's own files in the temporary directory.
    command.current_dir(folder.path()).env("HOME", folder.path()).env_remove("PYTHONPATH");
    let output = command.output().unwrap();
    let printed = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&printed));
    assert_eq!(stage.fleet["web-1"].log().events("daemon.panicked"), Vec::<serde_json::Value>::new());
}
