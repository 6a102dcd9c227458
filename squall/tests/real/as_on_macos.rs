//! Tests of nodes in the imitation of a Mac, which has slow syncs and no scheduler statistics.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use crate::shell::{CommandOutput, Shell, repo_path};

const ECHO: &str = "test -w echo --node-count 1 --seed 1 --recovery 0 --bin ./node";
const SET: &str = "test g-set --node-count 1 --seed 1 --rate 40 --recovery 0";

/// Returns the output, and the number of real syncs.
fn run_as_on_macos(shell: &Shell, args: &str) -> (CommandOutput, usize) {
    fs::write(shell.path("syncs"), "").unwrap();
    let mut command = Command::new(repo_path(".ci/as-on-macos"));
    command.args(["--keep-python", "--sync-log", "syncs", env!("CARGO_BIN_EXE_squall")]);
    let output = command.args(args.split(' ')).current_dir(shell.path("")).output().unwrap();
    (CommandOutput::from_output(args, output), shell.read("syncs").lines().count())
}

fn install(shell: &Shell, name: &str, source: &str) {
    fs::write(shell.path(name), source).unwrap();
    fs::set_permissions(shell.path(name), fs::Permissions::from_mode(0o755)).unwrap();
}

/// Returns a shell with an echo node that uses the library, and runs a statement for each request.
fn shell_with_library_node(statement: &str) -> Shell {
    let shell = Shell::new();
    fs::copy(repo_path("nodes/python/squall.py"), shell.path("squall.py")).unwrap();
    let source = format!(
        "#!/usr/bin/env python3\nimport os, time\nfrom squall import Node\nnode = Node()\n\
         @node.on('echo')\ndef echo(msg):\n    {statement}\n    \
         node.reply(msg, dict(type='echo_ok', echo=msg['echo']))\nnode.run()\n"
    );
    install(&shell, "node", &source);
    shell
}

fn assert_syncs_only_in_real_time(shell: &Shell, test: &str, args: &str) {
    let run = |flags| run_as_on_macos(shell, format!("{test} {flags} {args}").trim());

    // squall makes one or two itself. On a busy machine, real time may give no verdict.
    let (output, count) = run("--clock wall --time-limit 3");
    assert!(count > 2, "{count} syncs: {output:?}");
    let (output, count) = run("--clock virtual --time-limit 5");
    output.assert_code(0);
    assert!(count <= 2, "{count} syncs");
}

fn assert_plain_node_syncs_only_in_real_time(name: &str, source: &str) {
    let shell = Shell::new();
    install(&shell, name, source);
    assert_syncs_only_in_real_time(
        &shell,
        &format!("{SET} --bin ./{name}"),
        "-- append sync reply",
    );
}

#[test]
#[ignore = "slow: several seconds"]
fn python_syncs_only_in_real_time() {
    assert_plain_node_syncs_only_in_real_time("set.py", include_str!("crash_order/set.py"));
}

#[test]
#[ignore = "needs node"]
fn nodejs_syncs_only_in_real_time() {
    assert_plain_node_syncs_only_in_real_time("set.js", include_str!("crash_order/set.js"));
}

#[test]
#[ignore = "needs go 1.22"]
fn go_syncs_only_in_real_time() {
    assert_plain_node_syncs_only_in_real_time("set.go", include_str!("crash_order/set.go"));
}

#[test]
#[ignore = "slow: several seconds"]
fn a_node_with_a_library_syncs_its_own_files_only_in_real_time() {
    let statement = "with open(os.environ['SQUALL_DATA'] + '/log', 'a') as file: os.fsync(file)";
    let shell = shell_with_library_node(statement);
    assert_syncs_only_in_real_time(&shell, &format!("{ECHO} --rate 40"), "");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_handler_that_sleeps_breaks_a_latency_limit() {
    let shell = shell_with_library_node("time.sleep(1.5)");
    let test = format!("{ECHO} --time-limit 2 --rate 2 --assert latency-max<100");
    run_as_on_macos(&shell, &test).0.assert_code(1).assert_stdout_contains("real time");
}

#[test]
fn a_handler_that_computes_stays_in_virtual_time() {
    let shell = shell_with_library_node("sum(range(5_000_000))");
    let test = format!("{ECHO} --time-limit 2 --rate 5 --assert latency-max<100");
    run_as_on_macos(&shell, &test).0.assert_code(0);
}
