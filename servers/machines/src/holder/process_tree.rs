//! Finds the descendants of a process.

use std::fs;
use std::process::Command;

use nix::unistd::Pid;
use squall_collections::SortedMap;

use crate::sockets::read_output;

/// Returns all descendants of a process.
pub(super) fn descendants(ancestor: Pid) -> Vec<Pid> {
    let parents = if cfg!(target_os = "linux") { parents_from_procfs() } else { parents_from_ps() };
    let mut children: SortedMap<Pid, Vec<Pid>> = SortedMap::new();
    for (pid, parent) in parents {
        children.entry(Pid::from_raw(parent)).or_default().push(Pid::from_raw(pid));
    }
    let (mut found, mut unvisited) = (Vec::new(), vec![ancestor]);
    while let Some(pid) = unvisited.pop() {
        let next = children.remove(&pid).unwrap_or_default();
        found.extend(&next);
        unvisited.extend(next);
    }
    found
}

/// Returns the id of every process, with that of its parent.
fn parents_from_procfs() -> Vec<(i32, i32)> {
    let with_parent = |entry: fs::DirEntry| {
        let pid = entry.file_name().to_str()?.parse().ok()?;
        let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
        // The fields after the command's name are the state and the parent.
        Some((pid, stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()?))
    };
    fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(with_parent).collect()
}

/// Like [`parents_from_procfs`], for systems without `/proc`.
fn parents_from_ps() -> Vec<(i32, i32)> {
    let text = read_output(Command::new("ps").args(["-A", "-o", "pid=", "-o", "ppid="]));
    let with_parent = |line: &str| {
        let mut ids = line.split_whitespace().map(str::parse);
        Some((ids.next()?.ok()?, ids.next()?.ok()?))
    };
    text.lines().filter_map(with_parent).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    #[ignore = "needs ps"]
    fn ps_lists_this_process_with_its_parent() {
        let own = (nix::unistd::getpid().as_raw(), nix::unistd::getppid().as_raw());
        assert!(super::parents_from_ps().contains(&own));
    }
}
