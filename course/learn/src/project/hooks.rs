//! Gives a service in real time the hooks that simulate a power loss. Lessons whose
//! clusters include squall's own servers need them on a Mac.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use squall_terminal::out::shell_quote;
use squall_workbench::shim::course_hooks;
use squall_workbench::sync_log::{SUFFIX, VARIABLE};
use squall_world::ProcessSpec;

/// The file beside the launcher that collects the reasons why a power loss was incomplete.
const GAPS_FILE: &str = "power-loss.log";

/// Returns the shell code after which Go builds the module in `dir` with the hooks. It is empty if
/// that is not possible, and the tests that need them are then reported as skipped.
pub(super) fn go_exports(dir: &Path) -> String {
    if !dir.join("go.mod").is_file() {
        return String::new();
    }
    let variables = course_hooks::go_hook_variables(dir).unwrap_or_default();
    variables.iter().map(|(name, value)| export(name, value)).collect()
}

/// Returns a script that wraps `launcher`, and turns each kill of the server into a power loss by
/// discarding its unsynced writes before it starts again.
pub(super) fn power_loss_script(launcher: &str) -> io::Result<String> {
    let mut spec = ProcessSpec {
        program: launcher.into(),
        args: Vec::new(),
        directory: None,
        data: PathBuf::new(),
        seed: 0,
        env: Vec::new(),
    };
    course_hooks::add_to_script(&mut spec)?;

    let mut script = format!(
        "[ \"$1\" = server ] || exec sh {launcher} \"$@\"\n\
         sh {launcher} squall __lose-power \"${{DATA_DIR:?}}\" >> {GAPS_FILE} || exit\n\
         export {VARIABLE}=\"$DATA_DIR{SUFFIX}\"\n"
    );
    for (name, value) in &spec.env {
        script.push_str(&export(&name.to_string_lossy(), &value.to_string_lossy()));
    }
    Ok(script + &format!("exec sh {launcher} \"$@\"\n"))
}

/// Returns why a power loss since the previous call was incomplete, if one was.
pub(super) fn take_power_loss_gap(launcher_dir: &Path) -> Option<String> {
    let path = launcher_dir.join(GAPS_FILE);
    let gaps = fs::read_to_string(&path).ok()?;
    fs::remove_file(path).ok();
    gaps.lines().next().map(str::to_owned)
}

fn export(name: &str, value: &str) -> String {
    format!("export {name}={}\n", shell_quote(value))
}
