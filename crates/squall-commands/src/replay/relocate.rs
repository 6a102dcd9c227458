//! Points a saved plan at the programs in the checkout that contains the plan.
//!
//! A plan refers to its programs by absolute paths into the checkout where it was recorded.

use std::path::{Path, PathBuf};

use serde_json::Value;
use squall_world::Plan;

/// Knobs that may contain paths.
const PATH_KNOBS: [&str; 4] = ["bin", "bins", "args", "node_cwd"];

/// Replaces the paths in a plan that was read from `file`, and returns the new ones. `is_of_run`
/// means that the file is in a run directory, where it was probably recorded.
pub(super) fn relocate_plan_paths(plan: &mut Plan, file: &Path, is_of_run: bool) -> Vec<PathBuf> {
    let Some(home) = file.canonicalize().ok().and_then(|file| Some(file.parent()?.to_owned()))
    else {
        return Vec::new();
    };
    let mut moved = Vec::new();
    let knobs = plan.knobs.iter_mut().filter(|(name, _)| PATH_KNOBS.contains(&name.as_str()));
    let values = knobs.flat_map(|(_, value)| match value {
        Value::Array(list) => list.iter_mut().collect(),
        Value::Object(map) => map.values_mut().collect(),
        value => vec![value],
    });
    for value in values {
        let old = value.as_str().map(Path::new).filter(|path| path.is_absolute());
        let new = old.and_then(|old| find_relocated_path(old, &home, is_of_run));
        if let Some(new) =
            new.filter(|new| new.canonicalize().ok() != old.and_then(|old| old.canonicalize().ok()))
        {
            *value = new.to_string_lossy().into();
            moved.push(new);
        }
    }
    moved
}

/// Finds the file that corresponds to `old` in the checkout that contains `home`.
fn find_relocated_path(old: &Path, home: &Path, is_of_run: bool) -> Option<PathBuf> {
    let root = repository_root(home);
    if let (Some(root), Some(old_root)) = (root, repository_root(old)) {
        return Some(root.join(old.strip_prefix(old_root).ok()?)).filter(|new| new.exists());
    }
    if is_of_run && old.exists() {
        return None;
    }
    // Unless both paths are in repositories, use the nearest ancestor directory in which a suffix
    // of the old path exists.
    let dirs = home.ancestors().take_while(|dir| root.is_none_or(|root| dir.starts_with(root)));
    let mut prefixes: Vec<_> = old.ancestors().skip(1).collect();
    prefixes.reverse();
    let ends: Vec<_> = prefixes.iter().filter_map(|prefix| old.strip_prefix(prefix).ok()).collect();
    dirs.flat_map(|dir| ends.iter().map(|end| dir.join(end))).find(|new| new.exists())
}

/// Returns whether a program and the plan in `file` are in different Git checkouts.
pub(super) fn is_in_other_checkout(program: &str, file: &Path) -> bool {
    let root = |path: &Path| Some(repository_root(&path.canonicalize().ok()?)?.to_owned());
    root(Path::new(program)).zip(root(file)).is_some_and(|(theirs, ours)| theirs != ours)
}

/// Returns the root of the Git checkout that contains `path`.
fn repository_root(path: &Path) -> Option<&Path> {
    path.ancestors().find(|dir| dir.join(".git").exists())
}
