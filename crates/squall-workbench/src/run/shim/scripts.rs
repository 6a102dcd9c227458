//! Recognizes the programs that run on Python or Node.js.

use std::path::{Path, PathBuf};

use squall_runtimes::versions::Runtime;
use squall_world::ProcessSpec;

use super::{first_line, nodejs};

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

/// Returns the runtime that a program names, the number of its version, as in `Versions::numbers`,
/// and its executable. Python's is known only if that is called `python3.N`, as it usually is.
pub(super) fn identify_interpreter(program: &Path) -> Option<(Runtime, u32, PathBuf)> {
    let line = first_line(program);
    let words = line.strip_prefix("#!").unwrap_or_default().split_whitespace();
    let mut names = words.chain(program.to_str().filter(|_| is_interpreted(program)));
    let name = names.find(|name| ["python", "node", "nodejs"].contains(&unversioned_name(name)))?;

    // An absolute path replaces the directory to which it is joined.
    let search_path = std::env::var_os("PATH")?;
    let found =
        std::env::split_paths(&search_path).map(|dir| dir.join(name)).find(|it| it.is_file());
    let executable = found?.canonicalize().ok()?;
    if unversioned_name(name) != "python" {
        return Some((Runtime::NODE, nodejs::accepted_version(Path::new(name))?, executable));
    }
    let minor = executable.file_name()?.to_str()?.strip_prefix("python3.")?.parse().ok()?;
    Some((Runtime::PYTHON, minor, executable))
}

/// Tells Node.js from other programs called `node` by its place.
fn is_nodejs(program: &Path) -> bool {
    program.parent().is_some_and(|dir| dir.ends_with("bin") || dir.ends_with("shims"))
}

/// Removes Python's `-S` flag, which would keep it from running the loader. Returns whether the
/// program had that flag.
pub(super) fn enable_site_module(spec: &mut ProcessSpec) -> bool {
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
    } else {
        return false;
    }
    true
}

/// Returns `python` for `/usr/bin/python3.12`.
pub(super) fn unversioned_name(path: &str) -> &str {
    let name = path.rsplit('/').next().unwrap_or(path);
    name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.')
}
