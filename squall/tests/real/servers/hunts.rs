//! Hunts on simulated servers: their variations, their additional faults, and snapshots.

use std::fs;

use squall_commands::hunt::ClusterHunt;
use squall_harness::quick_or_thorough;

use super::count_data_directories;
use crate::process::RunningCommand;
use crate::shell::{CommandOutput, Shell};

/// Returns a shell with a `test.toml` for `fragile_server.py`, and these further settings.
pub(super) fn shell_with(mistake: &str, settings: &str) -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("server.py"), include_str!("fragile_server.py")).unwrap();
    fs::write(shell.path("helper.py"), include_str!("snapshot_state.py")).unwrap();
    let file = format!(
        r#"workload = "g-set"
{settings}
nodes.n = {{ port = 8000, run = "exec python3 -S server.py {{dir}} {mistake}" }}
http.add = {{ ask = "POST /{{element}}", 200 = {{}} }}
http.read = {{ ask = "GET /", 200 = {{ value = "" }} }}
"#
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    shell
}

pub(super) fn hunt(shell: &Shell, flags: &str) -> CommandOutput {
    let line = format!("hunt --cluster test.toml {flags}");
    let output = RunningCommand::start(shell, &line).finish(300).output;
    assert_eq!(count_data_directories(shell), 0);
    output
}

#[test]
#[ignore = "slow: nine hunts on simulated servers"]
fn each_mistake_is_found_with_the_behavior_that_exposes_it() {
    let mistakes = [
        ("binds-plainly", "kill", "variations time-wait: "),
        ("renames-before-sync", "power", "--variations no-unordered-metadata"),
        ("counts-before-sync", "power", "partial-writeback"),
        ("trusts-uptime", "power", "variations clock-restart: "),
        ("reads-once", "none --variations split-small-reads", "variations split-small-reads: "),
        ("expects-no-stall", "stall", "needs      stall 1"),
        ("expects-no-stall", "stall-sync", "needs      stall-sync 1"),
        ("retries-failed-sync", "disk-error", "needs      disk-error 1"),
        ("ignores-full-disk", "disk-full", "needs      disk-full 1"),
    ];
    for (mistake, faults, row) in mistakes {
        let shell = shell_with(mistake, "");
        hunt(&shell, &format!("--runs 64 --nemesis {faults}")).assert_stdout_contains(row);
        shell.run("replay latest").assert_stdout_contains("identical run");
    }
}

#[test]
#[ignore = "slow: two hunts of a simulated server"]
fn a_correct_server_holds_with_the_same_runs_for_any_number_of_jobs() {
    let shell = shell_with("none", "nemesis = \"power,kill,stall,disk-error,disk-full\"");
    let flags =
        format!("--runs {} --json --variations split-small-reads", quick_or_thorough(10, 80));
    let [one, three] = [1, 3].map(|jobs| hunt(&shell, &format!("{flags} --jobs {jobs}")));
    assert_eq!(one.assert_code(0).stdout, three.stdout);
}

#[test]
fn a_variation_can_be_switched_off_and_a_misspelled_one_is_refused() {
    let shell = shell_with("binds-plainly", "variations = [\"no-time-wait\"]");
    hunt(&shell, "--runs 2 --nemesis kill --variations no-jitter").assert_code(0);
    let refused = hunt(&shell, "--variations no-timewait");
    assert!(refused.assert_code(64).stderr.contains("did you mean time-wait?"));
}

#[test]
#[ignore = "slow: several seconds"]
fn a_run_from_a_snapshot_equals_the_same_run_from_the_start() {
    let helper = "nodes.helper.run = \"exec python3 -S helper.py {dir}\"";
    let shell = shell_with("none", helper);
    let runs = quick_or_thorough(2, 32);
    let line =
        format!("hunt --cluster test.toml --runs {runs} --nemesis power,pause --accept idle-fault");
    let output = shell.command(&line).env("SQUALL_VERIFY_SNAPSHOTS", "1").output().unwrap();
    let ended = CommandOutput::from_output(&line, output);

    // On a busy machine, the hunt also reports its progress, as in "squall: 15 s: first run".
    let is_progress = |line: &str| line.starts_with("squall: ") && line.contains(" s: ");
    let lines: Vec<_> = ended.assert_code(0).stderr.lines().filter(|it| !is_progress(it)).collect();
    assert!(lines.len() > runs && lines.iter().all(|it| it.contains("is the same")), "{lines:?}");
    assert!(!shell.path("control.sock").exists());
}

