//! Detection of the memory available to this process.

use std::fs;
use std::path::Path;

use rustix::process::{Resource, getrlimit};

/// The address space that glibc's allocator reserves for a member's threads: 64 MiB for each of
/// eight. It counts toward `ulimit -v`, although the main thread cannot use it.
const THREAD_ARENA_BYTES: u64 = 8 * (64 << 20);

/// Returns the minimum, in bytes, of the machine's memory, the process's cgroup limits, and its
/// remaining `ulimit -v` and `ulimit -d`. Returns `None` if none of these is known.
#[must_use]
pub fn available_memory() -> Option<u64> {
    let left = |resource, field| {
        let used = read_kib_field("/proc/self/status", field).unwrap_or(0);
        Some(getrlimit(resource).current?.saturating_sub(used))
    };
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let cgroup = cgroup_limit(Path::new("/sys/fs/cgroup"), &groups);
    let limits = [
        total_system_memory(),
        cgroup,
        left(Resource::As, "VmSize:").map(usable_address_space),
        left(Resource::Data, "VmData:"),
    ];
    limits.into_iter().flatten().min()
}

/// Returns the part of the free address space that remains once the threads have started. Under a
/// low limit, that holds only if `MALLOC_ARENA_MAX` is low too, as it is for `squall run`.
fn usable_address_space(free: u64) -> u64 {
    free.saturating_sub(THREAD_ARENA_BYTES).max(free / 4)
}

fn total_system_memory() -> Option<u64> {
    read_kib_field("/proc/meminfo", "MemTotal:").or_else(|| {
        let sysctl = std::process::Command::new("sysctl").args(["-n", "hw.memsize"]).output();
        String::from_utf8(sysctl.ok()?.stdout).ok()?.trim().parse().ok()
    })
}

/// Parses a line such as `MemTotal:  1024 kB` and returns the value in bytes.
fn read_kib_field(path: &str, field: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(field))?;
    value.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

/// Returns the lowest memory limit among the cgroups (v1 or v2) in `/proc/self/cgroup` and their
/// ancestors.
fn cgroup_limit(mount: &Path, groups: &str) -> Option<u64> {
    let of_line = |line: &str| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        let (root, file) = match controllers {
            "" => (mount.to_owned(), "memory.max"),
            "memory" => (mount.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        let read = |group: &Path| {
            fs::read_to_string(root.join(group).join(file)).ok()?.trim().parse().ok()
        };
        Path::new(path.trim_start_matches('/')).ancestors().filter_map(read).min()
    };
    groups.lines().filter_map(of_line).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_cgroup_and_its_ancestors_counts() {
        let scratch = tempfile::tempdir().expect("a temporary directory");
        let mount = scratch.path().join("files");
        for (file, limit) in [
            ("app/member/memory.max", "max\n"),
            ("app/memory.max", "5000\n"),
            ("memory/memory.limit_in_bytes", "3000\n"),
        ] {
            fs::create_dir_all(mount.join(file).parent().unwrap()).unwrap();
            fs::write(mount.join(file), limit).unwrap();
        }
        assert_eq!(cgroup_limit(&mount, "0::/app/member\n"), Some(5000));
        assert_eq!(cgroup_limit(&mount, "3:cpu:/app\n4:memory:/docker/1\n"), Some(3000));
        assert_eq!(cgroup_limit(&mount, "0::/other\n"), None);
    }
}
