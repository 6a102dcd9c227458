//! Keys expire while their cluster is down, and never early.

mod machines;

use std::collections::BTreeMap;

use squall_harness::quick_or_thorough;
use squall_node::Random;
use squall_raft_kv::message::Command;
use squall_raft_kv::operations::{Change, Expiry};

use self::machines::{Machines, TICK_MS};

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;

fn set(key: &str, ttl_ms: i64) -> Command {
    let expiry = Expiry::After { ms: ttl_ms.cast_unsigned(), unix_ms: 0 };
    let (key, value) = (key.into(), b"v".to_vec());
    Command::Change(Change::Set { key, value, only_if: None, expiry, gives_old: false })
}

/// Stores one key for a minute and one for two hours, and lets `outage` take an hour. Returns how
/// late the second key is, after checking that the first read already misses the first.
fn lateness_after(outage: impl FnOnce(&mut Machines)) -> i64 {
    let mut cluster = Machines::start();
    cluster.call(0, &Command::Get(b"short".into()));
    let deadline_ms = cluster.true_ms + 2 * HOUR_MS;
    cluster.call(0, &set("long", 2 * HOUR_MS));
    cluster.call(0, &set("short", MINUTE_MS));
    cluster.run_for(5_000);

    outage(&mut cluster);
    assert_eq!(cluster.call(0, &Command::Get(b"short".into())), Command::Value(None));

    let asked_ms = cluster.true_ms;
    let ttl = Command::Change(Change::Ttl { key: b"long".into(), in_ms: true });
    let Command::Number(left_ms) = cluster.call(0, &ttl) else { panic!("a TTL is a number") };
    asked_ms + left_ms - deadline_ms
}

/// Takes all members down for an hour, sets their wall clocks, and starts those in `started`.
fn outage(
    stop: fn(&mut Machines, usize),
    wall_errors_ms: [i64; 3],
    started: &[usize],
) -> impl FnOnce(&mut Machines) {
    move |cluster| {
        (0..3).for_each(|at| stop(cluster, at));
        cluster.run_for(HOUR_MS);
        for (machine, error_ms) in cluster.machines.iter_mut().zip(wall_errors_ms) {
            machine.wall_error_ms = error_ms;
        }
        started.iter().for_each(|at| cluster.restart(*at));
    }
}

#[track_caller]
fn assert_on_time(outage: impl FnOnce(&mut Machines)) {
    let lateness_ms = lateness_after(outage);
    assert!((0..1_000).contains(&lateness_ms), "{lateness_ms} ms late");
}

#[test]
fn a_restart_counts_the_outage_whatever_the_wall_clocks_show() {
    for wall_errors_ms in [[0; 3], [DAY_MS; 3], [-DAY_MS; 3]] {
        assert_on_time(outage(Machines::kill, wall_errors_ms, &[0, 1, 2]));
    }
}

#[test]
fn a_reboot_counts_the_outage_although_one_wall_clock_is_wrong() {
    for wrong in 0..3 {
        for error_ms in [DAY_MS, -DAY_MS] {
            let wall_errors_ms = [0, 1, 2].map(|at| if at == wrong { error_ms } else { 0 });
            assert_on_time(outage(Machines::reboot, wall_errors_ms, &[0, 1, 2]));
        }
    }
}

#[test]
fn of_two_rebooted_members_the_one_that_is_a_day_ahead_is_not_believed() {
    for wall_errors_ms in [[DAY_MS, 0, 0], [0, DAY_MS, 0]] {
        assert_on_time(outage(Machines::reboot, wall_errors_ms, &[0, 1]));
    }
}

#[test]
fn keys_expire_while_a_laptop_sleeps() {
    assert_on_time(|cluster| {
        cluster.machines.iter_mut().for_each(|machine| machine.is_asleep = true);
        cluster.run_for(HOUR_MS);
        cluster.machines.iter_mut().for_each(|machine| machine.is_asleep = false);
        cluster.exchange_clocks();
    });
}

#[test]
fn no_readings_are_logged_while_a_member_is_older() {
    let mut cluster = Machines::start();
    cluster.level = 4;
    cluster.call(0, &set("short", MINUTE_MS));
    outage(Machines::kill, [0; 3], &[0, 1, 2])(&mut cluster);
    let read = cluster.call(0, &Command::Get(b"short".into()));
    assert_eq!(read, Command::Value(Some(b"v".into())));
}

/// Members stop, sleep and reboot at random, messages are slow, and one wall clock jumps.
#[test]
fn no_key_expires_early_under_random_faults() {
    let mut expired_count = 0;
    for seed in 0..quick_or_thorough(3, 60) {
        let mut random = Random::new(seed);
        let mut cluster = Machines::start();
        // The earliest deadlines of the keys of open writes, of stored keys, and of open reads.
        let mut writes = BTreeMap::new();
        let mut deadlines_ms: Vec<(String, i64)> = Vec::new();
        let mut reads = BTreeMap::new();

        for step in 0..3_000 {
            inject_fault(&mut cluster, &mut random);
            let at = usize::try_from(random.below(3)).expect("it is small");
            if cluster.is_running(at) && step % 4 == 0 {
                let (key, ttl_ms) = (format!("k{step}"), random.below(3_000).cast_signed() + 1);
                writes.insert(cluster.send(at, set(&key, ttl_ms)), (key, cluster.true_ms + ttl_ms));
            } else if cluster.is_running(at) {
                // The key that is due next would be the first to show a clock that is ahead.
                let next = deadlines_ms.iter().filter(|(_, due_ms)| *due_ms > cluster.true_ms);
                let next = next.min_by_key(|(_, due_ms)| *due_ms);
                if let Some((key, due_ms)) = next {
                    reads.insert(cluster.send(at, Command::Get(key.clone().into())), *due_ms);
                } else if let Some((key, due_ms)) = deadlines_ms.first() {
                    reads.insert(cluster.send(at, Command::Get(key.clone().into())), *due_ms);
                }
            }
            cluster.run_for(TICK_MS);

            for (number, response) in cluster.responses.drain(..) {
                deadlines_ms.extend(writes.remove(&number));
                if let (Some(due_ms), Command::Value(None)) = (reads.remove(&number), response) {
                    let early_ms = due_ms - cluster.true_ms;
                    assert!(early_ms <= 0, "seed {seed}: a key expired {early_ms} ms early");
                    expired_count += 1;
                }
            }
        }
    }
    assert!(expired_count > 0, "no read found an expired key");
}

fn inject_fault(cluster: &mut Machines, random: &mut Random) {
    let at = usize::try_from(random.below(3)).expect("it is small");
    match random.below(600) {
        0 => cluster.kill(at),
        1 => cluster.reboot(at),
        2 => cluster.machines[at].is_asleep = true,
        3 => cluster.machines[0].wall_error_ms = (random.below(3).cast_signed() - 1) * DAY_MS,
        4 => {
            cluster.latency_ms =
                [0, 0, 60, 150][usize::try_from(random.below(4)).expect("it is small")];
        }
        5 => {
            (0..3).for_each(|at| cluster.reboot(at));
            cluster.run_for(random.below(1_500).cast_signed());
        }
        6..20 if cluster.machines[at].is_asleep => cluster.machines[at].is_asleep = false,
        6..40 if !cluster.is_running(at) => cluster.restart(at),
        _ => return,
    }
    cluster.exchange_clocks();
}
