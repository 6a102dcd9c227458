//! Builds a program with the recorder, by running its `go build` through the rewriter.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::Deserialize;
use squall_runtimes::go::RECORDER;

use super::super::{ProgramError, cache};
use super::toolchain::{Toolchain, run};

#[derive(Deserialize)]
struct Settings {
    root: PathBuf,
}

/// Returns the project's directory in a recorder's settings.
pub(super) fn root_of(settings: &OsStr) -> Option<PathBuf> {
    serde_json::from_slice::<Settings>(settings.as_encoded_bytes()).ok().map(|it| it.root)
}

/// Returns the command that replaces `build`. Both lack only their targets.
pub(super) fn wrap_build(
    go: &Toolchain,
    build: &Command,
    settings: &OsStr,
    output: &Path,
) -> Result<Command, ProgramError> {
    let dir = cache::unpack_files("go-recorder", RECORDER)?;
    let mut command = Command::new(get_or_build_rewriter(go, &dir)?);
    command.arg(settings).arg(&dir).arg(output);
    command.arg(build.get_program()).args(build.get_args());
    if !go.has_linker_flags() {
        // Debugging information takes much of the linker's time.
        command.arg("-ldflags=-w");
    }
    command.arg("--");

    command.envs(build.get_envs().filter_map(|(name, value)| Some((name, value?))));
    if let Some(directory) = build.get_current_dir() {
        command.current_dir(directory);
    }
    Ok(command)
}

/// Tells the rewriter's own errors from those of the compiler.
pub(super) fn classify_error(error: ProgramError) -> ProgramError {
    if let ProgramError::Build(output) = &error
        && let Some(why) = output.strip_prefix("rewriter: ")
    {
        return ProgramError::Recorder(why.to_owned());
    }
    error
}

/// Each version of Go has its own rewriter, which must know its syntax and its compiled packages.
fn get_or_build_rewriter(go: &Toolchain, dir: &Path) -> Result<PathBuf, ProgramError> {
    let rewriter = dir.join(format!("rewriter-{}", cache::digest(go.version().as_bytes())));
    let lock = File::create(rewriter.with_extension("lock"))?;
    lock.lock()?;
    if rewriter.is_file() {
        return Ok(rewriter);
    }

    // An interrupted build must not leave a partial file under the final name, nor for Go to reuse.
    let partial = rewriter.with_extension("partial");
    fs::remove_file(&partial).ok();
    let sources =
        RECORDER.iter().map(|(name, _)| name).filter(|name| name.starts_with("rewriter/"));
    run(go.tool_build_command(dir)?.arg("-o").arg(&partial).args(sources))?;
    fs::rename(&partial, &rewriter)?;
    Ok(rewriter)
}
