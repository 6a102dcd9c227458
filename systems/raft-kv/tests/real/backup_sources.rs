//! Tests that a backup of Redis fails if the server lacks keys, or could lose some meanwhile.

use std::io::{self, ErrorKind, Write};

use squall_harness::{TIMEOUT, free_port, wait_until};
use squall_raft_kv::backup::Target;
use squall_raft_kv::client::{Client, RedisReply};

use crate::redis_server::RedisServer;

/// Enough keys for several pages of a scan.
const KEYS: u64 = 1_000;
/// The hash tag `{a}` belongs to this slot, which the second node of a test's cluster owns.
const SLOT: u16 = 15_495;

/// Discards a backup, and runs an action when its first key arrives.
struct Interruption<F>(Option<F>);

impl<F: FnOnce()> Write for Interruption<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(action) = self.0.take() {
            action();
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[track_caller]
fn run(server: &RedisServer, line: &str) -> String {
    let words: Vec<_> = line.split(' ').map(str::as_bytes).collect();
    match Client::connect(server.address, TIMEOUT).unwrap().call(&words).unwrap() {
        RedisReply::Error(text) => panic!("{line}: {text}"),
        RedisReply::Value(bytes) => String::from_utf8(bytes.unwrap_or_default()).unwrap(),
        reply => format!("{reply:?}"),
    }
}

fn target(server: &RedisServer) -> Target {
    Target::new("127.0.0.1", server.address.port(), None)
}

#[track_caller]
fn assert_refused(server: &RedisServer, reason: &str, meanwhile: impl FnOnce()) {
    let error = target(server).save(&mut Interruption(Some(meanwhile))).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ResourceBusy, "{error}");
    assert!(error.to_string().contains(reason), "{error}");
}

fn start_primary() -> RedisServer {
    let primary = RedisServer::start_with("--repl-diskless-sync-delay 0");
    run(&primary, &format!("DEBUG POPULATE {KEYS}"));
    primary
}

fn start_replica(primary: &RedisServer) -> RedisServer {
    let port = primary.address.port();
    let replica = RedisServer::start_with(&format!("--replicaof 127.0.0.1 {port}"));
    wait_for_link(&replica, "up");
    replica
}

fn wait_for_link(replica: &RedisServer, status: &str) {
    let line = format!("master_link_status:{status}");
    wait_until(&line, || run(replica, "INFO").contains(&line));
}

/// Starts two nodes with half of the slots each, and with one key each.
fn start_cluster() -> [RedisServer; 2] {
    let bus_ports = [free_port(), free_port()];
    let nodes = bus_ports.map(|port| {
        let flags = "--cluster-enabled yes --cluster-require-full-coverage no";
        RedisServer::start_with(&format!("{flags} --cluster-port {port}"))
    });
    run(&nodes[0], "CLUSTER ADDSLOTSRANGE 0 8191");
    run(&nodes[1], "CLUSTER ADDSLOTSRANGE 8192 16383");
    run(&nodes[0], &format!("CLUSTER MEET 127.0.0.1 {} {}", nodes[1].address.port(), bus_ports[1]));
    for (node, key) in nodes.iter().zip(["{b}", "{a}"]) {
        wait_until("the cluster forms", || {
            let info = run(node, "CLUSTER INFO");
            info.contains("cluster_state:ok") && info.contains("cluster_slots_ok:16384")
        });
        run(node, &format!("SET {key} value"));
    }
    nodes
}

/// Moves the key of [`SLOT`], and leaves the migration open.
fn begin_migration([to, from]: &[RedisServer; 2]) {
    run(to, &format!("CLUSTER SETSLOT {SLOT} IMPORTING {}", run(from, "CLUSTER MYID")));
    run(from, &format!("CLUSTER SETSLOT {SLOT} MIGRATING {}", run(to, "CLUSTER MYID")));
    run(from, &format!("MIGRATE 127.0.0.1 {} {{a}} 0 60000", to.address.port()));
}

