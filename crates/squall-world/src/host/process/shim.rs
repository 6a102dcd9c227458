//! Interpreters behind a version manager such as pyenv, asdf or nodenv.
//!
//! Its shim is a script that takes several times as long as the interpreter needs to start, and a
//! sweep starts thousands of processes. So the shim is asked once which interpreter it stands for.

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;

use super::child::lock;
use super::language::first_line;
use super::start::in_path;

/// Interpreters, and the arguments with which each prints its own path.
const QUESTIONS: &[(&str, [&str; 2])] = &[
    ("python3", ["-c", "import sys; print(sys.executable)"]),
    ("python", ["-c", "import sys; print(sys.executable)"]),
    ("node", ["-p", "process.execPath"]),
];

/// A shim, and the working directory, by which version managers choose.
type Question = (PathBuf, PathBuf);

/// The folder of the interpreter, for each question that was asked.
static ANSWERS: Mutex<BTreeMap<Question, Option<PathBuf>>> = Mutex::new(BTreeMap::new());

/// `PATH` with the folder of the real interpreter in front, if `script` would start with a shim.
pub(super) fn path_past_shim(script: &Path, directory: &Path) -> Option<OsString> {
    let line = first_line(script)?;
    let name = line.strip_prefix("#!/usr/bin/env ")?.trim();
    let (_, args) = QUESTIONS.iter().find(|(known, _)| *known == name)?;
    let shim = in_path(name).filter(|it| it.parent().is_some_and(|it| it.ends_with("shims")))?;
    let shim = std::path::absolute(shim).ok()?;
    let folder = lock(&ANSWERS)
        .entry((shim, directory.to_owned()))
        .or_insert_with_key(|question| ask(question, args).filter(|it| it.join(name).is_file()))
        .clone()?;
    let path = env::var_os("PATH")?;
    env::join_paths(std::iter::once(folder).chain(env::split_paths(&path))).ok()
}

/// The folder of the interpreter that a shim starts.
fn ask((shim, directory): &Question, args: &[&str]) -> Option<PathBuf> {
    let mut command = Command::new(shim);
    command.args(args).current_dir(directory).stdin(Stdio::null()).stderr(Stdio::null());
    let said = String::from_utf8(command.output().ok()?.stdout).ok()?;
    let interpreter = Path::new(said.lines().next_back()?);
    interpreter.parent().filter(|folder| folder.is_absolute()).map(Path::to_owned)
}
