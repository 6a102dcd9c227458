//! Chooses the language version of a new Go module.
//!
//! The `go` line of `go.mod` decides whether `max` exists, and whether each iteration of a loop has
//! its own variable. As with `go mod init`, a new module gets the installed version.

use std::process::Command;

use squall_world::LockedSpawn;

/// The minor version if Go is missing or older. An older Go then names it in its compiler errors.
const OLDEST_MINOR: u32 = 22;

/// Returns a `go.mod` file with the installed version in its `go` line.
pub(super) fn declare_installed(manifest: &str) -> String {
    let minor = installed_minor().unwrap_or_default().max(OLDEST_MINOR);
    let directive = format!("go 1.{minor}\n");
    let lines = manifest.split_inclusive('\n');
    lines.map(|line| if line.starts_with("go ") { directive.as_str() } else { line }).collect()
}

/// The patch level is left out, so that a teacher with an earlier patch can build the module.
fn installed_minor() -> Option<u32> {
    // An enclosing module could select another toolchain.
    let output = Command::new("go").arg("version").current_dir("/").output_locked().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;

    let (_, version) = text.split_once("go1.")?;
    version.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok()
}
