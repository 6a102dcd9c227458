//! Builds a learner's Rust node quickly: unoptimized, and with dependencies that all lessons share.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;
use squall_workbench::shim::cache_dir;

use super::rust_project::{LIBRARY_FILE, MANIFEST_FILE, add_missing_library};
use crate::tools::{RUST, compile, succeeds_quietly};

/// The release profile keeps the dependencies fast, and lets arithmetic wrap as in a release build.
const BUILD_COMMAND: &[&str] = &[
    "cargo",
    "build",
    "--release",
    "--quiet",
    "--config=profile.release.opt-level=0",
    "--config=profile.release.incremental=true",
    "--config=profile.release.package.'*'.opt-level=2",
    "--config=profile.release.package.'*'.incremental=false",
    // These run only in the compiler, and optimizing them would prolong the first build.
    "--config=profile.release.package.serde_derive.opt-level=0",
    "--config=profile.release.package.syn.opt-level=0",
    "--config=profile.release.package.proc-macro2.opt-level=0",
    "--config=profile.release.package.quote.opt-level=0",
];
/// The directory in a project for squall's builds, which must not disturb the learner's own.
const OUTPUT_DIR: &str = "target/squall";

/// Returns the path of the executable.
pub(super) fn build(project: &Path) -> Result<PathBuf, Failure> {
    let output = project.join(OUTPUT_DIR);
    let program = output.join("node");
    fs::create_dir_all(&output)?;
    add_missing_library(project)?;

    // Versions that are already downloaded need no network, and are probably compiled too. If there
    // are none, the build resolves them.
    if !project.join("Cargo.lock").exists() && project.join(LIBRARY_FILE).exists() {
        succeeds_quietly(project, &["cargo", "generate-lockfile", "--offline"]);
    }

    let shared = SharedTarget::acquire(project, program.exists()).ok();
    let target = shared.as_ref().map_or(&output, |shared| &shared.dir);
    if !target.join("release").exists() {
        print_stderr("squall: compiling the dependencies; later checks will be much faster");
    }
    compile(
        &RUST,
        project,
        &[BUILD_COMMAND, &["--target-dir", &target.to_string_lossy()]].concat(),
    )?;

    // A node of an earlier check may still be running the old file.
    fs::remove_file(&program).ok();
    fs::copy(target.join("release/node"), &program).map_err(|error| {
        Failure::no_input(format!("Cargo built no program named node: {error}"))
    })?;
    Ok(program)
}

/// The exclusive use of the target directory in the user's cache.
struct SharedTarget {
    dir: PathBuf,
    _lock: File,
}

impl SharedTarget {
    /// Cargo tells local packages apart only by their names and modification times. The package
    /// `node` is therefore removed whenever another project has built it, and a project with
    /// further local packages cannot use the directory.
    fn acquire(project: &Path, was_built: bool) -> io::Result<Self> {
        let manifest = fs::read_to_string(project.join(MANIFEST_FILE))?;
        let is_local = |line: &str| {
            line.contains("path") && !line.starts_with("squall-") && !line.contains(LIBRARY_FILE)
        };
        if manifest.lines().any(is_local) {
            return Err(io::ErrorKind::Unsupported.into());
        }

        let cache = cache_dir()?;
        let dir = cache.join("rust-target");
        let lock = File::create(cache.join("rust-target.lock"))?;
        lock.lock()?;

        let owner_file = cache.join("rust-target.owner");
        let owner = project.as_os_str().as_encoded_bytes();
        if !was_built || !fs::read(&owner_file).is_ok_and(|last| last == owner) {
            let target = dir.to_string_lossy();
            let clean = ["cargo", "clean", "--release", "-p", "node", "--target-dir", &target];
            if dir.exists() && !succeeds_quietly(project, &clean) {
                return Err(io::ErrorKind::Unsupported.into());
            }
            fs::write(owner_file, owner)?;
        }
        Ok(Self { dir, _lock: lock })
    }
}
