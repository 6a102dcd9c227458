//! A hunt keeps its finding, whenever and however it ends.

use std::fs;

use serde_json::Value;

use crate::hunt_findings::install_python;
use crate::process::{RunningCommand, run};
use crate::shell::Shell;

const HUNT: &str = "hunt g-counter --bin ./node.py --node-count 1 --jobs 1 --seed 1 --budget 10m";

/// Counts each addition twice. It sends a signal to squall when it starts after a finding has been
/// saved, if the file `signal` names one. The file `skip` delays that by a start for each byte.
const COUNTER: &str = "
import glob, os
here = os.path.dirname(os.path.abspath(__file__))
if glob.glob(here + '/store/g-counter/2*/finding.json') and os.path.exists(here + '/signal'):
    if size := os.path.getsize(here + '/skip'):
        os.truncate(here + '/skip', size - 1)
    else:
        number, process = map(int, open(here + '/signal').read().split())
        os.remove(here + '/signal')
        os.kill(process, number)
total = 0
@node.on('add')
def add(msg):
    global total
    total += 2 * msg['delta']
    node.reply(msg, {'type': 'add_ok'})
node.on('read')(lambda msg: node.reply(msg, {'type': 'read_ok', 'value': total}))";

fn start_hunt(shell: &Shell, signal: i32, skipped_starts: usize) -> RunningCommand<'_> {
    fs::write(shell.path("skip"), ".".repeat(skipped_starts)).unwrap();
    let hunt = RunningCommand::start(shell, HUNT);
    fs::write(shell.path("signal"), format!("{signal} {}", hunt.id())).unwrap();
    hunt
}

fn is_cut_short(shell: &Shell) -> bool {
    let finding: Value = serde_json::from_str(&shell.read("store/latest/finding.json")).unwrap();
    finding["is_cut_short"] == true
}

#[test]
#[ignore = "slow: several seconds"]
fn ctrl_c_keeps_the_verdict_the_exit_code_and_the_lines() {
    for skipped_starts in [0, 3] {
        let shell = install_python(COUNTER);
        let ended = start_hunt(&shell, 2, skipped_starts).finish(60).output;

        ended.assert_code(1).assert_stdout_contains("✗ broken");
        ended.assert_stdout_contains("total += 2 * msg['delta']");
        assert!(is_cut_short(&shell) && !shell.path("signal").exists());
        run(&shell, "replay latest").assert_code(1).assert_stdout_contains("identical run");
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn the_next_hunt_shrinks_the_finding_of_one_that_was_killed() {
    let shell = install_python(COUNTER);
    start_hunt(&shell, 9, 0).finish(60);
    assert!(is_cut_short(&shell));
    run(&shell, "replay store/latest --store replays").assert_code(1);

    let resumed = run(&shell, HUNT);
    resumed.assert_code(1).assert_stdout_contains("an earlier finding, which still fails");
    resumed.assert_stdout_contains("shrunk from");
    assert!(!is_cut_short(&shell));
}
