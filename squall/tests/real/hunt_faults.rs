//! Hunts on programs whose bugs need a slow service, a power loss, a long history or patience.

use serde_json::json;

use crate::hunt_findings::{finding, install_python};
use crate::process::run;
use crate::shell::{CommandOutput, Shell};

/// A counter in `lin-kv`. It repeats a compare-and-set that fails with one of the `RETRIED` errors.
const SERVICE_COUNTER: &str = "
@node.on('add', 'read')
def serve(msg):
    def swapped(it):
        if not it.error:
            node.reply(msg, {'type': 'add_ok'})
        elif it.body['code'] in RETRIED:
            serve(msg)
    def loaded(it):
        total = it.body.get('value', 0)
        if it.error and it.body['code'] == TIMEOUT:
            serve(msg)
        elif msg.type == 'read':
            node.reply(msg, {'type': 'read_ok', 'value': total})
        else:
            swap = {'from': total, 'to': total + msg['delta'], 'create_if_not_exists': True}
            node.rpc('lin-kv', {'type': 'cas', 'key': 0, **swap}, swapped, timeout=0.1)
    node.rpc('lin-kv', {'type': 'read', 'key': 0}, loaded, timeout=0.1)";

/// A counter in `lin-kv`. The nodes take turns to hold a lease, under which they save their
/// additions with a request of the type `SAVE`.
const LEASED_COUNTER: &str = "
unsaved, is_saving = 0, False
def lease():
    term, elapsed = divmod(node.now(), 0.5)
    return elapsed < 0.3 and node.ids[int(term) % len(node.ids)] == node.id and term + 1
def call(body, then):
    node.rpc('lin-kv', {'key': 0, **body}, then, timeout=60)
def save():
    global is_saving
    term, delta = lease(), unsaved
    def finish(is_saved):
        global unsaved, is_saving
        unsaved, is_saving = unsaved - delta * is_saved, False
    def loaded(it):
        if lease() != term:
            return finish(False)
        old = it.body.get('value', 0)
        bodies = {'write': {'value': old + delta},
                  'cas': {'from': old, 'to': old + delta, 'create_if_not_exists': True}}
        call({'type': 'SAVE', **bodies['SAVE']}, lambda it: finish(not it.error))
    if term and delta and not is_saving:
        is_saving = True
        call({'type': 'read'}, loaded)
node.every(0.1, save)
@node.on('add')
def add(msg):
    global unsaved
    unsaved += msg['delta']
    node.reply(msg, {'type': 'add_ok'})
@node.on('read')
def read(msg):
    answer = lambda it: node.reply(msg, {'type': 'read_ok', 'value': it.body.get('value', 0)})
    call({'type': 'read'}, answer)";

/// A set in a journal. It runs `SYNC` after each append, and recovers the `KEPT` lines.
const JOURNALED_SET: &str = "
import json, os
from squall import fsync
journal = open(node.data + '/journal', 'a+')
journal.seek(0)
lines = [line for line in journal if line.endswith('\\n')]
journal.truncate(len(''.join(lines)))
elements = [json.loads(line) for line in lines[KEPT]]
@node.on('add')
def add(msg):
    elements.append(msg['element'])
    journal.write(json.dumps(msg['element']) + '\\n')
    SYNC
    node.reply(msg, {'type': 'add_ok'})
node.on('read')(lambda msg: node.reply(msg, {'type': 'read_ok', 'value': elements}))";
const SET_HUNT: &str = "hunt g-set --bin ./node.py --node-count 1 --no-shrink";

/// A set in one file, which it replaces for each element. It runs `SYNC` after the rename.
#[cfg(target_os = "linux")]
const RENAMED_SET: &str = "
import json, os
path = node.data + '/set'
elements = json.load(open(path)) if os.path.exists(path) else []
directory = os.open(node.data, os.O_RDONLY)
@node.on('add')
def add(msg):
    elements.append(msg['element'])
    with open(path + '.new', 'w') as file:
        json.dump(elements, file)
        file.flush()
        os.fsync(file)
    os.replace(path + '.new', path)
    SYNC
    node.reply(msg, {'type': 'add_ok'})
node.on('read')(lambda msg: node.reply(msg, {'type': 'read_ok', 'value': elements}))";

/// A set in a synced journal. It copies each element to a cache, runs `SYNC`, and then overwrites
/// the number of elements that it need not read from the journal. Losing both writes is harmless.
#[cfg(target_os = "linux")]
const CACHED_SET: &str = "
import json, os
journal, cache, count = [
    os.open(node.data + name, os.O_RDWR | os.O_CREAT | flag)
    for name, flag in [('/journal', os.O_APPEND), ('/cache', os.O_APPEND), ('/count', 0)]]
