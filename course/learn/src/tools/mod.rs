//! Runs the learner's compilers and package managers.

mod installation;
mod node_modules;
mod venv;

use std::io::{self, ErrorKind, stderr};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::SystemTime;
use std::{env, fs};

use squall_terminal::exit::Failure;
use squall_terminal::files;
use squall_workbench::shim::{BuildNotice, cache_dir, go_build_variables};
use squall_world::LockedSpawn;

use self::installation::list_dir;
pub(crate) use self::node_modules::install_packages;
pub(crate) use self::venv::{VENV_PYTHON, install_requirements};

/// A toolchain, and where to get it.
pub(crate) struct Tool {
    name: &'static str,
    install_url: &'static str,
}

pub(crate) const GO: Tool = Tool { name: "Go", install_url: "https://go.dev/dl" };
pub(crate) const RUST: Tool = Tool { name: "Rust", install_url: "https://rustup.rs" };
pub(crate) const NPM: Tool = Tool { name: "npm", install_url: "https://nodejs.org" };
pub(crate) const SHELL: Tool = Tool { name: "sh", install_url: "your system's packages" };

/// Runs a command, and returns whether it succeeded. All its output goes to standard error.
fn run_tool(tool: &Tool, dir: &Path, command: &[&str], stdin: Stdio) -> Result<bool, Failure> {
    let [program, args @ ..] = command else { return Ok(true) };
    let mut child = Command::new(program);
    child.envs(go_build_variables());
    run_child(tool, child.args(args).current_dir(dir).stdin(stdin).stdout(stderr()))
}

/// Fails with installation advice if `command` cannot be started.
pub(crate) fn check_installed(tool: &Tool, command: &[&str]) -> Result<(), Failure> {
    let mut child = Command::new(command[0]);
    run_child(tool, child.args(&command[1..]).stdin(Stdio::null()).stdout(Stdio::null())).map(drop)
}

/// Runs a command, discards its output, and returns whether it succeeded.
pub(crate) fn succeeds_quietly(dir: &Path, command: &[&str]) -> bool {
    let output = Command::new(command[0]).args(&command[1..]).current_dir(dir).output_locked();
    output.is_ok_and(|it| it.status.success())
}

fn run_child(tool: &Tool, child: &mut Command) -> Result<bool, Failure> {
    let program = child.get_program().display().to_string();
    match child.status_locked() {
        Ok(status) => Ok(status.success()),
        Err(error) if error.kind() == ErrorKind::NotFound => Err(Failure::environment(format!(
            "{} is not installed or not in PATH; download it from {}",
            tool.name, tool.install_url
        ))),
        Err(error) => Err(Failure::environment(format!("cannot run {program}: {error}"))),
    }
}

/// Runs a compiler, passing its output through to the learner.
pub(crate) fn compile(tool: &Tool, dir: &Path, command: &[&str]) -> Result<(), Failure> {
    if run_tool(tool, dir, command, Stdio::null())? {
        return Ok(());
    }
    Err(Failure::data("your program does not compile; see the errors above"))
}

/// Like [`compile`], for a `go build` whose `-o` names `output`, which is a file or a directory.
///
/// Go takes a truncated executable for up to date, so those of an unfinished build are removed.
pub(crate) fn compile_go(
    tool: &Tool,
    dir: &Path,
    command: &[&str],
    output: &str,
) -> Result<(), Failure> {
    let _notice = BuildNotice::start();
    let output = dir.join(output);
    let Ok(state_file) = go_state_file(&output) else { return compile(tool, dir, command) };

    let undo = |start| {
        for path in list_dir(&output)?.iter().chain([&output]) {
            let is_program = path
                .symlink_metadata()
                .is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o100 != 0);
            if is_program && is_modified_since(path, start) {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    };
    files::attempt(&state_file, &undo, |_| compile(tool, dir, command))
}

/// Returns a path beside the cached Go builds, where old files are deleted.
fn go_state_file(output: &Path) -> io::Result<PathBuf> {
    let dir = cache_dir()?.join("go");
    fs::create_dir_all(&dir)?;
    let hash = squall_node::hash_bytes(std::path::absolute(output)?.as_os_str().as_encoded_bytes());
    Ok(dir.join(format!("{hash:016x}.attempt")))
}

fn is_modified_since(path: &Path, time: SystemTime) -> bool {
    path.metadata().and_then(|found| found.modified()).is_ok_and(|modified| modified >= time)
}

/// Returns whether a directory of `PATH` has this command.
pub(crate) fn is_in_path(name: &str) -> bool {
    env::split_paths(&env::var_os("PATH").unwrap_or_default()).any(|dir| dir.join(name).is_file())
}

/// Returns whether `dir` can hold symbolic links, unlike exFAT and some shared folders.
fn supports_symlinks(dir: &Path) -> bool {
    tempfile::tempdir_in(dir)
        .is_ok_and(|trial| symlink("target", trial.path().join("link")).is_ok())
}
