//! The hooks through which Python's threads are delayed.
//!
//! They do not share the loader of nodes' shims, which needs `site`, and leaves its variables in
//! the environment for child processes.

mod guard;

use std::path::Path;
use std::{fs, io};

use squall_runtimes::python::{COMMAND_LOADER, SWITCHES};
use squall_servers::command::{Location, PYTHON_HOOKS_DIR, TestCommand, ThreadStack};

pub(super) use self::guard::TracingGuard;
use crate::servers::simulation::Project;

/// The bits that `simulator.py` reports, each with its warning.
const LIMITS: [(u32, &str); 3] = [
    (
        1,
        "a coverage tool or a debugger was tracing Python, so threads switched only at function \
         calls; for all switches, run without it, or with Python 3.12 or later",
    ),
    (2, "other tools occupied Python's tracing hooks, so threads switched only at system calls"),
    (
        4,
        "a test ran too much Python code to trace, so in its later part, threads switched only at \
         system calls; select fewer tests, or shorten their loops",
    ),
];
/// The functions of `simulator.py`, each with the position that it stands for.
const POSITIONS: [(&str, &str); 4] = [
    ("at_start", "at the start of the function"),
    ("after_call", "after a call in this line"),
    ("after_with", "after leaving this block"),
    ("in_loop", "between two iterations of a loop"),
];
/// The specialized instructions for these calls do not look for a request to switch threads.
const OPTIMIZED_CALLS: [&str; 4] = ["len", "isinstance", "type", "append"];
const GENERATOR_CALL: &str = "after a call in this line; CPython 3.11 does not switch after a call \
    that only creates a generator or a coroutine";

/// Writes the hooks to a new directory in `parent`, and mounts that for the command.
pub(super) fn mount_hooks(command: &mut TestCommand, parent: &Path) -> io::Result<()> {
    let dir = parent.canonicalize()?.join("python");
    for (name, text) in [COMMAND_LOADER, SWITCHES].concat() {
        let path = dir.join(name);
        fs::create_dir_all(path.parent().unwrap_or(&dir))?;
        fs::write(path, text)?;
    }

    let project = Project::around(&command.directory).root().join("");
    fs::write(dir.join("project"), project.as_os_str().as_encoded_bytes())?;
    command.environment.mounts.push((dir, PYTHON_HOOKS_DIR.into()));
    Ok(())
}

/// Returns a warning for each reason why the hooks have left out switches.
pub(super) fn describe_limits(reasons: u32) -> impl Iterator<Item = String> {
    LIMITS.iter().filter(move |(bit, _)| reasons & bit != 0).map(|(_, text)| (*text).to_owned())
}

/// Returns whether the hooks are delaying a thread.
pub(super) fn is_delayed(thread: &ThreadStack) -> bool {
    let is_waiting =
        |it: &Location| it.file.starts_with(PYTHON_HOOKS_DIR) && it.function == "visit";
    !thread.is_current && thread.frames.first().is_some_and(is_waiting)
}

/// Describes where within a line the hooks have delayed a thread. `inner` has the frames that the
/// line has called, innermost first. `sources` reads the project's Python files.
pub(super) fn describe_position(
    code: &str,
    inner: &[Location],
    sources: &dyn Fn() -> Vec<String>,
) -> Option<String> {
    let is_hook = |frame: &&Location| frame.file.starts_with(PYTHON_HOOKS_DIR);
    let switch = &inner.first().filter(is_hook)?.function;

    let library = Vec::from_iter(inner.iter().filter(|frame| !is_hook(frame)));
    if library.is_empty()
        && switch == "after_call"
        && let Some(name) = called_names(code).find(|name| OPTIMIZED_CALLS.contains(name))
    {
        return Some(format!(
            "after a call in this line; after the built-in {name}, CPython 3.11 and later switch \
             only until they have optimized the function"
        ));
    }

    // The trace function of 3.11 cannot tell such a call from that of a built-in function.
    if library.is_empty() && switch == "after_call" && creates_generator(code, &sources()) {
        return Some(GENERATOR_CALL.to_owned());
    }

    match library[..] {
        [] => POSITIONS.iter().find(|(name, _)| name == switch).map(|(_, it)| (*it).to_owned()),
        [called] if switch == "at_start" => Some(format!("at the start of {}", called.function)),
        [.., called] => Some(format!("inside {}", called.function)),
    }
}

fn called_names(code: &str) -> impl Iterator<Item = &str> {
    let words = code.split_inclusive(|it: char| !it.is_alphanumeric() && it != '_');
    words.filter_map(|word| word.strip_suffix('('))
}

/// Returns whether a line seems to have a generator expression, or to call one of the project's
/// generator or coroutine functions.
fn creates_generator(code: &str, sources: &[String]) -> bool {
    let defines = |source: &str, header: &str| {
        source.match_indices(header).any(|(start, _)| {
            let body = source[start + header.len()..].split("def ").next().unwrap_or_default();
            source[..start].ends_with("async ") || body.contains("yield")
        })
    };

    let mut headers = called_names(code).map(|name| format!("def {name}("));
    code.split_once('(').is_some_and(|(_, rest)| rest.contains(" for "))
        || headers.any(|header| sources.iter().any(|source| defines(source, &header)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_call_that_only_creates_a_generator_is_recognized() {
        let source = "def plain():\n    pass\ndef rows():\n    yield 1\nasync def fetch(): ...";
        let lines = ["a = rows()", "a = self.fetch()", "a = (x for x in b)", "a = plain()"];
        let found = lines.map(|line| super::creates_generator(line, &[source.to_owned()]));
        assert_eq!(found, [true, true, true, false]);
    }
}
