//! Compares the queue's batches with a sorted list, around their limits.
//! See `contributing/fast-paths.md`.

use squall_node::Random;
use squall_queue::service::{QueueService, ServiceMessage};
use squall_queue::{
    Command, KICKED_MAX, LISTED_MAX, LeaseHolder, Put, Query, Queue, QueueResponse, Reserve,
    SEARCHED_MAX, TICKED_MAX,
};
use squall_replica::{Service, State};

use crate::client::{TestQueue, owner, put_request, reserve_request};
use crate::snapshots::snapshot_round_trip;

const BATCH_ROWS: u64 = 64;
const PAGE_BYTES_MAX: usize = 4 << 20;
const DELAY_MS: u64 = 100;

/// Unlike [`TestQueue::apply`], this computes no digest, whose cost grows with the queue.
fn apply(queue: &mut TestQueue, command: &Command) -> Option<QueueResponse> {
    let at = queue.next_apply_context();
    queue.queue.apply_for(at, &owner("w"), command).ok()
}

/// Returns a queue of jobs with random priorities, and their IDs in the order of delivery. The
/// count is also the seed.
fn fill(count: u64, template: &Put) -> (TestQueue, Vec<u64>) {
    let mut random = Random::new(count);
    let mut queue = TestQueue::default();
    let mut model = Vec::new();
    for id in 1..=count {
        let priority = u32::try_from(random.below(10)).expect("it is small");
        let put = Command::Put(Box::new(Put { priority, ..template.clone() }));
        assert_eq!(apply(&mut queue, &put), Some(QueueResponse::Put { id, is_repeated: false }));
        model.push((priority, id));
    }

    model.sort_unstable();
    (queue, model.into_iter().map(|(_, id)| id).collect())
}

fn reserve_all(queue: &mut TestQueue, wanted: Reserve) -> Vec<u64> {
    let command = Command::Reserve(wanted);
    let mut ids = Vec::new();
    loop {
        // A blocked worker relies on this local check to avoid a log entry.
        let is_too_early = queue.queue.is_too_early(&owner("w"), &command);
        let response = apply(queue, &command);
        assert_eq!(is_too_early, response.is_none());

        let Some(QueueResponse::Job(job)) = response else { return ids };
        ids.push(job.id);
    }
}

#[test]
fn simultaneous_deadlines_all_expire() {
    for count in TICKED_MAX - 1..=TICKED_MAX + 1 {
        let template = Put { delay_ms: DELAY_MS, ..put_request("x") };
        let (mut queue, model) = fill(count as u64, &template);

        // First the delays end, and then the leases.
        for wait_ms in [DELAY_MS, template.lease_ms] {
            queue.advance_time(wait_ms);
            assert_eq!(reserve_all(&mut queue, reserve_request("w")), model);
        }
    }
}

#[test]
fn kicks_report_their_counts_and_skip_no_job() {
    for count in KICKED_MAX - 1..=KICKED_MAX + 1 {
        let (mut queue, model) = fill(count, &Put { delay_ms: DELAY_MS, ..put_request("x") });
        let kick = Command::Kick { tube: "t".to_owned(), most: u64::MAX };
        for kicked in [count.min(KICKED_MAX), count.saturating_sub(KICKED_MAX)] {
            assert_eq!(apply(&mut queue, &kick), Some(QueueResponse::Kicked(kicked)));
        }
        assert_eq!(reserve_all(&mut queue, reserve_request("w")), model);
    }
}

#[test]
fn a_job_of_a_rare_kind_is_found_once_it_is_near_the_front() {
    for ahead in SEARCHED_MAX - 1..=SEARCHED_MAX + 1 {
        let common = Put { kind: "common".to_owned(), ..put_request("x") };
        let (mut queue, model) = fill(ahead as u64, &common);
        let rare = queue.put(Put { kind: "rare".to_owned(), ..put_request("x") });
        let of_kind = |kind: &str| Reserve { kinds: vec![kind.to_owned()], ..reserve_request("w") };

        let mut found = reserve_all(&mut queue, of_kind("rare"));
        assert_eq!(found.is_empty(), ahead >= SEARCHED_MAX);
        assert_eq!(reserve_all(&mut queue, of_kind("common")), model);
        found.extend(reserve_all(&mut queue, of_kind("rare")));
        assert_eq!(found, [rare]);
    }
}

#[test]
fn a_full_search_finds_jobs_behind_a_backlog_of_another_kind() {
    let of_kind = |kind: &str| Put { kind: kind.to_owned(), ..put_request("x") };
    let (mut queue, _) = fill(SEARCHED_MAX as u64, &Put { priority: 0, ..of_kind("common") });
    let (old, deleted, new) =
        (queue.put(of_kind("a")), queue.put(of_kind("a")), queue.put(of_kind("b")));
    let urgent = queue.put(Put { priority: 1, ..of_kind("b") });
    queue.apply("p", Command::Delete { id: deleted, by: LeaseHolder::Connection }).unwrap();
    queue.queue = snapshot_round_trip(&queue.queue);

    let kinds = vec!["b".to_owned(), "a".to_owned()];
    let wanted = Reserve { kinds, ..reserve_request("w") }.with_full_search();
    assert_eq!(reserve_all(&mut queue, wanted), [urgent, old, new]);
}

#[test]
fn a_full_search_waits_until_all_members_support_it() {
    let wanted = Reserve { kinds: vec!["a".to_owned()], ..reserve_request("w") };
    let wait = |wanted| ServiceMessage::Wait { wanted, wait_ms: 0, held: Vec::new() };
    let mut request = wait(wanted.clone().with_full_search());
    QueueService::adapt_to_feature_level(&mut request, 4).unwrap();
    assert_eq!(request, wait(wanted));
}

#[test]
fn pages_list_every_job_once() {
    let by_count = (LISTED_MAX - 1..=LISTED_MAX + 1).map(|count| (count, 1));
    let by_size = (PAGE_BYTES_MAX - 1..=PAGE_BYTES_MAX + 1).map(|size| (3, size));
    for (count, size) in by_count.chain(by_size) {
        let (queue, _) = fill(count, &put_request(&"x".repeat(size)));
        let mut ids: Vec<u64> = Vec::new();
        loop {
            let query = Query::pending("t", ids.last().copied().unwrap_or(0), u64::MAX);
            match Queue::query(&queue.queue, &query) {
                Ok(QueueResponse::Jobs { jobs, .. }) if jobs.is_empty() => break,
                Ok(QueueResponse::Jobs { jobs, .. }) => ids.extend(jobs.iter().map(|job| job.id)),
                other => panic!("not a page: {other:?}"),
            }
        }
        assert_eq!(ids, Vec::from_iter(1..=count));
    }
}

#[test]
fn snapshots_keep_every_job_and_lease() {
    for count in [BATCH_ROWS, 2 * BATCH_ROWS].into_iter().flat_map(|it| it - 1..=it + 1) {
        let template = put_request("x");
        let (mut queue, model) = fill(count, &template);
        queue.queue = snapshot_round_trip(&queue.queue);
        assert_eq!(reserve_all(&mut queue, reserve_request("w")), model);

        queue.queue = snapshot_round_trip(&queue.queue);
        queue.advance_time(template.lease_ms);
        assert_eq!(reserve_all(&mut queue, reserve_request("w")), model);
    }
}