def load(file):
    return [json.loads(line) for line in os.pread(file, 1 << 20, 0).split(b';')[:-1]]
logged = load(journal)
elements = set(load(cache) + logged[sum(load(count)):])
def remember(new):
    os.write(cache, b''.join(b'%d;' % element for element in new))
    SYNC
    os.pwrite(count, b'%9d;' % len(logged), 0)
remember(elements - set(load(cache)))
for file in journal, cache, count:
    os.fsync(file)
@node.on('add')
def add(msg):
    os.write(journal, b'%d;' % msg['element'])
    os.fsync(journal)
    logged.append(msg['element'])
    elements.add(msg['element'])
    remember([msg['element']])
    node.reply(msg, {'type': 'add_ok'})
node.on('read')(lambda msg: node.reply(msg, {'type': 'read_ok', 'value': sorted(elements)}))";

/// A node that forwards its requests to n0, one at a time, and waits for each for up to `SECONDS`.
const SERIAL_FORWARDER: &str = "
queue = []
def forward():
    def answer(it):
        node.reply(queue.pop(0), it.body)
        if queue:
            forward()
    node.rpc('n0', {'type': 'txn', 'txn': queue[0]['txn']}, answer, timeout=SECONDS)
lists = {}
@node.on('txn')
def txn(msg):
    if node.id != 'n0':
        queue.append(msg)
        return forward() if len(queue) == 1 else None
    for step in msg['txn']:
        if step[0] == 'append':
            lists.setdefault(step[1], []).append(step[2])
        else:
            step[2] = list(lists.get(step[1], []))
    node.reply(msg, {'type': 'txn_ok', 'txn': msg['txn']})";

fn journaled_set(sync: &str, kept: &str) -> String {
    JOURNALED_SET.replace("SYNC", sync).replace("KEPT", kept)
}

#[test]
#[ignore = "slow: three hunts"]
fn a_late_response_of_a_service_counts_an_addition_twice() {
    let hunt = "hunt g-counter --bin ./node.py --runs 30 --rate 5 --time-limit 3 --json";
    let shell = install_python(&SERVICE_COUNTER.replace("RETRIED", "(0, 22)"));
    assert_eq!(finding(&run(&shell, hunt))["faults"], json!({ "service-delay": 1 }));
    run(&shell, "replay latest").assert_code(1).assert_stdout_contains("✓ identical run");
    let lost = finding(&run(&shell, &format!("{hunt} --nemesis service-drop")));
    assert_eq!(lost["faults"], json!({ "service-drop": 1 }));

    let shell = install_python(&SERVICE_COUNTER.replace("RETRIED", "(22,)"));
    let verdict = run(&shell, hunt).assert_code(0).verdict();
    assert!(verdict["untried"].as_array().unwrap().contains(&json!("service-drop")), "{verdict}");
}

#[test]
#[ignore = "slow: three hunts"]
fn a_late_request_to_a_service_writes_after_the_lease_has_ended() {
    let hunt = "hunt g-counter --bin ./node.py --seed 2 --rate 10 --time-limit 5 --json";
    let shell = install_python(&LEASED_COUNTER.replace("SAVE", "write"));
    let found = finding(&run(&shell, &format!("{hunt} --runs 200")));
    assert!(found["faults"]["service-delay"].is_u64(), "{found}");
    assert!(found.to_string().contains("Maelstrom has no service-delay fault."), "{found}");
    run(&shell, "replay latest").assert_code(1).assert_stdout_contains("✓ identical run");
    run(&shell, &format!("{hunt} --runs 10 --nemesis pause")).assert_code(0);

    let shell = install_python(&LEASED_COUNTER.replace("SAVE", "cas"));
    let verdict = run(&shell, &format!("{hunt} --runs 40")).assert_code(0).verdict();
    assert!(verdict["strategies"]["late-requests"].is_u64(), "{verdict}");
}

