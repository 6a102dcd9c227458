//! Membership changes, backups and restores, and the commands of `docs/operations.md`.

use std::fs;
use std::path::Path;

use serde_json::Value;
use squall_harness::{free_port, wait_until};
use squall_raft_kv::client::RedisReply;

use crate::members::Cluster;
use crate::process::for_each_parallel;
use crate::robustness::assert_refused;
use crate::shell::{SQUALL, Shell};
use crate::starters::run_shell_command;

const DRILL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/operations/drill.py");

/// Runs a script of `tests/operations` on the binary.
fn assert_script_passes(script: &str, args: &str) {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/operations");
    let line = format!("python3 '{folder}/{script}' '{SQUALL}' {args}");
    let shell = Shell::new();
    assert!(run_shell_command(&line, &shell.path("")));
}

/// `.ci/run old-data` opens the archives of all releases.
#[test]
fn the_oldest_data_directories_open_whole() {
    assert_script_passes("release_archives.py", "ac70c69/raft-kv.tgz");
}

#[test]
fn a_peer_below_the_lowest_feature_level_is_rejected_with_the_upgrade_step() {
    assert_script_passes("old_peer.py", "");
}

#[test]
#[ignore = "slow: five clusters, each with a dozen steps"]
fn every_system_is_resized_and_restored_under_load() {
    for_each_parallel(&["raft-kv chat queue", "store", "files"].map(str::to_owned), |systems| {
        let line = format!("python3 '{DRILL}' --bin '{SQUALL}' {systems}");
        assert!(run_shell_command(&line, &Shell::new().path("")));
    });
}

#[test]
#[ignore = "needs curl"]
fn documented_commands_work() {
    let page = include_str!("../../../docs/operations.md");
    let blocks = page.split("```sh\n").skip(1).map(|rest| rest.split_once("```").unwrap().0);
    let mut script: String = blocks.collect();
    for port in [7000, 7100, 9100].into_iter().flat_map(|base| base + 1..=base + 5) {
        script = script.replace(&format!(":{port}"), &format!(":'{}'", free_port()));
    }
    let (shell, dir) = (Shell::new(), Path::new(SQUALL).parent().unwrap().display());
    let prelude = format!("PATH='{dir}':$PATH\ntrap 'kill $(jobs -p) || true' EXIT\n");
    fs::write(shell.path("walkthrough.sh"), prelude + &script).unwrap();
    assert!(run_shell_command("timeout 300 bash -ex walkthrough.sh", &shell.path("")));
}

#[test]
fn a_damaged_backup_restores_nothing() {
    let cluster = Cluster::new_started(1);
    cluster.call(0, &[b"SET", b"key", b"value"]);
    let shell = &cluster.shell;
    shell.run(&format!("backup whole --at {}", cluster.members[0].peers)).assert_code(0);
    let whole = fs::read(shell.path("whole")).unwrap();
    let mut flipped = whole.clone();
    flipped[whole.len() / 2] ^= 1;
    for damaged in [&flipped[..], &whole[..whole.len() - 1], &whole[..whole.len() / 2]] {
        fs::write(shell.path("damaged"), damaged).unwrap();
        shell.run("restore damaged --data new").assert_code(65);
        let files = fs::read_dir(shell.path("new/n1")).unwrap();
        assert!(files.map(|file| file.unwrap().file_name()).eq(["RESTORING"]));
    }
    shell.run("restore whole --data new").assert_code(0);
    shell.run(&format!("backup other --at {}", cluster.members[0].peers)).assert_code(0);
    let again = shell.run("restore other --data new");
    assert!(again.stderr.contains("not empty"), "{again:#?}");
}

