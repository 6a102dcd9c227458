//! The life cycle of a job.

use std::sync::Arc;

use squall_queue::{Command, LeaseHolder, Put, Query, QueueResponse, Reason, Reserve, Status};

use crate::client::{TestQueue, owner, put_request, refusal_reason, reserve_request};

#[test]
fn a_job_is_handed_to_one_worker_at_a_time() {
    let mut clock = TestQueue::default();
    let id = clock.put(put_request("a"));
    let job = clock.reserve("w1").expect("it is ready");
    assert_eq!((job.id, &job.body[..], job.status), (id, &b"a"[..], Status::Reserved));
    assert_eq!(clock.reserve("w2"), None);
    assert_eq!(clock.complete(&job), Ok(QueueResponse::Done));
    assert_eq!(clock.reserve("w2"), None);
    let done = clock.job(id).expect("it can be looked up");
    assert_eq!((done.status, &done.result[..]), (Status::Completed, &b"done"[..]));
    assert_eq!(clock.complete(&job), Ok(QueueResponse::Done), "a completion may be repeated");
}

#[test]
fn worker_with_an_expired_lease_is_refused() {
    let mut clock = TestQueue::default();
    clock.put(put_request("a"));
    let late = clock.reserve("w1").expect("it is ready");
    clock.advance_time(10_000);
    let job = clock.reserve("w2").expect("the lease has run out");
    assert!(job.token > late.token);
    let refused = clock.complete(&late).expect_err("it is too late");
    assert_eq!(refusal_reason(&refused), Some(Reason::Stale));
    assert_eq!(clock.complete(&job), Ok(QueueResponse::Done));
    let refused = clock.complete(&late).expect_err("it is still too late");
    assert_eq!(refusal_reason(&refused), Some(Reason::Stale));
}

#[test]
fn closing_a_connection_releases_its_jobs() {
    let mut clock = TestQueue::default();
    let (a, b) = (clock.put(put_request("a")), clock.put(put_request("b")));
    let wanted = Reserve { worker: None, ..reserve_request("") };
    let reserve = Command::Reserve(wanted);
    assert!(
        matches!(clock.apply("c1", reserve.clone()), Ok(QueueResponse::Job(job)) if job.id == a)
    );
    assert!(
        matches!(clock.apply("c2", reserve.clone()), Ok(QueueResponse::Job(job)) if job.id == b)
    );
    let delete = Command::Delete { id: a, by: LeaseHolder::Connection };
    let refused = clock.apply("c2", delete.clone()).expect_err("another one has it");
    assert_eq!(refusal_reason(&refused), Some(Reason::NotFound));
    let at = squall_replica::ApplyContext { index: squall_raft::Index(99), time_ms: 0 };
    squall_replica::State::left(&mut clock.queue, at, &owner("c1"));
    assert!(matches!(clock.apply("c2", reserve), Ok(QueueResponse::Job(job)) if job.id == a));
    assert_eq!(clock.apply("c2", delete), Ok(QueueResponse::Done));
    assert_eq!(clock.job(a), None);
}

#[test]
fn idempotency_key_deduplicates_puts() {
    let mut clock = TestQueue::default();
    let keyed = |body: &str| Put { key: "k".to_owned(), ..put_request(body) };
    let id = clock.put(keyed("a"));
    let again = clock.apply("p", Command::Put(Box::new(keyed("a"))));
    assert_eq!(again, Ok(QueueResponse::Put { id, is_repeated: true }));
    let other = clock.apply("p", Command::Put(Box::new(keyed("b"))));
    assert_eq!(refusal_reason(&other.expect_err("another body")), Some(Reason::Conflict));
    let job = clock.reserve("w").expect("it is ready");
    assert_eq!(clock.complete(&job), Ok(QueueResponse::Done));
    let again = clock.apply("p", Command::Put(Box::new(keyed("a"))));
    assert_eq!(
        again,
        Ok(QueueResponse::Put { id, is_repeated: true }),
        "it is done, not forgotten"
    );
    clock.advance_time(squall_queue::KEYS_MS);
    assert_ne!(clock.put(keyed("b")), id, "a day later the key is free");
}

