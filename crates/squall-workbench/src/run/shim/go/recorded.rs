//! Builds a program with the recorder, by running its `go build` through the rewriter.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::Deserialize;
use squall_runtimes::go::RECORDER;

use super::super::{ProgramError, cache};
use super::Files;
use super::toolchain::{Toolchain, run};

const PATCHES_FILE: &str = "rewriter/patches.tsv";
/// The groups of patches that need further files, with the package that gets those. It is also
/// their directory in the recorder.
const ADDED_FILES: [(&str, &str); 2] = [("channels", "runtime"), ("reflect", "reflect")];

#[derive(Deserialize)]
struct Settings {
    root: PathBuf,
}

/// Returns the project's directory in a recorder's settings.
pub(super) fn root_of(settings: &OsStr) -> Option<PathBuf> {
    serde_json::from_slice::<Settings>(settings.as_encoded_bytes()).ok().map(|it| it.root)
}

/// Adds the recorder's hooks to an overlay, as far as they fit the standard library in `source`.
/// A recorded build then shares all its standard packages with an ordinary one.
pub(super) fn add_hooks(source: &Path, files: &mut Files) {
    let table = RECORDER.iter().filter(|(name, _)| *name == PATCHES_FILE);
    let rows = table.flat_map(|(_, text)| text.lines());
    let rows =
        Vec::from_iter(rows.filter_map(|row| Vec::from_iter(row.split('\t')).try_into().ok()));

    for group in rows.chunk_by(|first: &[&str; 4], second| first[0] == second[0]) {
        let Some(patched) = apply_group(group, source, files) else { continue };
        files.extend(patched);

        for (_, package) in ADDED_FILES.iter().filter(|(name, _)| *name == group[0][0]) {
            for (path, text) in RECORDER {
                if let Some((_, name)) = path.split_once('/').filter(|(dir, _)| dir == package) {
                    // The overlay's names are static. A process builds only a few servers.
                    files.insert(format!("{package}/squall_{name}").leak(), (*text).to_owned());
                }
            }
        }
    }
}

fn apply_group(group: &[[&'static str; 4]], source: &Path, files: &Files) -> Option<Files> {
    let mut patched = Files::new();
    for &[_, name, after, added] in group {
        let known = patched.remove(name).or_else(|| files.get(name).cloned());
        let text = known.or_else(|| fs::read_to_string(source.join(name)).ok())?;
        let text = match after {
            "" => format!("{text}\n{added}\n"),
            _ if text.contains(after) => text.replace(after, &format!("{after}{added}")),
            _ => return None,
        };
        patched.insert(name, text);
    }
    Some(patched)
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
    let names = RECORDER.iter().map(|(name, _)| *name);
    let sources = names.filter(|name| name.starts_with("rewriter/") && *name != PATCHES_FILE);
    run(go.tool_build_command(dir)?.arg("-o").arg(&partial).args(sources))?;
    fs::rename(&partial, &rewriter)?;
    Ok(rewriter)
}