#[test]
#[ignore = "needs redis-server"]
fn a_replica_is_exported_only_while_it_has_a_link() {
    let primary = start_primary();
    let replica = start_replica(&primary);
    assert_eq!(target(&replica).save(&mut io::sink()).unwrap(), KEYS);

    assert_refused(&replica, "without a link", || {
        drop(primary);
        wait_for_link(&replica, "down");
    });
    assert_refused(&replica, "without a link", || panic!("a key was read"));
    let (count, problems) = target(&replica).save_incomplete(&mut io::sink()).unwrap();
    assert!(count == KEYS && problems[0].contains("without a link"), "{count}, {problems:?}");

    // Accounts for backups often lack the commands that show the link.
    run(&replica, "ACL SETUSER default -info");
    assert_refused(&replica, "without a link", || {});
    run(&replica, "ACL SETUSER default -role");
    assert_refused(&replica, "link is unknown", || {});
}

#[test]
#[ignore = "needs redis-server"]
fn a_primary_that_refuses_dangerous_commands_is_exported() {
    let primary = start_primary();
    run(&primary, "ACL SETUSER default -@dangerous");
    assert_eq!(target(&primary).save(&mut io::sink()).unwrap(), KEYS);
}

#[test]
#[ignore = "needs redis-server"]
fn a_full_synchronization_between_two_pages_fails_the_export() {
    let primary = start_primary();
    let replica = start_replica(&primary);
    assert_refused(&replica, "lost its link to its primary during the backup", || {
        run(&primary, "DEBUG CHANGE-REPL-ID");
        run(&replica, "CLIENT KILL TYPE master");
        wait_for_link(&replica, "up");
    });
}

#[test]
#[ignore = "needs redis-server"]
fn a_restart_without_data_fails_the_export() {
    let server = std::cell::RefCell::new(start_primary());
    let mut target = target(&server.borrow());
    let restart = || server.borrow_mut().restart();
    let error = target.save(&mut Interruption(Some(restart))).unwrap_err();
    assert!(error.to_string().contains("restarted during the backup"), "{error}");
}

#[test]
#[ignore = "needs redis-server"]
fn a_server_that_is_loading_is_refused() {
    // At a tenth of a second per key, the load outlasts the test.
    let flags = "--key-load-delay 100000 --loading-process-events-interval-bytes 1024";
    let mut server = RedisServer::start_with(&format!("{flags} --rdbcompression no"));
    run(&server, "DEBUG POPULATE 10000 key 1024");
    run(&server, "SAVE");
    server.restart();
    assert_refused(&server, "still loading", || {});
}

#[test]
#[ignore = "needs redis-server"]
fn a_cluster_is_exported_whole_unless_it_is_migrating() {
    let nodes = start_cluster();
    assert_eq!(target(&nodes[1]).save(&mut io::sink()).unwrap(), 2);

    begin_migration(&nodes);
    assert_refused(&nodes[0], &format!("is importing slot {SLOT}"), || {});
    assert_refused(&nodes[1], &format!("is migrating slot {SLOT}"), || {});
    let (count, problems) = target(&nodes[0]).save_incomplete(&mut io::sink()).unwrap();
    assert_eq!((count, problems.len()), (1, 2), "{problems:?}");
}

#[test]
#[ignore = "needs redis-server"]
fn a_slot_that_moves_to_an_exported_node_fails_the_export() {
    let nodes = start_cluster();
    assert_refused(&nodes[0], "gained or lost slots", || {
        begin_migration(&nodes);
        let owner = run(&nodes[0], "CLUSTER MYID");
        for node in &nodes {
            run(node, &format!("CLUSTER SETSLOT {SLOT} NODE {owner}"));
        }
    });
}

#[test]
#[ignore = "needs redis-server"]
fn one_shard_of_a_cluster_is_refused() {
    let flags = "--cluster-enabled yes --cluster-require-full-coverage no";
    let node = RedisServer::start_with(&format!("{flags} --cluster-port {}", free_port()));
    run(&node, "CLUSTER ADDSLOTSRANGE 0 8191");
    wait_until("the node serves", || run(&node, "CLUSTER INFO").contains("cluster_state:ok"));
    run(&node, "SET {b} value");

    assert_refused(&node, "only 8192 of its 16384 slots", || {});
    assert_eq!(target(&node).save_incomplete(&mut io::sink()).unwrap().0, 1);
}
