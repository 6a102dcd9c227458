//! Points a saved plan at the programs or the cluster file in the checkout that contains the plan.
//!
//! A plan refers to its programs by absolute paths into the checkout where it was recorded.

use std::path::{Path, PathBuf};

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_world::Plan;
use squall_world::knobs::NodeKnobs;

use crate::cli::ReplayArgs;

/// Replaces the paths in a plan that was read from `file`, and returns the new ones. `is_of_run`
/// means that the file is in a run directory, where it was probably recorded.
pub(super) fn relocate_plan_paths(plan: &mut Plan, file: &Path, is_of_run: bool) -> Vec<PathBuf> {
    let Some(home) = file.canonicalize().ok().and_then(|file| Some(file.parent()?.to_owned()))
    else {
        return Vec::new();
    };
    let mut moved = Vec::new();
    visit_paths(plan, &mut |old| {
        if !old.is_absolute() {
            return;
        }
        let new = find_relocated_path(old, &home, is_of_run);
        if let Some(new) = new.filter(|new| new.canonicalize().ok() != old.canonicalize().ok()) {
            old.clone_from(&new);
            moved.push(new);
        }
    });
    moved
}

/// Passes each value of a plan that may be a path to `visit`, which may replace it.
pub(crate) fn visit_paths(plan: &mut Plan, visit: &mut dyn FnMut(&mut PathBuf)) {
    let NodeKnobs { bin, bins, args, node_cwd, .. } = &mut plan.knobs.nodes;
    for argument in args {
        let mut path = PathBuf::from(&*argument);
        visit(&mut path);
        *argument = path.to_string_lossy().into_owned();
    }

    let cluster_file = plan.knobs.servers.cluster.as_mut().map(|cluster| &mut cluster.file);
    bin.iter_mut().chain(bins.values_mut()).chain(cluster_file).chain(node_cwd).for_each(visit);
}

/// Points a plan of servers at the cluster file that the user means, if that has been renamed or
/// the plan lies in no checkout. A plan in a checkout never tests another one.
pub(super) fn select_cluster_file(
    plan: &mut Plan,
    args: &ReplayArgs,
    file: &Path,
) -> Result<(), Failure> {
    let Some(cluster) = &mut plan.knobs.servers.cluster else {
        let misused = Failure::usage("--cluster applies only to a plan of real servers");
        return args.cluster.as_ref().map_or(Ok(()), |_| Err(misused));
    };
    let old = cluster.file.clone();
    let file = file.canonicalize()?;
    let cwd = std::env::current_dir()?;
    // A run may have been saved in the store of any checkout, but a plan is committed on purpose.
    let is_of_run = file.with_file_name("results.json").exists();
    let new = if let Some(chosen) = &args.cluster {
        std::path::absolute(chosen)?
    } else if !old.exists() || !is_of_run && is_in_other_checkout(&old, &file) {
        let beside = old.file_name().map(|name| file.with_file_name(name)).filter(|it| it.exists());
        let near = || find_relocated_path(&old, &cwd, false).filter(|it| *it != old);
        beside.or_else(near).ok_or_else(|| {
            Failure::no_input(format!(
                "the plan's cluster file, {}, is not in this project; try: --cluster FILE",
                escape_for_display(&old.to_string_lossy())
            ))
        })?
    } else if repository_root(&file).is_none() && is_in_other_checkout(&old, &cwd) {
        find_relocated_path(&old, &cwd, false).unwrap_or(old)
    } else {
        return Ok(());
    };
    print_stderr(&format!("squall: using {}", escape_for_display(&new.to_string_lossy())));
    cluster.file = new;
    Ok(())
}

/// Finds the file that corresponds to `old` in the checkout that contains `home`.
fn find_relocated_path(old: &Path, home: &Path, is_of_run: bool) -> Option<PathBuf> {
    let root = repository_root(home);
    if let (Some(root), Some(old_root)) = (root, repository_root(old)) {
        return Some(root.join(old.strip_prefix(old_root).ok()?)).filter(|new| new.exists());
    }
    if is_of_run && old.exists() {
        return find_in_copied_project(old, home);
    }
    // Unless both paths are in repositories, use the nearest ancestor directory in which a suffix
    // of the old path exists.
    let dirs = home.ancestors().take_while(|dir| root.is_none_or(|root| dir.starts_with(root)));
    let mut prefixes: Vec<_> = old.ancestors().skip(1).collect();
    prefixes.reverse();
    let ends: Vec<_> = prefixes.iter().filter_map(|prefix| old.strip_prefix(prefix).ok()).collect();
    dirs.flat_map(|dir| ends.iter().map(|end| dir.join(end))).find(|new| new.exists())
}

/// Finds the counterpart of `old` if the run in `home` is a copy of one next to `old`.
fn find_in_copied_project(old: &Path, home: &Path) -> Option<PathBuf> {
    home.ancestors().skip(1).find_map(|new_root| {
        let run = home.strip_prefix(new_root).ok()?;
        let old_root = old.ancestors().find(|dir| dir.join(run).join("plan.json").exists())?;
        Some(new_root.join(old.strip_prefix(old_root).ok()?)).filter(|new| new.exists())
    })
}

/// Finds the counterpart of the directory `old` if the run in `home` was copied along with it.
pub(crate) fn find_copied_directory(old: &Path, home: &Path) -> Option<PathBuf> {
    let new = find_in_copied_project(old, home)?.canonicalize().ok()?;

    // A store may also have been copied by itself.
    let mut copies = old.read_dir().ok()?.flatten().map(|entry| new.join(entry.file_name()));
    let has_project = copies.any(|copy| copy.exists() && !home.starts_with(copy));
    (has_project && new != old).then_some(new)
}

/// Returns whether a program and the plan in `file` are in different Git checkouts.
pub(super) fn is_in_other_checkout(program: &Path, file: &Path) -> bool {
    let root = |path: &Path| Some(repository_root(&path.canonicalize().ok()?)?.to_owned());
    root(program).zip(root(file)).is_some_and(|(theirs, ours)| theirs != ours)
}

/// Returns the root of the Git checkout that contains `path`.
pub(crate) fn repository_root(path: &Path) -> Option<&Path> {
    path.ancestors().find(|dir| dir.join(".git").exists())
}
