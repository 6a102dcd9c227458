//! Time-driven behavior: delays and lease expiry.

use squall_queue::{
    Command, LeaseHolder, Put, QueueResponse, Reserve, Status, job_topic, tube_topic,
};
use squall_replica::State;

use crate::client::{TestQueue, put_request, reserve_request};

#[test]
fn a_delayed_job_is_not_handed_out_early() {
    let mut clock = TestQueue::default();
    clock.put(Put { delay_ms: 100, ..put_request("later") });
    clock.put(put_request("now"));
    assert_eq!(clock.reserve_next_body(), "now");
    clock.advance_time(99);
    assert_eq!(clock.reserve("w"), None);
    clock.advance_time(1);
    assert_eq!(clock.reserve_next_body(), "later");
}

#[test]
fn touch_extends_the_lease() {
    let mut clock = TestQueue::default();
    clock.put(put_request("a"));
    let job = clock.reserve("w1").expect("it is ready");
    for _ in 0..5 {
        clock.advance_time(9_999);
        let touch = Command::Touch { id: job.id, by: LeaseHolder::Token(job.token) };
        assert_eq!(clock.apply("w1", touch), Ok(QueueResponse::Touched { lease_ms: 10_000 }));
        assert_eq!(clock.reserve("w2"), None);
    }
    clock.advance_time(10_000);
    assert!(clock.reserve("w2").is_some());
}

#[test]
fn connection_is_warned_before_its_lease_expires() {
    let mut clock = TestQueue::default();
    let id = clock.put(put_request("a"));
    let wanted = || Reserve { worker: None, ..reserve_request("") };
    let reserve = || Command::Reserve(wanted());
    assert!(matches!(clock.apply("c", reserve()), Ok(QueueResponse::Job(_))));
    clock.advance_time(8_999);
    assert!(clock.apply("c", reserve()).is_err(), "it has to wait");
    clock.queue.touched(&mut Vec::new());
    clock.advance_time(1);
    let mut topics = Vec::new();
    clock.queue.touched(&mut topics);
    assert_eq!(topics, [job_topic(id)], "so it is tried again");
    assert_eq!(clock.apply("c", reserve()), Ok(QueueResponse::DeadlineSoon));
    assert!(clock.apply("another", reserve()).is_err(), "this one has no job");
    clock.advance_time(1_000);
    clock.queue.touched(&mut topics);
    assert!(topics.contains(&tube_topic("t")), "it is ready again");
    assert_eq!(clock.job(id).map(|job| job.status), Some(Status::Ready));
}

#[test]
fn reserve_is_too_early_while_no_job_is_ready() {
    let mut clock = TestQueue::default();
    let (who, reserve) = (crate::client::owner("w"), Command::Reserve(reserve_request("w")));
    assert!(clock.queue.is_too_early(&who, &reserve));
    clock.put(put_request("a"));
    assert!(!clock.queue.is_too_early(&who, &reserve));
}
