//! Keys and schedules count the time during which real members were down. Leases do not.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use serde_json::{Value, json};
use squall_harness::{TIMEOUT, wait_until};
use squall_queue::client::Client;
use squall_raft_kv::client::RedisReply;

use crate::members::Cluster;
use crate::store::try_call;

const HOUR_MS: u64 = 3_600_000;
/// The lifetime of what must end during an outage, and an outage that is long enough for that.
const SHORT_MS: u64 = 1_500;
const OUTAGE: Duration = Duration::from_millis(2_500);

fn unix_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis().try_into().unwrap()
}

fn call(cluster: &Cluster, at: usize, line: &str) -> RedisReply {
    cluster.call(at, &line.split(' ').map(str::as_bytes).collect::<Vec<_>>())
}

/// Repeats a request to the queue until it is served.
fn request(cluster: &Cluster, at: usize, path: &str, body: Option<Value>) -> Value {
    let mut client = Client::new(vec![format!("http://{}", cluster.members[at].clients)]);
    let mut reply = None;
    wait_until("a response", || {
        reply = client.request(path, body.as_ref(), TIMEOUT).ok();
        reply.as_ref().is_some_and(|reply| reply.status < 500)
    });
    reply.unwrap().body
}

fn stop_for_a_while(cluster: &mut Cluster) {
    (0..cluster.members.len()).for_each(|at| cluster.kill(at));
    let stopped = Instant::now();
    wait_until("the end of the outage", || stopped.elapsed() >= OUTAGE);
}

/// Writes keys through each member, and checks them after `restart`.
fn assert_keys_end_on_time(cluster: &mut Cluster, restart: impl FnOnce(&mut Cluster)) {
    let members = 0..cluster.members.len();
    members.clone().for_each(|at| drop(call(cluster, at, "DEL warm-up")));
    let deadline_ms = unix_ms() + HOUR_MS;
    for at in members.clone() {
        call(cluster, at, &format!("SET lock-{at} ada PX {HOUR_MS}"));
        call(cluster, at, &format!("SET offer-{at} ada PXAT {deadline_ms}"));
    }
    call(cluster, 0, &format!("SET link ada PX {SHORT_MS}"));

    stop_for_a_while(cluster);
    restart(cluster);

    assert_eq!(call(cluster, 0, "GET link"), RedisReply::Value(None));
    for key in members.flat_map(|at| [format!("lock-{at}"), format!("offer-{at}")]) {
        let RedisReply::Number(left_ms) = call(cluster, 0, &format!("PTTL {key}")) else {
            panic!("a TTL is a number")
        };
        let early_ms = (deadline_ms - unix_ms()).cast_signed() - left_ms;
        assert!(early_ms < 50, "{key} ends {early_ms} ms early");
    }
}

/// Leases a task and schedules two through the last member, and checks them after `restart`.
fn assert_schedules_end_on_time(cluster: &mut Cluster, restart: impl FnOnce(&mut Cluster)) {
    let last = cluster.members.len() - 1;
    request(cluster, last, "/stats", None);
    let add = |kind: &str, execute_at: u64| {
        let task = json!({ "type": kind, "payload": 1, "executeAt": execute_at });
        let id = request(cluster, last, "/task", Some(task))["taskId"].take();
        format!("/task/{}", id.as_str().unwrap())
    };
    let deadline_ms = unix_ms() + HOUR_MS;
    let leased = add("leased", unix_ms());
    let later = add("later", deadline_ms);
    let worker = json!({ "workerId": "w", "leaseMs": HOUR_MS, "waitMs": 10_000 });
    let mut lease = request(cluster, last, "/dequeue", Some(worker))["lease"].take();
    let soon = add("soon", unix_ms() + SHORT_MS);

    stop_for_a_while(cluster);
    restart(cluster);

    // A write brings the queue's time up to date.
    request(cluster, 0, "/pending", None);
    assert_eq!(request(cluster, 0, &soon, None)["executeAt"], Value::Null);
    let execute_at = request(cluster, 0, &later, None)["executeAt"].as_u64().unwrap();
    assert!(execute_at + 50 > deadline_ms, "the task is {} ms early", deadline_ms - execute_at);

    let mut now = request(cluster, 0, &leased, None)["lease"].take();
    let [before_ms, after_ms] = [&mut lease, &mut now].map(|lease| lease["expiresAt"].take());
    assert_eq!(now, lease);
    let extension_ms = after_ms.as_i64().unwrap() - before_ms.as_i64().unwrap();
    assert!(extension_ms > 0, "the lease counted the outage: {extension_ms} ms");
}

