//! The build of squall that is running. Each new plan records it, because only the same build is
//! sure to repeat a plan's run.

use std::sync::OnceLock;

static BUILD: OnceLock<&str> = OnceLock::new();

/// Sets the description of the build, such as `0.1.0 (8911823)`. Only the binary knows its commit,
/// so that a new commit does not rebuild every crate.
///
/// # Panics
/// If the build has been set or read before.
pub fn set(description: &'static str) {
    BUILD.set(description).expect("the build is set once, before it is read");
}

/// Returns the description of the build. In a program that has set none, it is the version.
#[must_use]
pub fn current() -> &'static str {
    BUILD.get_or_init(|| env!("CARGO_PKG_VERSION"))
}
