//! Launchers: interpreters that stay running, and start a fresh copy of a script on request.
//!
//! Python forks, unless a hunt finds the script self-contained, and Node.js creates a new context.
//! Both load the script's own modules anew each time, so no state carries over. The copy uses the
//! launcher's pipes:
//!
//! ```text
//! squall    #squall start {"cwd":…,"env":{…}}   null removes a variable
//! launcher  #squall started PID          0 if the copy is not a process of its own
//!           …                            the node's messages
//! squall    #squall stop                 or SIGKILL, if there is a PID
//! launcher  #squall ended
//! ```

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

use super::super::ProcessSpec;
use super::super::interpreter::resolve_script_interpreter;
use crate::host::process::language::first_line;
use crate::host::process::start::{HASH_SEED_VARIABLE, HUNT_VARIABLE, find_in_path};

/// Each copy has its own value of these, but a launcher must know whether they are set.
const PER_COPY_VARIABLES: [&str; 2] = ["SQUALL_SYNC_LOG", "SQUALL_EXPERIMENT"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interpreter {
    Python,
    Node,
}

pub(super) struct Launcher {
    flags: &'static [&'static str],
    /// The names and contents of its source files, beginning with the main one.
    files: &'static [squall_runtimes::File],
    /// The number of copies after which the launcher is replaced, to bound what it leaks.
    pub(super) starts_max: u32,
    /// Whether the command starts a [template](super::template) instead of a launcher.
    pub(super) has_template: bool,
    /// The variables of a spec that may differ between the copies of one launcher.
    copy_variables: &'static [&'static str],
}

/// The command that starts the launchers of one program.
pub(super) struct LaunchCommand {
    pub(super) launcher: &'static Launcher,
    program: PathBuf,
    args: Vec<OsString>,
    directory: PathBuf,
}

static PYTHON: Launcher = Launcher {
    flags: &[],
    files: squall_runtimes::python::LAUNCHER,
    starts_max: 5_000,
    has_template: true,
    copy_variables: &[],
};
static NODE: Launcher = Launcher {
    flags: &["--experimental-vm-modules", "--no-warnings"],
    files: squall_runtimes::node::LAUNCHER,
    starts_max: 1_000,
    has_template: false,
    copy_variables: &[HASH_SEED_VARIABLE, HUNT_VARIABLE, "SQUALL_ASSERTIONS"],
};

impl LaunchCommand {
    /// Returns the command for a program, after writing its launcher's source to `dir`. Returns
    /// `None` for other languages, and if the interpreter is given flags.
    pub(super) fn for_spec(spec: &ProcessSpec, dir: &Path) -> Option<Self> {
        let (interpreter, arguments) = split_command(spec)?;
        let (launcher, program) = interpreter;
        let file = launcher.write_files(dir)?;
        let flags = launcher.flags.iter().map(OsString::from);
        let args = flags.chain([file.into()]).chain(arguments).collect();
        let directory = spec.directory.clone().unwrap_or_else(|| dir.to_owned());
        Some(Self { launcher, program, args, directory })
    }

    pub(super) fn to_spec(&self, copy: &ProcessSpec) -> ProcessSpec {
        ProcessSpec {
            program: self.program.clone(),
            args: self.args.clone(),
            directory: Some(self.directory.clone()),
            ..copy.clone()
        }
    }

    /// Returns a text that is equal for all specs that one launcher can start.
    pub(super) fn identity(&self, spec: &ProcessSpec) -> String {
        let hash_seed = (HASH_SEED_VARIABLE.into(), spec.hash_seed().into());
        let mut identity = format!("{:?}", (&self.program, &self.args, &self.directory));
        for (name, value) in spec.env.iter().chain([&hash_seed]) {
            if let Some(name) = PER_COPY_VARIABLES.iter().find(|it| name == *it) {
                identity.push_str(name);
            } else if !self.launcher.copy_variables.iter().any(|it| name == it) {
                identity.push_str(&format!("{name:?}={value:?}"));
            }
        }
        identity
    }

    /// Returns the line that starts a copy, unless a path is not UTF-8.
    pub(super) fn start_request(
        &self,
        spec: &ProcessSpec,
        variables: &[(&str, String)],
    ) -> Option<String> {
        let mut env = Map::new();
        for name in self.launcher.copy_variables {
            env.insert((*name).to_owned(), Value::Null);
        }
        for (name, value) in &spec.env {
            let name = name.to_str()?;
            if PER_COPY_VARIABLES.contains(&name) || env.contains_key(name) {
                env.insert(name.to_owned(), value.to_str()?.into());
            }
        }

        let data = std::path::absolute(&spec.data).ok()?;
        env.insert("SQUALL_DATA".to_owned(), data.to_str()?.into());
        env.extend(variables.iter().map(|(name, value)| ((*name).to_owned(), json!(value))));
        let cwd = std::path::absolute(spec.working_dir()).ok()?;
        Some(format!("#squall start {}\n", json!({ "cwd": cwd.to_str()?, "env": env })))
    }
}

impl Interpreter {
    /// Recognizes an interpreter by its file name, which may have a version number.
    pub(super) fn named(program: &Path) -> Option<Self> {
        let name = program.file_name()?.to_str()?;
        match name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.') {
            "python" => Some(Self::Python),
            "node" => Some(Self::Node),
            _ => None,
        }
    }
}

impl Launcher {
    pub(super) const fn of(interpreter: Interpreter) -> &'static Self {
        match interpreter {
            Interpreter::Python => &PYTHON,
            Interpreter::Node => &NODE,
        }
    }

    /// Writes the source files, unless they exist. Returns the path of the main one.
    pub(super) fn write_files(&self, dir: &Path) -> Option<PathBuf> {
        let main = dir.join(self.files[0].0);
        if !main.exists() {
            for (name, source) in self.files {
                fs::write(dir.join(name), source).ok()?;
            }
        }
        Some(main)
    }
}

/// Splits a command into its interpreter and the interpreter's arguments, which begin with a
/// script.
fn split_command(spec: &ProcessSpec) -> Option<((&'static Launcher, PathBuf), Vec<OsString>)> {
    if let Some(launcher) = Interpreter::named(&spec.program).map(Launcher::of)
        && spec.args.first().is_some_and(|script| Path::new(script).is_absolute())
    {
        return Some(((launcher, spec.program.clone()), spec.args.clone()));
    }
    let line = first_line(&spec.program)?;
    let words: Vec<&str> = line.strip_prefix("#!")?.split_whitespace().collect();
    let (["/usr/bin/env", name] | [name]) = words[..] else { return None };
    let launcher = Launcher::of(Interpreter::named(Path::new(name))?);
    let here = spec.directory.as_deref().unwrap_or(Path::new("."));
    let program = resolve_script_interpreter(&spec.program, here).or_else(|| find_in_path(name))?;
    let script = std::path::absolute(&spec.program).ok()?.into();
    Some(((launcher, program), [script].into_iter().chain(spec.args.iter().cloned()).collect()))
}