fn started(system: &'static str, count: usize) -> Cluster {
    let mut cluster = Cluster::for_system(system, count);
    (0..count).for_each(|at| cluster.start(at, ""));
    cluster
}

#[test]
fn a_key_is_gone_if_its_lifetime_ended_while_the_store_was_down() {
    assert_keys_end_on_time(&mut started("raft-kv", 1), |cluster| cluster.start(0, ""));
}

#[test]
fn a_schedule_counts_an_outage_and_a_lease_does_not() {
    assert_schedules_end_on_time(&mut started("queue", 1), |cluster| cluster.start(0, ""));
}

#[test]
fn a_schedule_counts_the_time_between_a_backup_and_its_restore() {
    assert_schedules_end_on_time(&mut started("queue", 1), |cluster| {
        cluster.shell.run("backup queue.backup --data queue/n0").assert_code(0);
        cluster.shell.run("restore queue.backup --data restored --members n0").assert_code(0);
        cluster.start(0, "--data restored");
    });
}

#[test]
fn a_member_that_has_heard_from_no_other_does_not_trust_its_clock() {
    let mut cluster = Cluster::new(3);
    cluster.start(0, "");
    cluster.call(0, &[b"PING"]);
    let reply = try_call(&cluster, 0, &[b"PEXPIREAT", b"lock", b"1"]).unwrap();
    assert!(matches!(&reply, RedisReply::Error(text) if text.contains("its clock")), "{reply:?}");
}

/// Starts all members on a machine with this boot ID. The clock of `ahead` is a day ahead.
fn start_on_machine(cluster: &mut Cluster, boot_id: &str, ahead: Option<usize>) {
    let directories = fs::read_dir("/usr/lib").unwrap().map(|entry| entry.unwrap().path());
    let mut libraries = directories.map(|directory| directory.join("faketime/libfaketimeMT.so.1"));
    let library = libraries.find(|library| library.exists()).expect("libfaketime is installed");
    fs::write(cluster.shell.path(boot_id), boot_id).unwrap();

    for at in 0..cluster.members.len() {
        let member = cluster.shell.command(&cluster.command_line(at, ""));
        let script = r#"mount --bind "$0" /proc/sys/kernel/random/boot_id && exec env "$@""#;
        let mut command = Command::new("unshare");
        command.args(["--user", "--map-root-user", "--mount", "sh", "-c", script, boot_id]);
        if ahead == Some(at) {
            command.arg(format!("LD_PRELOAD={}", library.display()));
            command.args(["FAKETIME=+1d", "FAKETIME_DONT_FAKE_MONOTONIC=1"]);
        }
        command.arg(member.get_program()).args(member.get_args());
        command.envs(member.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.current_dir(cluster.shell.path(""));
        cluster.start_with_command(at, command);
    }
}

#[test]
#[ignore = "needs libfaketime and user namespaces"]
fn a_member_whose_clock_is_a_day_ahead_ends_no_key_lock_or_lease_early() {
    // The clock is wrong from the start, or only after a restart or a reboot of all members.
    let scenarios = [(Some(2), "first"), (None, "first"), (Some(2), "second"), (None, "second")];
    for system in ["raft-kv", "store", "queue"] {
        for (ahead, next_boot) in scenarios {
            println!("{system}: {ahead:?} is ahead at first, then the {next_boot} boot");
            let mut cluster = Cluster::for_system(system, 3);
            start_on_machine(&mut cluster, "first", ahead);
            let restart = |cluster: &mut Cluster| start_on_machine(cluster, next_boot, Some(2));
            if system == "queue" {
                assert_schedules_end_on_time(&mut cluster, restart);
            } else {
                assert_keys_end_on_time(&mut cluster, restart);
            }
        }
    }
}
