//! A member that has run before does not start without its data.

use std::fs;

use squall_harness::{free_address, wait_until};
use squall_raft_kv::client::RedisReply;

use crate::members::Cluster;
use crate::robustness::{assert_refused, run_until_exit};

/// Returns a stopped cluster that has stored one key.
fn stopped_cluster(count: usize) -> Cluster {
    let mut cluster = Cluster::new_started(count);
    (0..count).for_each(|at| drop(cluster.call(at, &[b"SET", b"key", b"precious"])));
    (0..count).for_each(|at| cluster.kill(at));
    cluster
}

fn read_key(cluster: &Cluster) -> Option<Vec<u8>> {
    let RedisReply::Value(value) = cluster.call(0, &[b"GET", b"key"]) else { panic!("no value") };
    value
}

#[test]
fn a_start_from_another_directory_is_refused() {
    let mut cluster = stopped_cluster(1);
    let elsewhere = cluster.shell.path("elsewhere");
    fs::create_dir(&elsewhere).unwrap();

    let line = cluster.command_line(0, "");
    let mut command = cluster.shell.command(&line);
    command.current_dir(&elsewhere);
    let refused = run_until_exit(&line, command);
    assert_refused(&refused, 78, "elsewhere/raft-kv/n0");
    assert_eq!(fs::read_dir(&elsewhere).unwrap().count(), 0);

    // The message has the flag that leads back to the data.
    let (_, rest) = refused.stderr.split_once("pass --data ").unwrap();
    let data = rest.split_once(". To start").unwrap().0;
    let mut command = cluster.shell.command(&cluster.command_line(0, &format!("--data {data}")));
    command.current_dir(&elsewhere);
    cluster.start_with_command(0, command);
    assert_eq!(read_key(&cluster), Some(b"precious".to_vec()));
}

#[test]
fn no_member_starts_while_the_volume_of_all_is_missing() {
    let mut cluster = stopped_cluster(3);
    let (data, unmounted) = (cluster.shell.path("raft-kv"), cluster.shell.path("unmounted"));
    fs::rename(&data, &unmounted).unwrap();
    for at in 0..3 {
        let refused = cluster.start_expecting_failure(at, "");
        assert_refused(&refused, 78, &format!("raft-kv/n{at} before"));
    }

    fs::rename(&unmounted, &data).unwrap();
    (0..3).for_each(|at| cluster.start(at, ""));
    assert_eq!(read_key(&cluster), Some(b"precious".to_vec()));
}

#[test]
fn a_wiped_founder_starts_a_second_cluster_only_on_request() {
    let mut cluster = Cluster::new_started(1);
    cluster.wait_until_all_serve();
    let add = format!("member add n1={} --at {}", free_address(), cluster.members[0].peers);
    cluster.shell.run(&add).assert_code(0);
    cluster.kill(0);
    fs::remove_dir_all(cluster.data_dir(0)).unwrap();
    assert_refused(&cluster.start_expecting_failure(0, ""), 78, "--new-cluster");

    // A failed recovery leaves files behind, but no data.
    assert_refused(&cluster.start_expecting_failure(0, "--recover n0"), 78, "nothing to recover");
    assert_refused(&cluster.start_expecting_failure(0, ""), 78, "--new-cluster");

    cluster.start(0, "--new-cluster");
    assert_eq!(read_key(&cluster), None);
}

#[test]
fn a_sole_member_starts_over_if_it_was_deleted_but_not_if_its_volume_is_missing() {
    let mut cluster = stopped_cluster(1);
    let (data, unmounted) = (cluster.shell.path("raft-kv"), cluster.shell.path("unmounted"));
    fs::rename(&data, &unmounted).unwrap();
    fs::create_dir(&data).unwrap();
    assert_refused(&cluster.start_expecting_failure(0, ""), 78, "mount it");

    fs::rename(&unmounted, &data).unwrap();
    fs::remove_dir_all(cluster.data_dir(0)).unwrap();
    cluster.start_logged(0, cluster.shell.command(&cluster.command_line(0, "")));
    wait_until("the report", || cluster.read_log(0).contains("starting empty"));
    assert_eq!(read_key(&cluster), None);
}

#[test]
fn a_first_start_reports_that_it_has_no_data() {
    let mut cluster = Cluster::new(1);
    cluster.start_logged(0, cluster.shell.command(&cluster.command_line(0, "")));
    wait_until("the report", || cluster.read_log(0).contains("raft-kv/n0 had no data"));
}
