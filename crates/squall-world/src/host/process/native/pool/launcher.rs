//! Launchers: interpreters that stay running, and start a fresh copy of a script on request.
//!
//! Python forks unless the script is self-contained, and Node.js creates a new JavaScript context.
//! Both load the script's own modules anew each time, so no state carries over. The copy uses the
//! launcher's pipes:
//!
//! ```text
//! squall    #squall start {"cwd":…,"env":{…}}
//! launcher  #squall started PID          0 if the copy is not a process of its own
//!           …                            the node's messages
//! squall    #squall stop                 or SIGKILL, if there is a PID
//! launcher  #squall ended
//! ```

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use super::super::ProcessSpec;
use super::super::interpreter::resolve_script_interpreter;
use crate::host::process::language::first_line;
use crate::host::process::start::find_in_path;

pub(super) struct Launcher {
    /// The interpreter's name, without a version number.
    interpreter: &'static str,
    flags: &'static [&'static str],
    /// The names and contents of its source files, beginning with the main one.
    files: &'static [(&'static str, &'static str)],
    /// The number of copies after which the launcher is replaced, to bound what it leaks.
    pub(super) starts_max: u32,
}

static LAUNCHERS: [Launcher; 2] = [
    Launcher {
        interpreter: "python",
        flags: &[],
        files: &[
            ("fork_server.py", include_str!("fork_server.py")),
            ("squall_coverage.py", include_str!("squall_coverage.py")),
            ("squall_reuse.py", include_str!("squall_reuse.py")),
        ],
        starts_max: 5_000,
    },
    Launcher {
        interpreter: "node",
        flags: &["--experimental-vm-modules", "--no-warnings"],
        files: &[("context_server.cjs", include_str!("context_server.cjs"))],
        starts_max: 1_000,
    },
];

impl Launcher {
    /// Returns the launcher for a program and the command that starts it, after writing its source
    /// to `dir`. Returns `None` for other languages, and if the interpreter is given flags.
    pub(super) fn for_spec(spec: &ProcessSpec, dir: &Path) -> Option<(&'static Self, ProcessSpec)> {
        let (interpreter, arguments) = split_command(spec)?;
        let (launcher, program) = interpreter;
        let file = dir.join(launcher.files[0].0);
        if !file.exists() {
            for (name, source) in launcher.files {
                fs::write(dir.join(name), source).ok()?;
            }
        }
        let flags = launcher.flags.iter().map(OsString::from);
        let args = flags.chain([file.into()]).chain(arguments).collect();
        let directory = spec.directory.clone().or_else(|| Some(dir.to_owned()));
        Some((launcher, ProcessSpec { program, args, directory, ..spec.clone() }))
    }

    fn for_interpreter(interpreter: &Path) -> Option<&'static Self> {
        let name = interpreter.file_name()?.to_str()?;
        let name = name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
        LAUNCHERS.iter().find(|launcher| launcher.interpreter == name)
    }
}

/// Splits a command into its interpreter and the interpreter's arguments, which begin with a
/// script.
fn split_command(spec: &ProcessSpec) -> Option<((&'static Launcher, PathBuf), Vec<OsString>)> {
    if let Some(launcher) = Launcher::for_interpreter(&spec.program)
        && spec.args.first().is_some_and(|script| Path::new(script).is_absolute())
    {
        return Some(((launcher, spec.program.clone()), spec.args.clone()));
    }
    let line = first_line(&spec.program)?;
    let words: Vec<&str> = line.strip_prefix("#!")?.split_whitespace().collect();
    let (["/usr/bin/env", name] | [name]) = words[..] else { return None };
    let launcher = Launcher::for_interpreter(Path::new(name))?;
    let here = spec.directory.as_deref().unwrap_or(Path::new("."));
    let program = resolve_script_interpreter(&spec.program, here).or_else(|| find_in_path(name))?;
    let script = std::path::absolute(&spec.program).ok()?.into();
    Some(((launcher, program), [script].into_iter().chain(spec.args.iter().cloned()).collect()))
}
