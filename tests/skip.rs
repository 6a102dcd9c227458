//! Shared by the tests that need a tool, such as a third-party client or server.

/// Reports that a test cannot run on this machine. With `CI` set, the test fails instead.
#[track_caller]
#[allow(clippy::print_stdout, reason = "a skipped test must say so")]
pub(crate) fn skip(why: &str) {
    assert!(std::env::var_os("CI").is_none(), "CI is set, so no test may be skipped: {why}");
    println!("skipped: {why}");
}
