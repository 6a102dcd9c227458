//! Two flaky tests; see `tests.toml`.

mod broken_pipe;
mod lost_wakeup;
