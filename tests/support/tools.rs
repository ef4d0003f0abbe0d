//! Checks that a test declares its tools, so that plain `cargo test` ignores it and `tests/run` installs them.
//!
//! `tests/run` itself withholds the tools that are found through `PATH` or a variable. This covers the others.

/// Whether the running test may use `tool`. Only `tests/run` knows the declarations; without it, any tool is allowed.
pub fn is_declared(tool: &str) -> bool {
    std::env::var("CRONLATCH_TEST_TOOLS").ok().is_none_or(|declared| declared.split(',').any(|name| name == tool))
}

/// Fails the test unless it has declared `tool`.
pub fn require(tool: &str) {
    assert!(is_declared(tool), "this test uses {tool}: declare it with #[ignore = \"needs {tool}\"]");
}
