//! Short and long forms of a test.

/// Whether the tests run under `tests/run --long`.
pub fn is_long() -> bool {
    std::env::var_os("CRONLATCH_TEST_LONG").is_some()
}
