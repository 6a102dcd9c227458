//! `squall test --cluster`, on the service of the `http` example and on squall's own systems.
//! `cargo xtask servers` runs the examples with third-party servers.

mod applications;
#[cfg(target_os = "linux")]
mod attribution;
#[cfg(target_os = "linux")]
mod browsers;
mod clients;
mod cluster_rules;
mod compose_files;
#[cfg(target_os = "linux")]
mod conflicts;
#[cfg(target_os = "linux")]
mod containers;
mod database;
#[cfg(target_os = "linux")]
mod default_hunts;
#[cfg(target_os = "linux")]
mod drivers;
#[cfg(target_os = "linux")]
mod errors;
mod evidence;
mod faults;
mod files;
#[cfg(target_os = "linux")]
mod findings;
mod health_checks;
mod hosted;
mod http_clients;
#[cfg(target_os = "linux")]
mod hunts;
#[cfg(target_os = "linux")]
mod lifecycle;
#[cfg(target_os = "linux")]
mod lines;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "linux")]
mod livelocks;
#[cfg(target_os = "linux")]
mod mapping_mistakes;
mod nemesis;
mod own_checks;
#[cfg(target_os = "linux")]
mod platforms;
mod power;
#[cfg(target_os = "linux")]
mod redeploys;
#[cfg(target_os = "linux")]
mod replays;
mod rules;
mod sessions;
#[cfg(target_os = "linux")]
mod setup;
mod shims;
#[cfg(target_os = "linux")]
mod simulation;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod sqlite;
#[cfg(target_os = "linux")]
mod startup_errors;
#[cfg(target_os = "linux")]
mod view_power;
mod warm_starts;

use std::fs;

use serde_json::Value;

use crate::process::RunningCommand;
use crate::shell::{CommandOutput, Shell};

/// The `run` line of the `http` example.
const RUN_LINE: &str = "run = \"python3 server.py\"";
/// The flags for a run without faults that is as short as possible.
const SHORT_RUN_FLAGS: &str = "--nemesis none --time-limit 1 --recovery 0";

/// Returns a shell in a copy of the `http` example.
fn example_shell() -> Shell {
    let shell = Shell::new();
    shell.run("new cluster http --dir .").assert_code(0);
    shell
}

/// Returns a shell with a `test.toml` for `count` copies of `set_server.py`, which get `arguments`.
fn shell_with_set_servers(count: usize, arguments: &str, settings: &str) -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("server.py"), include_str!("set_server.py")).unwrap();
    let file = format!(
        r#"workload = "g-set"
time_limit = "4s"
recovery = "1s"
{settings}
[nodes.n]
count = {count}
port = 8000
run = "exec python3 server.py {arguments}"
env = {{ NAME = "{{name}}", DATA = "{{dir}}" }}
[http.add]
ask = "POST /"
text = "{{element}}"
200 = [{{ when = {{ "/error/code" = 7 }}, error = "unavailable" }}, {{}}]
[http.read]
ask = "GET /"
200 = {{ value = "/set" }}
"#
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    shell
}

/// Writes `test.toml`, a copy of `strong.toml` with these replacements.
fn write_cluster_file(shell: &Shell, replacements: &[(&str, &str)]) {
    let mut text = shell.read("strong.toml");
    for (old, new) in replacements {
        assert!(text.contains(old), "{old:?} is not in {text}");
        text = text.replacen(old, new, 1);
    }
    fs::write(shell.path("test.toml"), text).unwrap();
}

/// Writes `test.toml`, a copy of `strong.toml` with this schedule and these other replacements.
fn write_fault_schedule(shell: &Shell, faults: &str, others: &[(&str, &str)]) {
    let original = shell.read("strong.toml");
    let old = original.lines().find(|line| line.starts_with("faults")).unwrap();
    write_cluster_file(
        shell,
        &[&[(old, format!("faults = [{faults}]").as_str())], others].concat(),
    );
}

/// Runs `squall test --cluster` with these arguments, and checks that it leaves nothing behind.
#[track_caller]
fn run_cluster_test(shell: &Shell, args: &str) -> CommandOutput {
    let ended =
        RunningCommand::start(shell, &format!("test --seed 1 --cluster {args}")).finish(120).output;
    assert_eq!(count_data_directories(shell), 0);
    ended
}

fn count_data_directories(shell: &Shell) -> usize {
    let entries = fs::read_dir(shell.path("")).unwrap().flatten();
    entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("squall-")).count()
}

/// Returns the operation events in the latest run's trace.
fn read_operation_events(shell: &Shell) -> Vec<Value> {
    let trace = shell.read("store/latest/trace.jsonl");
    let lines = trace.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|line| line["k"] == "op").collect()
}
