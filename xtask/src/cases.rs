//! The deprecated command `cargo xtask cases`, which runs the tests that have replaced its inputs.

use crate::measure::workspace_command;
use crate::{Error, print_progress};

/// The topic names that the command line accepts.
pub const NAMES: &[&str] = &["check", "nodes", "new", "raft-kv"];

/// The modules of tests for each of [`NAMES`].
const MODULES: [&[&str]; NAMES.len()] = [
    &["bad_files::", "checks::", "clojure::", "inference::", "transaction_formats::"],
    &["beginners::", "requests::", "shims::", "verdicts::"],
    &["beginners::", "starters::"],
    &["faults::", "members::", "protocol::", "robustness::"],
];

/// Runs the tests of one topic, or of all topics, and returns whether they all passed. They always
/// use the debug build, so the second argument has no effect.
///
/// # Errors
/// Fails if the topic is unknown, or if Cargo cannot be started.
pub fn run(topic: Option<&str>, _is_quick: bool) -> Result<bool, Error> {
    let topics = NAMES.iter().zip(MODULES);
    let selected = topics.filter(|(name, _)| topic.is_none_or(|topic| topic == **name));
    let modules = Vec::from_iter(selected.flat_map(|(_, modules)| modules));
    if modules.is_empty() {
        return Err(Error::Usage(format!("unknown topic; the topics are {}", NAMES.join(", "))));
    }

    print_progress("this command is deprecated; running the equivalent tests instead");
    let mut cargo = workspace_command("cargo");
    let status = cargo.args(["test", "--workspace", "--tests", "--"]).args(modules).status();
    Ok(status.map_err(|error| Error::Io("cargo".into(), error))?.success())
}
