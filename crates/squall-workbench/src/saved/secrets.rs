//! Keeps secrets out of a saved run, and returns them to its plan for a replay.

use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Map;
use squall_terminal::secrets::{self, Masker, MissingSecrets};
use squall_world::knobs::{Knobs, NodeKnobs};
use squall_world::operations::ArgumentSpec;
use squall_world::{Plan, build_id};

/// The directories that programs write to, or that squall fills while they run.
const STREAM_DIRS: [&str; 2] = ["node-logs", "node-inputs"];

/// Masks a run's logs when it ends, even if it has failed to start and so is never finished.
#[derive(Debug)]
pub(super) struct LogGuard(pub(super) PathBuf);

/// Returns the file of a plan that this build has run. It has a reference in place of each secret.
///
/// # Panics
/// Never panics, because masking changes only the contents of strings.
#[must_use]
pub fn plan_without_secrets(plan: &Plan) -> String {
    register_inputs(plan);

    let mut shared = Plan { build: Some(build_id::current().to_owned()), ..plan.clone() };
    let arguments = &mut shared.knobs.nodes.args;
    *arguments = arguments.iter().map(|argument| withhold_argument(argument)).collect();
    let mut masker = Masker::with_references();
    rewrite_user_text(&mut shared.knobs, &mut |json| masker.json(&json).into_owned());
    shared.to_json()
}

/// Rewrites the JSON of the knobs that have text of the user's, apart from the nodes' arguments.
/// The others have squall's own words, numbers and paths; `environment` withholds its own values.
fn rewrite_user_text(knobs: &mut Knobs, rewrite: &mut dyn FnMut(String) -> String) {
    rewrite_json(&mut knobs.checks.ignored_assertions, rewrite);
    for request in knobs.clients.asks.iter_mut().flatten() {
        rewrite_json(&mut request.args, rewrite);
    }
    for request in &mut knobs.workload.chosen_requests {
        rewrite_json(&mut request.args, rewrite);
    }

    // In `password = "unique"`, the value is squall's own word. Listed values keep their label,
    // which may show that they are secrets.
    for (name, argument) in knobs.workload.operations.iter_mut().flat_map(|spec| &mut spec.args) {
        let ArgumentSpec::OneOf(values) = argument else { continue };
        for value in values {
            let mut labeled = Map::from_iter([(name.clone(), value.take())]);
            rewrite_json(&mut labeled, rewrite);
            *value = labeled.into_values().next().expect("the object keeps its one field");
        }
    }
}

/// `T` must accept any strings in place of its own.
fn rewrite_json<T: Serialize + DeserializeOwned>(
    text: &mut T,
    rewrite: &mut dyn FnMut(String) -> String,
) {
    let json = rewrite(serde_json::json!(text).to_string());
    *text = serde_json::from_str(&json).expect("only the contents of strings have changed");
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
    if secrets::has_references(&serde_json::json!(plan.knobs).to_string()) {
        register_inputs(plan);
        let mut restore = |json: String| secrets::restore_in_json(&json, &mut missing);
        rewrite_json(&mut plan.knobs.nodes.args, &mut restore);
        rewrite_user_text(&mut plan.knobs, &mut restore);
    }
    missing.into_result()
}

/// Registers the secrets in the sources and the arguments of a plan's programs.
pub fn register_inputs(plan: &Plan) {
    let NodeKnobs { bin, bins, args, node_cwd, .. } = &plan.knobs.nodes;
    let cluster_file = plan.knobs.servers.cluster.as_ref().map(|cluster| &cluster.file);
    for path in bin.iter().chain(node_cwd).chain(cluster_file).chain(bins.values()) {
        secrets::register_project(path);
    }

    // An interpreter gets its script as an argument.
    if bin.is_some() {
        let directory = node_cwd.clone().unwrap_or_default();
        let paths = args.iter().map(|argument| directory.join(argument));
        for script in paths.filter(|path| path.is_file()) {
            secrets::register_project(&script);
        }
    }
    secrets::register_arguments(args);
}

/// A path stays, even if a password repeats a part of it, since a replay may have to relocate it.
fn withhold_argument(argument: &str) -> String {
    let is_path = argument.starts_with('/') && Path::new(argument).exists();
    if is_path { argument.to_owned() } else { secrets::withhold(argument) }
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
