//! The shims for Python and Node.js.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use squall_world::ProcessSpec;

use super::{cache, first_line};

macro_rules! embedded {
    ($($name:literal),* $(,)?) => { [$(($name, include_str!($name))),*] };
}

const FILES: &[(&str, &str)] = &embedded![
    "node/channel.cjs",
    "node/clocks.cjs",
    "node/escapes.cjs",
    "node/index.cjs",
    "node/randomness.cjs",
    "node/scheduler.cjs",
    "node/streams.cjs",
    "node/timers.cjs",
    "python/sitecustomize.py",
    "python/squall_shim/__init__.py",
    "python/squall_shim/builtin.py",
    "python/squall_shim/channel.py",
    "python/squall_shim/clocks.py",
    "python/squall_shim/dates.py",
    "python/squall_shim/escapes.py",
    "python/squall_shim/randomness.py",
    "python/squall_shim/scheduler.py",
    "python/squall_shim/streams.py",
    "python/squall_shim/threads.py",
];

const INTERPRETERS: &[&str] = &["python", "node", "nodejs", "ts-node"];
/// The programs that may start an interpreter, or turn out to be one.
const WRAPPERS: &[&str] = &["sh", "bash", "dash", "zsh", "tsx", "npx", "uv"];

/// Returns whether a program is an interpreter that loads a shim, or a script for one.
pub(super) fn is_interpreted(program: &Path) -> bool {
    uses_interpreter(program, INTERPRETERS)
}

/// Like [`is_interpreted`], but also accepts wrappers.
pub(super) fn is_script(program: &Path) -> bool {
    is_interpreted(program) || uses_interpreter(program, WRAPPERS)
}

fn uses_interpreter(program: &Path, names: &[&str]) -> bool {
    let is_named = |path: &str| names.contains(&unversioned_name(path));
    match first_line(program).strip_prefix("#!") {
        Some(line) if line.split_whitespace().any(is_named) => true,
        // `squall new` calls its compiled programs `node`, too.
        _ => {
            is_named(&program.to_string_lossy())
                && (!program.ends_with("node") || is_nodejs(program))
        }
    }
}

/// Tells Node.js from other programs called `node` by its place.
fn is_nodejs(program: &Path) -> bool {
    program.parent().is_some_and(|dir| dir.ends_with("bin") || dir.ends_with("shims"))
}

/// Makes Python and Node.js load their shims, whichever the program turns out to use.
pub(super) fn add_shims(spec: &mut ProcessSpec) -> io::Result<()> {
    static SHIM_DIR: OnceLock<PathBuf> = OnceLock::new();
    let dir = cache::unpack_once(&SHIM_DIR, "shims", FILES)?;
    preload(spec, &dir.join("python"), &dir.join("node/index.cjs"));
    // File operations then finish in the order in which they began.
    spec.env.push(("UV_THREADPOOL_SIZE".into(), "1".into()));
    enable_site_module(spec);
    Ok(())
}

/// Makes Python load the `sitecustomize` module in a directory, and Node.js a script, before any
/// others.
pub(super) fn preload(spec: &mut ProcessSpec, python_dir: &Path, node_script: &Path) {
    let option = format!("--require {}", serde_json::json!(node_script));
    prepend_to_env_var(spec, "PYTHONPATH", python_dir.as_os_str(), ":");
    prepend_to_env_var(spec, "NODE_OPTIONS", option.as_ref(), " ");
}

fn prepend_to_env_var(spec: &mut ProcessSpec, name: &str, first: &OsStr, separator: &str) {
    let own = spec.env.iter().position(|(known, _)| known == name).map(|at| spec.env.remove(at).1);
    let mut value: OsString = first.to_owned();
    if let Some(rest) = own.or_else(|| std::env::var_os(name)).filter(|rest| !rest.is_empty()) {
        value.extend([separator.as_ref(), rest.as_os_str()]);
    }
    spec.env.push((name.into(), value));
}

/// Removes Python's `-S` flag, which would keep it from loading the shim.
fn enable_site_module(spec: &mut ProcessSpec) {
    let line = first_line(&spec.program);
    let words: Vec<_> = line.strip_prefix("#!").unwrap_or_default().split_whitespace().collect();
    if let [interpreter, "-S"] = words[..]
        && unversioned_name(interpreter) == "python"
    {
        let script = std::mem::replace(&mut spec.program, interpreter.into());
        spec.args.insert(0, script.into());
    } else if unversioned_name(&spec.program.to_string_lossy()) == "python"
        && spec.args.first().is_some_and(|flag| flag == "-S")
    {
        spec.args.remove(0);
    }
}

/// Returns `python` for `/usr/bin/python3.12`.
fn unversioned_name(path: &str) -> &str {
    let name = path.rsplit('/').next().unwrap_or(path);
    name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.')
}