#[test]
#[ignore = "needs curl"]
fn waiting_tasks_are_listed_in_pages() {
    let mut cluster = Cluster::for_system("queue", 1);
    cluster.start(0, "");
    let (address, dir) = (cluster.members[0].clients, cluster.shell.path(""));
    let curl = |rest: &str| run_shell_command(&format!("curl -sf -o body {address}{rest}"), &dir);
    wait_until("the queue answers", || curl("/pending"));
    for payload in ["a", "b", "c"] {
        assert!(curl(&format!("/task -d '{{\"type\": \"t\", \"payload\": \"{payload}\"}}'")));
    }
    assert!(curl("/dequeue -d '{\"workerId\": \"w\"}'"));
    let payloads = |query: &str| -> Vec<Value> {
        assert!(curl(&format!("/pending{query}")));
        let list: Value = serde_json::from_str(&cluster.shell.read("body")).unwrap();
        list["tasks"].as_array().unwrap().iter().map(|task| task["payload"].clone()).collect()
    };
    assert_eq!(payloads(""), ["b", "c"]);
    assert_eq!(payloads("?limit=1"), ["b"]);
    assert_eq!(payloads("?after=2"), ["c"]);
    wait_until("the oldest task ages", || {
        curl("/metrics") && !cluster.shell.read("body").contains("oldest_ready_age_seconds 0\n")
    });
    assert!(cluster.shell.read("body").contains("\nsquall_queue_oldest_ready_age_seconds "));
}

#[test]
fn a_recovery_stops_waiting_for_a_member_that_is_removed() {
    let mut cluster = Cluster::new_started(5);
    // A member that has answered has joined the cluster.
    (0..5).for_each(|at| drop(cluster.call(at, &[b"SET", b"key", b"value"])));
    cluster.kill(3);
    cluster.kill(4);
    fs::remove_dir_all(cluster.data_dir(4)).unwrap();
    cluster.start(4, "--recover n4");
    let at = cluster.members[0].peers;
    let list = || cluster.shell.run(&format!("member list --at {at}")).stdout;
    wait_until("n4 waits for n3", || list().contains("recovering"));
    cluster.shell.run(&format!("member remove n3 --at {at}")).assert_code(0);
    assert_eq!(cluster.call(4, &[b"GET", b"key"]), cluster.call(0, &[b"GET", b"key"]));
    wait_until("n4 has recovered", || !list().contains("recovering"));
}

/// Replaces a value in a snapshot backup with one of the same length, and corrects the checksum.
fn replace_in_backup(backup: &mut [u8], from: &[u8], to: &[u8]) {
    let mut rest = &mut backup[b"squall backup 1\n".len()..];
    while let Some((head, tail)) = rest.split_first_chunk_mut::<9>() {
        let length = u32::from_le_bytes(head[1..5].try_into().unwrap());
        let (payload, next) = tail.split_at_mut(length as usize);
        if let Some(at) = payload.windows(from.len()).position(|bytes| bytes == from) {
            payload[at..at + to.len()].copy_from_slice(to);
            let checksum = crc32c::crc32c_append(crc32c::crc32c(&head[..1]), payload);
            head[5..].copy_from_slice(&checksum.to_le_bytes());
        }
        rest = next;
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn a_diverged_member_stops_serving() {
    let mut cluster = Cluster::new_started(3);
    cluster.call(0, &[b"SET", b"key", b"the right value"]);
    cluster.shell.run(&format!("backup right --at {}", cluster.members[0].peers)).assert_code(0);
    (0..3).for_each(|at| cluster.kill(at));

    let mut backup = fs::read(cluster.shell.path("right")).unwrap();
    replace_in_backup(&mut backup, b"the right value", b"the wrong value");
    fs::write(cluster.shell.path("wrong"), backup).unwrap();
    for (at, file) in ["right", "right", "wrong"].into_iter().enumerate() {
        let restore = format!("restore {file} --data new --members n0,n1,n2 --me n{at}");
        cluster.shell.run(&restore).assert_code(0);
        cluster.start(at, "--data new");
    }

    let mut diverged = cluster.members[2].child.take().unwrap();
    wait_until("it exits", || diverged.try_wait().unwrap().is_some());
    assert_refused(&cluster.start_expecting_failure(2, "--data new"), 78, "differs from that of");
    let value = RedisReply::Value(Some(b"the right value".to_vec()));
    assert_eq!(cluster.call(0, &[b"GET", b"key"]), value);
}
