//! Compiles Go's standard library for a project while the learner reads its lesson.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, io};

use squall_terminal::exit::Failure;
use squall_terminal::out::is_interactive;
use squall_workbench::shim::servers;
use squall_world::LockedSpawn;

use crate::tools;

/// Starts [`fill_go_cache`] in the background, and returns a paragraph that says so. A script gets
/// no process that outlives its command.
pub(super) fn start_in_background(dir: &Path) -> Option<&'static str> {
    if !is_interactive(&io::stdout()) || !tools::is_in_path("go") {
        return None;
    }

    let mut squall = Command::new(env::current_exe().ok()?);
    squall.arg("__fill-go-cache").arg(dir).process_group(0);
    squall.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn_locked().ok()?;
    Some("\nGo is compiling its standard library in the background, for a faster first check.\n")
}

/// `squall __fill-go-cache`: builds a project as a check does, but writes none of its files.
///
/// # Errors
/// If the project cannot be built for the shim. Its check gives the details.
#[doc(hidden)]
pub fn fill_go_cache(dir: &Path) -> Result<u8, Failure> {
    let plain = ["go", "build", "-buildvcs=false", "-o", "/dev/null", "./..."];
    tools::compile(&tools::GO, dir, &plain)?;
    let built = servers::build_go_server(dir, None);
    built.map(|_| 0).map_err(|error| Failure::environment(error.to_string()))
}
