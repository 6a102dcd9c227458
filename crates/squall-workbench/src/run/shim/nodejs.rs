//! Refuses a Node.js that is too old for squall's JavaScript, before a program starts.
//!
//! A wrapper script hides its interpreter, so `preload.cjs` checks the version too.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use squall_runtimes::versions::{Feature, Runtime};
use squall_world::LockedSpawn;

use super::scripts::unversioned_name;
use super::{ProgramError, first_line};

const INTERPRETERS: [&str; 2] = ["node", "nodejs"];
const SCRIPT_EXTENSIONS: [&str; 6] = ["js", "cjs", "mjs", "ts", "cts", "mts"];

/// The executables that have passed, with their major versions, because each run asks again. A
/// refused one is not remembered, since it may be replaced during a `watch`.
static ACCEPTED: Mutex<Vec<(PathBuf, Option<u32>)>> = Mutex::new(Vec::new());

/// Checks the version of Node.js, given its path or its name in `PATH`.
///
/// # Errors
/// If it is too old. A missing executable passes, and is reported when it is started.
pub fn check_nodejs(node: &Path) -> Result<(), ProgramError> {
    let mut accepted = ACCEPTED.lock().unwrap_or_else(PoisonError::into_inner);
    if cfg!(target_family = "wasm") || accepted.iter().any(|(known, _)| known == node) {
        return Ok(());
    }

    let Ok(output) = Command::new(node).arg("--version").output_locked() else { return Ok(()) };
    let text = String::from_utf8_lossy(&output.stdout);
    let version = text.trim().strip_prefix('v').unwrap_or_default();
    let major = version.split('.').next().and_then(|major| major.parse::<u32>().ok());

    if let Some(supported) = Runtime::NODE.versions(Feature::SHIM)
        && major.is_some_and(|major| major < supported.numbers()[0])
    {
        return Err(ProgramError::Outdated(format!(
            "Node.js {supported} is required, but {} is Node.js {version}; try: install the \
             latest release from https://nodejs.org",
            node.display()
        )));
    }
    accepted.push((node.to_owned(), major));
    Ok(())
}

/// Returns the major version of a Node.js that has passed [`check_nodejs`].
pub(super) fn accepted_version(node: &Path) -> Option<u32> {
    let accepted = ACCEPTED.lock().unwrap_or_else(PoisonError::into_inner);
    accepted.iter().find(|(known, _)| known == node)?.1
}

/// Checks the Node.js that a program names, in its first line or by being Node.js itself.
///
/// # Errors
/// If that is too old. A program in any other language passes.
pub fn check_nodejs_of(program: &Path, args: &[OsString]) -> Result<(), ProgramError> {
    let is_interpreter = |path: &str| INTERPRETERS.contains(&unversioned_name(path));
    let is_script = |arg: &OsString| {
        let extension = Path::new(arg).extension().unwrap_or_default();
        SCRIPT_EXTENSIONS.iter().any(|known| extension == *known)
    };

    // A compiled node can be called `node` too, but it takes no script.
    if is_interpreter(&program.to_string_lossy()) && args.iter().any(is_script) {
        return check_nodejs(program);
    }

    let line = first_line(program);
    let mut words = line.strip_prefix("#!").unwrap_or_default().split_whitespace();
    words.find(|word| is_interpreter(word)).map_or(Ok(()), |node| check_nodejs(Path::new(node)))
}