#[test]
fn full_queue_refuses_new_jobs_and_keeps_existing_ones() {
    let mut clock = TestQueue::default();
    let small = |body: &str| Put { waiting_max: 2, ..put_request(body) };
    clock.put(small("a"));
    clock.put(Put { delay_ms: 5, ..small("b") });
    let refused = clock.apply("p", Command::Put(Box::new(small("c")))).expect_err("it is full");
    assert_eq!(refusal_reason(&refused), Some(Reason::Full));
    assert_eq!(clock.reserve_next_body(), "a");
    clock.put(small("c"));
    clock.advance_time(5);
    assert_eq!(
        (clock.reserve_next_body(), clock.reserve_next_body()),
        ("b".to_owned(), "c".to_owned())
    );
    let large = Put { bytes_max: 3, ..put_request("d") };
    let refused = clock.apply("p", Command::Put(Box::new(large))).expect_err("3 bytes are there");
    assert_eq!(refusal_reason(&refused), Some(Reason::Full));
}

#[test]
fn job_can_be_buried_inspected_and_kicked() {
    let mut clock = TestQueue::default();
    clock.put(put_request("a"));
    let job = clock.reserve("w").expect("it is ready");
    let (id, by) = (job.id, LeaseHolder::Token(job.token));
    assert_eq!(clock.apply("w", Command::Bury { id, by, priority: 3 }), Ok(QueueResponse::Done));
    assert_eq!(clock.reserve("w"), None);
    let tube = || "t".to_owned();
    let first = Command::Look(Query::First { tube: tube(), status: Status::Buried });
    assert!(matches!(clock.apply("c", first), Ok(QueueResponse::Job(job)) if job.priority == 3));
    let all = Command::Look(Query::Buried { tube: tube(), after: 0, most: 10 });
    assert!(matches!(
        clock.apply("c", all),
        Ok(QueueResponse::Jobs { total: 1, jobs }) if jobs.len() == 1
    ));
    let kick = Command::Kick { tube: tube(), most: 10 };
    assert_eq!(clock.apply("c", kick.clone()), Ok(QueueResponse::Kicked(1)));
    assert_eq!(clock.apply("c", kick), Ok(QueueResponse::Kicked(0)));
    assert_eq!(clock.reserve_next_body(), "a");
}

#[test]
fn worker_gets_only_the_requested_job_kinds() {
    let mut clock = TestQueue::default();
    let of = |kind: &str| Put { kind: kind.to_owned(), ..put_request(kind) };
    clock.put(of("email"));
    clock.put(of("image"));
    clock.put(of("report"));
    let mut next = |kinds: &[&str]| {
        let kinds = kinds.iter().map(|&kind| kind.to_owned()).collect();
        let wanted = Reserve { kinds, ..reserve_request("w") };
        match clock.apply("w", Command::Reserve(wanted)) {
            Ok(QueueResponse::Job(job)) => Some(job.kind),
            _ => None,
        }
    };
    assert_eq!(next(&["report", "image"]).as_deref(), Some("image"));
    assert_eq!(next(&["image"]), None);
    assert_eq!(next(&[]).as_deref(), Some("email"));
}

#[test]
fn stats_count_jobs_by_status() {
    let mut clock = TestQueue::default();
    for body in ["a", "b", "c", "d"] {
        clock.put(put_request(body));
    }
    clock.put(Put { delay_ms: 7, priority: 1, ..put_request("e") });
    let (a, b) = (clock.reserve("w").expect("ready"), clock.reserve("w").expect("ready"));
    assert_eq!(clock.complete(&a), Ok(QueueResponse::Done));
    let (id, by) = (b.id, LeaseHolder::Anyone);
    assert_eq!(clock.apply("w", Command::Bury { id, by, priority: 0 }), Ok(QueueResponse::Done));
    let name = "t".to_owned();
    let Ok(QueueResponse::Tube(tube)) = clock.apply("c", Command::Look(Query::Tube { name }))
    else {
        panic!("no tube")
    };
    let places = (tube.ready, tube.delayed, tube.reserved, tube.buried, tube.jobs());
    assert_eq!(places, (2, 1, 0, 1, 4));
    assert_eq!((tube.puts, tube.completed, tube.urgent), (5, 1, 0));
    let Ok(QueueResponse::Tube(all)) = clock.apply("c", Command::Look(Query::Total)) else {
        panic!("no figures")
    };
    assert_eq!((all.jobs(), all.puts), (4, 5));
    let body: Arc<[u8]> = Arc::from(&b"a"[..]);
    assert_eq!(clock.job(a.id).expect("it is known").body, body);
}
