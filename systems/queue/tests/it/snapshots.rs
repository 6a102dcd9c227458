//! Snapshots, and property tests with random commands.

use std::collections::BTreeMap;

use proptest::prelude::*;
use squall_node::{Bytes, Wire};
use squall_queue::{Command, LeaseHolder, Put, Query, Queue, QueueResponse, Retry, Status};
use squall_replica::{SnapshotSource, State};

use crate::client::{TestQueue, put_request, reserve_request};

/// Returns a copy of `queue`, restored from a snapshot.
pub(crate) fn snapshot_round_trip(queue: &Queue) -> Queue {
    let mut pieces = Vec::new();
    Queue::snapshot(&queue.view(), &mut |piece| pieces.push(Bytes::from(piece)));
    let mut pieces = pieces.into_iter();
    Queue::restore(&mut SnapshotSource::new(&mut || pieces.next())).expect("its own snapshot")
}

fn any_command() -> impl Strategy<Value = Command> {
    let id = 1..12_u64;
    let by = prop_oneof![
        Just(LeaseHolder::Anyone),
        Just(LeaseHolder::Connection),
        (0..60_u64).prop_map(LeaseHolder::Token)
    ];
    let tube = prop_oneof![Just("t".to_owned()), Just("u".to_owned())];
    let retry = Retry { attempts_max: 2, backoff_ms: 3, backoff_max_ms: 9 };
    let new = (tube.clone(), 0..3_u32, 0..20_u64, 0..4_u64).prop_map(
        move |(tube, priority, delay_ms, key)| {
            let key = if key == 0 { String::new() } else { key.to_string() };
            let lease_ms = 5 + u64::from(priority) * 700;
            let put = Put { tube, priority, delay_ms, lease_ms, key, retry, ..put_request("x") };
            Command::Put(Box::new(put))
        },
    );
    let reserve = any::<bool>().prop_map(|is_named| {
        let mut wanted = reserve_request("w");
        wanted.worker = wanted.worker.filter(|_| is_named);
        wanted.tubes.push("u".to_owned());
        Command::Reserve(wanted)
    });
    prop_oneof![
        3 => new,
        3 => reserve,
        1 => id.clone().prop_map(|id| Command::ReserveJob { id }),
        1 => (id.clone(), by.clone()).prop_map(|(id, by)| Command::Delete { id, by }),
        1 => (id.clone(), by.clone())
            .prop_map(|(id, by)| Command::Complete { id, by, result: [].into() }),
        1 => (id.clone(), by.clone())
            .prop_map(|(id, by)| Command::Fail { id, by, error: String::new() }),
        1 => (id.clone(), by.clone(), 0..9_u64)
            .prop_map(|(id, by, delay_ms)| Command::Release { id, by, priority: 1, delay_ms }),
        1 => (id.clone(), by.clone()).prop_map(|(id, by)| Command::Bury { id, by, priority: 1 }),
        1 => (id.clone(), by).prop_map(|(id, by)| Command::Touch { id, by }),
        1 => (tube.clone(), 0..3_u64).prop_map(|(tube, most)| Command::Kick { tube, most }),
        1 => id.prop_map(|id| Command::KickJob { id }),
        1 => (tube, 0..9_u64)
            .prop_map(|(tube, pause_ms)| Command::Pause { tube, pause_ms, is_used: true }),
    ]
}

#[test]
fn empty_queue_survives_a_snapshot() {
    assert_eq!(snapshot_round_trip(&Queue::default()).digest(), Queue::default().digest());
}

#[test]
fn tokens_after_a_restore_exceed_the_time_and_stay_exact_in_json() {
    for unix_us in [1_800_000_000_000_000, u64::MAX] {
        let mut clock = TestQueue::default();
        clock.put(put_request("x"));
        let at = clock.next_apply_context();
        clock.queue.on_backup_restored(at, unix_us);
        // A second restore, on a machine whose clock is behind.
        clock.queue.on_backup_restored(at, 5);
        clock.queue = snapshot_round_trip(&clock.queue);
        let token = clock.reserve("w").unwrap().token;
        assert!((1_800_000_000_000_000..1 << 53).contains(&token), "{token}");
    }
}

