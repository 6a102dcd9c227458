//! Nodes without a shim, which run on the system-call layer.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use crate::process::run;
use crate::shell::Shell;

/// Returns a shell with the compiled `ids`, and `run.sh`, which starts it.
fn shell_with_node() -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("ids.rs"), include_str!("layer_node.rs")).unwrap();
    let mut rustc = Command::new("rustc");
    rustc.args(["--edition=2024", "-o"]).args([shell.path("ids"), shell.path("ids.rs")]);
    assert!(rustc.status().unwrap().success());
    fs::write(shell.path("run.sh"), "#!/bin/sh\n\"$(dirname \"$0\")/ids\" \"$@\"\n").unwrap();
    fs::set_permissions(shell.path("run.sh"), fs::Permissions::from_mode(0o755)).unwrap();
    shell
}

#[test]
#[ignore = "slow: several seconds"]
fn a_compiled_node_with_threads_runs_in_virtual_time_also_behind_a_script() {
    let shell = shell_with_node();
    for program in ["./ids", "./run.sh"] {
        let flags = "--clock virtual --seeds 0..3 --double --nemesis kill,pause --time-limit 5";
        run(&shell, &format!("test -w unique-ids --bin {program} {flags} -- atomic"))
            .assert_code(0);
    }
    let hunted = run(&shell, "hunt unique-ids --bin ./ids --runs 30 -- atomic");
    hunted.assert_code(0).assert_stdout_contains("virtual time");
}

#[test]
#[ignore = "slow: two hunts under the system-call layer"]
fn a_hunt_finds_a_race_and_a_file_that_is_rewritten_in_place() {
    let shell = shell_with_node();
    for (mode, flags) in [("racy", ""), ("in-place", "--nemesis kill-between-writes")] {
        let line = format!("hunt unique-ids --bin ./ids --runs 300 {flags} -- {mode}");
        run(&shell, &line).assert_code(1).assert_stdout_contains("virtual time");
        run(&shell, "replay latest").assert_code(1).assert_stdout_contains("identical run");
    }
}

#[test]
fn an_unsupported_call_is_named() {
    let shell = shell_with_node();
    let script = "#!/bin/sh\npython3 -I -c 'import ctypes; ctypes.CDLL(None).msgget(7, 0)'\n\
                  \"$(dirname \"$0\")/ids\"\n";
    fs::write(shell.path("run.sh"), script).unwrap();
    let refused = run(&shell, "test -w unique-ids --bin ./run.sh --clock virtual");
    assert!(
        refused.assert_code(64).stderr.contains("unsupported system call msgget"),
        "{}",
        refused.stderr
    );
}
