//! Inspects other processes, through `/proc` on Linux and through `ps` elsewhere.

use std::fs;
use std::process::Command;

fn ps(args: &[&str]) -> String {
    String::from_utf8_lossy(&Command::new("ps").args(args).output().unwrap().stdout).into_owned()
}

/// Returns the letter for a process's state, such as `T` for stopped, or `None` if it has exited.
pub(crate) fn process_state(pid: &str) -> Option<char> {
    let pid = pid.trim();
    let state = if cfg!(target_os = "linux") {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        stat.rsplit_once(") ")?.1.chars().next()
    } else {
        ps(&["-o", "stat=", "-p", pid]).trim().chars().next()
    };
    state.filter(|state| *state != 'Z')
}

/// Returns a process's resident memory in KiB: its peak on Linux, and its current size elsewhere.
pub(crate) fn resident_kib(pid: u32) -> Option<u64> {
    let text = if cfg!(target_os = "linux") {
        fs::read_to_string(format!("/proc/{pid}/status")).ok()?.split_once("VmHWM:")?.1.to_owned()
    } else {
        ps(&["-o", "rss=", "-p", &pid.to_string()])
    };
    text.split_whitespace().next()?.parse().ok()
}

/// Returns the processes whose environment has `entry`, such as `A=b`. Zombies have none.
///
/// Also returns whether the list may be incomplete, because some process has an empty environment.
/// That happens briefly during `exec`.
pub(crate) fn pids_with_variable(entry: &str) -> (Vec<String>, bool) {
    if !cfg!(target_os = "linux") {
        let table = ps(&["axeww", "-o", "pid=", "-o", "command="]);
        let marked = table.lines().filter(|line| line.split(' ').any(|word| word == entry));
        let pids = marked.filter_map(|line| line.split_whitespace().next().map(str::to_owned));
        return (pids.collect(), false);
    }
    let (mut marked, mut is_incomplete) = (Vec::new(), false);
    for dir in fs::read_dir("/proc").unwrap().flatten() {
        let pid = dir.file_name().to_string_lossy().into_owned();
        let (Ok(_), Ok(environment)) = (pid.parse::<u32>(), fs::read(dir.path().join("environ")))
        else {
            continue;
        };
        if environment.split(|&byte| byte == 0).any(|known| known == entry.as_bytes()) {
            marked.push(pid);
        }
        is_incomplete |= environment.is_empty()
            && fs::read_to_string(dir.path().join("status")).is_ok_and(|it| it.contains("VmSize"));
    }
    (marked, is_incomplete)
}
