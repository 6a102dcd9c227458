//! The system-call layer as the shim of every program that has none of its own.

use std::ffi::OsString;
use std::fs;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use squall_collections::SortedMap;
use squall_world::{ProbeResult, ProcessSpec};

use super::ProgramError;
use crate::run::sandbox::create_guarded_dir;

/// A version of a program, with its arguments.
type Key = (PathBuf, Option<SystemTime>, Vec<OsString>);

/// Returns whether a program reports no turns when it is started like this. Only a trial shows
/// whether a binary uses a node library, or which language a wrapper script starts.
pub(super) fn is_needed(
    spec: &ProcessSpec,
    key: &ProcessSpec,
    nodes: &[String],
) -> Result<bool, ProgramError> {
    static KNOWN: Mutex<SortedMap<Key, bool>> = Mutex::new(SortedMap::new());
    if squall_layer::executable().is_err() {
        return Ok(false);
    }
    let modified = fs::metadata(&key.program).and_then(|it| it.modified()).ok();
    let key = (key.program.clone(), modified, key.args.clone());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(is_needed) = known.get(&key) {
        return Ok(*is_needed);
    }
    let (dir, _guard) = create_guarded_dir(&std::env::temp_dir())
        .map_err(|error| ProgramError::Cache(error.to_string()))?;
    let trial = ProcessSpec { data: dir.path().join("n0"), ..spec.clone() };
    let found = trial.probe_turn_protocol(nodes, false);
    Ok(*known.entry(key).or_insert(found == ProbeResult::NoTurns))
}

/// Returns whether the loader runs a prepared program.
pub(crate) fn runs(spec: &ProcessSpec) -> bool {
    squall_layer::executable().is_ok_and(|loader| loader == spec.program)
}

/// Makes the loader run a program.
pub(super) fn wrap(mut spec: ProcessSpec) -> Result<ProcessSpec, ProgramError> {
    let loader =
        squall_layer::executable().map_err(|why| ProgramError::NeedsRealTime(why.into()))?;
    let program = std::path::absolute(std::mem::replace(&mut spec.program, loader.to_owned()))?;
    spec.args.insert(0, program.into());
    // The layer recognizes the data directory by the path that the kernel reports for it.
    let parent = spec.data.parent().and_then(|parent| parent.canonicalize().ok());
    if let Some((parent, name)) = parent.zip(spec.data.file_name()) {
        spec.data = parent.join(name);
    }
    Ok(spec)
}