#[test]
#[ignore = "slow: three hunts"]
fn a_sync_before_the_flush_loses_an_acknowledged_write() {
    let hunt = format!("{SET_HUNT} --runs 20 --rate 10 --json");
    let shell = install_python(&journaled_set("os.fsync(journal); journal.flush()", ":"));
    finding(&run(&shell, &hunt));
    let replay = run(&shell, "replay latest");
    replay.assert_code(1).assert_stdout_contains("✓ identical run");
    replay.assert_stdout_contains("power loss");

    // The library's function makes no system call in virtual time.
    for sync in ["os.fsync", "fsync"] {
        let sync = format!("journal.flush(); {sync}(journal.fileno())");
        let shell = install_python(&journaled_set(&sync, ":"));
        assert!(run(&shell, &hunt).assert_code(0).verdict()["faults"]["power"].is_u64());
    }
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: two hunts that reach the system-call layer"]
fn a_default_hunt_finds_an_unsynced_rename() {
    let hunt = format!("{SET_HUNT} --seed 1 --runs 34 --rate 10 --time-limit 3 --json");
    let shell = install_python(&RENAMED_SET.replace("SYNC", "pass"));
    assert!(finding(&run(&shell, &hunt))["faults"]["power"].is_u64());

    let shell = install_python(&RENAMED_SET.replace("SYNC", "os.fsync(directory)"));
    let verdict = run(&shell, &hunt).assert_code(0).verdict();
    assert!(verdict["strategies"]["power"].is_u64(), "{verdict}");
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: two hunts on the system-call layer"]
fn a_power_loss_keeps_only_the_later_of_two_unsynced_writes() {
    let hunt = format!("{SET_HUNT} --seed 1 --nemesis power --rate 10 --time-limit 3 --json");
    let shell = install_python(&CACHED_SET.replace("SYNC", "pass"));
    finding(&run(&shell, &format!("{hunt} --runs 80")));
    run(&shell, "replay latest").assert_code(1).assert_stdout_contains("✓ identical run");

    let shell = install_python(&CACHED_SET.replace("SYNC", "os.fsync(cache)"));
    run(&shell, &format!("{hunt} --runs 15")).assert_code(0);
}

#[test]
#[ignore = "slow: starts a program for each write"]
fn a_sync_by_another_program_is_no_false_alarm() {
    let sync = "os.fsync(journal); journal.flush(); os.system('sync ' + journal.name)";
    let hunt = format!("{SET_HUNT} --runs 4 --rate 5 --time-limit 2 --json");
    let verdict = run(&install_python(&journaled_set(sync, ":")), &hunt).assert_code(0).verdict();
    assert!(verdict["untried"].as_array().unwrap().contains(&json!("power")), "{verdict}");
}

// Observations: unsynced-file
#[test]
fn a_node_that_never_syncs_gets_a_warning_with_the_flag() {
    let hunt = |sync: &str| {
        run(&install_python(&journaled_set(sync, ":")), &format!("{SET_HUNT} --runs 1"))
    };
    hunt("journal.flush()")
        .assert_code(0)
        .assert_stdout_contains("the node wrote journal and synced nothing")
        .assert_stdout_contains("--nemesis power")
        .assert_stdout_contains("(more --runs)");

    let synced = hunt("journal.flush(); fsync(journal.fileno())");
    assert!(!synced.assert_code(0).stdout.contains("synced nothing"), "{synced:#?}");
}

#[test]
#[ignore = "slow: a long run"]
fn a_restart_after_a_long_history_loses_the_oldest_writes() {
    let shell = install_python(&journaled_set("journal.flush()", "-100:"));
    let hunt = format!("{SET_HUNT} --runs 12 --nemesis kill --json");
    let output = shell.command(&hunt).env("SQUALL_STRATEGIES", "long-history").output().unwrap();
    let found = finding(&CommandOutput::from_output(&hunt, output));
    assert!(found["operations"].as_u64() > Some(100), "{found}");
}

#[test]
#[ignore = "slow: two hunts"]
fn a_follower_that_never_responds_again_is_a_node_error() {
    let hunt = "hunt txn-list-append --bin ./node.py --nemesis partition --runs 15";
    let stuck = install_python(&SERIAL_FORWARDER.replace("SECONDS", "1e6"));
    run(&stuck, hunt).assert_code(76).assert_stdout_contains("stopped responding for good");

    let slow = install_python(&SERIAL_FORWARDER.replace("SECONDS", "25"));
    run(&slow, hunt).assert_code(0);
}

#[test]
#[ignore = "slow: long runs"]
fn a_long_history_does_not_make_correct_jobs_miss_their_deadline() {
    let shell = Shell::new();
    let hunt = "hunt mapreduce --runs 6";
    let output = shell.command(hunt).env("SQUALL_STRATEGIES", "long-history").output().unwrap();
    CommandOutput::from_output(hunt, output).assert_code(0);
}
