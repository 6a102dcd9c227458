//! The order in which jobs are reserved.

use squall_queue::{Command, Put, QueueResponse, Reserve};

use crate::client::{TestQueue, put_request, reserve_request};

#[test]
fn jobs_are_ordered_by_priority_then_age() {
    let mut clock = TestQueue::default();
    for (body, priority) in [("c", 5), ("a", 1), ("d", 5), ("b", 1), ("e", 9)] {
        clock.put(Put { priority, ..put_request(body) });
    }
    let order: String = (0..5).map(|_| clock.reserve_next_body()).collect();
    assert_eq!(order, "abcde");
}

#[test]
fn priority_applies_across_tubes() {
    let mut clock = TestQueue::default();
    let at = |tube: &str, priority| Put { tube: tube.to_owned(), priority, ..put_request(tube) };
    clock.put(at("x", 2));
    clock.put(at("y", 1));
    clock.put(at("z", 0));
    let tubes = ["x".to_owned(), "y".to_owned(), "none".to_owned()].into();
    let wanted = Command::Reserve(Reserve { tubes, ..reserve_request("w") });
    let mut next = || match clock.apply("w", wanted.clone()) {
        Ok(QueueResponse::Job(job)) => Some(job.tube),
        _ => None,
    };
    assert_eq!([next(), next(), next()], [Some("y".to_owned()), Some("x".to_owned()), None]);
}

#[test]
fn paused_tube_yields_no_jobs_until_it_resumes() {
    let mut clock = TestQueue::default();
    clock.put(put_request("a"));
    let pause = Command::Pause { tube: "t".to_owned(), pause_ms: 50, is_used: false };
    assert_eq!(clock.apply("c", pause), Ok(QueueResponse::Done));
    clock.advance_time(49);
    assert_eq!(clock.reserve("w"), None);
    clock.advance_time(1);
    assert_eq!(clock.reserve_next_body(), "a");
    let unknown = Command::Pause { tube: "u".to_owned(), pause_ms: 50, is_used: false };
    assert!(clock.apply("c", unknown).is_err());
}