#[test]
fn servers_that_write_outside_their_directory_still_start_from_snapshots() {
    let shell = shell_with("none", "setup = \"echo ready > status.txt\"");
    let ended = hunt(&shell, "--runs 1 --nemesis none --rate 2");
    assert!(!ended.assert_code(0).stderr.contains("booting the servers"), "{}", ended.stderr);
    assert!(!shell.path("status.txt").exists());
}

#[test]
#[ignore = "slow: three hunts"]
fn without_a_fault_a_check_may_pass_late_only_if_the_file_allows_that() {
    for (code, recovery, expected) in [(1, "", 1), (1, "recovery = '3m'", 0), (2, "", 0)] {
        // The simulation starts at midnight.
        let check = format!("[ ! -s $SQUALL_HISTORY -o $(date -u +%M) -ge 2 ] || exit {code}");
        let shell = shell_with("none", &format!("check = \"{check}\"\n{recovery}"));
        hunt(&shell, "--runs 1 --nemesis none --rate 2 --no-shrink").assert_code(expected);
    }
}

// Observations: slow-recovery
#[test]
fn after_a_fault_a_check_that_passes_minutes_later_is_a_warning() {
    for minutes in [2, 0] {
        let check = format!("[ ! -s $SQUALL_HISTORY -o $(date -u +%M) -ge {minutes} ]");
        let shell = shell_with("none", &format!("check = \"{check}\""));
        let ended = hunt(&shell, "--seeds 1..2 --nemesis pause --rate 2");
        let has_warning = ended.assert_code(0).stdout.contains("recovery took more than");
        assert_eq!(has_warning, minutes > 0, "{ended:#?}");
    }
}

#[test]
#[ignore = "slow: two hunts of a simulated server"]
fn a_saved_finding_is_not_reported_for_other_faults() {
    let shell = shell_with("binds-plainly", "rate = 2");
    hunt(&shell, "--runs 4 --no-shrink --nemesis kill").assert_code(76);
    hunt(&shell, "--budget 0.1 --nemesis pause --accept idle-fault").assert_code(0);
}

#[test]
fn a_command_keeps_its_name_although_a_later_fault_has_it_too() {
    let shell = shell_with("none", "rate = 2\ncommands.stall.begin = \"true\"");
    hunt(&shell, "--runs 3 --nemesis stall")
        .assert_code(0)
        .assert_stdout_contains("faults     stall");
}

#[test]
#[ignore = "slow: a hunt on simulated servers, and shrinking"]
fn a_rust_test_can_hunt_a_cluster() {
    let shell = shell_with("binds-plainly", "nemesis = \"kill\"\nrate = 2");
    let hunt = ClusterHunt::new(shell.path("test.toml")).flag("--variations", "none,time-wait");
    let report = hunt.flag("--store", shell.path("store").to_str().unwrap()).run().unwrap();
    assert!(report.text.contains("Address already in use"), "{}", report.text);
}

#[test]
#[ignore = "slow: two tests and a hunt under the system-call layer"]
fn a_node_on_standard_input_and_output_loses_its_unsynced_writes_on_request() {
    const NODE: &str = r#"
import json, os, sys
log = open(os.environ["SQUALL_DATA"] + "/set", "a+", buffering=1)
os.sync()
log.seek(0)
elements = [int(line) for line in log]
for message in map(json.loads, sys.stdin):
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "add":
        elements.append(body["element"])
        log.write(f"{elements[-1]}\n")
        if sys.argv[1] == "syncs":
            os.fsync(log)
    elif body["type"] == "read":
        reply["value"] = elements
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"#;
    let shell = Shell::new();
    fs::write(shell.path("node.py"), NODE).unwrap();
    for (verb, mode, code) in
        [("test", "syncs", 0), ("test", "never", 1), ("hunt --runs 8", "syncs", 0)]
    {
        let flags = "-w g-set --node-count 1 --seed 1 --nemesis power --bin python3";
        shell.run(&format!("{verb} {flags} -- node.py {mode}")).assert_code(code);
    }
}
