//! What the observations about nodes mean for the exit code, and how they are accepted.

use crate::hunt_findings::{finding, install_python};
use crate::process::run;
use crate::shell::Shell;

/// Hands out IDs, except while `is_stuck` is true.
fn id_service(is_stuck: &str) -> Shell {
    install_python(&format!(
        "count = 0
@node.on('generate')
def generate(msg):
    global count
    count += 1
    if not ({is_stuck}):
        node.reply(msg, {{'type': 'generate_ok', 'id': [node.id, count]}})"
    ))
}

const ID_TEST: &str = "test unique-ids --bin ./node.py --node-count 5 --time-limit 30 --seed 1";

// Observations: hang
#[test]
fn a_node_that_stops_responding_fails_a_test_but_a_single_timeout_does_not() {
    let hung = id_service("node.id == 'n1' and count > 20");
    run(&hung, ID_TEST).assert_code(76).assert_stdout_contains("stopped responding");
    run(&hung, &format!("{ID_TEST} --accept hang"))
        .assert_code(0)
        .assert_stdout_contains("accepted");

    let late = id_service("node.id == 'n1' and count == 20");
    run(&late, ID_TEST).assert_code(0).assert_stdout_contains("got no reply");
}

/// A counter on n0. The other nodes forward one request at a time, and `give_up` ends their wait.
fn forwarding_counter(give_up: &str) -> Shell {
    install_python(&format!(
        "import collections
totals, waiting = {{}}, collections.deque()
def forward():
    msg = waiting[0]
    def answer(it):
        if it.error:
            return {give_up}
        value = {{'value': it['value']}} if msg.type == 'read' else {{}}
        node.reply(waiting.popleft(), {{'type': msg.type + '_ok', **value}})
        if waiting:
            forward()
    key, delta = f\"{{msg.src}} {{msg['msg_id']}}\", msg.body.get('delta', 0)
    node.rpc('n0', {{'type': 'serve', 'key': key, 'delta': delta}}, answer)
@node.on('add')
@node.on('read')
def enqueue(msg):
    waiting.append(msg)
    if len(waiting) == 1:
        forward()
@node.on('serve')
def serve(msg):
    totals[msg['key']] = msg['delta']
    node.reply(msg, {{'type': 'serve_ok', 'value': sum(totals.values())}})"
    ))
}

// Observations: hang
#[test]
#[ignore = "slow: several seconds"]
fn a_hunt_reports_a_node_that_waits_for_a_lost_message_forever() {
    let hunt = "hunt g-counter --bin ./node.py --nemesis partition --runs 8 --no-shrink --json";
    let stuck = forwarding_counter("None");
    let why = finding(run(&stuck, hunt).assert_code(76))["why"].clone();
    assert!(why.as_str().unwrap().contains("stopped responding for good"), "{why}");

    let accepted = run(&stuck, &format!("{hunt} --accept hang")).assert_code(0).verdict();
    assert!(accepted["accepted"]["hang"].as_u64() > Some(0), "{accepted}");
    run(&forwarding_counter("forward()"), hunt).assert_code(0);
}

// Observations: idle-fault
#[test]
fn a_requested_fault_that_never_takes_effect_is_inconclusive() {
    let shell = Shell::new();
    let flags = "echo --time-limit 30 --nemesis pause,partition";
    for (verb, extent) in [("test", "--seed 1"), ("test", "--seeds 0..4"), ("hunt", "--runs 20")] {
        let command = format!("{verb} {flags} {extent}");
        run(&shell, &format!("{command} --node-count 3")).assert_code(0);

        let alone = format!("{command} --node-count 1");
        run(&shell, &alone).assert_code(2).assert_stdout_contains("partition never took effect");
        run(&shell, &format!("{alone} --accept idle-fault")).assert_code(0);
    }
}

#[test]
fn an_accepted_anomaly_passes_but_another_text_does_not() {
    let shell = install_python(
        "@node.on('generate')
def generate(msg):
    node.reply(msg, {'type': 'generate_ok', 'id': 7})",
    );
    let ended = run(&shell, &format!("{ID_TEST} --accept duplicate-id"));
    ended.assert_code(0).assert_stdout_contains("apart from what you have accepted");
    run(&shell, &format!("{ID_TEST} --accept hang")).assert_code(1);
}