#[test]
fn ids_after_a_restore_exceed_the_time_and_stay_exact_in_json() {
    for unix_us in [1_800_000_000_000_000, u64::MAX] {
        let mut clock = TestQueue::default();
        let at = clock.next_apply_context();
        // The entry of an earlier release does no more than this, and must number jobs as it did.
        clock.queue.on_backup_restored(at, unix_us);
        assert_eq!(clock.put(put_request("x")), 1);

        clock.queue.skip_issued_ids(unix_us);
        clock.queue.skip_issued_ids(5);
        let ids: Vec<_> = (0..100).map(|_| clock.put(put_request("x"))).collect();
        clock.queue = snapshot_round_trip(&clock.queue);
        for id in ids {
            assert!((1_800_000_000_000_000..1 << 53).contains(&id), "{id}");
            assert!(clock.job(id).is_some());
        }
    }
}

/// Counts the jobs in each status by looking them up one by one.
fn count_by_status(clock: &TestQueue) -> BTreeMap<Status, u64> {
    let mut counts = BTreeMap::new();
    for job in (1..500).filter_map(|id| clock.job(id)) {
        *counts.entry(job.status).or_default() += 1;
    }
    counts
}

proptest! {
    #[test]
    fn snapshot_preserves_the_whole_state(
        steps in prop::collection::vec((any_command(), 0..3_usize, 0..8_u64), 1..120),
        rest in prop::collection::vec((any_command(), 0..3_usize, 0..8_u64), 1..40),
    ) {
        let mut clock = TestQueue::default();
        let clients = ["a", "b", "c"];
        for (command, who, pause) in steps {
            clock.advance_time(pause);
            clock.apply(clients[who], command).ok();
        }
        let Ok(QueueResponse::Tube(all)) = Queue::query(&clock.queue, &Query::Total) else {
            panic!("no figures")
        };
        let counts = count_by_status(&clock);
        let count = |status| counts.get(&status).copied().unwrap_or(0);
        let figures = [all.ready, all.delayed, all.reserved, all.buried];
        let statuses = [Status::Ready, Status::Delayed, Status::Reserved, Status::Buried];
        prop_assert_eq!(figures, statuses.map(count));
        let queue = snapshot_round_trip(&clock.queue);
        prop_assert_eq!(queue.digest(), clock.queue.digest());
        // The restored queue must behave identically from here on.
        let mut other = TestQueue { queue, index: clock.index, now_ms: clock.now_ms };
        for (command, who, pause) in rest {
            clock.advance_time(pause);
            other.advance_time(pause);
            let answer = clock.apply(clients[who], command.clone());
            prop_assert_eq!(answer, other.apply(clients[who], command));
        }
        prop_assert_eq!(other.queue.digest(), clock.queue.digest());
    }

    #[test]
    fn commands_round_trip(command in any_command()) {
        let mut bytes = Vec::new();
        command.encode(&mut bytes);
        let read = Command::decode(command.name(), command.form(), &bytes);
        prop_assert_eq!(read, Ok(command));
    }

    #[test]
    fn decoding_arbitrary_bytes_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..80)) {
        Command::decode("", squall_node::Form::Binary, &bytes).ok();
        QueueResponse::decode("", squall_node::Form::Binary, &bytes).ok();
    }
}

#[test]
fn view_is_unaffected_by_later_commands() {
    let mut clock = TestQueue::default();
    for _ in 0..10_000 {
        clock
            .queue
            .apply(
                squall_replica::ApplyContext { index: squall_raft::Index(1), time_ms: 0 },
                &Command::Put(Box::new(put_request("a"))),
            )
            .expect("it is put");
    }
    let view = clock.queue.view();
    let before = view.digest();
    while clock
        .queue
        .apply(
            squall_replica::ApplyContext { index: squall_raft::Index(2), time_ms: 0 },
            &Command::Reserve(reserve_request("w")),
        )
        .is_ok()
    {}
    assert_eq!(view.digest(), before);
    assert_ne!(clock.queue.digest(), before);
}
