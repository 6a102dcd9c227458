//! Keeps secrets out of a saved run, and returns them to its plan for a replay.

use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde_json::Value;
use squall_terminal::secrets::{self, Masker, MissingSecrets};
use squall_world::Plan;
use squall_world::real::CLUSTER;

const ARGUMENTS_KNOB: &str = "args";
/// The knobs with text of the user's. The others have squall's own words, numbers and paths, apart
/// from `environment`, which withholds its values itself.
const TEXT_KNOBS: [&str; 5] =
    [ARGUMENTS_KNOB, "asks", "chosen_requests", "ignored_assertions", "operations"];
/// The directories that programs write to, or that squall fills while they run.
const STREAM_DIRS: [&str; 2] = ["node-logs", "node-inputs"];

/// Masks a run's logs when it ends, even if it has failed to start and so is never finished.
#[derive(Debug)]
pub(super) struct LogGuard(pub(super) PathBuf);

/// Returns a plan's file, which has a reference in place of each secret.
///
/// # Panics
/// Never panics, because masking changes only the contents of strings.
#[must_use]
pub fn plan_without_secrets(plan: &Plan) -> String {
    register_inputs(plan);

    let mut shared = Cow::Borrowed(plan);
    for name in TEXT_KNOBS {
        let Some(knob) = plan.knobs.get(name) else { continue };
        let withheld = match knob.as_array().filter(|_| name == ARGUMENTS_KNOB) {
            Some(arguments) => arguments.iter().map(withhold_argument).collect(),
            None => serde_json::from_str(&Masker::with_references().json(&knob.to_string()))
                .expect("masked JSON is JSON"),
        };
        if withheld != *knob {
            shared.to_mut().knobs.insert(name.to_owned(), withheld);
        }
    }
    shared.to_json()
}

/// Replaces the references in a plan with their values, from the environment or from the sources of
/// its programs.
///
/// # Errors
/// If some are in neither. The plan then keeps those references.
///
/// # Panics
/// Never panics, because the values are escaped.
pub fn restore_secrets(plan: &mut Plan) -> Result<(), MissingSecrets> {
    let mut missing = MissingSecrets::default();
    for name in TEXT_KNOBS {
        let json = plan.knobs.get(name).map(Value::to_string);
        let Some(json) = json.filter(|json| secrets::has_references(json)) else { continue };

        register_inputs(plan);
        let restored = serde_json::from_str(&secrets::restore_in_json(&json, &mut missing));
        plan.knobs.insert(name.to_owned(), restored.expect("restored JSON is JSON"));
    }
    missing.into_result()
}

/// Registers the secrets in the sources and the arguments of a plan's programs.
pub fn register_inputs(plan: &Plan) {
    let knob = |name: &str| plan.knobs.get(name).unwrap_or(&Value::Null);
    let arguments = knob(ARGUMENTS_KNOB).as_array().into_iter().flatten();
    let arguments = Vec::from_iter(arguments.filter_map(Value::as_str).map(str::to_owned));

    let others = knob("bins").as_object().into_iter().flat_map(|programs| programs.values());
    let paths = [knob("bin"), knob("node_cwd"), &knob(CLUSTER)["file"]].into_iter().chain(others);
    for path in paths.filter_map(Value::as_str) {
        secrets::register_project(Path::new(path));
    }

    // An interpreter gets its script as an argument.
    if plan.knobs.contains_key("bin") {
        let directory = Path::new(knob("node_cwd").as_str().unwrap_or_default());
        let paths = arguments.iter().map(|argument| directory.join(argument));
        for script in paths.filter(|path| path.is_file()) {
            secrets::register_project(&script);
        }
    }
    secrets::register_arguments(&arguments);
}

/// A path stays, even if a password repeats a part of it, since a replay may have to relocate it.
fn withhold_argument(argument: &Value) -> Value {
    let is_path = |text: &str| text.starts_with('/') && Path::new(text).exists();
    let text = argument.as_str().filter(|text| !is_path(text));
    text.map_or_else(|| argument.clone(), |text| secrets::withhold(text).into())
}

/// Masks the contents of a file, given its path within a run.
pub(super) fn mask_file<'b>(name: &Path, bytes: &'b [u8]) -> Cow<'b, [u8]> {
    // A history may be checked again, and a node's input may be sent again.
    let mut masker = if name.starts_with("node-inputs") {
        Masker::with_references()
    } else if name.file_stem().is_some_and(|stem| stem == "history") {
        Masker::for_history()
    } else {
        Masker::new()
    };
    masker.file(name, bytes)
}

/// Masks the logs and the inputs of a run's programs, which must have ended.
pub(super) fn mask_streams(run: &Path) -> io::Result<()> {
    let mut dirs = Vec::from_iter(STREAM_DIRS.into_iter().map(PathBuf::from));
    dirs.retain(|dir| run.join(dir).is_dir());
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(run.join(&dir))? {
            let entry = entry?;
            let name = dir.join(entry.file_name());
            let kind = entry.file_type()?;
            if kind.is_dir() {
                dirs.push(name);
            } else if kind.is_file()
                && let Cow::Owned(masked) = mask_file(&name, &fs::read(entry.path())?)
            {
                fs::write(entry.path(), masked)?;
            }
        }
    }
    Ok(())
}

impl Drop for LogGuard {
    fn drop(&mut self) {
        // A finished run has results, and has reported any error.
        if !self.0.join("results.json").exists() {
            mask_streams(&self.0).ok();
        }
    }
}
