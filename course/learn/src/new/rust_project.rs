//! The library and manifest of a Rust project.
//!
//! Older projects use the crates `squall-node` and `squall-stdio` instead of the library file.
//! Programs move between both kinds, through a reset, a copy from an earlier lesson, or a
//! submission of `main.rs` alone. A build therefore adds whichever the program needs.

use std::path::Path;
use std::{fs, io};

use squall_terminal::files;

pub(super) const LIBRARY_FILE: &str = "src/squall.rs";
pub(super) const MANIFEST_FILE: &str = "Cargo.toml";

const LIBRARY: &str = include_str!("../../../../nodes/rust/squall.rs");
const MANIFEST: &str = include_str!("../../../../nodes/rust/manifest.toml");
const DEPENDENCIES_HEADER: &str = "[dependencies]\n";

pub(super) fn support_files() -> Vec<(&'static str, String)> {
    vec![(LIBRARY_FILE, LIBRARY.to_owned()), (MANIFEST_FILE, MANIFEST.to_owned())]
}

/// Extends a generated manifest whose program uses the other kind of library. Removes nothing.
pub(super) fn add_missing_library(project: &Path) -> io::Result<()> {
    // Cargo explains a missing or unreadable file.
    let read = |name| fs::read_to_string(project.join(name)).unwrap_or_default();
    let program = read("src/main.rs");
    let mut manifest = read(MANIFEST_FILE);
    let has_crates = manifest.contains("squall-node");

    let mut added = String::new();
    if !has_crates && manifest.contains(LIBRARY_FILE) && program.contains("\nuse squall_node::") {
        added.push_str(&crate_dependency("squall-node")?);
        added.push_str(&crate_dependency("squall-stdio")?);
    } else if has_crates && !manifest.contains("[lib]") && program.contains("squall::run::<") {
        if !project.join(LIBRARY_FILE).exists() {
            files::replace(&project.join(LIBRARY_FILE), LIBRARY.as_bytes())?;
        }
        manifest.push_str(&format!("\n[lib]\nname = \"squall\"\npath = {LIBRARY_FILE:?}\n"));
        if !manifest.replace("serde_", "").contains("serde") {
            added.push_str("serde = { version = \"1\", features = [\"derive\"] }\n");
        }
    } else {
        return Ok(());
    }

    let dependencies = format!("{DEPENDENCIES_HEADER}{added}");
    let manifest = manifest.replacen(DEPENDENCIES_HEADER, &dependencies, 1);
    files::replace(&project.join(MANIFEST_FILE), manifest.as_bytes())
}

/// Takes a crate from the source tree of this binary. The crates are not in any registry.
fn crate_dependency(name: &str) -> io::Result<String> {
    match Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates").join(name).canonicalize() {
        Ok(dir) => Ok(format!("{name} = {{ path = {dir:?} }}\n")),
        Err(_) => Err(io::Error::other(
            "src/main.rs needs the crates squall-node and squall-stdio; add them to Cargo.toml as \
             path dependencies, from crates/ in squall's source code",
        )),
    }
}
